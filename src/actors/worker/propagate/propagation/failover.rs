//! Makes a lagging name server transfer from another master, and corrects its masters.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::timeout;

use super::{Propagation, PushAction};
use crate::actors::worker::backends::Effect;
use crate::actors::worker::backends::pool_cache::BoundTarget;
use crate::actors::worker::propagate::push::push;
use crate::sync::spawn::SpawnBoxed as _;

/// How long a server lags before its masters are checked. A busy server takes a few seconds without being at fault.
const VERIFY_AFTER: Duration = Duration::from_secs(5);

impl Propagation {
    /// A server that responds but lags may be waiting for a hung master, so make it try another. If it goes on lagging,
    /// someone may have given it wrong masters.
    pub(super) fn fail_over_lagging(&mut self) {
        if self.action != PushAction::Ensure {
            return;
        }
        let verifies =
            !self.has_verified && self.pushes.is_empty() && self.pushed_at.elapsed() >= VERIFY_AFTER;
        self.has_verified |= verifies;
        for (server, addr) in self.servers.iter().zip(&self.bound_pool.pool.nameservers) {
            let is_behind =
                server.answers && !server.has_foreign_zone && !self.pending.satisfied_by(server.answer);
            let is_own_target = |bound: &&Arc<BoundTarget>| bound.target.notify_at() == addr.at;
            if let Some(bound) = self.bound_pool.targets.iter().find(is_own_target).filter(|_| is_behind) {
                self.fail_over(Arc::clone(bound));
                if verifies {
                    self.verify_masters(Arc::clone(bound));
                }
            }
        }
    }

    /// Pushes the zone again in the background, so that a control channel that is down does not fail the propagation.
    fn verify_masters(&self, bound: Arc<BoundTarget>) {
        let (zone, pool, ctx) = (self.zone.clone(), self.bound_pool.pool.id, Arc::clone(&self.ctx));
        let limit = bound.call_timeout(ctx.config.target_timeout);
        let pushing = timeout(
            limit,
            push(bound, (zone, self.published()), pool, PushAction::Verify, ctx, false, Arc::default()),
        );
        self.ctx.tasks.spawn_boxed(self.ctx.stop.clone().run_until_cancelled_owned(pushing));
    }

    /// Reorders the target's masters in the background if its first one is unresponsive.
    pub(super) fn fail_over(&self, bound: Arc<BoundTarget>) {
        let (zone, ctx, mut notifier) = (self.zone.clone(), Arc::clone(&self.ctx), self.notifier.fork());
        self.ctx.tasks.spawn_boxed(async move {
            let Ok(backend) = &bound.backend else { return };
            let limit = ctx.config.poll_timeout + bound.call_timeout(ctx.config.target_timeout);
            let reordered = timeout(limit, async {
                match ctx.masters.unresponsive(&ctx, &bound.target, &zone.name).await {
                    silent if silent.is_empty() => Ok(Effect::Unchanged),
                    silent => backend.turn_from(&zone, &silent).await,
                }
            });
            match ctx.stop.run_until_cancelled(reordered).await {
                Some(Ok(Ok(Effect::Changed))) => {
                    let at = bound.target.notify_at();
                    tracing::info!(zone = %zone.name, server = %at.host, port = at.port, "switched target to another master");
                    notifier.notify_once(at, bound.target.tsigkey_id);
                }
                Some(Ok(Err(error))) => tracing::debug!(zone = %zone.name, %error, "failed to reorder masters"),
                _ => {}
            }
        });
    }
}
