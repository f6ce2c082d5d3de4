//! Handlers for [`crate::actors::central::api::propagation`] and for [`GetZoneStatus`].
//!
//! Invariants: a zone in ERROR always has a reason. Only callers who may read pools see the underlying errors: those of
//! targets name internal addresses, and those of masters would let a tenant probe the workers' network.

use std::collections::BTreeMap;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::pool::{Nameserver, Pool, designate};
use ordain_domain::service::problems::alarm::Alarm;
use ordain_domain::service::problems::servers::{ProbeFailure, sources};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::problem::{Problem, Source};
use ordain_domain::zone::status::Status;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::admin::{alarms, statuses};
use ordain_store::repo::nameserver_states::{self, NameserverState};
use ordain_store::repo::refreshes::{self, Refresh};
use ordain_store::repo::{
    dnssec, key_holds, pools, recordsets, recovered_zones, serial_checks, zone_problems,
};
use ordain_store::{StoreError, Tx};

use super::apex_ns::server_names;
use crate::actors::central::CentralService;
use crate::actors::central::api::propagation::{
    GetPropagation, PropagationStatus, ReportProblems, ServerStatus,
};
use crate::actors::central::api::warnings::GetZoneWarnings;
use crate::actors::central::api::zone_status::{GetZoneStatus, ZoneStatus};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::expect_worker;
use crate::actors::central::repair::serials;
use crate::transport::{Cx, Fault, Handle, Open};

impl Handle<ReportProblems> for CentralService {
    async fn handle(&self, cx: &Cx, m: ReportProblems) -> Result<(), Fault> {
        expect_worker(cx)?;
        let (m, now) = (&m, self.clock.now());
        let stored = self.store.transact(|tx| Box::pin(store_problems(tx, m, now)));
        if stored.await? {
            self.nudge(cx, m.zone_id).await;
        }
        Ok(())
    }
}

/// Stores a worker's report, and returns true if a worker must be woken. The answers in the report also count for a
/// zone that is waiting for its servers' serials, so that one server that is down does not delay the zone on the
/// others.
async fn store_problems(tx: &mut dyn Tx, m: &ReportProblems, now: Timestamp) -> Result<bool, StoreError> {
    let locked = serial_checks::lock(tx, m.zone_id).await?;
    let Some((mut zone, check)) = locked
        .filter(|(zone, _)| (zone.progress.propagated..=zone.progress.generation).contains(&m.generation))
    else {
        return Ok(false);
    };
    for (old, _) in zone_problems::of_zone(tx, m.zone_id).await? {
        if old.source != Source::Masters && m.problems.iter().all(|new| new.source != old.source) {
            zone_problems::remove(tx, m.zone_id, old.source).await?;
        }
    }
    for problem in &m.problems {
        zone_problems::put(tx, m.zone_id, problem, now).await?;
    }
    nameserver_states::put_answers(tx, m.zone_id, &m.answers, now).await?;
    Ok(serials::examine(tx, &mut zone, check, &m.answers, now).await?.wakes)
}

impl Handle<GetZoneStatus> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetZoneStatus) -> Result<Open<ZoneStatus>, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        let propagation = self.propagation_status(cx, &zone).await?;
        let warnings = self.handle(cx, GetZoneWarnings { zone_id: zone.id, dname: None }).await?;
        let names = self.store.read(|tx| Box::pin(server_names(tx, zone.pool_id))).await;
        Ok(Open(ZoneStatus {
            propagation,
            warnings,
            server_names: names?,
            generation: Some(zone.progress.generation),
            propagated: Some(zone.progress.propagated),
        }))
    }
}

impl Handle<GetPropagation> for CentralService {
    async fn handle(&self, cx: &Cx, GetPropagation(id): GetPropagation) -> Result<PropagationStatus, Fault> {
        let zone = self.visible_zone(cx, id).await?;
        self.propagation_status(cx, &zone).await
    }
}

impl CentralService {
    /// Checks that the caller may read the zone, and returns what workers last saw of it on its name servers.
    async fn propagation_status(&self, cx: &Cx, zone: &Zone) -> Result<PropagationStatus, Fault> {
        self.allow_zone(cx, Rule::GetZone, zone)?;
        let with_details = self.is_allowed(cx, Rule::GetPool, &Target::default())?;
        let now = self.clock.now();
        let found = self.store.read(|tx| {
            Box::pin(async move {
                let (pool, states) =
                    (pools::get(tx, zone.pool_id).await?, nameserver_states::of_zone(tx, zone.id).await?);
                let database_now = statuses::now(tx, now).await?;
                let alarms = alarms::raised(tx, database_now).await?;
                Ok::<_, CentralError>(Observations {
                    states,
                    alarms,
                    with_details,
                    ..Observations::load(tx, zone, pool).await?
                })
            })
        });
        let found = found.await?;
        let (status, nameservers) = (zone.progress.status, found.nameservers());
        Ok(PropagationStatus { status, serial: zone.serial, reason: found.reason(), nameservers })
    }
}

/// Why a zone is not ACTIVE, with the details that only operators may see.
pub(crate) async fn detailed_reason(
    tx: &mut dyn Tx,
    zone: &Zone,
    pool: Option<Pool>,
) -> Result<Option<String>, StoreError> {
    Ok(Observations::load(tx, zone, pool).await?.reason())
}

const RECOVERY_HOLD: &str = "the database has lost a newer version of the zone, which publishing would replace; an operator must \
    decide with `ordain db recover`";

/// What is stored about one zone's propagation.
struct Observations<'z> {
    zone: &'z Zone,
    pool: Option<Pool>,
    states: Vec<NameserverState>,
    /// The failed probes of name servers. They show a server that has stopped since the zone's last change.
    alarms: BTreeMap<String, Alarm>,
    problems: Vec<(Problem, Timestamp)>,
    refresh: Option<Refresh>,
    signing_error: Option<String>,
    /// Why the zone is not published.
    hold: Option<String>,
    /// What a Designate among the targets cannot store of a zone that lags.
    unstorable: Option<String>,
    with_details: bool,
}

impl<'z> Observations<'z> {
    /// Loads what [`Self::reason`] needs, with the details.
    async fn load(tx: &mut dyn Tx, zone: &'z Zone, pool: Option<Pool>) -> Result<Self, StoreError> {
        let (problems, refresh) =
            (zone_problems::of_zone(tx, zone.id).await?, refreshes::get(tx, zone.id).await?);
        let signing = dnssec::get(tx, zone.id).await?;
        let lags = !zone.progress.is_deleting()
            && problems.iter().any(|(problem, _)| matches!(problem.source, Source::Nameserver(_)));
        let unstorable = match pool.as_ref().and_then(designate::target).filter(|_| lags) {
            Some(target) => {
                let is_signed = signing.as_ref().is_some_and(|state| !state.lifecycle.keys.is_empty());
                designate::obstacle(target, is_signed, recordsets::first_of_other_type(tx, zone.id).await?)
            }
            None => None,
        };
        let signing_error = signing.and_then(|state| state.error);
        let hold = match key_holds::in_force(tx, zone.id).await? {
            Some(hold) => Some(hold.describe()),
            None => recovered_zones::hold(tx, zone.id).await?.map(|_| String::from(RECOVERY_HOLD)),
        };
        Ok(Self {
            zone,
            pool,
            states: Vec::new(),
            alarms: BTreeMap::new(),
            problems,
            refresh,
            signing_error,
            hold,
            unstorable,
            with_details: true,
        })
    }

    fn nameservers(&self) -> Vec<ServerStatus> {
        // Catalog zones are not polled, because servers refuse queries for them.
        let Some(pool) = self.pool.as_ref().filter(|_| self.zone.kind != ZoneKind::Catalog) else {
            return Vec::new();
        };
        let status = |server: &Nameserver| {
            let problem = sources(pool, server)
                .find_map(|source| self.problems.iter().find(|(one, _)| one.source == source));
            let state = self.states.iter().find(|state| state.nameserver_id == server.id);
            let error = problem.and_then(|(problem, since)| Some((self.sentence(problem)?, *since)));
            ServerStatus {
                at: server.at.clone(),
                seen: state.map(|state| (state.answer, state.seen_at)),
                error: error.or_else(|| self.failed_probe(server)),
            }
        };
        pool.nameservers.iter().map(status).collect()
    }

    /// Describes a server's failed probe, without the underlying error.
    fn failed_probe(&self, server: &Nameserver) -> Option<(String, Timestamp)> {
        let alarm = self.alarms.get(&alarms::subject(server.id))?;
        let summary = ProbeFailure::from_stored(&alarm.reason).summary;
        Some((format!("name server {} {summary}", server.at), alarm.since))
    }

    fn reason(&self) -> Option<String> {
        let status = self.zone.progress.status;
        let Some(pool) = &self.pool else { return Some("the zone's pool does not exist".into()) };
        if let Some(hold) = self.hold.as_ref().filter(|_| !self.zone.progress.is_deleting()) {
            return Some(hold.clone());
        }
        if status == Status::Active {
            // A secondary zone stays ACTIVE until it expires, however its refreshes end.
            let (problem, _) = self.problems.iter().find(|(one, _)| one.source == Source::Masters)?;
            return self.sentence(problem);
        }
        let mut reasons: Vec<String> =
            self.problems.iter().filter_map(|(one, _)| self.sentence(one)).collect();
        if self.refresh.is_some_and(|refresh| refresh.expired) {
            reasons.insert(
                0,
                "the zone has expired, because no master confirmed it within its SOA expire time".into(),
            );
        }
        reasons.extend(self.unstorable.clone());
        reasons.extend(self.signing_error.iter().map(|error| format!("signing failed: {error}")));
        if self.zone.kind != ZoneKind::Catalog {
            reasons.extend(pool.targets.is_empty().then(|| "the zone's pool has no targets".into()));
            reasons.extend(pool.nameservers.is_empty().then(|| "the zone's pool has no name servers".into()));
        }
        if reasons.is_empty() && status == Status::Error {
            reasons.push("too few name servers confirmed the change in time".into());
        }
        (!reasons.is_empty()).then(|| reasons.join("; "))
    }

    /// Describes a problem, unless its source has left the pool or has recovered.
    fn sentence(&self, problem: &Problem) -> Option<String> {
        let pool = self.pool.as_ref()?;
        let subject = match problem.source {
            Source::Nameserver(id) => {
                format!("name server {}", pool.nameservers.iter().find(|one| one.id == id)?.at)
            }
            Source::Target(id) => {
                let target = pool.targets.iter().find(|one| one.id == id)?;
                format!("{} target {}", target.driver, target.notify_at())
            }
            Source::Masters => {
                self.refresh.filter(|refresh| refresh.attempts > 0).map(|_| "the masters".into())?
            }
        };
        Some(match problem.detail.as_ref().filter(|_| self.with_details) {
            Some(detail) => format!("{subject} {}: {detail}", problem.summary),
            None => format!("{subject} {}", problem.summary),
        })
    }
}
