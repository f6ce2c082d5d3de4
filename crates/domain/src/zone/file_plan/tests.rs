//! Tests of the comparison of a file with a zone.

use std::sync::atomic::AtomicBool;

use super::*;
use crate::dns::zonefile::import::{Apex, Rules};
use crate::time::Timestamp;
use crate::zone::edit::tests::zone;

const HEAD: &str = "$ORIGIN example.org.\n$TTL 3600\n@ SOA ns.example. a.example. 9 1 1 1 1\n";

fn set(label: &str, kind: &str, records: &[&str]) -> Recordset {
    let name = Name::parse(format!("{label}.example.org.").trim_start_matches("@.")).unwrap();
    let empty = Recordset::managed(&zone(), name, kind.parse().unwrap(), Timestamp::default());
    Recordset { managed: false, records: records.iter().map(|&text| text.into()).collect(), ..empty }
}

fn managed(label: &str, kind: &str, records: &[&str]) -> Recordset {
    Recordset { managed: true, ..set(label, kind, records) }
}

fn current(mut sets: Vec<Recordset>) -> Current {
    sets.push(managed("@", "SOA", &["pool.example. a.example. 1 1 1 1 1"]));
    sets.push(managed("@", "NS", &["pool.example."]));
    Current { zone: zone(), sets, children: vec![Name::parse("child.example.org.").unwrap()] }
}

fn planned<'a>(text: &str, current: &'a Current, options: &Options) -> Plan<'a> {
    let apex = Apex::find(text, None).unwrap();
    let (file, report) = Import::check(text.into(), &apex, &Rules::default(), &AtomicBool::new(false));
    plan(&file.unwrap_or_else(|| panic!("{report:?}")), Some(current), options)
}

/// The differences and then the warnings.
fn outcome(records: &str, current: &Current, options: &Options) -> Vec<String> {
    let plan = planned(&format!("{HEAD}{records}"), current, options);
    let show = |one: &Difference<'_>| {
        format!("{} {} {}", one.step().as_str(), one.name.labels().next().unwrap(), one.kind)
    };
    plan.differences.iter().map(show).chain(plan.warnings.listed().iter().map(ToString::to_string)).collect()
}

fn ignoring(patterns: &[&str]) -> Options {
    Options {
        ignore: patterns.iter().map(|text| Ignore::parse(text).unwrap()).collect(),
        ..Options::default()
    }
}

#[test]
fn spelling_is_no_difference_but_the_case_of_text_is() {
    let zone = current(vec![
        set("WWW", "AAAA", &["2001:DB8:0:0:0:0:0:1", "2001:db8::2", "2001:db8::0:2"]),
        set("@", "MX", &["10 Mail.Example.org."]),
        set("@", "TXT", &["word"]),
        set("case", "TXT", &["word"]),
    ]);
    let file = "www 1h AAAA 2001:db8::2\n AAAA 2001:db8::1\n@ MX 10 mail\n TXT \"word\"\ncase TXT Word\n";
    assert_eq!(outcome(file, &zone, &Options::default()), ["replace case TXT"]);
}

#[test]
fn replacement_keeps_texts_and_an_inherited_ttl() {
    let fixed = Recordset { ttl: Some(Ttl::from_wire(60)), ..set("c", "TXT", &["x"]) };
    let zone = current(vec![set("a", "TXT", &["x"]), set("b", "TXT", &["x"]), fixed]);
    let plan =
        planned(&format!("{HEAD}a TXT y\n TXT \"x\"\nb 60 TXT x\nc TXT x\n"), &zone, &Options::default());
    let new: Vec<&Content> = plan.differences.iter().filter_map(|one| one.new.as_ref()).collect();
    assert_eq!(new[0].records, ["\"y\"", "x"]);
    assert_eq!(new[0].lines, [4, 5]);
    assert_eq!(Vec::from_iter(new.iter().map(|new| new.ttl.map(Ttl::seconds))), [None, Some(60), Some(3600)]);
}

#[test]
fn deletions_come_first_and_an_empty_recordset_goes_only_for_a_cname() {
    let zone = current(vec![
        set("b", "TXT", &["x"]),
        set("gone", "TXT", &["x"]),
        set("empty", "A", &[]),
        set("alias", "A", &[]),
        set("@", "CDS", &["\\# 1 00"]),
    ]);
    let file = "alias CNAME b\nb TXT y\nempty TXT x\n";
    assert_eq!(
        outcome(file, &zone, &Options::default()),
        ["delete alias A", "delete gone TXT", "replace b TXT", "create alias CNAME", "create empty TXT"]
    );
    let keeping = Options { no_delete: true, ..Options::default() };
    assert_eq!(outcome("b TXT y\n", &zone, &keeping), ["replace b TXT"]);
}

#[test]
fn managed_foreign_and_child_recordsets_are_left_alone() {
    let foreign =
        |label| Recordset { project_id: Some(ProjectId::new("guest")), ..set(label, "TXT", &["x"]) };
    let mut zone = current(vec![
        managed("vm", "A", &["192.0.2.1"]),
        managed("other-vm", "A", &["192.0.2.2"]),
        foreign("theirs"),
        foreign("also-theirs"),
        set("older.child", "TXT", &["x"]),
    ]);
    zone.zone.project_id = Some(ProjectId::new("owner"));
    zone.zone.shared = true;
    let file = "vm A 192.0.2.9\ntheirs TXT y\nwww.child A 192.0.2.3\nolder.child TXT x\n\
                child NS ns.child\nns.child A 192.0.2.4\n";
    let own = Options { only_project: zone.zone.project_id.clone(), ..Options::default() };
    assert_eq!(
        outcome(file, &zone, &own),
        [
            "create child NS",
            "create ns A",
            "line 4: vm.example.org. A is not applied: the service manages this recordset",
            "line 5: theirs.example.org. TXT is not applied: another project owns this recordset",
            "line 6: www.child.example.org. A is not applied: it belongs in the child zone child.example.org.",
        ]
    );
    assert_eq!(
        outcome(file, &zone, &Options::default())[..2],
        ["delete also-theirs TXT", "replace theirs TXT"]
    );
}

#[test]
fn ignored_recordsets_are_neither_deleted_nor_written() {
    let zone = current(vec![
        set("_acme-challenge.www", "TXT", &["x"]),
        set("pc.dhcp", "A", &["192.0.2.1"]),
        set("@", "TXT", &["x"]),
        set("@", "MX", &["0 ."]),
    ]);
    for dhcp in ["*.dhcp", "*.DHCP.example.org", "*.dhcp.example.org.", "*:aaaa,a"] {
        let options = ignoring(&["_acme-challenge.*:TXT", dhcp, "@:TXT", "*.example.net."]);
        assert_eq!(
            outcome("new.dhcp A 192.0.2.2\n@ TXT y\n", &zone, &options),
            ["delete example MX"],
            "{dhcp}"
        );
    }
    for text in [":TXT", "www:", "www:TEXT", "a,b"] {
        assert!(Ignore::parse(text).is_err(), "{text}");
    }
}

#[test]
fn guard_counts_only_what_the_file_is_responsible_for() {
    let trips = |held: usize, kept: usize| {
        let hosts = |prefix: &'static str, count: usize| {
            (0..count).map(move |n| set(&format!("{prefix}{n}"), "TXT", &["x"]))
        };
        let zone = current(hosts("h", held).chain(hosts("dhcp", 100)).collect());
        let file: String = (0..kept).map(|n| format!("h{n} TXT x\n")).collect();
        planned(&format!("{HEAD}{file}"), &zone, &ignoring(&["dhcp*"])).is_mass_deletion
    };
    assert_eq!(
        [trips(10, 7), trips(10, 6), trips(9, 1), trips(2, 0), trips(0, 0)],
        [false, true, false, true, false]
    );
}

#[test]
fn apex_differences_are_warnings() {
    let zone = current(Vec::new());
    assert!(outcome("@ NS POOL.example.\n", &zone, &Options::default()).is_empty());
    let file =
        "example.org. 60 SOA ns.example. b.example. 9 2 3 4 5\n NS pool.example.\n NS outside.example.\n";
    let plan = planned(file, &zone, &Options::default());
    assert!(plan.differences.is_empty());
    assert_eq!(
        Vec::from_iter(plan.warnings.listed().iter().map(ToString::to_string)),
        [
            "line 1: the zone keeps its SOA mailbox (); the file has b@example",
            "line 1: the zone keeps its SOA TTL (3600); the file has 60",
            "line 1: the zone keeps its SOA timers (1 1 1 1); the file has 2 3 4 5",
            "line 2: the zone keeps its NS records (pool.example.); the file has outside.example. pool.example.",
        ]
    );
}

#[test]
fn differences_beyond_a_change_set_are_only_counted() {
    let (zone, file) =
        (current(vec![set("h1", "TXT", &["x"])]), format!("{HEAD}$GENERATE 1-9 h$ TXT 12345678\n"));
    for (limits, listed) in [(Limits { items: 2, body: 1000 }, 3), (Limits { items: 9, body: 35 }, 4)] {
        let plan = planned(&file, &zone, &Options { limits: Some(limits), ..Options::default() });
        assert_eq!((plan.count(Step::Replace), plan.count(Step::Create), plan.total()), (1, 8, 9));
        assert_eq!(plan.differences.len(), listed);
    }
}
