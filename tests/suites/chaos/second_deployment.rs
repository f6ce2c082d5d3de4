//! A second deployment that someone has started on a backup, with a way to the first one's name servers and mdns.

use std::rc::Rc;
use std::sync::Arc;

use async_trait::async_trait;
use coordinator::{Client, Solo};
use hickory_proto::op::{Message, OpCode};
use hickory_proto::rr::RecordType;
use ordain::actors::worker::backends::{Backend, BackendError, Backends, Effect, ZoneSpec};
use ordain::deployment::{Dependencies, Deployment, ServiceName, Services};
use ordain::internal::dns::client::{DnsRequest, Exchange, ExchangeError};
use ordain::internal::testing::liveness::Liveness;
use ordain::internal::testing::net::WorldNet;
use ordain::testing::Failure;
use ordain_domain::dns::host_port::HostPort;
use ordain_store::backup_sqlite;
use tokio::task::JoinHandle;

use super::mutants::Repair;
use super::region::Region;
use super::trace::Trace;

/// Its way to the servers. Every command and every NOTIFY is a violation.
#[derive(Debug)]
struct Link {
    net: WorldNet,
    trace: Arc<Trace>,
    /// Its queries for the original's beacon get no answer.
    is_blind: bool,
}

impl Link {
    fn refuse(&self, what: &str, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.trace.violation("C1", format_args!("the second deployment {what} {}", zone.name));
        Err(BackendError::Misconfigured { reason: String::from("this is production") })
    }
}

#[async_trait]
impl Exchange for Link {
    async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
        let is_notify = request.message.metadata.op_code == OpCode::Notify;
        if is_notify {
            self.trace.violation("C1", format_args!("the second deployment notifies {server}"));
        }
        if is_notify
            || self.is_blind && request.message.queries.iter().any(|one| one.query_type() == RecordType::TXT)
        {
            return Err(ExchangeError::TimedOut { limit: request.timeout });
        }
        self.net.exchange(server, request).await
    }
}

#[async_trait]
impl Backend for Link {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.refuse("adds", zone)
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, _hard_delete: bool) -> Result<Effect, BackendError> {
        self.refuse("removes", zone)
    }
}

/// The running deployment. It is killed when this is dropped.
pub(super) struct SecondDeployment {
    life: Liveness,
    task: JoinHandle<()>,
}

impl Drop for SecondDeployment {
    fn drop(&mut self) {
        self.life.kill();
        self.task.abort();
    }
}

/// Gives the second deployment its database.
pub(super) fn back_up(region: &Region) -> Result<(), Failure> {
    let folder = tempfile::tempdir()?;
    let backup = folder.path().join("backup");
    backup_sqlite(&region.primary.file, &backup)?;
    region.copy.load(&backup)
}

pub(super) fn start(region: &Rc<Region>) -> SecondDeployment {
    region.trace.fault("a second deployment starts on a backup");
    let (life, solo, clock) =
        (Liveness::default(), Solo::ephemeral(), region.clock(std::time::Duration::ZERO));
    let is_blind = region.without == Some(Repair::Original);
    let link = Arc::new(Link { net: region.net.clone(), trace: Arc::clone(&region.trace), is_blind });
    let dependencies = Dependencies {
        clock,
        exchange: Arc::clone(&link) as _,
        transfers: Arc::new(region.net.clone()),
        backends: Backends::standard(clock).with("fake", move |_| Ok(Arc::clone(&link) as _)),
        coordinator: Some(Arc::new(Client::new(solo.replica()))),
        store: Some(region.store_on(&region.copy, "copy", &life)),
        transport: None,
    };
    let region = Rc::clone(region);
    let task = actix_rt::spawn(async move {
        let _solo = solo;
        match Deployment::launch_with(
            region.config.clone(),
            &Services::of(ServiceName::WITHOUT_SINK),
            dependencies,
        )
        .await
        {
            Ok(_deployment) => std::future::pending().await,
            Err(error) => {
                region.trace.violation("L0", format_args!("the second deployment failed to start: {error}"));
            }
        }
    });
    SecondDeployment { life, task }
}
