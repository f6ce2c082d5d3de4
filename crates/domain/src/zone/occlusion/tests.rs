//! Tests of which stored recordsets are hidden. Refusals are tested through the API, in `tests/api/dname`.

use super::*;

/// Each recordset is its labels below `org.` and its type.
fn hidden(sets: &[&'static str]) -> Vec<&'static str> {
    let parse = |set: &str| {
        let (labels, kind) = set.split_once(' ').unwrap();
        (Name::parse(&format!("{labels}org.")).unwrap(), kind.parse::<RecordType>().unwrap())
    };
    let (apex, mut cuts) = (Name::parse("org.").unwrap(), Cuts::default());
    for (name, kind) in sets.iter().copied().map(parse) {
        cuts.insert(&apex, &name, kind);
    }
    let is_hidden = |set: &&str| {
        let (name, kind) = parse(set);
        cuts.hides(&name, kind)
    };
    sets.iter().copied().filter(is_hidden).collect()
}

#[test]
fn dname_hides_only_the_names_below_it() {
    let sets = ["old. DNAME", "old. A", "a.b.OLD. A", "*.old. NS", "bold. A", "a\\.old. A"];
    assert_eq!(hidden(&sets), ["a.b.OLD. A", "*.old. NS"]);
}

#[test]
fn apex_dname_may_have_ns_beside_it() {
    assert_eq!(hidden(&[" DNAME", " NS", " MX", "www. A"]), ["www. A"]);
}

#[test]
fn delegation_hides_a_dname_and_keeps_its_glue() {
    assert_eq!(hidden(&["sub. DNAME", "sub. NS", "sub. DS", "ns.sub. A"]), ["sub. DNAME"]);
}
