//! Resumes the signing of an undeleted zone, with the keys and the rollover step that it had.

use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_store::repo::dnssec::{self, owners};
use ordain_store::{StoreError, Tx};

use crate::actors::central::delegations;

/// Has a locked zone signed whole, and updates the delegations of the children that it has now. Returns false if the
/// zone is unsigned, so that the signer will not publish it.
pub(crate) async fn resume(tx: &mut dyn Tx, zone: &mut Zone, now: Timestamp) -> Result<bool, StoreError> {
    let Some(mut state) = dnssec::get(tx, zone.id).await? else {
        // A deletion by release 0.2.0 removed the keys, and left the signatures and the delegations.
        owners::replace(tx, zone.id, &[]).await?;
        delegations::update_all(tx, zone, false, now).await?;
        return Ok(false);
    };
    if let Some(signed) = &mut state.signed {
        signed.basis.clear();
    }
    dnssec::put(tx, zone.id, &state, Some(now)).await?;
    delegations::update_all(tx, zone, !state.lifecycle.keys.is_empty(), now).await?;
    Ok(true)
}
