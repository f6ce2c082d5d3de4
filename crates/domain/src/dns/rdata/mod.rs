//! Typed record data, parsed from API text, zone files or wire format and printed canonically.
//!
//! The API format follows Designate's rules, which are stricter than DNS, except where they conflict with DNS. Zone
//! files and wire format accept everything that DNS allows.
//!
//! Invariants: the wire format fits in a DNS message; data round-trips through zone file and wire format; embedded
//! names compare case-insensitively in the types of RFC 4034, section 6.2, and octet by octet in all others.

mod caa;
mod case;
mod cert;
mod digest;
mod encoding;
mod error;
mod fields;
mod host;
mod layout;
mod loc;
mod naptr;
mod opaque;
mod single;
mod soa;
mod strings;
mod substitution;
mod svc_param;
mod svcb;
mod txt;
mod validity;
mod wire;

use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr};

use serde::{Deserialize, Serialize};

pub use self::caa::Caa;
pub use self::case::lower_names;
pub use self::cert::Cert;
pub use self::digest::{Sshfp, Tlsa};
pub use self::error::{Flaw, RDataError};
pub(crate) use self::fields::complete_name;
pub use self::fields::{Field, Fields, parse_seconds};
pub use self::host::{Mx, Srv};
pub(crate) use self::layout::type_bitmap;
pub use self::naptr::Naptr;
pub use self::opaque::Opaque;
pub use self::soa::Soa;
pub(crate) use self::strings::unescape;
pub use self::svc_param::SvcKey;
pub use self::svcb::Svcb;
pub use self::txt::Text;
use self::wire::Reader;
use super::name::Name;
use super::record_type::RecordType;

/// Maximum RDATA length in octets. Leaves room for the longest owner name, question and signature in a 65535-octet
/// message.
pub(crate) const MAX_RDATA: usize = 65000;

/// Parsing and encoding of one record type. `Display` prints the presentation format.
trait Data: Sized + fmt::Display {
    /// Parses the strict API format.
    fn from_api(text: &str) -> Result<Self, Flaw>;
    /// Parses zone file fields. The caller checks for leftover fields.
    fn from_fields(fields: &mut Fields<'_>) -> Result<Self, Flaw>;
    /// Parses uncompressed RDATA. The caller checks for trailing octets.
    fn from_wire(wire: &mut Reader<'_>) -> Result<Self, Flaw>;
    /// Appends uncompressed RDATA.
    fn write_wire(&self, out: &mut Vec<u8>);
}

macro_rules! rdata {
    ($($variant:ident($data:ty);)+) => {
        /// The data of one record. Serialized as its type number and wire format.
        #[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
        #[serde(try_from = "Packed", into = "Packed")]
        pub enum RData {
            $(#[doc = concat!("Data of type ", stringify!($variant), ".")] $variant($data),)+
            /// The wire data of any other type. It prints in the type's presentation format, or else as in RFC 3597.
            Other(Opaque),
        }

        impl RData {
            #[must_use]
            pub const fn record_type(&self) -> RecordType {
                match self {
                    $(Self::$variant(_) => RecordType::$variant,)+
                    Self::Other(data) => data.record_type(),
                }
            }

            /// Appends the uncompressed wire form to `out`.
            pub fn write_wire(&self, out: &mut Vec<u8>) {
                match self {
                    $(Self::$variant(data) => Data::write_wire(data, out),)+
                    Self::Other(data) => out.extend(data.octets()),
                }
            }

            fn read_api(rtype: RecordType, text: &str) -> Result<Self, Flaw> {
                match rtype {
                    $(RecordType::$variant => <$data as Data>::from_api(text).map(Self::$variant),)+
                    RecordType::Other(_) if layout::of(rtype).is_some() => {
                        let fields = super::zonefile::split_record(text).ok_or(Flaw::Quoting)?;
                        Self::from_fields(rtype, &fields, None).map_err(|error| error.flaw)
                    }
                    RecordType::Other(_) => Err(Flaw::Keyword),
                }
            }

            fn read_fields(rtype: RecordType, fields: &mut Fields<'_>) -> Result<Self, Flaw> {
                match rtype {
                    $(RecordType::$variant => <$data as Data>::from_fields(fields).map(Self::$variant),)+
                    RecordType::Other(number) => {
                        let octets = layout::parse(layout::of(rtype).ok_or(Flaw::Keyword)?, fields)?;
                        Ok(Self::Other(Opaque::new(number, octets)))
                    }
                }
            }

            fn read_wire(rtype: RecordType, wire: &mut Reader<'_>) -> Result<Self, Flaw> {
                match rtype {
                    $(RecordType::$variant => <$data as Data>::from_wire(wire).map(Self::$variant),)+
                    RecordType::Other(number) => Ok(Self::Other(Opaque::new(number, wire.rest()))),
                }
            }
        }

        /// Prints the canonical presentation format: single spaces, absolute names and quoted strings.
        impl fmt::Display for RData {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                match self {
                    $(Self::$variant(data) => data.fmt(f),)+
                    Self::Other(data) => {
                        let parts = layout::of(data.record_type());
                        match parts.and_then(|parts| layout::print(parts, data.octets()).ok()) {
                            Some(text) if !text.is_empty() => f.write_str(&text),
                            _ => data.fmt(f),
                        }
                    }
                }
            }
        }
    };
}

rdata! {
    A(Ipv4Addr);
    Aaaa(Ipv6Addr);
    Caa(Caa);
    Cert(Cert);
    Cname(Name);
    Https(Svcb);
    Mx(Mx);
    Naptr(Naptr);
    Ns(Name);
    Ptr(Name);
    Soa(Soa);
    Spf(Text);
    Srv(Srv);
    Sshfp(Sshfp);
    Svcb(Svcb);
    Tlsa(Tlsa);
    Txt(Text);
}

impl RData {
    /// Parses record data in the API format. Rejects a literal U+0000, which database text columns may not support; the
    /// escape `\000` is allowed.
    ///
    /// # Errors
    /// Fails if the text is invalid for the type, or with [`Flaw::Keyword`] if the type has only the generic form.
    pub fn parse(rtype: RecordType, text: &str) -> Result<Self, RDataError> {
        let plain = if text.contains('\0') { Err(Flaw::Form) } else { Ok(text) };
        plain
            .and_then(|text| Self::read_api(rtype, text))
            .and_then(|data| match &data {
                Self::Https(https) if https.has(SvcKey::DOHPATH) => Err(Flaw::Keyword),
                _ => data.within_limit(),
            })
            .map_err(|flaw| RDataError { rtype, flaw })
    }

    /// Parses zone file fields in the type's presentation format or as `\# length hex` (RFC 3597 section 5).
    ///
    /// # Errors
    /// Fails if the fields are invalid for the type.
    pub fn from_fields(
        rtype: RecordType,
        fields: &[Field<'_>],
        origin: Option<&Name>,
    ) -> Result<Self, RDataError> {
        let read = || {
            if let [Field { text: "\\#", quoted: false }, rest @ ..] = fields
                // In a TXT record, `\#` without a length is the string "#".
                && (rtype != RecordType::Txt || rest.first().is_some_and(|next| next.text.parse::<u32>().is_ok()))
            {
                let octets = opaque::read_octets(&mut Fields::new(rest, None))?;
                return Self::from_wire(rtype, &octets).map_err(|error| error.flaw);
            }
            let mut fields = Fields::new(fields, origin);
            let data = Self::read_fields(rtype, &mut fields)?;
            if fields.is_empty() { data.within_limit() } else { Err(Flaw::FieldCount) }
        };
        read().map_err(|flaw| RDataError { rtype, flaw })
    }

    /// Parses RDATA with uncompressed names.
    ///
    /// # Errors
    /// Fails if the data is invalid for the type or has trailing octets.
    pub fn from_wire(rtype: RecordType, octets: &[u8]) -> Result<Self, RDataError> {
        // Normalize `Other(n)` so that a known type is never stored as opaque data.
        let rtype = RecordType::from_number(rtype.number());
        let read = || {
            let mut wire = Reader::new(octets);
            let data = Self::read_wire(rtype, &mut wire)?;
            if wire.is_empty() { data.within_limit() } else { Err(Flaw::Wire) }
        };
        read().map_err(|flaw| RDataError { rtype, flaw })
    }

    /// The uncompressed wire form.
    #[must_use]
    pub fn to_wire(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.write_wire(&mut out);
        out
    }

    /// The generic presentation format, `\# length hex` (RFC 3597 section 5).
    #[must_use]
    pub fn to_generic(&self) -> String {
        Opaque::new(self.record_type().number(), self.to_wire()).to_string()
    }

    fn within_limit(self) -> Result<Self, Flaw> {
        if self.to_wire().len() > MAX_RDATA { Err(Flaw::TooLong) } else { Ok(self) }
    }
}

/// The serialized form of `RData`, independent of the Rust types above.
#[derive(Serialize, Deserialize)]
struct Packed {
    rtype: RecordType,
    octets: Vec<u8>,
}

impl From<RData> for Packed {
    fn from(data: RData) -> Self {
        Self { rtype: data.record_type(), octets: data.to_wire() }
    }
}

impl TryFrom<Packed> for RData {
    type Error = RDataError;

    fn try_from(packed: Packed) -> Result<Self, RDataError> {
        Self::from_wire(packed.rtype, &packed.octets)
    }
}

#[cfg(test)]
mod tests;
