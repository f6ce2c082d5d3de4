//! Runs work that only one process may do at a time: pool updates and schema migrations.
//!
//! The work runs under a cluster lock. Each transaction carries the lock's fencing token, so the database rejects a
//! stale holder.
//!
//! Invariants:
//! - Losing the lock cancels the work, which restarts under a new lock.
//! - Without a reachable coordinator, the database alone provides mutual exclusion: the work must be possible without a
//!   quorum.
//!
//! A schema migration takes the lock `schema`, and a pool update takes the lock `pools`. `ordain cluster status`
//! shows both locks. Each of their transactions is checked against the lock's fencing token.
//!
//! The locks are unavailable when the coordinator has not formed or does not answer, or when a command runs beside
//! a `solo` service. The database alone then separates concurrent runs. Migrations take a PostgreSQL lock. Of two
//! pool updates, the later one takes over the zones.

use std::sync::Arc;
use std::time::Duration;

use coordinator::cluster::Remote;
use coordinator::{Client, CoordError, Coordinator, Lease, LockName, Terms};
use ordain_config::{CoordinatorKind, Settings};
use tokio::time::Instant;

use super::{StartError, cluster};

/// Lock held during a schema migration.
pub static SCHEMA: LockName = LockName::literal("schema");
/// Lock held during a pool update.
pub static POOLS: LockName = LockName::literal("pools");
/// How long to wait for another holder to release the lock.
const LOCK_WAIT_TIMEOUT: Duration = Duration::from_secs(60);
/// How long to retry an unresponsive coordinator before proceeding without the lock.
const COORDINATOR_TIMEOUT: Duration = Duration::from_secs(15);
/// Bounds the restarts after a lost lock, which a slow election can cause.
const MAX_ATTEMPTS: usize = 5;
const RETRY_DELAY: Duration = Duration::from_millis(200);

/// Returns the lock provider for a one-shot command: a client of the Raft cluster, if one is configured. A `solo`
/// coordinator is private to the serving process.
///
/// # Errors
/// If the cluster's certificates cannot be loaded.
pub async fn arbiter(config: &Settings) -> Result<Option<Arc<dyn Coordinator>>, StartError> {
    if config.coordinator.kind != CoordinatorKind::Raft {
        return Ok(None);
    }
    let network = cluster::network(config).await?;
    let remote = Remote::start(Arc::new(network), cluster::peers(&config.coordinator.raft));
    Ok(Some(Arc::new(Client::new(remote))))
}

/// Runs `work` under `lock` and passes it the fencing token, or `None` if no coordinator is available.
///
/// `work` may run several times, and must be safe to cancel at any await point.
///
/// # Errors
/// The error of `work`, or [`StartError::Occupied`] if the lock is not granted within 60 s or is lost five times.
pub async fn alone<T, E: From<StartError>, W: Future<Output = Result<T, E>>>(
    arbiter: Option<&dyn Coordinator>,
    lock: &LockName,
    ttl: Duration,
    work: impl Fn(Option<u64>) -> W,
) -> Result<T, E> {
    let Some(arbiter) = arbiter else { return work(None).await };
    let mut attempt = 1;
    loop {
        let Some(lease) = lease(arbiter, lock, ttl).await? else { return work(None).await };
        let token = lease.token().as_i64().unsigned_abs();
        tokio::select! {
            biased;
            done = work(Some(token)) => {
                if let Err(error) = lease.release().await {
                    tracing::debug!(%lock, %error, "failed to release the lock; it will expire");
                }
                return done;
            }
            lost = lease.lost() => {
                if attempt == MAX_ATTEMPTS {
                    return Err(occupied(lock, &lost).into());
                }
                tracing::warn!(%lock, %lost, "lock lost; restarting the operation");
                attempt += 1;
            }
        }
    }
}

/// Acquires the lock. Returns `None` if the coordinator does not respond.
async fn lease(
    arbiter: &dyn Coordinator,
    lock: &LockName,
    ttl: Duration,
) -> Result<Option<Lease>, StartError> {
    let since = Instant::now();
    loop {
        match arbiter.acquire(lock, Terms::waiting(LOCK_WAIT_TIMEOUT).with_ttl(ttl)).await {
            Ok(lease) => return Ok(Some(lease)),
            Err(CoordError::NotGranted { .. }) => return Err(occupied(lock, &"held by another process")),
            Err(_) if since.elapsed() < COORDINATOR_TIMEOUT => tokio::time::sleep(RETRY_DELAY).await,
            Err(error) => {
                tracing::warn!(%lock, %error, "failed to acquire the lock; relying on the database for mutual exclusion");
                return Ok(None);
            }
        }
    }
}

fn occupied(lock: &LockName, reason: &dyn ToString) -> StartError {
    StartError::Occupied { lock: lock.clone(), reason: reason.to_string() }
}

#[cfg(test)]
mod tests {
    use std::sync::Mutex;

    use async_trait::async_trait;
    use coordinator::command::Command;
    use coordinator::machine::State;
    use coordinator::{Applied, Index, Ledger, Replica, Solo};

    use super::*;

    const TTL: Duration = Duration::from_secs(9);

    #[tokio::test(start_paused = true)]
    async fn work_is_serialized_with_increasing_tokens() {
        let solo = Solo::ephemeral();
        let running = Mutex::new(0);
        let work = async |token: Option<u64>| {
            *running.lock().unwrap() += 1;
            assert_eq!(*running.lock().unwrap(), 1, "work ran concurrently");
            tokio::time::sleep(Duration::from_secs(30)).await;
            *running.lock().unwrap() -= 1;
            Ok::<_, StartError>(token)
        };
        let (one, other) =
            tokio::join!(alone(Some(&solo), &POOLS, TTL, work), alone(Some(&solo), &POOLS, TTL, work));
        let (one, other) = (one.unwrap(), other.unwrap());
        assert!(one.is_some() && other > one, "{one:?} {other:?}");
        let third = alone(Some(&solo), &POOLS, TTL, async |token| Ok::<_, StartError>(token)).await;
        assert!(third.unwrap() > other, "the lock was released");
    }

    #[tokio::test(start_paused = true)]
    async fn lock_wait_timeout_is_retryable() {
        let solo = Solo::ephemeral();
        let held = solo.acquire(&POOLS, Terms::at_once()).await.unwrap();
        let refused = alone(Some(&solo), &POOLS, TTL, async |token| Ok::<_, StartError>(token)).await;
        assert!(refused.unwrap_err().may_pass());
        drop(held);
    }

    /// A replica that becomes unavailable after a given number of commands.
    #[derive(Debug)]
    struct FailingReplica(Ledger, Mutex<(u64, u64)>);

    #[async_trait]
    impl Replica for FailingReplica {
        async fn submit(&self, command: Command) -> Result<Applied, CoordError> {
            let mut count = self.1.lock().unwrap();
            if count.0 == count.1 {
                return Err(CoordError::Unavailable { reason: "silence".to_owned() });
            }
            count.0 += 1;
            let index = Index(count.0);
            Ok(Applied { index, reply: self.0.apply(index, &command) })
        }

        async fn catch_up(&self) -> Result<(), CoordError> {
            Ok(())
        }

        fn ledger(&self) -> &Ledger {
            &self.0
        }
    }

    fn replica(commands: u64) -> Arc<FailingReplica> {
        Arc::new(FailingReplica(Ledger::new(State::default()), Mutex::new((0, commands))))
    }

    fn failing_after(commands: u64) -> Client {
        Client::new(replica(commands))
    }

    #[tokio::test(start_paused = true)]
    async fn failed_renewal_restarts_the_work() {
        let start = Instant::now();
        let tokens = Mutex::new(Vec::new());
        let work = async |token: Option<u64>| {
            tokens.lock().unwrap().push((token, start.elapsed()));
            if token.is_some() {
                tokio::time::sleep(TTL).await;
            }
            Ok::<_, StartError>(())
        };
        alone(Some(&failing_after(1)), &POOLS, TTL, work).await.unwrap();
        let tokens = tokens.into_inner().unwrap();
        assert!(matches!(tokens[..], [(Some(_), _), (None, _)]), "{tokens:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn lost_lock_is_reacquired() {
        let replica = replica(u64::MAX);
        let client = Client::new(replica.clone());
        let tokens = Mutex::new(Vec::new());
        let work = async |token: Option<u64>| {
            tokens.lock().unwrap().push(token);
            if tokens.lock().unwrap().len() == 1 {
                let (session, _) = client.inspect(&POOLS).await.unwrap().holder.unwrap();
                let seen_renewal = replica.ledger().look(State::applied);
                replica.submit(Command::Expire { session, seen_renewal }).await.unwrap();
                std::future::pending::<()>().await;
            }
            Ok::<_, StartError>(())
        };
        alone(Some(&client), &POOLS, TTL, work).await.unwrap();
        let tokens = tokens.into_inner().unwrap();
        assert!(matches!(tokens[..], [Some(first), Some(second)] if first < second), "{tokens:?}");
    }

    #[tokio::test(start_paused = true)]
    async fn runs_without_token_when_there_is_no_quorum() {
        let done =
            alone(Some(&failing_after(0)), &POOLS, TTL, async |token| Ok::<_, StartError>(token)).await;
        assert_eq!(done.unwrap(), None);
        assert_eq!(alone(None, &POOLS, TTL, async |token| Ok::<_, StartError>(token)).await.unwrap(), None);
    }
}
