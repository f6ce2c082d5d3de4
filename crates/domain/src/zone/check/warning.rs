//! A warning of the checker, and the codes that identify its kinds.
//!
//! Invariants: a released code keeps its name and meaning. The text of a warning is printable ASCII.

use std::fmt;

use serde::{Deserialize, Serialize};

use super::Set;
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;

/// Maximum characters of a record, or of a part of one, that a warning quotes.
const MAX_QUOTED: usize = 80;
/// The values that a remark lists.
const MAX_LISTED: usize = 3;

macro_rules! codes {
    ($($variant:ident $text:literal,)+) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum Code { $($variant,)+ }

        impl Code {
            pub const fn as_str(self) -> &'static str {
                match self { $(Self::$variant => $text,)+ }
            }

            pub(super) fn from_text(text: &str) -> Option<Self> {
                match text { $($text => Some(Self::$variant),)+ _ => None }
            }
        }

        /// The codes of the zone checker's warnings.
        pub const CODES: &[&str] = &[$($text,)+];
    };
}

codes! {
    TwoSpfPolicies "two_spf_policies",
    InvalidSpf "invalid_spf",
    SpfLookups "spf_lookups",
    SpfAllowsAll "spf_allows_all",
    SpfTypeOnly "spf_type_only",
    TwoDmarcPolicies "two_dmarc_policies",
    InvalidDmarc "invalid_dmarc",
    MisplacedDmarc "misplaced_dmarc",
    InvalidDkim "invalid_dkim",
    OddCharacters "odd_characters",
    NullMx "null_mx",
    MissingFinalDot "missing_final_dot",
    AddressAsTarget "address_as_target",
    AddressAsName "address_as_name",
    NonAsciiTarget "non_ascii_target",
    TargetWithoutAddress "target_without_address",
    TargetIsCname "target_is_cname",
    MissingGlue "missing_glue",
    DanglingCname "dangling_cname",
    CnameLoop "cname_loop",
    BelowDelegation "below_delegation",
    BelowDname "below_dname",
    DsWithoutNs "ds_without_ns",
    WrongDelegation "wrong_delegation",
    MissingSpfPolicy "missing_spf_policy",
    MissingSpfHost "missing_spf_host",
    FallsToWildcard "falls_to_wildcard",
    StaleHint "stale_hint",
    StaleMtaSts "stale_mta_sts",
    MovesMail "moves_mail",
    FollowsChange "follows_change",
    OtherFamily "other_family",
    NameServerAddress "name_server_address",
    PowerdnsAlias "powerdns_alias",
    FailingAlias "failing_alias",
    UnknownCaaTag "unknown_caa_tag",
    UnusableData "unusable_data",
    LowTtl "low_ttl",
    TwoDkimKeys "two_dkim_keys",
    CopyingLeftover "copying_leftover",
    HidesWildcard "hides_wildcard",
    MissingInOtherZone "missing_in_other_zone",
    BelowChildZone "below_child_zone",
    PrivateType "private_type",
    IgnoredSpfTerm "ignored_spf_term",
    PrivateKey "private_key",
    UnreachablePtr "unreachable_ptr",
    StaleDs "stale_ds",
    LostMailServers "lost_mail_servers",
    ReplacedMailServers "replaced_mail_servers",
    LostSpfSenders "lost_spf_senders",
    UnenforcedDmarc "unenforced_dmarc",
    ReplacedPolicy "replaced_policy",
    UncountedLookups "uncounted_lookups",
    LostDkimKey "lost_dkim_key",
    ExcludingCaa "excluding_caa",
    FirstCaa "first_caa",
    DisplacedData "displaced_data",
    DisplacedAddress "displaced_address",
    LostIpv4 "lost_ipv4",
    CheckIncomplete "check_incomplete",
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Warning {
    /// One of [`CODES`]. It travels as text, so that an older process can pass on a newer code.
    pub code: String,
    pub name: Name,
    pub kind: RecordType,
    /// The start of the record's data. `None` if the warning is about the whole recordset.
    pub record: Option<String>,
    pub harm: String,
    pub correction: String,
    /// The record's index in its [`Set`].
    #[serde(skip)]
    pub index: usize,
}

impl fmt::Display for Warning {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { code, name, kind, record, harm, correction, .. } = self;
        let space = if record.is_some() { " " } else { "" };
        write!(
            f,
            "{name} {kind}{space}{}: {harm}; {correction} [{code}]",
            record.as_deref().unwrap_or_default()
        )
    }
}

impl Set {
    /// The warning for a hosted ALIAS whose last lookup had this error. `None` for any other type.
    pub fn failing_alias(&self, error: &str) -> Option<Warning> {
        let harm = format!("its addresses are missing or outdated ({})", error.as_bytes().escape_ascii());
        (self.kind == RecordType::ALIAS)
            .then(|| self.warning(Code::FailingAlias, harm, "repair the target, or choose another"))
    }

    /// Says that this recordset is not checked completely.
    pub fn unchecked(&self) -> Warning {
        let harm = "the check is incomplete, because the records lead to too many names";
        self.warning(Code::CheckIncomplete, harm, "check their targets yourself")
    }

    /// A warning about the whole recordset.
    pub(super) fn warning(
        &self,
        code: Code,
        harm: impl Into<String>,
        correction: impl Into<String>,
    ) -> Warning {
        Warning {
            code: code.as_str().to_owned(),
            name: self.name.clone(),
            kind: self.kind,
            record: None,
            harm: harm.into(),
            correction: correction.into(),
            index: 0,
        }
    }
}

impl Warning {
    /// Says that a check of the zone `apex` may have missed something, and why.
    pub fn incomplete(apex: &Name, cause: impl fmt::Display) -> Self {
        let harm = format!("the check is incomplete, because {cause}");
        Set::read(apex.clone(), RecordType::Soa, &[]).warning(
            Code::CheckIncomplete,
            harm,
            "`ordain zone check --hosted` may find more",
        )
    }

    /// Narrows the warning to one record of its recordset.
    pub(super) fn at(self, index: usize, data: &RData) -> Self {
        Self { index, record: Some(shortened(&data.to_string())), ..self }
    }
}

/// The first values, for a message.
pub(super) fn listed(values: &[impl fmt::Display]) -> String {
    let first = Vec::from_iter(values.iter().take(MAX_LISTED).map(|value| shortened(&value.to_string())));
    first.join(", ") + if values.len() > MAX_LISTED { " and others" } else { "" }
}

/// A user's text for a message.
pub(super) fn quoted(text: &str) -> String {
    format!("'{}'", shortened(&text.as_bytes().escape_ascii().to_string()))
}

fn shortened(text: &str) -> String {
    text.get(..MAX_QUOTED)
        .filter(|start| start.len() < text.len())
        .map_or_else(|| text.to_owned(), |start| format!("{start}..."))
}
