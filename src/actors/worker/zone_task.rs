//! Attending to one zone, from the first ring until nothing is left to do.
//!
//! ```text
//!   rung ──► line ──► look (publishes) ──► permit ──► propagation ──► reports to central
//!     ▲                  │ too soon: timer              │ rung: look again, versions join
//!     └──────────────────┴──────────────────────────────┘
//! ```
//!
//! Invariants: one task per zone, so its steps never overlap; between steps it holds a timer or a socket, never a thread
//! or a transaction; whatever goes wrong here is found again by recovery, so nothing is repeated without end.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep_until};

use super::api::PublishZone;
use super::backends::ZoneSpec;
use super::backends::pool_cache::PoolKit;
use super::context::Core;
use super::propagate::notify::soa_record;
use super::propagate::propagation::{Propagation, Report};
use super::publish::evaluate::{CLAIM_SPARE, Finding, look};
use super::publish::queue::{Looked, stand_in_line};
use super::task_registry::Turn;
use crate::actors::central::api::status::ReportZone;
use crate::actors::mdns::api::ZonePublished;
use crate::domain::ids::{InstanceId, NameserverId};
use crate::domain::pool::threshold::Answer;
use crate::domain::zone::Zone;
use crate::domain::zone::status::Outcome;
use crate::sync::backoff::{Backoff, jitter};
use crate::transport::Cx;

/// Looks that the database may fail in a row before the zone is left to recovery.
const LOOKS: u32 = 5;
const LOOK_FIRST: Duration = Duration::from_millis(50);
const LOOK_LONGEST: Duration = Duration::from_secs(1);
/// After how long it is looked whether a propagation still needs its permit. One that waits for a name server which is away, with ever
/// longer pauses, keeps nobody from others.
const LIVELY: Duration = Duration::from_secs(3);
/// Time for central and the others to take a message.
const BUDGET: Duration = Duration::from_secs(10);

/// One zone being attended to.
pub(super) struct Attendance {
    core: Arc<Core>,
    turn: Turn,
    /// When to look again, whether rung or not; rings wait for it.
    look_at: Option<Instant>,
    /// It stands in line to be looked at.
    looking: Option<BoxFuture<'static, Option<Looked>>>,
    failures: u32,
    pauses: Backoff,
    /// Found, and waiting for a permit.
    found: Option<Found>,
    waiting: Option<BoxFuture<'static, Option<OwnedSemaphorePermit>>>,
    /// And when it is to be looked whether it is still needed.
    permit: Option<(OwnedSemaphorePermit, Instant)>,
    propagation: Option<(Arc<PoolKit>, Propagation)>,
    /// When the oldest version that is under way was published.
    since: Option<Instant>,
}

/// The newest thing to do.
struct Found {
    zone: Box<Zone>,
    kit: Arc<PoolKit>,
    soa: Option<String>,
    at: Instant,
}

enum Event {
    Rung,
    Due,
    Looked(Option<Looked>),
    Permit(Option<OwnedSemaphorePermit>),
    Slow,
    Report(Option<Report>),
    Stop,
}

impl Attendance {
    pub(super) fn new(core: Arc<Core>, turn: Turn) -> Self {
        Self {
            core,
            turn,
            look_at: None,
            looking: None,
            failures: 0,
            pauses: Backoff::new(LOOK_FIRST, LOOK_LONGEST),
            found: None,
            waiting: None,
            permit: None,
            propagation: None,
            since: None,
        }
    }

    /// Attends to the zone until nothing is left to do.
    pub(super) async fn run(mut self) {
        loop {
            match self.event().await {
                Event::Rung | Event::Due => self.stand_in_line(),
                Event::Looked(Some(found)) => self.looked(found).await,
                Event::Permit(permit) => {
                    self.waiting = None;
                    self.permit = permit.map(|permit| (permit, Instant::now() + LIVELY));
                    // Meanwhile the claim may have run out, and another worker may have done it.
                    if self.found.as_ref().is_some_and(|found| found.at.elapsed() >= CLAIM_SPARE) {
                        self.stand_in_line();
                    } else {
                        self.propagate();
                    }
                }
                Event::Slow => {
                    let waits =
                        self.propagation.as_ref().is_some_and(|(_, under_way)| under_way.meets_silence());
                    let permit = self.permit.take().filter(|_| !waits);
                    self.permit = permit.map(|(permit, _)| (permit, Instant::now() + LIVELY));
                }
                Event::Report(Some(report)) => self.report(report).await,
                Event::Report(None) => self.propagation = None,
                Event::Looked(None) | Event::Stop => return,
            }
            let is_busy = self.propagation.as_ref().is_some_and(|(_, propagation)| !propagation.is_decided());
            if !is_busy && self.found.is_none() {
                self.permit = None;
            }
            let is_waiting = self.look_at.is_some() || self.looking.is_some();
            if !is_waiting && self.found.is_none() && self.propagation.is_none() {
                match self.turn.end() {
                    Some(turn) => self.turn = turn,
                    None => return,
                }
            }
        }
    }

    /// Gets the zone looked at; whatever it is rung for until then will be seen.
    fn stand_in_line(&mut self) {
        self.look_at = None;
        let (core, zone) = (&self.core, self.turn.zone());
        self.looking.get_or_insert_with(|| Box::pin(stand_in_line(Arc::clone(core), zone)));
    }

    async fn event(&mut self) -> Event {
        let (look_at, now) = (self.look_at, Instant::now());
        let lively_until = self.permit.as_ref().map(|(_, until)| *until);
        let report = async {
            match &mut self.propagation {
                Some((_, propagation)) => propagation.next_report().await,
                None => std::future::pending().await,
            }
        };
        let is_waiting = look_at.is_some() || self.looking.is_some();
        let looked = async {
            match &mut self.looking {
                Some(looking) => looking.await,
                None => std::future::pending().await,
            }
        };
        let permit = async {
            match &mut self.waiting {
                Some(waiting) => waiting.await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = self.core.tools.stop.cancelled() => Event::Stop,
            report = report => Event::Report(report),
            permit = permit => Event::Permit(permit),
            found = looked => Event::Looked(found),
            () = sleep_until(look_at.unwrap_or(now)), if look_at.is_some() => Event::Due,
            () = sleep_until(lively_until.unwrap_or(now)), if lively_until.is_some() => Event::Slow,
            () = self.turn.rung(), if !is_waiting => Event::Rung,
        }
    }

    /// The zone was looked at: takes up what is to be done.
    async fn looked(&mut self, mut finding: Looked) {
        self.looking = None;
        let zone_id = self.turn.zone();
        if let Ok(Finding::HeldBy(holder)) = finding {
            if self.pass_on(holder).await {
                self.abandon(true);
                return;
            }
            finding = look(&self.core, zone_id, true).await;
        }
        match finding {
            Ok(Finding::Settled | Finding::HeldBy(_)) => self.abandon(true),
            Ok(Finding::Gone) => self.abandon(false),
            Ok(Finding::TooSoon(wait)) => self.look_at = Some(Instant::now() + wait),
            Ok(Finding::NoPool(generation)) => {
                tracing::error!(%zone_id, "the zone's pool does not exist");
                self.report(Report { generation, outcome: Outcome::Failed }).await;
            }
            Ok(Finding::Version { zone, kit, soa }) => {
                self.take_up(Found { zone, kit, soa, at: Instant::now() }).await;
            }
            Ok(Finding::Deletion { zone, kit }) => {
                self.take_up(Found { zone, kit, soa: None, at: Instant::now() }).await;
            }
            Err(error) => {
                tracing::warn!(%zone_id, %error, "cannot look at the zone");
                self.failures += 1;
                if self.failures < LOOKS {
                    self.look_at = Some(Instant::now() + jitter(self.pauses.next_delay()));
                } else if self.waiting.is_none() {
                    self.found = None;
                }
                return;
            }
        }
        self.failures = 0;
        self.pauses = Backoff::new(LOOK_FIRST, LOOK_LONGEST);
    }

    /// Leaves what is not decided yet: somebody else has done it or does it, or it is nobody's business any more. What
    /// goes on for the targets beyond the threshold does so, unless it is to serve a zone that is gone.
    fn abandon(&mut self, stands: bool) {
        self.found = None;
        self.waiting = None;
        let lingers =
            |propagation: &Propagation| propagation.is_decided() && (stands || propagation.removes());
        if self.propagation.as_ref().is_some_and(|(_, propagation)| !lingers(propagation)) {
            self.propagation = None;
        }
    }

    /// Rings at the worker that has the zone. False if it is not there any more.
    async fn pass_on(&mut self, holder: InstanceId) -> bool {
        let message = PublishZone { zone: self.turn.zone() };
        let passed = self.core.workers.at(holder).cast(&Cx::system(BUDGET), message).await;
        passed.inspect_err(|fault| tracing::info!(%holder, %fault, "takes over a zone")).is_ok()
    }

    async fn take_up(&mut self, found: Found) {
        let progress = &found.zone.progress;
        let generation = (!progress.is_deleting()).then_some(progress.published);
        let message = ZonePublished { zone: found.zone.id, generation };
        if let Err(fault) = self.core.mdns.fanout(&Cx::system(BUDGET), message).await {
            tracing::debug!(%fault, "our own name servers will find the change by themselves");
        }
        let pool = found.kit.pool.id;
        let before = self.found.replace(found);
        if self.permit.is_some() {
            self.propagate();
        } else if self.waiting.is_none() || before.is_some_and(|before| before.kit.pool.id != pool) {
            let core = Arc::clone(&self.core);
            self.waiting = Some(Box::pin(async move { core.permits.take(pool).await }));
        }
    }

    /// Begins with what was found, or lets it join what is under way.
    fn propagate(&mut self) {
        let Some(Found { zone, kit, soa, at }) = self.found.take() else { return };
        self.since.get_or_insert(at);
        let generation = zone.progress.published;
        let spec = ZoneSpec { id: zone.id, name: zone.name.clone() };
        let tools = Arc::clone(&self.core.tools);
        if zone.progress.is_deleting() {
            let generation = zone.progress.generation;
            let begun = Propagation::of_deletion(tools, Arc::clone(&kit), spec, generation, zone.hard_delete);
            self.propagation = Some((kit, begun));
            return;
        }
        let version = (generation, zone.serial);
        let soa = soa.and_then(|text| soa_record(&zone.name, &text));
        match &mut self.propagation {
            Some((_, propagation)) if propagation.can_take(&kit) => propagation.add_version(version, soa),
            _ => {
                let begun = Propagation::of_version(tools, Arc::clone(&kit), spec, version, soa);
                self.propagation = Some((kit, begun));
            }
        }
    }

    /// Tells central how it went, and what each name server said.
    async fn report(&mut self, report: Report) {
        let Report { generation, outcome } = report;
        if let Some(since) = self.since.take().filter(|_| outcome == Outcome::Propagated) {
            self.core.pace.arrived(since.elapsed());
        }
        let zone_id = self.turn.zone();
        let message = ReportZone { zone_id, generation, outcome, answers: self.answers() };
        if let Err(fault) = self.core.central.call(&Cx::system(BUDGET), message).await {
            tracing::warn!(%zone_id, %generation, %fault, "central did not take the report");
        }
    }

    fn answers(&self) -> Vec<(NameserverId, Answer)> {
        let Some((kit, propagation)) = &self.propagation else { return Vec::new() };
        kit.pool.nameservers.iter().map(|server| server.id).zip(propagation.answers()).collect()
    }
}
