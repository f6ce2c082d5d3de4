//! The conformance case for group sizes, with up to 100 members. Only the slow suites run it.

use crate::Solo;
use crate::testing::groups::sizes_are_fair_and_move_little;
use crate::testing::{Machines, Nodes};

async fn large_groups_are_fair(nodes: &Nodes) {
    sizes_are_fair_and_move_little(nodes, (1..=100).chain([99, 65, 64, 3, 2, 1])).await;
}

#[tokio::test(start_paused = true)]
async fn large_groups_are_fair_in_one_process() {
    large_groups_are_fair(&Nodes::one(Solo::ephemeral())).await;
}

#[tokio::test(start_paused = true)]
async fn large_groups_are_fair_with_a_token_file() {
    let folder = tempfile::tempdir().unwrap();
    large_groups_are_fair(&Nodes::one(Solo::open(folder.path().join("counter")).await.unwrap())).await;
}

#[tokio::test(start_paused = true)]
async fn large_groups_are_fair_in_a_cluster() {
    let machines = Machines::cluster(3).await;
    large_groups_are_fair(&machines.coordinators()).await;
}
