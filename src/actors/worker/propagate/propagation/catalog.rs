//! Helps a name server that has missed a change of the pool's catalog zone.
//!
//! The worker asks central for a new serial of the catalog, so that the server transfers the catalog whole.
//! Central grants that once the catalog has not changed for 5 s, plus 2 ms for each member.

use std::sync::Arc;

use futures::future::join_all;
use ordain_domain::pool::threshold::Answer;
use ordain_runtime::sync::spawn::SpawnBoxed as _;

use super::Propagation;
use crate::actors::central::api::audit::RenewSerial;
use crate::actors::worker::propagate::notify::NotifySender;
use crate::dns::client::PollAnswer;

impl Propagation {
    /// A server that lacks a new zone, or still has a deleted one, may have missed the NOTIFY for the catalog. It may
    /// also hold the catalog's serial without having applied it, which only a new serial cures.
    pub(super) fn repeat_catalog(&self) {
        let Some(catalog) = self.bound_pool.catalog.clone() else { return };
        let is_unaware = |answer| match answer {
            Answer::Serial(_) => self.removes(),
            Answer::NoZone => !self.removes(),
            Answer::Unknown => false,
        };
        let has_driver = |at: &_| {
            self.bound_pool
                .targets
                .iter()
                .any(|bound| !bound.follows_catalog && bound.target.notify_at() == *at)
        };
        let mut servers = self.servers.iter().zip(&self.bound_pool.pool.nameservers);
        if !servers.any(|(server, known)| is_unaware(server.answer) && !has_driver(&known.at)) {
            return;
        }
        NotifySender::new(Arc::clone(&self.ctx), catalog.id, catalog.name.clone())
            .notify_catalog_followers(&self.bound_pool);
        if !self.bound_pool.begin_catalog_renewal() {
            return;
        }
        let (ctx, bound_pool) = (Arc::clone(&self.ctx), Arc::clone(&self.bound_pool));
        let renewal = async move {
            // Most servers refuse this query. Those that answer show whether the catalog's serial is behind theirs.
            let servers = bound_pool.pool.nameservers.iter();
            let polls =
                join_all(servers.map(|server| ctx.poll(&server.at, server.tsigkey_id, &catalog.name))).await;
            let answers = polls.iter().map(PollAnswer::counts_as).collect();
            if let Err(fault) = ctx.central.call(RenewSerial { zone: catalog.id, answers }).await {
                tracing::debug!(catalog = %catalog.name, %fault, "failed to request a new catalog serial");
            }
        };
        self.ctx.tasks.spawn_boxed(self.ctx.stop.clone().run_until_cancelled_owned(renewal));
    }
}
