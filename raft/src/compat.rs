//! What exists only for programs written against a release: old names and old module paths.
//!
//! No other module uses it, except to re-export from it at the released path.

use crate::Token;
use crate::cluster::Node;

pub(crate) mod root {
    pub use crate::{ClockRate as Pace, GroupMember as Seat, WatchEvent as News};
}

pub(crate) mod cluster {
    pub use crate::cluster::{
        FormatVersions as Shapes, OperationOutcome as Operated, admin::operation, storage::disk,
    };
}

pub(crate) mod types {
    pub use crate::cluster::types::BatchReply as Answer;
}

pub(crate) mod operation {
    pub use crate::cluster::admin::operation::{GroupMemberLine as SeatLine, OperationOutcome as Operated};
}

pub(crate) mod command {
    pub use crate::command::ActiveVersions as Spoken;
}

impl Node {
    #[doc(hidden)]
    #[must_use]
    pub fn is_founding(&self) -> bool {
        self.is_bootstrapping()
    }

    #[doc(hidden)]
    pub fn outrank(&self, floor: Token) {
        self.raise_token_floor(floor);
    }
}

impl crate::machine::State {
    #[doc(hidden)]
    #[must_use]
    pub const fn spoken(&self) -> command::Spoken {
        self.active_versions()
    }
}

#[cfg(feature = "testing")]
impl crate::testing::net::MemoryNet {
    #[doc(hidden)]
    pub fn speak(&self, address: &str, versions: crate::cluster::FormatVersions) {
        self.advertise_versions(address, versions);
    }
}
