//! SOA records (RFC 1035 section 3.3.13) and conversion between email addresses and RNAME.

use std::fmt;

use super::Data;
use super::error::Flaw;
use super::fields::{Fields, canonical_number, split_exactly};
use super::wire::Reader;
use crate::dns::hostname::{HostnameError, unquote_local_part};
use crate::dns::name::Name;
use crate::dns::serial::Serial;

/// A zone's start of authority. Timers are in seconds.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Soa {
    /// The primary name server.
    pub mname: Name,
    /// The contact address, encoded as a name.
    pub rname: Name,
    pub serial: Serial,
    /// The interval at which secondaries check the serial.
    pub refresh: u32,
    /// The delay before a failed refresh is retried.
    pub retry: u32,
    /// How long secondaries serve the zone without a successful refresh.
    pub expire: u32,
    /// The TTL of negative answers (RFC 2308).
    pub minimum: u32,
}

impl Soa {
    /// Converts an email address to an RNAME: escapes dots in the local part and replaces `@` with a dot.
    ///
    /// # Errors
    /// Fails if the address does not contain exactly one `@` or does not form a valid name.
    pub fn rname_of(email: &str) -> Result<Name, HostnameError> {
        let not_an_email = || HostnameError::NotAnEmail { text: email.into() };
        let (local, domain) = email.rsplit_once('@').ok_or_else(not_an_email)?;
        let local = match unquote_local_part(local) {
            Some(octets) => octets.iter().map(|octet| format!("\\{octet:03}")).collect(),
            None if local.contains('@') => return Err(not_an_email()),
            None => local.replace('\\', "\\\\").replace('.', "\\."),
        };
        Name::parse(&format!("{local}.{domain}."))
            .map_err(|_| HostnameError::EmailInvalid { text: email.into() })
    }

    /// Converts `rname` back to an email address, or returns `None` if it does not encode one.
    #[must_use]
    pub fn email(&self) -> Option<String> {
        let mut labels = self.rname.labels();
        let local = labels.next()?.replace("\\.", ".");
        let domain: Vec<&str> = labels.collect();
        (!domain.is_empty() && !local.contains(['@', '\\'])).then(|| format!("{local}@{}", domain.join(".")))
    }
}

/// Clients cannot create SOA records, so the API format is the zone file format with absolute names.
impl Data for Soa {
    fn from_api(text: &str) -> Result<Self, Flaw> {
        let [mname, rname, serial, refresh, retry, expire, minimum] = split_exactly(text)?;
        Ok(Self {
            mname: Name::parse(mname).map_err(|_| Flaw::Name)?,
            rname: Name::parse(rname).map_err(|_| Flaw::Name)?,
            serial: Serial::new(canonical_number(serial)?),
            refresh: canonical_number(refresh)?,
            retry: canonical_number(retry)?,
            expire: canonical_number(expire)?,
            minimum: canonical_number(minimum)?,
        })
    }

    fn from_fields(fields: &mut Fields<'_>) -> Result<Self, Flaw> {
        Ok(Self {
            mname: fields.name()?,
            rname: fields.name()?,
            serial: Serial::new(fields.number()?),
            refresh: fields.seconds()?,
            retry: fields.seconds()?,
            expire: fields.seconds()?,
            minimum: fields.seconds()?,
        })
    }

    fn from_wire(wire: &mut Reader<'_>) -> Result<Self, Flaw> {
        Ok(Self {
            mname: wire.name()?,
            rname: wire.name()?,
            serial: Serial::new(wire.u32()?),
            refresh: wire.u32()?,
            retry: wire.u32()?,
            expire: wire.u32()?,
            minimum: wire.u32()?,
        })
    }

    fn write_wire(&self, out: &mut Vec<u8>) {
        self.mname.write_wire(out);
        self.rname.write_wire(out);
        for number in [self.serial.number(), self.refresh, self.retry, self.expire, self.minimum] {
            out.extend(number.to_be_bytes());
        }
    }
}

impl fmt::Display for Soa {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} {} {} {} {} {} {}",
            self.mname, self.rname, self.serial, self.refresh, self.retry, self.expire, self.minimum
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with_rname(rname: &str) -> Soa {
        Soa::from_api(&format!("ns1.example.org. {rname} 1 3600 600 86400 3600")).unwrap()
    }

    /// The example of RFC 1035 section 8.
    #[test]
    fn rname_escapes_dots_in_local_part() {
        let rname = Soa::rname_of("Action.domains@ISI.EDU").unwrap();
        assert_eq!(rname.as_str(), "Action\\.domains.ISI.EDU.");
        assert_eq!(with_rname(rname.as_str()).email().unwrap(), "Action.domains@ISI.EDU");
    }

    #[test]
    fn rejects_invalid_addresses() {
        for email in ["a", "a@b@c", "@b", "a@", "a@b."] {
            assert!(Soa::rname_of(email).is_err(), "{email}");
        }
        for rname in [".", "a.", "a\\@b.c.", "a\\\\b.c."] {
            assert_eq!(with_rname(rname).email(), None, "{rname}");
        }
    }
}
