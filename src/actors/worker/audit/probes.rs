//! Queries every name server for a few zones at short intervals, because a round of the audit can take hours.
//!
//! Invariants:
//! - Every worker probes every server, and one success ends a failure. The grace spans several probes, so a server
//!   that some worker reaches raises no alarm.
//! - A server that answers gets what it has missed ([`CatchUp`]).

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, StreamExt as _};
use ordain_domain::service::problems::alarm::Failure;
use ordain_domain::service::problems::servers::ProbeFailure;
use ordain_runtime::sync::spawn::SpawnBoxed as _;

use super::catch_up::CatchUp;
use crate::actors::central::api::alarms::{FindServerProbes, ReportServer, ServerProbe};
use crate::actors::reconcile::{Cadence, Next, Periodic, TaskWatch};
use crate::actors::worker::WorkerService;
use crate::actors::worker::context::WorkerContext;
use crate::dns::client::{ExchangeError, PollAnswer};
use crate::transport::{Fault, Open};

const HEARTBEATS_PER_PROBE: u32 = 2;
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_TIMEOUT: Duration = Duration::from_secs(5);
/// The intervals for which a server must fail. One counts as at least the timeout.
const GRACE_INTERVALS: u32 = 3;
/// While a server fails, it is probed this many times in an interval, so that its return is noticed soon.
const PROBES_OF_FAILING: u32 = 4;
const MAX_CONCURRENT_SERVERS: usize = 256;

impl WorkerService {
    /// Probes the name servers until this worker stops.
    pub(crate) fn probe_servers(&self, heartbeat_interval: Duration) -> TaskWatch {
        let interval = heartbeat_interval.saturating_mul(HEARTBEATS_PER_PROBE).max(MIN_INTERVAL);
        let ctx = &self.core.ctx;
        let task = Periodic::new(
            "server probes",
            Cadence::exact(interval),
            Arc::clone(&self.core),
            move |core, _| Box::pin(probe_all(core, interval)),
        );
        let watch = task.watch.clone();
        ctx.tasks.spawn_boxed(ctx.stop.clone().run_until_cancelled_owned(task.delayed().run()));
        watch
    }
}

async fn probe_all(core: &Arc<WorkerContext>, interval: Duration) -> Result<Next, Fault> {
    let Open(found) = core.ctx.central.call(FindServerProbes).await?;
    let probes: Vec<_> = found.into_iter().map(|one| probe(Arc::clone(core), one, interval)).collect();
    let pauses: Vec<_> = stream::iter(probes).buffer_unordered(MAX_CONCURRENT_SERVERS).collect().await;
    Ok(pauses.into_iter().flatten().min().map_or(Next::AtTick, Next::After))
}

/// Reports nothing if the answers prove nothing: a server need not have a zone that is not ACTIVE. Returns the time
/// until the next probe, if that is to come early.
async fn probe(core: Arc<WorkerContext>, probe: ServerProbe, interval: Duration) -> Option<Duration> {
    let ServerProbe { server, zones, has_failed, unconfirmed, deleted } = probe;
    let ctx = &core.ctx;
    let timeout = ctx.config.poll_timeout.min(MAX_TIMEOUT);
    let (mut serves, mut has_answered, mut reason) = (false, false, None);
    let mut unanswered = None;
    for (zone, is_active) in &zones {
        match ctx.poll_within(&server.at, server.tsigkey_id, zone, timeout).await {
            PollAnswer::Serial(_) => {
                serves = true;
                break;
            }
            PollAnswer::NoZone(code) | PollAnswer::Broken(code) => {
                has_answered = true;
                if *is_active {
                    reason = Some(format!("does not serve its zones ({code})"));
                }
            }
            PollAnswer::NoAnswer(error) => unanswered = Some(ProbeFailure::from(&error).to_stored()),
        }
    }
    let reason = reason.or(unanswered.filter(|_| !has_answered)).filter(|_| !serves);
    let grace = interval.max(timeout).saturating_mul(GRACE_INTERVALS);
    let failure = reason.map(|reason| Failure { reason, grace, interval });
    let fails = failure.is_some();
    if (fails || (serves && has_failed))
        && let Err(fault) = ctx.central.call(ReportServer { server: server.clone(), failure }).await
    {
        tracing::debug!(%fault, "failed to report the probe of a name server");
    }
    // A server that answers but lacks the sample may lack it only because it has missed those zones.
    let is_silent = fails && !has_answered;
    if !is_silent && CatchUp::new(&core, &server, timeout).run(unconfirmed, deleted).await {
        return Some(MIN_INTERVAL);
    }
    fails.then(|| (interval / PROBES_OF_FAILING).max(MIN_INTERVAL))
}

impl From<&ExchangeError> for ProbeFailure {
    fn from(error: &ExchangeError) -> Self {
        match error {
            ExchangeError::BadSignature { .. } | ExchangeError::NoKey { .. } => {
                Self::bad_key(error.to_string())
            }
            _ => Self { summary: String::from("does not answer"), error: Some(error.to_string()) },
        }
    }
}
