//! Compares zones with their parents, on request and periodically, and keeps an alarm for each wrong delegation.
//!
//! Invariants:
//! - Without resolvers, nothing is looked up.
//! - Every check that gets an answer raises or clears the zone's alarm. One that gets none leaves it as it is.
//! - Only zones of the default pool have alarms. Another pool may hold the internal view of a public name.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use tokio::time::Instant;

use super::alarms::store_result;
use crate::actors::central::CentralService;
use crate::actors::central::api::parent::CheckDelegation;
use crate::actors::central::error::CentralError;
use crate::actors::worker::api::parent::AskParent;
use crate::config::Settings;
use crate::domain::auth::policy::Target;
use crate::domain::auth::policy::rules::Rule;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::zonefile::read_stored;
use crate::domain::dnssec::DNSKEY;
use crate::domain::dnssec::key::Key;
use crate::domain::ids::ZoneId;
use crate::domain::pool::ns_addresses;
use crate::domain::service::alarm::{Alarm, Failure};
use crate::domain::service::check::Check;
use crate::domain::service::finding::Finding;
use crate::domain::zone::parent::{self, Child, Verdict};
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::repo::admin::alarms;
use crate::store::repo::{dnssec, pools, recordsets, zones};
use crate::store::{StoreError, Tx};
use crate::sync::fair_limit::{FairLimit, Limits};
use crate::transport::{Cx, Fault, FaultCode, Handle, Open};

/// With [`PAUSE`], a project gets at most 8 checks a second, and all projects together 64.
const LIMITS: Limits = Limits { admitted_per_key: 16, running_per_key: 2, running: 16 };
const PAUSE: Duration = Duration::from_millis(250);
/// The time limit for a check's turn, and again for the worker's reply.
const MAX_WAIT: Duration = Duration::from_secs(20);
/// The subject of a zone's alarm is this, followed by its id.
const ALARM_PREFIX: &str = "delegation ";
const PAGE_SIZE: u32 = 100;
/// The records of one recordset that are compared. The master of a secondary zone can send any number.
const MAX_RECORDS: usize = 32;

#[derive(Debug, Clone)]
pub(crate) struct ParentChecks {
    resolvers: Vec<HostPort>,
    interval: Duration,
    turns: FairLimit,
}

impl ParentChecks {
    pub(crate) fn new(Settings { delegation, dnssec, .. }: &Settings) -> Self {
        let resolvers =
            if delegation.resolvers.is_empty() { &dnssec.resolvers } else { &delegation.resolvers };
        Self {
            resolvers: resolvers.iter().map(|at| HostPort::new(at.ip().to_string(), at.port())).collect(),
            interval: delegation.check_interval,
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

impl CentralService {
    /// Checks the zones of the default pool, one at a time.
    pub(crate) async fn check_all_parents(&self) -> Result<(), Fault> {
        let (pool, mut after) = (self.config.default_pool_id, None);
        loop {
            let page = self.store.read(move |tx| {
                Box::pin(async move {
                    let ids = zones::in_pool(tx, pool, after, PAGE_SIZE).await?;
                    Ok::<_, CentralError>((ids.last().copied(), zones::get_all(tx, &ids).await?))
                })
            });
            let (Some(last), page) = page.await? else { return Ok(()) };
            for zone in page.iter().filter(|zone| zone.kind != ZoneKind::Catalog) {
                self.check_parent(&Cx::system(2 * MAX_WAIT), zone).await?;
            }
            after = Some(last);
        }
    }

    async fn check_parent(&self, cx: &Cx, zone: &Zone) -> Result<Verdict, Fault> {
        if zone.kind == ZoneKind::Secondary && zone.transferred_at.is_none() {
            return Ok(Verdict::unknown("the zone has not been transferred yet"));
        }
        let mut child = self.store.read(|tx| Box::pin(read_child(tx, zone))).await?;
        child.may_be_internal = zone.pool_id != self.config.default_pool_id;
        let verdict = self.compare_with_parent(cx, &zone.name, &child).await?;
        if verdict.parent.is_some() && !child.may_be_internal {
            self.update_parent_alarm(zone.id, verdict.alarm.clone()).await?;
        }
        Ok(verdict)
    }

    async fn compare_with_parent(&self, cx: &Cx, zone: &Name, child: &Child) -> Result<Verdict, Fault> {
        let ParentChecks { resolvers, turns, .. } = &self.parents;
        if resolvers.is_empty() {
            return Ok(Verdict::off());
        } else if parent::is_private(zone) {
            return Ok(Verdict::private());
        }
        let turn = turns.acquire(&cx.caller.project, Instant::now() + MAX_WAIT).await.map_err(|_| {
            Fault::new(FaultCode::Other(429), "too_many_requests")
                .with_message("Too many delegations are being checked; retry later")
        })?;
        let request = AskParent { resolvers: resolvers.clone(), zone: zone.clone() };
        let answer = self.worker.call(&cx.as_system().within(MAX_WAIT), request).await;
        turn.release_after(PAUSE);
        Ok(match answer.map(Open::into_inner) {
            Ok(Ok(found)) => parent::compare(zone, child, found),
            Ok(Err(reason)) => Verdict::unknown(&reason),
            Err(fault) => Verdict::unknown(&format!("the request to a worker failed ({})", fault.kind)),
        })
    }

    async fn update_parent_alarm(&self, zone: ZoneId, reason: Option<String>) -> Result<(), StoreError> {
        let (subject, interval, now) =
            (&format!("{ALARM_PREFIX}{zone}"), self.parents.interval, self.clock.now());
        let failure = reason.map(|reason| Failure { reason, grace: Duration::ZERO, interval });
        let failure = failure.as_ref().filter(|_| !interval.is_zero());
        if failure.is_some()
            || self.store.read(|tx| Box::pin(alarms::recorded(tx))).await?.contains_key(subject)
        {
            self.store.transact(|tx| Box::pin(store_result(tx, subject, failure, now))).await?;
        }
        Ok(())
    }
}

/// One finding for all zones that have an alarm and still exist.
pub(super) async fn finding(
    tx: &mut dyn Tx,
    raised: &BTreeMap<String, Alarm>,
) -> Result<Option<Finding>, StoreError> {
    let ids: Vec<ZoneId> =
        raised.keys().filter_map(|subject| subject.strip_prefix(ALARM_PREFIX)?.parse().ok()).collect();
    let mut names = Vec::new();
    for page in ids.chunks(PAGE_SIZE as usize) {
        let found = zones::get_all(tx, page).await?;
        names.extend(found.into_iter().filter(|zone| !zone.progress.is_deleting()).map(|zone| zone.name));
    }
    Ok(names.iter().min().map(|first| {
        Finding::new(
            Check::Delegation,
            format!("zones whose parent has a wrong DS record or wrong glue: {}, such as {first}", names.len()),
            "`ordain zone delegation --all` says what to enter at the registrar; run it again afterwards to end this",
        )
    }))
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
