//! The messages for the changes of all of a caller's zones, and for changes by their origin.

use ordain_domain::page::Page;
use ordain_domain::zone::activity::{Changes, OriginFilter, Selection};
use ordain_domain::zone::history::HistoryItem;
use serde::{Deserialize, Serialize};

use super::Central;
use super::changes::{FindZoneChanges, ZoneChange};
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "find_changes" FindChanges => Open<Changes>, repeatable;
    "find_changes_by_origin" FindChangesByOrigin => Open<Changes>, repeatable;
    "find_history_without_keys" FindHistoryWithoutKeys => Page<ZoneChange>, repeatable;
    "find_history" FindHistory => Open<Page<HistoryItem>>, repeatable;
}

/// A [`FindChangesByOrigin`] for all origins. Only 0.7.0 sends it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindChanges {
    pub(crate) selection: Selection,
}

/// Lists the changes that have an author, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindChangesByOrigin {
    pub(crate) selection: Selection,
    pub(crate) origin: OriginFilter,
}

/// Lists a zone's change history.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindHistory {
    pub(crate) find: FindZoneChanges,
    /// Leaves out the changes by update keys.
    pub(crate) without_keys: bool,
}

/// Like [`FindZoneChanges`], without the changes by update keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindHistoryWithoutKeys(pub(crate) FindZoneChanges);
