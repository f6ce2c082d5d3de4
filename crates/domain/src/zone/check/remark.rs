//! Decides what is a warning, and what is a note.
//!
//! Invariant: a warning means that something will probably break, so a correct edit has none. A released code stays a
//! warning, because jobs rely on it to fail.

use super::{Code, Warning};

/// A kind of remark of the checker, or of the plan of an edit.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Remark {
    Coded(Code),
    /// A merge deletes addresses or a CNAME, and gives the name others.
    DisplacedAddress,
    /// A merge deletes other records for a CNAME.
    DisplacedData,
    /// A merge replaces a CNAME or an ALIAS by AAAA records alone.
    LostIpv4,
    FirstCaa,
    /// The first CAA records of a name leave out Let's Encrypt.
    ExcludingCaa,
    /// A merge creates a name such as `send.lab.lab.example.org`.
    RepeatedSubdomain,
    NoMailServer,
    LostDkimKey,
    ReplacedPolicy,
    UnenforcedDmarc,
    LostSpfTerms,
    UncountedLookups,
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
            Self::Coded(Code::FollowsChange | Code::OtherFamily)
            | Self::DisplacedAddress
            | Self::FirstCaa
            | Self::ReplacedPolicy
            | Self::UncountedLookups
            | Self::NotTaken
            | Self::WithinNetwork
            | Self::ManagedReturns
            | Self::NotCopied
            | Self::CopiedProof => true,
            Self::Coded(_)
            | Self::DisplacedData
            | Self::LostIpv4
            | Self::ExcludingCaa
            | Self::RepeatedSubdomain
            | Self::NoMailServer
            | Self::LostDkimKey
            | Self::UnenforcedDmarc
            | Self::LostSpfTerms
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
