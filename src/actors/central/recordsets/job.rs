//! The requests that [`super::batch`] queues, and their results.

use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::zone::changeset::{self, Applied, Item};
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::recordsets::{ChangeContext, Subject};
use serde::Serialize;
use tracing::Span;

use super::prepared::Prepared;
use crate::actors::central::api::changes::ApplyChangeset;
use crate::actors::central::api::recordsets::{CreateRecordset, DeleteRecordset, UpdateRecordset};
use crate::actors::central::zones::lag::Lag;
use crate::transport::{Cx, Message as _};

/// A request with its context.
#[derive(Debug)]
pub(crate) struct Job {
    pub(super) cx: Cx,
    pub(super) prepared: Prepared,
    pub(super) request: Request,
    pub(super) lag: Lag,
    pub(super) span: Span,
}

#[derive(Debug)]
pub(super) enum Request {
    Single(Change),
    Changeset(ApplyChangeset),
}

/// A change to one recordset.
#[derive(Debug)]
pub(crate) enum Change {
    Create(RecordsetId, CreateRecordset),
    Update(UpdateRecordset),
    Delete(DeleteRecordset),
}

/// The result of a request. It is encoded as the reply that it holds.
#[derive(Debug, Serialize)]
#[serde(untagged)]
pub(crate) enum Changed {
    Single(Box<Recordset>),
    Changeset(Box<Applied>),
}

impl Request {
    pub(super) const fn zone(&self) -> ZoneId {
        match self {
            Self::Single(change) => change.zone(),
            Self::Changeset(m) => m.zone_id,
        }
    }

    /// The recordset whose context is loaded with the zone. A change set loads its recordsets separately.
    pub(super) const fn subject(&self) -> Option<Subject<'_>> {
        match self {
            Self::Single(Change::Create(_, m)) => Some(Subject::New(&m.name)),
            Self::Single(Change::Update(m)) => Some(Subject::Old(m.id)),
            Self::Single(Change::Delete(m)) => Some(Subject::Old(m.id)),
            Self::Changeset(_) => None,
        }
    }

    pub(super) const fn name(&self) -> &'static str {
        match self {
            Self::Single(Change::Create(..)) => CreateRecordset::NAME,
            Self::Single(Change::Update(_)) => UpdateRecordset::NAME,
            Self::Single(Change::Delete(_)) => DeleteRecordset::NAME,
            Self::Changeset(_) => ApplyChangeset::NAME,
        }
    }

    /// The lookup keys of a change set's names. `None` if it is empty or identifies a recordset by id.
    pub(super) fn changeset_name_keys(&self) -> Option<Vec<String>> {
        let key = |item: &Item| match &item.subject {
            changeset::Subject::Named(name, _) => Some(name.key()),
            changeset::Subject::Known(_) => None,
        };
        match self {
            Self::Changeset(m) if !m.items.is_empty() => m.items.iter().map(key).collect(),
            _ => None,
        }
    }
}

impl Change {
    pub(super) const fn zone(&self) -> ZoneId {
        match self {
            Self::Create(_, m) => m.zone_id,
            Self::Update(m) => m.zone_id,
            Self::Delete(m) => m.zone_id,
        }
    }

    /// The new records.
    pub(super) fn records(&self) -> &[String] {
        match self {
            Self::Create(_, m) => &m.records,
            Self::Update(m) => m.changes.records.as_deref().unwrap_or_default(),
            Self::Delete(_) => &[],
        }
    }

    /// Lookup key of the affected owner name; empty if the recordset does not exist.
    pub(super) fn name_key(&self, context: &ChangeContext) -> String {
        match self {
            Self::Create(_, m) => m.name.key(),
            Self::Update(_) | Self::Delete(_) => {
                context.set.as_ref().map_or_else(String::new, |set| set.name.key())
            }
        }
    }
}

impl Changed {
    /// Whether the result must be published.
    pub(super) fn changes_zone(&self) -> bool {
        match self {
            Self::Single(_) => true,
            Self::Changeset(applied) => applied.changes_anything(),
        }
    }

    /// Lookup keys of the affected owner names.
    pub(super) fn name_keys(&self) -> Vec<String> {
        match self {
            Self::Single(set) => vec![set.name.key()],
            Self::Changeset(applied) => applied.effects.iter().map(|one| one.recordset.name.key()).collect(),
        }
    }
}
