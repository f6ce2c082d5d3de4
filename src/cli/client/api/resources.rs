//! The fields that several commands read from the API's replies. A type that one command reads is in that command's
//! file.
//!
//! A type has only the fields that the client decides by or sends back. Such a field is required if every server with
//! that route sends it: each release of Ordain, and Designate. Otherwise it is an `Option` or has a default, and its
//! comment says when it is missing. A field that may be null but must be present is read with [`nullable`].

use ordain_domain::dns::zonefile::Finding;
use serde::Deserialize;

use super::reply::{Unread, nullable};
use crate::cli::client::path;

/// One page of a list, without its items.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Page {
    pub(in crate::cli::client) links: PageLinks,
}

#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct PageLinks {
    /// Missing on the last page.
    pub(in crate::cli::client) next: Option<Unread>,
}

/// One page of a list that names its own marker, without its items.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct MarkedPage {
    /// Null on the last page.
    #[serde(deserialize_with = "nullable")]
    pub(in crate::cli::client) marker: Option<String>,
}

/// A zone or a task that is being polled.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Progress {
    pub(in crate::cli::client) status: String,
    /// Only a zone has a pool.
    pub(in crate::cli::client) pool_id: Option<Unread>,
}

#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Zone {
    pub(in crate::cli::client) id: String,
    pub(in crate::cli::client) name: String,
    #[serde(rename = "type")]
    pub(in crate::cli::client) kind: String,
    pub(in crate::cli::client) status: String,
    pub(in crate::cli::client) action: String,
    /// Null for a zone without an owner.
    pub(in crate::cli::client) project_id: Option<String>,
    /// Present only if a single zone is read and is in ERROR.
    pub(in crate::cli::client) status_reason: Option<String>,
}

impl Zone {
    pub(in crate::cli::client) fn path(&self) -> String {
        path("/zones", &self.id)
    }
}

/// The state of a zone on its name servers. The commands work without it, because a token may not read it.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct NameserverStatus {
    /// Null if nothing is wrong.
    pub(in crate::cli::client) reason: Option<String>,
    /// Missing if there are none.
    #[serde(default)]
    pub(in crate::cli::client) warnings: Vec<String>,
    /// The number of the newest change.
    pub(in crate::cli::client) generation: u64,
    /// The name servers have all changes up to this number.
    pub(in crate::cli::client) propagated_generation: u64,
}

/// `record add` and `record remove` write the records, the TTL and the description back, and would clear a missing one.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Recordset {
    pub(in crate::cli::client) id: String,
    pub(in crate::cli::client) name: String,
    #[serde(rename = "type")]
    pub(in crate::cli::client) kind: String,
    pub(in crate::cli::client) records: Vec<String>,
    #[serde(deserialize_with = "nullable")]
    pub(in crate::cli::client) ttl: Option<u32>,
    #[serde(deserialize_with = "nullable")]
    pub(in crate::cli::client) description: Option<String>,
    /// A write names it, so that the write fails if another writer has changed the recordset.
    pub(in crate::cli::client) version: u64,
    /// Only an ALIAS has it.
    pub(in crate::cli::client) alias: Option<AliasStatus>,
}

#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct AliasStatus {
    pub(in crate::cli::client) state: String,
    pub(in crate::cli::client) addresses: Vec<String>,
    /// Null if the last lookup has succeeded.
    pub(in crate::cli::client) error: Option<String>,
}

/// A recordset before or after a change, in a plan or in a zone's history.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Records {
    #[serde(deserialize_with = "nullable")]
    pub(in crate::cli::client) ttl: Option<u32>,
    pub(in crate::cli::client) records: Vec<String>,
}

/// A value before and after a change.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Altered<T> {
    pub(in crate::cli::client) old: T,
    pub(in crate::cli::client) new: T,
}

/// The result of a change set or a rollback.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Applied {
    pub(in crate::cli::client) changes: Vec<AppliedChange>,
    /// Present only if a rollback or an undo changes the zone's TTL.
    pub(in crate::cli::client) zone_ttl: Option<Altered<u32>>,
    /// Missing unless the request named an edit.
    pub(in crate::cli::client) edit_id: Option<String>,
    /// Missing if there are none.
    #[serde(default)]
    pub(in crate::cli::client) warnings: Vec<Warning>,
    /// Missing if there are none.
    #[serde(default)]
    pub(in crate::cli::client) notes: Vec<Warning>,
}

#[derive(Debug, Clone, Deserialize)]
pub(in crate::cli::client) struct AppliedChange {
    pub(in crate::cli::client) result: String,
    pub(in crate::cli::client) recordset: WrittenRecordset,
}

#[derive(Debug, Clone, Deserialize)]
pub(in crate::cli::client) struct WrittenRecordset {
    pub(in crate::cli::client) id: String,
    #[serde(rename = "type")]
    pub(in crate::cli::client) kind: String,
}

/// A warning or a note of the zone checker.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Warning {
    pub(in crate::cli::client) message: String,
}

/// The errors or the warnings that the server has found in a zone file.
#[derive(Debug, Clone, Copy)]
pub(in crate::cli::client) struct ServerFindings<'a> {
    pub(in crate::cli::client) listed: &'a [Finding],
    /// Includes those that the server did not list.
    pub(in crate::cli::client) total: usize,
}

/// Who the caller is.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Session {
    #[serde(deserialize_with = "nullable")]
    pub(in crate::cli::client) project_id: Option<String>,
    /// Null unless the token was made through the API.
    pub(in crate::cli::client) token_id: Option<String>,
}
