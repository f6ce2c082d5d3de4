//! Stops a read on the blocking pool when its caller no longer waits for it.
//!
//! Invariants: only the abandoned read is interrupted. The task's result holds the lease, so the connection returns to the
//! pool after the last interrupt.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use ordain_runtime::sync::spawn::SpawnBoxed as _;
use rusqlite::InterruptHandle;
use tokio::runtime::Handle;
use tokio::task::{JoinError, JoinHandle};
use tokio::time::timeout;

/// SQLite ignores an interrupt between two statements, so it is repeated.
const REPEAT_INTERVAL: Duration = Duration::from_millis(10);

/// Set by the task once it has its connection.
pub(super) type Interrupt = Arc<OnceLock<InterruptHandle>>;

/// Waits for `task`. If this future is dropped first, the task's statements are interrupted until it ends.
pub(super) async fn join<T: Send + 'static>(
    task: JoinHandle<T>,
    interrupt: Interrupt,
) -> Result<T, JoinError> {
    let mut running = Running { task: None, interrupt };
    let outcome = running.task.insert(task).await;
    running.task = None;
    outcome
}

struct Running<T: Send + 'static> {
    task: Option<JoinHandle<T>>,
    interrupt: Interrupt,
}

impl<T: Send + 'static> Drop for Running<T> {
    fn drop(&mut self) {
        let Some(mut task) = self.task.take().filter(|task| !task.is_finished()) else { return };
        let (Ok(runtime), interrupt) = (Handle::try_current(), Arc::clone(&self.interrupt)) else { return };
        drop(runtime.spawn_boxed(async move {
            loop {
                if let Some(connection) = interrupt.get() {
                    connection.interrupt();
                }
                if timeout(REPEAT_INTERVAL, &mut task).await.is_ok() {
                    return;
                }
            }
        }));
    }
}
