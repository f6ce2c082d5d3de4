//! Conformance tests for import and export jobs, hidden zones and pool pagination.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{TaskId, ZoneId};
use ordain_domain::page::{NamedSortKey, PlainSortKey, Scope, TaskFilter};
use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::zone::task::{Task, TaskKind, TaskOutcome, TaskStatus};
use ordain_store::StoreError;
use ordain_store::fixtures::{at, first, of, pool, project, set, zone};
use ordain_store::repo::{pools, recordsets, tasks, zones};

use super::Bench;

fn task(kind: TaskKind, owner: &str, micros: i64) -> Task {
    Task {
        id: TaskId::random(),
        kind,
        project_id: Some(project(owner)),
        zone_id: None,
        status: TaskStatus::Pending,
        message: None,
        location: None,
        version: 1,
        created_at: at(micros),
        updated_at: None,
    }
}

/// Jobs are listed by project and kind, filtered and in order.
pub(crate) async fn jobs_are_seen_by_their_project(bench: Bench) {
    let zone = ZoneId::random();
    let (a, b) = (task(TaskKind::Import, "p1", 1), task(TaskKind::Import, "p1", 2));
    let c = Task { zone_id: Some(zone), ..task(TaskKind::Export, "p1", 3) };
    let d = task(TaskKind::Import, "p2", 4);
    for one in [&a, &b, &c, &d] {
        bench.write(|tx| Box::pin(tasks::insert(tx, one, "what"))).await;
    }
    let page = &first(10, PlainSortKey::CreatedAt);
    let find = async |kind, scope: Scope, filter: TaskFilter| {
        let found = bench.read(|tx| Box::pin(tasks::find(tx, kind, &scope, &filter, page))).await;
        assert_eq!(found.total, Some(found.items.len() as u64));
        found.items
    };
    let all = TaskFilter::default;
    assert_eq!(find(TaskKind::Import, of("p1"), all()).await, [a.clone(), b.clone()]);
    assert_eq!(find(TaskKind::Import, Scope::AllProjects, all()).await.len(), 3);
    assert_eq!(find(TaskKind::Import, Scope::Project(None), all()).await, []);
    assert_eq!(
        find(TaskKind::Export, of("p1"), TaskFilter { zone_id: Some(zone), ..all() }).await,
        std::slice::from_ref(&c)
    );
    assert_eq!(find(TaskKind::Export, of("p1"), TaskFilter::nothing()).await, []);
    let pending = TaskFilter { status: Some("PEND*".into()), ..all() };
    assert_eq!(find(TaskKind::Import, of("p2"), pending).await, std::slice::from_ref(&d));
    let get =
        async |kind, id, scope: Scope| bench.read(|tx| Box::pin(tasks::get(tx, kind, id, &scope))).await;
    assert_eq!(get(TaskKind::Import, a.id, of("p1")).await.as_ref(), Some(&a));
    assert!(get(TaskKind::Export, a.id, of("p1")).await.is_none());
    assert!(get(TaskKind::Import, a.id, of("p2")).await.is_none());
    assert!(bench.write(|tx| Box::pin(tasks::delete(tx, a.id))).await);
    assert!(!bench.write(|tx| Box::pin(tasks::delete(tx, a.id))).await);
}

/// A pending job has one lease at a time. Only the latest lease can finish it, and only once.
pub(crate) async fn job_has_one_lease_holder(bench: Bench) {
    let (job, later) = (&task(TaskKind::Import, "p1", 5), &task(TaskKind::Export, "p1", 9));
    for one in [job, later] {
        bench.write(|tx| Box::pin(tasks::insert(tx, one, "what"))).await;
    }
    let free = async |now| bench.read(|tx| Box::pin(tasks::free(tx, at(now), 10))).await;
    assert_eq!(free(4).await, []);
    assert_eq!(free(9).await, [job.id, later.id]);
    let hold =
        async |now, until| bench.write(|tx| Box::pin(tasks::hold(tx, job.id, at(now), at(until)))).await;
    let held = hold(10, 20).await.unwrap();
    assert_eq!((&held.task, held.body.as_str(), held.hold), (job, "what", 1));
    assert!(hold(19, 30).await.is_none());
    assert_eq!(free(19).await, [later.id]);
    // A lease too far in the future means that the clock was set back.
    let minute = 60_000_000;
    assert_eq!(hold(20 + 2 * minute, 30 + 2 * minute).await.unwrap().hold, 2);
    assert_eq!(free(30 + minute).await, [later.id]);
    assert_eq!(free(19).await, [later.id, job.id]);
    assert_eq!(hold(20, 30).await.unwrap().hold, 3);
    let zone = ZoneId::random();
    let outcome = &TaskOutcome {
        status: TaskStatus::Complete,
        message: Some("done".into()),
        zone_id: Some(zone),
        location: None,
    };
    let finish =
        async |number| bench.write(|tx| Box::pin(tasks::finish(tx, job.id, number, outcome, at(25)))).await;
    assert!(finish(2).await.is_none(), "the lease is superseded");
    let done = finish(3).await.unwrap();
    let expected = Task {
        status: TaskStatus::Complete,
        message: Some("done".into()),
        zone_id: Some(zone),
        version: 2,
        updated_at: Some(at(25)),
        ..job.clone()
    };
    assert_eq!(done, expected);
    assert!(finish(3).await.is_none(), "a job finishes once");
    assert!(hold(99, 100).await.is_none());
    assert_eq!(free(99).await, [later.id]);

    let (backlog, other) = (&task(TaskKind::Import, "p1", 10), &task(TaskKind::Import, "p2", 11));
    for one in [backlog, other] {
        bench.write(|tx| Box::pin(tasks::insert(tx, one, ""))).await;
    }
    assert_eq!(free(99).await, [later.id, other.id, backlog.id], "projects take turns");
}

/// A hidden zone is invisible and does not reserve its name until it is revealed. A superseded lease cannot save
/// progress.
pub(crate) async fn hidden_zone_is_revealed_atomically(bench: Bench) {
    let job = &task(TaskKind::Import, "p1", 1);
    bench.write(|tx| Box::pin(tasks::insert(tx, job, "what"))).await;
    let hold = async |now, until| {
        bench.write(|tx| Box::pin(tasks::hold(tx, job.id, at(now), at(until)))).await.unwrap()
    };
    let save_progress = async |number, progress| {
        bench.write(|tx| Box::pin(tasks::save_progress(tx, job.id, number, progress, at(100)))).await
    };
    assert_eq!((hold(10, 20).await.progress, save_progress(1, 7).await), (0, true));
    let second = hold(100, 110).await;
    assert_eq!((second.hold, second.progress), (2, 7));
    assert!(!save_progress(1, 9).await, "the lease is superseded");
    let extend_lease = async |number, until| {
        bench.write(|tx| Box::pin(tasks::extend_lease(tx, job.id, number, at(until)))).await
    };
    assert_eq!((extend_lease(1, 500).await, extend_lease(2, 50).await), (false, true));
    assert_eq!(bench.read(|tx| Box::pin(tasks::free(tx, at(50), 10))).await, [job.id]);
    assert!(save_progress(2, 8).await);

    let (shown, abandoned) = (&zone("one.example."), &zone("two.example."));
    let www = &set(shown, "www.one.example.", RecordType::A, &["192.0.2.1"]);
    let position = bench.read(|tx| Box::pin(super::published_since(tx, 0, 100))).await.len();
    for one in [shown, abandoned] {
        bench.write(|tx| Box::pin(zones::hide(tx, one, at(5)))).await;
    }
    bench.write(|tx| Box::pin(recordsets::insert(tx, www))).await;
    assert_eq!(bench.read(|tx| Box::pin(zones::get_any(tx, shown.id))).await, None);
    assert_eq!(bench.read(|tx| Box::pin(zones::by_name(tx, &shown.name))).await, []);
    assert_eq!(bench.read(|tx| Box::pin(zones::last_serial(tx, &shown.name))).await, None);
    assert_eq!(bench.read(|tx| Box::pin(recordsets::get(tx, shown.id, www.id))).await, None);
    assert_eq!(bench.read(|tx| Box::pin(super::published_since(tx, 0, 100))).await.len(), position);
    let gone = async || {
        bench.read(|tx| Box::pin(zones::purgeable(tx, at(1000), &[Shard::FIRST..=Shard::LAST], 10))).await
    };
    assert_eq!(gone().await, []);
    // The name is still unreserved, so another zone can take it first.
    let other = &zone("one.example.");
    bench.write(|tx| Box::pin(zones::insert(tx, other, at(6)))).await;
    let refused: Result<(), StoreError> =
        bench.store.transact(|tx| Box::pin(zones::reveal(tx, shown, at(7)))).await;
    assert!(refused.unwrap_err().is_unique(zones::NAME_TAKEN));
    bench.write(|tx| Box::pin(zones::mark_gone(tx, other, at(8)))).await;
    bench.write(|tx| Box::pin(zones::reveal(tx, shown, at(9)))).await;
    assert_eq!(bench.read(|tx| Box::pin(zones::get_any(tx, shown.id))).await.as_ref(), Some(shown));
    assert!(bench.read(|tx| Box::pin(recordsets::get(tx, shown.id, www.id))).await.is_some());
    let fed = bench.read(|tx| Box::pin(super::published_since(tx, 0, 100))).await;
    assert!(fed.iter().any(|one| one.id == shown.id && !one.withdrawn));
    let again: Result<(), StoreError> =
        bench.store.transact(|tx| Box::pin(zones::reveal(tx, shown, at(9)))).await;
    assert!(matches!(again, Err(StoreError::Retry { .. })), "{again:?}");
    for one in [shown, abandoned] {
        bench.write(|tx| Box::pin(zones::discard(tx, one.id, at(10)))).await;
    }
    assert!(gone().await.contains(&abandoned.id));
    assert!(
        bench.read(|tx| Box::pin(zones::get_any(tx, shown.id))).await.is_some(),
        "a revealed zone is not discarded"
    );
}

/// Pools are paginated with all their parts.
pub(crate) async fn pools_are_paginated(bench: Bench) {
    let mut all = Vec::new();
    for (text, micros) in [("b", 1), ("c", 2), ("a", 3)] {
        let one = pool(text);
        all.push(bench.write(|tx| Box::pin(pools::put(tx, &one, at(micros)))).await);
    }
    let page = &first(2, NamedSortKey::Name);
    let found = bench.read(|tx| Box::pin(pools::find(tx, None, page))).await;
    assert_eq!((found.items, found.total), (vec![all[2].clone(), all[0].clone()], Some(3)));
    let found = bench.read(|tx| Box::pin(pools::find(tx, Some("c*"), page))).await;
    assert_eq!(found.items, std::slice::from_ref(&all[1]));
    assert!(bench.read(|tx| Box::pin(pools::find(tx, Some("x"), page))).await.items.is_empty());
}
