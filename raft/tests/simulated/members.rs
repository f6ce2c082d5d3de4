//! Member address changes, and voter changes that are interrupted or would lose quorum.

use crate::support::{operate, others, token, until, voters};
use coordinator::{
    cluster::{OperateError, Operation, OperationOutcome, Peer},
    testing::Machines,
};

#[tokio::test(start_paused = true)]
async fn follower_address_can_be_updated() {
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let moved = others(&machines, leader)[0];
    machines.kill(moved, false).await;
    machines.machines[moved].peer.address = "elsewhere:1".to_owned();
    machines.start(moved).await;
    let (id, peer) = (machines.node(moved).id(), machines.machines[moved].peer.clone());
    assert_eq!(operate(machines.node(leader), Operation::Add { peer }).await, OperationOutcome::Added(id));
    let status = machines.node(leader).status();
    assert_eq!((voters(&status), status.members.len()), (3, 3), "{status:?}");
    // With one of three nodes down, the quorum needs the moved node.
    machines.kill(others(&machines, leader).into_iter().find(|other| *other != moved).unwrap(), true).await;
    token(machines.node(moved)).await;
}

#[tokio::test(start_paused = true)]
async fn leader_updates_its_own_address() {
    let mut machines = Machines::cluster(1).await;
    machines.led().await;
    machines.kill(0, false).await;
    machines.machines[0].peer.address = "elsewhere:1".to_owned();
    machines.start(0).await;
    machines.led().await;
    let (node, peer) = (machines.node(0), machines.machines[0].peer.clone());
    assert_eq!(
        operate(node, Operation::Add { peer: peer.clone() }).await,
        OperationOutcome::Added(node.id())
    );
    assert_eq!(node.status().members[0].peer, peer);
}

#[tokio::test(start_paused = true)]
async fn copied_address_renames_no_member() {
    let machines = Machines::cluster(3).await;
    let leader = machines.node(machines.led().await);
    token(leader).await;
    for machine in &machines.machines {
        let peer = Peer { name: "copy".to_owned(), address: machine.peer.address.clone() };
        let refused = leader.operate(Operation::Add { peer }).await.unwrap_err().to_string();
        assert!(refused.contains("must advertise its own"), "{refused}");
        assert!(leader.status().members.iter().any(|member| member.peer == machine.peer));
    }
}

#[tokio::test(start_paused = true)]
async fn copied_disk_does_not_take_the_place_of_a_running_member() {
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    token(machines.node(leader)).await;
    let original = others(&machines, leader)[0];
    let copy = machines.add().await;
    machines.kill(copy, false).await;
    machines.kill(original, false).await;
    let from = machines.machines[original].disk.attach();
    let to = machines.machines[copy].disk.attach();
    for name in from.list().unwrap() {
        let mut file = to.open(&name).unwrap();
        file.set_len(0).unwrap();
        file.write_at(0, &from.read(&name).unwrap().unwrap()).unwrap();
    }
    machines.start(original).await;
    let leader = machines.led().await;
    machines.start(copy).await;
    let peer = machines.machines[copy].peer.clone();
    let refused = machines.node(leader).operate(Operation::Add { peer }).await.unwrap_err().to_string();
    assert!(refused.contains("a copy of the state"), "{refused}");
    let members = machines.node(leader).status().members;
    assert!(members.iter().any(|member| member.peer == machines.machines[original].peer));
}

/// A voter with a full disk is reachable but cannot persist entries.
#[tokio::test(start_paused = true)]
async fn timed_out_voter_change_completes_later() {
    let machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let [gone, slow] = others(&machines, leader)[..] else { panic!("three nodes") };
    machines.machines[slow].disk.set_full(true);
    let node = machines.node(leader);
    let remove = Operation::Remove { node: machines.node(gone).id() };
    let refused = node.operate(remove).await;
    assert!(matches!(refused, Err(OperateError::Failed { .. })), "{refused:?}");
    assert!(node.status().trouble.unwrap().contains("not complete"));
    machines.machines[slow].disk.set_full(false);
    until("completing the change", || node.status().members.len() == 2).await;
    assert_eq!((voters(&node.status()), node.status().trouble), (2, None));
    let promoted = node.operate(Operation::Promote { node: machines.node(gone).id() }).await;
    assert!(matches!(promoted, Err(OperateError::NoSuchMember { .. })), "{promoted:?}");
}

#[tokio::test(start_paused = true)]
async fn next_leader_completes_voter_change() {
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let [gone, slow] = others(&machines, leader)[..] else { panic!("three nodes") };
    machines.machines[slow].disk.set_full(true);
    let begun = tokio::spawn({
        let (node, gone) = (machines.node(leader).clone(), machines.node(gone).id());
        async move { node.operate(Operation::Remove { node: gone }).await }
    });
    until("beginning the change", || machines.node(gone).status().trouble.is_some()).await;
    machines.kill(leader, false).await;
    assert!(begun.await.unwrap().is_err());
    machines.machines[slow].disk.set_full(false);
    machines.start(leader).await;
    machines.led().await;
    until("completing the change", || machines.node(slow).status().members.len() == 2).await;
    token(machines.node(slow)).await;
}

#[tokio::test(start_paused = true)]
async fn removal_that_would_lose_quorum_is_refused() {
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let [dead, other] = others(&machines, leader)[..] else { panic!("three nodes") };
    let dead_id = machines.node(dead).id();
    machines.kill(dead, true).await;
    for needed in [leader, other] {
        let node = machines.node(needed).id();
        let refused = machines.node(leader).operate(Operation::Remove { node }).await;
        let Err(OperateError::Failed { reason }) = refused else { panic!("{refused:?}") };
        assert!(reason.contains(&machines.machines[dead].peer.name), "{reason}");
    }
    assert_eq!(machines.led().await, leader);
    operate(machines.node(leader), Operation::Remove { node: dead_id }).await;
    assert_eq!(voters(&machines.node(leader).status()), 2);
    token(machines.node(other)).await;
}

#[tokio::test(start_paused = true)]
async fn leader_without_a_majority_claims_no_new_node() {
    let mut machines = Machines::cluster(3).await;
    let leader = machines.led().await;
    let lost = others(&machines, leader);
    for number in &lost {
        machines.kill(*number, true).await;
    }
    let new = lost[0];
    machines.machines[new].disk = coordinator::testing::MemoryDisk::default();
    machines.start(new).await;
    let peer = machines.machines[new].peer.clone();
    assert!(machines.node(leader).operate(Operation::Add { peer }).await.is_err());
    assert_eq!(machines.node(new).identity().cluster, None);
}
