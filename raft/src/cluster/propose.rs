//! Commits a batch, locally on the leader and by forwarding on any other node.
//!
//! Invariant: a batch is retried only if no earlier attempt can commit after the retry.
use std::time::Duration;

use openraft::errors::{ClientWriteError, RaftError};
use tokio::time::{Instant, sleep, timeout_at};

use super::batch::{Commit, unavailable, unknown};
use super::network::CallError;
use super::node::Node;
use super::peer::{LinkError, Refusal, Request, Response};
use super::types::{Batch, BatchReply, NodeId, Peer};
use crate::backoff::Backoff;
use crate::{CoordError, Ledger, command::Command};

/// Retry interval while there is no usable leader.
const RETRY_INTERVAL: Duration = Duration::from_millis(10);
/// Backoff after the leader rejects a batch.
const BACKOFF: Backoff = Backoff::new(RETRY_INTERVAL, Duration::from_millis(500));

/// Outcome of one attempt.
enum Attempt {
    Done(BatchReply),
    /// Not committed; retry shortly.
    Retry(String),
    /// A new leader has replaced this node's log, and may have committed the entry; retry shortly.
    Discarded,
    /// The leader is unavailable, possibly for long; retry with backoff.
    BackOff(String),
    Failed(CoordError),
}

impl Commit for Node {
    async fn commit(&self, batch: Batch, deadline: Instant) -> Result<BatchReply, CoordError> {
        let mut backoff = BACKOFF;
        let mut may_be_committed = false;
        loop {
            let attempt = match self.leader() {
                Some((id, _)) if id == self.id => self.commit_locally(batch.clone(), deadline).await,
                Some((id, peer)) => self.forward_to_leader(id, &peer, batch.clone(), deadline).await,
                None => Attempt::Retry("no leader is known".to_owned()),
            };
            may_be_committed |= matches!(attempt, Attempt::Discarded);
            let give_up =
                |reason: String| if may_be_committed { unknown(reason) } else { unavailable(reason) };
            match attempt {
                Attempt::Done(answer) => return Ok(answer),
                Attempt::Failed(error) if may_be_committed => return Err(unknown(error.to_string())),
                Attempt::Failed(error) => return Err(error),
                Attempt::Retry(reason) if Instant::now() + RETRY_INTERVAL >= deadline => {
                    return Err(give_up(reason));
                }
                Attempt::Retry(_) | Attempt::Discarded => sleep(RETRY_INTERVAL).await,
                Attempt::BackOff(reason) => {
                    let delay = backoff.next_delay();
                    if Instant::now() + delay >= deadline {
                        return Err(give_up(reason));
                    }
                    sleep(delay).await;
                }
            }
        }
    }

    fn local_ledger(&self) -> &Ledger {
        &self.ledger
    }

    fn leads(&self) -> bool {
        self.node_state.now().current_leader == Some(self.id)
    }
}

impl Node {
    async fn commit_locally(&self, batch: Batch, deadline: Instant) -> Attempt {
        if let Err(reason) = self.check_can_propose() {
            return Attempt::Retry(reason);
        }
        if let Some(incarnation) = self.overdue_incarnation() {
            let first = Batch::from_iter([Command::Incarnate { incarnation }.into()]);
            if !matches!(timeout_at(deadline, self.raft.client_write(first)).await, Ok(Ok(_))) {
                return Attempt::Retry("tokens cannot be raised yet".to_owned());
            }
        }
        match timeout_at(deadline, self.raft.client_write(batch)).await {
            Ok(Ok(written)) => Attempt::Done(written.data),
            Ok(Err(RaftError::APIError(ClientWriteError::ForwardToLeader(_)))) => {
                Attempt::Retry("not the leader".to_owned())
            }
            // The entry may still commit, but only before the retry: both are in one log, and the caller sees only the
            // later reply.
            Ok(Err(RaftError::APIError(ClientWriteError::LogEntryDiscarded(_)))) => Attempt::Discarded,
            Ok(Err(error)) => Attempt::Failed(unknown(error.to_string())),
            Err(_) => Attempt::Failed(unknown("not committed in time")),
        }
    }

    async fn forward_to_leader(&self, id: NodeId, peer: &Peer, batch: Batch, deadline: Instant) -> Attempt {
        let limit = deadline.saturating_duration_since(Instant::now());
        match self.rpc_client.send(Some(id), peer, Request::Submit(batch), limit).await {
            Ok(Response::Decided(answer)) => Attempt::Done(answer),
            Ok(_) => Attempt::Failed(unknown("unexpected response from the leader")),
            Err(CallError::Refused(Refusal::NotLeader { .. })) => {
                Attempt::Retry("the leader stepped down".to_owned())
            }
            Err(CallError::Refused(Refusal::Unavailable { reason })) => Attempt::BackOff(reason),
            Err(CallError::Link(
                error @ (LinkError::Gone { .. }
                | LinkError::Unreachable { .. }
                | LinkError::Incompatible { .. }),
            )) => Attempt::Retry(error.to_string()),
            Err(CallError::Refused(refusal)) => Attempt::Failed(unavailable(refusal.to_string())),
            Err(error) => Attempt::Failed(unknown(error.to_string())),
        }
    }
}
