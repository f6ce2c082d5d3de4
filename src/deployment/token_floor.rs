//! Raises the coordinator's fencing tokens above those the database has seen.
//!
//! The database may hold higher tokens from a cluster whose state was lost or from a solo coordinator, and rejects
//! lower ones.
//!
//! Invariants:
//! - The replica catches up before the comparison, so sessions are never ended needlessly.
//! - The new incarnation is the observed one plus one, even if several processes raise it concurrently.
//! - A running producer raises nothing while one with another coordinator runs, or they would outbid each other forever.

use std::sync::Arc;
use std::time::Duration;

use coordinator::command::Command;
use coordinator::machine::State;
use coordinator::{Replica, Token};
use ordain_domain::service::problems::{fault_kinds, setup};
use ordain_store::repo::fences;
use ordain_store::{Store, StoreError};
use tokio::time::{sleep, timeout};

use super::{StartError, instances};
use crate::actors::central::api::Central;
use crate::actors::central::api::leases::FindGreatestToken;
use crate::actors::producer::api::Producer;
use crate::actors::reconcile::{Cadence, Next, Periodic, TaskWatch};
use crate::transport::{Cx, Service as _, ServiceRef};

const RETRY_DELAY: Duration = Duration::from_millis(200);
/// Retry delay after an error that is unlikely to clear soon.
const LONG_RETRY_DELAY: Duration = Duration::from_secs(60);
const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Ensures that the coordinator's future tokens exceed `before`.
async fn raise_above(replica: &dyn Replica, before: Token) {
    loop {
        // A process that has just started may not know the latest token yet.
        if replica.catch_up().await.is_ok() {
            if replica.ledger().look(State::last_token) >= before {
                return;
            }
            let incarnation = before.incarnation().saturating_add(1);
            if replica.submit(Command::Incarnate { incarnation }).await.is_ok() {
                tracing::info!(
                    incarnation,
                    "database holds higher fencing tokens; raised the coordinator's incarnation"
                );
                continue;
            }
        }
        sleep(RETRY_DELAY).await;
    }
}

/// Raises the tokens if `result` was fenced. Reads the database directly, because central is waiting for that work.
pub(super) async fn raise_if_fenced<T>(
    replica: Option<Arc<dyn Replica>>,
    store: &Store,
    result: Result<T, StartError>,
) -> Result<T, StartError> {
    if let (Err(StartError::Store(StoreError::Fenced { .. })), Some(replica)) = (&result, replica) {
        let seen = store.read(|tx| Box::pin(fences::greatest(tx))).await?;
        // Without a quorum this times out, and is retried together with the work.
        let _timed_out =
            timeout(CALL_TIMEOUT, raise_above(&*replica, Token::from_i64(seen.cast_signed()))).await;
    }
    result
}

/// Raises the tokens above the highest one that central finds in the database. Otherwise a rebuilt cluster would be
/// fenced forever.
pub(super) async fn raise_above_database(replica: &dyn Replica, central: &ServiceRef<Central>) {
    let seen = loop {
        match central.call(&Cx::system(CALL_TIMEOUT), FindGreatestToken {}).await {
            Ok(seen) => break seen,
            Err(fault) if fault.code.is_silence() => sleep(RETRY_DELAY).await,
            Err(fault) => {
                tracing::info!(%fault, "failed to get the highest fencing token from central; retrying");
                sleep(LONG_RETRY_DELAY).await;
            }
        }
    };
    raise_above(replica, Token::from_i64(seen.cast_signed())).await;
}

/// Raises the tokens again whenever one of a producer's `tasks` was fenced, as they are after a stray producer has run.
pub(super) fn watch(
    replica: Arc<dyn Replica>,
    central: ServiceRef<Central>,
    tasks: Vec<TaskWatch>,
    heartbeat_interval: Duration,
) -> Periodic {
    let state = (replica, central, tasks);
    Periodic::new(
        "token floor",
        Cadence::every(heartbeat_interval),
        state,
        move |(replica, central, tasks), cx| {
            Box::pin(async move {
                if !tasks.iter().filter_map(TaskWatch::failure).any(|fault| fault.kind == fault_kinds::FENCED)
                {
                    return Ok(Next::AtTick);
                }
                let producers = instances::of_service(central, cx, Producer::NAME).await?;
                if !setup::has_several_coordinators(&producers, heartbeat_interval) {
                    let seen = central.call(cx, FindGreatestToken {}).await?;
                    raise_above(&**replica, Token::from_i64(seen.cast_signed())).await;
                }
                Ok(Next::AtTick)
            })
        },
    )
}
