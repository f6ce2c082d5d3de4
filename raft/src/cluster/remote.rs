//! Replica for a process without a log: forwards commands to the leader and mirrors watch events.
//!
//! Invariants:
//! - A reply that concerns a group is returned only after the local mirror reflects it.
//! - A command is resent only if it was definitely not accepted, since a late duplicate could reopen a closed session.
//! - The leader is discovered through the configured peers and their redirects.
use std::{
    collections::HashSet,
    sync::{
        Arc, Mutex, MutexGuard, OnceLock, PoisonError, Weak,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use tokio::time::{Instant, sleep, timeout_at};

use super::batch::{self, Batcher, Commit, unknown};
use super::types::BatchReply;
use super::{Batch, Call, ClusterId, Identity, Link, LinkError, Peer, Refusal, Request, Response};
use crate::backoff::Backoff;
use crate::command::Command;
use crate::machine::State;
use crate::spawn::spawn_boxed;
use crate::{Applied, ClockRate, CoordError, Ledger, LockName, LockStatus, Replica, SessionId, rng};

/// Overall timeout of a command or read.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(8);
/// Timeout of a read on one node.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(2);
/// Backoff between attempts while no leader is known.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(5), Duration::from_millis(50));
/// Long-poll timeout for watch events.
const POLL_TIMEOUT: Duration = Duration::from_secs(2);

/// A replica without a log that acts as a client of the cluster.
#[derive(Debug)]
pub struct Remote {
    link: Arc<dyn Link>,
    peers: Vec<Peer>,
    /// The cluster id, pinned on first contact.
    cluster: OnceLock<ClusterId>,
    /// The last known leader.
    leader: Mutex<Option<Peer>>,
    /// Round-robin position in `peers`. It starts at random, to spread processes over the nodes.
    next_peer: AtomicUsize,
    ledger: Ledger,
    batcher: Batcher,
    /// Sessions that joined a group. Closing one changes the mirror.
    group_sessions: Mutex<HashSet<SessionId>>,
}

impl Remote {
    /// Creates a replica that discovers the cluster through `peers`. Requires a tokio runtime.
    #[must_use]
    pub fn start(link: Arc<dyn Link>, peers: Vec<Peer>) -> Arc<Self> {
        Self::paced(link, peers, ClockRate::default())
    }

    /// Like [`Self::start`], with a skewed clock rate.
    #[must_use]
    pub fn paced(link: Arc<dyn Link>, peers: Vec<Peer>, pace: ClockRate) -> Arc<Self> {
        let (batcher, receiver) = batch::queue();
        let this = Arc::new(Self {
            link,
            peers,
            cluster: OnceLock::new(),
            leader: Mutex::default(),
            next_peer: AtomicUsize::new(rng::number()),
            ledger: Ledger::mirror(pace),
            batcher,
            group_sessions: Mutex::default(),
        });
        spawn_boxed(batch::run(Arc::downgrade(&this), receiver));
        spawn_boxed(follow(Arc::downgrade(&this)));
        this
    }

    fn leader(&self) -> Option<Peer> {
        self.leader.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    fn set_leader(&self, leader: Option<Peer>) {
        *self.leader.lock().unwrap_or_else(PoisonError::into_inner) = leader;
    }

    /// Picks the node to call: the known leader, or else the next configured peer.
    fn next(&self) -> Option<Peer> {
        self.leader().or_else(|| {
            let next_peer = self.next_peer.fetch_add(1, Ordering::Relaxed);
            self.peers.get(next_peer.checked_rem(self.peers.len())?).cloned()
        })
    }

    /// Calls one node, which must belong to the pinned cluster.
    async fn call(&self, peer: &Peer, request: Request, limit: Duration) -> Result<Response, LinkError> {
        let cluster = match self.cluster.get() {
            Some(cluster) => *cluster,
            None => {
                let identify = Call { cluster: None, from: None, to: None, request: Request::Identify };
                match self.link.call(peer, identify, limit).await? {
                    Response::Identity(Identity { cluster: Some(cluster), .. }) => {
                        *self.cluster.get_or_init(|| cluster)
                    }
                    Response::Identity(_) => {
                        let reason = "the node does not belong to a cluster yet".to_owned();
                        return Ok(Response::Refused(Refusal::Unavailable { reason }));
                    }
                    other => return Ok(other),
                }
            }
        };
        let call = Call { cluster: Some(cluster), from: None, to: None, request };
        self.link.call(peer, call, limit).await
    }

    /// Calls the leader, with retries until the deadline.
    async fn call_leader(&self, request: Request, until: Instant) -> Result<Response, CoordError> {
        let mut last = "no cluster nodes are configured".to_owned();
        let at_most_once = matches!(request, Request::Submit(_));
        let attempt = if at_most_once { REQUEST_TIMEOUT } else { ATTEMPT_TIMEOUT };
        let mut backoff = BACKOFF;
        while let Some(peer) = self.next() {
            let now = Instant::now();
            if now >= until {
                break;
            }
            let answer = self.call(&peer, request.clone(), attempt.min(until - now)).await;
            let pause = match answer {
                Ok(Response::Refused(Refusal::NotLeader { leader: Some((_, leader)) }))
                    if leader.address != peer.address =>
                {
                    self.set_leader(Some(leader));
                    Duration::ZERO
                }
                Ok(Response::Refused(refusal)) => {
                    last = refusal.to_string();
                    self.set_leader(None);
                    backoff.next_delay()
                }
                Ok(Response::Unknown(reason)) if at_most_once => {
                    self.set_leader(None);
                    return Err(CoordError::Unknown { reason });
                }
                Ok(Response::Unknown(reason)) => {
                    last = reason;
                    backoff.next_delay()
                }
                Ok(response) => {
                    self.set_leader(Some(peer));
                    return Ok(response);
                }
                Err(error) => {
                    self.set_leader(None);
                    last = error.to_string();
                    if at_most_once && matches!(error, LinkError::Lost { .. }) {
                        return Err(CoordError::Unknown { reason: last });
                    }
                    backoff.next_delay()
                }
            };
            if timeout_at(until, sleep(pause)).await.is_err() {
                break;
            }
        }
        Err(CoordError::Unavailable { reason: last })
    }

    /// Applies events or a full state to the mirror. Returns `false` for any other response.
    fn update_mirror(&self, response: Response) -> bool {
        match response {
            Response::News { upto, incarnation, news } => {
                self.ledger.apply_events(upto, incarnation, news);
            }
            Response::State(snapshot) => self.ledger.resync(&snapshot.state),
            _ => return false,
        }
        true
    }

    fn group_sessions(&self) -> MutexGuard<'_, HashSet<SessionId>> {
        self.group_sessions.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Keeps the mirror up to date until the replica is dropped.
async fn follow(replica: Weak<Remote>) {
    let mut backoff = BACKOFF;
    loop {
        let Some(this) = replica.upgrade() else { return };
        let after = this.ledger.look(State::applied);
        let request = Request::News { after, wait: POLL_TIMEOUT };
        let Some(peer) = this.next() else { return };
        // This strong reference keeps a dropped replica alive for at most one call.
        let answer = this.call(&peer, request, POLL_TIMEOUT + ATTEMPT_TIMEOUT).await;
        if answer.is_ok_and(|response| this.update_mirror(response)) {
            backoff = BACKOFF;
        } else {
            if this.leader().as_ref() == Some(&peer) {
                this.set_leader(None);
            }
            drop(this);
            sleep(backoff.next_delay()).await;
        }
    }
}

impl Commit for Remote {
    async fn commit(&self, batch: Batch, deadline: Instant) -> Result<BatchReply, CoordError> {
        match self.call_leader(Request::Submit(batch), deadline).await? {
            Response::Decided(answer) => Ok(answer),
            _ => Err(unknown("unexpected response from the leader")),
        }
    }

    fn local_ledger(&self) -> &Ledger {
        &self.ledger
    }

    fn affects_ledger(&self, batch: &Batch) -> bool {
        let mut group_sessions = self.group_sessions();
        batch.entries().iter().fold(false, |affects_ledger, entry| match &entry.command {
            Command::Join { opening, .. } => {
                group_sessions.insert(opening.session);
                true
            }
            Command::Close { session } => group_sessions.remove(session) || affects_ledger,
            Command::HandOver { .. }
            | Command::Expire { .. }
            | Command::Incarnate { .. }
            | Command::Speak(_) => true,
            Command::Acquire { .. } | Command::Renew { .. } => affects_ledger,
        })
    }
}

#[async_trait]
impl Replica for Remote {
    async fn submit(&self, command: Command) -> Result<Applied, CoordError> {
        batch::submit(self, &self.batcher, command, Instant::now() + REQUEST_TIMEOUT).await
    }

    async fn catch_up(&self) -> Result<(), CoordError> {
        let after = self.ledger.look(State::applied);
        let answer = self.call_leader(Request::Read { after }, Instant::now() + REQUEST_TIMEOUT).await?;
        if self.update_mirror(answer) { Ok(()) } else { Err(CoordError::Mismatch { command: "read" }) }
    }

    async fn inspect(&self, lock: &LockName) -> Result<LockStatus, CoordError> {
        match self.call_leader(Request::Inspect(lock.clone()), Instant::now() + REQUEST_TIMEOUT).await? {
            Response::Lock(status) => Ok(status),
            _ => Err(CoordError::Mismatch { command: "inspect" }),
        }
    }

    fn ledger(&self) -> &Ledger {
        &self.ledger
    }
}
