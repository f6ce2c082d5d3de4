//! Tries a broker's login and the user's permissions, without declaring or publishing anything.
//!
//! RabbitMQ checks a permission before it looks for the resource. An operation on a name that does not exist therefore
//! changes nothing, and gets `ACCESS_REFUSED` only if the permission is missing.

use lapin::options::{BasicGetOptions, ExchangeBindOptions, ExchangeDeleteOptions, QueueDeclareOptions};
use lapin::protocol::AMQPSoftError;
use lapin::types::{FieldTable, ShortString};
use lapin::{Channel, Connection, ConnectionProperties};
use ordain_config::{AmqpConfig, BrokerUrl};
use tokio::time::timeout;
use uuid::Uuid;

use super::tls;
use super::topology::{Topology, is, is_not_found, name};

/// A connection for read-only questions. The caller limits their time.
#[derive(Debug)]
pub(crate) struct Inspector {
    connection: Connection,
    topology: Topology,
}

impl Inspector {
    /// Logs in, within the configured `connect_timeout`.
    pub(crate) async fn connect(config: &AmqpConfig, url: &BrokerUrl) -> Result<Self, String> {
        let tls = tls::load(config).await.map_err(|error| error.to_string())?;
        let options = ConnectionProperties::default().with_connection_name("ordain doctor".into());
        let runtime = lapin::runtime::default_runtime().map_err(|error| error.to_string())?;
        let connecting = Connection::connect_uri_with_config(url.uri(), options, tls, runtime);
        match timeout(config.connect_timeout, connecting).await {
            Ok(Ok(connection)) => Ok(Self { connection, topology: Topology::new(config) }),
            Ok(Err(error)) => Err(error.to_string()),
            Err(_elapsed) => Err(String::from("timed out waiting for the broker")),
        }
    }

    /// Returns the permissions that an instance of `service` needs and the user lacks, such as `write on NAME`.
    pub(crate) async fn missing_permissions(&self, service: &str) -> lapin::Result<Vec<String>> {
        let shared = self.topology.shared(service);
        let (unused, pattern) = (name(format!("{shared}.{}", Uuid::new_v4())), format!("{shared}.*"));
        let mut missing = Vec::new();
        let delete = async |channel: &Channel| {
            channel.exchange_delete(unused.clone(), ExchangeDeleteOptions::default()).await
        };
        if refusal(self.attempt(delete).await)?.is_some() {
            missing.push(format!("configure on {pattern}"));
        }
        let get =
            async |channel: &Channel| channel.basic_get(unused.clone(), BasicGetOptions::default()).await;
        if refusal(self.attempt(get).await)?.is_some() {
            missing.push(format!("read on {pattern}"));
        }
        // Requests go to the first, and replies to the default exchange.
        for exchange in [self.topology.any(), "amq.default".into()] {
            let bind = async |channel: &Channel| {
                let (key, options) = (ShortString::default(), ExchangeBindOptions::default());
                channel
                    .exchange_bind(exchange.clone(), unused.clone(), key, options, FieldTable::default())
                    .await
            };
            let bound = self.attempt(bind).await;
            // Binding needs write on the destination, and then read on the source.
            if refusal(bound)?.is_some_and(|text| text.contains(&format!("'{exchange}'"))) {
                missing.push(format!("write on {exchange}"));
            }
        }
        Ok(missing)
    }

    /// Counts the connected instances of `service`.
    pub(crate) async fn instances(&self, service: &str) -> lapin::Result<u32> {
        let passive = QueueDeclareOptions { passive: true, ..QueueDeclareOptions::default() };
        let declare = async |channel: &Channel| {
            channel.queue_declare(self.topology.here(service), passive, FieldTable::default()).await
        };
        match self.attempt(declare).await {
            Err(error) if is_not_found(&error) => Ok(0),
            found => found.map(|queue| queue.consumer_count()),
        }
    }

    /// Runs `operation` on a channel of its own, since a refusal closes the channel. An open channel that is dropped
    /// would close in the background, and fail the connection if that closes first.
    async fn attempt<T>(
        &self,
        operation: impl AsyncFnOnce(&Channel) -> lapin::Result<T>,
    ) -> lapin::Result<T> {
        let channel = self.connection.create_channel().await?;
        let outcome = operation(&channel).await?;
        channel.close(200, "done".into()).await.map(|()| outcome)
    }

    pub(crate) async fn close(&self) -> lapin::Result<()> {
        self.connection.close(200, "done".into()).await
    }
}

/// The broker's message, if it refused access.
fn refusal<T>(outcome: lapin::Result<T>) -> lapin::Result<Option<String>> {
    match outcome {
        Err(error) if is(&error, AMQPSoftError::ACCESSREFUSED) => Ok(Some(error.to_string())),
        Err(error) if !is_not_found(&error) => Err(error),
        _ => Ok(None),
    }
}
