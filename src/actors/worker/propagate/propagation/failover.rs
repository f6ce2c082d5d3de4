//! Makes a lagging name server transfer from another master.

use std::sync::Arc;

use tokio::time::timeout;

use super::{Propagation, PushAction};
use crate::actors::worker::backends::Effect;
use crate::actors::worker::backends::pool_cache::BoundTarget;
use crate::sync::spawn::SpawnBoxed as _;

impl Propagation {
    /// A server that responds but lags may be waiting for a hung master, so make it try another.
    pub(super) fn fail_over_lagging(&mut self) {
        if self.action != PushAction::Ensure {
            return;
        }
        for (server, addr) in self.servers.iter().zip(&self.bound_pool.pool.nameservers) {
            let is_behind = server.answers && !self.pending.satisfied_by(server.answer);
            let is_own_target = |bound: &&Arc<BoundTarget>| bound.target.notify_at() == addr.at;
            if let Some(bound) = self.bound_pool.targets.iter().find(is_own_target).filter(|_| is_behind) {
                self.fail_over(Arc::clone(bound));
            }
        }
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
