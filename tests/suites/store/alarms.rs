//! Conformance tests for alarms, the verdicts of parent zones, and the record of the last backup.

use std::time::Duration;

use ordain_domain::service::problems::alarm::{BACKUP, Failure, LastBackup};
use ordain_domain::zone::parent::{LastVerdict, Problem};
use ordain_store::fixtures::{at, zone};
use ordain_store::repo::admin::{alarms, backups};
use ordain_store::repo::zones::{self, parent_verdicts};

use super::Bench;

const SECOND: i64 = 1_000_000;

/// Concurrent reports raise the alarm after the grace, and clear it. A backup ends its alarm.
pub(crate) async fn alarm_is_raised_and_cleared_once(bench: Bench) {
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

/// A zone's verdict replaces the one before, and its problem is a warning until the given time.
pub(crate) async fn parent_verdict_is_replaced(bench: Bench) {
    let child = &zone("a.example.");
    let ids = &[child.id];
    bench.write(|tx| Box::pin(zones::insert(tx, child, at(1)))).await;
    let lost = Some(Problem::Lost.as_str());
    for (problem, warn_until, warnings) in
        [(lost, Some(at(3)), 1), (lost, Some(at(2)), 0), (lost, None, 0), (None, Some(at(3)), 0)]
    {
        let last = &LastVerdict {
            state: String::from("elsewhere"),
            problem: problem.map(str::to_owned),
            was_here: problem.is_some(),
            checked_at: at(1),
        };
        bench.write(move |tx| Box::pin(parent_verdicts::put(tx, child.id, last, warn_until))).await;
        let stored = bench.read(move |tx| Box::pin(parent_verdicts::get_all(tx, ids))).await;
        assert_eq!(stored.get(&child.id), Some(last));
        let names =
            bench.read(|tx| Box::pin(parent_verdicts::with_warning(tx, &[Problem::Lost], at(2), 10))).await;
        assert_eq!(names.len(), warnings, "{problem:?} {warn_until:?}");
    }
    let host = &zone("ns1.a.example.").name;
    for (state, expected) in [("elsewhere", None), ("partly_here", Some(&child.name))] {
        let last = &LastVerdict { state: state.to_owned(), problem: None, was_here: true, checked_at: at(1) };
        bench.write(move |tx| Box::pin(parent_verdicts::put(tx, child.id, last, None))).await;
        let found = bench.read(move |tx| Box::pin(parent_verdicts::delegated_around(tx, host))).await;
        assert_eq!(found.as_ref(), expected, "{state}");
    }
}
