//! Rolling upgrades of a cluster to the next build, and rejection of incompatible builds.
#![expect(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test fails by panicking")]

use std::{sync::Arc, time::Duration};

use crate::support::{acquire, eager, until};
use coordinator::{
    Coordinator as _, Member, MemberId, Token,
    cluster::{
        Batch, Call, Folder, FormatVersions, JournalError, Node, OpenError, OperateError, Operation,
        OperationOutcome, Peer, Readable, Refusal, Request, Response, Serve as _, Timing,
    },
    command::{ActiveVersions, Command},
    machine::State,
    testing::{LIMIT, Machines},
};
use tokio::time::{sleep, timeout};

/// Longer than the leader needs to detect that all members read a newer format.
const UPGRADE_DETECTION_TIME: Duration = Duration::from_secs(5);
const NEW: ActiveVersions = ActiveVersions { entries: 2, states: 2 };

/// A three-node cluster of the previous build.
async fn of_before() -> Machines {
    let machines = Machines::cluster_with(3, eager()).await;
    for machine in &machines.machines {
        machines.net.advertise_versions(&machine.peer.address, FormatVersions::FIRST);
    }
    machines
}

fn active_versions(machines: &Machines, number: usize) -> ActiveVersions {
    machines.node(number).spoken()
}

async fn until_all_use(machines: &Machines, wanted: ActiveVersions) {
    until("the format upgrade", || machines.up().all(|(_, node)| node.spoken() == wanted)).await;
}

/// Acquires and releases the lock through `node`, retrying until the release succeeds. Returns the token.
async fn token(node: &Arc<Node>) -> Token {
    let given_back = timeout(LIMIT, async {
        loop {
            let lease = acquire(node).await;
            let token = lease.token();
            if lease.release().await.is_ok() {
                return token;
            }
        }
    });
    given_back.await.unwrap()
}

/// Restarts a node on the same disk as a build that reads `shapes`.
async fn replace(machines: &mut Machines, number: usize, shapes: FormatVersions) {
    let address = machines.machines.get(number).map(|machine| machine.peer.address.clone()).unwrap();
    machines.kill(number, false).await;
    machines.net.advertise_versions(&address, shapes);
    machines.start(number).await;
}

#[tokio::test(start_paused = true)]
async fn rolling_upgrade_stays_available_and_writes_only_common_formats() {
    let mut machines = of_before().await;
    let mut last = Token::ZERO;
    for (number, of_before) in [(2, Some(0)), (0, Some(1)), (1, None)] {
        for asked in 0..3 {
            let next = token(machines.node(asked)).await;
            assert!(next > last);
            last = next;
        }
        replace(&mut machines, number, FormatVersions::OWN).await;
        assert!(token(machines.node((number + 1) % 3)).await > last, "the other nodes keep serving");
        let Some(of_before) = of_before else { break };
        // The upgraded node leads, and an old node is down for long enough to need a snapshot.
        machines.led().await;
        let to = Some(machines.node(number).id());
        machines.node(number).operate(Operation::TransferLeader { to }).await.unwrap();
        assert_eq!(machines.led().await, number);
        machines.kill(of_before, true).await;
        for _ in 0..3 {
            for _ in 0..20 {
                last = token(machines.node(number)).await;
            }
            sleep(Duration::from_secs(1)).await;
        }
        machines.start(of_before).await;
        let index = machines.node(number).status().index;
        until("the old node's catch-up", || machines.node(of_before).status().index >= index).await;
        let purged = machines.node(of_before).status().snapshot;
        assert!(purged.is_some_and(|last| last > 30), "expected a recent snapshot, got {purged:?}");
        sleep(UPGRADE_DETECTION_TIME).await;
        assert!(
            (0..3).all(|n| active_versions(&machines, n) == ActiveVersions::default()),
            "an old node is still a member"
        );
        assert_eq!(machines.net.unreadable(), 0);
    }
    until_all_use(&machines, NEW).await;
    assert!(token(machines.node(0)).await > last);

    // The format switch is in the log and in later snapshots, so it survives restarts.
    for number in 0..3 {
        machines.kill(number, true).await;
    }
    for number in 0..3 {
        machines.start(number).await;
    }
    until_all_use(&machines, NEW).await;
    for _ in 0..30 {
        token(machines.node(0)).await;
    }
    machines.kill(1, true).await;
    for _ in 0..30 {
        token(machines.node(0)).await;
    }
    machines.start(1).await;
    until_all_use(&machines, NEW).await;
    assert_eq!(machines.net.unreadable(), 0);
}

#[tokio::test(start_paused = true)]
async fn format_upgrade_waits_for_offline_member() {
    let mut machines = of_before().await;
    machines.led().await;
    replace(&mut machines, 0, FormatVersions::OWN).await;
    replace(&mut machines, 1, FormatVersions::OWN).await;
    machines.kill(2, false).await;
    sleep(UPGRADE_DETECTION_TIME).await;
    assert_eq!(active_versions(&machines, 0), ActiveVersions::default());
    token(machines.node(0)).await;
    let address = machines.machines.get(2).map(|machine| machine.peer.address.clone()).unwrap();
    machines.net.advertise_versions(&address, FormatVersions::OWN);
    machines.start(2).await;
    until_all_use(&machines, NEW).await;
    assert_eq!(machines.net.unreadable(), 0);
}

#[tokio::test(start_paused = true)]
async fn incompatible_node_cannot_join() {
    let mut machines = of_before().await;
    for number in 0..3 {
        replace(&mut machines, number, FormatVersions::OWN).await;
    }
    until_all_use(&machines, NEW).await;
    let leader = machines.led().await;
    let late = machines.add().await;
    let peer = machines.machines.get(late).map(|machine| machine.peer.clone()).unwrap();
    let after_the_next = Readable::new(3, 4);
    for shapes in [FormatVersions::FIRST, FormatVersions { entries: after_the_next, ..FormatVersions::OWN }] {
        machines.net.advertise_versions(&peer.address, shapes);
        let refused = machines.node(leader).operate(Operation::Add { peer: peer.clone() }).await;
        let told = |reason: &str| reason.contains("of another build") && reason.contains(&shapes.to_string());
        assert!(matches!(&refused, Err(OperateError::Failed { reason }) if told(reason)), "{refused:?}");
    }
    machines.net.advertise_versions(&peer.address, FormatVersions::OWN);
    let added = machines.node(leader).operate(Operation::Add { peer }).await;
    assert!(matches!(added, Ok(OperationOutcome::Added(_))), "{added:?}");
    until_all_use(&machines, NEW).await;
    assert_eq!(machines.net.unreadable(), 0);
}

#[tokio::test(start_paused = true)]
async fn only_leader_initiates_format_upgrade() {
    let machines = of_before().await;
    let leader = machines.led().await;
    let node = machines.node(leader);
    let ask = async |command: Command| {
        let batch: Batch = std::iter::once(command.into()).collect();
        let call =
            Call { cluster: node.identity().cluster, from: None, to: None, request: Request::Submit(batch) };
        node.serve(call).await
    };
    let early = ask(Command::Speak(NEW)).await;
    assert!(matches!(early, Response::Refused(Refusal::Unavailable { .. })), "{early:?}");
    assert!(matches!(ask(Command::Renew { sessions: Vec::new() }).await, Response::Decided(_)));
    assert_eq!(node.spoken(), ActiveVersions::default());
}

/// An older build reports a version mismatch, not corruption. Runs in real time because it uses a real disk.
#[tokio::test]
async fn newer_log_entries_report_version_mismatch() {
    let folder = tempfile::tempdir().unwrap();
    let machines = Machines::fresh(1, Timing::default()).await;
    let link = machines.net.link("alone");
    let open = async || {
        let peer = Peer { name: "alone".to_owned(), address: "alone".to_owned() };
        // A task of the previous node may still hold the directory lock.
        let disk = timeout(LIMIT, async {
            loop {
                match Folder::open(folder.path()) {
                    Ok(disk) => return disk,
                    Err(_) => sleep(Duration::from_millis(5)).await,
                }
            }
        });
        Node::open(Arc::new(disk.await.unwrap()), peer, link.clone(), Timing::default()).await
    };
    machines.net.advertise_versions("alone", FormatVersions::OWN);
    let node = open().await.unwrap();
    node.operate(Operation::Init { peers: Vec::new() }).await.unwrap();
    until("the format upgrade", || node.spoken() == NEW).await;
    let coordinator = node.coordinator();
    let group = coordinator::Group::sharded(coordinator::GroupName::literal("group"), 4);
    drop(coordinator.join(&group, Member::new(MemberId::literal("me"), "here")).await.unwrap());
    assert_eq!(node.coordinator().cached(&group).index, replayed(&node));
    node.stop().await;
    drop((node, coordinator));
    // Simulate an entry from a future build. The schema version is in the header and is covered by the checksum.
    let mut files: Vec<_> =
        std::fs::read_dir(folder.path()).unwrap().map(|file| file.unwrap().path()).collect();
    files.retain(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("log-")));
    let bytes = std::fs::read(&files[0]).unwrap();
    let newest = frames(&bytes).into_iter().map(|frame| frame.0).max();
    assert_eq!(newest, Some(2), "a frame with a version 2 entry is marked as version 2");
    let (_, at, length) = *frames(&bytes).iter().find(|frame| frame.0 == 2).unwrap();
    let mut newer = bytes;
    newer[at + 4] = 9;
    let checksum = {
        let field = |from: usize, length: usize| newer[at + from..at + from + length].to_vec();
        let parts = [field(4, 2), field(8, 4), field(16, 8), field(24, length)].concat();
        crc32fast::hash(&parts).to_le_bytes()
    };
    newer[at + 12..at + 16].copy_from_slice(&checksum);
    std::fs::write(&files[0], newer).unwrap();
    let refused = open().await;
    let other = matches!(refused, Err(OpenError::Disk(JournalError::OtherVersion { schema: 9, .. })));
    assert!(other, "{refused:?}");
}

fn replayed(node: &Arc<Node>) -> coordinator::Index {
    use coordinator::Replica as _;
    node.ledger().look(State::applied)
}

/// Schema version, offset and record length of each frame in a log file.
fn frames(bytes: &[u8]) -> Vec<(u16, usize, usize)> {
    let (mut at, mut found) = (0, Vec::new());
    while bytes.len() >= at + 24 && bytes[at..at + 4] == *b"\xc5log" {
        let schema = u16::from_le_bytes([bytes[at + 4], bytes[at + 5]]);
        let length = u32::from_le_bytes(bytes[at + 8..at + 12].try_into().unwrap()) as usize;
        found.push((schema, at, length));
        at += 24 + length;
    }
    found
}
