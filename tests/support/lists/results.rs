//! Every way of reading a list gives the page and total that filtering and sorting in memory gives.

use ordain_domain::ids::ProjectId;
use ordain_domain::page::{
    Direction, PageRequest, RecordsetFilter, RecordsetSortKey, Scope, ZoneFilter, ZoneSortKey,
};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::fixtures::of;
use ordain_store::repo::recordsets::{self, Within};
use ordain_store::repo::zones;
use uuid::Uuid;

use super::super::engine::Database;
use super::sample::Sample;

const LIMIT: usize = 12;

/// A row of a list: its sort key as a number or as text, its id, and whether it matches the filter.
type Entry = (i64, String, Uuid, bool);

fn matches(pattern: Option<&String>, text: &str) -> bool {
    fn from(pattern: &str, text: &str) -> bool {
        let Some((literal, rest)) = pattern.split_once('*') else { return pattern == text };
        let tail = text.strip_prefix(literal);
        tail.is_some_and(|tail| {
            (0..=tail.len()).any(|at| tail.get(at..).is_some_and(|tail| from(rest, tail)))
        })
    }
    pattern.is_none_or(|pattern| from(&pattern.to_ascii_lowercase(), &text.to_ascii_lowercase()))
}

/// Requests from the start and after markers all along the list, with the ids that each must return.
fn pages<K: Copy>(mut all: Vec<Entry>, sort_key: K, markers: usize) -> Vec<(PageRequest<K>, Vec<Uuid>)> {
    all.sort_unstable();
    let mut pages = Vec::new();
    for direction in [Direction::Ascending, Direction::Descending] {
        let along = (1..=markers).map(|part| (all.len() * part / markers).saturating_sub(LIMIT / 2));
        for start in std::iter::once(0).chain(along) {
            let marker = start.checked_sub(1).map(|at| all[at].2);
            let ids = all[start..].iter().filter(|entry| entry.3).map(|entry| entry.2).take(LIMIT).collect();
            pages.push((PageRequest { limit: LIMIT as u64, marker, sort_key, direction }, ids));
        }
        all.reverse();
    }
    pages
}

/// All keys with many markers for the first filter, which is empty. Two keys in turn for the others.
fn keys_for<K: Copy>(keys: [K; 8], filter: usize) -> (Vec<K>, usize) {
    if filter == 0 { (keys.into(), 5) } else { (vec![keys[filter % 8], keys[(filter * 3 + 1) % 8]], 2) }
}

fn fields(text: &str) -> impl Fn(&str) -> Option<String> {
    move |name| text.split('&').find_map(|pair| pair.strip_prefix(name)?.strip_prefix('=').map(str::to_owned))
}

fn zone_entry(zone: &Zone, key: ZoneSortKey, filter: &ZoneFilter) -> Entry {
    let name = zone.name.key();
    let (number, text) = match key {
        ZoneSortKey::CreatedAt => (zone.created_at.micros(), ""),
        ZoneSortKey::Id => (0, ""),
        ZoneSortKey::UpdatedAt => (zone.updated_at.map_or(-1, Timestamp::micros), ""),
        ZoneSortKey::Name => (0, name.as_str()),
        ZoneSortKey::TenantId => (0, zone.project_id.as_ref().map_or("", ProjectId::as_str)),
        ZoneSortKey::Serial => (zone.serial.number().into(), ""),
        ZoneSortKey::Ttl => (zone.ttl.seconds().into(), ""),
        ZoneSortKey::Status => (0, zone.progress.status.as_str()),
    };
    let is_match = matches(filter.name.as_ref(), &name)
        && matches(filter.kind.as_ref(), zone.kind.as_str())
        && matches(filter.status.as_ref(), zone.progress.status.as_str())
        && matches(filter.ttl.as_ref(), &zone.ttl.seconds().to_string())
        && !(filter.hide_catalogs && zone.kind == ZoneKind::Catalog);
    (number, text.to_owned(), zone.id.uuid(), is_match)
}

#[tokio::test]
async fn zone_lists_equal_a_plain_filter_and_sort() {
    use ZoneSortKey::{CreatedAt, Id, Name, Serial, Status, TenantId, Ttl, UpdatedAt};
    let database = Database::migrated().await;
    let sample = Sample::write(&database.store).await;
    let filters = [
        "",
        "hide=",
        "name=z14.example.",
        "name=z2*",
        "name=z*",
        "name=*.test.",
        "name=*7*",
        "type=PRIMARY",
        "type=SECONDARY",
        "type=CATALOG",
        "type=CATALOG&hide=",
        "type=*ARY",
        "status=ACTIVE&hide=",
        "status=ACTIVE&type=SECONDARY",
        "status=PENDING",
        "status=ERROR&name=z*",
        "ttl=60",
        "ttl=3600",
    ];
    for scope in &[Scope::AllProjects, of("p1"), of("p2"), of(""), Scope::Project(None)] {
        let is_shared = |zone: &Zone| sample.shares.iter().any(|(id, to)| *id == zone.id && of(to) == *scope);
        let visible: Vec<_> =
            sample.zones.iter().filter(|zone| zones::is_own(zone, scope) || is_shared(zone)).collect();
        for (at, text) in filters.into_iter().enumerate() {
            let field = fields(text);
            let filter = &ZoneFilter {
                name: field("name"),
                kind: field("type"),
                status: field("status"),
                ttl: field("ttl"),
                hide_catalogs: field("hide").is_some(),
                ..ZoneFilter::default()
            };
            let (keys, markers) =
                keys_for([CreatedAt, Id, UpdatedAt, Name, TenantId, Serial, Ttl, Status], at);
            for key in keys {
                let all: Vec<_> = visible.iter().map(|zone| zone_entry(zone, key, filter)).collect();
                let total = all.iter().filter(|entry| entry.3).count() as u64;
                for (page, ids) in &pages(all, key, markers) {
                    let what = format!("{scope:?} {text} {page:?}");
                    let found =
                        database.store.read(|tx| Box::pin(zones::find(tx, scope, filter, page))).await;
                    let found = found.unwrap_or_else(|error| panic!("{what}: {error}"));
                    let listed: Vec<_> = found.items.iter().map(|zone| zone.id.uuid()).collect();
                    assert_eq!((&listed, found.total), (ids, Some(total)), "{what}");
                }
            }
        }
    }
}

fn set_entry(set: &Recordset, key: RecordsetSortKey, filter: &RecordsetFilter) -> Entry {
    let (number, text) = match key {
        RecordsetSortKey::CreatedAt => (set.created_at.micros(), String::new()),
        RecordsetSortKey::Id => (0, String::new()),
        RecordsetSortKey::UpdatedAt => (set.updated_at.map_or(-1, Timestamp::micros), String::new()),
        RecordsetSortKey::ZoneId => (0, set.zone_id.to_string()),
        RecordsetSortKey::TenantId => (0, set.project_id.as_ref().map_or("", ProjectId::as_str).to_owned()),
        RecordsetSortKey::Name => (0, set.name.key()),
        RecordsetSortKey::Type => (0, set.kind.to_string()),
        RecordsetSortKey::Ttl => (set.ttl.map_or(-1, |ttl| ttl.seconds().into()), String::new()),
    };
    let is_match = matches(filter.name.as_ref(), &set.name.key())
        && matches(filter.kind.as_ref(), &set.kind.to_string())
        && matches(filter.status.as_ref(), set.status.as_str())
        && matches(filter.ttl.as_ref(), &set.ttl.map(|ttl| ttl.seconds().to_string()).unwrap_or_default())
        && filter.zone_id.is_none_or(|zone| zone == set.zone_id)
        && (filter.data.is_none() || set.records.iter().any(|record| matches(filter.data.as_ref(), record)));
    (number, text, set.id.uuid(), is_match)
}

#[tokio::test]
async fn recordset_lists_equal_a_plain_filter_and_sort() {
    use RecordsetSortKey::{CreatedAt, Id, Name, TenantId, Ttl, Type, UpdatedAt, ZoneId};
    let database = Database::migrated().await;
    let sample = Sample::write(&database.store).await;
    let (large, long) = (&sample.zones[0], format!("data=\"{} 31\"", "é".repeat(120)));
    let filters = [
        "",
        "name=host-30.z0.example.",
        "name=host-1*",
        "name=host*",
        "zone=",
        "zone=&type=MX",
        "type=A",
        "type=MX",
        "type=*A",
        "ttl=5",
        "status=ACTIVE",
        "status=ACTIVE&type=A",
        "status=PENDING",
        "status=ERROR",
        "data=10.0.0.37",
        "data=10.0.1*",
        "data=192.0.2.1",
        "data=*.2.1*",
        "data=10 mail*",
        "data=10 MAIL1.Example.",
        "data=ns1.ex*",
        "data=NS1.*",
        "data=*MAIL2*",
        "data=Ns1.EXAMPLE. A.example. 3*",
        "data=ns1.example. a.example. 62 1 2 3 4",
        "data=ns1.example. a.example. 3*",
        "data=\"a\\\\u0000\"",
        "data=*q\\\"x*",
        &long,
    ];
    let scopes = [Scope::AllProjects, of("p1"), of("p2"), Scope::Project(None)];
    for within in scopes.iter().map(Within::Owned).chain([Within::Zone(large)]) {
        let is_visible = |set: &&Recordset| match within {
            Within::Zone(zone) => set.zone_id == zone.id,
            Within::Owned(Scope::AllProjects) => true,
            Within::Owned(Scope::Project(project)) => set.project_id == *project,
        };
        let visible: Vec<_> = sample.sets.iter().filter(is_visible).collect();
        for (at, text) in filters.into_iter().enumerate() {
            let field = fields(text);
            let filter = &RecordsetFilter {
                name: field("name"),
                kind: field("type"),
                status: field("status"),
                ttl: field("ttl"),
                data: field("data"),
                zone_id: field("zone").map(|_| large.id),
                description: None,
            };
            let keys = [CreatedAt, Id, UpdatedAt, ZoneId, TenantId, Name, Type, Ttl];
            let (keys, markers) = keys_for(keys, if text == "zone=" { 0 } else { at });
            for key in keys {
                let all: Vec<_> = visible.iter().map(|set| set_entry(set, key, filter)).collect();
                let total = all.iter().filter(|entry| entry.3).count() as u64;
                assert!(total > 0 || visible.len() < 1000, "{text} matches nothing");
                for (page, ids) in &pages(all, key, markers) {
                    let what = format!("{} rows, {text} {page:?}", visible.len());
                    let found =
                        database.store.read(|tx| Box::pin(recordsets::find(tx, within, filter, page)));
                    let found = found.await.unwrap_or_else(|error| panic!("{what}: {error}"));
                    let listed: Vec<_> = found.items.iter().map(|set| set.id.uuid()).collect();
                    assert_eq!((&listed, found.total), (ids, Some(total)), "{what}");
                }
            }
        }
    }
}
