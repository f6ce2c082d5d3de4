//! A cluster whose nodes are replaced one by one by those of the next build, and by others that do not fit.
#![expect(clippy::unwrap_used, clippy::indexing_slicing, reason = "a test fails by panicking")]

use std::{sync::Arc, time::Duration};

use crate::support::{acquire, eager, until};
use coordinator::{
    Coordinator as _, Member, MemberId, Token,
    cluster::{
        Batch, Call, Folder, JournalError, Node, OpenError, OperateError, Operated, Operation, Peer,
        Readable, Refusal, Request, Response, Serve as _, Shapes, Timing,
    },
    command::{Command, Spoken},
    machine::State,
    testing::{LIMIT, Machines},
};
use tokio::time::{sleep, timeout};

/// Longer than it takes to see that all read more.
const A_WHILE: Duration = Duration::from_secs(5);
const NEW: Spoken = Spoken { entries: 2, states: 2 };

/// A cluster of three of the build before.
async fn of_before() -> Machines {
    let machines = Machines::cluster_with(3, eager()).await;
    for machine in &machines.machines {
        machines.net.speak(&machine.peer.address, Shapes::FIRST);
    }
    machines
}

fn spoken(machines: &Machines, number: usize) -> Spoken {
    machines.node(number).spoken()
}

async fn all_speak(machines: &Machines, wanted: Spoken) {
    until("newer shapes", || machines.up().all(|(_, node)| node.spoken() == wanted)).await;
}

/// Takes a lock by way of this node and gives it back, however often it takes; says its token.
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

/// Has one process replaced by another on its disk.
async fn replace(machines: &mut Machines, number: usize, shapes: Shapes) {
    let address = machines.machines.get(number).map(|machine| machine.peer.address.clone()).unwrap();
    machines.kill(number, false).await;
    machines.net.speak(&address, shapes);
    machines.start(number).await;
}

#[tokio::test(start_paused = true)]
async fn nothing_is_written_that_one_member_does_not_read_and_nothing_stops_meanwhile() {
    let mut machines = of_before().await;
    let mut last = Token::ZERO;
    for (number, of_before) in [(2, Some(0)), (0, Some(1)), (1, None)] {
        for asked in 0..3 {
            let next = token(machines.node(asked)).await;
            assert!(next > last);
            last = next;
        }
        replace(&mut machines, number, Shapes::OWN).await;
        assert!(token(machines.node((number + 1) % 3)).await > last, "the others go on");
        let Some(of_before) = of_before else { break };
        // The new one leads, and one of before is away for so long that it is sent a snapshot.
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
        until("the one of before to catch up", || machines.node(of_before).status().index >= index).await;
        let purged = machines.node(of_before).status().snapshot;
        assert!(purged.is_some_and(|last| last > 30), "it was sent a snapshot, up to {purged:?}");
        sleep(A_WHILE).await;
        assert!((0..3).all(|n| spoken(&machines, n) == Spoken::default()), "one of before is still there");
        assert_eq!(machines.net.unreadable(), 0);
    }
    all_speak(&machines, NEW).await;
    assert!(token(machines.node(0)).await > last);

    // It stands in the log and in the next snapshot, whoever dies.
    for number in 0..3 {
        machines.kill(number, true).await;
    }
    for number in 0..3 {
        machines.start(number).await;
    }
    all_speak(&machines, NEW).await;
    for _ in 0..30 {
        token(machines.node(0)).await;
    }
    machines.kill(1, true).await;
    for _ in 0..30 {
        token(machines.node(0)).await;
    }
    machines.start(1).await;
    all_speak(&machines, NEW).await;
    assert_eq!(machines.net.unreadable(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_member_that_is_away_is_waited_for() {
    let mut machines = of_before().await;
    machines.led().await;
    replace(&mut machines, 0, Shapes::OWN).await;
    replace(&mut machines, 1, Shapes::OWN).await;
    machines.kill(2, false).await;
    sleep(A_WHILE).await;
    assert_eq!(spoken(&machines, 0), Spoken::default());
    token(machines.node(0)).await;
    let address = machines.machines.get(2).map(|machine| machine.peer.address.clone()).unwrap();
    machines.net.speak(&address, Shapes::OWN);
    machines.start(2).await;
    all_speak(&machines, NEW).await;
    assert_eq!(machines.net.unreadable(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_node_that_does_not_read_what_is_written_becomes_no_member() {
    let mut machines = of_before().await;
    for number in 0..3 {
        replace(&mut machines, number, Shapes::OWN).await;
    }
    all_speak(&machines, NEW).await;
    let leader = machines.led().await;
    let late = machines.add().await;
    let peer = machines.machines.get(late).map(|machine| machine.peer.clone()).unwrap();
    let after_the_next = Readable::new(3, 4);
    for shapes in [Shapes::FIRST, Shapes { entries: after_the_next, ..Shapes::OWN }] {
        machines.net.speak(&peer.address, shapes);
        let refused = machines.node(leader).operate(Operation::Add { peer: peer.clone() }).await;
        let told = |reason: &str| reason.contains("of another build") && reason.contains(&shapes.to_string());
        assert!(matches!(&refused, Err(OperateError::Failed { reason }) if told(reason)), "{refused:?}");
    }
    machines.net.speak(&peer.address, Shapes::OWN);
    let added = machines.node(leader).operate(Operation::Add { peer }).await;
    assert!(matches!(added, Ok(Operated::Added(_))), "{added:?}");
    all_speak(&machines, NEW).await;
    assert_eq!(machines.net.unreadable(), 0);
}

#[tokio::test(start_paused = true)]
async fn nobody_but_the_leader_begins_with_newer_shapes() {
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
    assert_eq!(node.spoken(), Spoken::default());
}

/// A build that reads less says so, and does not take its disk for a damaged one. In real time, as the disk is a real one.
#[tokio::test]
async fn a_disk_with_newer_entries_says_so() {
    let folder = tempfile::tempdir().unwrap();
    let machines = Machines::fresh(1, Timing::default()).await;
    let link = machines.net.link("alone");
    let open = async || {
        let peer = Peer { name: "alone".to_owned(), address: "alone".to_owned() };
        // It is given back by a task of the node before.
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
    machines.net.speak("alone", Shapes::OWN);
    let node = open().await.unwrap();
    node.operate(Operation::Init { peers: Vec::new() }).await.unwrap();
    until("newer shapes", || node.spoken() == NEW).await;
    let coordinator = node.coordinator();
    let group = coordinator::Group::sharded(coordinator::GroupName::literal("group"), 4);
    drop(coordinator.join(&group, Member::new(MemberId::literal("me"), "here")).await.unwrap());
    assert_eq!(node.coordinator().cached(&group).index, replayed(&node));
    node.stop().await;
    drop((node, coordinator));
    // As a build after the next would have written it: the header says which shape, and is under the checksum.
    let mut files: Vec<_> =
        std::fs::read_dir(folder.path()).unwrap().map(|file| file.unwrap().path()).collect();
    files.retain(|path| path.file_name().is_some_and(|name| name.to_string_lossy().starts_with("log-")));
    let bytes = std::fs::read(&files[0]).unwrap();
    let newest = frames(&bytes).into_iter().map(|frame| frame.0).max();
    assert_eq!(newest, Some(2), "what has an entry of the second shape says so");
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

/// Schema, place and length of the record of each frame in a file.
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
