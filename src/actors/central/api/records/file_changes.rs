//! The messages for the change sets that plans make: from a zone file, and to undo a change.

use ordain_domain::zone::changeset::{Applied, Reverted};
use ordain_domain::zone::generation::Generation;
use serde::{Deserialize, Serialize};

use super::Central;
use super::changes::ApplyChangeset;
use crate::rpcs;
use crate::transport::{LaneKey, Message as _};

rpcs! { @visibility pub(crate), Central;
    "apply_file_changes" ApplyFileChanges => Applied, once, key_with = lane, together;
    "apply_undo" ApplyUndo => Applied, once, key_with = lane_of_undo, together;
    "undo_change" UndoChange => Reverted, once, key_with = lane_of_change, together;
}

/// Like [`ApplyChangeset`], but accepts the names and the data that an import does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ApplyFileChanges(pub(crate) ApplyChangeset);

fn lane(message: &ApplyFileChanges) -> Option<LaneKey> {
    message.0.key()
}

/// Like [`ApplyChangeset`], but the recordsets that a change has deleted return with their id, project and description,
/// and so does the zone's TTL.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UndoChange(pub(crate) ApplyUndo);

fn lane_of_change(message: &UndoChange) -> Option<LaneKey> {
    message.0.key()
}

/// The content of an [`UndoChange`]. The API of 0.7.0 sends it by itself during an upgrade.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ApplyUndo {
    pub(crate) changeset: ApplyChangeset,
    pub(crate) undoes: Generation,
    /// As in [`ApplyFileChanges`].
    pub(crate) is_from_file: bool,
}

fn lane_of_undo(message: &ApplyUndo) -> Option<LaneKey> {
    message.changeset.key()
}
