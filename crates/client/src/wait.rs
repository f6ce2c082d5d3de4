//! Waits for zones and tasks.
//!
//! A zone that others change all the time is never ACTIVE. So the wait for a zone also ends once the name servers have
//! the changes that were made before it began.

use std::time::Duration;

use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use crate::{Client, Error, Request, Result, Status};

const FIRST_POLL_DELAY: Duration = Duration::from_millis(10);
const MAX_POLL_DELAY: Duration = Duration::from_secs(1);
/// Most zones are ACTIVE by then, which saves the requests for their state on the name servers.
const FIRST_STATUS_DELAY: Duration = Duration::from_millis(250);

/// The state of a zone on its name servers.
#[derive(Debug, Clone, Deserialize)]
#[non_exhaustive]
pub struct Propagation {
    /// `None` if nothing is wrong.
    pub reason: Option<String>,
    /// What the zone checker has found.
    #[serde(default)]
    pub warnings: Vec<String>,
    /// The number of the newest change.
    pub generation: u64,
    /// The name servers have all changes up to this number.
    pub propagated_generation: u64,
}

/// What a wait reads of a resource.
#[derive(Debug, Deserialize)]
struct Progress {
    status: Status,
    /// Only a zone in ERROR has it.
    status_reason: Option<String>,
    /// Only a zone has a pool.
    pool_id: Option<Value>,
}

impl Client {
    /// Reads the zone, recordset or task at this path until it is not PENDING. Returns `None` if it is gone.
    pub async fn poll<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>> {
        let settled = self.until_settled(path).await?;
        settled.map(|(_, resource)| Request::get(path).read(resource)).transpose()
    }

    /// Like [`Self::wait_for_zone`], for the zone's path and a type of your own.
    pub async fn poll_zone<T: DeserializeOwned>(&self, path: &str) -> Result<T> {
        let request = Request::get(path);
        let settled = tokio::select! {
            biased;
            settled = self.until_settled(path) => settled?,
            () = self.until_only_later_changes_are_pending(path) => return self.call(&request).await,
        };
        match settled.ok_or(Error::Deleted("zone"))? {
            (Progress { status: Status::Active, .. }, zone) => request.read(zone),
            (Progress { status, status_reason, .. }, _) => {
                Err(Error::NotServed { status, reason: status_reason })
            }
        }
    }

    async fn until_settled(&self, path: &str) -> Result<Option<(Progress, Value)>> {
        let request = Request::get(path);
        let (deadline, mut delay) = (Instant::now() + self.timeout(), FIRST_POLL_DELAY);
        loop {
            let resource: Value = match self.call(&request).await {
                Err(error) if error.is_not_found() => return Ok(None),
                Err(error) if error.is_passing() && self.retries > 0 => {
                    let retry_after =
                        error.api().and_then(|refusal| refusal.retry_after).unwrap_or(MAX_POLL_DELAY);
                    if retry_after >= deadline.saturating_duration_since(Instant::now()) {
                        return Err(error);
                    }
                    sleep(retry_after).await;
                    continue;
                }
                found => found?,
            };
            let progress = Progress::deserialize(&resource).map_err(|cause| request.unexpected(cause))?;
            if progress.status != Status::Pending {
                return Ok(Some((progress, resource)));
            }
            if Instant::now() >= deadline {
                // A zone has a `status_reason` only in ERROR, so the reason of a PENDING one takes another request.
                let state =
                    if progress.pool_id.is_some() { self.propagation_at(path).await.ok() } else { None };
                return Err(Error::StillPending {
                    waited: self.timeout(),
                    reason: state.and_then(|state| state.reason),
                });
            }
            sleep(delay).await;
            delay = MAX_POLL_DELAY.min(delay * 2);
        }
    }

    /// Never ends with Designate, or with a token that may not read the zone's state.
    async fn until_only_later_changes_are_pending(&self, zone_path: &str) {
        let mut delay = FIRST_STATUS_DELAY;
        let mut first = None;
        loop {
            sleep(delay).await;
            delay = MAX_POLL_DELAY.min(delay * 2);
            let Ok(state) = self.propagation_at(zone_path).await else { continue };
            // The first generation that is read includes the caller's own change.
            let goal = *first.get_or_insert(state.generation);
            if (goal..state.generation).contains(&state.propagated_generation) {
                return;
            }
        }
    }

    pub(crate) async fn propagation_at(&self, zone_path: &str) -> Result<Propagation> {
        self.call(&Request::get(format!("{zone_path}/nameservers/status"))).await
    }
}
