//! Looks up the targets of aliases, and passes the answers to central.
//!
//! A and AAAA are looked up separately. An answer that is too large for UDP is fetched over TCP. If a resolver fails,
//! the next one is tried.
//!
//! Invariants:
//! - A request waits for no lookup longer than [`QUICK`]. Slower ones go on in the background and are reported as they
//!   end, so dead targets delay no others.
//! - An alias stays due meanwhile, and so counts against its project's share of each request. This worker does not look
//!   it up again.
//! - Slow lookups are bounded. A further one is abandoned without a report, and its alias stays due.

use std::collections::HashSet;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::RecordsetId;
use ordain_domain::zone::alias::refresh::Lookup;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout, timeout_at};

use super::WorkerService;
use super::api::aliases::{LookUpTargets, ResolveAliases};
use super::context::WorkerContext;
use crate::actors::central::api::aliases::{DueAliases, DueTarget, FindDueAliases, ReportAliasLookups};
use crate::dns::client::AddressClient;
use crate::transport::{Cx, Fault, Handle};

/// Lookups that end within this time are reported together.
const QUICK: Duration = Duration::from_millis(500);
/// Limits the slow lookups in flight, because each holds two sockets. The limit exceeds the number of aliases in one
/// request, so that one project's slow lookups leave room for those of other projects.
const MAX_SLOW_LOOKUPS: usize = 128;
/// Lookups that writes wait for. This is more than one central's `LOOKUP_LIMITS` let one project start.
const MAX_AWAITED_LOOKUPS: usize = 192;
/// Those of them that belong to one write.
const MAX_AWAITED_PER_WRITE: usize = 16;
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);

/// The lookups of one worker.
#[derive(Debug)]
pub(super) struct AliasLookups {
    client: AddressClient,
    /// The aliases, with their revisions, whose lookups are not reported yet.
    running: Mutex<HashSet<(RecordsetId, u64)>>,
    slow: Semaphore,
    awaited: Semaphore,
}

impl Default for AliasLookups {
    fn default() -> Self {
        Self {
            client: AddressClient::default(),
            running: Mutex::default(),
            slow: Semaphore::new(MAX_SLOW_LOOKUPS),
            awaited: Semaphore::new(MAX_AWAITED_LOOKUPS),
        }
    }
}

/// A target whose aliases count as running until this is dropped.
struct Running {
    core: Arc<WorkerContext>,
    target: DueTarget,
}

impl Running {
    /// `None` if all aliases of the target are running already.
    fn start(core: &Arc<WorkerContext>, mut target: DueTarget) -> Option<Self> {
        target.aliases.retain(|alias| core.aliases.running.lock().insert(*alias));
        (!target.aliases.is_empty()).then(|| Self { core: Arc::clone(core), target })
    }

    async fn look_up(self, resolvers: Arc<[HostPort]>) -> Option<(Self, Lookup)> {
        let core = Arc::clone(&self.core);
        let (exchange, name) = (core.ctx.exchange.as_ref(), self.target.name.clone());
        let mut lookup = pin!(core.aliases.client.look_up(exchange, &resolvers, &name));
        let lookup = match timeout(QUICK, &mut lookup).await {
            Ok(found) => found?,
            Err(_) => {
                let _permit = core.aliases.slow.try_acquire().ok()?;
                lookup.await?
            }
        };
        if let Some(instruments) = core.telemetry.metrics.instruments() {
            instruments.alias_lookup(match lookup.failure() {
                Some(_) => "failed",
                None if lookup.has_addresses() => "resolved",
                None => "empty",
            });
        }
        Some((self, lookup))
    }
}

impl Drop for Running {
    fn drop(&mut self) {
        let mut running = self.core.aliases.running.lock();
        for alias in &self.target.aliases {
            running.remove(alias);
        }
    }
}

impl Handle<ResolveAliases> for WorkerService {
    async fn handle(&self, cx: &Cx, m: ResolveAliases) -> Result<Option<u32>, Fault> {
        let (core, cx) = (&self.core, &cx.as_system());
        let DueAliases { resolvers, targets } =
            core.central.call(cx, FindDueAliases { leases: m.leases, limit: m.limit }).await?;
        let resolvers: Arc<[HostPort]> = resolvers.into();
        let due: usize = targets.iter().map(|target| target.aliases.len()).sum();
        let mut lookups = JoinSet::new();
        for running in targets.into_iter().filter_map(|target| Running::start(core, target)) {
            lookups.spawn(running.look_up(Arc::clone(&resolvers)));
        }
        let (deadline, mut found) = (Instant::now() + QUICK, Vec::new());
        while let Ok(Some(ended)) = timeout_at(deadline, lookups.join_next()).await {
            found.extend(ended.ok().flatten());
        }
        if !lookups.is_empty() {
            let reports = report_slow(Arc::clone(core), lookups);
            core.ctx.tasks.spawn_boxed(core.ctx.stop.clone().run_until_cancelled_owned(reports));
        }
        // Without progress, the next request would find the same aliases.
        let count = if found.is_empty() { 0 } else { u32::try_from(due).unwrap_or(u32::MAX) };
        report(core, cx, found).await?;
        Ok((!resolvers.is_empty()).then_some(count))
    }
}

impl Handle<LookUpTargets> for WorkerService {
    async fn handle(&self, _: &Cx, m: LookUpTargets) -> Result<Vec<(Name, Lookup)>, Fault> {
        let (core, resolvers) = (&self.core, &m.resolvers);
        let look_up = |name: Name| async move {
            let _permit = core.aliases.awaited.acquire().await.ok()?;
            let lookup = core.aliases.client.look_up(core.ctx.exchange.as_ref(), resolvers, &name).await?;
            Some((name, lookup))
        };
        let lookups = stream::iter(m.names).map(look_up).buffer_unordered(MAX_AWAITED_PER_WRITE);
        Ok(lookups.take_until(sleep(m.wait)).filter_map(std::future::ready).collect().await)
    }
}

async fn report_slow(core: Arc<WorkerContext>, mut lookups: JoinSet<Option<(Running, Lookup)>>) {
    while let Some(first) = lookups.join_next().await {
        let ended = std::iter::once(first).chain(std::iter::from_fn(|| lookups.try_join_next()));
        let found = ended.filter_map(|ended| ended.ok().flatten()).collect();
        if let Err(fault) = report(&core, &Cx::system(REPORT_TIMEOUT), found).await {
            tracing::info!(%fault, "failed to report lookups of aliases; they will be repeated");
        }
    }
}

async fn report(core: &WorkerContext, cx: &Cx, found: Vec<(Running, Lookup)>) -> Result<(), Fault> {
    if found.is_empty() {
        return Ok(());
    }
    let (running, lookups): (Vec<Running>, Vec<Lookup>) = found.into_iter().unzip();
    let targets = running.iter().map(|running| running.target.clone());
    let message = ReportAliasLookups(targets.zip(lookups).collect());
    core.central.call(cx, message).await
}
