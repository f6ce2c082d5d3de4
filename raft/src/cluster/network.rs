//! Implements openraft's network traits over any [`Link`].
//!
//! Invariants:
//! - All clients of a peer share the link's connection to it.
//! - Every failure is reported as unreachable, so that openraft backs off before retrying.
//! - Entries are sent and accepted only if contiguous. Entries that need a follower's acknowledgement are not delayed.
use std::{pin::pin, sync::Arc, time::Duration};

use futures::future::{Either, select};
use openraft::{
    EntryPayload, RaftNetworkFactory, RaftNetworkV2,
    errors::{RPCError, ReplicationClosed, StreamingError, Unreachable},
    network::RPCOption,
    raft::{self, AppendResult, SnapshotResponse},
};
use tokio::time::{sleep, timeout};

use super::messages::{
    AppendEntriesRequest, InstallSnapshotRequest, RaftError, SnapshotMeta, VoteRequest, VoteResponse,
};
use super::peer::{Call, Link, LinkError, Refusal, Request, Response};
use super::storage::log::Log;
use super::storage::wal::LogEntry;
use super::types::{EngineSnapshot, NodeId, Peer, TypeConfig, Vote};
use crate::backoff::Backoff;

/// Backoff after a peer was unreachable.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(20), Duration::from_millis(500));

/// A log write that takes longer than this is treated as hung.
const WRITE_STALL_TIMEOUT: Duration = Duration::from_millis(500);

/// Under load, the delay before sending more to a follower that was not needed for the quorum. It then gets larger
/// batches, which costs its disk and the leader less per command.
const FOLLOWER_THROTTLE: Duration = Duration::from_millis(10);
/// Minimum commands per request for that delay. Below it, a client on the follower may be waiting to see them.
const MIN_THROTTLED_COMMANDS: usize = 16;

/// Bytes of a snapshot per request, unless openraft asks for another size.
const CHUNK_SIZE: usize = 3 << 20;
/// Retries of one chunk before openraft starts the transfer again.
const CHUNK_RETRIES: u32 = 4;

/// Sends RPCs on behalf of this node.
#[derive(Debug, Clone)]
pub(crate) struct RpcClient {
    log: Log,
    link: Arc<dyn Link>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum CallError {
    #[error(transparent)]
    Link(#[from] LinkError),
    #[error(transparent)]
    Refused(#[from] Refusal),
    #[error("outcome unknown: {0}")]
    Unknown(String),
    #[error("unexpected response from peer")]
    Mismatch,
    #[error("the local Raft log is not writable")]
    CannotWrite,
    #[error("preceding log entries have been purged")]
    Purged,
}

impl RpcClient {
    pub(crate) const fn new(log: Log, link: Arc<dyn Link>) -> Self {
        Self { log, link }
    }

    pub(super) fn link(&self) -> &dyn Link {
        &*self.link
    }

    /// Sends a request. `Refused` and `Unknown` responses become errors.
    pub(crate) async fn send(
        &self,
        to: Option<NodeId>,
        peer: &Peer,
        request: Request,
        limit: Duration,
    ) -> Result<Response, CallError> {
        let summary = self.log.summary();
        let call = Call { cluster: summary.cluster, from: Some(summary.node), to, request };
        match self.link.call(peer, call, limit).await? {
            Response::Refused(refusal) => Err(refusal.into()),
            Response::Unknown(reason) => Err(CallError::Unknown(reason)),
            response => Ok(response),
        }
    }
}

/// Whether the entries are contiguous, starting right after `prev_log_id`.
///
/// openraft reads entries some time after choosing the range, so a purge in between can remove the first ones. A
/// follower that accepted the rest would have a permanent gap.
pub(super) fn is_contiguous(rpc: &AppendEntriesRequest) -> bool {
    let first = rpc.prev_log_id.map_or(0, |prev| prev.index.saturating_add(1));
    (first..).zip(&rpc.entries).all(|(index, entry)| entry.log_id.index == index)
}

/// Index of the last entry, if it is from the current leader and the request has many commands. A follower that is
/// still catching up on earlier terms must not be throttled.
fn last_of_large_request(rpc: &AppendEntriesRequest) -> Option<u64> {
    let commands = |entry: &LogEntry| match &entry.payload {
        EntryPayload::Normal(batch) => batch.entries().len(),
        EntryPayload::Blank | EntryPayload::Membership(_) => 0,
    };
    let last = rpc.entries.last().filter(|last| last.log_id.leader_id == *rpc.vote.leader_id())?;
    (rpc.entries.iter().map(commands).sum::<usize>() >= MIN_THROTTLED_COMMANDS).then_some(last.log_id.index)
}

#[derive(Debug)]
pub(crate) struct Network(pub(crate) RpcClient);

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = PeerClient;

    async fn new_client(&mut self, target: NodeId, node: &Peer) -> PeerClient {
        PeerClient { target, peer: node.clone(), rpc_client: self.0.clone() }
    }
}

/// openraft's client for one peer.
#[derive(Debug)]
pub(crate) struct PeerClient {
    target: NodeId,
    peer: Peer,
    rpc_client: RpcClient,
}

impl PeerClient {
    async fn send<T>(
        &self,
        request: Request,
        limit: Duration,
        pick: impl FnOnce(Response) -> Option<Result<T, RaftError>>,
    ) -> Result<T, Unreachable<TypeConfig>> {
        let answer = self.rpc_client.send(Some(self.target), &self.peer, request, limit).await;
        let answer = answer.and_then(|response| pick(response).ok_or(CallError::Mismatch));
        answer.map_err(|error| self.failed(&error))?.map_err(|error| self.failed(&error))
    }

    fn failed(&self, error: &(impl std::error::Error + 'static)) -> Unreachable<TypeConfig> {
        tracing::debug!(peer = %self.peer, %error, "Raft RPC to peer failed");
        Unreachable::new(error)
    }

    /// Sends a snapshot in chunks. Returns the peer's vote after the last one, or as soon as it outranks `vote`.
    async fn send_snapshot(
        &self,
        vote: Vote,
        snapshot: EngineSnapshot,
        option: &RPCOption,
    ) -> Result<Vote, Unreachable<TypeConfig>> {
        let (meta, size) =
            (SnapshotMeta::from(snapshot.meta), option.snapshot_chunk_size().unwrap_or(CHUNK_SIZE));
        let (mut rest, mut offset) = (snapshot.snapshot.as_slice(), 0);
        loop {
            let (data, later) = rest.split_at(size.min(rest.len()));
            let done = later.is_empty();
            let chunk =
                InstallSnapshotRequest { vote, meta: meta.clone(), offset, data: data.to_vec(), done };
            let theirs = self.send_chunk(chunk, option.hard_ttl()).await?;
            if done || theirs > vote {
                return Ok(theirs);
            }
            (rest, offset) = (later, offset + data.len() as u64);
        }
    }

    /// Sends one chunk, again if it gets no answer, and returns the peer's vote.
    async fn send_chunk(
        &self,
        chunk: InstallSnapshotRequest,
        limit: Duration,
    ) -> Result<Vote, Unreachable<TypeConfig>> {
        let mut attempt = 0;
        loop {
            let request = Request::Snapshot(chunk.clone());
            match self.rpc_client.send(Some(self.target), &self.peer, request, limit).await {
                Ok(Response::Snapshot(Ok(answer))) => return Ok(answer.vote),
                Ok(Response::Snapshot(Err(error))) => return Err(self.failed(&error)),
                Ok(_) => return Err(self.failed(&CallError::Mismatch)),
                Err(error) if attempt == CHUNK_RETRIES => return Err(self.failed(&error)),
                Err(_) => sleep(BACKOFF.delay(attempt)).await,
            }
            attempt += 1;
        }
    }

    /// Withholds the commit index until it is durable here, so that no follower applies an entry the leader could lose.
    /// A leader that cannot write sends nothing, which triggers an election.
    async fn withhold_undurable_commit(
        &self,
        rpc: &mut AppendEntriesRequest,
        limit: Duration,
    ) -> Result<(), CallError> {
        let log = &self.rpc_client.log;
        if log.disk_error().is_some() || log.durable().busy_for() > WRITE_STALL_TIMEOUT {
            return Err(CallError::CannotWrite);
        }
        let Some(committed) = rpc.leader_commit.map(|last| last.index) else { return Ok(()) };
        // A heartbeat has no entries to delay, so it can wait for the fsync.
        if !log.durable().is(committed)
            && (!rpc.entries.is_empty()
                || !matches!(timeout(limit / 2, log.reached(committed)).await, Ok(Ok(()))))
        {
            rpc.leader_commit = None;
        }
        Ok(())
    }
}

impl RaftNetworkV2<TypeConfig> for PeerClient {
    type SnapshotData = Vec<u8>;

    async fn append_entries(
        &mut self,
        mut rpc: AppendEntriesRequest,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RPCError<TypeConfig>> {
        if !is_contiguous(&rpc) {
            return Err(Unreachable::new(&CallError::Purged).into());
        }
        if !rpc.entries.is_empty() {
            // Write locally in parallel with the follower.
            self.rpc_client.log.flush();
        }
        self.withhold_undurable_commit(&mut rpc, option.hard_ttl())
            .await
            .map_err(|error| Unreachable::new(&error))?;
        let (prev, last) = (rpc.prev_log_id, rpc.last_log_id());
        let throttle_index = last_of_large_request(&rpc);
        let answer = self.send(Request::Append(rpc), option.hard_ttl(), |response| match response {
            Response::Append(answer) => Some(answer),
            _ => None,
        });
        let answer = answer.await;
        if throttle_index
            .is_some_and(|last| self.rpc_client.log.summary().committed.map(|upto| upto.index) >= Some(last))
        {
            sleep(FOLLOWER_THROTTLE).await;
        }
        Ok(answer?.result(prev, last).ok_or_else(|| self.failed(&CallError::Mismatch))?)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: EngineSnapshot,
        cancel: impl Future<Output = ReplicationClosed> + Send + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        match select(pin!(cancel), pin!(self.send_snapshot(vote, snapshot, &option))).await {
            Either::Left((closed, _)) => Err(closed.into()),
            Either::Right((sent, _)) => Ok(SnapshotResponse::new(sent?)),
        }
    }

    async fn vote(
        &mut self,
        rpc: raft::VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse, RPCError<TypeConfig>> {
        let request = Request::Vote(VoteRequest::new(rpc.vote, rpc.last_log_id));
        let answer = self.send(request, option.hard_ttl(), |response| match response {
            Response::Vote(answer) => Some(answer),
            _ => None,
        });
        Ok(answer.await?)
    }

    fn backoff(&self) -> Option<openraft::network::Backoff> {
        Some(openraft::network::Backoff::new((0..=u32::MAX).map(|attempt| BACKOFF.delay(attempt))))
    }
}
