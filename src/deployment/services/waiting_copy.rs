//! Holds a copy of a running deployment's database.
//!
//! Invariant: a copy that has seen its original waits until a person decides, also after the original has stopped and
//! the copy has restarted. A power cut does both.

use std::time::Duration;

use ordain_config::{DatabaseUrl, TransportKind};
use ordain_domain::service::guards::beacon;
use ordain_domain::service::guards::fitness::{Reason, Unfit};
use ordain_runtime::health::Condition;
use ordain_store::Store;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::known_copy;

use super::Assembly;
use super::fitness::Guard;
use crate::deployment::startup_retry::retry_with_backoff;
use crate::deployment::{StartError, original};

const RETRY_DELAY: Duration = Duration::from_millis(500);

impl Assembly {
    /// `store` must not be subject to the permissions.
    pub(super) async fn await_no_original(
        &self,
        store: &Store,
        condition: &Condition,
    ) -> Result<(), StartError> {
        let read = move || async move { Ok(store.read(|tx| Box::pin(deployment::beacon(tx))).await?) };
        let (first_id, first_heartbeat) = retry_with_backoff(condition, read).await?;
        let known = move || async move { Ok(store.read(|tx| Box::pin(known_copy::original(tx))).await?) };
        let mut known = retry_with_backoff(condition, known).await?;
        let mut is_recorded = known.is_some();
        // Such a process is the whole deployment, and its mdns has not read the database yet. A test world differs.
        let is_alone = matches!(self.config.database.url, DatabaseUrl::SqliteFile(_))
            && self.config.transport.kind != TransportKind::Amqp
            && !self.config.is_for_testing;
        let mut first_seen = None;
        loop {
            if let Some(at) = &known {
                self.report_copy(at, true);
            } else {
                let (dependencies, interval) = (&self.dependencies, self.config.heartbeat_interval);
                let search = original::Search { is_expected: first_seen.is_some(), is_alone };
                let find =
                    move || async move { Ok(original::find(store, dependencies, interval, search).await?) };
                let Some((at, seen)) = retry_with_backoff(condition, find).await? else { break };
                let at = at.to_string();
                if seen.heartbeat > *first_seen.get_or_insert(seen.heartbeat) {
                    is_recorded = record(store, &at).await;
                    known = Some(at.clone());
                }
                self.report_copy(&at, known.is_some());
            }
            tokio::time::sleep(RETRY_DELAY).await;
            let is_released = is_recorded
                && matches!(store.read(|tx| Box::pin(known_copy::is_recorded(tx))).await, Ok(false));
            // `db detach` changes the id. A new heartbeat shows that another central runs on this database.
            let (id, heartbeat) = retry_with_backoff(condition, read).await?;
            if id != first_id || heartbeat > first_heartbeat {
                break;
            }
            if is_released {
                (known, is_recorded) = (None, false);
            }
        }
        self.fitness.report(Guard::Copy, None);
        Ok(())
    }

    fn report_copy(&self, original: &str, is_confirmed: bool) {
        let finding = beacon::finding(original, is_confirmed);
        self.fitness.report(Guard::Copy, Some(Unfit::new(Reason::WrongDatabaseAtStart, finding.to_string())));
    }
}

/// Returns false if the database cannot be written. This process then waits until its restart.
async fn record(store: &Store, original: &str) -> bool {
    let recorded = store.transact(|tx| Box::pin(known_copy::record(tx, original))).await;
    recorded
        .inspect_err(|error| tracing::warn!(%error, "failed to record that the database is a copy"))
        .is_ok()
}
