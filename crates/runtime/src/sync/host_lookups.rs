//! Bounded lookups of the host names that tenants choose.
//!
//! The system's resolver blocks a thread until it gives up, however soon the caller stops waiting. SQLite takes its
//! threads from the same pool.
//!
//! Each central, mdns and worker looks up at most 80 names concurrently, and at most 16 for one project. The last 40
//! permits go to projects that have none, so it takes 43 projects to use them all. If a lookup cannot start in time,
//! the API tries again, mdns refuses the NOTIFY, and a worker skips the master.
//!
//! Invariants:
//! - A lookup keeps its permits until its thread is free again.
//! - A dead name takes only a part of its owner's permits, and an owner only a part of all.
//! - An IP address takes no permit.

use std::hash::Hash;
use std::net::{IpAddr, ToSocketAddrs as _};
use std::sync::Arc;
use std::time::Duration;
use std::{fmt, io};

use thiserror::Error;
use tokio::task::spawn_blocking;
use tokio::time::{Instant, timeout_at};

use super::fair_limit::{FairLimit, Limits};

const MAX_PER_NAME: usize = 4;
/// Enough to look up all masters of a zone at once.
const MAX_PER_OWNER: usize = 16;
/// Central, mdns and the worker in one process together take less than half of tokio's 512 blocking threads.
const MAX_LOOKUPS: usize = 80;

type Resolve = dyn Fn(&str) -> io::Result<Vec<IpAddr>> + Send + Sync;

/// Why a lookup returned no addresses.
#[derive(Debug, Error)]
pub enum HostLookupError {
    #[error("too many lookups of host names are in progress")]
    Busy,
    #[error("the lookup of the host name timed out")]
    TimedOut,
    #[error(transparent)]
    Failed(#[from] io::Error),
}

/// The lookups of one service instance.
pub struct HostLookups {
    resolve: Arc<Resolve>,
    by_name: FairLimit,
    by_owner: FairLimit,
}

impl fmt::Debug for HostLookups {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("HostLookups").field("by_owner", &self.by_owner).finish_non_exhaustive()
    }
}

impl Default for HostLookups {
    fn default() -> Self {
        Self::new(Arc::new(ask_system))
    }
}

impl HostLookups {
    fn new(resolve: Arc<Resolve>) -> Self {
        let by_owner = Limits { running_per_key: MAX_PER_OWNER, running: MAX_LOOKUPS, ..Limits::NONE };
        Self {
            resolve,
            by_name: FairLimit::new(Limits { running_per_key: MAX_PER_NAME, ..Limits::NONE }),
            by_owner: FairLimit::with_reserve(by_owner),
        }
    }

    /// Returns the addresses of `host`. `limit` includes the wait for permits.
    pub async fn addresses(
        &self,
        owner: &(impl Hash + Sync),
        host: &str,
        limit: Duration,
    ) -> Result<Vec<IpAddr>, HostLookupError> {
        if let Ok(address) = host.parse::<IpAddr>() {
            return Ok(vec![address]);
        }
        let deadline = Instant::now() + limit;
        let of_name =
            self.by_name.acquire(&(owner, host), deadline).await.map_err(|_| HostLookupError::Busy)?;
        let of_owner = self.by_owner.acquire(owner, deadline).await.map_err(|_| HostLookupError::Busy)?;
        let (resolve, host) = (Arc::clone(&self.resolve), host.to_owned());
        let lookup = spawn_blocking(move || {
            let found = resolve(&host);
            drop((of_name, of_owner));
            found
        });
        let joined = timeout_at(deadline, lookup).await.map_err(|_| HostLookupError::TimedOut)?;
        Ok(joined.map_err(io::Error::other)??)
    }
}

fn ask_system(host: &str) -> io::Result<Vec<IpAddr>> {
    Ok((host, 0_u16).to_socket_addrs()?.map(|found| found.ip()).collect())
}

#[cfg(any(test, feature = "testing"))]
#[allow(clippy::unwrap_used, reason = "only tests call these")]
impl HostLookups {
    /// Lookups in which `live.test` is 192.0.2.7. Those of other names block until the sender is dropped, and fail.
    pub fn fake() -> (Self, std::sync::mpsc::Sender<()>) {
        let (silence, receiver) = std::sync::mpsc::channel::<()>();
        let receiver = parking_lot::Mutex::new(receiver);
        let resolve = move |host: &str| -> io::Result<Vec<IpAddr>> {
            if host == "live.test" {
                return Ok(vec![IpAddr::from([192, 0, 2, 7])]);
            }
            Err(io::Error::other(receiver.lock().recv().unwrap_err()))
        };
        (Self::new(Arc::new(resolve)), silence)
    }

    /// Takes all permits of `owner` with lookups that the caller has given up.
    pub async fn exhaust(&self, owner: &(impl Hash + Sync)) {
        for number in 0..MAX_PER_OWNER {
            self.addresses(owner, &format!("dead{number}.test"), Duration::ZERO).await.unwrap_err();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SHORT: Duration = Duration::from_millis(10);
    const LONG: Duration = Duration::from_secs(60);

    #[tokio::test]
    async fn abandoned_lookups_keep_their_permits_until_they_end() {
        let (lookups, silence) = HostLookups::fake();
        lookups.exhaust(&0).await;
        assert!(matches!(lookups.addresses(&0, "live.test", SHORT).await, Err(HostLookupError::Busy)));
        lookups.addresses(&1, "live.test", LONG).await.unwrap();
        // Three owners take half of the permits, and each of 40 further owners gets one.
        for owner in 1..43 {
            lookups.addresses(&99, "live.test", LONG).await.unwrap();
            lookups.exhaust(&owner).await;
        }
        assert!(matches!(lookups.addresses(&99, "live.test", SHORT).await, Err(HostLookupError::Busy)));
        lookups.addresses(&0, "192.0.2.1", SHORT).await.unwrap();
        drop(silence);
        lookups.addresses(&0, "live.test", LONG).await.unwrap();
    }

    #[tokio::test]
    async fn one_dead_name_leaves_permits_for_its_owner() {
        let (lookups, _silence) = HostLookups::fake();
        for _ in 0..MAX_PER_OWNER {
            lookups.addresses(&0, "dead.test", SHORT).await.unwrap_err();
        }
        assert_eq!(lookups.by_owner.running(), MAX_PER_NAME);
        lookups.addresses(&0, "live.test", LONG).await.unwrap();
    }
}
