//! `--wait` for a zone's changes. A zone that others change all the time is never ACTIVE, so the wait also ends once the
//! name servers have the changes that were made before it.

use std::time::Duration;

use tokio::time::sleep;

use super::api::reply::Reply;
use super::api::resources::Zone;
use super::{Client, MAX_POLL_DELAY};

/// Most zones are ACTIVE by then, which saves the requests for their state on the name servers.
const FIRST_STATUS_DELAY: Duration = Duration::from_millis(250);

impl Client {
    /// Waits until the name servers have the changes so far of the zone at this path, and returns the zone. It is
    /// PENDING if it has later changes.
    pub(super) async fn until_propagated(&self, zone: &str) -> anyhow::Result<Reply<Zone>> {
        tokio::select! {
            biased;
            active = self.until_active(zone) => active,
            () = self.until_only_later_changes_are_pending(zone) => self.get(zone).await,
        }
    }

    async fn until_only_later_changes_are_pending(&self, zone: &str) {
        let mut delay = FIRST_STATUS_DELAY;
        let mut first = None;
        loop {
            sleep(delay).await;
            delay = MAX_POLL_DELAY.min(delay * 2);
            let Some(status) = self.nameserver_status(zone).await else { continue };
            let (newest, propagated) = (status.generation, status.propagated_generation);
            // The first generation that is read includes the command's own change.
            let goal = *first.get_or_insert(newest);
            if (goal..newest).contains(&propagated) {
                return;
            }
        }
    }
}
