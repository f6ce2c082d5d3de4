//! The steps of a restore that follow the ledger, chiefly where a whole database goes back on purpose.
//! They change only the prepared backup.

use std::time::Duration;

use ordain_domain::ids::ZoneId;
use ordain_domain::service::deposit::ZoneNote;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::serial_check::Cause;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_runtime::clock::Clock;
use ordain_store::contents::Contents;
use ordain_store::repo::{pool_work, pools, serial_checks, zone_states, zones};
use ordain_store::{Store, StoreError, Tx};
use tokio::time::timeout;

use super::{KeyChoice, Restore, contents, refused};
use crate::actors::central::pools::apply::{Fence, sync_ns_records};
use crate::actors::central::recovery;
use crate::actors::central::repair::saving::Saver;
use crate::actors::central::repair::{restore, serials};
use crate::actors::unconfirmed::Unconfirmed;
use crate::deployment::Dependencies;
use crate::deployment::backups::BackupError;

const BATCH_SIZE: usize = 256;
/// PostgreSQL's writers wait meanwhile, so both steps are bounded. A producer continues after these 2000 zones.
const MAX_POOL_BATCHES: usize = 20;
const SAVE_TIMEOUT: Duration = Duration::from_secs(30);

impl Restore<'_> {
    /// Follows the ledger. `current` is what `replaced` has.
    pub(super) async fn complete_on_purpose(
        &self,
        replaced: Option<&Store>,
        current: Option<&Contents>,
        backup: &Store,
    ) -> Result<(), BackupError> {
        let Some((replaced, current)) = replaced.zip(current).filter(|_| !self.options.dry_run) else {
            return Ok(());
        };
        self.put_pool_records(Some(current), backup).await?;
        let saved = timeout(SAVE_TIMEOUT, self.save_dropped(replaced, current, backup)).await;
        Ok(saved.unwrap_or_else(|_| {
            (self.print)(
                "warning: the name servers are slow, so `ordain db recover` may not offer all lost zones",
            );
            Ok(())
        })?)
    }

    /// Gives the zones the NS records and addresses of the ledger's pools. A producer would do so only after the older
    /// ones had been served, and resolvers would cache those.
    pub(super) async fn put_pool_records(
        &self,
        current: Option<&Contents>,
        backup: &Store,
    ) -> Result<(), BackupError> {
        let clock = Clock::system();
        for pool in backup.read(|tx| Box::pin(pools::list(tx))).await? {
            if !backup.read(|tx| Box::pin(pool_work::is_unfinished(tx, pool.id, pool.version))).await? {
                continue;
            }
            let synced = sync_ns_records(backup, clock, &pool, Fence::NONE, None, MAX_POOL_BATCHES).await;
            let mut changed = synced.map_err(|error| refused(error.to_string()))?;
            // A zone that may lack the keys in use must wait for the check of its name servers.
            let is_held =
                |id: &ZoneId| current.and_then(|all| all.zones.get(id)).is_some_and(|zone| zone.is_held);
            changed.retain(|id| self.options.dnssec_keys == KeyChoice::Current && !is_held(id));
            // The round of checks says how far the new serials must skip.
            restore::notice(backup, clock.now()).await?;
            for id in &changed {
                backup.transact(|tx| Box::pin(skip_check(tx, *id, clock.now()))).await?;
            }
            recovery::publish(backup, clock, changed).await?;
        }
        Ok(())
    }

    /// Name servers go on serving the dropped zones, and only the replaced database knows their owners.
    async fn save_dropped(
        &self,
        replaced: &Store,
        current: &Contents,
        backup: &Store,
    ) -> Result<(), StoreError> {
        let kept = contents(backup).await?.zones;
        let dropped = Vec::from_iter(current.zones.keys().copied().filter(|id| !kept.contains_key(id)));
        let saver =
            Saver::new(Dependencies::real().name_servers(self.config, backup, Unconfirmed::default()));
        for ids in dropped.chunks(BATCH_SIZE) {
            let mut zones = Vec::new();
            for zone in replaced.read(|tx| Box::pin(zones::get_all(tx, ids))).await? {
                if backup.read(|tx| Box::pin(is_unknown(tx, &zone))).await? {
                    zones.push(zone);
                }
            }
            saver.save_dropped(&replaced.read(|tx| Box::pin(notes(tx, &zones))).await?).await?;
        }
        Ok(())
    }
}

/// False if the backup has deleted the zone, or has another of its name. Recovering it would then undo the restore.
async fn is_unknown(tx: &mut dyn Tx, zone: &Zone) -> Result<bool, StoreError> {
    Ok(zones::deleted::get(tx, zone.id).await?.is_none()
        && zones::by_name(tx, &zone.name).await?.iter().all(|other| other.pool_id != zone.pool_id))
}

/// Lets a zone be published before its name servers have been asked, as the signing with restored keys does.
async fn skip_check(tx: &mut dyn Tx, id: ZoneId, now: Timestamp) -> Result<(), StoreError> {
    if let Some((mut zone, check)) = serial_checks::lock(tx, id).await?
        && !check.is_held
    {
        let serial = zone.serial;
        serials::apply(tx, &mut zone, check, Cause::LostCopy(serial), now).await?;
    }
    Ok(())
}

/// Describes the primary zones. A secondary zone's master has its records.
async fn notes(tx: &mut dyn Tx, zones: &[Zone]) -> Result<Vec<ZoneNote>, StoreError> {
    let unserved = zone_states::unserved(tx, &Vec::from_iter(zones.iter().map(|zone| zone.id))).await?;
    let note = |zone: &Zone| {
        Some(ZoneNote {
            id: zone.id,
            pool_id: zone.pool_id,
            name: zone.name.clone(),
            serial: zone.serial,
            generation: zone.progress.published,
            default_ttl: zone.ttl,
            position: 0,
            unserved: unserved.get(&zone.id)?.comments(),
        })
    };
    Ok(zones.iter().filter(|zone| zone.kind == ZoneKind::Primary).filter_map(note).collect())
}
