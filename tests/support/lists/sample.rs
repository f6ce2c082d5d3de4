//! Varied zones and recordsets, enough of them that a project's lists cannot simply be sorted.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{ShareId, ZoneId};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::status::Status;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::fixtures::{at, project, set, ttl, zone};
use ordain_store::repo::{recordsets, zones};
use ordain_store::{Store, StoreError, Value};

const ZONES: u32 = 1300;
/// Recordsets of the first zone.
const LARGE: u32 = 1500;

/// What is in the database, without the deleted zones and their recordsets.
pub(crate) struct Sample {
    pub(crate) zones: Vec<Zone>,
    pub(crate) sets: Vec<Recordset>,
    /// Zones, and the projects that they are shared with.
    pub(crate) shares: Vec<(ZoneId, &'static str)>,
}

fn nth_zone(n: u32) -> Zone {
    let mut zone = zone(&format!("Z{}.{}.", n * 7 % ZONES, if n % 11 == 5 { "test" } else { "example" }));
    zone.project_id = match n % 50 {
        1 => None,
        2 | 3 => Some(project("p2")),
        4 => Some(project("")),
        _ => Some(project("p1")),
    };
    zone.kind = match n {
        7 => ZoneKind::Catalog,
        _ if n % 40 == 9 => ZoneKind::Secondary,
        _ => ZoneKind::Primary,
    };
    (zone.created_at, zone.updated_at) = (at(i64::from(n % 17)), (n % 5 > 1).then(|| at(i64::from(n % 13))));
    (zone.serial, zone.ttl) = (Serial::new(n % 19), ttl(if n % 30 == 8 { 60 } else { 3600 }));
    let progress = &mut zone.progress;
    (progress.generation, progress.published) = (Generation::new(9), Generation::new(9));
    (progress.status, progress.propagated, progress.failed) = match n % 100 {
        0 | 2 => (Status::Pending, Generation::new(7), Generation::new(8)),
        10 => (Status::Error, Generation::new(1), Generation::new(9)),
        _ => (Status::Active, Generation::new(9), Generation::NEVER),
    };
    zone.recordset_count = if n == 0 { LARGE.into() } else { 1 };
    zone
}

fn nth_set(zone: &Zone, n: u32) -> Recordset {
    let (address, long) = (format!("10.0.{}.{}", n / 256, n % 256), format!("\"{} {n}\"", "é".repeat(120)));
    let (ns, mail) = [("ns1", "mail"), ("NS1", "MAIL"), ("nS1", "Mail")][n as usize / 30 % 3];
    let (soa, mx) = (format!("{ns}.example. a.example. {n} 1 2 3 4"), format!("10 {mail}{}.example.", n % 7));
    let (kind, records): (_, &[&str]) = match n % 30 {
        1 => (RecordType::Txt, &[&long, "\"a\\\\u0000\"", "\"q\\\"x\""]),
        2 => (RecordType::Soa, &[&soa]),
        3 => (RecordType::Mx, &[&mx]),
        4 => (RecordType::Aaaa, &[]),
        _ => (RecordType::A, &[&address, "192.0.2.1"]),
    };
    // Some names have two types.
    let mut set = set(zone, &format!("Host-{}.{}", n - u32::from(n % 30 == 1), zone.name), kind, records);
    if n % 25 == 7 {
        set.project_id = Some(project("p2"));
    }
    (set.created_at, set.updated_at) = (at(i64::from(n % 23)), (n % 7 > 3).then(|| at(i64::from(n % 11))));
    set.ttl = (n % 4 == 1).then(|| ttl(i64::from(n % 9)));
    set.generation = Generation::new((1 + n % 9).into());
    (set.action, set.status) =
        zone.progress.of_recordset(set.generation, set.change, !set.records.is_empty());
    set
}

impl Sample {
    /// Writes the sample with statements that schema V0015 accepts too.
    pub(crate) async fn write(store: &Store) -> Self {
        let mut all: Vec<Zone> = (0..ZONES).map(nth_zone).collect();
        let mut sets: Vec<_> = (0..LARGE).map(|n| nth_set(&all[0], n)).collect();
        sets.extend((1..ZONES).map(|n| nth_set(&all[n as usize], LARGE + n)));
        // The last share is one that a zone's new owner received before it became the owner.
        let shares = [(2, "p1"), (3, "p1"), (52, "p1"), (0, "p2"), (10, "p2"), (5, "p1")];
        let shares: Vec<_> = shares.map(|(n, target)| (all[n].id, target)).into();
        let deleted: Vec<Zone> = all.iter().skip(20).step_by(97).cloned().collect();
        let written = store.transact(|tx| {
            Box::pin(async {
                zones::add(tx, &all.iter().collect::<Vec<_>>(), at(1)).await?;
                recordsets::insert_many(tx, &sets).await?;
                for (zone, target) in &shares {
                    let sql = "INSERT INTO shares (id, zone_id, project_id, target_project_id, created_at) \
                               VALUES ($1, $2, 'owner', $3, 1)";
                    let args = vec![Value::from(ShareId::random()), (*zone).into(), (*target).into()];
                    tx.execute(sql.into(), args).await?;
                }
                for zone in &deleted {
                    let sql = "UPDATE zones SET deleted = 'gone', deleted_at = 2 WHERE id = $1";
                    tx.execute(sql.into(), vec![zone.id.into()]).await?;
                }
                Ok::<_, StoreError>(())
            })
        });
        written.await.unwrap();
        all.retain(|zone| deleted.iter().all(|gone| gone.id != zone.id));
        sets.retain(|set| deleted.iter().all(|gone| gone.id != set.zone_id));
        Self { zones: all, sets, shares }
    }
}
