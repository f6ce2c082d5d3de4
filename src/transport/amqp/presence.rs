//! Keeps one consumer of an instance on its service's presence queue, where senders count the live instances.
//!
//! Invariant: serving never depends on it. It has a channel of its own, because the broker blocks a channel for up to a
//! minute when it declares a classic queue whose node is down.

use std::time::Duration;

use futures::StreamExt as _;
use lapin::options::{BasicCancelOptions, BasicConsumeOptions};
use lapin::types::FieldTable;
use lapin::{Channel, Consumer};

use super::connection::Session;
use super::topology::Topology;

/// How long start-up and shutdown wait for the presence queue.
const WAIT: Duration = Duration::from_secs(1);
/// Must be well below the time after which senders take a service without consumers for stopped.
const RETRY_DELAY: Duration = Duration::from_millis(200);

#[derive(Debug)]
pub(super) struct Presence<'a> {
    session: &'a Session,
    topology: &'a Topology,
    service: &'static str,
    held: Option<(Channel, Consumer)>,
}

impl<'a> Presence<'a> {
    /// Makes one short attempt to consume. [`Self::keep`] makes the others.
    pub(super) async fn start(session: &'a Session, topology: &'a Topology, service: &'static str) -> Self {
        let mut presence = Self { session, topology, service, held: None };
        if tokio::time::timeout(WAIT, presence.consume()).await.is_err() {
            tracing::warn!(queue = %topology.here(service), "presence queue does not respond; serving without it");
        }
        presence
    }

    /// Consumes again whenever the consumer is lost. Never returns.
    pub(super) async fn keep(&mut self) {
        loop {
            if let Some((_, consumer)) = &mut self.held {
                // Nothing is published to the queue, so this only returns when the consumer has ended.
                drop(consumer.next().await);
                self.held = None;
            }
            tokio::time::sleep(RETRY_DELAY).await;
            self.consume().await;
            // An instance that stopped meanwhile may have taken itself for the last one.
            if let Some((channel, _)) = &self.held
                && let Err(error) = self.topology.bind_shared(channel, self.service).await
            {
                tracing::debug!(%error, "failed to bind the shared queue");
            }
        }
    }

    /// Cancels the consumer.
    pub(super) async fn end(self) {
        if let Some((channel, consumer)) = &self.held {
            let cancelling = channel.basic_cancel(consumer.tag(), BasicCancelOptions::default());
            drop(tokio::time::timeout(WAIT, cancelling).await);
        }
    }

    async fn consume(&mut self) {
        let consuming = async {
            let channel = self.session.channel().await?;
            self.topology.declare_presence(&channel, self.service).await?;
            let (queue, options) = (self.topology.here(self.service), BasicConsumeOptions::default());
            let consumer = channel.basic_consume(queue, "".into(), options, FieldTable::default()).await?;
            lapin::Result::Ok((channel, consumer))
        };
        let held = consuming.await;
        self.held =
            held.inspect_err(|error| tracing::debug!(%error, "failed to consume the presence queue")).ok();
    }
}
