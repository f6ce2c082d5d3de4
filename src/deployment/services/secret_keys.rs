//! Holds back a central or mdns whose `[secrets] keys` disagree with the database, and watches one that runs.
//!
//! The first central or command that has a key writes the key's check value.
//!
//! Invariant: the health report has the part `secrets` only while there is a disagreement.
//!
//! A starting process waits if it has a key that fails its check value, or a key without a check value that opens
//! none of the secrets under its name. A central also waits if it has none of the database's keys, or lacks one
//! that has a check value and encrypts secrets of live zones, pools or imports. For those two reasons an mdns waits
//! only if TSIG or update keys are affected. A running process repeats the check every 5 seconds.

use std::time::Duration;

use ordain_domain::service::guards::fitness::{Reason, Unfit};
use ordain_domain::service::instances::conditions;
use ordain_store::Store;
use ordain_store::key_check::{self, Disagreement, Role};
use tokio_util::sync::CancellationToken;

use super::Assembly;
use super::fitness::{Fitness, Guard};
use crate::actors::lifecycle::Tier;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::deployment::StartError;
use crate::deployment::startup_retry::retry_with_backoff;

const WAIT_INTERVAL: Duration = Duration::from_secs(2);
const WATCH_INTERVAL: Duration = Duration::from_secs(5);

impl Assembly {
    /// Waits until the keys agree with the database, and starts to watch them. `only_reads` means mdns without central.
    pub(super) async fn await_secret_keys(&self, store: &Store, only_reads: bool) -> Result<(), StartError> {
        let role = if only_reads { Role::Mdns } else { Role::Writer };
        let condition = self.health.condition(conditions::SECRETS);
        let admit = || async { Ok(key_check::admit(store, role).await?) };
        while let Some(disagreement) = retry_with_backoff(&condition, admit).await? {
            self.fitness
                .report(Guard::SecretKeys, Some(Unfit::new(Reason::WrongKeys, disagreement.to_string())));
            tokio::time::sleep(WAIT_INTERVAL).await;
        }
        self.fitness.report(Guard::SecretKeys, None);
        condition.set_healthy();
        condition.remove();
        let store = store.clone();
        let task = watch(store.clone(), role, self.fitness.clone());
        self.watch_task(task.watch.clone());
        self.spawn_until(CancellationToken::new(), Tier::Ground, task.watch.name, async move {
            warn_of_lesser_problems(&store, role).await;
            task.delayed().run().await;
        });
        Ok(())
    }
}

/// Database errors are left to the health probe.
fn watch(store: Store, role: Role, fitness: Fitness) -> Periodic {
    let cadence = Cadence::exact(WATCH_INTERVAL);
    Periodic::new("secrets keys watch", cadence, (store, fitness), move |(store, fitness), _| {
        Box::pin(async move {
            if let Ok(found) = key_check::recheck(store, role).await {
                let unfit = found.map(|found| Unfit::new(Reason::OutdatedKeys, found.to_string()));
                fitness.report(Guard::SecretKeys, unfit);
            }
            Ok(Next::AtTick)
        })
    })
}

/// Logs single unreadable secrets, or the keys that an mdns will need once there is a TSIG or update key.
async fn warn_of_lesser_problems(store: &Store, role: Role) {
    let problems = match role {
        Role::Writer => key_check::check_keys(store).await,
        Role::Mdns => {
            let found = key_check::recheck(store, Role::Writer).await;
            found.map(|found| found.iter().map(Disagreement::finding).collect())
        }
    };
    for problem in problems.unwrap_or_default() {
        tracing::warn!(%problem, "the secrets in the database need attention");
    }
}
