//! Conformance tests for zones: storage, visibility and filters.

use std::collections::BTreeMap;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::page::{Scope, ZoneFilter, ZoneSortKey};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::status::{Action, Outcome, Progress, Status, Verdict};
use ordain_domain::zone::{SoaTimers, Zone, ZoneKind};
use ordain_store::StoreError;
use ordain_store::fixtures::{at, first, name, of, project, ttl, zone};
use ordain_store::repo::ownership::shares;
use ordain_store::repo::zones;
use uuid::Uuid;

use super::Bench;

async fn insert(bench: &Bench, zones: &[&Zone]) {
    bench
        .write(|tx| {
            Box::pin(async move {
                for zone in zones {
                    zones::insert(tx, zone, at(1)).await?;
                }
                Ok(())
            })
        })
        .await;
}

async fn get(bench: &Bench, id: ZoneId, scope: Scope) -> Option<Zone> {
    let scope = &scope;
    bench.read(|tx| Box::pin(zones::get(tx, id, scope))).await
}

async fn share(bench: &Bench, zone: &Zone, target: &str) {
    let (owner, target) = (&project("p1"), &project(target));
    bench.write(|tx| Box::pin(shares::insert(tx, Uuid::new_v4(), zone.id, owner, target, at(1)))).await;
}

async fn names(bench: &Bench, scope: Scope, filter: ZoneFilter) -> Vec<String> {
    let (scope, filter, page) = (&scope, &filter, &first(100, ZoneSortKey::Name));
    let page = bench.read(|tx| Box::pin(zones::find(tx, scope, filter, page))).await;
    assert_eq!(page.total, Some(page.items.len() as u64));
    page.items.iter().map(|z| z.name.to_string()).collect()
}

fn full() -> Zone {
    Zone {
        project_id: None,
        name: name("Full.Example.ORG."),
        kind: ZoneKind::Secondary,
        email: "host.master@example.org".into(),
        description: Some("with 'quotes' and žluť".into()),
        ttl: ttl(2_147_483_647),
        timers: SoaTimers { refresh: u32::MAX, retry: 1, expire: 2, minimum: 3 },
        serial: Serial::new(u32::MAX),
        progress: Progress {
            action: Action::Update,
            status: Status::Error,
            generation: Generation::new(9),
            published: Generation::new(8),
            propagated: Generation::new(7),
            failed: Generation::new(6),
        },
        attributes: BTreeMap::from([("tier".into(), "gold".into()), ("a".into(), String::new())]),
        masters: vec![HostPort::new("192.0.2.1", 5354), HostPort::new("2001:db8::1", 53)],
        parent_id: Some(ZoneId::random()),
        recordset_count: 12,
        record_count: 34,
        hard_delete: true,
        version: 3,
        updated_at: Some(at(5)),
        transferred_at: Some(at(6)),
        published_at: None,
        ..zone("x.")
    }
}

/// Every field of a zone round-trips.
pub(crate) async fn zone_round_trips(bench: Bench) {
    for one in [full(), zone("plain.example.org.")] {
        insert(&bench, &[&one]).await;
        assert_eq!(get(&bench, one.id, Scope::AllProjects).await.as_ref(), Some(&one));
        assert_eq!(bench.read(|tx| Box::pin(zones::get_any(tx, one.id))).await.as_ref(), Some(&one));
        assert_eq!(bench.write(|tx| Box::pin(zones::lock(tx, one.id))).await, Some(one));
    }
}

/// Zone names are unique per pool, ignoring case.
pub(crate) async fn name_is_unique_per_pool_ignoring_case(bench: Bench) {
    let one = zone("example.org.");
    insert(&bench, &[&one]).await;
    let same = &zone("Example.ORG.");
    let refused = bench.store.transact(|tx| Box::pin(zones::insert(tx, same, at(1)))).await;
    assert!(refused.unwrap_err().is_unique(zones::NAME_TAKEN));
    let elsewhere = Zone { pool_id: PoolId::random(), created_at: at(2), ..zone("Example.ORG.") };
    insert(&bench, &[&elsewhere]).await;
    let found = bench.read(|tx| Box::pin(async { zones::by_name(tx, &name("EXAMPLE.org.")).await })).await;
    assert_eq!(found.iter().map(|z| z.id).collect::<Vec<_>>(), [one.id, elsewhere.id]);
}

/// A zone is visible to its owner, its share targets and all-projects callers. `shared` reflects any share.
pub(crate) async fn zone_visibility_follows_the_scope(bench: Bench) {
    let (one, unowned) = (zone("example.org."), Zone { project_id: None, ..zone("example.net.") });
    insert(&bench, &[&one, &unowned]).await;
    assert_eq!(get(&bench, one.id, of("p1")).await.map(|z| z.shared), Some(false));
    assert!(get(&bench, one.id, of("p2")).await.is_none());
    assert!(get(&bench, one.id, Scope::Project(None)).await.is_none());
    assert!(get(&bench, unowned.id, Scope::Project(None)).await.is_some());
    assert!(get(&bench, unowned.id, of("p1")).await.is_none());
    share(&bench, &one, "p2").await;
    for scope in [of("p1"), of("p2"), Scope::AllProjects] {
        assert_eq!(get(&bench, one.id, scope).await.map(|z| z.shared), Some(true));
    }
    assert!(get(&bench, one.id, of("p3")).await.is_none());
}

/// An update saves all mutable fields and increments the version.
pub(crate) async fn an_update_writes_every_field_and_the_next_version(bench: Bench) {
    let old = zone("example.org.");
    insert(&bench, &[&old]).await;
    let (id, created_at, name) = (old.id, old.created_at, old.name.clone());
    let expected =
        &Zone { id, created_at, name, kind: old.kind, version: 1, published_at: Some(at(7)), ..full() };
    let written = bench
        .write(|tx| {
            Box::pin(async move {
                let mut zone = expected.clone();
                zones::update(tx, &mut zone, at(8)).await?;
                Ok(zone)
            })
        })
        .await;
    assert_eq!(written, Zone { version: 2, updated_at: Some(at(8)), ..expected.clone() });
    assert_eq!(get(&bench, id, Scope::AllProjects).await, Some(written));
}

/// An update fails if the zone changed since it was read.
pub(crate) async fn an_outdated_zone_is_not_written(bench: Bench) {
    let one = &zone("example.org.");
    insert(&bench, &[one]).await;
    bench.write(|tx| Box::pin(async { zones::update(tx, &mut one.clone(), at(2)).await })).await;
    let mut tx = bench.store.begin(ordain_store::Mode::Write).await.unwrap();
    let refused = zones::update(&mut *tx, &mut one.clone(), at(3)).await;
    assert!(refused.unwrap_err().is_retry() && tx.commit().await.is_err());
}

/// A deleted zone is invisible, and its name can be reused.
pub(crate) async fn deleted_zone_releases_its_name(bench: Bench) {
    let mut one = zone("example.org.");
    one.progress = one.progress.deleting();
    insert(&bench, &[&one]).await;
    share(&bench, &one, "p2").await;
    let Verdict::Gone(progress) = one.progress.reported(one.progress.generation, Outcome::Propagated) else {
        unreachable!("a deletion that is confirmed is complete")
    };
    let gone = &Zone { progress, ..one.clone() };
    bench.write(|tx| Box::pin(zones::mark_gone(tx, gone, at(9)))).await;
    for scope in [of("p1"), of("p2"), Scope::AllProjects] {
        assert!(get(&bench, one.id, scope.clone()).await.is_none());
        assert!(names(&bench, scope, ZoneFilter::default()).await.is_empty());
    }
    assert!(bench.write(|tx| Box::pin(zones::lock(tx, one.id))).await.is_none());
    let again = zone("example.org.");
    insert(&bench, &[&again]).await;
    let found = bench.read(|tx| Box::pin(async { zones::by_name(tx, &name("example.org.")).await })).await;
    assert_eq!(found, [again]);
    let refused = bench.store.transact(|tx| Box::pin(zones::mark_gone(tx, gone, at(9)))).await;
    assert!(refused.as_ref().is_err_and(StoreError::is_retry), "{refused:?}");
}

/// Zones are counted per project and per pool.
pub(crate) async fn zones_are_counted_per_project_and_pool(bench: Bench) {
    let other = PoolId::random();
    let (a, b) = (zone("a.example."), Zone { pool_id: other, ..zone("b.example.") });
    let c = Zone { project_id: Some(project("p2")), ..zone("c.example.") };
    insert(&bench, &[&a, &b, &c]).await;
    bench.write(|tx| Box::pin(async { zones::mark_gone(tx, &a, at(2)).await })).await;
    for (owner, count) in [("p1", 1), ("p2", 1), ("p3", 0)] {
        let owner = &project(owner);
        assert_eq!(bench.read(|tx| Box::pin(zones::count_for_project(tx, owner, 100))).await, count);
    }
    assert_eq!(bench.read(|tx| Box::pin(zones::count_in_pool(tx, other))).await, 1);
    assert_eq!(bench.read(|tx| Box::pin(zones::count_in_pool(tx, PoolId::DEFAULT))).await, 1);
    let d = Zone { pool_id: other, ..zone("d.example.") };
    insert(&bench, &[&d]).await;
    let (low, high) = (b.id.min(d.id), b.id.max(d.id));
    for (after, limit, expected) in
        [(None, 9, vec![low, high]), (None, 1, vec![low]), (Some(low), 9, vec![high])]
    {
        assert_eq!(bench.read(|tx| Box::pin(zones::in_pool(tx, other, after, limit))).await, expected);
    }
}

fn filter(set: impl FnOnce(&mut ZoneFilter)) -> ZoneFilter {
    let mut filter = ZoneFilter::default();
    set(&mut filter);
    filter
}

/// Each filter matches its own column. Names and texts ignore case, and `*` is a wildcard.
pub(crate) async fn filters_select(bench: Bench) {
    let a = Zone { description: Some("first".into()), ttl: ttl(300), ..zone("A.example.org.") };
    let b = Zone { kind: ZoneKind::Secondary, email: "b@example.net".into(), ..zone("b.example.org.") };
    let mut c = Zone { kind: ZoneKind::Catalog, ..zone("c.example.net.") };
    (c.progress.status, c.description) = (Status::Active, Some("Über дом Straße".into()));
    insert(&bench, &[&a, &b, &c]).await;
    let text = |text: &str| Some(text.to_owned());
    for (expected, filter) in [
        ("abc", ZoneFilter::default()),
        ("a", filter(|f| f.name = text("a.EXAMPLE.org."))),
        ("ab", filter(|f| f.name = text("*.Example.org."))),
        ("abc", filter(|f| f.name = text("*example*"))),
        ("b", filter(|f| f.name = text("B*"))),
        ("c", filter(|f| f.name = text("c.*net."))),
        ("", filter(|f| f.name = text("example.org."))),
        ("b", filter(|f| f.kind = text("SECONDARY"))),
        ("", filter(|f| f.kind = text("secondary"))),
        ("ab", filter(|f| f.hide_catalogs = true)),
        ("b", filter(|f| f.email = text("b@example.net"))),
        ("c", filter(|f| f.status = text("ACTIVE"))),
        ("b", filter(|f| f.email = text("B@Example.NET"))),
        ("a", filter(|f| f.description = text("fir*"))),
        ("a", filter(|f| f.description = text("FIRST"))),
        ("c", filter(|f| f.description = text("über ДОМ straße"))),
        ("c", filter(|f| f.description = text("*Дом*"))),
        ("", filter(|f| f.description = text("uber*"))),
        ("", filter(|f| f.description = text(""))),
        ("a", filter(|f| f.ttl = text("300"))),
        ("a", filter(|f| f.ttl = text("30*"))),
        ("", filter(|f| f.ttl = text("many"))),
    ] {
        let label = format!("{filter:?}");
        let found = names(&bench, Scope::AllProjects, filter).await;
        let initials: String = found.iter().map(|n| n[..1].to_lowercase()).collect();
        assert_eq!(initials, expected, "{label}");
    }
}

/// LIKE and GLOB metacharacters other than `*` are literal.
pub(crate) async fn only_the_star_is_a_wildcard(bench: Bench) {
    for (at, description) in
        ["50% off", "50x off", "a_b", "axb", "[ab]", "a", "who?", "whom", "back\\slash"].iter().enumerate()
    {
        let zone = Zone { description: Some((*description).into()), ..zone(&format!("{at}.example.")) };
        insert(&bench, &[&zone]).await;
    }
    for (pattern, expected) in [
        ("50%*", "0"),
        ("50% off", "0"),
        ("a_b*", "2"),
        ("*[ab]", "4"),
        ("who?*", "6"),
        ("back\\*", "8"),
        ("50*", "01"),
        ("*", "012345678"),
    ] {
        let found = names(&bench, of("p1"), filter(|f| f.description = Some(pattern.into()))).await;
        let initials: String = found.iter().map(|n| &n[..1]).collect();
        assert_eq!(initials, expected, "{pattern}");
    }
}

/// An oversized filter matches nothing or fails with `StoreError::Argument`, never with another error.
pub(crate) async fn oversized_filters_are_handled(bench: Bench) {
    insert(&bench, &[&zone("a.example.")]).await;
    let (scope, page) = (&of("p1"), &first(100, ZoneSortKey::Name));
    for text in ["a".repeat(60_000), format!("*{}", "a".repeat(60_000)), "*a".repeat(30_000), "a\0".into()] {
        for name in [false, true] {
            let expected = &filter(|f| *(if name { &mut f.name } else { &mut f.email }) = Some(text.clone()));
            let found: Result<_, StoreError> =
                bench.store.read(|tx| Box::pin(zones::find(tx, scope, expected, page))).await;
            match found {
                Ok(found) => assert!(found.items.is_empty(), "{name} {text:.5}"),
                Err(error) => assert!(matches!(error, StoreError::Argument { .. }), "{error}"),
            }
        }
    }
}

/// A zone shared with several projects appears once in each list.
pub(crate) async fn a_shared_zone_is_listed_once(bench: Bench) {
    let (mine, shared) = (Zone { project_id: Some(project("p2")), ..zone("a.example.") }, zone("b.example."));
    insert(&bench, &[&mine, &shared, &zone("c.example.")]).await;
    share(&bench, &shared, "p2").await;
    share(&bench, &shared, "p3").await;
    assert_eq!(names(&bench, of("p2"), ZoneFilter::default()).await, ["a.example.", "b.example."]);
    assert_eq!(names(&bench, of("p3"), ZoneFilter::default()).await, ["b.example."]);
    assert_eq!(names(&bench, of("p1"), ZoneFilter::default()).await, ["b.example.", "c.example."]);
    assert_eq!(names(&bench, Scope::AllProjects, ZoneFilter::default()).await.len(), 3);
}
