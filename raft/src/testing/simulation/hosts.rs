//! Simulated hosts and their processes.
//!
//! Invariant: only the disk survives a process. Its tasks, lease holders and network link end with it.
use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use tokio::{
    sync::{Mutex, MutexGuard},
    task::JoinHandle,
};

use super::RATES;
use super::actors::{Actor, Role};
use super::mutants::{MutantDisk, ReplicaWrapper};
use super::net::Weather;
use super::rng::SimRng;
use super::world::World;
use crate::{
    Client, ClockRate, Replica,
    cluster::{
        Call, Node, NodeId, OperateError, Operation, OperationOutcome, Peer, Remote, Request, Serve as _,
        Timing,
    },
    testing::MemoryDisk,
};

/// How a process ends.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Death {
    /// The process is killed and the host stays up.
    Process,
    /// The host loses power. This many unsynced bytes of each file survive.
    Power(usize),
}

#[derive(Debug)]
pub(super) struct Hosts {
    pub(super) world: Arc<World>,
    pub(super) all: Vec<Host>,
}

#[derive(Debug)]
pub(super) struct Host {
    pub(super) peer: Peer,
    /// `None` for a client without a log.
    pub(super) disk: Option<MemoryDisk>,
    timing: Timing,
    roles: Vec<Role>,
    rng: SimRng,
    /// The peers through which a client discovers the cluster.
    voters: Vec<Peer>,
    /// The host must not be restarted.
    retired: AtomicBool,
    process: Mutex<Option<Process>>,
}

#[derive(Debug)]
struct Process {
    node: Option<Arc<Node>>,
    gate: Arc<ReplicaWrapper>,
    client: Arc<Client>,
    tasks: Vec<JoinHandle<()>>,
}

pub(super) fn peer(host_id: usize) -> Peer {
    Peer { name: format!("n{host_id}"), address: host_id.to_string() }
}

/// Picks a random clock rate within the tolerated drift.
fn pace(rng: &mut SimRng) -> ClockRate {
    let span = u32::abs_diff(*RATES.end(), *RATES.start()) as usize + 1;
    ClockRate::millis_in_a_second(RATES.start() + rng.below(span) as u32)
}

impl Host {
    pub(super) fn node(host_id: usize, roles: Vec<Role>, timing: &Timing, rng: &mut SimRng) -> Self {
        let timing = Timing { pace: pace(rng), ..timing.clone() };
        let (disk, voters) = (Some(MemoryDisk::default()), Vec::new());
        Self::new(host_id, disk, timing, roles, voters, rng)
    }

    fn new(
        host_id: usize,
        disk: Option<MemoryDisk>,
        timing: Timing,
        roles: Vec<Role>,
        voters: Vec<Peer>,
        rng: &mut SimRng,
    ) -> Self {
        let (rng, retired, process) = (rng.fork(), AtomicBool::default(), Mutex::default());
        Self { peer: peer(host_id), disk, timing, roles, rng, voters, retired, process }
    }

    pub(super) fn client(host_id: usize, roles: Vec<Role>, voters: Vec<Peer>, rng: &mut SimRng) -> Self {
        let timing = Timing { pace: pace(rng), ..Timing::default() };
        Self::new(host_id, None, timing, roles, voters, rng)
    }

    pub(super) fn roles(&self) -> &[Role] {
        &self.roles
    }

    fn is_full(&self) -> bool {
        self.disk.as_ref().is_some_and(MemoryDisk::is_full)
    }

    pub(super) const fn has_log(&self) -> bool {
        self.disk.is_some()
    }
}

impl Hosts {
    fn host(&self, host_id: usize) -> Option<&Host> {
        self.all.get(host_id)
    }

    async fn process(&self, host_id: usize) -> Option<MutexGuard<'_, Option<Process>>> {
        Some(self.host(host_id)?.process.lock().await)
    }

    /// Starts a host's process, unless it is running or retired.
    pub(super) async fn start(&self, host_id: usize) {
        let Some(host) = self.host(host_id) else { return };
        let mut process = host.process.lock().await;
        if process.is_some() || host.retired.load(Ordering::Relaxed) {
            return;
        }
        let world = &self.world;
        let link = world.net.link(host_id);
        let (node, replica): (_, Arc<dyn Replica>) = match &host.disk {
            None => (None, Remote::paced(link, host.voters.clone(), host.timing.pace)),
            Some(disk) => {
                let disk = Arc::new(MutantDisk { inner: disk.attach(), mutant: world.mutant });
                match Node::open(disk, host.peer.clone(), link, host.timing.clone()).await {
                    Ok(node) => (Some(node.clone()), node),
                    Err(error) if host.is_full() => {
                        return world
                            .trace
                            .note(format_args!("n{host_id} cannot start on a full disk: {error}"));
                    }
                    Err(error) => {
                        world.trace.violation("S8", format_args!("n{host_id} cannot be opened: {error}"));
                        return;
                    }
                }
            }
        };
        let (gate, client) = ReplicaWrapper::client(replica, world.mutant);
        let mut tasks = Vec::new();
        if let Some(node) = &node {
            world.net.attach(host_id, node.id(), node.clone());
            tasks.push(tokio::spawn(world.clone().observe(host_id, node.clone())));
        }
        let mut rng = host.rng.clone();
        for role in &host.roles {
            let actor = Actor { world: world.clone(), host_id, client: client.clone(), rng: rng.fork() };
            tasks.push(tokio::spawn(actor.act(*role)));
        }
        world.trace.note(format_args!("n{host_id} starts"));
        *process = Some(Process { node, gate, client, tasks });
    }

    /// Stops a host permanently.
    pub(super) async fn retire(&self, host_id: usize) {
        if let Some(host) = self.host(host_id) {
            host.retired.store(true, Ordering::Relaxed);
        }
        self.end(host_id, Death::Process).await;
    }

    /// Kills a host's process, if it is running.
    pub(super) async fn end(&self, host_id: usize, death: Death) {
        let Some(host) = self.host(host_id) else { return };
        let mut slot = host.process.lock().await;
        let Some(process) = slot.take() else { return };
        self.world.trace.fault(format_args!("n{host_id} dies: {death:?}"));
        process.gate.close();
        match (death, &host.disk) {
            (Death::Power(keep), Some(disk)) => disk.crash(keep),
            (Death::Process, Some(disk)) => disk.kill(),
            (_, None) => {}
        }
        self.world.net.detach(host_id, death != Death::Process);
        self.world.holders.forget(host_id);
        for task in &process.tasks {
            task.abort();
        }
        if let Some(node) = &process.node {
            node.stop().await;
        }
    }

    pub(super) async fn node(&self, host_id: usize) -> Option<Arc<Node>> {
        self.process(host_id).await?.as_ref()?.node.clone()
    }

    pub(super) async fn coordinator(&self, host_id: usize) -> Option<Arc<Client>> {
        Some(self.process(host_id).await?.as_ref()?.client.clone())
    }

    pub(super) async fn replica(&self, host_id: usize) -> Option<Arc<ReplicaWrapper>> {
        Some(self.process(host_id).await?.as_ref()?.gate.clone())
    }

    /// All running nodes, with their host numbers.
    pub(super) async fn nodes(&self) -> Vec<(usize, Arc<Node>)> {
        let mut nodes = Vec::new();
        for host_id in 0..self.all.len() {
            nodes.extend(self.node(host_id).await.map(|node| (host_id, node)));
        }
        nodes
    }

    /// The host of the leader reported with the highest term.
    pub(super) async fn leader(&self) -> Option<usize> {
        let nodes = self.nodes().await;
        let known = nodes.iter().filter_map(|(_, node)| Some((node.status().term, node.leader()?.0)));
        let (_, leader) = known.max_by_key(|(term, _)| *term)?;
        nodes.iter().find(|(_, node)| node.id() == leader).map(|(host_id, _)| *host_id)
    }

    /// Makes a node start an election, as in a leadership transfer.
    pub(super) async fn contest(&self, host_id: usize) {
        let nodes = self.nodes().await;
        let Some((_, node)) = nodes.iter().find(|(at, _)| *at == host_id) else { return };
        let other = nodes.iter().find(|(at, _)| *at != host_id).map(|(_, node)| node.id());
        self.world.trace.fault(format_args!("n{host_id} is asked to lead"));
        let cluster = node.identity().cluster;
        let call = Call { cluster, from: other, to: Some(node.id()), request: Request::Campaign };
        drop(node.serve(call).await);
    }

    /// Runs an operator command on host `at`.
    pub(super) async fn operate(
        &self,
        at: usize,
        operation: Operation,
    ) -> Result<OperationOutcome, OperateError> {
        let name = format!("{operation:?}").chars().take(60).collect::<String>();
        let down = OperateError::Failed { reason: "no node is running there".to_owned() };
        let node = self.node(at).await.ok_or(down)?;
        let outcome = node.operate(operation).await;
        let result = outcome.as_ref().map_or_else(ToString::to_string, |_| "done".to_owned());
        self.world.trace.fault(format_args!("n{at} operates {name}: {result}"));
        outcome
    }

    pub(super) async fn id(&self, host_id: usize) -> Option<NodeId> {
        Some(self.node(host_id).await?.id())
    }

    /// Heals all faults and restarts stopped hosts.
    pub(super) async fn heal(&self) {
        self.world.net.heal();
        self.world.net.set_weather(Weather { delay: 2, ..Weather::default() });
        for (host_id, host) in self.all.iter().enumerate() {
            if let Some(disk) = &host.disk {
                disk.set_full(false);
                disk.set_full_at_sync(false);
                disk.set_delay(std::time::Duration::ZERO);
            }
            self.start(host_id).await;
        }
        self.world.trace.note("-- everything is repaired");
    }
}
