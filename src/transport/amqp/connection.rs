//! The broker connection and the task that reconnects it.
//!
//! Invariants:
//! - If any part of a connection fails, all of it is dropped and its pending requests fail immediately.
//! - Each new connection declares exchanges and queues again.
//! - Brokers are tried round-robin with exponential backoff.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::StreamExt;
use lapin::options::{BasicConsumeOptions, ConfirmSelectOptions};
use lapin::tcp::OwnedTLSConfig;
use lapin::types::FieldTable;
use lapin::uri::AMQPScheme;
use lapin::{Channel, Connection, ConnectionProperties, Event};
use ordain_config::{AmqpConfig, BrokerUrl};
use ordain_runtime::health::Condition;
use ordain_runtime::sync::backoff::{Backoff, jitter};
use ordain_runtime::sync::spawn::spawn_boxed;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use super::publisher::Publisher;
use super::replies::{self, PendingRequests};
use super::topology::Topology;
use super::{liveness, properties, tls};

/// Delays between attempts, before jitter.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(2));
/// A connection that lasted this long resets the backoff. One that the broker closes at once must not.
const STABLE_AFTER: Duration = Duration::from_secs(5);
/// Timeout for a graceful close.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(2);
/// The error for a broker that accepts the TCP connection but does not respond.
const TIMEOUT_MESSAGE: &str = "timed out waiting for the broker";

/// The connection state.
#[derive(Debug, Clone)]
pub(super) enum Link {
    /// The first attempt is in progress.
    Starting,
    Down,
    Up(Arc<Session>),
}

/// An established connection.
#[derive(Debug)]
pub(super) struct Session {
    connection: Connection,
    /// The broker's reason, such as "low on memory".
    blocked: Mutex<Option<String>>,
    /// The error that ended the connection.
    failure: OnceLock<String>,
    condition: Condition,
    pub(super) publisher: Arc<Publisher>,
    pub(super) ended: CancellationToken,
}

impl Session {
    /// The reason, while the broker blocks publishers because of a memory or disk alarm.
    pub(super) fn blocked(&self) -> Option<String> {
        self.blocked.lock().clone()
    }

    /// Opens a channel.
    pub(super) async fn channel(&self) -> lapin::Result<Channel> {
        self.connection.create_channel().await
    }

    /// Opens a channel with publisher confirms.
    pub(super) async fn confirming(&self) -> lapin::Result<Channel> {
        let channel = self.channel().await?;
        channel.confirm_select(ConfirmSelectOptions::default()).await?;
        Ok(channel)
    }

    async fn open(
        url: &BrokerUrl,
        config: &AmqpConfig,
        topology: &Topology,
        tls: OwnedTLSConfig,
        condition: Condition,
    ) -> lapin::Result<Arc<Self>> {
        let mut uri = url.uri();
        let millis = u64::try_from(config.connect_timeout.as_millis()).unwrap_or(u64::MAX);
        uri.query.connection_timeout = Some(millis);
        uri.query.heartbeat = Some(u16::try_from(config.heartbeat.as_secs()).unwrap_or(u16::MAX));
        let name = format!("ordain {}", std::process::id());
        let options = ConnectionProperties::default().with_connection_name(name.into());
        let runtime = lapin::runtime::default_runtime()?;
        let connection = Connection::connect_uri_with_config(uri, options, tls, runtime).await?;
        let events = connection.events_listener();

        let channel = connection.create_channel().await?;
        topology.declare(&channel).await?;
        channel.confirm_select(ConfirmSelectOptions::default()).await?;
        let unacknowledged = BasicConsumeOptions { no_ack: true, ..BasicConsumeOptions::default() };
        let answers = channel
            .basic_consume(properties::REPLY_TO.into(), "".into(), unacknowledged, FieldTable::default())
            .await?;

        let (waiting, ended) = (Arc::new(PendingRequests::default()), CancellationToken::new());
        let publisher = Publisher::new(channel, config.confirm_window, Arc::clone(&waiting), ended.clone());
        let session = Arc::new(Self {
            connection,
            blocked: Mutex::default(),
            failure: OnceLock::new(),
            condition,
            publisher: Arc::new(publisher),
            ended: ended.clone(),
        });
        let (watched, confirms) = (Arc::downgrade(&session), Arc::clone(&session.publisher).run());
        let watching = liveness::watch(Arc::clone(&session), Arc::clone(&waiting), topology.clone());
        drop(spawn_boxed(async move {
            let listening = events.for_each(|event| {
                if let Some(session) = watched.upgrade() {
                    session.on_event(event);
                }
                futures::future::ready(())
            });
            tokio::select! {
                biased;
                () = listening => {}
                () = replies::dispatch(answers, Arc::clone(&waiting)) => {}
                () = confirms => {}
                () = watching => {}
                () = ended.cancelled() => {}
            }
            ended.cancel();
            waiting.end();
        }));
        Ok(session)
    }

    fn on_event(&self, event: Event) {
        match event {
            Event::ConnectionBlocked(reason) => {
                self.condition.set_unhealthy(format!("broker is blocking publishers: {reason}"));
                *self.blocked.lock() = Some(reason);
            }
            Event::ConnectionUnblocked => {
                self.condition.set_healthy();
                *self.blocked.lock() = None;
            }
            // Channel errors surface on their channel. A connection error ends the session.
            event if !self.connection.status().connected() => {
                if let Event::Error(error) = event {
                    self.failure.get_or_init(|| error.to_string());
                }
                self.ended.cancel();
            }
            _ => {}
        }
    }

    async fn close(&self) {
        self.ended.cancel();
        let closing = self.connection.close(200, "goodbye".into());
        if tokio::time::timeout(CLOSE_TIMEOUT, closing).await.is_err() {
            tracing::debug!("timed out closing the broker connection");
        }
    }
}

/// Fails if the broker does not respond to the protocol header. lapin keeps a connection attempt to a silent broker
/// alive even after it is cancelled, so a broker that has timed out is probed first.
async fn probe(url: &BrokerUrl, limit: Duration) -> Result<(), String> {
    let at = url.uri().authority;
    let handshake = async {
        let mut socket = TcpStream::connect((at.host.as_str(), at.port)).await?;
        socket.write_all(b"AMQP\x00\x00\x09\x01").await?;
        socket.read_u8().await
    };
    // A refused or closed connection counts as a response. The real attempt will report the cause.
    tokio::time::timeout(limit, handshake).await.map(drop).map_err(|_elapsed| TIMEOUT_MESSAGE.to_owned())
}

/// Maintains a connection until `stop` is cancelled, and publishes its state on `link`.
pub(super) async fn maintain(
    config: Arc<AmqpConfig>,
    topology: Topology,
    link: watch::Sender<Link>,
    stop: CancellationToken,
    condition: Condition,
) {
    let (mut backoff, mut timed_out) = (BACKOFF, false);
    for url in config.urls.iter().cycle() {
        let opening = async {
            // The probe is plaintext, so it is skipped for TLS.
            if timed_out && url.uri().scheme == AMQPScheme::AMQP {
                probe(url, config.connect_timeout).await?;
            }
            let tls = tls::load(&config).await.map_err(|error| error.to_string())?;
            let opening = Session::open(url, &config, &topology, tls, condition.clone());
            match tokio::time::timeout(config.connect_timeout, opening).await {
                Ok(opened) => opened.map_err(|error| tls::explain(url, &error)),
                Err(_elapsed) => Err(TIMEOUT_MESSAGE.to_owned()),
            }
        };
        let opened = tokio::select! {
            opened = opening => opened,
            () = stop.cancelled() => return,
        };
        timed_out = matches!(&opened, Err(error) if error == TIMEOUT_MESSAGE);
        match opened {
            Ok(session) => {
                tracing::info!(broker = url.place(), "connected to broker");
                let connected_at = tokio::time::Instant::now();
                link.send_replace(Link::Up(Arc::clone(&session)));
                condition.set_healthy();
                tokio::select! {
                    () = session.ended.cancelled() => {}
                    () = stop.cancelled() => {}
                }
                link.send_replace(Link::Down);
                session.close().await;
                if connected_at.elapsed() >= STABLE_AFTER {
                    backoff = BACKOFF;
                }
                if !stop.is_cancelled() {
                    let why = session.failure.get().map(|why| format!(": {why}")).unwrap_or_default();
                    condition.set_unhealthy(format!("{}: connection lost{why}", url.place()));
                }
            }
            Err(error) => {
                link.send_replace(Link::Down);
                condition.set_unhealthy(format!("{}: {error}", url.place()));
            }
        }
        tokio::select! {
            () = tokio::time::sleep(jitter(backoff.next_delay())) => {}
            () = stop.cancelled() => return,
        }
    }
}
