//! Opens the database, the coordinator and the transport.
//!
//! `open_transport` chooses the transport by the configuration. `InProcess` passes the value itself, `Amqp` encodes
//! it and sends it through RabbitMQ, and `Mixed` prefers an instance in the same process.
//!
//! Invariant: opening touches only local files, so it fails only on local problems. An unavailable database or broker
//! is detected later, by callers that can retry.

use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _, fchown};
use std::path::Path;
use std::sync::Arc;

use coordinator::{Coordinator, Index, Replica, Solo, Token};
use futures::future::BoxFuture;
use ordain_config::{CoordinatorKind, DatabaseUrl, Settings, TransportKind};
use ordain_domain::service::instances::conditions;
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Health;
use ordain_runtime::telemetry::metrics::Metrics;
use ordain_store::driver::postgres_url;
use ordain_store::{Connections, Store, Vault};

use super::StartError;
use super::cluster::Cluster;
use super::peers::Peers;
use crate::transport::{Amqp, InProcess, Mixed, SchemaCeilings, Transport};

/// File in which a solo coordinator persists its fencing token counter.
pub(super) const TOKEN_FILE: &str = "tokens";

/// Opens the configured database without checking or migrating its schema.
///
/// # Errors
/// If it cannot be opened. A PostgreSQL server need not be reachable yet.
pub async fn open_store(config: &Settings) -> Result<Store, StartError> {
    open_store_boxed(config).await
}

/// Boxed, so that a calling crate does not compile it again.
#[inline(never)]
fn open_store_boxed(config: &Settings) -> BoxFuture<'_, Result<Store, StartError>> {
    Box::pin(async move {
        if let DatabaseUrl::SqliteFile(path) = &config.database.url {
            // The file exists, or else opening it reports the cause.
            drop(create_for_owner(path));
        }
        open_database(config, false).await
    })
}

/// As root, creates a missing database for the owner of its directory, because the service could not open a file of
/// root's. SQLite gives the WAL and the shared-memory file the same owner.
fn create_for_owner(path: &Path) -> std::io::Result<()> {
    let path = std::path::absolute(path)?;
    let owner = path.parent().unwrap_or(&path).metadata()?;
    if !nix::unistd::geteuid().is_root() || owner.uid() == 0 {
        return Ok(());
    }
    let file = std::fs::File::options().write(true).create_new(true).mode(0o600).open(&path)?;
    fchown(&file, Some(owner.uid()), Some(owner.gid()))
}

/// With `only_reads`, a PostgreSQL standby is used while there is no primary, unless the URL says otherwise.
pub(super) async fn open_database(config: &Settings, only_reads: bool) -> Result<Store, StartError> {
    let url = match &config.database.url {
        DatabaseUrl::SqliteFile(path) => {
            if let Some(folder) = path.parent().filter(|folder| !folder.as_os_str().is_empty()) {
                create_dir(folder).await?;
            }
            format!("sqlite:{}", path.display())
        }
        DatabaseUrl::SqliteMemory => String::from("sqlite::memory:"),
        DatabaseUrl::Postgres(url) if only_reads => postgres_url::accepting_standby(url.secret()),
        DatabaseUrl::Postgres(url) => url.secret().to_owned(),
    };
    let keys = config.secrets.keys.iter().map(|key| (key.name.clone(), key.octets));
    Ok(Store::open_with(&url, connections(config)).await?.with_vault(Vault::new(keys)))
}

pub(super) const fn connections(config: &Settings) -> Connections {
    let database = &config.database;
    Connections {
        readers: database.readers,
        pool: database.pool_size,
        patience: database.acquire_timeout,
        connect: database.connect_timeout,
        statement: database.statement_timeout,
        lock: database.lock_timeout,
        idle_in_transaction: database.idle_in_transaction_timeout,
    }
}

/// A coordinator and this process's replica of its state.
pub(super) struct OpenedCoordinator {
    pub(super) coordinator: Arc<dyn Coordinator>,
    pub(super) replica: Arc<dyn Replica>,
    /// `None` for a solo coordinator.
    pub(super) cluster: Option<Cluster>,
}

impl OpenedCoordinator {
    fn solo(solo: Solo) -> Self {
        Self { replica: solo.replica(), coordinator: Arc::new(solo), cluster: None }
    }
}

pub(super) async fn open_coordinator(config: &Settings) -> Result<OpenedCoordinator, StartError> {
    // The database remembers tokens even if the coordinator's state is lost. Fewer than one token is issued per
    // millisecond, so the current time is a safe floor.
    let millis = Clock::system().now().millis();
    let floor = Token::new(0, Index(millis));
    match (config.coordinator.kind, &config.coordinator.state_path) {
        (CoordinatorKind::Solo, None) => Ok(OpenedCoordinator::solo(Solo::ephemeral_after(floor))),
        (CoordinatorKind::Solo, Some(folder)) => {
            create_dir(folder).await?;
            Ok(OpenedCoordinator::solo(Solo::open_after(folder.join(TOKEN_FILE), floor).await?))
        }
        (CoordinatorKind::Raft, _) => {
            let cluster = Cluster::open(config).await?;
            Ok(OpenedCoordinator {
                coordinator: cluster.coordinator(),
                replica: cluster.replica(),
                cluster: Some(cluster),
            })
        }
    }
}

/// Opens the configured transport. The broker need not be reachable yet. Also returns the broker's transport, if
/// there is one.
pub(super) async fn open_transport(
    config: &Settings,
    health: &Health,
    metrics: &Metrics,
) -> Result<(Arc<dyn Transport>, Option<Peers>), StartError> {
    let listed = config.transport.schema_ceilings.iter();
    let ceilings = listed.fold(SchemaCeilings::default(), |ceilings, one| {
        ceilings.with(&one.service, &one.message, one.ceiling)
    });
    Ok(match config.transport.kind {
        TransportKind::InProcess => (Arc::new(InProcess::typed()), None),
        TransportKind::InProcessCodec => (Arc::new(InProcess::through_codec_up_to(ceilings)), None),
        TransportKind::Amqp => {
            let (amqp, broker) = (config.transport.amqp.clone(), health.condition(conditions::BROKER));
            let amqp = Amqp::start_up_to(amqp, ceilings, broker).await?;
            let observed = amqp.clone();
            metrics.add_collector(move |samples| super::telemetry::collect_amqp(&observed, samples));
            let broker = Some(Peers { transport: Arc::new(amqp.clone()), broker: Some(amqp.clone()) });
            if config.transport.local {
                (Arc::new(Mixed::over(amqp)), broker)
            } else {
                (Arc::new(amqp), broker)
            }
        }
    })
}

async fn create_dir(folder: &Path) -> Result<(), StartError> {
    let created = tokio::fs::create_dir_all(folder).await;
    created.map_err(|source| StartError::DataFolder { path: folder.display().to_string(), source })
}
