//! Which followers are left alone for a moment.
use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use openraft::{
    EntryPayload, RaftNetwork as _, RaftNetworkFactory as _,
    network::RPCOption,
    raft::{AppendEntriesRequest, AppendEntriesResponse},
    storage::RaftLogStorage as _,
};
use tokio::time::Instant;

use super::{NODE, entry, id, open};
use crate::{
    SessionId,
    cluster::{
        Call, Link, LinkError, Peer, Response,
        network::{Network, Voice},
        types::{Batch, Vote},
    },
    command::Command,
    testing::MemoryDisk,
};

/// A follower that takes everything at once.
#[derive(Debug)]
struct Quick;

#[async_trait]
impl Link for Quick {
    async fn call(&self, _: &Peer, _: Call, _: Duration) -> Result<Response, LinkError> {
        Ok(Response::Append(Ok(AppendEntriesResponse::Success)))
    }
}

/// How long it takes until a follower that got this in term 2 may be sent more.
async fn pause(commands: usize, term: u64, committed: Option<u64>) -> Duration {
    let mut log = open(&MemoryDisk::default()).unwrap();
    log.save_committed(committed.map(|index| id(term, index))).await.unwrap();
    let close = || Command::Close { session: SessionId(uuid::Uuid::nil()) }.into();
    let mut entry = entry(term, 0);
    entry.payload = EntryPayload::Normal(Batch::from_iter((0..commands).map(|_| close())));
    let mut vote = Vote::new(2, NODE);
    vote.commit();
    let rpc = AppendEntriesRequest { vote, prev_log_id: None, entries: vec![entry], leader_commit: None };
    let mut network = Network(Voice::new(log, Arc::new(Quick)));
    let mut client = network.new_client(9, &Peer::default()).await;
    let begun = Instant::now();
    client.append_entries(rpc, RPCOption::new(Duration::from_secs(1))).await.unwrap();
    begun.elapsed()
}

#[tokio::test(start_paused = true)]
async fn a_follower_rests_only_if_others_decided_many_commands_without_it() {
    let others_did = pause(100, 2, Some(0)).await;
    assert!(!others_did.is_zero());
    assert_eq!(pause(100, 2, None).await, Duration::ZERO, "it is waited for");
    assert_eq!(pause(3, 2, Some(0)).await, Duration::ZERO, "there is little to do");
    assert_eq!(pause(100, 1, Some(0)).await, Duration::ZERO, "it has to catch up with an earlier leadership");
}
