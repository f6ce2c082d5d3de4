//! Fuzz tests of the peer listener: random bytes, corrupted handshakes and malformed authenticated frames.
//!
//! `COORDINATOR_FUZZ_SEED` (default 1) sets the seed and `COORDINATOR_FUZZ_SECONDS` (default 3) the duration. See also
//! `scripts/fuzz --port`.
use bytes::{Bytes, BytesMut};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use super::*;
use crate::{
    Client, Coordinator as _, LockName, Terms,
    cluster::{Node, Remote, Timing},
    command::{Command, Opening},
    testing::MemoryDisk,
};

fn duration() -> Duration {
    let seconds = std::env::var("COORDINATOR_FUZZ_SECONDS").ok().and_then(|text| text.parse().ok());
    Duration::from_secs(seconds.unwrap_or(3))
}

fn seed() -> u64 {
    let seed = std::env::var("COORDINATOR_FUZZ_SEED").ok().and_then(|text| text.parse().ok());
    let seed = seed.unwrap_or(1);
    println!("seed {seed}");
    seed
}

/// The resident memory of this process, in bytes.
fn memory() -> usize {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:")).unwrap_or("0");
    line.split_whitespace().next().and_then(|text| text.parse::<usize>().ok()).unwrap_or(0) * 1024
}

fn noise(rng: &mut StdRng, max_length: usize) -> Vec<u8> {
    let mut bytes = vec![0; rng.random_range(0..max_length)];
    rng.fill(&mut bytes[..]);
    bytes
}

fn no_requirement(_: &Party) -> Option<ActiveVersions> {
    None
}

fn mutate(rng: &mut StdRng, bytes: &mut Vec<u8>) {
    for _ in 0..rng.random_range(1..4) {
        match rng.random_range(0..4) {
            0 if !bytes.is_empty() => {
                let at = rng.random_range(0..bytes.len());
                bytes[at] ^= 1 << rng.random_range(0..8);
            }
            1 if !bytes.is_empty() => {
                let at = rng.random_range(0..bytes.len());
                bytes[at] = rng.random();
            }
            2 => bytes.truncate(rng.random_range(0..=bytes.len())),
            _ => bytes.extend(noise(rng, 40)),
        }
    }
}

/// Encoded bodies of valid requests.
fn bodies() -> Vec<Bytes> {
    let requests = [
        Request::ReadIndex,
        Request::Identify,
        weighing(vec![1, 2, 3]),
        Request::Follow { after: Index(5), wait: Duration::from_millis(1) },
        Request::Vote(crate::cluster::messages::VoteRequest::new(openraft::Vote::new(3, 3), None)),
        Request::Claim(OWN),
        Request::Append(openraft::raft::AppendEntriesRequest {
            vote: openraft::Vote::new_committed(3, 3),
            prev_log_id: None,
            entries: vec![openraft::Entry {
                log_id: openraft::LogId::new(crate::cluster::types::LeaderId { term: 0, node_id: 0 }, 0),
                payload: openraft::EntryPayload::Blank,
            }],
            leader_commit: None,
        }),
    ];
    requests.into_iter().map(|request| codec::encode(&call(request)).unwrap()).collect()
}

/// Sends random bytes without a handshake.
async fn send_garbage(rng: &mut StdRng, address: &str) {
    let Ok(mut tcp) = TcpStream::connect(address).await else { return };
    let mut bytes = noise(rng, 4000);
    if rng.random_bool(0.5) {
        // Frame them, so that they reach the handshake decoder.
        let (mut seal, mut out) = (frame::Seal::new(None), BytesMut::new());
        seal.write(&bytes[..bytes.len().min(2000)], &mut out);
        bytes = out.to_vec();
    }
    let _ = tcp.write_all(&bytes).await;
    let mut sink = [0; 512];
    let _ = timeout(Duration::from_millis(5), tcp.read(&mut sink)).await;
}

/// Sends the start of an oversized frame, before or after authenticating.
async fn oversized(rng: &mut StdRng, address: &str) {
    let Ok(tcp) = TcpStream::connect(address).await else { return };
    let length = match rng.random_range(0..4) {
        0 => u32::MAX,
        1 => 1 << 31,
        2 => (32 << 20) + 1,
        _ => rng.random_range(2049..1 << 20),
    };
    let mut bytes = length.to_le_bytes().to_vec();
    bytes.extend(noise(rng, 100_000));
    let mut writer: Box<dyn tokio::io::AsyncWrite + Send + Unpin> = if rng.random() {
        let own = fuzzer_credentials();
        match timeout(LIMIT, handshake::call(tcp, &own, 1 << 20, no_requirement)).await {
            Ok(Ok(secured)) => Box::new(secured.writer),
            _ => return,
        }
    } else {
        Box::new(tcp)
    };
    // The server may disconnect or stop reading.
    let _ = timeout(Duration::from_millis(50), writer.write_all(&bytes)).await;
}

/// Credentials of the fuzzing peer, which has the secret.
fn fuzzer_credentials() -> Credentials {
    let me = Party { cluster: "c".into(), of: None, node: Some(3), name: "mad".into() };
    let secret = Secret::new(SECRET.as_bytes());
    Credentials { me, secret, within_tls: false, protocol: Protocol::OWN }
}

/// Runs a handshake through a proxy that corrupts it.
async fn corrupt_handshake(rng: &mut StdRng, address: &str) {
    let (near, far) = tokio::io::duplex(4096);
    let me = Party { cluster: "c".into(), of: None, node: Some(3), name: "near".into() };
    let own = Credentials {
        me,
        secret: Secret::new(SECRET.as_bytes()),
        within_tls: false,
        protocol: Protocol::OWN,
    };
    let Ok(tcp) = TcpStream::connect(address).await else { return };
    let (mut from_server, mut to_server) = tcp.into_split();
    let (mut from_caller, mut to_caller) = tokio::io::split(far);
    let (mut up, mut down) = (StdRng::seed_from_u64(rng.random()), StdRng::seed_from_u64(rng.random()));
    let forth = async {
        let mut buffer = vec![0; 4096];
        while let Ok(read @ 1..) = from_caller.read(&mut buffer).await {
            let mut bytes = buffer[..read].to_vec();
            if up.random_bool(0.5) {
                mutate(&mut up, &mut bytes);
            }
            if to_server.write_all(&bytes).await.is_err() {
                return;
            }
        }
    };
    let back = async {
        let mut buffer = vec![0; 4096];
        while let Ok(read @ 1..) = from_server.read(&mut buffer).await {
            let mut bytes = buffer[..read].to_vec();
            if down.random_bool(0.2) {
                mutate(&mut down, &mut bytes);
            }
            if to_caller.write_all(&bytes).await.is_err() {
                return;
            }
        }
    };
    let handshaking = timeout(Duration::from_millis(20), handshake::call(near, &own, 1000, no_requirement));
    tokio::select! {
        _ = handshaking => {}
        () = async { tokio::join!(forth, back); } => {}
    }
}

/// Authenticates, then sends corrupted requests.
async fn send_corrupt_requests(rng: &mut StdRng, address: &str, bodies: &[Bytes]) {
    let own = fuzzer_credentials();
    let Ok(tcp) = TcpStream::connect(address).await else { return };
    let Ok(Ok(secured)) = timeout(LIMIT, handshake::call(tcp, &own, 1 << 20, no_requirement)).await else {
        return;
    };
    let Secured { mut writer, mut seal, .. } = secured;
    for id in 0..rng.random_range(1..20) {
        let mut body = bodies[rng.random_range(0..bodies.len())].to_vec();
        if rng.random_bool(0.7) {
            mutate(rng, &mut body);
        }
        let lane = if rng.random() { Lane::Vital } else { Lane::Common };
        let mut payload = envelope::request(id, lane, 1, Duration::from_secs(1), &body).to_vec();
        if rng.random_bool(0.3) {
            mutate(rng, &mut payload);
        }
        let mut out = BytesMut::new();
        seal.write(&payload, &mut out);
        let mut bytes = out.to_vec();
        if rng.random_bool(0.1) {
            mutate(rng, &mut bytes);
        }
        if writer.write_all(&bytes).await.is_err() {
            return;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn garbage_does_not_crash_stall_or_leak() {
    let far = far().await;
    let near = near("c", security(Some(SECRET))).await;
    answered(&near, &far.peer).await;
    let (mut rng, bodies) = (StdRng::seed_from_u64(seed()), bodies());
    let before = alive();
    let until = tokio::time::Instant::now() + duration();
    let (mut rounds, mut early) = (0_u64, None);
    while tokio::time::Instant::now() < until {
        match rounds % 4 {
            0 => send_garbage(&mut rng, &far.peer.address).await,
            1 => corrupt_handshake(&mut rng, &far.peer.address).await,
            2 => oversized(&mut rng, &far.peer.address).await,
            _ => send_corrupt_requests(&mut rng, &far.peer.address, &bodies).await,
        }
        rounds += 1;
        if rounds == 300 {
            early = Some(memory());
        }
        if rounds.is_multiple_of(50) {
            answered(&near, &far.peer).await;
        }
    }
    answered(&near, &far.peer).await;
    let counts = far.network.counts();
    println!("{rounds} rounds, {} bytes resident, {counts:?}", memory());
    assert!(counts.malformed > 0 && counts.accepted > 1, "{counts:?}");
    assert_eq!(near.counts().connected, 1, "the valid connection was never lost");
    if let Some(early) = early {
        assert!(memory() < early + (64 << 20), "{early} bytes grew to {}", memory());
    }
    // Closed connections leak no tasks: only those of the valid connection remain.
    quiet(before).await;
    let again = Network::new("c".into(), "again".into(), security(Some(SECRET))).await.unwrap();
    answered(&again, &far.peer).await;
}

/// Starts a real node with its listener.
pub(super) async fn member(name: &str) -> (Arc<Node>, Server, Peer) {
    let network = Network::new("c".into(), name.into(), security(Some(SECRET))).await.unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let peer = Peer { name: name.into(), address: listener.local_addr().unwrap().to_string() };
    let disk = MemoryDisk::default().attach();
    let node = Node::open(disk, peer.clone(), Arc::new(network.clone()), Timing::default()).await.unwrap();
    let serve: Arc<dyn Serve> = node.clone();
    let server = network.serve(listener, node.id(), &serve).unwrap();
    (node, server, peer)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cluster_stays_available_under_garbage() {
    let mut members = Vec::new();
    for name in ["one", "two", "three"] {
        members.push(member(name).await);
    }
    let peers: Vec<Peer> = members.iter().map(|(_, _, peer)| peer.clone()).collect();
    let made = members[0].0.operate(Operation::Init { peers: peers[1..].to_vec() });
    assert!(matches!(timeout(LIMIT, made).await, Ok(Ok(OperationOutcome::Initialized(_)))));
    let link = near("c", security(Some(SECRET))).await;
    let client = Client::new(Remote::start(Arc::new(link), peers.clone()));
    let (mut rng, mut bodies) = (StdRng::seed_from_u64(seed()), bodies());
    // Nodes must reject Raft RPCs from a non-member. Add a client command to be corrupted too.
    let opening = Opening { session: crate::SessionId(Uuid::from_u128(1)), ttl: Duration::from_millis(200) };
    let acquire = Command::Acquire { opening, lock: LockName::literal("mad"), queue: true };
    bodies.push(codec::encode(&call(Request::Submit(std::iter::once(acquire.into()).collect()))).unwrap());
    bodies.remove(2);
    let before = alive();
    let until = tokio::time::Instant::now() + duration();
    let (mut rounds, mut early, mut token) = (0_u64, None, crate::Token::ZERO);
    while tokio::time::Instant::now() < until || rounds < 50 {
        for peer in &peers {
            match rounds % 4 {
                0 => send_garbage(&mut rng, &peer.address).await,
                1 => corrupt_handshake(&mut rng, &peer.address).await,
                2 => oversized(&mut rng, &peer.address).await,
                _ => send_corrupt_requests(&mut rng, &peer.address, &bodies).await,
            }
        }
        rounds += 1;
        if rounds == 300 {
            early = Some(memory());
        }
        if rounds.is_multiple_of(25) {
            let lock = LockName::literal("sane");
            let lease = timeout(LIMIT, client.acquire(&lock, Terms::waiting(LIMIT))).await.unwrap().unwrap();
            assert!(lease.token() > token);
            token = lease.token();
            timeout(LIMIT, lease.release()).await.unwrap().unwrap();
        }
    }
    println!("{rounds} rounds, {} bytes resident", memory());
    assert!(token > crate::Token::ZERO);
    if let Some(early) = early {
        assert!(memory() < early + (64 << 20), "{early} bytes grew to {}", memory());
    }
    // Allow for the valid client's new connections and its leases, which run a little longer.
    quiet(before + 40).await;
    for (node, _, _) in &members {
        assert!(node.leader().is_some());
    }
}
