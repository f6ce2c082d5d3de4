//! Implements [`Coordinator`] on top of any [`Replica`].
//!
//! Invariants:
//! - Each membership and each lease has its own session, so losing one does not affect the others.
//! - A session whose opening command timed out is closed in the background.
pub(crate) mod keepalive;
pub(crate) mod lease;
pub(crate) mod membership;
pub(crate) mod session;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use tokio::{
    sync::watch,
    time::{Instant, timeout},
};

use crate::client::keepalive::Keepalive;
use crate::client::session::Session;
use crate::command::{Command, Reply};
use crate::{
    CoordError, Coordinator, Group, Lease, LockName, LockStatus, Member, Membership, Read, Replica, Terms,
    View,
};

/// Timeout for a command or a linearizable read.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// A [`Coordinator`] backed by a [`Replica`].
#[derive(Debug)]
pub struct Client {
    replica: Arc<dyn Replica>,
    keepalive: Arc<Keepalive>,
}

impl Client {
    /// Creates a client and spawns its keepalive task. Requires a tokio runtime.
    #[must_use]
    pub fn new(replica: Arc<dyn Replica>) -> Self {
        let keepalive = Arc::new(Keepalive::start(replica.clone()));
        Self { replica, keepalive }
    }

    fn session(&self, ttl: Duration) -> Session {
        Session::new(ttl, self.replica.clone(), self.keepalive.clone())
    }

    /// Submits the command that opens `session`. If it was definitely not applied, no `Close` is sent.
    async fn open(&self, session: Session, command: Command) -> Result<(Session, Reply), CoordError> {
        match submit(&*self.replica, command).await {
            Ok(reply) => Ok((session, reply)),
            Err(error) => {
                if matches!(error, CoordError::Unavailable { .. }) {
                    session.abandon();
                }
                Err(error)
            }
        }
    }

    /// Extends the sessions as if a renewal sent now had been acknowledged.
    #[cfg(feature = "testing")]
    pub(crate) fn assume_renewed(&self, sessions: &[crate::SessionId]) {
        self.keepalive.assume_renewed(sessions);
    }
}

async fn read_with_timeout<T>(read: impl Future<Output = Result<T, CoordError>>) -> Result<T, CoordError> {
    timeout(REQUEST_TIMEOUT, read)
        .await
        .unwrap_or_else(|_| Err(CoordError::Unavailable { reason: "read timed out".to_owned() }))
}

/// Submits a command, with a timeout.
pub(crate) async fn submit(replica: &dyn Replica, command: Command) -> Result<Reply, CoordError> {
    let name = command.name();
    match timeout(REQUEST_TIMEOUT, replica.submit(command)).await {
        Ok(applied) => Ok(applied?.reply),
        Err(_) => Err(CoordError::Unknown { reason: format!("timed out waiting for {name} to commit") }),
    }
}

#[async_trait]
impl Coordinator for Client {
    async fn join(&self, group: &Group, me: Member) -> Result<Membership, CoordError> {
        let session = self.session(me.ttl);
        let join =
            Command::Join { opening: session.opening(), group: group.clone(), member: Box::new(me.clone()) };
        let (session, reply) = self.open(session, join).await?;
        match reply {
            Reply::Joined(since) => Ok(Membership::new(session, group, me, since)),
            Reply::Refused(refusal) => {
                session.abandon();
                Err(refusal.into())
            }
            _ => Err(CoordError::Mismatch { command: "join" }),
        }
    }

    fn watch(&self, group: &Group) -> watch::Receiver<Arc<View>> {
        self.replica.ledger().watch(group.name())
    }

    fn cached(&self, group: &Group) -> Read {
        self.replica.ledger().read(group.name())
    }

    async fn read(&self, group: &Group) -> Result<Read, CoordError> {
        read_with_timeout(self.replica.catch_up()).await?;
        Ok(self.cached(group))
    }

    async fn acquire(&self, lock: &LockName, terms: Terms) -> Result<Lease, CoordError> {
        let started = Instant::now();
        let session = self.session(terms.ttl);
        let (opening, queue) = (session.opening(), !terms.wait.is_zero());
        let acquire = Command::Acquire { opening, lock: lock.clone(), queue };
        let (session, reply) = self.open(session, acquire).await?;
        match reply {
            Reply::Granted(token) => Ok(Lease::new(session, lock, token)),
            Reply::Waiting(_) => {
                session.keep_alive();
                match timeout(terms.wait.saturating_sub(started.elapsed()), session.granted()).await {
                    Ok(token) => Ok(Lease::new(session, lock, token?)),
                    Err(_) => {
                        session.close().await?;
                        Err(CoordError::NotGranted { lock: lock.clone() })
                    }
                }
            }
            Reply::Busy => {
                session.abandon();
                Err(CoordError::NotGranted { lock: lock.clone() })
            }
            Reply::Refused(refusal) => {
                session.abandon();
                Err(refusal.into())
            }
            _ => Err(CoordError::Mismatch { command: "acquire" }),
        }
    }

    async fn inspect(&self, lock: &LockName) -> Result<LockStatus, CoordError> {
        read_with_timeout(self.replica.inspect(lock)).await
    }
}
