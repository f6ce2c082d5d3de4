//! Tests of the prerequisites and operations of RFC 2136, section 3.

use Operation::{DeleteName, DeleteRecord, DeleteSet};
use RecordType::{A, Cname, Mx, Ns, Soa, Txt};

use super::*;
use crate::dns::zonefile::read_stored;
use crate::ids::{RecordsetId, ZoneId};
use crate::time::Timestamp;
use crate::zone::changeset::Subject;
use crate::zone::recordset::Source;
use crate::zone::status::{Action, Progress, Status};

const WKS: RecordType = RecordType::Other(11);
const NSEC: RecordType = RecordType::Other(47);
const NSEC_DATA: &str = "\\# 4 00000140";

fn name(label: &str) -> Name {
    Name::parse(&format!("{label}.example.org.").replace("@.", "")).unwrap()
}

fn data(kind: RecordType, text: &str) -> RData {
    read_stored(kind, text).unwrap()
}

fn add(ttl: u32, kind: RecordType, text: &str) -> Operation {
    Operation::Add(Ttl::from_wire(ttl), data(kind, text))
}

fn zone() -> Vec<Recordset> {
    let set = |label, kind, records: &[&str]| Recordset {
        id: RecordsetId::random(),
        zone_id: ZoneId::random(),
        zone_name: name("@"),
        project_id: None,
        name: name(label),
        kind,
        ttl: None,
        description: None,
        records: records.iter().map(|text| (*text).to_owned()).collect(),
        managed: matches!(kind, Soa | Ns | NSEC),
        source: Source::default(),
        generation: Progress::created().generation,
        change: Action::Create,
        action: Action::None,
        status: Status::Active,
        version: 1,
        created_at: Timestamp::default(),
        updated_at: None,
    };
    vec![
        set("@", Soa, &["ns.example.net. admin.example.org. 1 2 3 4 5"]),
        set("@", Ns, &["ns.example.net.", "ns2.example.net."]),
        set("@", Mx, &["10 mail.example.org."]),
        set("www", A, &["192.0.2.1", "192.0.2.2"]),
        set("www", Txt, &["bare"]),
        set("alias", Cname, &["www.example.org."]),
        set("alias", NSEC, &[NSEC_DATA]),
        set("empty", A, &[]),
    ]
}

/// Evaluates an update and prints each item as `STEP LABEL TYPE TTL RECORDS`.
fn run(
    grant: &Grant,
    prerequisites: Vec<(&str, Prerequisite)>,
    operations: Vec<(&str, Operation)>,
) -> Result<Vec<String>, UpdateError> {
    let update = Update {
        prerequisites: prerequisites.into_iter().map(|(label, one)| (name(label), one)).collect(),
        operations: operations.into_iter().map(|(label, one)| (name(label), one)).collect(),
    };
    let rules = Rules {
        zone: &name("@"),
        default_ttl: Ttl::from_wire(3600),
        grant,
        min_ttl: 60,
        supported: &[A, Cname, Mx, Ns, Soa, Txt, WKS],
    };
    let print = |item: Item| {
        let Subject::Named(owner, kind) = &item.subject else { panic!("{item:?}") };
        let (label, ttl) = (owner.labels().next().unwrap(), item.ttl.map_or(0, Ttl::seconds));
        format!("{} {label} {kind} {ttl} {}", item.step.as_str(), item.records.join(",")).trim().to_owned()
    };
    Ok(update.evaluate(&rules, &zone())?.into_iter().map(print).collect())
}

fn changes(operations: Vec<(&str, Operation)>) -> Vec<String> {
    run(&Grant::default(), Vec::new(), operations).unwrap()
}

#[test]
fn prerequisites_have_their_own_errors() {
    use Prerequisite::{NameInUse, NameUnused, SetAbsent, SetExists, SetHolds};
    let holds = |text| ("WWW", SetHolds(data(A, text)));
    for (prerequisites, expected) in [
        (vec![("www", NameInUse), ("www", SetExists(A)), ("www", SetAbsent(Mx))], None),
        (vec![("new", NameUnused), ("empty", NameUnused), ("empty", SetAbsent(A))], None),
        (vec![holds("192.0.2.2"), holds("192.0.2.1"), holds("192.0.2.1")], None),
        (vec![("www", SetHolds(data(Txt, "\"bare\"")))], None),
        (vec![("alias", SetExists(NSEC)), ("alias", SetHolds(data(NSEC, NSEC_DATA)))], None),
        (vec![("empty", NameInUse)], Some(UpdateError::NameUnused)),
        (vec![("www", NameUnused)], Some(UpdateError::NameInUse)),
        (vec![("www", SetAbsent(A))], Some(UpdateError::SetExists)),
        (vec![("alias", SetExists(A))], Some(UpdateError::SetDiffers)),
        (vec![holds("192.0.2.1")], Some(UpdateError::SetDiffers)),
        (vec![holds("192.0.2.1"), holds("192.0.2.2"), holds("192.0.2.3")], Some(UpdateError::SetDiffers)),
    ] {
        let shown = format!("{prerequisites:?}");
        assert_eq!(run(&Grant::default(), prerequisites, Vec::new()).err(), expected, "{shown}");
    }
}

#[test]
fn operations_apply_in_order_and_give_one_item_per_set() {
    let replace =
        vec![("www", DeleteSet(A)), ("www", add(60, A, "192.0.2.8")), ("WWW", add(90, A, "192.0.2.9"))];
    assert_eq!(changes(replace), ["replace www A 90 192.0.2.8,192.0.2.9"]);
    assert_eq!(changes(vec![("www", add(3600, Txt, "more"))]), ["replace www TXT 0 bare,\"more\""]);
    assert_eq!(changes(vec![("www", DeleteRecord(data(Txt, "\"bare\"")))]), ["delete www TXT 0"]);
    assert_eq!(changes(vec![("empty", add(60, A, "192.0.2.1"))]), ["replace empty A 60 192.0.2.1"]);
    let to_alias = vec![("www", DeleteName), ("www", add(60, Cname, "example.net."))];
    assert_eq!(changes(to_alias), ["delete www A 0", "create www CNAME 60 example.net.", "delete www TXT 0"]);
    assert_eq!(changes(vec![("alias", add(60, Cname, "a.example."))]), ["replace alias CNAME 60 a.example."]);
    assert_eq!(changes(vec![("@", DeleteName)]), ["delete example MX 0"]);
    assert_eq!(changes(vec![("alias", DeleteName)]), ["delete alias CNAME 0"]);
    assert_eq!(
        changes(vec![("empty", add(60, Cname, "."))]),
        ["delete empty A 0", "create empty CNAME 60 ."]
    );
    assert_eq!(changes(vec![("a-*", add(60, Txt, "x"))]), ["create a-* TXT 60 \"x\""]);
}

#[test]
fn wks_record_replaces_the_one_with_its_address_and_protocol() {
    let wks = |end: &str| ("new", add(60, WKS, &format!("\\# 6 c0000201{end}")));
    let kept = changes(vec![wks("1180"), wks("0620")]);
    assert_eq!(kept[0].matches(',').count(), 1, "{kept:?}");
    assert_eq!(changes(vec![wks("0680"), wks("1180"), wks("0640"), wks("0620")]), kept);
}

#[test]
fn cname_conflicts_follow_the_operations_before_them() {
    let (address, cname) = (|| ("new", add(60, A, "192.0.2.1")), || ("new", add(60, Cname, ".")));
    let emptied = ("new", DeleteRecord(data(A, "192.0.2.1")));
    assert_eq!(changes(vec![address(), cname()]), ["create new A 60 192.0.2.1"]);
    assert_eq!(changes(vec![address(), emptied, cname(), address()]), ["create new CNAME 60 ."]);
    assert_eq!(changes(vec![cname(), ("new", DeleteSet(Cname)), address()]), ["create new A 60 192.0.2.1"]);
}

#[test]
fn operations_without_effect_give_no_item() {
    for operations in [
        vec![("www", add(3600, A, "192.0.2.1"))],
        vec![("www", DeleteRecord(data(A, "192.0.2.1"))), ("www", add(3600, A, "192.0.2.1"))],
        vec![("new", add(60, A, "192.0.2.1")), ("new", DeleteName)],
        vec![("new", DeleteSet(A)), ("empty", DeleteName), ("www", DeleteRecord(data(A, "192.0.2.3")))],
        vec![("www", add(60, Cname, "example.net.")), ("alias", add(60, A, "192.0.2.1"))],
        vec![("@", DeleteSet(Ns)), ("@", DeleteSet(Soa))],
        vec![("@", add(1, Soa, "a. b. 1 1 1 1 1")), ("www", add(60, Soa, "a. b. 9 1 1 1 1"))],
        vec![("@", add(1, Soa, "ns.example.net. admin.example.org. 9 2 3 4 5"))],
        vec![
            ("@", DeleteRecord(data(Ns, "ns.example.net."))),
            ("@", DeleteRecord(data(Ns, "ns2.example.net."))),
            ("@", add(1, Ns, "NS.example.net.")),
        ],
        vec![("www", DeleteSet(NSEC))],
    ] {
        let shown = format!("{operations:?}");
        assert_eq!(changes(operations), [""; 0], "{shown}");
    }
}

#[test]
fn refusals_name_their_cause() {
    let grant = Grant { names: Some(vec!["w*".to_owned()]), types: Some(vec![Txt, RecordType::Spf]) };
    for (label, operation, cause) in [
        ("alias", add(60, Txt, "x"), "key's names"),
        ("www", add(60, A, "192.0.2.1"), "key's types"),
        ("www", DeleteSet(A), "key's types"),
        ("www", DeleteName, "key's types"),
        ("www", add(59, Txt, "x"), "below the minimum"),
        ("www", add(60, RecordType::Spf, "x"), "not a supported record type"),
    ] {
        let error =
            run(&grant, Vec::new(), vec![("web", add(60, Txt, "x")), (label, operation)]).unwrap_err();
        assert!(matches!(&error, UpdateError::Refused(why) if why.contains(cause)), "{error}");
    }
    let allowed = run(&grant, vec![("alias", Prerequisite::NameInUse)], vec![("www", DeleteSet(Txt))]);
    assert_eq!(allowed.unwrap(), ["delete www TXT 0"]);
}

#[test]
fn managed_and_unloadable_records_are_refused() {
    for (label, operation, cause) in [
        ("@", add(60, Ns, "ns3.example.net."), "example.org. NS: the zone's pool sets its name servers"),
        ("@", DeleteRecord(data(Ns, "ns2.example.net.")), "must stay [ns.example.net., ns2.example.net.]"),
        ("@", add(60, Soa, "ns.example.net. admin.example.org. 9 2 3 4 6"), "only its serial and TTL"),
        ("alias", DeleteSet(NSEC), "alias.example.org. NSEC: the service manages DNSSEC"),
        ("alias", add(60, NSEC, NSEC_DATA), "the service manages DNSSEC"),
        ("*", add(60, Ns, "ns.example.net."), "a wildcard cannot have NS records"),
    ] {
        let error = run(&Grant::default(), Vec::new(), vec![(label, operation)]).unwrap_err();
        assert!(matches!(&error, UpdateError::Refused(why) if why.contains(cause)), "{error}");
    }
}
