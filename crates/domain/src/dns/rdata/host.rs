//! MX (RFC 1035 section 3.3.9, RFC 7505) and SRV (RFC 2782) records.

use std::fmt;

use super::Data;
use super::error::Flaw;
use super::fields::{Fields, canonical_number, domain_or_root, number, split_exactly};
use super::wire::Reader;
use crate::dns::name::Name;

/// A mail exchanger. An exchange of `.` is a null MX: the domain accepts no mail (RFC 7505).
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Mx {
    /// Lower values are tried first.
    pub preference: u16,
    pub exchange: Name,
}

impl Data for Mx {
    fn from_api(text: &str) -> Result<Self, Flaw> {
        let [preference, exchange] = split_exactly(text)?;
        Ok(Self { preference: canonical_number(preference)?, exchange: domain_or_root(exchange)? })
    }

    fn from_fields(fields: &mut Fields<'_>) -> Result<Self, Flaw> {
        Ok(Self { preference: fields.number()?, exchange: fields.name()? })
    }

    fn from_wire(wire: &mut Reader<'_>) -> Result<Self, Flaw> {
        Ok(Self { preference: wire.u16()?, exchange: wire.name()? })
    }

    fn write_wire(&self, out: &mut Vec<u8>) {
        out.extend(self.preference.to_be_bytes());
        self.exchange.write_wire(out);
    }
}

impl fmt::Display for Mx {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.preference, self.exchange)
    }
}

/// The location of a service. A target of `.` means that the service is not available.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Srv {
    /// Lower values are tried first.
    pub priority: u16,
    /// The relative weight among records of equal priority.
    pub weight: u16,
    pub port: u16,
    pub target: Name,
}

impl Data for Srv {
    fn from_api(text: &str) -> Result<Self, Flaw> {
        let [priority, weight, port, target] = split_exactly(text)?;
        Ok(Self {
            priority: number(priority)?,
            weight: number(weight)?,
            port: number(port)?,
            target: domain_or_root(target)?,
        })
    }

    fn from_fields(fields: &mut Fields<'_>) -> Result<Self, Flaw> {
        Ok(Self {
            priority: fields.number()?,
            weight: fields.number()?,
            port: fields.number()?,
            target: fields.name()?,
        })
    }

    fn from_wire(wire: &mut Reader<'_>) -> Result<Self, Flaw> {
        Ok(Self { priority: wire.u16()?, weight: wire.u16()?, port: wire.u16()?, target: wire.name()? })
    }

    fn write_wire(&self, out: &mut Vec<u8>) {
        for number in [self.priority, self.weight, self.port] {
            out.extend(number.to_be_bytes());
        }
        self.target.write_wire(out);
    }
}

impl fmt::Display for Srv {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} {} {}", self.priority, self.weight, self.port, self.target)
    }
}
