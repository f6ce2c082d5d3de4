//! The simulated processes of a cluster. Each is an unmodified deployment of one service.
//!
//! Invariants:
//! - A killed process sends no message, query or Raft command, so it releases none of its leases.
//! - A producer's Raft node ends with it, and the node's disk outlives both.

use std::fmt;
use std::net::SocketAddr;
use std::sync::Arc;

use coordinator::Client;
use coordinator::testing::Machines;
use futures::future::BoxFuture;
use ordain_config::{Settings, TransportKind};
use tokio::runtime::Handle;

use crate::deployment::ServiceName::{self, Api, Central, Mdns, Producer, Worker};
use crate::deployment::mdns_handle::MdnsHandle;
use crate::deployment::{Dependencies, Deployment, Services, StartError, kept_ports};
use crate::http::ServerHandle;
use crate::testing::liveness::CoordinatorLink;
use crate::testing::liveness::Liveness;
use crate::testing::liveness::ProcessExchange;
use crate::testing::net::WorldNet;
use crate::testing::{Spec, real_time};
use crate::transport::{Address, Endpoint, Fault, Inbox, Parcel, Payload, Serving, Transport};

const PRODUCERS: usize = 3;
/// The number of instances of each service, in the order of their start.
const LAYOUT: [(ServiceName, usize); 5] =
    [(Central, 2), (Mdns, 2), (Worker, 2), (Producer, PRODUCERS), (Api, 2)];

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Instance {
    pub(super) service: ServiceName,
    /// Starts at 1.
    pub(super) number: usize,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::testing) enum Ending {
    Stop,
    Kill,
}

/// What the processes share with the world's own deployment.
#[derive(Debug, Clone)]
pub(in crate::testing) struct Environment {
    pub(in crate::testing) dependencies: Dependencies,
    pub(in crate::testing) net: WorldNet,
    /// Unused with a broker, to which each process has its own connection.
    pub(in crate::testing) transport: Arc<dyn Transport>,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ClusterError {
    #[error("this cluster has no {instance}; numbers start at 1")]
    Unknown { instance: Instance },
    #[error("{instance} runs already")]
    Running { instance: Instance },
    #[error("{instance} does not run")]
    Down { instance: Instance },
    #[error("Raft has no leader, because only {running} of {PRODUCERS} producers run")]
    NoQuorum { running: usize },
    #[error(transparent)]
    Start(#[from] StartError),
}

#[derive(Debug)]
pub(super) struct Processes {
    nodes: Vec<Node>,
    raft: Machines,
    runtime: Handle,
}

/// A host that runs one process at a time.
#[derive(Debug)]
struct Node {
    instance: Instance,
    spec: Spec,
    running: Option<Process>,
}

#[derive(Debug)]
struct Process {
    deployment: Deployment,
    life: Liveness,
}

pub(super) struct Started {
    pub(super) address: Option<SocketAddr>,
    pub(super) http_servers: Vec<ServerHandle>,
}

impl Instance {
    pub(super) fn all(spec: &Spec) -> Vec<Self> {
        let wanted = LAYOUT.into_iter().filter(|(service, _)| spec.services.contains(service));
        wanted.flat_map(|(service, count)| (1..=count).map(move |number| Self { service, number })).collect()
    }

    /// The index of a producer's Raft node.
    fn machine(self) -> Option<usize> {
        self.number.checked_sub(1).filter(|_| self.service == Producer)
    }
}

impl fmt::Display for Instance {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.service.as_str(), self.number)
    }
}

impl Node {
    /// A configured address can be bound only once: the world's own api has those for HTTP, and mdns 1 those for DNS.
    fn new(instance: Instance, mut spec: Spec) -> Self {
        let settings = &mut spec.settings;
        settings.node.host = format!("{}{}", instance.service.as_str(), instance.number);
        settings.api.listen.clear();
        settings.health.listen.clear();
        if instance.service != Mdns || instance.number != 1 {
            settings.mdns.listen.clear();
            settings.mdns.tls = Settings::default().mdns.tls;
        }
        if spec.real_time {
            real_time::listen_on_loopback(&mut spec);
        }
        Self { instance, spec, running: None }
    }
}

impl Processes {
    /// Forms the Raft cluster, and starts no service.
    pub(super) async fn new(spec: &Spec) -> Self {
        let nodes =
            Instance::all(spec).into_iter().map(|instance| Node::new(instance, spec.clone())).collect();
        Self { nodes, raft: Machines::cluster(PRODUCERS).await, runtime: Handle::current() }
    }

    pub(super) async fn start(
        &mut self,
        instance: Instance,
        environment: &Environment,
    ) -> Result<Started, ClusterError> {
        let node = self.nodes.iter_mut().find(|node| node.instance == instance);
        let node = node.ok_or(ClusterError::Unknown { instance })?;
        if node.running.is_some() {
            return Err(ClusterError::Running { instance });
        }
        let life = Liveness::default();
        let mut dependencies = environment.dependencies.clone();
        dependencies.exchange =
            Arc::new(ProcessExchange { net: environment.net.clone(), life: life.clone() });
        if node.spec.settings.transport.kind != TransportKind::Amqp {
            let inner = Arc::clone(&environment.transport);
            dependencies.transport = Some(Arc::new(ProcessTransport { inner, life: life.clone() }));
        }
        if let Some(machine) = instance.machine() {
            if self.raft.up().all(|(running, _)| running != machine) {
                self.raft.start(machine).await;
            }
            let inner = Arc::clone(self.raft.node(machine));
            let link = CoordinatorLink { inner, life: life.clone(), cut: Arc::default() };
            dependencies.coordinator = Some(Arc::new(Client::new(Arc::new(link))));
        }
        environment.net.controls.ports.reserve(&node.spec.settings).await;
        let settings = node.spec.settings.clone();
        let services = Services::of(&[instance.service]).with_controls(environment.net.controls.clone());
        let mut deployment = Deployment::launch_among_peers(settings, &services, dependencies).await?;
        deployment.ready().await?;
        kept_ports::keep_ports(&mut node.spec.settings, &deployment);
        let address = deployment.api_address().or(deployment.dns_address());
        let http_servers = deployment.http_servers();
        node.running = Some(Process { deployment, life });
        self.route_dns(&environment.net.own);
        Ok(Started { address, http_servers })
    }

    pub(super) async fn end(
        &mut self,
        instance: Instance,
        ending: Ending,
        mdns: &MdnsHandle,
    ) -> Result<(), ClusterError> {
        let node = self.nodes.iter_mut().find(|node| node.instance == instance);
        let node = node.ok_or(ClusterError::Unknown { instance })?;
        let process = node.running.take().ok_or(ClusterError::Down { instance })?;
        self.route_dns(mdns);
        match ending {
            Ending::Stop => process.deployment.drain().await,
            Ending::Kill => process.kill().await,
        }
        if let Some(machine) = instance.machine() {
            self.raft.kill(machine, false).await;
        }
        Ok(())
    }

    /// Returns the number of the producer that leads.
    pub(super) async fn leader(&self) -> Result<usize, ClusterError> {
        let producers = self.nodes.iter().filter(|node| node.instance.service == Producer);
        let running = producers.filter(|node| node.running.is_some()).count();
        // A leader that has lost its followers still calls itself the leader.
        if running * 2 <= PRODUCERS {
            return Err(ClusterError::NoQuorum { running });
        }
        Ok(self.raft.led().await + 1)
    }

    /// Sends the world's queries and transfers to the first mdns that runs.
    fn route_dns(&self, mdns: &MdnsHandle) {
        mdns.put(self.nodes.iter().find_map(|node| node.running.as_ref()?.deployment.responder()));
    }
}

impl Drop for Processes {
    /// The Raft nodes and their network refer to each other, so the nodes would otherwise keep running.
    fn drop(&mut self) {
        let _entered = self.runtime.enter();
        for machine in &self.raft.machines {
            self.raft.net.detach(&machine.peer.address);
        }
    }
}

impl Process {
    async fn kill(self) {
        self.life.kill();
        let transport = self.deployment.transport();
        let http_servers = self.deployment.http_servers();
        // A connection to a broker begins to close here, so that it carries nothing of what follows.
        let closed = transport.close();
        drop(self.deployment);
        for server in http_servers {
            server.stop(false).await;
        }
        closed.await;
    }
}

/// One process's access to the shared transport. Closing it leaves that transport open.
#[derive(Debug)]
struct ProcessTransport {
    inner: Arc<dyn Transport>,
    life: Liveness,
}

impl Transport for ProcessTransport {
    fn send(&self, to: Address, parcel: Parcel) -> BoxFuture<'_, Result<Payload, Fault>> {
        Box::pin(self.life.while_alive(async move { self.inner.send(to, parcel).await }))
    }

    fn serve(&self, at: Endpoint, inbox: Inbox) -> BoxFuture<'_, Result<Serving, Fault>> {
        self.inner.serve(at, inbox)
    }
}
