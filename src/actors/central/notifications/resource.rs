//! Notification payloads for resources other than zones and recordsets.
//!
//! Invariants: field names match Designate's. TSIG secrets and transfer keys are never included.

use ordain_domain::auth::api_token::{ApiToken, TokenRule};
use ordain_domain::dns::tsig_key::TsigKey;
use ordain_domain::ids::ProjectId;
use ordain_domain::pool::Pool;
use ordain_domain::tenancy::blacklist_entry::Blacklist;
use ordain_domain::tenancy::ownership_transfer::{TransferAccept, TransferRequest};
use ordain_domain::tenancy::share::Share;
use ordain_domain::tenancy::tld::Tld;
use ordain_domain::zone::task::Task;
use ordain_domain::zone::update::key::UpdateKey;
use serde_json::{Value, json};

use super::payload::payload_time;

pub(crate) fn tld(tld: &Tld) -> Value {
    json!({
        "id": tld.id.to_string(),
        "name": tld.name,
        "description": tld.description,
        "version": tld.version,
        "created_at": payload_time(tld.created_at),
        "updated_at": tld.updated_at.map(payload_time),
    })
}

pub(crate) fn blacklist(blacklist: &Blacklist) -> Value {
    json!({
        "id": blacklist.id.to_string(),
        "pattern": blacklist.pattern,
        "description": blacklist.description,
        "version": blacklist.version,
        "created_at": payload_time(blacklist.created_at),
        "updated_at": blacklist.updated_at.map(payload_time),
    })
}

pub(crate) fn tsig_key(key: &TsigKey) -> Value {
    json!({
        "id": key.id.to_string(),
        "name": key.name,
        "algorithm": key.algorithm.as_str(),
        "scope": key.scope.as_str(),
        "resource_id": key.resource_id.to_string(),
        "version": key.version,
        "created_at": payload_time(key.created_at),
        "updated_at": key.updated_at.map(payload_time),
    })
}

pub(crate) fn update_key(key: &UpdateKey) -> Value {
    json!({
        "id": key.id.to_string(),
        "zone_id": key.zone_id.to_string(),
        "project_id": key.project_id.as_str(),
        "name": key.name,
        "algorithm": key.algorithm.as_str(),
        "names": key.grant.names,
        "types": key.grant.type_names(),
        "created_at": payload_time(key.created_at),
    })
}

pub(crate) fn token(token: &ApiToken) -> Value {
    let rule = |TokenRule { zone_id, grant }: &TokenRule| json!({"zone_id": zone_id.to_string(), "names": grant.names, "types": grant.type_names()});
    json!({
        "id": token.id.to_string(),
        "project_id": token.project_id.as_str(),
        "name": token.name,
        "roles": token.roles,
        "rules": token.rules.as_ref().map(|rules| rules.iter().map(rule).collect::<Vec<_>>()),
        "networks": token.networks,
        "created_by": token.created_by,
        "created_at": payload_time(token.created_at),
        "expires_at": token.expires_at.map(payload_time),
    })
}

pub(crate) fn share(share: &Share) -> Value {
    json!({
        "id": share.id.to_string(),
        "zone_id": share.zone_id.to_string(),
        "project_id": share.project_id.as_str(),
        "target_project_id": share.target_project_id.as_str(),
        "created_at": payload_time(share.created_at),
        "updated_at": share.updated_at.map(payload_time),
    })
}

pub(crate) fn transfer_request(request: &TransferRequest) -> Value {
    let project = request.project_id.as_ref().map(ProjectId::as_str);
    let target = request.target_project_id.as_ref().map(ProjectId::as_str);
    json!({
        "id": request.id.to_string(),
        "zone_id": request.zone_id.to_string(),
        "zone_name": request.zone_name.as_str(),
        "tenant_id": project,
        "project_id": project,
        "target_tenant_id": target,
        "target_project_id": target,
        "description": request.description,
        "status": request.status.as_str(),
        "version": request.version,
        "created_at": payload_time(request.created_at),
        "updated_at": request.updated_at.map(payload_time),
    })
}

pub(crate) fn transfer_accept(accept: &TransferAccept) -> Value {
    json!({
        "id": accept.id.to_string(),
        "zone_id": accept.zone_id.to_string(),
        "zone_transfer_request_id": accept.request_id.to_string(),
        "tenant_id": accept.project_id.as_str(),
        "project_id": accept.project_id.as_str(),
        "status": accept.status.as_str(),
        "created_at": payload_time(accept.created_at),
        "updated_at": accept.updated_at.map(payload_time),
    })
}

/// Includes only the fields that the API exposes.
pub(crate) fn pool(pool: &Pool) -> Value {
    let ns = |ns: &ordain_domain::pool::NsRecord| json!({"hostname": ns.hostname.as_str(), "priority": ns.priority});
    json!({
        "id": pool.id.to_string(),
        "project_id": pool.project_id,
        "tenant_id": pool.project_id,
        "name": pool.name,
        "description": pool.description,
        "attributes": pool.attributes,
        "ns_records": pool.ns_in_order().into_iter().map(ns).collect::<Vec<_>>(),
        "version": pool.version,
        "created_at": payload_time(pool.created_at),
        "updated_at": pool.updated_at.map(payload_time),
    })
}

/// An import or export job.
pub(crate) fn task(task: &Task) -> Value {
    let project = task.project_id.as_ref().map(ProjectId::as_str);
    json!({
        "id": task.id.to_string(),
        "task_type": task.kind.as_str(),
        "zone_id": task.zone_id.map(|id| id.to_string()),
        "tenant_id": project,
        "project_id": project,
        "status": task.status.as_str(),
        "message": task.message,
        "location": task.location,
        "version": task.version,
        "created_at": payload_time(task.created_at),
        "updated_at": task.updated_at.map(payload_time),
    })
}
