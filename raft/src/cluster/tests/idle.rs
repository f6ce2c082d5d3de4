//! Tests of the throttle on followers that are not needed for the quorum.
use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use openraft::{
    EntryPayload, RaftNetworkFactory as _, RaftNetworkV2 as _, network::RPCOption,
    storage::RaftLogStorage as _,
};
use tokio::time::Instant;

use super::{NODE, entry, id, open};
use crate::{
    SessionId,
    cluster::{
        Call, Link, LinkError, Peer, Response,
        messages::{AppendEntriesRequest, AppendEntriesResponse},
        network::{Network, RpcClient},
        types::{Batch, Vote},
    },
    command::Command,
    testing::MemoryDisk,
};

/// A follower that acknowledges every request immediately.
#[derive(Debug)]
struct Quick;

#[async_trait]
impl Link for Quick {
    async fn call(&self, _: &Peer, _: Call, _: Duration) -> Result<Response, LinkError> {
        Ok(Response::Append(Ok(AppendEntriesResponse::Success)))
    }
}

/// Measures how long the leader of term 2 delays after sending an entry with `commands` commands.
async fn pause(commands: usize, term: u64, committed: Option<u64>) -> Duration {
    let mut log = open(&MemoryDisk::default()).unwrap();
    log.save_committed(committed.map(|index| id(term, index))).await.unwrap();
    let close = || Command::Close { session: SessionId(uuid::Uuid::nil()) }.into();
    let mut entry = entry(term, 0);
    entry.payload = EntryPayload::Normal(Batch::from_iter((0..commands).map(|_| close())));
    let vote = Vote::new_committed(2, NODE);
    let rpc = AppendEntriesRequest { vote, prev_log_id: None, entries: vec![entry], leader_commit: None };
    let mut network = Network(RpcClient::new(log, Arc::new(Quick)));
    let mut client = network.new_client(9, &Peer::default()).await;
    let started = Instant::now();
    client.append_entries(rpc, RPCOption::new(Duration::from_secs(1))).await.unwrap().unwrap();
    started.elapsed()
}

#[tokio::test(start_paused = true)]
async fn follower_is_throttled_only_after_large_committed_batch() {
    let already_committed = pause(100, 2, Some(0)).await;
    assert!(!already_committed.is_zero());
    assert_eq!(pause(100, 2, None).await, Duration::ZERO, "the follower is needed for the quorum");
    assert_eq!(pause(3, 2, Some(0)).await, Duration::ZERO, "the load is low");
    assert_eq!(
        pause(100, 1, Some(0)).await,
        Duration::ZERO,
        "the follower is catching up on an earlier term"
    );
}
