//! Each release's Raft folder, as left by SIGKILL, and its cluster backup can be read.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use coordinator::cluster::{
    Call, Folder, Link, LinkError, Node, Operation, OperationOutcome, Peer, Response, Status, Timing,
};
use coordinator::{Coordinator as _, LockName, Terms, Token};
use serde_json::{Value, json};

use crate::compat::fixture::{Release, V0_1, differences, releases};
use crate::support::wait::{LIMIT, eventually};

/// The fixture's node is the only member, and the address it has stored is not ours to contact.
#[derive(Debug)]
struct NoNetwork;

#[async_trait]
impl Link for NoNetwork {
    async fn call(&self, peer: &Peer, _: Call, _: Duration) -> Result<Response, LinkError> {
        Err(LinkError::Gone { peer: peer.clone() })
    }
}

/// `cluster status` of the release, just before it was killed.
pub(crate) fn recorded(release: Release) -> Value {
    release.json_lines("raft.jsonl").remove(0)
}

/// Opens a copy of the fixture's folder, and waits until the node leads and has applied its log.
pub(crate) async fn open(release: Release, folder: &Path) -> (Arc<Node>, Status) {
    let me: Peer = serde_json::from_value(recorded(release)["peer"].take()).unwrap();
    let disk = Arc::new(Folder::open(folder.join("coordinator")).unwrap());
    let node = Node::open(disk, me, Arc::new(NoNetwork), Timing::default()).await.unwrap();
    eventually(async || {
        let status = node.status();
        let ready = status.leader.is_some() && status.applied == status.last_log;
        if ready { Ok(()) } else { Err(format!("{status:?}")) }
    })
    .await;
    let status = node.status();
    (node, status)
}

async fn next_token(node: &Arc<Node>, lock: &'static str) -> Token {
    let lease = node.coordinator().acquire(&LockName::literal(lock), Terms::waiting(LIMIT)).await;
    lease.unwrap().token()
}

/// No token that the release issued is greater.
fn token_ceiling(release: Release) -> Token {
    let recorded = recorded(release);
    let incarnation = serde_json::from_value(recorded["incarnation"].clone()).unwrap();
    Token::new(incarnation, serde_json::from_value(recorded["index"].clone()).unwrap())
}

#[tokio::test]
async fn raft_folder_opens_with_its_members_sessions_and_shards() {
    let recorded = recorded(V0_1);
    let snapshot = recorded["snapshot"].as_u64().unwrap();
    assert!(snapshot < recorded["last_log"].as_u64().unwrap(), "the fixture has entries after its snapshot");
    for release in releases() {
        assert_folder_opens(release).await;
    }
}

async fn assert_folder_opens(release: Release) {
    let folder = release.unpack("raft.tar.gz");
    let recorded = recorded(release);
    let (node, status) = open(release, folder.path()).await;
    let current = json!(status);
    for field in ["node", "cluster", "snapshot", "incarnation", "sessions", "locks", "groups"] {
        assert_eq!(differences(field, &recorded[field], &current[field]), [""; 0]);
    }
    assert_eq!(status.members.len(), 1);
    for field in ["node", "peer", "voter"] {
        assert_eq!(current["members"][0][field], recorded["members"][0][field]);
    }
    for field in ["term", "last_log", "index"] {
        assert!(current[field].as_u64().unwrap() >= recorded[field].as_u64().unwrap(), "{field}: {current}");
    }
    assert!(next_token(&node, "after").await > token_ceiling(release));
    node.stop().await;
}

#[tokio::test]
async fn cluster_backup_can_be_restored() {
    for release in releases() {
        assert_backup_is_restored(release).await;
    }
}

async fn assert_backup_is_restored(release: Release) {
    let folder = release.unpack("raft.tar.gz");
    let backup = std::fs::read(folder.path().join("backup")).unwrap();
    let disk = Arc::new(Folder::open(folder.path().join("empty")).unwrap());
    let me = Peer { name: "new".to_owned(), address: "new.invalid:9005".to_owned() };
    let node = Node::open(disk, me, Arc::new(NoNetwork), Timing::default()).await.unwrap();
    node.operate(Operation::Init { peers: Vec::new() }).await.unwrap();
    assert!(next_token(&node, "before").await < token_ceiling(release));

    let restored = node.operate(Operation::Restore { backup, floor: None }).await;
    assert!(matches!(restored, Ok(OperationOutcome::Restored(_))), "{restored:?}");
    assert!(next_token(&node, "after").await > token_ceiling(release));
    node.stop().await;
}
