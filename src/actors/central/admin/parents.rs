//! Compares zones with their parents, on request and periodically, and stores each zone's last verdict.
//!
//! With `check_interval`, each central checks the default pool's zones, beginning at a random one a minute after
//! start-up. A round is spread over the interval, but visits at least one zone a second. It skips the zones that another
//! check has just found in order.
//!
//! Invariants:
//! - Without resolvers, nothing is looked up. A check then deletes the verdict, which nothing could correct.
//! - Every check that gets an answer replaces the zone's verdict. One that gets none leaves it as it is.
//! - Only zones of the default pool are in the findings. Another pool may hold the internal view of a public name.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use ordain_config::Settings;
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::zonefile::read_stored;
use ordain_domain::dnssec::DNSKEY;
use ordain_domain::dnssec::key::Key;
use ordain_domain::dnssec::lifecycle::Wait;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::pool::ns_addresses;
use ordain_domain::service::problems::alarm::{self, Alarm, Failure};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::parent::{self, Child, LastVerdict, Problem, State, Verdict};
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_runtime::sync::fair_limit::{FairLimit, Limits};
use ordain_store::repo::admin::{alarms, deployment, statuses, trouble};
use ordain_store::repo::zones::parent_verdicts;
use ordain_store::repo::{aliases, dnssec, pools, recordsets, zones};
use ordain_store::{StoreError, Tx};
use tokio::time::{Instant, sleep, sleep_until};

use super::alarms::store_result;
use crate::actors::central::CentralService;
use crate::actors::central::api::parent::{CheckDelegation, GetZoneHealth, ZoneHealth};
use crate::actors::central::dnssec::parent_check::{MAX_WAIT, ParentLookups};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, FaultCode, Handle, Open};

/// With [`PAUSE`], a project gets at most 8 checks a second, and all projects together 64.
const LIMITS: Limits = Limits { admitted_per_key: 16, running_per_key: 2, running: 16 };
const PAUSE: Duration = Duration::from_millis(250);
/// The longest time between two checks of a round, so that a small site is checked soon after a start.
const MAX_STEP: Duration = Duration::from_secs(1);
/// The subject of the alarm for a round without any answer.
const NO_ANSWER: &str = "delegation checks";
/// A finding counts no more zones than this, because the findings are polled.
const MAX_COUNTED: usize = 1000;
const PAGE_SIZE: u32 = 100;
/// The records of one recordset that are compared. The master of a secondary zone can send any number.
const MAX_RECORDS: usize = 32;

#[derive(Debug, Clone)]
pub(crate) struct ParentChecks {
    /// Shared with the check before a key leaves a zone.
    pub(crate) lookups: ParentLookups,
    interval: Duration,
    turns: FairLimit,
}

impl ParentChecks {
    pub(crate) fn new(settings: &Settings) -> Self {
        Self {
            lookups: ParentLookups::new(settings),
            interval: settings.delegation.check_interval,
            turns: FairLimit::new(LIMITS),
        }
    }
}

impl Handle<CheckDelegation> for CentralService {
    async fn handle(&self, cx: &Cx, m: CheckDelegation) -> Result<Open<Verdict>, Fault> {
        Ok(Open(match m {
            CheckDelegation::Hosted(id) => {
                let zone = self.visible_zone(cx, id).await?;
                self.allow_zone(cx, Rule::GetZone, &zone)?;
                self.check_parent(cx, &zone).await?
            }
            CheckDelegation::BeforeImport(name) => {
                self.allow(cx, Rule::CreateZoneImport, &Target::owned_by(cx.caller.project.as_ref()))?;
                self.compare_with_parent(cx, &name, &Child::default()).await?
            }
        }))
    }
}

impl Handle<GetZoneHealth> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetZoneHealth) -> Result<Open<Vec<ZoneHealth>>, Fault> {
        expect_worker(cx)?;
        Ok(Open(self.store.read(|tx| Box::pin(read_health(tx, &m.0))).await?))
    }
}

impl CentralService {
    /// Checks the zones of the default pool, one at a time, from the id `start`. Returns false if parents were asked and
    /// none answered. The caller then repeats the round after `retry`. That is also the grace of the alarm, so a restart
    /// raises none.
    pub(crate) async fn check_all_parents(&self, start: ZoneId, retry: Duration) -> Result<bool, Fault> {
        let pool = self.config.default_pool_id;
        let interval = self.parents.interval;
        let count = self.store.read(|tx| Box::pin(deployment::count_zones(tx))).await?;
        let step = (interval / u32::try_from(count).unwrap_or(u32::MAX).max(1)).min(MAX_STEP);
        let mut due = Instant::now();
        let mut after = None;
        let mut has_answer = false;
        let mut has_failure = false;
        loop {
            let own_time = self.clock.now();
            let page = self.store.read(move |tx| {
                Box::pin(async move {
                    let ids = page_of_round(tx, pool, start, after).await?;
                    let now = statuses::now(tx, own_time).await?;
                    let mut fresh = parent_verdicts::get_all(tx, &ids).await?;
                    fresh.retain(|_, last| last.is_fresh(interval, now));
                    Ok::<_, CentralError>((ids.last().copied(), zones::get_all(tx, &ids).await?, fresh))
                })
            });
            let (Some(last), page, fresh) = page.await? else { return Ok(has_answer || !has_failure) };
            for zone in page.iter().filter(|zone| zone.kind != ZoneKind::Catalog && !awaits_transfer(zone)) {
                sleep_until(due).await;
                due += step;
                // The first answer shows that this central's lookups work, so no zone is skipped before it.
                if has_answer && fresh.contains_key(&zone.id) {
                    continue;
                }
                let verdict = self.check_parent(&Cx::system(2 * MAX_WAIT), zone).await?;
                has_answer |= verdict.parent.is_some();
                // The alarm does not wait for the end of the round, because the timeouts of many zones add up to days.
                if verdict.state == State::Unknown && !has_answer {
                    has_failure = true;
                    let reason = format!("{} ({})", zone.name, verdict.summary);
                    let failure = &Failure { reason, grace: retry, interval: retry };
                    let now = self.clock.now();
                    self.store
                        .transact(|tx| Box::pin(store_result(tx, NO_ANSWER, Some(failure), now)))
                        .await?;
                }
            }
            after = Some(last);
            // Zones without a lookup wait for no turn, so a short interval would not limit the rate of their pages.
            if page.len() >= PAGE_SIZE as usize {
                sleep(PAUSE).await;
            }
        }
    }

    /// The verdict for a zone whose parent is not asked.
    fn verdict_without_lookup(&self, zone: &Name) -> Option<Verdict> {
        if !self.parents.lookups.are_configured() {
            return Some(Verdict::off());
        }
        parent::is_private(zone).then(Verdict::private)
    }

    async fn check_parent(&self, cx: &Cx, zone: &Zone) -> Result<Verdict, Fault> {
        if awaits_transfer(zone) {
            return Ok(Verdict::unknown("the zone has not been transferred yet"));
        }
        if !self.parents.lookups.are_configured() {
            self.store.transact(|tx| Box::pin(parent_verdicts::delete(tx, zone.id))).await?;
        }
        if let Some(verdict) = self.verdict_without_lookup(&zone.name) {
            return Ok(verdict);
        }
        let mut child = self.store.read(|tx| Box::pin(read_child(tx, zone))).await?;
        child.may_be_internal = zone.pool_id != self.config.default_pool_id;
        let verdict = self.compare_with_parent(cx, &zone.name, &child).await?;
        if verdict.parent.is_some() {
            self.store.transact(|tx| Box::pin(self.store_verdict(tx, zone.id, &verdict))).await?;
        }
        Ok(verdict)
    }

    async fn compare_with_parent(&self, cx: &Cx, zone: &Name, child: &Child) -> Result<Verdict, Fault> {
        if let Some(verdict) = self.verdict_without_lookup(zone) {
            return Ok(verdict);
        }
        let turn = self.parents.turns.acquire(&cx.caller.project, Instant::now() + MAX_WAIT).await.map_err(
            |_| {
                Fault::new(FaultCode::Other(429), "too_many_requests")
                    .with_message("Too many delegations are being checked; retry later")
            },
        )?;
        let answer = self.look_up_parent(cx, zone, MAX_WAIT).await;
        turn.release_after(PAUSE);
        Ok(match answer {
            Ok(found) => parent::compare(zone, child, found),
            Err(reason) => Verdict::unknown(&reason),
        })
    }

    async fn store_verdict(&self, tx: &mut dyn Tx, id: ZoneId, verdict: &Verdict) -> Result<(), StoreError> {
        let Some(zone) = zones::get_any(tx, id).await? else { return Ok(()) };
        let now = statuses::now(tx, self.clock.now()).await?;
        let previous = parent_verdicts::get_all(tx, &[id]).await?;
        let last = LastVerdict::after(previous.get(&id), verdict, now);
        let interval = self.parents.interval;
        let is_public = zone.pool_id == self.config.default_pool_id;
        let warn_until = (is_public && !interval.is_zero()).then_some(alarm::expiry(interval, now));
        // An internal view is rightly delegated elsewhere, so lists must not flag it.
        if is_public || last.was_here {
            parent_verdicts::put(tx, id, &last, warn_until).await?;
        }
        if verdict.alarm.is_none() {
            // A database of release 0.5.0 can have this alarm in place of the verdict.
            alarms::clear(tx, &format!("delegation {id}")).await?;
        }
        alarms::clear(tx, NO_ANSWER).await
    }
}

/// The page that follows the zone `after`, in a round that visits the ids above `start` and then the others.
async fn page_of_round(
    tx: &mut dyn Tx,
    pool: PoolId,
    start: ZoneId,
    after: Option<ZoneId>,
) -> Result<Vec<ZoneId>, StoreError> {
    let mut ids = zones::in_pool(tx, pool, after.or(Some(start)), PAGE_SIZE).await?;
    if after.is_none_or(|after| after > start) {
        if !ids.is_empty() {
            return Ok(ids);
        }
        ids = zones::in_pool(tx, pool, None, PAGE_SIZE).await?;
    }
    ids.retain(|id| *id <= start);
    Ok(ids)
}

fn awaits_transfer(zone: &Zone) -> bool {
    zone.kind == ZoneKind::Secondary && zone.transferred_at.is_none()
}

async fn read_health(tx: &mut dyn Tx, ids: &[ZoneId]) -> Result<Vec<ZoneHealth>, StoreError> {
    let mut verdicts = parent_verdicts::get_all(tx, ids).await?;
    let failing = aliases::zones_with_failing(tx, ids).await?;
    let health = |id: &ZoneId| ZoneHealth {
        zone_id: *id,
        delegation: verdicts.remove(id),
        has_failing_alias: failing.contains(id),
    };
    Ok(ids.iter().map(health).collect())
}

/// One finding for each kind of trouble, however many zones have it.
pub(super) async fn findings(
    tx: &mut dyn Tx,
    raised: &BTreeMap<String, Alarm>,
    now: Timestamp,
) -> Result<Vec<Finding>, StoreError> {
    const KINDS: [(&[Problem], &str, &str); 2] = [
        (
            &[Problem::Lost],
            "zones that are no longer delegated here",
            "renew the domain, or enter at the registrar what `ordain zone delegation ZONE --all-projects` says, \
             and run that again to end this. If the domain has left for good, have the owner run \
             `ordain zone delete ZONE`",
        ),
        (
            &[Problem::WrongDs, Problem::WrongGlue],
            "zones whose parent has a wrong DS record or wrong glue",
            "`ordain zone delegation --all --all-projects` says what to enter at the registrar; run it again \
             afterwards to end this",
        ),
    ];
    let mut found = Vec::new();
    for (problems, subject, fix) in KINDS {
        let names = parent_verdicts::with_warning(tx, problems, now, MAX_COUNTED).await?;
        let Some(first) = names.iter().min() else { continue };
        let more = if names.len() == MAX_COUNTED { " or more" } else { "" };
        let problem = format!("{subject}: {}{more}, such as {first}", names.len());
        found.push(Finding::new(Check::Delegation, problem, fix).about(subject));
    }
    if let Some((zone, reason)) = trouble::postponed_key_removal(tx, now).await? {
        let problem = format!("DNSSEC keys are not removed as confirmed, such as those of {zone}. {reason}");
        let fix = "correct the DS records at the registrar, and do what `ordain zone dnssec show ZONE` says. If the parent \
                   cannot be asked, correct [delegation] resolvers, or run `ordain zone dnssec confirm ZONE --force`";
        found.push(Finding::new(Check::Delegation, problem, fix).about("postponed removal of keys"));
    }
    if let Some(Alarm { reason, .. }) = raised.get(NO_ANSWER) {
        let problem = format!("no delegation check gets an answer, such as that of {reason}");
        let fix = "correct [delegation] resolvers, and let the workers reach port 53 on the internet. On a network \
                   without that, remove [delegation] check_interval. This ends within five minutes of a restart";
        found.push(Finding::new(Check::Delegation, problem, fix).about(NO_ANSWER));
    }
    Ok(found)
}

async fn read_child(tx: &mut dyn Tx, zone: &Zone) -> Result<Child, StoreError> {
    let (mut child, apex) = (Child::default(), &zone.name);
    let mut listed =
        pools::get(tx, zone.pool_id).await?.as_ref().map(ns_addresses::listed).unwrap_or_default();
    for text in records(tx, zone, apex, RecordType::Ns).await? {
        let Ok(name) = Name::parse(&text) else { continue };
        let mut addresses = listed.remove(&name.key()).unwrap_or_default();
        if addresses.is_empty() && name.is_within(apex) {
            for kind in ns_addresses::KINDS {
                let texts = records(tx, zone, &name, kind).await?;
                addresses.extend(texts.iter().filter_map(|text| text.parse::<IpAddr>().ok()));
            }
        }
        child.servers.insert(name, addresses);
    }
    if zone.kind == ZoneKind::Secondary {
        child.keys = records(tx, zone, apex, RecordType::Other(DNSKEY)).await?;
    } else if let Some(state) = dnssec::get(tx, zone.id).await? {
        let (lifecycle, published) = (&state.lifecycle, state.lifecycle.dnskeys());
        let is_entry_point = |key: &&Key| key.role.signs_keys() && published.contains(&key.dnskey());
        child.keys = lifecycle.signing_keys().filter(is_entry_point).map(Key::dnskey_text).collect();
        child.waiting = (lifecycle.wait == Wait::Parent).then(|| lifecycle.clone());
        child.is_about_to_remove_old_key = lifecycle.is_about_to_remove_old_key();
        child.has_extra_keys = !lifecycle.extra.is_empty();
        // While a name server's answers fail validation, a new DS record would make resolvers notice.
        if state.fault(apex).is_none() {
            child.offered = lifecycle.offered().map(|key| (key.dnskey_text(), key.ds_text(apex))).collect();
        }
    }
    Ok(child)
}

/// The data of a recordset in the presentation format.
async fn records(
    tx: &mut dyn Tx,
    zone: &Zone,
    name: &Name,
    kind: RecordType,
) -> Result<Vec<String>, StoreError> {
    let set = recordsets::by_name_type(tx, zone.id, name, kind).await?;
    let stored = set.iter().flat_map(|set| &set.records).take(MAX_RECORDS);
    Ok(stored.filter_map(|text| Some(read_stored(kind, text).ok()?.to_string())).collect())
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ordain_domain::auth::policy::{Policy, PolicyInForce};
    use ordain_runtime::clock::Clock;
    use ordain_store::Store;
    use ordain_store::fixtures::{at, zone};
    use uuid::Uuid;

    use super::*;
    use crate::actors::central::CentralDependencies;
    use crate::transport::{InProcess, Transport, TransportExt as _};

    fn id(number: u128) -> ZoneId {
        Uuid::from_u128(number).into()
    }

    async fn with_private_zones(count: u128) -> Store {
        let store = Store::open("sqlite::memory:").await.unwrap();
        store.migrate().await.unwrap();
        for number in 1..=count {
            let one = &Zone { id: id(number), ..zone(&format!("z{number}.test.")) };
            store.transact(|tx| Box::pin(zones::insert(tx, one, at(1)))).await.unwrap();
        }
        store
    }

    #[tokio::test]
    async fn round_visits_each_zone_once_from_any_start() {
        let store = with_private_zones(120).await;
        for start in [0, 10, 110, 120] {
            let mut visited: Vec<ZoneId> = Vec::new();
            for _ in 0..4 {
                let after = visited.last().copied();
                let page =
                    store.read(move |tx| Box::pin(page_of_round(tx, PoolId::DEFAULT, id(start), after)));
                visited.extend(page.await.unwrap());
            }
            assert_eq!(visited, Vec::from_iter((start + 1..=120).chain(1..=start).map(id)));
        }
    }

    #[tokio::test]
    async fn round_reads_no_records_of_private_zones() {
        let store = with_private_zones(1).await;
        let sql = "ALTER TABLE recordsets RENAME TO unreadable";
        store.transact(|tx| Box::pin(tx.run(sql, Vec::new()))).await.unwrap();
        assert!(central(store, Duration::ZERO).check_all_parents(id(0), PAUSE).await.unwrap());
    }

    #[tokio::test]
    async fn round_is_spread_over_the_interval_unless_there_are_few_zones() {
        let store = with_private_zones(40).await;
        tokio::time::pause();
        for (interval, expected) in [(0, 0), (20, 19), (86_400, 39)] {
            let central = central(store.clone(), Duration::from_secs(interval));
            let begun = Instant::now();
            assert!(central.check_all_parents(id(7), PAUSE).await.unwrap());
            assert_eq!(begun.elapsed().as_secs(), expected, "{interval} s");
        }
    }

    fn central(store: Store, check_interval: Duration) -> CentralService {
        let mut settings = Settings::default();
        settings.delegation.check_interval = check_interval;
        settings.delegation.resolvers = vec!["127.0.0.1:9".parse().unwrap()];
        let policy = PolicyInForce::new(Policy::defaults().unwrap());
        let transport: Arc<dyn Transport> = Arc::new(InProcess::typed());
        let worker = transport.service_ref();
        let dependencies = CentralDependencies::new(store, Clock::system(), policy.into(), worker);
        CentralService::from_settings(&settings, dependencies)
    }
}
