//! Tests of the rules for delegations.

use super::*;
use crate::time::Timestamp;
use crate::zone::edit::tests::zone;
use crate::zone::managed;

const DS: &str = "1 13 99 00";

fn name() -> Name {
    Name::parse("kid.sub.example.org.").unwrap()
}

fn child(parent: &Zone) -> Child {
    Child {
        name: name(),
        pool_id: parent.pool_id,
        project_id: parent.project_id.clone(),
        parent_id: Some(parent.id),
        servers: vec!["ns.here.".into()],
        offered: vec![DS.into()],
        keys: Vec::new(),
        has_extra_keys: false,
    }
}

/// `sets` are type and data, where `*` marks a managed recordset.
fn delegation(parent: &Zone, sets: &[(&str, &str)], child: Option<Child>) -> Delegation {
    let set = |(kind, data): &(&str, &str)| Recordset {
        records: vec![(*data).to_owned()],
        managed: kind.ends_with('*'),
        ..Recordset::managed(
            parent,
            name(),
            kind.trim_end_matches('*').parse().unwrap(),
            Timestamp::default(),
        )
    };
    Delegation {
        sets: sets.iter().map(set).collect(),
        occluded_by: None,
        is_below_dname: false,
        ds_above: None,
        zones: Vec::from_iter(child),
    }
}

/// The types that are written, where `*` marks a managed recordset and `-` a deletion.
fn writes(parent: &Zone, delegation: &Delegation) -> String {
    let stored = delegation.stored().cloned().collect();
    let show = |write: managed::Write| match write.after {
        Some(set) => format!("{}{}", set.kind, if set.managed { "*" } else { "" }),
        None => format!("-{}", write.before.unwrap().kind),
    };
    let planned = managed::plan(parent, stored, delegation.wanted(parent), Timestamp::default());
    planned.into_iter().map(show).collect::<Vec<_>>().join(" ")
}

#[test]
fn delegation_follows_the_pool_and_project_of_the_child() {
    let parent = zone();
    let own = child(&parent);
    let foreign = Child { project_id: Some(ProjectId::new("other")), ..own.clone() };
    let moved = |child: &Child| Child { pool_id: PoolId::random(), parent_id: None, ..child.clone() };
    let outdated = [("NS*", "ns.old."), ("DS*", "2 13 99 00")];
    for (child, if_missing, if_outdated) in [
        (Some(moved(&own)), "", "NS DS"),
        (Some(moved(&foreign)), "", "NS DS"),
        (Some(own), "NS* DS*", "NS* DS*"),
        (Some(foreign), "", "NS* DS*"),
        (None, "", "-DS -NS"),
    ] {
        assert_eq!(writes(&parent, &delegation(&parent, &[], child.clone())), if_missing, "{child:?}");
        assert_eq!(writes(&parent, &delegation(&parent, &outdated, child.clone())), if_outdated, "{child:?}");
    }
}

#[test]
fn own_recordsets_stay_and_decide_about_the_ds() {
    let parent = zone();
    for (sets, expected) in [
        (&[("NS", "NS.here.")][..], "DS*"),
        (&[("NS", "ns.elsewhere."), ("DS*", DS)], "-DS"),
        (&[("DS", "2 13 99 00")], "NS*"),
        (&[("CNAME", "example.net.")], ""),
    ] {
        assert_eq!(writes(&parent, &delegation(&parent, sets, Some(child(&parent)))), expected, "{sets:?}");
    }
}

#[test]
fn delegation_of_a_grandchild_ends_once_a_zone_cut_occludes_it() {
    let parent = zone();
    let grandchild = Child { parent_id: Some(ZoneId::random()), ..child(&parent) };
    let mut delegation = delegation(&parent, &[("NS*", "ns.here."), ("DS*", DS)], Some(grandchild));
    assert_eq!(writes(&parent, &delegation), "");
    delegation.occluded_by = Some((name().parent().unwrap(), RecordType::Ns));
    assert_eq!(writes(&parent, &delegation), "-DS -NS");
}

#[test]
fn warnings_name_what_to_correct() {
    let parent = zone();
    for (sets, is_signed, expected) in [
        (&[][..], false, None),
        (&[], true, Some("no NS records")),
        (&[("CNAME", "example.net.")], true, Some("CNAME")),
        (&[("NS", "ns.elsewhere.")], true, Some("name other servers")),
        (&[("NS", "ns.here."), ("DS*", DS)], true, None),
        (&[("NS*", "ns.here."), ("DS", DS)], true, Some("match none of its keys")),
        (&[("DS", DS)], false, Some("match none of its keys")),
    ] {
        let warnings = delegation(&parent, sets, None).warnings(&child(&parent), &parent.name, is_signed);
        assert_eq!(warnings.len(), usize::from(expected.is_some()), "{sets:?}: {warnings:?}");
        assert!(warnings.concat().contains(expected.unwrap_or_default()), "{sets:?}: {warnings:?}");
    }
}

#[test]
fn parent_without_a_delegation_or_with_other_ds_records_does_not_fit() {
    let parent = zone();
    let fits = |sets: &[(&str, &str)]| delegation(&parent, sets, None).fits(&child(&parent));
    assert!(fits(&[("NS*", "ns.here.")]));
    assert!(!fits(&[]) && !fits(&[("NS", "ns.here.")]) && !fits(&[("NS*", "ns.here."), ("DS", DS)]));
}

#[test]
fn ds_records_break_a_child_of_the_same_pool_that_does_not_offer_them() {
    const OLD: &str = "2 13 99 00";
    let parent = zone();
    let signed = child(&parent);
    let unsigned = Child { offered: Vec::new(), ..signed.clone() };
    for (sets, child, pushed, expected) in [
        (&[][..], Some(unsigned.clone()), OLD, true),
        (&[("NS", "ns.old.")], Some(unsigned.clone()), OLD, true),
        (&[("NS", "ns.here.")], Some(signed.clone()), OLD, true),
        (&[("NS", "ns.here."), ("DS", DS)], Some(signed.clone()), OLD, true),
        (&[("NS", "ns.here.")], Some(signed.clone()), DS, false),
        (&[("NS", "ns.old."), ("DS", "3 13 99 00")], Some(unsigned), OLD, false),
        (&[], Some(Child { has_extra_keys: true, ..signed.clone() }), OLD, false),
        (&[], Some(Child { pool_id: PoolId::random(), ..signed }), OLD, false),
        (&[("NS", "ns.old.")], None, OLD, false),
    ] {
        let delegation = delegation(&parent, sets, child);
        assert_eq!(
            delegation.is_broken_by(&parent, &[pushed.into()]),
            expected,
            "{pushed} over {delegation:?}"
        );
    }
}
