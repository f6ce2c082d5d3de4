//! Spawns tasks as boxed futures.
//!
//! Tokio compiles its task code again for each type of future that is spawned. With one type for each kind of output, the
//! build is shorter and the binary smaller, for one more allocation per task.

use futures::FutureExt as _;
use tokio::runtime::Handle;
use tokio::task::JoinHandle;
use tokio_util::task::TaskTracker;

/// Runs `task` on the current runtime, as [`tokio::spawn`] does.
#[track_caller]
pub fn spawn_boxed<T: Send + 'static>(task: impl Future<Output = T> + Send + 'static) -> JoinHandle<T> {
    tokio::spawn(task.boxed())
}

pub trait SpawnBoxed {
    /// Runs `task`, as the type's own `spawn` does.
    fn spawn_boxed<T: Send + 'static>(&self, task: impl Future<Output = T> + Send + 'static)
    -> JoinHandle<T>;
}

impl SpawnBoxed for Handle {
    fn spawn_boxed<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        self.spawn(task.boxed())
    }
}

impl SpawnBoxed for TaskTracker {
    fn spawn_boxed<T: Send + 'static>(
        &self,
        task: impl Future<Output = T> + Send + 'static,
    ) -> JoinHandle<T> {
        self.spawn(task.boxed())
    }
}
