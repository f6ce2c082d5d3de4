//! Deletes TSIG keys, also those with which a zone's previous owner could still read it.

use ordain_domain::dns::tsig_key::TsigKey;
use ordain_domain::ids::ZoneId;
use ordain_store::Tx;
use ordain_store::repo::admin::tsig_keys;

use crate::actors::central::CentralService;
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::transport::Cx;

impl CentralService {
    /// Leaves the keys that a pool or a secondary zone needs.
    pub(super) async fn delete_keys_of_zone(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        zone: ZoneId,
    ) -> Result<(), CentralError> {
        let keys = tsig_keys::opening(tx, zone, u32::MAX).await?;
        for (id, _) in keys.into_iter().filter(|(_, is_own)| *is_own) {
            if tsig_keys::pool_naming(tx, id).await?.is_none()
                && tsig_keys::signing_zones(tx, id, None, 1).await?.is_empty()
                && let Some(key) = tsig_keys::shown(tx, id).await?
            {
                self.delete_tsig_key(tx, cx, &key).await?;
            }
        }
        Ok(())
    }

    pub(crate) async fn delete_tsig_key(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        key: &TsigKey,
    ) -> Result<(), CentralError> {
        tsig_keys::delete(tx, key.id).await?;
        let event = Event::of("dns.tsigkey.delete", resource::tsig_key(key));
        Ok(self.emit(tx, cx, event, self.clock.now()).await?)
    }
}
