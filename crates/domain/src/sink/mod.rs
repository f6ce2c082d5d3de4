//! Records that follow the resources of other services, such as instances and floating IPs.
//!
//! Events are ordered by Neutron's `revision_number`, and then by timestamp. A deletion is final whatever its
//! timestamp, and is remembered for `tombstone_ttl`.
//!
//! An event states all records that one resource should have. The newest event of a resource wins, and a deletion is
//! final, so the result does not depend on the order or the number of deliveries.

mod template;

use serde::{Deserialize, Serialize};

pub use self::template::{Template, TemplateError};
use super::dns::name::Name;
use super::dns::rdata::RData;
use super::dns::record_type::RecordType;
use super::time::Timestamp;

/// Maximum records of one resource.
pub const MAX_RESOURCE_RECORDS: usize = 256;
/// Maximum records in a shared recordset. By default BIND 9 refuses to transfer a zone that has a larger one.
pub const MAX_RECORDSET_RECORDS: usize = 100;
/// Maximum length of a resource's type and id, in bytes.
const MAX_ID_LEN: usize = 255;
/// The record types that a handler can write.
pub(crate) const RECORD_TYPES: [RecordType; 6] =
    [RecordType::A, RecordType::Aaaa, RecordType::Cname, RecordType::Ptr, RecordType::Sshfp, RecordType::Txt];

/// Identifies the owner of records within a zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SinkResource")]
pub struct Resource {
    /// The name of the handler that manages it.
    pub handler: String,
    /// Its type, such as `instance`.
    pub kind: String,
    /// Its id in the service that owns it.
    pub id: String,
}

/// The position of an event in the history of its resource. Compares by revision, then by time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename = "SinkVersion")]
pub struct Version {
    /// The publisher's revision number of the resource, or 0 if it has none.
    pub revision: u32,
    /// When the event was published.
    pub at: Timestamp,
}

/// One record of a resource.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "SinkRecord")]
pub struct Record {
    /// The owner name.
    pub name: Name,
    /// The record type.
    pub kind: RecordType,
    /// The record data in presentation form.
    pub data: String,
}

/// The state of a resource according to one event.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResourceState {
    /// The resource.
    pub resource: Resource,
    /// The event's position in the resource's history.
    pub version: Version,
    /// All its records, or `None` if it was deleted.
    pub records: Option<Vec<Record>>,
}

/// What is remembered of a resource's events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LastEvent {
    /// The version of the event that was applied last.
    pub version: Version,
    /// Whether that event deleted the resource.
    pub deleted: bool,
}

impl ResourceState {
    /// Whether this state replaces the stored one. A deletion wins whatever its time: an instance that is deleted while
    /// it builds reports its creation afterwards. An equal version is applied again, so that an event can be replayed
    /// after a conflict is resolved.
    #[must_use]
    pub fn supersedes(&self, last: Option<LastEvent>) -> bool {
        last.is_none_or(|last| !last.deleted && (self.records.is_none() || self.version >= last.version))
    }

    /// Checks the limits and the record data.
    ///
    /// # Errors
    /// The first problem found.
    pub fn check(&self) -> Result<(), String> {
        let Resource { handler, kind, id } = &self.resource;
        for (what, text) in [("handler name", handler), ("resource type", kind), ("resource id", id)] {
            if !(1..=MAX_ID_LEN).contains(&text.len()) || text.chars().any(char::is_control) {
                return Err(format!("the {what} must be 1 to {MAX_ID_LEN} bytes without control characters"));
            }
        }
        let records = self.records.as_deref().unwrap_or_default();
        if records.len() > MAX_RESOURCE_RECORDS {
            return Err(format!("the event yields more than {MAX_RESOURCE_RECORDS} records"));
        }
        for Record { name, kind, data } in records {
            if !RECORD_TYPES.contains(kind) {
                return Err(format!("a handler cannot write {kind} records"));
            }
            RData::parse(*kind, data).map_err(|error| format!("{} {kind}: {error}", name.as_str()))?;
        }
        Ok(())
    }
}

/// One resource's claim on one record of a recordset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// The resource that needs the record.
    pub resource: Resource,
    /// The record data.
    pub data: String,
}

/// A shared recordset after one resource's records were replaced.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Merged {
    /// All records of the recordset.
    pub records: Vec<String>,
    /// The records that the resource now claims.
    pub claimed: Vec<String>,
}

/// Replaces the records of `resource` in a recordset with `wanted`. A record stays while another resource claims it. A
/// record without any claim was added by an administrator, so it is neither claimed nor removed.
#[must_use]
pub fn merge(
    kind: RecordType,
    records: &[String],
    claims: &[Claim],
    resource: &Resource,
    wanted: &[&str],
) -> Merged {
    let wire = |text: &str| RData::parse(kind, text).map_or_else(|_| text.into(), |data| data.to_wire());
    let claims: Vec<(bool, Vec<u8>)> =
        claims.iter().map(|claim| (claim.resource == *resource, wire(&claim.data))).collect();
    let is_claimed = |data: &[u8], own: bool| claims.iter().any(|claim| claim.0 == own && claim.1 == data);
    let mut missing: Vec<(Vec<u8>, &str)> = Vec::new();
    for text in wanted {
        let data = wire(text);
        if missing.iter().all(|(other, _)| *other != data) {
            missing.push((data, text));
        }
    }
    let mut merged = Merged { records: Vec::new(), claimed: Vec::new() };
    for text in records {
        let data = wire(text);
        let (own, shared) = (is_claimed(&data, true), is_claimed(&data, false));
        let is_wanted = missing.iter().any(|(other, _)| *other == data);
        missing.retain(|(other, _)| *other != data);
        if is_wanted && (own || shared) {
            merged.claimed.push(text.clone());
        }
        if is_wanted || shared || !own {
            merged.records.push(text.clone());
        }
    }
    for (_, text) in missing {
        merged.records.push(text.to_owned());
        merged.claimed.push(text.to_owned());
    }
    merged
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resource(id: &str) -> Resource {
        Resource { handler: "h".into(), kind: "instance".into(), id: id.into() }
    }

    #[test]
    fn newest_state_wins_and_deletion_is_final() {
        let version = |revision, at| Version { revision, at: Timestamp::from_micros(at) };
        let state = |version, records| ResourceState { resource: resource("a"), version, records };
        let live = Some(LastEvent { version: version(2, 50), deleted: false });
        assert!(state(version(2, 50), Some(vec![])).supersedes(live));
        assert!(state(version(3, 10), Some(vec![])).supersedes(live), "the revision counts before the clock");
        assert!(!state(version(2, 49), Some(vec![])).supersedes(live));
        assert!(state(version(0, 1), None).supersedes(live));
        let deleted = Some(LastEvent { version: version(0, 1), deleted: true });
        assert!(!state(version(9, 99), Some(vec![])).supersedes(deleted));
    }

    #[test]
    fn merge_touches_only_the_records_of_one_resource() {
        let claim = |id, data: &str| Claim { resource: resource(id), data: data.into() };
        let records = ["2001:db8::1", "2001:db8::2", "2001:DB8:0::3"].map(String::from);
        let claims = [claim("a", "2001:db8::1"), claim("a", "2001:db8::2"), claim("b", "2001:db8::2")];
        let merged = |wanted: &[&str]| merge(RecordType::Aaaa, &records, &claims, &resource("a"), wanted);
        assert_eq!(merged(&[]).records, ["2001:db8::2", "2001:DB8:0::3"]);
        let replaced = merged(&["2001:db8::3", "2001:db8::4", "2001:db8::4", "2001:db8::2"]);
        assert_eq!(replaced.records, ["2001:db8::2", "2001:DB8:0::3", "2001:db8::4"]);
        assert_eq!(replaced.claimed, ["2001:db8::2", "2001:db8::4"]);
    }
}
