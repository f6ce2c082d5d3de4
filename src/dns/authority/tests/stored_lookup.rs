//! The lookup for stored recordsets must agree with the name server's on random zones and names.

use ordain_domain::dns::name::Name;
use ordain_domain::zone::lookup::{Cut, Located, PathOwners, locate, needed_names};
use proptest::prelude::*;

use super::super::lookup::{Found, find};
use super::support::{name, zone};
use crate::dns::wire::QName;
use crate::dns::zone::ZoneView;

const APEX: &str = "z.";

/// The owner and the type of a recordset.
type Set = (Name, &'static str);

fn names(max_labels: usize) -> impl Strategy<Value = Name> {
    prop::collection::vec(prop::sample::select(vec!["a.", "b.", "*."]), 0..=max_labels)
        .prop_map(|labels| name(&(labels.concat() + APEX)))
}

fn sets() -> impl Strategy<Value = Vec<Set>> {
    let kinds = prop::sample::select(vec!["TXT", "TXT", "TXT", "TXT", "NS", "DNAME"]);
    prop::collection::hash_set((names(3), kinds), 0..10).prop_map(Vec::from_iter)
}

/// The name server's result.
fn served(sets: &[Set], qname: &Name) -> Located {
    let lines = Vec::from_iter(sets.iter().map(|(owner, kind)| format!("{owner} 60 {kind} elsewhere.")));
    let zone = zone(APEX, &lines.join("\n"));
    let (found, labels) = find(ZoneView::Full(&zone), &QName::read(&qname.to_wire()).unwrap());
    let last = qname.ancestors().find(|above| above.label_count() == labels).unwrap_or_else(|| qname.clone());
    match found {
        Found::Here(_) => Located::Owner(last),
        Found::Wildcard(_) => Located::Owner(name(&format!("*.{last}"))),
        Found::Cut(_) => Located::Cut(Cut::Delegation(last)),
        Found::Redirect(_) => Located::Cut(Cut::Dname(last)),
        Found::Nowhere => Located::Nowhere,
    }
}

/// The result from only those recordsets that would be loaded.
fn stored(sets: &[Set], qname: &Name) -> Located {
    let (needed, mut path) = (needed_names(&name(APEX), qname), PathOwners::default());
    for (owner, kind) in sets.iter().filter(|(owner, _)| needed.contains(owner)) {
        path.kinds.entry(owner.clone()).or_default().insert(kind.parse().unwrap());
    }
    locate(&name(APEX), qname, &path)
}

fn has_records(sets: &[Set], name: &Name) -> bool {
    sets.iter().any(|(owner, _)| owner == name)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn lookups_agree_if_every_name_has_records(mut sets in sets(), qname in names(4)) {
        for above in Vec::from_iter(sets.iter().flat_map(|(owner, _)| owner.ancestors())) {
            if !above.is_root() && !has_records(&sets, &above) {
                sets.push((above, "TXT"));
            }
        }
        prop_assert_eq!(stored(&sets, &qname), served(&sets, &qname));
    }

    #[test]
    fn empty_non_terminals_hide_no_cut_and_no_records(sets in sets(), qname in names(4)) {
        let expected = served(&sets, &qname);
        let is_known = match &expected {
            Located::Owner(owner) => has_records(&sets, owner),
            Located::Cut(_) => true,
            Located::Nowhere => false,
        };
        if is_known {
            prop_assert_eq!(stored(&sets, &qname), expected);
        } else {
            prop_assert!(!matches!(stored(&sets, &qname), Located::Cut(_)));
        }
    }
}
