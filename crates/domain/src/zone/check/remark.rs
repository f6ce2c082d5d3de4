//! Decides what is a warning, and what is a note.
//!
//! Invariant: a warning means that something will probably break, so a correct edit has none. A released code stays a
//! warning, because jobs rely on it to fail.

use super::{Code, Warning};

/// A kind of remark of the checker, or of the plan of an edit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remark {
    Coded(Code),
    /// A merge creates a name such as `send.lab.lab.example.org`.
    RepeatedSubdomain,
    /// A merge keeps the zone's TTL or SPF terms.
    NotTaken,
    /// A replacement leaves an SPF network that has both addresses.
    WithinNetwork,
    /// A replacement leaves an SPF network that has only the old address.
    LeavesNetwork,
    /// A replacement may not change a recordset.
    NotReplaced,
    /// An undo deletes a recordset that may have replaced a managed one.
    ManagedReturns,
    NotCopied,
    CopiedProof,
    /// A copied record cannot work under the new name.
    UnfitCopy,
}

impl Remark {
    pub(crate) const fn is_note(self) -> bool {
        match self {
            Self::Coded(
                Code::FollowsChange
                | Code::OtherFamily
                | Code::DisplacedAddress
                | Code::FirstCaa
                | Code::ReplacedMailServers
                | Code::ReplacedPolicy
                | Code::UncountedLookups,
            )
            | Self::NotTaken
            | Self::WithinNetwork
            | Self::ManagedReturns
            | Self::NotCopied
            | Self::CopiedProof => true,
            Self::Coded(_)
            | Self::RepeatedSubdomain
            | Self::LeavesNetwork
            | Self::NotReplaced
            | Self::UnfitCopy => false,
        }
    }
}

impl Warning {
    /// False for the code of a later release.
    pub fn is_note(&self) -> bool {
        Code::from_text(&self.code).is_some_and(|code| Remark::Coded(code).is_note())
    }
}
