//! The per-zone change counter, which is independent of the SOA serial.
//!
//! Invariants: it only increases. A zone is created at generation 1, so 0 means "never".

use std::fmt;

use serde::{Deserialize, Serialize};

/// The number of changes committed to a zone, up to and including this one.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Generation(u64);

impl Generation {
    /// Before any change.
    pub const NEVER: Self = Self(0);
    /// The generation of a newly created zone.
    pub const FIRST: Self = Self(1);

    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    #[must_use]
    pub const fn number(self) -> u64 {
        self.0
    }

    #[must_use]
    pub const fn next(self) -> Self {
        Self(self.0.saturating_add(1))
    }
}

impl fmt::Display for Generation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}
