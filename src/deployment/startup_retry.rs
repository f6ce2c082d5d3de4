//! Retries start-up steps while a dependency is unavailable.
//!
//! Invariants:
//! - Only external failures are retried. A problem with this process's files, addresses or version fails immediately.
//! - The backoff is capped, and jittered so that processes do not retry in lockstep.

use std::time::Duration;

use ordain_net::error_chain::format_chain;
use ordain_runtime::health::Condition;
use ordain_runtime::sync::backoff::{Backoff, jitter};

use super::StartError;

/// Delays between attempts, before jitter.
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(100), Duration::from_secs(3));

/// Retries `attempt` until it succeeds or fails permanently, reporting each transient error in `condition`.
pub(super) async fn retry_with_backoff<T, F: Future<Output = Result<T, StartError>>>(
    condition: &Condition,
    attempt: impl Fn() -> F,
) -> Result<T, StartError> {
    let mut backoff = BACKOFF;
    loop {
        let error = match attempt().await {
            Ok(done) => return Ok(done),
            Err(error) => error,
        };
        if !error.may_pass() {
            return Err(error);
        }
        condition.set_unhealthy(format_chain(&error));
        tokio::time::sleep(jitter(backoff.next_delay())).await;
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use ordain_runtime::health::Health;
    use ordain_store::StoreError;
    use tokio::time::Instant;

    use super::*;

    fn unavailable() -> StartError {
        StoreError::Unavailable { reason: "connection refused".into() }.into()
    }

    #[tokio::test(start_paused = true)]
    async fn transient_errors_are_retried_and_reported() {
        let health = Health::new();
        let condition = health.condition("database");
        let (attempts, start) = (Cell::new(0), Instant::now());
        let done = retry_with_backoff(&condition, || async {
            attempts.set(attempts.get() + 1);
            match attempts.get() {
                1..=50 => Err(unavailable()),
                _ => {
                    let reason = health.report().parts[0].1.clone().unwrap();
                    assert!(reason.contains("connection refused"), "{reason}");
                    Ok(attempts.get())
                }
            }
        })
        .await;
        assert_eq!(done.unwrap(), 51);
        assert!(start.elapsed() < BACKOFF.delay(u32::MAX) * 50, "{:?}", start.elapsed());
    }

    #[tokio::test(start_paused = true)]
    async fn permanent_error_fails_immediately() {
        let newer = || StartError::from(StoreError::Migration { reason: "newer".into() });
        let failed =
            retry_with_backoff::<(), _>(&Condition::alone("database"), || async { Err(newer()) }).await;
        assert!(matches!(failed, Err(StartError::Store(StoreError::Migration { .. }))));
    }
}
