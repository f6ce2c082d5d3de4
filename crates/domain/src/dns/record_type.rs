//! DNS record types: named variants for types with their own Rust type, and numbers for all others.
//!
//! Invariants: a named type is never represented as `Other`. Types are serialized by number, so adding a variant does
//! not change any message schema.

use std::fmt;
use std::str::FromStr;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// A string that is not a record type.
#[derive(Debug, Clone, PartialEq, Eq, Error, Serialize, Deserialize)]
#[error("'{text}' is not a record type")]
pub struct UnknownRecordType {
    pub text: String,
}

macro_rules! record_types {
    ($($variant:ident = $number:literal $text:literal;)+) => {
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
        #[serde(from = "u16", into = "u16")]
        pub enum RecordType {
            $(#[doc = concat!($text, ", type ", stringify!($number), ".")] $variant,)+
            /// Any other type, by number; printed as its mnemonic or as `TYPE123` (RFC 3597 section 5).
            Other(u16),
        }

        impl RecordType {
            /// The named types, in alphabetical order.
            pub const NAMED: &'static [Self] = &[$(Self::$variant),+];

            #[must_use]
            pub const fn from_number(number: u16) -> Self {
                match number {
                    $($number => Self::$variant,)+
                    other => Self::Other(other),
                }
            }

            #[must_use]
            pub const fn number(self) -> u16 {
                match self {
                    $(Self::$variant => $number,)+
                    Self::Other(number) => number,
                }
            }

            /// The type's name, `None` for `Other`.
            #[must_use]
            pub const fn name(self) -> Option<&'static str> {
                match self {
                    $(Self::$variant => Some($text),)+
                    Self::Other(_) => None,
                }
            }

            /// Looks up a type by its exact uppercase name, as the API requires.
            #[must_use]
            pub fn from_name(text: &str) -> Option<Self> {
                match text {
                    $($text => Some(Self::$variant),)+
                    _ => None,
                }
            }
        }
    };
}

record_types! {
    A = 1 "A";
    Aaaa = 28 "AAAA";
    Caa = 257 "CAA";
    Cert = 37 "CERT";
    Cname = 5 "CNAME";
    Https = 65 "HTTPS";
    Mx = 15 "MX";
    Naptr = 35 "NAPTR";
    Ns = 2 "NS";
    Ptr = 12 "PTR";
    Soa = 6 "SOA";
    Spf = 99 "SPF";
    Srv = 33 "SRV";
    Sshfp = 44 "SSHFP";
    Svcb = 64 "SVCB";
    Tlsa = 52 "TLSA";
    Txt = 16 "TXT";
}

/// The mnemonics of ALIAS and of the registered types that are represented as `Other`.
#[rustfmt::skip]
pub(crate) const MNEMONICS: &[(u16, &str)] = &[
    (3, "MD"), (4, "MF"), (7, "MB"), (8, "MG"), (9, "MR"), (10, "NULL"), (11, "WKS"), (13, "HINFO"),
    (14, "MINFO"), (17, "RP"), (18, "AFSDB"), (19, "X25"), (20, "ISDN"), (21, "RT"), (22, "NSAP"),
    (23, "NSAP-PTR"), (24, "SIG"), (25, "KEY"), (26, "PX"), (27, "GPOS"), (29, "LOC"), (30, "NXT"),
    (31, "EID"), (32, "NIMLOC"), (34, "ATMA"), (36, "KX"), (38, "A6"), (39, "DNAME"), (40, "SINK"),
    (42, "APL"), (43, "DS"), (45, "IPSECKEY"), (46, "RRSIG"), (47, "NSEC"), (48, "DNSKEY"), (49, "DHCID"),
    (50, "NSEC3"), (51, "NSEC3PARAM"), (53, "SMIMEA"), (55, "HIP"), (56, "NINFO"), (57, "RKEY"),
    (58, "TALINK"), (59, "CDS"), (60, "CDNSKEY"), (61, "OPENPGPKEY"), (62, "CSYNC"), (63, "ZONEMD"),
    (66, "DSYNC"), (67, "HHIT"), (68, "BRID"), (104, "NID"), (105, "L32"), (106, "L64"), (107, "LP"),
    (108, "EUI48"), (109, "EUI64"), (240, "ALIAS"),
    (249, "TKEY"), (250, "TSIG"), (256, "URI"), (258, "AVC"), (259, "DOA"),
    (260, "AMTRELAY"), (261, "RESINFO"), (262, "WALLET"), (32768, "TA"), (32769, "DLV"),
];

impl RecordType {
    /// Not a type of DNS: see [`crate::zone::alias`]. Its number is an unassigned one among the meta types,
    /// which no zone or dynamic update can hold. A private number such as PowerDNS's 65401 may be in use as data.
    pub const ALIAS: Self = Self::Other(240);
    pub const DHCID: Self = Self::Other(49);
    pub const DNAME: Self = Self::Other(39);
    pub const DS: Self = Self::Other(43);
    pub const DNSKEY: Self = Self::Other(48);
    pub const HINFO: Self = Self::Other(13);
    pub const LOC: Self = Self::Other(29);
    pub const OPENPGPKEY: Self = Self::Other(61);
    pub const RP: Self = Self::Other(17);
    pub const SMIMEA: Self = Self::Other(53);
    pub const URI: Self = Self::Other(256);
    /// In a list of supported types: every type that [`Self::common`] omits. No record has this reserved number.
    pub const UNCOMMON: Self = Self::Other(0);

    /// The types that a list of supported types must name one by one.
    pub fn common() -> impl Iterator<Item = Self> {
        #[rustfmt::skip]
        let more = [
            Self::DHCID, Self::DNAME, Self::DS, Self::HINFO, Self::LOC, Self::OPENPGPKEY, Self::RP, Self::SMIMEA,
            Self::URI,
        ];
        Self::NAMED.iter().copied().chain(more)
    }

    /// The registered mnemonic. Unlike [`Self::name`], this covers types represented as `Other`.
    #[must_use]
    pub fn mnemonic(self) -> Option<&'static str> {
        let other = || MNEMONICS.iter().find(|(number, _)| *number == self.number()).map(|(_, name)| *name);
        self.name().or_else(other)
    }

    /// The types represented as `Other` that have a mnemonic.
    pub fn others_with_mnemonic() -> impl Iterator<Item = Self> {
        MNEMONICS.iter().map(|(number, _)| Self::Other(*number))
    }

    /// Parses an uppercase mnemonic or `TYPE123`, as the API and the configuration require.
    #[must_use]
    pub fn from_uppercase(text: &str) -> Option<Self> {
        text.parse().ok().filter(|_| !text.bytes().any(|b| b.is_ascii_lowercase()))
    }

    /// The text in database columns: `TYPE123` for every `Other`, which all releases can read.
    #[must_use]
    pub fn stored_name(self) -> String {
        self.name().map_or_else(|| format!("TYPE{}", self.number()), str::to_owned)
    }

    /// True for the records that a signer generates: signatures, denial of existence, keys and the zone digest. 65534
    /// is BIND's signing state.
    #[must_use]
    pub const fn is_signing_data(self) -> bool {
        matches!(self.number(), 24 | 30 | 46..=48 | 50 | 51 | 59 | 60 | 63 | 65534)
    }

    /// False for query and meta types (RFC 6895 section 3.1) and for MD and MF, which name servers refuse to load.
    #[must_use]
    pub const fn is_data(self) -> bool {
        !matches!(self.number(), 0 | 3 | 4 | 41 | 128..=255)
    }

    /// Returns true if primary zones may have this type, given the configured list of supported types. ALIAS
    /// does not depend on the list, because it has a setting of its own.
    #[must_use]
    pub fn is_supported(self, supported: &[Self]) -> bool {
        let is_uncommon = || supported.contains(&Self::UNCOMMON) && !Self::common().any(|kind| kind == self);
        self == Self::ALIAS
            || self.is_data() && !self.is_signing_data() && (supported.contains(&self) || is_uncommon())
    }
}

impl From<u16> for RecordType {
    fn from(number: u16) -> Self {
        Self::from_number(number)
    }
}

impl From<RecordType> for u16 {
    fn from(rtype: RecordType) -> Self {
        rtype.number()
    }
}

impl fmt::Display for RecordType {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.mnemonic() {
            Some(name) => f.pad(name),
            None => f.pad(&format!("TYPE{}", self.number())),
        }
    }
}

/// Parses a mnemonic or `TYPE123` case-insensitively, as in zone files.
impl FromStr for RecordType {
    type Err = UnknownRecordType;

    fn from_str(text: &str) -> Result<Self, UnknownRecordType> {
        let upper = text.to_ascii_uppercase();
        let number = || {
            let digits = upper.strip_prefix("TYPE")?;
            let plain = !digits.is_empty() && digits.bytes().all(|b| b.is_ascii_digit());
            plain.then(|| digits.parse().ok().map(Self::from_number)).flatten()
        };
        let other =
            || MNEMONICS.iter().find(|(_, name)| *name == upper).map(|(number, _)| Self::Other(*number));
        let found = Self::from_name(&upper).or_else(other).or_else(number);
        found.ok_or_else(|| UnknownRecordType { text: text.into() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_and_numbers_are_one_to_one() {
        for rtype in RecordType::NAMED {
            assert_eq!(RecordType::from_number(rtype.number()), *rtype);
            assert_eq!(RecordType::from_name(rtype.name().unwrap()), Some(*rtype));
            assert_eq!(rtype.to_string().to_lowercase().parse(), Ok(*rtype));
        }
        assert_eq!(RecordType::NAMED.len(), 17);
        assert!(RecordType::NAMED.is_sorted_by_key(|t| t.name()));
    }

    #[test]
    fn from_name_requires_exact_match() {
        assert_eq!(RecordType::from_name("AAAA"), Some(RecordType::Aaaa));
        for text in ["aaaa", "TYPE1", " A", "", "ANY"] {
            assert_eq!(RecordType::from_name(text), None, "{text}");
        }
    }

    #[test]
    fn rfc3597_section_5_unknown_types_have_a_number() {
        assert_eq!("TYPE731".parse(), Ok(RecordType::Other(731)));
        assert_eq!("type1".parse(), Ok(RecordType::A));
        assert_eq!(RecordType::Other(731).to_string(), "TYPE731");
        for text in ["TYPE", "TYPE65536", "TYPE+1", "TYPE1x", "BOGUS"] {
            assert!(text.parse::<RecordType>().is_err(), "{text}");
        }
    }

    #[test]
    fn other_types_print_their_mnemonic_and_are_stored_by_number() {
        for rtype in RecordType::others_with_mnemonic() {
            assert_eq!(RecordType::from_number(rtype.number()), rtype);
            assert_eq!(RecordType::from_uppercase(&rtype.to_string()), Some(rtype));
            assert_eq!(rtype.stored_name().parse(), Ok(rtype));
        }
        assert_eq!(
            (RecordType::DS.to_string(), RecordType::DS.stored_name()),
            ("DS".into(), "TYPE43".into())
        );
        assert_eq!(RecordType::from_uppercase("ds"), None);
    }

    #[test]
    fn supported_list_names_common_types_one_by_one() {
        let list = [RecordType::A, RecordType::UNCOMMON];
        for (text, expected) in [
            ("A", true),
            ("TYPE731", true),
            ("AFSDB", true),
            ("DS", false),
            ("RRSIG", false),
            ("TYPE0", false),
        ] {
            assert_eq!(text.parse::<RecordType>().unwrap().is_supported(&list), expected, "{text}");
        }
        assert!(!RecordType::Other(731).is_supported(&[RecordType::A]));
    }

    #[test]
    fn serializes_as_number() {
        assert_eq!(serde_json::to_string(&RecordType::Caa).unwrap(), "257");
        assert_eq!(serde_json::from_str::<RecordType>("65280").unwrap(), RecordType::Other(65280));
    }
}
