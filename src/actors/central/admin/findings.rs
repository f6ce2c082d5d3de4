//! Reads the one list of a deployment's problems, which every command, page, metric and log shows.
//!
//! Invariants:
//! - Nothing is written, so an entry ends with its cause.
//! - Zones with the same kind of trouble make one entry, so tenants cannot make the list long.

use std::time::Duration;

use ordain_config::{Settings, TransportKind};
use ordain_domain::auth::token_expiry;
use ordain_domain::dnssec::schedule::CLOCK_TOLERANCE;
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::Pool;
use ordain_domain::pool::ns_addresses::not_joined;
use ordain_domain::service::guards::clock;
use ordain_domain::service::instances::verdict::{self, MAX_MISSED_HEARTBEATS};
use ordain_domain::service::problems::alarm::{self, BACKUP, BACKUP_COPY, GRACE_HEARTBEATS};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::service::problems::{causes, lost_hosts, servers, setup, units};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::problem::Source;
use ordain_domain::zone::recovery::Outcome;
use ordain_store::repo::admin::trouble::{self, Affected};
use ordain_store::repo::admin::{alarms, deployment, ending_tokens, overview, statuses};
use ordain_store::repo::{key_holds, ledger, pools, recovered_zones, recovery, zones};
use ordain_store::{Dialect, Store, StoreError, Tx, replication};

use crate::actors::central::writer::ns_addresses;
use crate::actors::central::zones::propagation::detailed_reason;

/// The findings name this many of the zones whose keys a restore has lost. All of them are in ERROR.
const MAX_HELD_ZONES: u32 = 20;
/// How long due work may wait for a worker.
const MAX_WAIT: Duration = Duration::from_secs(300);

/// The settings on which the findings depend.
#[derive(Debug, Clone, Copy)]
pub(crate) struct FindingsReader {
    pub(crate) heartbeat_interval: Duration,
    pub(crate) has_broker: bool,
    has_designate_units: bool,
}

impl FindingsReader {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            heartbeat_interval: settings.heartbeat_interval,
            has_broker: settings.transport.kind == TransportKind::Amqp,
            has_designate_units: settings.has_designate_units(),
        }
    }

    /// Reads the problems that the database shows, for [`causes::combine`]. `own` is this host's time.
    pub(crate) async fn read(self, store: &Store, own: Timestamp) -> Result<Vec<Finding>, StoreError> {
        let read = store.read(|tx| {
            Box::pin(async move {
                let dialect = tx.dialect();
                self.read_tables(tx, own).await.map(|found| (found, dialect))
            })
        });
        let (mut found, dialect) = read.await?;
        // No process can store this problem, because its write would wait too. It has its own transaction, because a
        // server may deny the views.
        if dialect == Dialect::Postgres
            && let Ok(Some(state)) = replication::of(store).await
        {
            found.extend(causes::missing_standby(&state));
        }
        if self.has_designate_units {
            units::name_designates(&mut found);
        }
        Ok(found)
    }

    async fn read_tables(self, tx: &mut dyn Tx, own: Timestamp) -> Result<Vec<Finding>, StoreError> {
        let now = statuses::now(tx, own).await?;
        let heartbeats_ago = |count| now.minus(self.heartbeat_interval.saturating_mul(count));
        let (instances, pools) = (statuses::all(tx).await?, pools::list(tx).await?);
        let services = verdict::services(&instances, now, self.heartbeat_interval);
        let mut found = verdict::service_findings(&services, self.has_broker);
        let definitions = deployment::settled_definitions(tx, heartbeats_ago(GRACE_HEARTBEATS)).await?;
        found.extend(setup::findings(&instances, heartbeats_ago(MAX_MISSED_HEARTBEATS), &definitions));

        let raised = alarms::raised(tx, now).await?;
        found.extend(raised.get(BACKUP).map(|overdue| alarm::backup_finding(&overdue.reason)));
        found.extend(raised.get(BACKUP_COPY).map(|unsent| alarm::backup_copy_finding(&unsent.reason)));
        let mut failing = overview::failing(tx).await?;
        failing.retain(|one| one.since <= heartbeats_ago(one.grace()));
        let mut reported = Vec::new();
        for pool in &pools {
            let (of_servers, sources) =
                servers::findings(pool, |server| raised.get(&alarms::subject(server.id)), &failing);
            found.extend(of_servers);
            reported.extend(sources);
            found.extend(ns_names(tx, pool).await?);
        }

        // The hosts' clocks have dated these, and the database's may be the wrong one.
        let of_hosts = clock::time_of_hosts(&instances, now);
        found.extend(dnssec(tx, of_hosts).await?);
        found.extend(token_expiry::findings(&ending_tokens::around(tx, of_hosts).await?, of_hosts));
        found.extend(overdue(tx, of_hosts).await?);
        found.extend(recovered(tx).await?);
        found.extend(super::parents::findings(tx, &raised, now).await?);
        found.extend(stale_zones(tx, &pools, reported, of_hosts).await?);
        lost_hosts::summarize(&mut found, &services, &pools);
        Ok(found)
    }
}

async fn ns_names(tx: &mut dyn Tx, pool: &Pool) -> Result<Vec<Finding>, StoreError> {
    let mut found = not_joined(pool);
    // Only primary zones have the pool's NS records.
    if !found.is_empty() && !trouble::has_primary_zone(tx, pool.id).await? {
        found.clear();
    }
    found.extend(ns_addresses::outdated(tx, pool.id, &pool.attributes, &ns_addresses::ns_names(pool)).await?);
    found.extend(ns_addresses::without_address(tx, pool).await?);
    Ok(found)
}

async fn dnssec(tx: &mut dyn Tx, now: Timestamp) -> Result<Vec<Finding>, StoreError> {
    let held = key_holds::list(tx, MAX_HELD_ZONES).await?;
    let mut found: Vec<Finding> = held.iter().map(|(zone, hold)| hold.finding(zone)).collect();
    let soon = now.plus(alarm::MIN_VALIDITY);
    for (zone, state) in trouble::doubtful_signatures(tx, now, soon, now.plus(CLOCK_TOLERANCE)).await? {
        let (subject, problem, fix) = match (&state.signed, state.fault(&zone)) {
            _ if held.iter().any(|(name, _)| *name == zone) => continue,
            (Some(signed), _) if signed.is_premature(now) => (
                String::from("future"),
                format!("signatures are dated in the future, such as those of {zone}"),
                "correct the clock of every central (`timedatectl`), and Ordain signs the zones again",
            ),
            (Some(signed), _) if signed.expires_at < soon => (
                String::from("expiry"),
                format!(
                    "signatures are not renewed, such as those of {zone}, which {} {}{}",
                    if signed.expires_at <= now { "have expired at" } else { "are valid until" },
                    signed.expires_at.to_text(),
                    state.error.as_ref().map(|error| format!(": {error}")).unwrap_or_default()
                ),
                "make sure that a producer and a worker run, and correct what `ordain zone dnssec show ZONE` reports",
            ),
            (_, Some(fault)) => (
                fault.server.to_string(),
                fault.describe(),
                "correct that on the server, and run `ordain pool recheck --retransfer`",
            ),
            _ => continue,
        };
        let finding = Finding::new(Check::Signatures, problem, fix).about(subject);
        if !found.iter().any(|known| known.is_same_problem(&finding)) {
            found.push(finding);
        }
    }
    Ok(found)
}

async fn recovered(tx: &mut dyn Tx) -> Result<Vec<Finding>, StoreError> {
    let counts = recovered_zones::count_open(tx).await?;
    let count = |outcome: Outcome| counts.get(outcome.as_str()).copied().unwrap_or(0);
    let mut zones = Vec::new();
    for outcome in Outcome::ALL.into_iter().filter(|outcome| count(*outcome) > 0) {
        zones.extend(recovered_zones::open(tx, outcome, MAX_HELD_ZONES).await?);
    }
    let mut found = ordain_domain::zone::recovery::findings(&zones, count);
    found.extend(recovery::lacks_ledger(tx).await?.then(ordain_domain::zone::recovery::no_ledger_finding));
    if let Some(first) = ledger::pending(tx).await?.first() {
        found.push(Finding::new(
            Check::Recovery,
            format!("a pool, a key or a zone's owner is still as in the backup, such as that of {}", first.id),
            "the log of the recovery or the output of `ordain db restore` has the cause; make that change again",
        ));
    }
    Ok(found)
}

async fn overdue(tx: &mut dyn Tx, now: Timestamp) -> Result<Option<Finding>, StoreError> {
    let work = trouble::overdue_work(tx, now.minus(MAX_WAIT)).await?;
    Ok((!work.is_empty()).then(|| {
        Finding::new(
            Check::Overdue,
            format!("{} have waited over {} s for a worker", work.join(" and "), MAX_WAIT.as_secs()),
            "remove [producer] enabled_tasks if it is set, and restart the producers; otherwise see the log of the \
             workers (`journalctl -p warning`), or add one",
        )
    }))
}

/// The trouble of single zones, which their owners see too. `reported` has the sources that have a finding already.
async fn stale_zones(
    tx: &mut dyn Tx,
    pools: &[Pool],
    mut reported: Vec<Source>,
    now: Timestamp,
) -> Result<Vec<Finding>, StoreError> {
    let mut found = Vec::new();
    if let Some(Affected { count, first }) = trouble::stale_secondaries(tx, now).await? {
        reported.push(Source::Masters);
        found.push(Finding::new(
            Check::SecondaryZones,
            format!("secondary zones that fail to refresh: {count}{}", example(tx, pools, first).await?),
            "start or repair the master: it must allow the transfer, and have no lower serial than the copy. The next \
             retry then ends this, or at once a NOTIFY (`rndc notify ZONE` on BIND, `ordain pool recheck` on Ordain). \
             If the master has a new TSIG key, run `ordain zone set ZONE --tsig-key FILE`. If the zone is obsolete, \
             have the owner run `ordain zone delete ZONE`",
        ));
    }
    if let Some(Affected { count, first: (name, error) }) = trouble::failing_aliases(tx).await? {
        found.push(Finding::new(
            Check::Aliases,
            format!("ALIAS records whose target has no addresses or cannot be looked up: {count}, such as {name} ({error})"),
            "repair the target or the workers' resolvers, or give the ALIAS another target with `ordain record set`",
        ));
    }
    if let Some(Affected { count, first }) = trouble::other_errors(tx, &reported).await? {
        found.push(Finding::new(
            Check::Zones,
            format!("zones in ERROR: {count}{}", example(tx, pools, first).await?),
            "correct that cause, and run `ordain pool recheck`. If the zone is obsolete, have the owner run \
             `ordain zone delete ZONE`",
        ));
    }
    Ok(found)
}

/// Names a zone and the reason for its state, as the end of a sentence.
async fn example(tx: &mut dyn Tx, pools: &[Pool], id: ZoneId) -> Result<String, StoreError> {
    let Some(zone) = zones::get_any(tx, id).await? else { return Ok(String::new()) };
    let pool = pools.iter().find(|pool| pool.id == zone.pool_id).cloned();
    let reason = detailed_reason(tx, &zone, pool).await?.map(|reason| format!(" ({reason})"));
    Ok(format!(", such as {}{}", zone.name, reason.unwrap_or_default()))
}
