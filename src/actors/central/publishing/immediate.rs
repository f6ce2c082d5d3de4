//! Publishes a zone for a writer who reads the change back, without waiting for a worker or the batch window.
//!
//! Invariant: the restrictions after a restore apply as they do to workers.

use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::serial_check::SerialCheck;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::next_versions;
use ordain_store::repo::publishing::{self, PublishContext};
use ordain_store::{StoreError, Tx};

use super::Publishing;
use super::transaction::NextSerial;
use crate::actors::central::api::work::PoolVersion;

/// What publishing a locked zone needs besides its row.
#[derive(Debug)]
pub(crate) struct Publisher {
    pool: Option<PoolVersion>,
    soa: Option<Recordset>,
    check: SerialCheck,
    is_signed: bool,
}

/// What remains to do after the commit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FollowUp {
    Nothing,
    WakeWorker,
    SignAndWakeWorker,
}

impl Publisher {
    /// Locks a zone. The transaction must not change its SOA recordset before [`Publishing::publish_now`].
    pub(crate) async fn lock(
        tx: &mut dyn Tx,
        id: ZoneId,
        now: Timestamp,
    ) -> Result<Option<(Zone, Self)>, StoreError> {
        let mut loaded = publishing::load(tx, &[id], false, now).await?;
        Ok(loaded.zones.pop().map(|(PublishContext { zone, pool, soa, .. }, signing, check)| {
            (zone, Self { pool, soa, check, is_signed: signing.own })
        }))
    }
}

impl Publishing {
    /// Publishes the waiting changes of an unsigned zone in the caller's transaction.
    pub(crate) async fn publish_now(
        &self,
        tx: &mut dyn Tx,
        mut zone: Zone,
        Publisher { pool, soa, check, is_signed }: Publisher,
        now: Timestamp,
    ) -> Result<FollowUp, StoreError> {
        if !zone.progress.is_unpublished() || zone.progress.is_deleting() || zone.kind != ZoneKind::Primary {
            return Ok(FollowUp::Nothing);
        } else if !check.may_publish() {
            return Ok(FollowUp::WakeWorker);
        } else if is_signed {
            return Ok(FollowUp::SignAndWakeWorker);
        }
        if let Some(cached) = self.pools.get(tx, zone.pool_id, pool).await? {
            let version = NextSerial { soa, check, keeps_ttl: false }.apply(&mut zone, &cached.pool, now);
            next_versions::write_all(tx, vec![version], now).await?;
        }
        Ok(FollowUp::WakeWorker)
    }

    /// Signs and publishes, in the background, all that the zone has committed so far.
    pub(crate) fn sign_now(&self, id: ZoneId) {
        self.signer.start_or_repeat(id);
    }
}
