//! Central's rejections, with the exact error types and texts of the API.
//!
//! Invariants: each error type is spelled in one place. Resources invisible to the caller are reported as not found.

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::tsig_key::TsigScope;
use ordain_domain::ids::PoolId;
use ordain_domain::service::problems::fault_kinds;
use ordain_domain::tenancy::quota::{HOW_TO_RAISE, Quotas, Resource};
use ordain_domain::violation::{PathElement, ValidatorValue, Violation};
use ordain_domain::zone::Zone;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::ownership::Refusal;
use ordain_domain::zone::task::TaskKind;

use crate::transport::{Fault, FaultCode};

pub(super) fn zone_not_found() -> Fault {
    Fault::not_found("zone_not_found", "Could not find Zone")
}

pub(super) fn recordset_not_found() -> Fault {
    Fault::not_found("recordset_not_found", "Could not find RecordSet")
}

pub(super) fn service_status_not_found() -> Fault {
    Fault::not_found("service_status_not_found", "Could not find ServiceStatus")
}

pub(super) fn tld_not_found() -> Fault {
    Fault::not_found("tld_not_found", "Could not find Tld")
}

pub(super) fn duplicate_tld() -> Fault {
    Fault::conflict("duplicate_tld", "Duplicate Tld")
}

pub(super) fn blacklist_not_found() -> Fault {
    Fault::not_found("blacklist_not_found", "Could not find Blacklist")
}

pub(super) fn duplicate_blacklist() -> Fault {
    Fault::conflict("duplicate_blacklist", "Duplicate Blacklist")
}

pub(super) fn tsigkey_not_found() -> Fault {
    Fault::not_found("tsigkey_not_found", "Could not find TsigKey")
}

pub(super) fn duplicate_tsigkey() -> Fault {
    Fault::conflict("duplicate_tsigkey", "Duplicate TsigKey")
}

pub(super) fn tsigkey_in_use(pool: &str) -> Fault {
    let message = format!("The pool {pool} uses this key; change tsigkey_id in the pool file first");
    Fault::conflict("tsigkey_in_use", message)
}

pub(super) fn tsigkey_resource_missing(scope: TsigScope) -> Fault {
    let message = format!("There is no {} with this resource_id", scope.as_str().to_ascii_lowercase());
    Fault::invalid("invalid_tsigkey", message)
}

pub(super) fn update_key_not_found() -> Fault {
    Fault::not_found("update_key_not_found", "Could not find UpdateKey")
}

pub(super) fn duplicate_update_key() -> Fault {
    Fault::conflict("duplicate_update_key", "The zone has an update key of this name")
}

pub(super) fn update_key_name_differs(name: &str) -> Fault {
    Fault::invalid("bad_request", format!("name must be {name}, as that of the key in same_as"))
}

pub(super) fn update_key_of_same_name_zone(zone: &Name) -> Fault {
    let message = format!(
        "The zone {zone} in another pool has this key, and an update names no pool; create a key without same_as"
    );
    Fault::conflict("duplicate_update_key", message)
}

pub(super) fn too_many_update_keys(limit: u64) -> Fault {
    Fault::too_large(
        "over_quota",
        format!("A zone can have at most {limit} update keys. This limit is fixed, so delete one first"),
    )
}

pub(super) fn pattern_outside_zone(pattern: &str, zone: &Name) -> Fault {
    bad_request(&format!(
        "'{pattern}' in names matches no name in {zone}; a pattern covers the whole name, with its final dot"
    ))
}

pub(super) fn share_not_found() -> Fault {
    Fault::not_found("shared_zone_not_found", "Could not find SharedZone")
}

pub(super) fn duplicate_share() -> Fault {
    Fault::conflict("duplicate_shared_zone", "Duplicate SharedZone")
}

pub(super) fn share_has_recordsets() -> Fault {
    Fault::invalid(
        "shared_zone_has_recordsets",
        "The project that the zone is shared with has recordsets in it, please delete these first",
    )
}

pub(super) fn share_has_sub_zone() -> Fault {
    Fault::invalid(
        "shared_zone_has_sub_zone",
        "The project that the zone is shared with has zones below it, please delete these first",
    )
}

pub(super) fn transfer_request_not_found() -> Fault {
    Fault::not_found("zone_transfer_request_not_found", "Could not find ZoneTransferRequest")
}

pub(super) fn transfer_accept_not_found() -> Fault {
    Fault::not_found("zone_transfer_accept_not_found", "Could not find ZoneTransferAccept")
}

/// The API returns this error without a message.
pub(super) fn duplicate_transfer_request() -> Fault {
    Fault::new(FaultCode::Conflict, "duplicate_zone_transfer_request")
}

pub(super) fn transfer_not_active() -> Fault {
    Fault::invalid("invalid_zone_transfer_request", "The transfer request is no longer active")
}

pub(super) fn wrong_transfer_key() -> Fault {
    Fault::forbidden("invalid_key", "The key does not match the transfer request")
}

pub(super) fn task_not_found(kind: TaskKind) -> Fault {
    match kind {
        TaskKind::Import => Fault::not_found("zone_import_not_found", "Could not find ZoneImport"),
        TaskKind::Export => Fault::not_found("zone_export_not_found", "Could not find ZoneExport"),
    }
}

pub(super) fn export_outdated() -> Fault {
    Fault::conflict("export_outdated", "The zone version being exported is no longer available")
}

pub(super) fn pool_not_found() -> Fault {
    Fault::not_found("pool_not_found", "Could not find Pool")
}

pub(super) fn duplicate_pool() -> Fault {
    Fault::conflict("duplicate_pool", "Duplicate Pool")
}

pub(super) fn duplicate_ns_record() -> Fault {
    Fault::conflict("duplicate_pool_ns_record", "Duplicate PoolNsRecord")
}

pub(super) fn last_ns_record() -> Fault {
    Fault::invalid("last_server_delete_not_allowed", "A pool must keep at least one NS record")
}

pub(super) fn pool_has_zones() -> Fault {
    Fault::invalid("invalid_operation", "The pool has zones")
}

pub(super) fn no_pool() -> Fault {
    Fault::not_found("no_valid_pool_found", "There are no pools that matched your request")
}

pub(super) fn no_default_pool(id: PoolId) -> Fault {
    let message =
        format!("There are no pools that matched your request: no pool has the default_pool_id {id}");
    Fault::not_found("no_valid_pool_found", message)
}

pub(super) fn pool_without_key() -> Fault {
    bad_request("The pool has no TSIG key of scope POOL")
}

/// The pagination marker matches no row.
pub(super) fn marker_not_found() -> Fault {
    Fault::invalid("marker_not_found", "Marker could not be found")
}

/// A policy denial. The API adds the message.
pub(super) fn forbidden() -> Fault {
    Fault::new(FaultCode::Forbidden, "forbidden")
}

/// A policy denial in a zone that the caller sees through a share.
pub(super) fn forbidden_in_share(rule: Rule) -> Fault {
    let message = format!(
        "The zone is only shared with your project, and the policy rule {} does not allow this. By default, a \
         share lets members add recordsets and change those that their project added",
        rule.name()
    );
    Fault::forbidden("forbidden", message)
}

pub(super) fn extra_ns_forbidden() -> Fault {
    let message =
        "Adding name servers needs the policy rule use_extra_ns, which by default admits administrators";
    Fault::forbidden("forbidden", message)
}

pub(super) fn one_label_forbidden() -> Fault {
    let message = "A zone of one label needs the policy rule create_one_label_zone, which by default admits \
                   administrators";
    Fault::forbidden("forbidden", message)
}

/// A rule needs a remote decision and the policy server gave none.
pub(super) fn policy_unavailable() -> Fault {
    Fault::unavailable(fault_kinds::POLICY_UNAVAILABLE, "The policy server is unavailable")
}

pub(super) fn wrong_scope() -> Fault {
    Fault::forbidden("invalid_token_scope", "The token is not scoped to a project")
}

pub(super) fn catalog_is_read_only() -> Fault {
    Fault::forbidden("forbidden", "Catalog zones are managed by the service")
}

pub(super) fn missing_project() -> Fault {
    Fault::unauthorized("missing_project_id", "A project ID is required")
}

/// Fails if a requested total exceeds its quota. The message begins as Designate's does.
pub(super) fn check_quotas(quotas: &Quotas, wanted: &[(Resource, u64)]) -> Result<(), Fault> {
    let over = quotas.exceeded(wanted);
    if over.is_empty() {
        return Ok(());
    }
    let names: Vec<_> = over.iter().map(|r| r.as_str()).collect();
    Err(Fault::too_large(
        "over_quota",
        format!("Quota exceeded for {}. {}", names.join(", "), quotas.advice(&over)),
    ))
}

pub(super) fn too_many_record_bytes(limit: u64) -> Fault {
    let cause = format!("With that quota, the text of a zone's records can have at most {limit} bytes");
    Fault::too_large("over_quota", format!("Quota exceeded for zone_records. {cause}. {HOW_TO_RAISE}"))
}

pub(super) fn duplicate_zone() -> Fault {
    Fault::conflict("duplicate_zone", "Duplicate Zone")
}

pub(super) fn duplicate_of_deleting_zone() -> Fault {
    let cause = "a deleted zone keeps its name until the pool's name servers have removed it";
    Fault::conflict("duplicate_zone", format!("Duplicate Zone: {cause}"))
}

pub(super) fn zone_of_another_project() -> Fault {
    Fault::conflict("duplicate_zone", "Zone already exists in another project")
}

pub(super) fn duplicate_recordset() -> Fault {
    Fault::conflict("duplicate_recordset", "Duplicate RecordSet")
}

pub(super) fn illegal_child() -> Fault {
    Fault::forbidden("illegal_child", "Unable to create subzone in another project's zone")
}

pub(super) fn illegal_parent() -> Fault {
    Fault::forbidden(
        "illegal_parent",
        "Unable to create zone because another project owns a subzone of the zone",
    )
}

pub(super) fn zone_name(reason: &str) -> Fault {
    Fault::invalid("invalid_zone_name", reason)
}

pub(super) fn low_ttl(minimum: u32) -> Fault {
    Fault::invalid("invalid_ttl", format!("TTL is below the minimum: {minimum}"))
}

pub(super) fn invalid_soa(reason: String) -> Fault {
    Fault::invalid("invalid_soa", reason)
}

pub(super) fn set_by_masters(what: &str) -> Fault {
    bad_request(&format!("The {what} of a SECONDARY zone comes from its masters"))
}

pub(super) fn no_servers() -> Fault {
    Fault::internal("no_servers_configured", "No nameservers are configured for the pool")
}

pub(super) fn zone_is_deleting() -> Fault {
    Fault::invalid("bad_request", "Can not update a deleting zone")
}

pub(super) fn zone_not_deleted() -> Fault {
    Fault::conflict("zone_not_deleted", "The zone is not deleted")
}

pub(super) fn pool_of_zone_deleted() -> Fault {
    Fault::not_found("no_valid_pool_found", "The zone's pool no longer exists")
}

pub(super) fn not_a_secondary() -> Fault {
    Fault::invalid("bad_request", "Only SECONDARY zones are transferred from masters")
}

pub(super) fn master_not_allowed(master: &HostPort, remedy: &str) -> Fault {
    let message = format!("The master {master} has no allowed address; {remedy}");
    Fault::invalid("master_not_allowed", message)
}

pub(super) fn too_many_host_lookups() -> Fault {
    Fault::new(FaultCode::Other(429), "too_many_requests")
        .with_message("Too many host names of masters are being looked up; retry later or use IP addresses")
}

pub(super) fn zone_is_shared() -> Fault {
    Fault::invalid(
        "zone_is_shared",
        "Zone is shared with other projects, please remove these shares before deleting it",
    )
}

pub(super) fn zone_has_sub_zone() -> Fault {
    Fault::invalid("zone_has_sub_zone", "Please delete any subzones before deleting this zone")
}

impl From<Refusal> for Fault {
    fn from(why: Refusal) -> Self {
        let message = why.to_string();
        if why.is_duplicate() { duplicate_recordset().with_message(message) } else { bad_request(&message) }
    }
}

/// A failed precondition (HTTP 412).
fn precondition_failed(kind: &'static str, message: String) -> Fault {
    Fault::new(FaultCode::Other(412), kind).with_message(message)
}

pub(super) fn serial_mismatch(zone: &Zone) -> Fault {
    let serial = zone.serial;
    precondition_failed(
        "serial_mismatch",
        match zone.progress.is_unpublished() {
            true => format!("The zone has changes that are newer than its serial {serial}"),
            false => format!("The serial of the zone is {serial}"),
        },
    )
}

pub(super) fn zone_ttl_mismatch(zone: &Zone) -> Fault {
    precondition_failed("version_mismatch", format!("The TTL of the zone has been changed to {}", zone.ttl))
}

pub(super) fn version_mismatch(version: u64) -> Fault {
    precondition_failed("version_mismatch", format!("The version of the recordset is {version}"))
}

pub(super) fn duplicate_change() -> Fault {
    Fault::invalid("duplicate_change", "Another item of the change set refers to the same recordset")
}

pub(super) fn changeset_size(limit: usize) -> Fault {
    Fault::too_large(
        "changeset_size",
        format!(
            "More than {limit} recordsets would be changed; see [central] max_changeset_items and max_rollback_recordsets"
        ),
    )
}

/// The API asks again with the limit in the details.
pub(super) fn page_too_large(fitting: usize) -> Fault {
    let message = format!("The changes are too large for one page; use limit={fitting}");
    let detail = Violation {
        path: vec![PathElement::Name("limit".to_owned())],
        message: message.clone(),
        validator: "maximum".to_owned(),
        validator_value: ValidatorValue::Text(fitting.to_string()),
    };
    Fault { details: vec![detail], ..Fault::too_large("page_too_large", message) }
}

pub(super) fn serial_out_of_reach(serial: Serial) -> Fault {
    Fault::conflict(
        "serial_unreachable",
        format!("The journal of the zone does not reach back to serial {serial}"),
    )
}

pub(super) fn change_out_of_reach(zone: &Zone, change: Generation) -> Fault {
    let last = zone.progress.generation;
    let message = match change > last {
        true => format!("The zone has no change {change}; its last one is {last}"),
        false => format!("The journal of the zone does not reach back to change {change}"),
    };
    Fault::conflict("change_unreachable", message)
}

pub(super) fn bad_request(reason: &str) -> Fault {
    Fault::invalid("bad_request", reason)
}
