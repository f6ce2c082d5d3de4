//! Handlers for the transfer accept messages of [`crate::actors::central::api::transfers`].
//!
//! Invariants: one transaction checks the new owner's quota and updates the zone, its recordsets, request and accept.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::{ProjectId, TransferAcceptId};
use ordain_domain::page::Page;
use ordain_domain::tenancy::ownership_transfer::{TransferAccept, TransferStatus};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::ZoneKind;
use ordain_store::Tx;
use ordain_store::repo::ownership::{inherited, shares, transfer_accepts, transfer_requests};
use ordain_store::repo::{recordsets, zones};

use super::inherited::as_offered;
use super::transfer_requests::target;
use crate::actors::central::api::transfers::{AcceptTransfer, FindTransferAccepts, GetTransferAccept};
use crate::actors::central::delegations;
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::zones::{admission, apex_ns};
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

impl Handle<AcceptTransfer> for CentralService {
    async fn handle(&self, cx: &Cx, m: AcceptTransfer) -> Result<TransferAccept, Fault> {
        let id = m.request_id;
        let read = self.store.read(|tx| Box::pin(transfer_requests::get(tx, id)));
        let request = read.await?.ok_or_else(refusals::transfer_request_not_found)?;
        self.allow(cx, Rule::GetZoneTransferRequest, &target(&request))?;
        // Owning the request must not grant the right to accept it.
        let offered = Target { project_id: None, ..target(&request) };
        self.allow(cx, Rule::CreateZoneTransferAccept, &offered)?;
        let project = cx.caller.project.clone().ok_or_else(refusals::missing_project)?;
        let accept = TransferAccept {
            id: TransferAcceptId::random(),
            request_id: request.id,
            zone_id: request.zone_id,
            project_id: project,
            status: TransferStatus::Complete,
            created_at: self.clock.now(),
            updated_at: None,
        };
        self.once::<AcceptTransfer, _, _>(cx, |tx| {
            Box::pin(async {
                zones::hold_for_create(tx, Some(&accept.project_id), &request.zone_name).await?;
                self.transfer_ownership(tx, cx, &m, &accept, accept.created_at).await?;
                let payload = resource::transfer_accept(&accept);
                let event = Event::of_zone("dns.zone_transfer_accept.create", accept.zone_id, payload);
                self.emit(tx, cx, event, accept.created_at).await?;
                Ok(accept.clone())
            })
        })
        .await
    }
}

impl Handle<GetTransferAccept> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetTransferAccept) -> Result<TransferAccept, Fault> {
        let scope = scope(cx);
        let get = self.store.read(|tx| Box::pin(transfer_accepts::get(tx, m.id, &scope)));
        let accept = get.await?.ok_or_else(refusals::transfer_accept_not_found)?;
        self.allow(cx, Rule::GetZoneTransferAccept, &Target::owned_by(Some(&accept.project_id)))?;
        Ok(accept)
    }
}

impl Handle<FindTransferAccepts> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindTransferAccepts) -> Result<Page<TransferAccept>, Fault> {
        self.allow(cx, Rule::FindZoneTransferAccepts, &Target::owned_by(cx.caller.project.as_ref()))?;
        let scope = scope(cx);
        let find = self.store.read(|tx| {
            Box::pin(async {
                let found = transfer_accepts::find(tx, &scope, m.status.as_deref(), &m.page).await?;
                Ok::<_, CentralError>(found)
            })
        });
        Ok(find.await?)
    }
}

impl CentralService {
    /// Moves the zone and its recordsets to the new owner, after checking request status, key, offer and quota. The
    /// targets of shares keep their recordsets.
    async fn transfer_ownership(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        m: &AcceptTransfer,
        accept: &TransferAccept,
        now: Timestamp,
    ) -> Result<(), CentralError> {
        let owner: &ProjectId = &accept.project_id;
        let mut zone =
            zones::lock(tx, accept.zone_id).await?.ok_or_else(refusals::transfer_request_not_found)?;
        let request = transfer_requests::get(tx, m.request_id).await?;
        let mut request = request.ok_or_else(refusals::transfer_request_not_found)?;
        if request.status != TransferStatus::Active {
            return Err(refusals::transfer_not_active().into());
        }
        if !request.key.is(m.key.reveal()) {
            return Err(refusals::wrong_transfer_key().into());
        }
        if zone.progress.is_deleting() {
            return Err(refusals::zone_is_deleting().into());
        }
        let accepted = as_offered(tx, accept).await?;
        if zone.project_id.as_ref() != Some(owner) {
            admission::within_quota(tx, &self.limits(), owner, &zone).await?;
            self.admit_aliases(tx, owner, zone.id, 0).await?;
            zones::update_keys::delete_all(tx, zone.id).await?;
            // The previous owner controls those servers, and could go on answering for the zone.
            zone = apex_ns::remove_extra(tx, zone, now).await?;
            if zone.kind == ZoneKind::Primary {
                self.delete_keys_of_zone(tx, cx, zone.id).await?;
            }
        }
        zone.project_id = Some(owner.clone());
        zones::update(tx, &mut zone, now).await?;
        recordsets::reassign_except_guests(tx, zone.id, owner).await?;
        delegations::update_around(tx, &zone, Vec::new(), now).await?;
        // A zone cannot be shared with its owner.
        shares::delete_with(tx, zone.id, owner).await?;
        request.status = TransferStatus::Complete;
        transfer_requests::update(tx, &mut request, now).await?;
        transfer_accepts::insert(tx, accept).await?;
        Ok(inherited::set_accepted(tx, accept.id, &accepted).await?)
    }
}
