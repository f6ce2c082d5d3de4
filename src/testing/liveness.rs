//! Simulated process death. The remaining tasks of a killed process block forever and are dropped with the simulation.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use async_trait::async_trait;
use coordinator::command::Command;
use coordinator::{Applied, CoordError, Ledger, LockName, LockStatus, Replica};
use hickory_proto::op::Message;
use ordain_domain::dns::host_port::HostPort;
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::net::WorldNet;
use crate::dns::client::{DnsRequest, Exchange, ExchangeError};

/// How often a partitioned process checks whether the partition has healed.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Whether one process is alive. Clones share the state.
#[derive(Debug, Clone, Default)]
pub struct Liveness(CancellationToken);

impl Liveness {
    /// Kills the process, like `kill -9`.
    pub fn kill(&self) {
        self.0.cancel();
    }

    pub fn is_dead(&self) -> bool {
        self.0.is_cancelled()
    }

    /// Resolves when the process is killed.
    pub async fn ended(&self) {
        self.0.cancelled().await;
    }

    /// Returns immediately if the process is alive, and never otherwise.
    pub async fn hang_if_dead(&self) {
        if self.is_dead() {
            std::future::pending::<()>().await;
        }
    }

    /// Runs `work`, but never returns if the process is killed before or during it.
    pub async fn while_alive<T>(&self, work: impl Future<Output = T>) -> T {
        self.hang_if_dead().await;
        let done = work.await;
        self.hang_if_dead().await;
        done
    }
}

pub struct CoordinatorLink {
    pub inner: Arc<dyn Replica>,
    pub life: Liveness,
    /// True while the process is partitioned from the coordinator.
    pub cut: Arc<AtomicBool>,
}

impl fmt::Debug for CoordinatorLink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CoordinatorLink").finish_non_exhaustive()
    }
}

impl CoordinatorLink {
    async fn wait_connected(&self) {
        self.life.hang_if_dead().await;
        while self.cut.load(Ordering::Relaxed) {
            sleep(POLL_INTERVAL).await;
        }
        self.life.hang_if_dead().await;
    }
}

#[async_trait]
impl Replica for CoordinatorLink {
    async fn submit(&self, command: Command) -> Result<Applied, CoordError> {
        self.wait_connected().await;
        let done = self.inner.submit(command).await;
        self.wait_connected().await;
        done
    }

    async fn catch_up(&self) -> Result<(), CoordError> {
        self.wait_connected().await;
        self.inner.catch_up().await
    }

    async fn inspect(&self, lock: &LockName) -> Result<LockStatus, CoordError> {
        self.wait_connected().await;
        self.inner.inspect(lock).await
    }

    fn ledger(&self) -> &Ledger {
        self.inner.ledger()
    }
}

/// One process's DNS client.
#[derive(Debug)]
pub struct ProcessExchange {
    pub net: WorldNet,
    pub life: Liveness,
}

#[async_trait]
impl Exchange for ProcessExchange {
    async fn exchange(&self, server: &HostPort, request: &DnsRequest) -> Result<Message, ExchangeError> {
        self.life.while_alive(self.net.exchange(server, request)).await
    }
}
