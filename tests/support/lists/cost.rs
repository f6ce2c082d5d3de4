//! The work of an indexed page does not grow with the number of zones or recordsets. Work is what the engine counts
//! for the statements of a list, not time.

use std::borrow::Cow;

use futures::future::BoxFuture;
use ordain_domain::page::{
    Direction, PageRequest, RecordsetFilter, RecordsetSortKey, Scope, ZoneFilter, ZoneSortKey,
};
use ordain_domain::service::periodic::shard::Shard;
use ordain_store::fixtures::{at, of};
use ordain_store::repo::recordsets::{self, Within};
use ordain_store::repo::zones;
use ordain_store::{Dialect, Mode, Row, Store, StoreError, Tx, Value, Vault};
use uuid::Uuid;

use super::super::engine::Database;
use crate::support::filled;

/// More zones than a list reads to choose an index.
const ZONES: u32 = 1200;

type Statement = (Cow<'static, str>, Vec<Value>);
type Done<'a, T> = BoxFuture<'a, Result<T, StoreError>>;

/// Passes a reader's statements on and keeps a copy.
struct Recorder(Box<dyn Tx>, Vec<Statement>);

impl Tx for Recorder {
    fn dialect(&self) -> Dialect {
        self.0.dialect()
    }

    fn entrust(&mut self, vault: Vault) {
        self.0.entrust(vault);
    }

    fn vault(&self) -> &Vault {
        self.0.vault()
    }

    fn query(&mut self, sql: Cow<'static, str>, args: Vec<Value>) -> Done<'_, Vec<Row>> {
        self.1.push((sql.clone(), args.clone()));
        self.0.query(sql, args)
    }

    fn execute(&mut self, sql: Cow<'static, str>, args: Vec<Value>) -> Done<'_, u64> {
        self.1.push((sql.clone(), args.clone()));
        self.0.execute(sql, args)
    }

    fn query_all(&mut self, queries: Vec<Statement>) -> Done<'_, Vec<Vec<Row>>> {
        self.1.extend(queries.clone());
        self.0.query_all(queries)
    }

    fn insert_all(
        &mut self,
        table: &'static str,
        of: &'static [&'static str],
        rows: Vec<Vec<Value>>,
    ) -> Done<'_, ()> {
        self.0.insert_all(table, of, rows)
    }

    fn doomed(&self) -> Option<&StoreError> {
        self.0.doomed()
    }

    fn doom(&mut self, why: StoreError) {
        self.0.doom(why);
    }

    fn commit(self: Box<Self>) -> Done<'static, ()> {
        self.0.commit()
    }

    fn rollback(self: Box<Self>) -> BoxFuture<'static, ()> {
        self.0.rollback()
    }
}

#[derive(Debug)]
enum List {
    Zones(Scope, ZoneFilter, ZoneSortKey),
    Recordsets(Scope, RecordsetFilter, RecordsetSortKey),
    InLargeZone(RecordsetFilter, RecordsetSortKey),
}

impl List {
    /// Reads a page and returns the id of its last row.
    async fn read(
        &self,
        tx: &mut dyn Tx,
        large: u32,
        direction: Direction,
        marker: Option<Uuid>,
    ) -> Option<Uuid> {
        let limit = 20;
        let page = |sort_key| PageRequest { limit, marker, sort_key, direction };
        let sets = match self {
            &Self::Zones(ref scope, ref filter, sort_key) => {
                let page = PageRequest { limit, marker, sort_key, direction };
                return zones::find(tx, scope, filter, &page)
                    .await
                    .unwrap()
                    .items
                    .pop()
                    .map(|zone| zone.id.uuid());
            }
            Self::Recordsets(scope, filter, key) => {
                recordsets::find(tx, Within::Owned(scope), filter, &page(*key)).await.unwrap()
            }
            Self::InLargeZone(filter, key) => {
                let (zone, page) = (filled::zone_id(large), page(*key));
                recordsets::find_in_zone(tx, zone, &Scope::AllProjects, filter, &page).await.unwrap().unwrap()
            }
        };
        sets.items.last().map(|set| set.id.uuid())
    }
}

fn lists() -> Vec<List> {
    use {RecordsetSortKey as R, ZoneSortKey as Z};
    let text = |text: &str| Some(text.to_owned());
    let (all_zones, all_sets) = (ZoneFilter::default, RecordsetFilter::default);
    let zone_filters = [
        ZoneFilter { hide_catalogs: true, ..all_zones() },
        ZoneFilter { name: text("z77.example."), ..all_zones() },
        ZoneFilter { name: text("z77.*"), ..all_zones() },
        ZoneFilter { name: text("*z77.example."), ..all_zones() },
        ZoneFilter { kind: text("PRIMARY"), ..all_zones() },
        ZoneFilter { kind: text("SECONDARY"), ..all_zones() },
        ZoneFilter { status: text("ACTIVE"), ..all_zones() },
        ZoneFilter { status: text("ERROR"), ..all_zones() },
    ];
    let set_filters = [
        RecordsetFilter { name: text("host-3.z77.example."), ..all_sets() },
        RecordsetFilter { name: text("host-3.z77.*"), kind: text("A"), ..all_sets() },
        RecordsetFilter { data: Some(filled::address(77, 3)), ..all_sets() },
        RecordsetFilter { data: text("10.0.2.*"), ..all_sets() },
        // All NS and SOA records begin with most of these.
        RecordsetFilter { data: text("NS1.Example.org"), ..all_sets() },
        RecordsetFilter { data: text("NS1.Example.net*"), ..all_sets() },
        RecordsetFilter { status: text("ACTIVE"), ..all_sets() },
        RecordsetFilter { status: text("PENDING"), ..all_sets() },
    ];
    let mut lists = Vec::new();
    // A zone is shared with `sharing`. `small` has few zones, all in the middle of the others.
    for scope in [Scope::AllProjects, of("large"), of("sharing"), of("small")] {
        let keys = [Z::CreatedAt, Z::Name, Z::Status];
        lists.extend(keys.map(|key| List::Zones(scope.clone(), all_zones(), key)));
        lists.extend(zone_filters.clone().map(|filter| List::Zones(scope.clone(), filter, Z::CreatedAt)));
        let keys = [R::CreatedAt, R::Name];
        lists.extend(keys.map(|key| List::Recordsets(scope.clone(), all_sets(), key)));
        let filters = set_filters.iter().cloned().chain([RecordsetFilter { kind: text("A"), ..all_sets() }]);
        lists.extend(filters.map(|filter| List::Recordsets(scope.clone(), filter, R::CreatedAt)));
    }
    lists.extend([R::CreatedAt, R::Name, R::Type].map(|key| List::InLargeZone(all_sets(), key)));
    let filters = set_filters.into_iter().chain([RecordsetFilter { kind: text("MX"), ..all_sets() }]);
    lists.extend(filters.map(|filter| List::InLargeZone(filter, R::CreatedAt)));
    lists
}

/// The work for the first two pages of each list, in both directions.
async fn work(database: &Database, lists: &[List], large: u32) -> Vec<u64> {
    let mut all = Vec::new();
    for list in lists {
        let mut tx = Recorder(database.store.begin(Mode::Read).await.unwrap(), Vec::new());
        for direction in [Direction::Ascending, Direction::Descending] {
            let marker = list.read(&mut tx, large, direction, None).await;
            list.read(&mut tx, large, direction, marker).await;
        }
        all.push(database.work(tx.1).await);
    }
    all
}

/// Adds the `step`th lot of zones to two projects.
async fn grow(store: &Store, step: u32) {
    let start = step * 10 * ZONES;
    filled::zones(store, "large", start..start + ZONES, filled::HOSTS).await;
    filled::zones(store, "sharing", start + 2 * ZONES..start + 3 * ZONES, 1).await;
}

#[tokio::test]
async fn work_of_a_page_does_not_grow_with_the_tables() {
    let (database, lists) = (Database::migrated().await, lists());
    let store = &database.store;
    grow(store, 0).await;
    filled::zones(store, "small", ZONES..ZONES + 30, filled::HOSTS).await;
    let [large, larger] = [ZONES + 100, ZONES + 101];
    filled::zones(store, "large", large..large + 1, ZONES).await;
    let share = "INSERT INTO shares (id, zone_id, project_id, target_project_id, created_at) \
                 VALUES ($1, $1, 'large', 'sharing', 1)";
    let shared = store.transact(|tx| tx.execute(share.into(), vec![filled::zone_id(77).into()]));
    shared.await.unwrap();
    let before = work(&database, &lists, large).await;

    grow(store, 1).await;
    filled::zones(store, "large", larger..larger + 1, 2 * ZONES).await;
    for statistics in ["without statistics", "with statistics"] {
        let after = work(&database, &lists, larger).await;
        let grown = lists.iter().zip(before.iter().zip(after));
        let grown = grown.filter(|(_, (before, after))| *after > **before * 5 / 4 + Database::SLACK);
        let grown: Vec<_> = grown.map(|(list, work)| format!("{work:?} {list:?}")).collect();
        assert!(grown.is_empty() && !before.contains(&0), "{statistics}:\n{}", grown.join("\n"));
        store.transact(|tx| tx.execute("ANALYZE".into(), Vec::new())).await.unwrap();
    }
}

/// The most work for a page of a periodic task, which is less than a read of [`ZONES`] rows.
const MAX_PAGE_WORK: u64 = 2 * Database::SLACK;

#[tokio::test]
async fn page_of_shards_reads_no_other_zones() {
    let database = Database::migrated().await;
    let store = &database.store;
    // Zone `n` is in shard `n`.
    filled::zones(store, "large", 0..ZONES, 0).await;
    let shards = |first: u16, last: u16| Shard::try_from(first).unwrap()..=Shard::try_from(last).unwrap();
    for statistics in ["without statistics", "with statistics"] {
        for (ranges, after, limit, expected) in [
            (vec![shards(0, 4095)], None, 10, Vec::from_iter(0..10)),
            (vec![shards(1100, 4095)], Some(3), 2, vec![1100, 1101]),
            (vec![shards(7, 7)], None, u32::MAX, vec![7]),
            (vec![shards(1100, 1199), shards(0, 2), shards(2, 3)], Some(1), 3, vec![2, 3, 1100]),
            (vec![shards(0, 5)], Some(9), 3, Vec::new()),
        ] {
            let mut tx = Recorder(store.begin(Mode::Read).await.unwrap(), Vec::new());
            let page = zones::in_shards(&mut tx, &ranges, after.map(filled::zone_id), limit).await.unwrap();
            let ids = Vec::from_iter(page.iter().map(|zone| zone.id));
            assert_eq!(ids, Vec::from_iter(expected.into_iter().map(filled::zone_id)), "{ranges:?}");
            let work = database.work(tx.1).await;
            assert!(work <= MAX_PAGE_WORK, "{work} for {ranges:?} {statistics}");
        }
        store.transact(|tx| tx.execute("ANALYZE".into(), Vec::new())).await.unwrap();
    }
}

#[tokio::test]
async fn recovery_reads_one_page_when_all_zones_are_due() {
    let database = Database::migrated().await;
    let store = &database.store;
    filled::zones(store, "large", 0..ZONES, 0).await;
    for sql in ["UPDATE zones SET status = 'PENDING', action = 'UPDATE', generation = 2", "ANALYZE"] {
        store.transact(|tx| tx.execute(sql.into(), Vec::new())).await.unwrap();
    }
    let mut tx = Recorder(store.begin(Mode::Read).await.unwrap(), Vec::new());
    let page = zones::lagging(&mut tx, &[Shard::FIRST..=Shard::LAST], at(1), at(2), 10).await.unwrap();
    assert_eq!(page.len(), 10);
    let work = database.work(tx.1).await;
    assert!(work <= MAX_PAGE_WORK, "{work}");
}
