//! Conformance test for alarms and the record of the last backup.

use std::time::Duration;

use super::Bench;
use super::fixtures::at;
use crate::domain::service::alarm::{BACKUP, Failure, LastBackup};
use crate::store::repo::admin::{alarms, backups};

const SECOND: i64 = 1_000_000;

/// Concurrent reports raise the alarm after the grace, and clear it. A backup ends its alarm.
pub async fn alarm_is_raised_and_cleared_once(bench: Bench) {
    let (grace, interval) = (Duration::from_secs(60), Duration::from_secs(20));
    let failure = &Failure { reason: "overdue".into(), grace, interval };
    let fail =
        |second: i64| bench.write(move |tx| Box::pin(alarms::fail(tx, BACKUP, failure, at(second * SECOND))));
    let raised = |second: i64| bench.read(move |tx| Box::pin(alarms::raised(tx, at(second * SECOND))));
    fail(0).await;
    fail(59).await;
    assert!(raised(59).await.is_empty());
    tokio::join!(fail(60), fail(60));
    assert_eq!(raised(61).await[BACKUP].since, at(0));

    for second in [1, 2] {
        bench.write(move |tx| Box::pin(backups::expect(tx, at(second)))).await;
    }
    assert_eq!(bench.read(|tx| Box::pin(backups::last(tx))).await, None);
    let last = LastBackup { at: at(62 * SECOND), place: "backup.db".into() };
    bench.write(|tx| Box::pin(backups::record(tx, &last.place, last.at))).await;
    assert_eq!(bench.read(|tx| Box::pin(backups::last(tx))).await, Some(last));
    assert_eq!(bench.read(|tx| Box::pin(backups::expected_since(tx))).await, Some(at(1)));
    assert!(raised(62).await.is_empty());

    let clear = || bench.write(|tx| Box::pin(alarms::clear(tx, BACKUP)));
    tokio::join!(clear(), clear());
    assert!(bench.read(|tx| Box::pin(alarms::recorded(tx))).await.is_empty());
}
