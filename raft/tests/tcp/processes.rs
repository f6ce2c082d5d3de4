//! Linearizability test: three node processes with real sockets and disks are killed and restarted while clients take
//! locks.
#![expect(clippy::unwrap_used, clippy::indexing_slicing, clippy::panic, reason = "a test fails by panicking")]

use std::{
    io::Read as _,
    path::Path,
    process::{Child, Command, Stdio},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering::SeqCst},
    },
    time::Duration,
};

use coordinator::{
    Client, CoordError, Coordinator as _, Group, GroupName, LockName, Member, MemberId, Terms,
    cluster::{
        Call, Folder, Link as _, Node, Operation, OperationOutcome, Peer, Remote, Request, Response, Serve,
        Timing,
        net::{Network, Secret, Security},
    },
    testing::linear::{self, Recorder, Step},
};
use tokio::{
    net::TcpListener,
    time::{Instant, sleep, timeout},
};

const LIMIT: Duration = Duration::from_secs(120);
const TTL: Duration = Duration::from_secs(3);
const LOCKS: [LockName; 2] = [LockName::literal("one"), LockName::literal("other")];
const GROUP: Group = Group::sharded(GroupName::literal("group"), 16);
/// Total number of node kills.
const KILLS: usize = 6;
/// Locks that must be granted before each kill and each restart.
const GRANTS_PER_STEP: usize = 20;

async fn network(name: &str) -> Network {
    let secret = Secret::new(b"the secret of these tests");
    Network::new("test".into(), name.into(), Security { secret, tls: None }).await.unwrap()
}

/// Runs a node until the parent process ends.
fn run_node(address: String) {
    let folder = std::env::var("COORDINATOR_FOLDER").unwrap();
    std::thread::spawn(|| {
        let _ended = std::io::stdin().read(&mut [0]);
        std::process::exit(0);
    });
    tokio::runtime::Runtime::new().unwrap().block_on(async {
        let listener = TcpListener::bind(&address).await.unwrap();
        let peer = Peer { name: address.clone(), address };
        let network = network(&peer.name).await;
        let disk = Arc::new(Folder::open(folder).unwrap());
        let node = Node::open(disk, peer, Arc::new(network.clone()), Timing::default()).await.unwrap();
        let serve: Arc<dyn Serve> = node.clone();
        let _server = network.serve(listener, node.id(), &serve).unwrap();
        std::future::pending::<()>().await;
    });
}

/// A node process and its data directory.
struct Process {
    peer: Peer,
    folder: tempfile::TempDir,
    child: Child,
}

/// Starts a node by running the test again in a child process.
fn spawn(peer: &Peer, folder: &Path) -> Child {
    let test = std::any::type_name_of_val(&history_is_linearizable_while_nodes_are_killed);
    let (_crate, test) = test.split_once("::").unwrap();
    Command::new(std::env::current_exe().unwrap())
        .args(["--exact", test, "--nocapture"])
        .env("COORDINATOR_NODE", &peer.address)
        .env("COORDINATOR_FOLDER", folder)
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .spawn()
        .unwrap()
}

impl Process {
    /// Each node gets its own loopback address, derived from the test's pid.
    fn start(number: usize) -> Self {
        let id = std::process::id();
        let address = format!("127.{}.{}.{}:7231", 64 + (id >> 8 & 63), id & 255, number + 1);
        let peer = Peer { name: format!("node-{number}"), address };
        let folder = tempfile::tempdir().unwrap();
        let child = spawn(&peer, folder.path());
        Self { peer, folder, child }
    }

    fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _gone = self.child.kill();
        let _gone = self.child.wait();
    }
}

async fn found(processes: &[Process]) {
    let network = network("operator").await;
    let peers: Vec<_> = processes[1..].iter().map(|process| process.peer.clone()).collect();
    let made = timeout(LIMIT, async {
        loop {
            let request = Request::Operate(Operation::Init { peers: peers.clone() });
            let call = Call { cluster: None, from: None, to: None, request };
            match network.call(&processes[0].peer, call, Duration::from_secs(20)).await {
                Ok(Response::Operated(Ok(OperationOutcome::Initialized(_)))) => return,
                Ok(Response::Operated(Err(error))) => println!("not yet: {error}"),
                Err(error) => println!("not yet: {error}"),
                other => panic!("{other:?}"),
            }
            sleep(Duration::from_millis(50)).await;
        }
    });
    made.await.unwrap();
}

/// Acquires, holds and releases locks until `stop` is set. Counts the grants in `taken`.
async fn use_locks(
    client: Arc<Client>,
    history: Arc<Recorder>,
    stop: Arc<AtomicBool>,
    taken: Arc<AtomicUsize>,
    number: usize,
) {
    for turn in number.. {
        if stop.load(SeqCst) {
            break;
        }
        let lock = LOCKS[turn % LOCKS.len()].clone();
        let wait = Duration::from_millis(if turn % 3 == 0 { 0 } else { 500 });
        let begun = history.begin(Step::Take { lock: lock.clone(), token: None });
        match client.acquire(&lock, Terms::waiting(wait).with_ttl(TTL)).await {
            Ok(lease) => {
                let token = lease.token();
                history.end(begun, Step::Take { lock: lock.clone(), token: Some(token) });
                taken.fetch_add(1, SeqCst);
                sleep(Duration::from_millis(5 + turn as u64 % 20)).await;
                let (taken_at, given_back) = (begun, Step::GiveBack { lock, token });
                let begun = history.begin(given_back.clone());
                if !lease.is_safe(Instant::now()) {
                    // The lease may have expired at any time since it was granted.
                    history.forget(begun);
                    history.perhaps(taken_at, given_back);
                } else if lease.release().await.is_ok() {
                    history.end(begun, given_back);
                }
            }
            Err(CoordError::NotGranted { .. }) if wait.is_zero() => history.end(begun, Step::Busy { lock }),
            Err(_) => sleep(Duration::from_millis(10)).await,
        }
    }
}

/// Reads the locks and the group until `stop` is set.
async fn look(client: Arc<Client>, history: Arc<Recorder>, stop: Arc<AtomicBool>) {
    while !stop.load(SeqCst) {
        for lock in LOCKS {
            let begun = history.begin(None);
            if let Ok(status) = client.inspect(&lock).await {
                history.end(begun, Step::See { lock, token: status.holder.map(|(_, token)| token) });
            }
        }
        let begun = history.begin(None);
        if let Ok(read) = client.read(&GROUP).await {
            let members = read.view.members.iter().map(|entry| entry.session).collect();
            let (group, epoch) = (GROUP.name().clone(), read.view.epoch);
            history.end(begun, Step::Read { group, epoch, members });
        }
        sleep(Duration::from_millis(3)).await;
    }
}

/// Joins and leaves the group.
async fn join(client: Arc<Client>, history: Arc<Recorder>, stop: Arc<AtomicBool>) {
    while !stop.load(SeqCst) {
        let begun = history.begin(None);
        let Ok(membership) =
            client.join(&GROUP, Member::new(MemberId::literal("m"), "here").with_ttl(TTL)).await
        else {
            continue;
        };
        let (group, session, epoch) = (GROUP.name().clone(), membership.session(), membership.since());
        history.end(begun, Step::Join { group: group.clone(), session, epoch });
        sleep(Duration::from_millis(20)).await;
        let (joined_at, left) = (begun, Step::Leave { group, session });
        let begun = history.begin(left.clone());
        if !membership.is_safe(Instant::now()) {
            history.forget(begun);
            history.perhaps(joined_at, left);
        } else if membership.leave().await.is_ok() {
            history.end(begun, left);
        }
    }
}

/// Waits until the clients have been granted `GRANTS_PER_STEP` more locks.
async fn await_grants(taken: &AtomicUsize) {
    let target = taken.load(SeqCst) + GRANTS_PER_STEP;
    let granted = async {
        while taken.load(SeqCst) < target {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(LIMIT, granted).await.unwrap();
}

/// Waits until a restarted node knows the leader.
async fn await_rejoin(peer: &Peer) {
    let network = network("operator").await;
    let rejoined = async {
        loop {
            let call = Call { cluster: None, from: None, to: None, request: Request::Identify };
            match network.call(peer, call, LIMIT).await {
                Ok(Response::Identity(identity)) if identity.leader.is_some() => return,
                _ => sleep(Duration::from_millis(20)).await,
            }
        }
    };
    timeout(LIMIT, rejoined).await.unwrap();
}

#[test]
fn history_is_linearizable_while_nodes_are_killed() {
    match std::env::var("COORDINATOR_NODE") {
        Ok(address) => run_node(address),
        Err(_) => tokio::runtime::Runtime::new().unwrap().block_on(kill_nodes_under_load()),
    }
}

async fn kill_nodes_under_load() {
    let mut processes: Vec<_> = (0..3).map(Process::start).collect();
    found(&processes).await;
    let peers: Vec<_> = processes.iter().map(|process| process.peer.clone()).collect();
    let (history, stop) = (Arc::new(Recorder::default()), Arc::new(AtomicBool::default()));
    let (mut clients, taken) = (Vec::new(), Arc::new(AtomicUsize::new(0)));
    for number in 0..4 {
        let link = Arc::new(network(&format!("client-{number}")).await);
        let client = Arc::new(Client::new(Remote::start(link, peers.clone())));
        let (client, history, stop) = (|| client.clone(), || history.clone(), || stop.clone());
        clients.push(tokio::spawn(use_locks(client(), history(), stop(), taken.clone(), number)));
        match number {
            0 | 1 => clients.push(tokio::spawn(look(client(), history(), stop()))),
            _ => clients.push(tokio::spawn(join(client(), history(), stop()))),
        }
    }
    for kill in 0..KILLS {
        await_grants(&taken).await;
        let process = &mut processes[kill % 3];
        process.kill();
        await_grants(&taken).await;
        process.child = spawn(&process.peer, process.folder.path());
        await_rejoin(&process.peer).await;
    }
    await_grants(&taken).await;
    stop.store(true, SeqCst);
    for client in clients {
        timeout(LIMIT, client).await.unwrap().unwrap();
    }
    let (taken, calls) = (taken.load(SeqCst), history.calls());
    println!("{taken} locks granted, {} calls", calls.len());
    linear::check(&calls).unwrap();
}
