//! Name servers that are in a pool, and enter its NS records only once they serve all zones.
//!
//! A pool file marks such a server with an attribute that has its name and the address at which it is polled, such as
//! `ns_joining_1: "ns4.example.org. 198.51.100.4"`. A change that adds names together with servers needs no mark.
//!
//! Invariant: a stored pool has the attribute exactly while it lacks the server's NS record. So a file may keep the
//! attribute, and applying that file again changes nothing.

use super::{Nameserver, NsRecord, Pool};
use crate::dns::host_port::HostPort;
use crate::dns::name::Name;
use crate::ids::NsRecordId;

pub const ATTRIBUTE_PREFIX: &str = "ns_joining_";
/// The start of the attributes that Ordain sets. They stay although a file lacks them.
const OWN_PREFIX: &str = "ns_joining_auto_";
/// With a name, the key under which a stored pool keeps the priority of a withheld record. It is apart from the mark,
/// because release 0.7.0 deletes a mark that it cannot read.
pub(super) const PRIORITY_PREFIX: &str = "ns_priority_";

pub fn is_attribute(key: &str) -> bool {
    key.starts_with(ATTRIBUTE_PREFIX)
}

/// Parses an attribute's value.
pub fn parse(value: &str) -> Option<(Name, HostPort)> {
    let (name, address) = value.split_once(' ')?;
    Some((Name::parse(name).ok()?, address.trim().parse().ok()?))
}

/// The servers of a stored pool that wait for their NS records.
pub fn servers(pool: &Pool) -> Vec<(Name, &Nameserver)> {
    let values = pool.attributes.iter().filter(|(key, _)| is_attribute(key));
    let polled = |(name, at)| Some((name, pool.nameservers.iter().find(|server| server.at == at)?));
    values.filter_map(|(_, value)| parse(value)).filter_map(polled).collect()
}

/// Returns a stored pool as a file declares it, with the NS records that are withheld.
pub fn declared(stored: &Pool) -> Pool {
    let mut pool = stored.clone();
    for (name, _) in servers(stored) {
        add_record(&mut pool, name);
    }
    pool
}

/// Returns a declared pool as it is to be stored. A new pool has no zones to wait for.
pub fn withheld(mut declared: Pool, stored: Option<&Pool>) -> Pool {
    if let Some(stored) = stored {
        mark_new_servers(&mut declared, stored);
    }
    let is_new =
        |name: &Name| has_record(&declared, name) && stored.is_some_and(|old| !has_record(old, name));
    let names = Vec::from_iter(servers(&declared).into_iter().map(|(name, _)| name).filter(is_new));
    declared.attributes.retain(|key, _| !key.starts_with(PRIORITY_PREFIX));
    for record in declared.ns_records.extract_if(.., |record| names.contains(&record.hostname)) {
        declared.attributes.insert(priority_key(&record.hostname), record.priority.to_string());
    }
    retain_attributes(&mut declared, |name| names.contains(name));
    declared
}

/// Pairs the new names with the new servers, in their order, and any further names with the last. If no present
/// server stays, none can answer meanwhile.
fn mark_new_servers(declared: &mut Pool, stored: &Pool) {
    let is_polled = |server: &&Nameserver| stored.nameservers.iter().any(|old| old.at == server.at);
    if !declared.ns_records.iter().any(|record| has_record(stored, &record.hostname))
        || !declared.nameservers.iter().any(|server| is_polled(&server))
    {
        return;
    }
    let earlier = stored.attributes.iter().filter(|(key, _)| key.starts_with(OWN_PREFIX));
    declared.attributes.extend(earlier.map(|(key, value)| (key.clone(), value.clone())));
    let marked = servers(declared);
    let mut names = Vec::from_iter(declared.ns_in_order().into_iter().map(|record| &record.hostname));
    names.retain(|name| !has_record(stored, name) && !marked.iter().any(|(other, _)| other == *name));
    let mut added = Vec::from_iter(declared.nameservers.iter().filter(|server| !is_polled(server)));
    added.retain(|server| !marked.iter().any(|(_, other)| other.at == server.at));
    if let Some(last) = added.last().copied() {
        let keys = (1_u32..).map(|number| format!("{OWN_PREFIX}{number}"));
        let keys = keys.filter(|key| !declared.attributes.contains_key(key));
        let values = names
            .iter()
            .zip(added.into_iter().chain(std::iter::repeat(last)))
            .map(|(name, server)| format!("{name} {}", server.at));
        let marks = Vec::from_iter(keys.zip(values));
        declared.attributes.extend(marks);
    }
}

/// Gives a server of a stored pool its NS record.
pub fn admit(pool: &mut Pool, name: &Name) {
    add_record(pool, name.clone());
    retain_attributes(pool, |other| other != name);
}

fn retain_attributes(pool: &mut Pool, keeps: impl Fn(&Name) -> bool) {
    pool.attributes
        .retain(|key, value| !is_attribute(key) || parse(value).is_some_and(|(name, _)| keeps(&name)));
}

fn has_record(pool: &Pool, name: &Name) -> bool {
    pool.ns_records.iter().any(|record| record.hostname == *name)
}

fn priority_key(name: &Name) -> String {
    format!("{PRIORITY_PREFIX}{}", name.key())
}

fn add_record(pool: &mut Pool, hostname: Name) {
    let kept = pool.attributes.remove(&priority_key(&hostname)).and_then(|text| text.parse().ok());
    if !has_record(pool, &hostname) {
        let last = pool.ns_records.iter().map(|record| record.priority).max().unwrap_or(0);
        let priority = kept.unwrap_or_else(|| last.saturating_add(1).min(super::MAX_PRIORITY));
        pool.ns_records.push(NsRecord { id: NsRecordId::random(), hostname, priority });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pool::ns_addresses::tests::pool;

    /// A pool that polls both servers, with the first `records` of their NS records.
    fn with(records: usize, is_marked: bool) -> Pool {
        let mut pool = pool("native", &["192.0.2.1", "192.0.2.2"]);
        pool.ns_records.truncate(records);
        pool.attributes
            .extend(is_marked.then(|| ("ns_joining_1".into(), "ns2.example.org. 192.0.2.2".into())));
        pool
    }

    fn shape(pool: &Pool) -> (usize, bool) {
        (pool.ns_records.len(), pool.attributes.contains_key("ns_joining_1"))
    }

    #[test]
    fn only_a_marked_record_that_is_new_is_withheld() {
        for (case, file, stored, expected) in [
            ("joins", (2, true), Some((1, false)), (1, true)),
            ("still waits", (2, true), Some((1, true)), (1, true)),
            ("was admitted", (2, true), Some((2, false)), (2, false)),
            ("has no mark", (2, false), Some((1, true)), (2, false)),
            ("leaves", (1, true), Some((2, false)), (1, false)),
            ("leaves while it waits", (1, true), Some((1, true)), (1, false)),
            ("is in a new pool", (2, true), None, (2, false)),
        ] {
            let stored = stored.map(|(records, is_marked)| with(records, is_marked));
            assert_eq!(shape(&withheld(with(file.0, file.1), stored.as_ref())), expected, "{case}");
        }
    }

    #[test]
    fn name_that_comes_with_a_server_is_withheld_without_a_mark() {
        let one = Pool { ns_records: with(1, false).ns_records, ..pool("native", &["192.0.2.1"]) };
        let waiting = withheld(with(2, false), Some(&one));
        assert_eq!(servers(&waiting).len(), 1);
        let mut admitted = waiting.clone();
        admit(&mut admitted, &Name::parse("ns2.example.org.").unwrap());
        for (case, file, stored, expected) in [
            ("joins", with(2, false), &one, (1, 1)),
            (
                "is polled twice",
                Pool {
                    ns_records: with(2, false).ns_records,
                    ..pool("native", &["192.0.2.1", "192.0.2.2", "2001:db8::2"])
                },
                &one,
                (1, 1),
            ),
            ("still waits", with(2, false), &waiting, (1, 1)),
            ("was admitted", with(2, false), &admitted, (2, 0)),
            ("leaves while it waits", one.clone(), &waiting, (1, 0)),
            ("replaces all servers", pool("native", &["192.0.2.8", "192.0.2.9"]), &one, (2, 0)),
        ] {
            let pool = withheld(file, Some(stored));
            assert_eq!((pool.ns_records.len(), servers(&pool).len()), expected, "{case}");
        }
    }

    #[test]
    fn servers_get_their_declared_priorities_in_any_order_of_admission() {
        let mut file = pool("native", &["192.0.2.1", "192.0.2.2", "192.0.2.3"]);
        add_record(&mut file, Name::parse("ns3.example.org.").unwrap());
        for (record, priority) in file.ns_records.iter_mut().zip([20, 10, 30]) {
            record.priority = priority;
        }
        let mut one = pool("native", &["192.0.2.1"]);
        one.ns_records.truncate(1);
        let priorities = |pool: &Pool| {
            Vec::from_iter(pool.ns_in_order().iter().map(|record| (record.hostname.clone(), record.priority)))
        };
        let mut stored = withheld(file.clone(), Some(&one));
        assert_eq!(servers(&stored).len(), 2);
        assert_eq!(priorities(&declared(&stored)), priorities(&file));
        for name in ["ns3.example.org.", "ns2.example.org."] {
            admit(&mut stored, &Name::parse(name).unwrap());
        }
        assert_eq!((priorities(&stored), &stored.attributes), (priorities(&file), &file.attributes));
    }

    #[test]
    fn waiting_server_is_declared_and_admitted_as_the_last() {
        let mut stored = with(1, true);
        assert_eq!(shape(&declared(&stored)), (2, true));
        admit(&mut stored, &Name::parse("ns2.example.org.").unwrap());
        assert_eq!(shape(&stored), (2, false));
        assert_eq!(stored.ns_records[1].priority, 2);
    }
}
