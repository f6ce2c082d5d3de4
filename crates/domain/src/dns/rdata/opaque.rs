//! Record data of unknown types (RFC 3597).

use std::fmt;
use std::hash::{Hash, Hasher};

use super::case::lower_names;
use super::encoding::write_hex;
use super::error::Flaw;
use super::fields::Fields;
use crate::dns::record_type::RecordType;

/// Uninterpreted RDATA.
#[derive(Debug, Clone, Eq)]
pub struct Opaque {
    number: u16,
    octets: Vec<u8>,
}

impl Opaque {
    /// `number` must not be a type that `RecordType` names.
    pub(super) const fn new(number: u16, octets: Vec<u8>) -> Self {
        Self { number, octets }
    }

    #[must_use]
    pub const fn record_type(&self) -> RecordType {
        RecordType::from_number(self.number)
    }

    #[must_use]
    pub fn octets(&self) -> &[u8] {
        &self.octets
    }

    fn canonical(&self) -> (u16, Vec<u8>) {
        let mut octets = self.octets.clone();
        lower_names(self.number, &mut octets);
        (self.number, octets)
    }
}

impl PartialEq for Opaque {
    fn eq(&self, other: &Self) -> bool {
        self.octets.eq_ignore_ascii_case(&other.octets) && self.canonical() == other.canonical()
    }
}

impl Hash for Opaque {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.canonical().hash(state);
    }
}

/// Parses the fields after `\#`: a length, then that many octets in hexadecimal.
pub(super) fn read_octets(fields: &mut Fields<'_>) -> Result<Vec<u8>, Flaw> {
    let length: usize = fields.number()?;
    let octets = fields.hex()?;
    if octets.len() == length { Ok(octets) } else { Err(Flaw::Hex) }
}

impl fmt::Display for Opaque {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "\\# {}", self.octets.len())?;
        if !self.octets.is_empty() {
            f.write_str(" ")?;
            write_hex(f, &self.octets)?;
        }
        Ok(())
    }
}
