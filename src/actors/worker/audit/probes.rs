//! Queries every name server for a few zones at short intervals, because a round of the audit can take hours.
//!
//! Invariants:
//! - Every worker probes every server, and one success ends a failure. The grace spans several probes, so a server
//!   that some worker reaches raises no alarm.
//! - A probe changes no zone. It only ends the problems of zones that became ACTIVE before the server had them.

use std::sync::Arc;
use std::time::Duration;

use futures::stream::{self, StreamExt as _};

use crate::actors::central::api::alarms::{FindServerProbes, ReportServer, ServerProbe};
use crate::actors::central::api::audit::{AuditedZone, RepairZones};
use crate::actors::reconcile::{Cadence, Next, Periodic, TaskWatch};
use crate::actors::worker::WorkerService;
use crate::actors::worker::propagate::context::PropagationContext;
use crate::dns::client::{ExchangeError, PollAnswer};
use crate::domain::dns::name::Name;
use crate::domain::dns::serial::Serial;
use crate::domain::ids::ZoneId;
use crate::domain::pool::Nameserver;
use crate::domain::pool::threshold::Answer;
use crate::domain::service::alarm::Failure;
use crate::domain::service::servers::ProbeFailure;
use crate::sync::spawn::SpawnBoxed as _;
use crate::transport::Open;
use crate::transport::{Fault, FaultCode};

const HEARTBEATS_PER_PROBE: u32 = 2;
const MIN_INTERVAL: Duration = Duration::from_secs(1);
const MAX_TIMEOUT: Duration = Duration::from_secs(5);
/// The intervals for which a server must fail. One counts as at least the timeout.
const GRACE_INTERVALS: u32 = 3;
const MAX_CONCURRENT_SERVERS: usize = 256;

impl WorkerService {
    /// Probes the name servers until this worker stops.
    pub(crate) fn probe_servers(&self, heartbeat_interval: Duration) -> TaskWatch {
        let interval = heartbeat_interval.saturating_mul(HEARTBEATS_PER_PROBE).max(MIN_INTERVAL);
        let ctx = &self.core.ctx;
        let task =
            Periodic::new("server probes", Cadence::exact(interval), Arc::clone(ctx), move |ctx, _| {
                Box::pin(probe_all(ctx, interval))
            });
        let watch = task.watch.clone();
        ctx.tasks.spawn_boxed(ctx.stop.clone().run_until_cancelled_owned(task.delayed().run()));
        watch
    }
}

async fn probe_all(ctx: &Arc<PropagationContext>, interval: Duration) -> Result<Next, Fault> {
    match ctx.central.call(FindServerProbes).await {
        Ok(Open(found)) => {
            let probes: Vec<_> = found.into_iter().map(|one| probe(Arc::clone(ctx), one, interval)).collect();
            let may_have_more: Vec<bool> =
                stream::iter(probes).buffer_unordered(MAX_CONCURRENT_SERVERS).collect().await;
            if may_have_more.contains(&true) {
                return Ok(Next::After(MIN_INTERVAL));
            }
        }
        // A central of an earlier release lacks the message.
        Err(fault) if fault.code == FaultCode::UnknownSchema => {}
        Err(fault) => return Err(fault),
    }
    Ok(Next::AtTick)
}

/// Reports nothing if the answers prove nothing: a server need not have a zone that is not ACTIVE. Returns true if the
/// server has confirmed zones that it lacked, so that central may know of more.
async fn probe(ctx: Arc<PropagationContext>, probe: ServerProbe, interval: Duration) -> bool {
    let ServerProbe { server, zones, has_failed, unconfirmed } = probe;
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
    if (failure.is_some() || (serves && has_failed))
        && let Err(fault) = ctx.central.call(ReportServer { server: server.clone(), failure }).await
    {
        tracing::debug!(%fault, "failed to report the probe of a name server");
    }
    serves && confirm(&ctx, &server, unconfirmed, timeout).await
}

/// Reports those of `zones` that the server has by now. Returns true if central has been told of any.
async fn confirm(
    ctx: &PropagationContext,
    server: &Nameserver,
    zones: Vec<(ZoneId, Name, Serial)>,
    timeout: Duration,
) -> bool {
    let mut confirmed = Vec::new();
    for (id, name, serial) in zones {
        match ctx.poll_within(&server.at, server.tsigkey_id, &name, timeout).await {
            PollAnswer::Serial(served) if served == serial => {
                confirmed.push(AuditedZone {
                    id,
                    serial,
                    answers: vec![(server.id, Answer::Serial(serial))],
                });
            }
            PollAnswer::NoAnswer(_) => break,
            _ => {}
        }
    }
    !confirmed.is_empty()
        && ctx.central.call(RepairZones { leases: Vec::new(), zones: confirmed }).await.is_ok()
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
