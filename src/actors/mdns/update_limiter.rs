//! Applies the API's maintenance mode and rate limit to dynamic updates, from memory, and limits the large ones.
//!
//! Each mdns parses and forwards 8 large updates of a project at a time.
//!
//! Invariants: an update that is stopped here never reaches central. At most [`MAX_DELAYED`] updates of a project
//! wait for the rate limit, each for at most a second.

use std::time::Duration;

use ordain_domain::ids::ProjectId;
use ordain_domain::service::instances::update_limits::{Rate, UpdateLimits};
use ordain_runtime::sync::fair_limit::{FairLimit, Limits, Permit};
use ordain_runtime::sync::token_buckets::TokenBuckets;
use parking_lot::RwLock;
use tokio::time::Instant;

use crate::dns::update::Failure;

const MAX_DELAYED: u32 = 32;
/// Large updates of one project that are parsed at a time. The listeners bound those that wait.
const MAX_LARGE: usize = 8;
const LARGE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct UpdateLimiter {
    state: RwLock<State>,
    large: FairLimit,
}

impl Default for UpdateLimiter {
    fn default() -> Self {
        Self {
            state: RwLock::default(),
            large: FairLimit::new(Limits { running_per_key: MAX_LARGE, ..Limits::NONE }),
        }
    }
}

#[derive(Debug, Default)]
struct State {
    limits: UpdateLimits,
    buckets: Option<TokenBuckets>,
}

impl UpdateLimiter {
    /// Puts `limits` in force. The buckets start full if they differ from the previous ones.
    pub(crate) fn set(&self, limits: UpdateLimits) {
        if self.state.read().limits == limits {
            return;
        }
        let buckets = limits.rate.and_then(|rate| TokenBuckets::new(rate.per_second, rate.burst));
        *self.state.write() = State { limits, buckets };
        tracing::info!(
            maintenance_mode = limits.maintenance,
            rate_limit = limits.rate.map_or(0, |rate| rate.per_second),
            "applying the API's limits to dynamic updates"
        );
    }

    /// Waits until an update of `project` may go on. Clients retry a failure immediately or never, so a short delay
    /// serves them better than a rejection.
    pub(super) async fn admit(&self, project: &ProjectId) -> Result<(), Failure> {
        let delay = {
            let state = self.state.read();
            if state.limits.maintenance {
                return Err(Failure::Paused(String::from(
                    "updates are paused for maintenance; try again later",
                )));
            }
            let (Some(Rate { per_second, .. }), Some(buckets)) = (state.limits.rate, &state.buckets) else {
                return Ok(());
            };
            buckets.reserve(project.as_str(), per_second.min(MAX_DELAYED)).map_err(|_| {
                Failure::RateLimited(format!("the project is over its rate limit of {per_second} a second"))
            })?
        };
        if !delay.is_zero() {
            tokio::time::sleep(delay).await;
        }
        Ok(())
    }

    /// Waits until `project` may have one more large update in progress.
    pub(super) async fn large_permit(&self, project: &ProjectId) -> Result<Permit, Failure> {
        self.large.acquire(project, Instant::now() + LARGE_TIMEOUT).await.map_err(|_| {
            Failure::RateLimited(String::from("the project has too many large updates in progress"))
        })
    }
}
