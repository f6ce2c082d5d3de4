//! The message for a change set that was made from a zone file.

use serde::{Deserialize, Serialize};

use super::Central;
use super::changes::ApplyChangeset;
use crate::domain::zone::changeset::Applied;
use crate::rpcs;
use crate::transport::{LaneKey, Message as _};

rpcs! { @visibility pub(crate), Central;
    "apply_file_changes" ApplyFileChanges => Applied, once, key_with = lane, together;
}

/// Like [`ApplyChangeset`], but accepts the names and the data that an import does.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ApplyFileChanges(pub(crate) ApplyChangeset);

fn lane(message: &ApplyFileChanges) -> Option<LaneKey> {
    message.0.key()
}
