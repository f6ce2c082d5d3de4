//! Spawns tasks as boxed futures, because tokio compiles its task code again for each type of future.

use futures::FutureExt as _;
use tokio::task::JoinHandle;

/// Runs `task` on the current runtime, as [`tokio::spawn`] does.
#[track_caller]
pub(crate) fn spawn_boxed<T: Send + 'static>(
    task: impl Future<Output = T> + Send + 'static,
) -> JoinHandle<T> {
    tokio::spawn(task.boxed())
}
