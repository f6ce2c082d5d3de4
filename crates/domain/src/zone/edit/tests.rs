//! Tests of the rules for writing a recordset.

use std::collections::BTreeMap;

use super::*;
use crate::dns::name::Name;
use crate::dns::serial::Serial;
use crate::dns::ttl::Ttl;
use crate::ids::{PoolId, ZoneId};
use crate::zone::SoaTimers;
use crate::zone::status::Progress;

const APEX: &str = "example.org.";
const WWW: &str = "www.example.org.";

pub(in crate::zone) fn zone() -> Zone {
    Zone {
        id: ZoneId::random(),
        pool_id: PoolId::DEFAULT,
        project_id: None,
        name: Name::parse(APEX).unwrap(),
        kind: ZoneKind::Primary,
        email: String::new(),
        description: None,
        ttl: Ttl::from_wire(3600),
        timers: SoaTimers { refresh: 1, retry: 1, expire: 1, minimum: 1 },
        serial: Serial::new(1),
        progress: Progress::created().changed(),
        shared: false,
        attributes: BTreeMap::new(),
        masters: Vec::new(),
        parent_id: None,
        recordset_count: 5,
        record_count: 10,
        hard_delete: false,
        version: 1,
        created_at: Timestamp::default(),
        updated_at: None,
        transferred_at: None,
        published_at: None,
    }
}

fn managed(name: &str, kind: RecordType, records: usize) -> Recordset {
    let set = Recordset::managed(&zone(), Name::parse(name).unwrap(), kind, Timestamp::default());
    Recordset { records: (0..records).map(|n| n.to_string()).collect(), ..set }
}

fn plain(records: usize) -> Recordset {
    Recordset { managed: false, ..managed(WWW, RecordType::Txt, records) }
}

#[test]
fn only_unmanaged_records_are_counted() {
    let counts = |before: Option<Recordset>, after: Option<Recordset>| {
        let counts = Counts::of(&zone()).with(before.as_ref(), after.as_ref());
        [counts.recordsets, counts.records]
    };
    let ptr = |records| Some(managed(WWW, RecordType::Ptr, records));
    assert_eq!(counts(None, Some(plain(2))), [6, 12]);
    assert_eq!(counts(Some(plain(2)), Some(plain(3))), [5, 11]);
    assert_eq!(counts(Some(plain(2)), None), [4, 8]);
    assert_eq!(counts(None, ptr(2)), [6, 10]);
    assert_eq!(counts(Some(plain(2)), ptr(1)), [5, 8]);
    assert_eq!(counts(ptr(1), Some(plain(2))), [5, 12]);
    assert_eq!(counts(Some(plain(11)), None), [4, 0]);
}

#[test]
fn empty_recordsets_are_journaled_but_not_served() {
    let empty = plain(0);
    for (before, after) in [(None, Some(&empty)), (Some(&empty), None)] {
        assert!(needs_generation(before, after));
        let (entry, unserved) = journal_entry(Generation::FIRST, before, after).unwrap();
        assert!(entry.before.is_none() && entry.after.is_none() && unserved.is_change());
    }
    let (filled, _) = journal_entry(Generation::FIRST, Some(&empty), Some(&plain(1))).unwrap();
    assert!(filled.before.is_none() && filled.after.is_some());
    assert_eq!(written(&zone(), None, plain(0)).status, Status::Active);
    assert_eq!(deleted(plain(0), Timestamp::default()).status, Status::Active);
    assert_eq!(deleted(plain(1), Timestamp::default()).status, Status::Pending);
}

#[test]
fn identical_update_has_a_generation_but_no_journal_entry() {
    let set = plain(1);
    assert!(needs_generation(Some(&set), Some(&set)));
    assert_eq!(journal_entry(Generation::FIRST, Some(&set), Some(&set)), None);
}

#[test]
fn pool_ns_is_created_until_the_zone_has_propagated() {
    let mut zone = zone();
    let ns = managed(APEX, RecordType::Ns, 1);
    assert_eq!(written(&zone, Some(&plain(1)), plain(2)).action, Action::Update);
    assert_eq!(written(&zone, Some(&ns), ns.clone()).action, Action::Create);
    zone.progress.propagated = Generation::FIRST;
    assert_eq!(written(&zone, Some(&ns), ns.clone()).action, Action::Update);
}
