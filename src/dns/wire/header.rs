//! IANA's numbers for header flags, opcodes, response codes, classes and types.

/// Bits of the header's second 16-bit word (RFC 1035, section 4.1.1; RFC 4035, section 3.1.6).
pub(crate) mod flag {
    /// A response.
    pub(crate) const QR: u16 = 0x8000;
    /// Authoritative answer.
    pub(crate) const AA: u16 = 0x0400;
    /// Truncated.
    pub(crate) const TC: u16 = 0x0200;
    /// Recursion desired.
    pub(crate) const RD: u16 = 0x0100;
    /// Checking disabled.
    pub(crate) const CD: u16 = 0x0010;
    /// The opcode mask.
    pub(crate) const OPCODE: u16 = 0x7800;
}

/// Classes.
pub(crate) mod class {
    /// The Internet.
    pub(crate) const IN: u16 = 1;
}

/// Meta-types, and the types that the server interprets.
pub(crate) mod kind {
    /// Address.
    pub(crate) const A: u16 = 1;
    /// Name server.
    pub(crate) const NS: u16 = 2;
    /// Alias.
    pub(crate) const CNAME: u16 = 5;
    /// Start of authority.
    pub(crate) const SOA: u16 = 6;
    /// Pointer.
    pub(crate) const PTR: u16 = 12;
    /// Mail exchange.
    pub(crate) const MX: u16 = 15;
    /// IPv6 address.
    pub(crate) const AAAA: u16 = 28;
    /// Service.
    pub(crate) const SRV: u16 = 33;
    /// Redirects a subtree (RFC 6672).
    pub(crate) const DNAME: u16 = 39;
    /// EDNS (RFC 6891).
    pub(crate) const OPT: u16 = 41;
    /// Delegation signer: the one type that the parent answers (RFC 4035, section 3.1.4.1).
    pub(crate) const DS: u16 = 43;
    /// Signature of an RRset (RFC 4034).
    pub(crate) const RRSIG: u16 = 46;
    /// Next name of a signed zone (RFC 4034).
    pub(crate) const NSEC: u16 = 47;
    /// Next hashed name of a signed zone (RFC 5155).
    pub(crate) const NSEC3: u16 = 50;
    /// The parameters of a zone's NSEC3 records.
    pub(crate) const NSEC3PARAM: u16 = 51;
    /// The first query type or meta-type (RFC 6895, section 3.1).
    pub(crate) const FIRST_META: u16 = 128;
    /// Marks a name that does not exist, in the bitmap of an NSEC record. It cannot be queried (RFC 9824).
    pub(crate) const NXNAME: u16 = 128;
    /// Signature of a message (RFC 8945).
    pub(crate) const TSIG: u16 = 250;
    /// Incremental transfer (RFC 1995).
    pub(crate) const IXFR: u16 = 251;
    /// Transfer (RFC 5936).
    pub(crate) const AXFR: u16 = 252;
    /// Any type (RFC 8482).
    pub(crate) const ANY: u16 = 255;
}

/// The supported opcodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Opcode {
    /// An ordinary query or a transfer.
    Query,
    /// A zone has changed (RFC 1996).
    Notify,
}

impl Opcode {
    /// The opcode in a flag word; `None` for one that is not implemented.
    #[must_use]
    pub const fn of(flags: u16) -> Option<Self> {
        match (flags & flag::OPCODE) >> 11 {
            0 => Some(Self::Query),
            4 => Some(Self::Notify),
            _ => None,
        }
    }
}

/// Response codes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rcode {
    NoError = 0,
    /// The request could not be read.
    FormErr = 1,
    ServFail = 2,
    /// The name does not exist.
    NxDomain = 3,
    NotImp = 4,
    /// Refused by policy, such as for zones not served here.
    Refused = 5,
    /// A DNAME substitution would be too long (RFC 6672, section 2.2).
    YxDomain = 6,
    /// Not authoritative, or not authorised.
    NotAuth = 9,
    /// EDNS version not supported.
    BadVers = 16,
}

impl Rcode {
    /// The number, up to 12 bits.
    #[must_use]
    pub const fn number(self) -> u16 {
        self as u16
    }
}
