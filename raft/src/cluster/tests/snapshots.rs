//! Tests of how a snapshot reaches a follower.
use std::{
    sync::{
        Arc, Mutex,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use openraft::{
    RaftNetworkFactory as _, RaftNetworkV2 as _, network::RPCOption, storage::RaftLogStorage as _,
};

use super::{NODE, append, id, open, vote};
use crate::{
    cluster::{
        Call, Link, LinkError, Node, Peer, Request, Response, Timing,
        chunks::Chunks,
        messages::{InstallSnapshotRequest, InstallSnapshotResponse, RaftError},
        network::{Network, RpcClient},
        storage::snapshot::{self, Meta, SnapshotFile, Stored},
        types::{EngineMeta, EngineSnapshot, Vote},
    },
    machine::State,
    testing::{MemoryDisk, MemoryNet},
};

fn chunk(term: u64, id: &str, offset: u64, data: &[u8], done: bool) -> InstallSnapshotRequest {
    let meta = Meta { snapshot_id: id.to_owned(), ..Meta::default() };
    InstallSnapshotRequest { vote: Vote::new_committed(term, NODE), meta, offset, data: data.to_vec(), done }
}

#[test]
fn only_the_next_or_a_repeated_chunk_is_accepted() {
    let mut chunks = Chunks::default();
    assert_eq!(chunks.add(&chunk(1, "abandoned", 0, b"longer than the next", false)), Ok(None));
    assert_eq!(chunks.add(&chunk(1, "a", 0, b"ab", false)), Ok(None));
    for _ in 0..2 {
        assert_eq!(chunks.add(&chunk(1, "a", 2, b"cd", false)), Ok(None));
    }
    for (term, id, offset) in [(1, "a", 5), (1, "a", u64::MAX), (1, "b", 4), (2, "a", 4)] {
        assert!(chunks.add(&chunk(term, id, offset, b"x", true)).is_err(), "{term} {id} {offset}");
    }
    assert_eq!(chunks.add(&chunk(1, "a", 4, b"e", true)), Ok(Some(b"abcde".to_vec())));
    assert!(chunks.add(&chunk(1, "a", 4, b"e", true)).is_err(), "the snapshot is not installed twice");
}

/// A follower whose second answer is lost.
#[derive(Debug, Default)]
struct Lossy {
    calls: AtomicUsize,
    chunks: Mutex<Chunks>,
    received: Mutex<Option<Vec<u8>>>,
}

#[async_trait]
impl Link for Lossy {
    async fn call(&self, peer: &Peer, call: Call, _: Duration) -> Result<Response, LinkError> {
        let Request::Snapshot(chunk) = call.request else { return Ok(Response::Done) };
        let added = self.chunks.lock().unwrap().add(&chunk).map_err(RaftError::Rejected);
        if self.calls.fetch_add(1, Ordering::Relaxed) == 1 {
            return Err(LinkError::Lost { peer: peer.clone(), reason: "lost".to_owned() });
        }
        Ok(Response::Snapshot(added.map(|whole| {
            *self.received.lock().unwrap() = whole;
            InstallSnapshotResponse { vote: chunk.vote }
        })))
    }
}

#[tokio::test(start_paused = true)]
async fn large_snapshot_arrives_whole_despite_a_lost_answer() {
    let follower = Arc::new(Lossy::default());
    let mut network = Network(RpcClient::new(open(&MemoryDisk::default()).unwrap(), follower.clone()));
    let mut client = network.new_client(9, &Peer::default()).await;
    let data = Vec::from_iter(0..251_u8).repeat(30_000);
    let snapshot = EngineSnapshot { meta: EngineMeta::default(), snapshot: data.clone() };
    let (vote, option) = (Vote::new_committed(2, NODE), RPCOption::new(Duration::from_secs(1)));
    let answer = client.full_snapshot(vote, snapshot, std::future::pending(), option).await.unwrap();
    assert_eq!(answer.vote, vote);
    assert_eq!(follower.calls.load(Ordering::Relaxed), 4, "three chunks, and one of them twice");
    assert!(*follower.received.lock().unwrap() == Some(data));
}

/// The removal of the entries is synced only with the next append, so a power loss can undo it.
#[tokio::test(start_paused = true)]
async fn node_opens_with_entries_that_its_snapshot_replaces() {
    let disk = MemoryDisk::default();
    let mut log = open(&disk).unwrap();
    append(&mut log, 1, 0..=8).await;
    log.save_vote(&vote(2)).await.unwrap();
    let meta = Meta { last_log_id: Some(id(2, 3)), ..Meta::default() };
    let data = snapshot::to_bytes(State::default()).unwrap();
    SnapshotFile::new(disk.attach()).save(&Stored { meta, data }).await.unwrap();
    disk.crash(0);
    let link = MemoryNet::default().link("here:1".to_owned());
    let node = Node::open(disk.attach(), Peer::default(), link, Timing::default()).await.unwrap();
    assert_eq!(node.log.summary().last, Some(id(2, 3)));
    node.stop().await;
}
