//! Managed recordsets: the writes that turn what is stored into what a source wants.
//!
//! A source is whatever the service derives records from: a pool with its name servers' addresses, a zone's extra name
//! servers, a hosted child zone, a catalog's members, an alias, a floating IP or a resource that the sink reports. A
//! source only states what it wants, and `reconcile` of central's writer makes the difference.
//!
//! Invariants: a managed recordset exists only while it has records. A user's recordset is never deleted, and is
//! replaced only if the source's [`Mode`] says so.

use std::collections::BTreeMap;

use super::Zone;
use super::recordset::Recordset;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::time::Timestamp;

/// A recordset as its source wants it. Without records, it should not exist.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Wanted {
    pub name: Name,
    pub kind: RecordType,
    pub ttl: Option<Ttl>,
    pub records: Vec<String>,
    pub mode: Mode,
}

/// How a source treats the recordset that is stored at the name and type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Mode {
    /// A user's recordset stays as it is.
    Maintain,
    /// A user's recordset is replaced.
    Enforce,
    /// Any recordset is written again, even if equal, with this description and in the zone's project.
    Overwrite(Option<String>),
    /// Like `Maintain`, and the result belongs to the user.
    GiveToUser,
}

impl Wanted {
    /// A maintained recordset with the zone's TTL.
    pub const fn new(name: Name, kind: RecordType, records: Vec<String>) -> Self {
        Self { name, kind, ttl: None, records, mode: Mode::Maintain }
    }
}

/// One write of a [`plan`].
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Write {
    pub before: Option<Recordset>,
    pub after: Option<Recordset>,
}

/// Returns the writes, deletions first. `stored` has the recordsets at every wanted name and type, and any others that
/// the source is responsible for: those are deleted if they are managed.
pub fn plan(zone: &Zone, stored: Vec<Recordset>, wanted: Vec<Wanted>, now: Timestamp) -> Vec<Write> {
    let mut surplus: BTreeMap<_, _> =
        stored.into_iter().map(|set| ((set.name.key(), set.kind.to_string()), set)).collect();
    let mut puts = Vec::new();
    for Wanted { name, kind, ttl, records, mode } in wanted.into_iter().filter(|one| !one.records.is_empty())
    {
        let before = surplus.remove(&(name.key(), kind.to_string()));
        if before.as_ref().is_some_and(|set| !set.managed)
            && matches!(mode, Mode::Maintain | Mode::GiveToUser)
        {
            continue;
        }
        let base = before.clone().unwrap_or_else(|| Recordset::managed(zone, name, kind, now));
        let mut after = Recordset { ttl, records, managed: mode != Mode::GiveToUser, ..base };
        if let Mode::Overwrite(description) = mode {
            after.description = description;
            after.project_id.clone_from(&zone.project_id);
        } else if before.as_ref() == Some(&after) {
            continue;
        }
        puts.push(Write { before, after: Some(after) });
    }
    let deletions = surplus.into_values().filter(|set| set.managed);
    deletions.map(|set| Write { before: Some(set), after: None }).chain(puts).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::zone::edit::tests::zone;

    fn wanted(label: &str, data: &[&str], mode: Mode) -> Wanted {
        let name = Name::parse(&format!("{label}.example.org.")).unwrap();
        Wanted { mode, ..Wanted::new(name, RecordType::Txt, data.iter().map(|&text| text.into()).collect()) }
    }

    fn stored(label: &str, data: &str, managed: bool) -> Recordset {
        let Wanted { name, kind, records, .. } = wanted(label, &[data], Mode::Maintain);
        Recordset { records, managed, ..Recordset::managed(&zone(), name, kind, Timestamp::default()) }
    }

    /// Each write as `before > after`, where `*` marks a managed recordset.
    fn writes(stored: &[Recordset], wanted: &[Wanted]) -> Vec<String> {
        let show = |set: Option<Recordset>| {
            set.map_or(String::new(), |set| set.records.concat() + if set.managed { "*" } else { "" })
        };
        let planned = plan(&zone(), stored.to_vec(), wanted.to_vec(), Timestamp::default());
        planned.into_iter().map(|write| format!("{}>{}", show(write.before), show(write.after))).collect()
    }

    #[test]
    fn only_differences_are_written_and_deletions_come_first() {
        let old = [stored("same", "s", true), stored("changed", "a", true), stored("unwanted", "u", true)];
        let new = [
            wanted("new", &["n"], Mode::Maintain),
            wanted("SAME", &["s"], Mode::Maintain),
            wanted("changed", &["b"], Mode::Maintain),
        ];
        assert_eq!(writes(&old, &new), ["u*>", ">n*", "a*>b*"]);
    }

    #[test]
    fn recordset_without_records_is_not_kept() {
        let empty = [wanted("www", &[], Mode::Enforce)];
        assert_eq!(writes(&[stored("www", "a", true)], &empty), ["a*>"]);
        assert!(writes(&[], &empty).is_empty());
        assert!(writes(&[stored("www", "a", false)], &empty).is_empty());
    }

    #[test]
    fn mode_decides_about_a_users_recordset_and_an_equal_one() {
        for (mode, over_user, over_equal) in [
            (Mode::Maintain, "", ""),
            (Mode::Enforce, "u>w*", ""),
            (Mode::Overwrite(None), "u>w*", "w*>w*"),
            (Mode::GiveToUser, "", "w*>w"),
        ] {
            let new = [wanted("www", &["w"], mode)];
            assert_eq!(writes(&[stored("www", "u", false)], &new).concat(), over_user, "{new:?}");
            assert_eq!(writes(&[stored("www", "w", true)], &new).concat(), over_equal, "{new:?}");
        }
    }
}
