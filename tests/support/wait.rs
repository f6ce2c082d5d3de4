//! Polls for a condition, within the one time limit of all tests.

use std::thread;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

/// Ends a wait that would otherwise hang. It is generous, because the machine may be busy.
pub(crate) const LIMIT: Duration = Duration::from_secs(180);
const PAUSE: Duration = Duration::from_millis(20);

/// The pause between two polls of a wait that began at `begun`. It grows with the wait, because a debug build takes
/// milliseconds to answer, so that steady polling would keep a core busy.
pub(crate) fn pause_since(begun: Instant) -> Duration {
    (begun.elapsed() / 20).clamp(Duration::from_millis(2), Duration::from_millis(100))
}

/// Polls until the closure returns `Some`.
#[track_caller]
pub(crate) fn until_some<T>(what: &str, mut poll: impl FnMut() -> Option<T>) -> T {
    let begun = Instant::now();
    loop {
        if let Some(found) = poll() {
            return found;
        }
        assert!(begun.elapsed() < LIMIT, "timed out waiting for: {what}");
        thread::sleep(pause_since(begun).max(PAUSE));
    }
}

/// Polls until the condition holds.
#[track_caller]
pub(crate) fn until(what: &str, mut condition: impl FnMut() -> bool) {
    until_some(what, || condition().then_some(()));
}

/// Polls until `check` succeeds, and fails with its last error after [`LIMIT`].
pub(crate) async fn eventually(mut check: impl AsyncFnMut() -> Result<(), String>) {
    let mut reason = "the first check did not return".to_owned();
    let polling = async {
        while let Err(error) = check().await {
            reason = error;
            sleep(PAUSE).await;
        }
    };
    let outcome = timeout(LIMIT, polling).await;
    assert!(outcome.is_ok(), "timed out: {reason}");
}

/// Like [`until`], without blocking the runtime.
pub(crate) async fn until_async(what: &str, mut condition: impl AsyncFnMut() -> bool) {
    eventually(async || if condition().await { Ok(()) } else { Err(what.to_owned()) }).await;
}
