//! Makes long advances of the paused clock cheap, by suspending the polls that cannot find anything.
//!
//! Longer intervals would be simpler, but they would delay retries and refreshes, and so reorder a test's events.
//!
//! Invariants:
//! - A task is suspended only until its next work is due or the database changes, and it resumes on its own schedule.
//! - Heartbeats, probes of name servers and every task that is not named here keep running.
//! - No task is suspended outside [`super::World::advance`].

mod changes;

use std::time::Duration;

use ordain_config::{CoordinatorKind, DatabaseUrl, TaskName, TransportKind};
use ordain_domain::time::Timestamp;
use ordain_store::repo::due_times::{self, DueTimes};
use ordain_store::{Store, StoreError};
use tokio::sync::watch;
use tokio::time::{sleep, timeout};

use self::changes::WatchedDriver;
use super::{Spec, World};
use crate::actors::producer::table::{ALIASES, DNSSEC, LIVENESS};
use crate::actors::reconcile::TaskWatch;
use crate::deployment::ServiceName;

/// Every task runs during the end of an advance, because mdns reads the heartbeats, which do not count as changes.
const MARGIN: Duration = Duration::from_secs(30);
/// A suspension begins after this time without a change, so that every commit that has begun is visible.
const QUIET_TIME: Duration = Duration::from_secs(1);
/// Keeps the timer of a suspension within the range that tokio supports.
const MAX_SUSPENSION: Duration = Duration::from_secs(86_400);
const NEVER: Timestamp = Timestamp::from_micros(i64::MAX);

/// Signals the changes of a world's database.
pub(super) type Changes = watch::Receiver<()>;

/// Watches the store of a world whose polls depend on nothing else: no process outside it, and no fake of a service.
pub(super) fn watch_store(spec: &Spec, store: Store) -> (Store, Option<Changes>) {
    let settings = &spec.settings;
    let is_self_contained = !spec.real_time
        && settings.transport.kind != TransportKind::Amqp
        && settings.database.url == DatabaseUrl::SqliteMemory
        && settings.coordinator.kind == CoordinatorKind::Solo
        && ServiceName::WITHOUT_SINK.iter().all(|service| spec.services.contains(service));
    if !is_self_contained {
        return (store, None);
    }
    let (changed, changes) = watch::channel(());
    (store.wrap_driver(|inner| WatchedDriver { inner, changed }), Some(changes))
}

/// Lets `time` pass.
pub(super) async fn advance(world: &World, changes: Option<Changes>, time: Duration) {
    let end = sleep(time);
    if let Some(changes) = changes.filter(|_| time > MARGIN) {
        // After a database error, every task runs for the rest of the time.
        drop(timeout(time - MARGIN, Box::pin(suspend_idle_tasks(world, changes))).await);
    }
    end.await;
}

/// Runs until it is dropped, or the database fails.
async fn suspend_idle_tasks(world: &World, mut changes: Changes) -> Result<(), StoreError> {
    loop {
        while let Ok(Ok(())) = timeout(QUIET_TIME, changes.changed()).await {}
        let due = world.store().read(|tx| Box::pin(due_times::read(tx))).await?;
        let now = world.clock().now();
        let mut suspended = Suspended(Vec::new());
        let mut until = NEVER;
        for task in world.net.controls.tasks.running() {
            if let Some(at) = idle_until(task.name, &due).filter(|at| *at > now) {
                until = until.min(at);
                task.set_suspended(true);
                suspended.0.push(task);
            }
        }
        drop(timeout(until.since(now).min(MAX_SUSPENSION), changes.changed()).await);
    }
}

/// The time before which a task finds nothing new in an unchanged database. `None` if it depends on more than that.
fn idle_until(task: &str, due: &DueTimes) -> Option<Timestamp> {
    const RECOVERY: &str = TaskName::Recovery.word();
    const SECONDARY_REFRESH: &str = TaskName::SecondaryRefresh.word();
    const POOL_WORK: &str = TaskName::PoolWork.word();
    const ZONE_TASKS: &str = TaskName::ZoneTasks.word();
    let due = match task {
        RECOVERY => due.lagging_zone,
        SECONDARY_REFRESH => due.refresh,
        DNSSEC => due.signed_zone,
        ALIASES => due.alias,
        POOL_WORK => due.pool_work,
        ZONE_TASKS => due.job,
        // Services hold leases only with a configured Raft, which even a simulated cluster lacks.
        LIVENESS => None,
        "mdns" | "update_brakes" | "database watch" | "secrets keys watch" => None,
        _ => return None,
    };
    Some(due.unwrap_or(NEVER))
}

/// Resumes its tasks when it is dropped.
struct Suspended(Vec<TaskWatch>);

impl Drop for Suspended {
    fn drop(&mut self) {
        for task in &self.0 {
            task.set_suspended(false);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::{Failure, Status, run};

    fn count_suspended(world: &World) -> usize {
        world.net.controls.tasks.running().iter().filter(|task| task.is_suspended()).count()
    }

    /// The count also shows that `idle_until` has the tasks' present names.
    #[test]
    fn polls_are_suspended_until_a_change_or_the_end_of_the_advance() {
        run(async {
            let world = World::start(Spec::all_in_one()).await?;
            let meanwhile = async {
                sleep(Duration::from_secs(20)).await;
                assert_eq!(count_suspended(&world), 11);
                let zone = world.api().create_zone("example.org.").await?;
                sleep(Duration::from_millis(1)).await;
                assert_eq!(count_suspended(&world), 0);
                world.zone_reaches(&zone.id, Status::Active).await?;
                sleep(Duration::from_secs(20)).await;
                assert_eq!(count_suspended(&world), 11);
                Ok::<_, Failure>(())
            };
            let ((), result) = tokio::join!(world.advance(Duration::from_secs(100)), meanwhile);
            assert_eq!(count_suspended(&world), 0);
            result
        });
    }
}
