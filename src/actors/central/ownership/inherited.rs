//! Records and shows the shares and extra DNSKEYs that go with a transferred zone.
//!
//! Invariants:
//! - An accept fails if the zone has any that its request does not name. Both change under the zone's row lock.
//! - Only the two parties of a request learn which projects the zone is shared with.
//! - A completed request shows none, because the former owner can still read it.

use ordain_domain::auth::policy::Rule;
use ordain_domain::ids::{ProjectId, TransferAcceptId, TransferRequestId, ZoneId};
use ordain_domain::tenancy::inherited::{Inherited, MAX_SHARES};
use ordain_domain::tenancy::ownership_transfer::{TransferAccept, TransferRequest};
use ordain_store::repo::ownership::inherited;
use ordain_store::{StoreError, Tx};

use super::transfer_requests::{is_party, target};
use crate::actors::central::CentralService;
use crate::actors::central::api::details::{FindAcceptedAccess, FindOfferedAccess};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::scope;
use crate::transport::{Cx, Fault, Handle, Open};

/// Records what a new request offers. The zone must be locked.
pub(super) async fn record_offer(tx: &mut dyn Tx, request: &TransferRequest) -> Result<(), CentralError> {
    let offered = bounded(tx, request.zone_id, request.target_project_id.as_ref()).await?;
    Ok(inherited::set_offered(tx, request.id, &offered).await?)
}

/// Returns what goes with the zone, unless that is more than was offered. The zone must be locked.
pub(super) async fn as_offered(tx: &mut dyn Tx, accept: &TransferAccept) -> Result<Inherited, CentralError> {
    let current = bounded(tx, accept.zone_id, Some(&accept.project_id)).await?;
    let offered = inherited::offered(tx, &[accept.request_id]).await?.pop().and_then(|(_, offered)| offered);
    if offered.is_some_and(|offered| !current.is_within(&offered)) {
        let message = "A share, an extra DNSKEY, a master, or a zone at or below this name was added after the \
                       transfer request was made; the owner must remove that, or delete the request and make a new one";
        return Err(Fault::conflict("zone_transfer_request_outdated", message).into());
    }
    Ok(current)
}

async fn bounded(
    tx: &mut dyn Tx,
    zone: ZoneId,
    new_owner: Option<&ProjectId>,
) -> Result<Inherited, CentralError> {
    let current = inherited::current(tx, zone, new_owner).await?;
    if current.shares.len() > MAX_SHARES {
        let message =
            format!("A zone with more than {MAX_SHARES} shares cannot be transferred; delete some first");
        return Err(Fault::invalid("zone_is_shared", message).into());
    }
    Ok(current)
}

/// A request of an earlier release has recorded nothing, and shows the zone as it is.
async fn offers(
    tx: &mut dyn Tx,
    ids: &[TransferRequestId],
) -> Result<Vec<(TransferRequest, Inherited)>, StoreError> {
    let mut offers = Vec::new();
    for (request, offered) in inherited::offered(tx, ids).await? {
        let offered = match offered {
            Some(offered) => offered,
            None => inherited::current(tx, request.zone_id, request.target_project_id.as_ref()).await?,
        };
        offers.push((request, offered));
    }
    Ok(offers)
}

impl Handle<FindOfferedAccess> for CentralService {
    async fn handle(
        &self,
        cx: &Cx,
        m: FindOfferedAccess,
    ) -> Result<Open<Vec<(TransferRequestId, Inherited)>>, Fault> {
        let found = self.store.read(|tx| Box::pin(offers(tx, &m.ids))).await;
        let mut shown = Vec::new();
        for (request, mut offered) in found? {
            let allows = |rule| self.is_allowed(cx, rule, &target(&request));
            if !is_party(cx, &request) && !allows(Rule::GetZoneTransferRequestDetailed)? {
                // A request without a target project can be read by anyone who has its id. Such a reader sees the offer
                // without the ids of other projects.
                if !allows(Rule::GetZoneTransferRequest)? {
                    continue;
                }
                offered.hide_projects();
            }
            shown.push((request.id, offered));
        }
        Ok(Open(shown))
    }
}

impl Handle<FindAcceptedAccess> for CentralService {
    async fn handle(
        &self,
        cx: &Cx,
        m: FindAcceptedAccess,
    ) -> Result<Open<Vec<(TransferAcceptId, Inherited)>>, Fault> {
        let scope = &scope(cx);
        let found = self.store.read(|tx| Box::pin(inherited::accepted(tx, scope, &m.ids)));
        Ok(Open(found.await?))
    }
}
