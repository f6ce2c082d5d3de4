//! Detects masters of a target that are up but do not respond.
//!
//! A name server that lags from load is best left alone, but one that waits for a hung master should switch to another.
//!
//! BIND asks the masters in the order of its list, wherever the NOTIFY came from. A refresh that finds no new serial
//! asks every master, so even the last one can delay a zone. With two silent masters, a busy zone's list may have to
//! be reordered at each change. If no master answers, the lists are left alone.
//!
//! Invariants:
//! - A master is unresponsive after two consecutive unanswered queries, and until it answers again.
//! - Concurrent callers share one probe, but do not wait for it if the master was already unresponsive.

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::TsigKeyId;
use ordain_domain::pool::Target;
use parking_lot::Mutex;
use tokio::sync::Mutex as AsyncMutex;
use tokio::time::Instant;

use super::context::PropagationContext;
use crate::dns::client::{ExchangeError, PollAnswer};

/// How long a successful probe is cached.
const RESPONSIVE_TTL: Duration = Duration::from_secs(2);
/// How long a failed probe is cached. Avoiding a recovered master is harmless: the others serve the same zones.
const UNRESPONSIVE_TTL: Duration = Duration::from_secs(10);
/// The attempts share one `poll_timeout`.
const PROBE_ATTEMPTS: u32 = 2;
/// The map is cleared when it is full.
const MAX_MASTERS: usize = 10_000;

#[derive(Debug, Default)]
struct Master {
    /// Time of the last probe, and whether the master was unresponsive.
    last_probe: Mutex<Option<(Instant, bool)>>,
    /// Held while probing.
    probing: AsyncMutex<()>,
}

impl Master {
    fn was_unresponsive(&self) -> bool {
        self.last_probe.lock().is_some_and(|(_, unresponsive)| unresponsive)
    }

    /// Returns whether the master is unresponsive, if the last probe is recent enough.
    fn cached_result(&self) -> Option<bool> {
        let ttl = |unresponsive| if unresponsive { UNRESPONSIVE_TTL } else { RESPONSIVE_TTL };
        self.last_probe
            .lock()
            .filter(|(at, unresponsive)| at.elapsed() < ttl(*unresponsive))
            .map(|(_, unresponsive)| unresponsive)
    }
}

#[derive(Debug, Default)]
pub(crate) struct MasterHealth {
    known: Mutex<HashMap<HostPort, Arc<Master>>>,
}

impl MasterHealth {
    /// Probes the target's masters with an SOA query for `zone` and returns the unresponsive ones.
    pub(crate) async fn unresponsive(
        &self,
        ctx: &PropagationContext,
        target: &Target,
        zone: &Name,
    ) -> Vec<HostPort> {
        let masters = target.masters.iter();
        let found = masters.map(|master| self.is_unresponsive(ctx, master, target.tsigkey_id, zone));
        let found = futures::future::join_all(found).await;
        target
            .masters
            .iter()
            .zip(found)
            .filter(|(_, unresponsive)| *unresponsive)
            .map(|(master, _)| master.clone())
            .collect()
    }

    async fn is_unresponsive(
        &self,
        ctx: &PropagationContext,
        master: &HostPort,
        key: Option<TsigKeyId>,
        zone: &Name,
    ) -> bool {
        let known = {
            let mut all = self.known.lock();
            if all.len() >= MAX_MASTERS {
                all.clear();
            }
            Arc::clone(all.entry(master.clone()).or_default())
        };
        if let Some(unresponsive) = known.cached_result() {
            return unresponsive;
        }
        let _probing = match known.probing.try_lock() {
            Ok(probing) => probing,
            Err(_) if known.was_unresponsive() => return true,
            Err(_) => known.probing.lock().await,
        };
        if let Some(unresponsive) = known.cached_result() {
            return unresponsive;
        }
        let mut unresponsive = true;
        for _ in 0..PROBE_ATTEMPTS {
            unresponsive = unresponsive && !responds(ctx, master, key, zone).await;
        }
        match (known.was_unresponsive(), unresponsive) {
            (false, true) => tracing::warn!(%master, "master does not answer SOA queries"),
            (true, false) => tracing::info!(%master, "master answers again"),
            _ => {}
        }
        *known.last_probe.lock() = Some((Instant::now(), unresponsive));
        unresponsive
    }
}

/// Returns true on any response, and also if the TSIG key is unavailable.
async fn responds(ctx: &PropagationContext, master: &HostPort, key: Option<TsigKeyId>, zone: &Name) -> bool {
    let Ok(by) = ctx.signers.get(key).await else { return true };
    let (tcp, limit) = (ctx.config.all_tcp, ctx.config.poll_timeout / PROBE_ATTEMPTS);
    let answer = ctx.poll_signed(master, by, zone, tcp, limit).await;
    !matches!(answer, PollAnswer::NoAnswer(ExchangeError::TimedOut { .. } | ExchangeError::Io { .. }))
}

#[cfg(test)]
mod tests;
