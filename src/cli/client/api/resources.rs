//! The fields that several commands read from the API's replies. Zones and recordsets are those of `ordain-client`. A
//! type that one command reads is in that command's file.
//!
//! A type has only the fields that the client decides by or sends back. Such a field is required if every server with
//! that route sends it: each release of Ordain, and Designate. Otherwise it is an `Option` or has a default, and its
//! comment says when it is missing. A field that may be null but must be present is read with [`nullable`].

pub(in crate::cli::client) use ordain_client::{Recordset, Zone};
use ordain_domain::dns::zonefile::Finding;
use serde::Deserialize;

use super::reply::nullable;
use crate::cli::client::path;

/// A resource that knows its path below `/v2`.
pub(in crate::cli::client) trait HasPath {
    fn path(&self) -> String;
}

impl HasPath for Zone {
    fn path(&self) -> String {
        path("/zones", &self.id)
    }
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
