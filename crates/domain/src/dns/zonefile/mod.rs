//! Parses and writes zone files (RFC 1035 section 5) in memory.
//!
//! The parser supports `$ORIGIN`, `$TTL`, `$GENERATE`, parentheses, comments, quotes, escapes, relative names, omitted
//! owners, TTL and class in either order, TTL units and `\# length hex` (RFC 3597). It rejects `$INCLUDE`, so that
//! uploads cannot read local files; a client replaces it with [`Joined`].
//! [`import`] validates a whole zone and reports every error.
//!
//! Invariants:
//! - Parsing never panics and takes time linear in the input plus the generated records.
//! - `$GENERATE` output and [`parse`] are limited to [`MAX_TEXT`] and [`MAX_RECORDS`]. A [`Reader`] retains no records.
//! - The output of [`write_record`] parses back to the same record.

mod encoding;
mod entry;
mod error;
mod generate;
pub mod import;
mod joined;
mod lexer;
mod parser;
mod report;
mod scanner;
mod stored;
mod ttls;
mod writer;

use serde::{Deserialize, Serialize};

pub use self::encoding::{decode, is_utf16};
pub use self::encoding::{explain_nul, needs_conversion};
pub use self::error::{Problem, ZoneFileError};
pub use self::joined::Joined;
pub use self::lexer::ALIAS_COMMENT;
pub(crate) use self::lexer::split_record;
pub use self::parser::{Reader, parse};
#[cfg(test)]
pub(crate) use self::report::MAX_FINDINGS;
pub(crate) use self::report::excerpt;
pub use self::report::{Finding, Findings, Report};
pub use self::stored::parse_zone_file_rdata;
pub use self::stored::{read_stored, to_stored, to_text, to_zone_file};
pub use self::writer::{write_header, write_record};
use super::name::Name;
use super::rdata::{RData, Soa};
use super::ttl::Ttl;

/// Starts the line that names the zone's project, in a file from a name server's local copy. The parser ignores it.
pub const PROJECT_COMMENT: &str = "; ordain-project: ";

/// Maximum octets that [`parse`] accepts, and that `$GENERATE` may produce per file.
pub(crate) const MAX_TEXT: usize = 64 << 20;
/// Maximum records that [`parse`] accepts, and that `$GENERATE` may produce per file.
pub(crate) const MAX_RECORDS: usize = 1_000_000;

/// A parsed zone file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneFile {
    /// The zone name, determined as in [`Reader::origin`].
    pub origin: Name,
    /// The first `$TTL`.
    pub default_ttl: Option<Ttl>,
    /// The records in file order.
    pub records: Vec<ZoneRecord>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneRecord {
    /// The 1-based line number.
    pub line: u32,
    /// The owner name.
    pub name: Name,
    /// The first available of: the explicit TTL, the current `$TTL`, the previous record's TTL and, for an SOA record,
    /// its minimum field, which then acts as `$TTL`.
    pub ttl: Option<Ttl>,
    pub data: RData,
}

impl ZoneFile {
    /// Returns the apex SOA record and its TTL.
    #[must_use]
    pub fn soa(&self) -> Option<(&Soa, Option<Ttl>)> {
        self.records.iter().find_map(|record| match &record.data {
            RData::Soa(soa) if record.name == self.origin => Some((soa, record.ttl)),
            _ => None,
        })
    }
}

#[cfg(test)]
mod tests;
