//! Handlers for [`crate::actors::central::api::alarms`], and the check for an overdue backup.
//!
//! Invariants:
//! - While all is well, nothing is written.
//! - Times are those of the database's host.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::{NameserverId, TsigKeyId};
use ordain_domain::pool::joining;
use ordain_domain::service::problems::alarm::{self, BACKUP, Failure, LastBackup};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::problem::Source;
use ordain_store::repo::admin::{alarms, backups, statuses, tsig_keys};
use ordain_store::repo::{identity, lagging, pools, zone_problems, zones};
use ordain_store::{Store, StoreError, Tx};

use crate::actors::central::CentralService;
use crate::actors::central::api::alarms::{
    FindNotifyKeys, FindOutsideServers, FindServerProbes, GetLastBackup, OutsideServer, ReportServer,
    ServerProbe,
};
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, Handle, Open};

/// The number of zones that a probe queries a name server for. The server counts as failing only if it serves none of
/// them, because the audit repairs a server that lacks single zones.
const SAMPLE_SIZE: usize = 3;
/// The zones whose problems one probe can end. Central locks them in one transaction.
const MAX_UNCONFIRMED: u32 = 100;
/// The zones for which an outside secondary is asked soon after their change. The audit covers the others.
const RECENT_ZONES: u32 = 100;
const MAX_NOTIFY_KEYS: u32 = 8;
/// How long a server may have been down before a probe found that.
const UNNOTICED_TIME: Duration = Duration::from_secs(300);
const ZONES_PER_TRANSACTION: u32 = 500;

impl Handle<FindServerProbes> for CentralService {
    async fn handle(&self, cx: &Cx, _: FindServerProbes) -> Result<Open<Vec<ServerProbe>>, Fault> {
        expect_worker(cx)?;
        Ok(Open(self.store.read(|tx| Box::pin(probes(tx))).await?))
    }
}

async fn probes(tx: &mut dyn Tx) -> Result<Vec<ServerProbe>, StoreError> {
    let (recorded, mut samples, mut probes) = (alarms::recorded(tx).await?, HashMap::new(), Vec::new());
    let joining = joining_servers(tx).await?;
    for one in alarms::servers(tx).await? {
        let mut zones = match samples.remove(&one.pool_id) {
            Some(zones) => zones,
            None => alarms::sample(tx, one.pool_id, SAMPLE_SIZE).await?,
        };
        samples.insert(one.pool_id, zones.clone());
        // No resolver asks a joining server, and it takes time to get its zones.
        if joining.contains(&one.server.id) {
            zones.iter_mut().for_each(|(_, is_required)| *is_required = false);
        }
        let has_failed = recorded.contains_key(&alarms::subject(one.server.id));
        let unconfirmed =
            zone_problems::active_zones(tx, Source::Nameserver(one.server.id), MAX_UNCONFIRMED).await?;
        let deleted = lagging::missed_deletions(tx, one.server.id, MAX_UNCONFIRMED).await?;
        probes.push(ServerProbe { server: one.server, zones, has_failed, unconfirmed, deleted });
    }
    Ok(probes)
}

async fn joining_servers(tx: &mut dyn Tx) -> Result<Vec<NameserverId>, StoreError> {
    let mut found = Vec::new();
    for id in pools::with_attribute(tx, joining::ATTRIBUTE_PREFIX).await? {
        if let Some(pool) = pools::get(tx, id).await? {
            found.extend(joining::servers(&pool).into_iter().map(|(_, server)| server.id));
        }
    }
    Ok(found)
}

impl Handle<ReportServer> for CentralService {
    async fn handle(&self, cx: &Cx, m: ReportServer) -> Result<(), Fault> {
        expect_worker(cx)?;
        let (subject, own) = (alarms::subject(m.server.id), self.clock.now());
        let (subject, failure) = (subject.as_str(), m.failure.as_ref());
        if failure.is_none() {
            repeat_missed(&self.store, m.server.id).await?;
        }
        Ok(self.store.transact(|tx| Box::pin(store_result(tx, subject, failure, own))).await?)
    }
}

/// Has the zones propagated again that a server has missed while it failed, without their backoff.
async fn repeat_missed(store: &Store, server: NameserverId) -> Result<(), StoreError> {
    let subject = alarms::subject(server);
    let Some(since) = store.read(|tx| Box::pin(alarms::failing_since(tx, &subject))).await? else {
        return Ok(());
    };
    let since = since.minus(UNNOTICED_TIME);
    let mut after = None;
    loop {
        let missed = store
            .read(|tx| Box::pin(lagging::missed(tx, server, since, after, ZONES_PER_TRANSACTION)))
            .await?;
        let Some(last) = missed.last() else { return Ok(()) };
        after = Some(*last);
        store.transact(|tx| Box::pin(zones::propagate_again(tx, &missed))).await?;
    }
}

impl Handle<FindOutsideServers> for CentralService {
    async fn handle(&self, cx: &Cx, _: FindOutsideServers) -> Result<Open<Vec<OutsideServer>>, Fault> {
        expect_worker(cx)?;
        Ok(Open(self.store.read(|tx| Box::pin(outside_servers(tx))).await?))
    }
}

async fn outside_servers(tx: &mut dyn Tx) -> Result<Vec<OutsideServer>, StoreError> {
    let mut servers = BTreeMap::<_, Vec<_>>::new();
    for (pool, at) in pools::also_notified(tx).await? {
        servers.entry(at).or_default().extend(lagging::last_published(tx, pool, RECENT_ZONES).await?);
    }
    Ok(servers.into_iter().map(|(at, zones)| OutsideServer { at, zones }).collect())
}

impl Handle<FindNotifyKeys> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindNotifyKeys) -> Result<Open<Vec<Option<TsigKeyId>>>, Fault> {
        expect_worker(cx)?;
        let keys = self.store.read(|tx| Box::pin(tsig_keys::opening(tx, m.0, MAX_NOTIFY_KEYS))).await?;
        let scoped =
            |to_zone| keys.iter().filter(move |(_, is_own)| *is_own == to_zone).map(|(id, _)| Some(*id));
        // A pool's keys are usually those of its own servers.
        Ok(Open(scoped(true).chain([None]).chain(scoped(false)).collect()))
    }
}

pub(crate) async fn store_result(
    tx: &mut dyn Tx,
    subject: &str,
    failure: Option<&Failure>,
    own: Timestamp,
) -> Result<(), StoreError> {
    let Some(failure) = failure else { return alarms::clear(tx, subject).await };
    let now = statuses::now(tx, own).await?;
    alarms::fail(tx, subject, failure, now).await
}

impl Handle<GetLastBackup> for CentralService {
    async fn handle(&self, cx: &Cx, _: GetLastBackup) -> Result<Open<Option<LastBackup>>, Fault> {
        self.allow(cx, Rule::FindServiceStatuses, &Target::default())?;
        Ok(Open(self.store.read(|tx| Box::pin(backups::last(tx))).await?))
    }
}

/// What a check of the backups has to write.
enum BackupState {
    NewlyExpected(Timestamp),
    Overdue(String),
    Recovered,
    Unchanged,
}

/// Raises or clears the alarm for an overdue backup. It is called every `interval`, and `own` is this host's time.
/// With `awaits_zone`, no backup is expected before the first primary zone.
pub(crate) async fn check_backup(
    store: &Store,
    max_age: Duration,
    awaits_zone: bool,
    interval: Duration,
    own: Timestamp,
) -> Result<(), StoreError> {
    let failure = match store.read(|tx| Box::pin(backup_state(tx, max_age, awaits_zone, own))).await? {
        BackupState::Unchanged => return Ok(()),
        BackupState::NewlyExpected(now) => {
            return store.transact(|tx| Box::pin(backups::expect(tx, now))).await;
        }
        BackupState::Overdue(reason) => Some(Failure { reason, grace: Duration::ZERO, interval }),
        BackupState::Recovered => None,
    };
    let failure = failure.as_ref();
    store.transact(|tx| Box::pin(store_result(tx, BACKUP, failure, own))).await
}

async fn backup_state(
    tx: &mut dyn Tx,
    max_age: Duration,
    awaits_zone: bool,
    own: Timestamp,
) -> Result<BackupState, StoreError> {
    let now = statuses::now(tx, own).await?;
    let Some(expected) = backups::expected_since(tx).await? else {
        let is_expected = !awaits_zone || backups::has_primary_zone(tx).await?;
        return Ok(if is_expected { BackupState::NewlyExpected(now) } else { BackupState::Unchanged });
    };
    // The age counts from the last restore at the earliest, because a restored database knows only of the backups
    // before the one that it came from.
    let expected = identity::get(tx).await?.latest_restore(now).map_or(expected, |at| at.max(expected));
    let last = backups::last(tx).await?;
    if let Some(reason) = alarm::overdue_backup(last.as_ref(), expected, max_age, now) {
        return Ok(BackupState::Overdue(reason));
    }
    // The alarm is cleared only once it has expired. Until then, another central with a shorter `max_age` may still be
    // renewing it.
    let has_expired = alarms::recorded(tx).await?.get(BACKUP).is_some_and(|at| *at <= now);
    Ok(if has_expired { BackupState::Recovered } else { BackupState::Unchanged })
}

#[cfg(test)]
mod tests {
    use ordain_domain::zone::{Zone, ZoneKind};
    use ordain_store::fixtures::{at, zone};

    use super::*;

    #[tokio::test]
    async fn backups_can_await_the_first_primary_zone() {
        for (kind, awaits_zone, is_expected) in [
            (ZoneKind::Secondary, true, false),
            (ZoneKind::Secondary, false, true),
            (ZoneKind::Primary, true, true),
        ] {
            let store = Store::open("sqlite::memory:").await.unwrap();
            store.migrate().await.unwrap();
            let only = &Zone { kind, ..zone("example.org.") };
            store.transact(|tx| Box::pin(zones::insert(tx, only, at(1)))).await.unwrap();
            let day = Duration::from_secs(86_400);
            check_backup(&store, day, awaits_zone, day, at(2)).await.unwrap();
            let since = store.read(|tx| Box::pin(backups::expected_since(tx))).await.unwrap();
            assert_eq!(since.is_some(), is_expected, "{kind:?} {awaits_zone}");
        }
    }
}
