//! Handlers for the transfer request messages of [`crate::actors::central::api::transfers`].
//!
//! Invariants: a zone has at most one active request. The key goes only to callers allowed to see the details, never
//! into stored idempotency results.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::{ProjectId, TransferRequestId};
use ordain_domain::page::{Page, Scope};
use ordain_domain::tenancy::ownership_transfer::{TransferKey, TransferRequest, TransferStatus};
use ordain_domain::zone::ZoneKind;
use ordain_store::StoreError;
use ordain_store::repo::admin::token_keys;
use ordain_store::repo::ownership::transfer_requests;
use rand::RngExt as _;

use super::inherited::record_offer;
use crate::actors::central::api::transfers::{
    CreateTransferRequest, DeleteTransferRequest, FindTransferRequests, GetTransferRequest, ShownRequest,
    UpdateTransferRequest,
};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::policy::creators::lock_token;
use crate::actors::central::zone_access::lock_visible;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

impl Handle<CreateTransferRequest> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateTransferRequest) -> Result<ShownRequest, Fault> {
        let (id, now, key) = (TransferRequestId::random(), self.clock.now(), new_key());
        let id = self
            .once::<CreateTransferRequest, _, _>(cx, |tx| {
                Box::pin(async {
                    let token = lock_token(tx, cx).await?;
                    let zone = lock_visible(tx, cx, m.zone_id).await?;
                    self.allow_zone(cx, Rule::GetZone, &zone)?;
                    if zone.kind == ZoneKind::Catalog {
                        return Err(refusals::catalog_is_read_only().into());
                    }
                    if zone.progress.is_deleting() {
                        return Err(refusals::zone_is_deleting().into());
                    }
                    self.allow_for_recipient(cx, Rule::CreateZoneTransferRequest, &zone, m.target.as_ref())?;
                    let project = cx.caller.project.clone().ok_or_else(refusals::missing_project)?;
                    let request = TransferRequest {
                        id,
                        zone_id: zone.id,
                        zone_name: zone.name.clone(),
                        project_id: Some(zone.project_id.clone().unwrap_or(project)),
                        target_project_id: m.target.clone(),
                        key: key.clone(),
                        description: m.description.clone(),
                        status: TransferStatus::Active,
                        version: 1,
                        created_at: now,
                        updated_at: None,
                    };
                    transfer_requests::insert(tx, &request).await.map_err(map_duplicate)?;
                    token_keys::record_offer(tx, id, token.as_ref()).await?;
                    record_offer(tx, &request).await?;
                    let payload = resource::transfer_request(&request);
                    let event = Event::of_zone("dns.zone_transfer_request.create", zone.id, payload);
                    self.emit(tx, cx, event, now).await?;
                    Ok(request.id)
                })
            })
            .await?;
        self.get_redacted_request(cx, id).await
    }
}

impl Handle<GetTransferRequest> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetTransferRequest) -> Result<ShownRequest, Fault> {
        let redacted = self.get_redacted_request(cx, m.id).await?;
        self.allow(cx, Rule::GetZoneTransferRequest, &target(&redacted.request))?;
        Ok(redacted)
    }
}

impl Handle<FindTransferRequests> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindTransferRequests) -> Result<Page<ShownRequest>, Fault> {
        self.allow(cx, Rule::FindZoneTransferRequests, &Target::owned_by(cx.caller.project.as_ref()))?;
        let scope = scope(cx);
        let page = self
            .store
            .read(|tx| {
                Box::pin(async {
                    let found = transfer_requests::find(tx, &scope, m.status.as_deref(), &m.page).await?;
                    Ok::<_, CentralError>(found)
                })
            })
            .await?;
        let items: Result<_, Fault> =
            page.items.into_iter().map(|request| self.redact(cx, request)).collect();
        Ok(Page { items: items?, total: page.total })
    }
}

impl Handle<UpdateTransferRequest> for CentralService {
    async fn handle(&self, cx: &Cx, m: UpdateTransferRequest) -> Result<ShownRequest, Fault> {
        let now = self.clock.now();
        self.once::<UpdateTransferRequest, _, _>(cx, |tx| {
            Box::pin(async {
                let mut request = visible_request(cx, transfer_requests::get(tx, m.id).await?)?;
                self.allow(cx, Rule::UpdateZoneTransferRequest, &target(&request))?;
                let before = resource::transfer_request(&request);
                request.description = m.description.clone().unwrap_or(request.description);
                transfer_requests::update(tx, &mut request, now).await?;
                let payload = resource::transfer_request(&request);
                let event = Event::of_zone("dns.zone_transfer_request.update", request.zone_id, payload);
                self.emit(tx, cx, event.with_previous(before), now).await?;
                Ok(())
            })
        })
        .await?;
        self.get_redacted_request(cx, m.id).await
    }
}

impl Handle<DeleteTransferRequest> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteTransferRequest) -> Result<(), Fault> {
        let now = self.clock.now();
        self.once::<DeleteTransferRequest, _, _>(cx, |tx| {
            Box::pin(async {
                // A request can be deleted even after its zone was.
                let found = transfer_requests::get_of_any_zone(tx, m.id).await?;
                let request = visible_request(cx, found)?;
                self.allow(cx, Rule::DeleteZoneTransferRequest, &target(&request))?;
                transfer_requests::delete(tx, request.id).await?;
                let payload = resource::transfer_request(&request);
                let event = Event::of_zone("dns.zone_transfer_request.delete", request.zone_id, payload);
                self.emit(tx, cx, event, now).await?;
                Ok(())
            })
        })
        .await
    }
}

impl CentralService {
    async fn get_redacted_request(&self, cx: &Cx, id: TransferRequestId) -> Result<ShownRequest, Fault> {
        let get = self.store.read(|tx| Box::pin(transfer_requests::get(tx, id)));
        let request = get.await?.ok_or_else(refusals::transfer_request_not_found)?;
        self.redact(cx, request)
    }

    /// Removes the key unless the caller may see it.
    fn redact(&self, cx: &Cx, request: TransferRequest) -> Result<ShownRequest, Fault> {
        let detailed = self.is_allowed(cx, Rule::GetZoneTransferRequestDetailed, &target(&request))?;
        let key = if detailed { request.key } else { TransferKey::new("") };
        Ok(ShownRequest { request: TransferRequest { key, ..request }, detailed })
    }
}

/// Returns the request if the caller's project is its source or target, otherwise "not found".
fn visible_request(cx: &Cx, found: Option<TransferRequest>) -> Result<TransferRequest, CentralError> {
    Ok(found.filter(|request| is_party(cx, request)).ok_or_else(refusals::transfer_request_not_found)?)
}

/// Whether the caller acts for the request's source or target, or for all projects.
pub(super) fn is_party(cx: &Cx, request: &TransferRequest) -> bool {
    match scope(cx) {
        Scope::AllProjects => true,
        Scope::Project(None) => request.project_id.is_none(),
        project @ Scope::Project(Some(_)) => [&request.project_id, &request.target_project_id]
            .into_iter()
            .any(|party| Scope::Project(party.clone()) == project),
    }
}

/// The policy target for a request.
pub(crate) fn target(request: &TransferRequest) -> Target<'_> {
    Target {
        target_project_id: request.target_project_id.as_ref().map(ProjectId::as_str),
        zone_name: Some(request.zone_name.as_str()),
        ..Target::owned_by(request.project_id.as_ref())
    }
}

fn new_key() -> TransferKey {
    let mut rng = rand::rng();
    let letters = TransferKey::ALPHABET;
    let letter = |_| letters.get(rng.random_range(0..letters.len())).copied().map_or('A', char::from);
    TransferKey::new((0..TransferKey::LENGTH).map(letter).collect::<String>())
}

fn map_duplicate(error: StoreError) -> CentralError {
    match error.is_unique(transfer_requests::TAKEN) {
        true => refusals::duplicate_transfer_request().into(),
        false => error.into(),
    }
}
