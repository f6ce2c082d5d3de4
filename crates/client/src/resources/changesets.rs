//! Change sets, which change many recordsets of a zone atomically. Designate lacks them.

use serde::{Deserialize, Serialize};

use super::zones::zone_path;
use crate::{Client, Method, NewRecordset, Recordset, Request, Result, Status};

/// Changes of one zone that are applied together, or not at all. Each recordset may appear once.
#[derive(Debug, Clone, Serialize)]
#[must_use]
pub struct ChangeSet {
    changes: Vec<Change>,
    #[serde(skip_serializing_if = "Option::is_none")]
    if_serial: Option<u32>,
    dry_run: bool,
}

impl ChangeSet {
    /// The order of the changes does not matter.
    pub fn new(changes: impl IntoIterator<Item = Change>) -> Self {
        Self { changes: changes.into_iter().collect(), if_serial: None, dry_run: false }
    }

    /// Fails with `serial_mismatch` if the zone has changed since it was ACTIVE with this serial.
    pub fn if_serial(self, serial: u32) -> Self {
        Self { if_serial: Some(serial), ..self }
    }

    /// Checks the changes and reports their results, but stores nothing.
    pub fn dry_run(self) -> Self {
        Self { dry_run: true, ..self }
    }

    /// A condition, a creation or a deletion would fail because of the change set's own first attempt.
    fn is_repeatable(&self) -> bool {
        let is_plain_upsert = |change: &Change| change.op == "upsert" && change.if_match.is_none();
        self.dry_run || self.if_serial.is_none() && self.changes.iter().all(is_plain_upsert)
    }
}

/// An item of a [`ChangeSet`].
#[derive(Debug, Clone, Serialize)]
#[must_use]
pub struct Change {
    op: &'static str,
    #[serde(flatten)]
    recordset: NewRecordset,
    #[serde(skip_serializing_if = "Option::is_none")]
    if_match: Option<u64>,
}

impl Change {
    /// Creates a recordset, which must not exist.
    pub const fn create(recordset: NewRecordset) -> Self {
        Self { op: "create", recordset, if_match: None }
    }

    /// Replaces a recordset, which must exist. A TTL or a description that is not set is cleared.
    pub const fn replace(recordset: NewRecordset) -> Self {
        Self { op: "replace", recordset, if_match: None }
    }

    /// Creates or replaces a recordset.
    pub const fn upsert(recordset: NewRecordset) -> Self {
        Self { op: "upsert", recordset, if_match: None }
    }

    /// Deletes a recordset, which must exist.
    pub fn delete(name: impl Into<String>, kind: impl Into<String>) -> Self {
        Self {
            op: "delete",
            recordset: NewRecordset::without_content(name.into(), kind.into()),
            if_match: None,
        }
    }

    /// Fails unless the recordset has this [version](Recordset::version).
    /// [`ApiError::is_conflict`](crate::ApiError::is_conflict) recognises that failure.
    pub fn if_match(self, version: u64) -> Self {
        Self { if_match: Some(version), ..self }
    }
}

/// The result of a change set.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Applied {
    /// The result of each item, in the order of the request.
    pub changes: Vec<AppliedChange>,
    /// True if the results after the first 8 MiB lack their records.
    #[serde(default)]
    pub shortened: bool,
    /// The zone's status.
    pub status: Status,
    /// The number of the zone's newest change.
    pub generation: u64,
    /// Probable mistakes. They do not stop a change set, so look at those of a dry run first.
    #[serde(default)]
    pub warnings: Vec<Remark>,
    /// Remarks that are often harmless.
    #[serde(default)]
    pub notes: Vec<Remark>,
}

/// The result of one item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct AppliedChange {
    /// What the item has done.
    pub result: Effect,
    /// The recordset afterwards, or before its deletion.
    pub recordset: Recordset,
}

/// What an item has done.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum Effect {
    /// The recordset is new.
    Created,
    /// The recordset has changed.
    Updated,
    /// The recordset is gone.
    Deleted,
    /// The recordset was like this already.
    Unchanged,
    /// A result that this release does not know.
    #[serde(untagged)]
    Other(String),
}

/// A warning or a note of the zone checker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Remark {
    /// Its kind, such as `lost_mail_servers`.
    pub code: String,
    /// The name that it is about.
    pub name: String,
    /// The whole text.
    pub message: String,
}

impl Client {
    /// Applies a change set to a zone.
    pub async fn apply(&self, zone_id: &str, changes: &ChangeSet) -> Result<Applied> {
        let request = Request::new(Method::POST, format!("{}/changesets", zone_path(zone_id)));
        self.call(&request.json(changes)?.repeatable(changes.is_repeatable())).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_upserts_without_conditions_are_repeated() {
        let www = || NewRecordset::new("www.example.org.", "A", ["192.0.2.1"]);
        for (changes, expected) in [
            (ChangeSet::new([Change::upsert(www())]), true),
            (ChangeSet::new([Change::create(www())]).dry_run(), true),
            (ChangeSet::new([Change::upsert(www())]).if_serial(1), false),
            (ChangeSet::new([Change::upsert(www()).if_match(1)]), false),
            (ChangeSet::new([Change::upsert(www()), Change::delete("old.example.org.", "A")]), false),
        ] {
            assert_eq!(changes.is_repeatable(), expected, "{changes:?}");
        }
    }
}
