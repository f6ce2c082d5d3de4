//! The part of a process's transport that reaches other processes.

use std::sync::Arc;
use std::time::Duration;

use crate::transport::{Amqp, Transport};

#[derive(Debug, Clone)]
pub(super) struct Peers {
    /// The transport for messages that must reach other processes too. Unlike `Mixed`, it does not prefer the services
    /// of this process.
    pub(super) transport: Arc<dyn Transport>,
    /// `None` in a simulation, whose transport needs no connection.
    pub(super) broker: Option<Amqp>,
}

impl Peers {
    pub(super) fn is_connected(&self) -> bool {
        self.broker.as_ref().is_none_or(Amqp::is_connected)
    }

    /// Returns false if there is no connection within `timeout`.
    pub(super) async fn connects_within(&self, timeout: Duration) -> bool {
        match &self.broker {
            Some(broker) => broker.ready(timeout).await.is_ok(),
            None => true,
        }
    }
}
