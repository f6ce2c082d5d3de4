//! Conformance tests for recordsets: storage, derived status and filters.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{FloatingIpId, RecordsetId, ZoneId};
use ordain_domain::page::{Page, PageRequest, RecordsetFilter, RecordsetSortKey, Scope};
use ordain_domain::zone::Zone;
use ordain_domain::zone::floating_ip::FloatingIp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::{Action, Status};
use ordain_store::StoreError;
use ordain_store::fixtures::{at, first, name, of, project, rrset, set, ttl, zone};
use ordain_store::repo::recordsets::{Generated, RecordsetKey, Within, managed};
use ordain_store::repo::{recordsets, zones};

use super::Bench;
use super::shorthands;

async fn insert(bench: &Bench, zone: &Zone, sets: &[Recordset]) {
    let zone = &Zone { recordset_count: sets.len() as u64, ..zone.clone() };
    bench
        .write(|tx| {
            Box::pin(async move {
                if zones::get_any(tx, zone.id).await?.is_none() {
                    zones::insert(tx, zone, at(1)).await?;
                }
                recordsets::insert_many(tx, sets).await
            })
        })
        .await;
}

async fn owned(bench: &Bench, scope: Scope, filter: RecordsetFilter) -> Vec<Recordset> {
    let (within, filter, page) = (Within::Owned(&scope), &filter, &first(1000, RecordsetSortKey::Name));
    let page = bench.read(|tx| Box::pin(recordsets::find(tx, within, filter, page))).await;
    assert_eq!(page.total, Some(page.items.len() as u64));
    page.items
}

async fn all_of(bench: &Bench, zone: ZoneId, filter: RecordsetFilter) -> Vec<Recordset> {
    let page = page_of(bench, zone, &filter, &first(1000, RecordsetSortKey::Name)).await;
    assert_eq!(page.total, Some(page.items.len() as u64));
    page.items
}

async fn page_of(
    bench: &Bench,
    zone: ZoneId,
    filter: &RecordsetFilter,
    page: &PageRequest<RecordsetSortKey>,
) -> Page<Recordset> {
    bench
        .read(|tx| {
            Box::pin(async move {
                let zone = zones::get_any(tx, zone).await?.unwrap();
                let found = recordsets::find(tx, Within::Zone(&zone), filter, page).await?;
                let in_zone =
                    recordsets::find_in_zone(tx, zone.id, &Scope::AllProjects, filter, page).await?;
                assert_eq!(in_zone.as_ref(), Some(&found));
                Ok(found)
            })
        })
        .await
}

fn initials(sets: &[Recordset]) -> String {
    sets.iter().map(|r| &r.name.as_str()[..1]).collect()
}

/// Every field of a recordset round-trips, and the zone name is filled in.
pub(crate) async fn recordset_round_trips(bench: Bench) {
    let zone = zone("Example.org.");
    let full = Recordset {
        ttl: Some(ttl(0)),
        description: Some("'quoted'".into()),
        managed: true,
        version: 4,
        project_id: Some(project("p2")),
        updated_at: Some(at(5)),
        ..set(&zone, "WWW.example.org.", RecordType::Txt, &["\"a \\\" b\"", "\"žluť\"", ""])
    };
    let bare = set(&zone, "bare.example.org.", RecordType::Other(65280), &[]);
    insert(&bench, &zone, &[full.clone(), bare.clone()]).await;
    for one in [full, bare] {
        assert_eq!(
            bench.read(|tx| Box::pin(recordsets::get(tx, zone.id, one.id))).await.as_ref(),
            Some(&one)
        );
        let named = bench
            .read(|tx| {
                Box::pin(async {
                    recordsets::by_name_type(tx, zone.id, &name(&one.name.key()), one.kind).await
                })
            })
            .await;
        assert_eq!(named, Some(one.clone()));
        let ids = &[one.id];
        assert_eq!(bench.read(|tx| Box::pin(recordsets::locate(tx, ids))).await[0].set, one);
        assert!(bench.read(|tx| Box::pin(recordsets::get(tx, ZoneId::random(), one.id))).await.is_none());
        assert!(bench.write(|tx| Box::pin(recordsets::delete(tx, one.id))).await);
        assert!(!bench.write(|tx| Box::pin(recordsets::delete(tx, one.id))).await);
        assert!(bench.read(|tx| Box::pin(recordsets::get(tx, zone.id, one.id))).await.is_none());
    }
}

/// Name and type are unique within a zone, ignoring case.
pub(crate) async fn name_and_type_are_unique_per_zone(bench: Bench) {
    let zone = zone("example.org.");
    let one = set(&zone, "www.example.org.", RecordType::A, &["192.0.2.1"]);
    let other_type = set(&zone, "www.example.org.", RecordType::Aaaa, &["2001:db8::1"]);
    insert(&bench, &zone, &[one, other_type]).await;
    let same = &set(&zone, "WWW.example.org.", RecordType::A, &["192.0.2.2"]);
    let refused = bench.store.transact(|tx| Box::pin(recordsets::insert(tx, same))).await;
    assert!(refused.unwrap_err().is_unique(recordsets::TAKEN));
}

/// Status and action are derived from the zone's progress, and the status filter agrees with them.
pub(crate) async fn status_follows_the_zone(bench: Bench) {
    let mut zone = zone("example.org.");
    zone.progress.generation = Generation::new(9);
    zone.progress.published = Generation::new(8);
    zone.progress.propagated = Generation::new(3);
    zone.progress.failed = Generation::new(5);
    let sets: Vec<_> = (1..=9)
        .map(|n| Recordset {
            generation: Generation::new(n),
            change: Action::Update,
            ..set(&zone, &format!("{n}.example.org."), RecordType::A, &["192.0.2.1"])
        })
        .chain([Recordset {
            generation: Generation::new(9),
            ..set(&zone, "0.example.org.", RecordType::A, &[])
        }])
        .collect();
    insert(&bench, &zone, &sets).await;
    for (status, action, expected) in [
        (Status::Active, Action::None, "0123"),
        (Status::Error, Action::Update, "45"),
        (Status::Pending, Action::Update, "6789"),
    ] {
        let filter = RecordsetFilter { status: Some(status.as_str().into()), ..RecordsetFilter::default() };
        let found = all_of(&bench, zone.id, filter).await;
        assert_eq!(initials(&found), expected);
        assert!(found.iter().all(|r| (r.status, r.action) == (status, action)));
    }
}

/// Each filter matches its own column.
pub(crate) async fn filters_select_sets(bench: Bench) {
    let zone = zone("example.org.");
    let a = Recordset { ttl: Some(ttl(60)), ..set(&zone, "A.example.org.", RecordType::A, &["192.0.2.1"]) };
    let b = Recordset {
        description: Some("50% [off]".into()),
        ..set(&zone, "b.example.org.", RecordType::Txt, &["\"x_y\""])
    };
    let c = set(&zone, "c.sub.example.org.", RecordType::A, &["192.0.2.9"]);
    insert(&bench, &zone, &[a, b, c]).await;
    let filter = |set: &dyn Fn(&mut RecordsetFilter)| {
        let mut filter = RecordsetFilter::default();
        set(&mut filter);
        filter
    };
    let text = |text: &str| Some(text.to_owned());
    for (expected, filter) in [
        ("abc", filter(&|_| ())),
        ("a", filter(&|f| f.name = text("a.EXAMPLE.org."))),
        ("c", filter(&|f| f.name = text("*.SUB.*"))),
        ("abc", filter(&|f| f.name = text("*.example.org."))),
        ("ac", filter(&|f| f.kind = text("A"))),
        ("ac", filter(&|f| f.kind = text("A*"))),
        ("a", filter(&|f| f.ttl = text("60"))),
        ("", filter(&|f| f.ttl = text("3600"))),
        ("b", filter(&|f| f.description = text("50% [off]"))),
        ("b", filter(&|f| f.description = text("50% [o*"))),
        ("", filter(&|f| f.description = text("50_ *"))),
        ("a", filter(&|f| f.data = text("192.0.2.1"))),
        ("ac", filter(&|f| f.data = text("192.0.2.*"))),
        ("b", filter(&|f| f.data = text("\"x_y\""))),
        ("", filter(&|f| f.data = text("\"x?y\"*"))),
        ("abc", filter(&|f| f.zone_id = Some(zone.id))),
        ("", filter(&|f| f.zone_id = Some(ZoneId::random()))),
    ] {
        let label = format!("{filter:?}");
        let mut found = all_of(&bench, zone.id, filter.clone()).await;
        assert_eq!(initials(&found).to_lowercase(), expected, "{label}");
        found.sort_by_key(|r| r.id);
        let mut owned = owned(&bench, of("p1"), filter).await;
        owned.sort_by_key(|r| r.id);
        assert_eq!(found, owned, "{label}");
    }
}

/// A recordset with several matching records is listed once.
pub(crate) async fn data_is_found_once_per_set(bench: Bench) {
    let zone = zone("example.org.");
    let one = set(&zone, "www.example.org.", RecordType::A, &["192.0.2.1", "192.0.2.2", "198.51.100.1"]);
    insert(&bench, &zone, std::slice::from_ref(&one)).await;
    for (data, count) in [("192.0.2.*", 1), ("*.1", 1), ("192.0.2.2", 1), ("192.0.2.3", 0)] {
        let filter = RecordsetFilter { data: Some(data.into()), ..RecordsetFilter::default() };
        assert_eq!(all_of(&bench, zone.id, filter).await.len(), count, "{data}");
    }
}

/// A project's list contains its recordsets in all zones, except deleted zones.
pub(crate) async fn owners_list_their_sets(bench: Bench) {
    let (mine, gone) = (zone("a.example."), zone("b.example."));
    let own = set(&mine, "a.a.example.", RecordType::A, &["192.0.2.1"]);
    let foreign =
        Recordset { project_id: Some(project("p2")), ..set(&mine, "f.a.example.", RecordType::A, &[]) };
    let unowned = Recordset { project_id: None, ..set(&mine, "n.a.example.", RecordType::A, &[]) };
    insert(&bench, &mine, &[own, foreign, unowned]).await;
    insert(&bench, &gone, &[set(&gone, "g.b.example.", RecordType::A, &[])]).await;
    bench.write(|tx| Box::pin(async { zones::mark_gone(tx, &gone, at(2)).await })).await;
    for (scope, expected) in
        [(of("p1"), "a"), (of("p2"), "f"), (Scope::Project(None), "n"), (Scope::AllProjects, "afn")]
    {
        assert_eq!(initials(&owned(&bench, scope, RecordsetFilter::default()).await), expected);
    }
    let (zone, p2) = (mine.id, &project("p2"));
    assert_eq!(bench.read(|tx| Box::pin(recordsets::count_of_project(tx, zone, p2))).await, 1);
}

/// A recordset is found once by id, with its zone's owner, unless the zone is deleted.
pub(crate) async fn sets_are_located(bench: Bench) {
    let zone = zone("example.org.");
    let set =
        Recordset { project_id: Some(project("p2")), ..set(&zone, "a.example.org.", RecordType::A, &[]) };
    insert(&bench, &zone, std::slice::from_ref(&set)).await;
    let ids = &[set.id, RecordsetId::random(), set.id];
    let expected = recordsets::Located { zone_owner: Some(project("p1")), zone_kind: zone.kind, set };
    assert_eq!(bench.read(|tx| Box::pin(recordsets::locate(tx, ids))).await, [expected]);
    bench.write(|tx| Box::pin(async { zones::mark_gone(tx, &zone, at(2)).await })).await;
    assert_eq!(bench.read(|tx| Box::pin(recordsets::locate(tx, ids))).await, []);
}

/// An update saves all mutable fields, and fails if the row changed since it was read.
pub(crate) async fn an_outdated_set_is_not_written(bench: Bench) {
    let zone = zone("example.org.");
    let one = &set(&zone, "a.example.org.", RecordType::A, &["192.0.2.1"]);
    insert(&bench, &zone, std::slice::from_ref(one)).await;
    let changed = &Recordset {
        project_id: Some(project("p2")),
        ttl: Some(ttl(5)),
        description: Some("new".into()),
        records: vec!["192.0.2.2".into()],
        managed: true,
        generation: Generation::new(2),
        change: Action::Update,
        action: Action::Update,
        ..one.clone()
    };
    let write = || bench.store.begin(ordain_store::Mode::Write);
    let mut tx = write().await.unwrap();
    recordsets::update(&mut *tx, &mut changed.clone(), at(7)).await.unwrap();
    tx.commit().await.unwrap();
    let found = bench.read(|tx| Box::pin(recordsets::get(tx, zone.id, one.id))).await;
    assert_eq!(found, Some(Recordset { version: 2, updated_at: Some(at(7)), ..changed.clone() }));
    let mut tx = write().await.unwrap();
    let refused = match recordsets::update(&mut *tx, &mut one.clone(), at(8)).await {
        Ok(()) => tx.commit().await,
        refused => refused,
    };
    assert!(refused.as_ref().is_err_and(StoreError::is_retry), "{refused:?}");
}

/// The types at a name are found regardless of case.
pub(crate) async fn types_at_a_name(bench: Bench) {
    let zone = zone("example.org.");
    let kinds = [RecordType::Txt, RecordType::A, RecordType::Other(65280)];
    let mut sets = kinds.map(|kind| set(&zone, "www.example.org.", kind, &[])).to_vec();
    sets.push(set(&zone, "x.example.org.", RecordType::Cname, &[]));
    insert(&bench, &zone, &sets).await;
    let at_name = bench
        .read(|tx| Box::pin(async { recordsets::kinds_at(tx, zone.id, &name("WWW.example.org.")).await }))
        .await;
    assert_eq!(at_name, [RecordType::A, RecordType::Txt, RecordType::Other(65280)]);
}

/// Iterating over a zone returns each recordset once, for any page size.
pub(crate) async fn paging_through_a_zone_returns_every_recordset(bench: Bench) {
    let (zone, other) = (&zone("example.org."), &zone("example.net."));
    let sets: Vec<_> = (0..10)
        .flat_map(|n| {
            [RecordType::A, RecordType::Txt].map(|kind| set(zone, &format!("N{n}.example.org."), kind, &[]))
        })
        .collect();
    insert(&bench, zone, &sets).await;
    insert(&bench, other, &[set(other, "n1.example.net.", RecordType::A, &[])]).await;
    for limit in [1, 3, 20, 100] {
        let (mut last, mut seen): (Option<RecordsetKey>, Vec<Recordset>) = (None, Vec::new());
        loop {
            let after = last.as_ref();
            let page = bench.read(|tx| Box::pin(recordsets::page_after(tx, zone, after, limit))).await;
            let Some(end) = page.last() else { break };
            last = Some(end.into());
            seen.extend(page);
        }
        assert_eq!(seen, sets);
    }
}

/// Generated recordsets are written only if they differ, and always to the same row.
pub(crate) async fn generated_sets_stay_the_same_row(bench: Bench) {
    let mut zone = zone("example.org.");
    insert(&bench, &zone, &[]).await;
    zone.progress.propagated = Generation::FIRST;
    let zone = &zone;
    let ns = || RecordsetFilter { kind: Some("NS".into()), ..RecordsetFilter::default() };
    let generate = async |records: &'static [&'static str], generation: u64| {
        let generation = Generation::new(generation);
        let records: Vec<String> = records.iter().map(ToString::to_string).collect();
        let records = &records;
        bench
            .write(|tx| {
                let records = records.clone();
                Box::pin(shorthands::set_generated(tx, zone, RecordType::Ns, records, generation, at(3)))
            })
            .await
    };
    let Generated { line, is_new, released } = generate(&["ns1.example."], 1).await.unwrap();
    assert_eq!((is_new, released), (true, 0));
    assert_eq!((line.before, line.after), (None, rrset(None, &["ns1.example."])));
    assert_eq!(generate(&["ns1.example."], 2).await, None);
    let Generated { line, is_new, released } = generate(&["ns2.example."], 3).await.unwrap();
    assert_eq!((is_new, released), (false, 0));
    assert_eq!((line.before, line.after), (rrset(None, &["ns1.example."]), rrset(None, &["ns2.example."])));
    assert_eq!(
        (line.generation, line.name, line.kind),
        (Generation::new(3), zone.name.clone(), RecordType::Ns)
    );
    let found = all_of(&bench, zone.id, ns()).await;
    assert_eq!(found.len(), 1);
    assert_eq!((found[0].managed, found[0].version, found[0].change), (true, 2, Action::Update));
    assert_eq!((found[0].records.as_slice(), found[0].ttl), (["ns2.example.".to_owned()].as_slice(), None));

    let client = Recordset { managed: false, ttl: Some(ttl(60)), ..found[0].clone() };
    let client = &client;
    bench.write(|tx| Box::pin(async { recordsets::update(tx, &mut client.clone(), at(4)).await })).await;
    let Generated { line, is_new, released } = generate(&["ns2.example."], 4).await.unwrap();
    assert_eq!((is_new, released), (false, 1));
    assert_eq!(line.before, rrset(Some(ttl(60)), &["ns2.example."]));
    let found = all_of(&bench, zone.id, ns()).await;
    assert_eq!((found[0].managed, found[0].ttl, found.len()), (true, None, 1));
}

/// A bulk insert of 30 000 recordsets is atomic.
pub(crate) async fn many_sets_are_written_at_once(bench: Bench) {
    let zone = zone("example.org.");
    let mut sets: Vec<_> = (0..30_000)
        .map(|n| set(&zone, &format!("w{n}.example.org."), RecordType::A, &["192.0.2.1", "192.0.2.2"]))
        .collect();
    insert(&bench, &zone, &sets).await;
    let filter = &RecordsetFilter { kind: Some("A".into()), ..RecordsetFilter::default() };
    let page = &first(2, RecordsetSortKey::CreatedAt);
    let found = page_of(&bench, zone.id, filter, page).await;
    assert_eq!((found.total, found.items.len()), (Some(30_000), 2));
    assert_eq!(bench.write(|tx| Box::pin(recordsets::delete_all(tx, zone.id))).await, 30_000);
    sets.push(Recordset { id: RecordsetId::random(), ..sets[0].clone() });
    let sets = &sets;
    let refused = bench.store.transact(|tx| Box::pin(recordsets::insert_many(tx, sets))).await;
    assert!(refused.unwrap_err().is_unique(recordsets::TAKEN));
    assert_eq!(page_of(&bench, zone.id, filter, page).await.total, Some(0));
}

/// A floating IP's PTR recordset is found by name and by project until it is deleted.
pub(crate) async fn ptr_belongs_to_one_floating_ip(bench: Bench) {
    let zone = zone("113.0.203.in-addr.arpa.");
    let named = |last: u8| {
        let set =
            set(&zone, &format!("{last}.113.0.203.in-addr.arpa."), RecordType::Ptr, &["www.example.org."]);
        Recordset { managed: true, ..set }
    };
    let sets = [named(1), named(2), named(3)];
    insert(&bench, &zone, &sets).await;
    let ip = |last: u8| FloatingIp {
        region: "R1".into(),
        id: FloatingIpId::random(),
        address: std::net::IpAddr::from([203, 0, 113, last]).into(),
    };
    let (ips, projects) = ([ip(1), ip(2)], [project("p1"), project("p2")]);
    for ((set, ip), project) in sets.iter().zip(&ips).zip(&projects) {
        bench.write(|tx| Box::pin(managed::assign(tx, set, project, ip, at(1)))).await;
    }
    let names: Vec<_> = sets.iter().map(|set| set.name.clone()).collect();
    let mut found = bench.read(|tx| Box::pin(managed::at(tx, &names))).await;
    found.sort_by_key(|made| made.set.name.key());
    assert_eq!(found.len(), 2, "an unassigned recordset has no floating IP");
    assert!(found[0].is_of(&projects[0], &ips[0]) && found[1].is_of(&projects[1], &ips[1]));
    assert!(!found[0].is_of(&projects[1], &ips[0]) && !found[0].is_of(&projects[0], &ips[1]));
    assert_eq!((&found[0].set, found[0].zone_ttl), (&sets[0], zone.ttl));
    let of = async |project| bench.read(|tx| Box::pin(managed::of(tx, project))).await;
    assert_eq!(of(&projects[0]).await, found[..1]);
    // The link can be reassigned, and is deleted with its recordset.
    bench.write(|tx| Box::pin(managed::assign(tx, &sets[0], &projects[1], &ips[1], at(2)))).await;
    assert_eq!((of(&projects[0]).await.len(), of(&projects[1]).await.len()), (0, 2));
    bench.write(|tx| Box::pin(recordsets::delete(tx, sets[0].id))).await;
    assert_eq!(of(&projects[1]).await, found[1..]);
    // A copy of the link leaves the original in place.
    bench.write(|tx| Box::pin(managed::copy_links(tx, sets[1].id, sets[2].id))).await;
    let linked = of(&projects[1]).await;
    assert_eq!(linked.len(), 2);
    assert!(linked.iter().all(|made| made.is_of(&projects[1], &ips[1])));
    assert!(linked.iter().any(|made| made.set == sets[2]));
}
