//! The message for the changes of all of a caller's zones.

use serde::{Deserialize, Serialize};

use super::Central;
use crate::domain::zone::activity::{Changes, Selection};
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "find_changes" FindChanges => Open<Changes>, repeatable;
}

/// Lists the changes that have an author, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindChanges {
    pub(crate) selection: Selection,
}
