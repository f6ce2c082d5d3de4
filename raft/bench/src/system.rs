//! The interface that each benchmarked system implements.
//!
//! Invariant: a client is one connection, shared by concurrent tasks that each have a unique number. A client opens
//! more connections only where a lease needs one, as in ZooKeeper.
use std::sync::Arc;

use async_trait::async_trait;
use coordinator::{Lease, Membership};
use tokio::sync::watch;

use crate::{process::Process, zookeeper_rpc::Session};

/// A three-node cluster.
#[async_trait]
pub trait System: Send {
    fn name(&self) -> &'static str;

    fn processes(&mut self) -> &mut [Process];

    /// Opens a new connection to the leader.
    async fn client(&mut self) -> Arc<dyn Client>;

    /// Index of the leader in `processes`.
    async fn leader(&mut self) -> usize;

    /// Waits until all three nodes participate.
    async fn whole(&mut self);

    /// Prepares a client to acquire a lock after the leader is killed.
    async fn standby(&mut self) -> Box<dyn Standby>;
}

/// Acquires a free lock during leader failover.
#[async_trait]
pub trait Standby: Send {
    /// Returns once the lock is granted.
    async fn first_grant(&mut self, lock: &str);
}

/// Handle for releasing a lock or a group membership.
#[derive(Debug)]
pub enum Held {
    Lease(Box<Lease>),
    Membership(Box<Membership>),
    Key(String),
    /// An etcd lease and its keys.
    Granted(i64),
    /// A ZooKeeper session and its ephemeral znodes.
    Session(Box<Session>),
}

#[async_trait]
pub trait Client: Send + Sync {
    /// Acquires a free lock.
    async fn acquire(&self, lock: &str, who: usize) -> Held;

    /// Acquires a free lock under its own lease, which expires independently of this connection's other locks.
    async fn lease(&self, lock: &str, who: usize) -> Held;

    /// Acquires a lock, waiting in FIFO order.
    async fn queue(&self, lock: &str, who: usize) -> Held;

    /// Releases a lock or leaves a group. Returns once that is committed.
    async fn give(&self, held: Held);

    async fn join(&self, group: &str, member: &str) -> Held;

    /// Watches the group's member count, as seen by this connection.
    async fn watch(&self, group: &str) -> watch::Receiver<usize>;
}
