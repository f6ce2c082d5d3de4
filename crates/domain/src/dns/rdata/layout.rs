//! Presentation formats of the types that [`super::RData::Other`] holds, as a table of fields per type.
//!
//! Invariant: wire data is valid for its type exactly if [`print()`] succeeds.
//!
//! # Adding a record type
//!
//! `RecordType` and `RData` have fixed layouts on the wire, so a new type is an `Other`, which the database stores as
//! `TYPEnnn`.
//!
//! 1. Add its mnemonic to `crates/domain/src/dns/record_type.rs`.
//! 2. List its fields in this file, which derives the parser, the printer and the check of wire data. Describe its
//!    syntax for errors in `validity.rs`.
//! 3. Put any rule about its owner name in `crates/domain/src/zone/recordset_rules.rs`, and any that only the API applies to
//!    its data in `record_rules.rs`.
//! 4. Add a line to `RECORDS` in `tests/servers/nameservers/imports.rs`, and the type to `docs/reference/record-types.md`.

use std::fmt::Write as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

use super::encoding::{decode_base64, decode_hex, write_base64, write_hex};
use super::error::Flaw;
use super::fields::{Fields, number};
use super::strings::write_quoted;
use super::wire::{Reader, write_string};
use super::{cert, loc};
use crate::dns::record_type::RecordType;

/// One field, or a group of fields that depend on each other.
#[derive(Debug, Clone, Copy)]
pub(super) enum Part {
    U8,
    U16,
    U32,
    /// A DNSSEC algorithm: a number or a mnemonic.
    Algorithm,
    /// A DS digest type and a digest of the matching length.
    Digest,
    Domain,
    /// One character string.
    Text,
    /// A part that may be missing at the end.
    Optional(&'static Self),
    /// A part that occurs any number of times at the end.
    Repeated(&'static Self),
    /// The remaining octets as one quoted string.
    Quoted,
    /// The remaining octets, at least one.
    Hex,
    /// The remaining octets, at least one.
    Base64,
    Ipv4,
    /// Groups of hexadecimal digits: their number, their octets and their separator.
    Groups(usize, usize, char),
    /// `0x` and hexadecimal digits with optional dots (RFC 1706).
    Nsap,
    /// A type bitmap (RFC 4034 section 4.1.2).
    Types,
    /// A record type.
    Type,
    /// A DSYNC scheme.
    Scheme,
    Location,
    /// The protocol and port bitmap of WKS.
    Services,
    /// One APL item (RFC 3123).
    Prefix,
    /// The gateway type, algorithm and gateway of IPSECKEY (RFC 4025).
    Gateway,
    /// The discovery flag, relay type and relay of AMTRELAY (RFC 8777).
    Relay,
    /// The algorithm, tag and key of HIP (RFC 8005).
    HostIdentity,
}

/// The fields of a type, or `None` if it only has the generic form.
pub(super) fn of(rtype: RecordType) -> Option<&'static [Part]> {
    use Part::*;
    Some(match rtype.mnemonic()? {
        "ALIAS" | "DNAME" | "MB" | "MG" | "MR" | "NSAP-PTR" => &[Domain],
        "DS" | "CDS" | "DLV" | "TA" => &[U16, Algorithm, Digest],
        "LOC" => &[Location],
        "HINFO" => &[Text, Text],
        "RP" | "MINFO" | "TALINK" => &[Domain, Domain],
        "URI" => &[U16, U16, Quoted],
        "OPENPGPKEY" | "DHCID" | "HHIT" | "BRID" => &[Base64],
        "SMIMEA" => &[U8, U8, U8, Hex],
        "AFSDB" | "RT" | "KX" | "LP" => &[U16, Domain],
        "PX" => &[U16, Domain, Domain],
        "X25" => &[Text],
        "ISDN" => &[Text, Optional(&Text)],
        "GPOS" => &[Text, Text, Text],
        "NINFO" | "AVC" | "RESINFO" | "WALLET" => &[Text, Repeated(&Text)],
        "KEY" | "RKEY" | "DNSKEY" | "CDNSKEY" => &[U16, U8, Algorithm, Optional(&Base64)],
        "EID" | "NIMLOC" => &[Hex],
        "SINK" => &[U8, U8, U8, Optional(&Base64)],
        "NSAP" => &[Nsap],
        "EUI48" => &[Groups(6, 1, '-')],
        "EUI64" => &[Groups(8, 1, '-')],
        "NID" | "L64" => &[U16, Groups(4, 2, ':')],
        "L32" => &[U16, Ipv4],
        "CSYNC" => &[U32, U16, Optional(&Types)],
        "DSYNC" => &[Type, Scheme, U16, Domain],
        "WKS" => &[Ipv4, Services],
        "APL" => &[Repeated(&Prefix)],
        "IPSECKEY" => &[U8, Gateway, Optional(&Base64)],
        "AMTRELAY" => &[U8, Relay],
        "HIP" => &[HostIdentity, Repeated(&Domain)],
        _ => return None,
    })
}

/// Converts zone file fields to wire data. The caller checks for leftover fields.
pub(super) fn parse(parts: &[Part], fields: &mut Fields<'_>) -> Result<Vec<u8>, Flaw> {
    let mut out = Vec::new();
    parts.iter().try_for_each(|part| part.parse(fields, &mut out))?;
    print(parts, &out)?;
    Ok(out)
}

/// Converts wire data to the presentation format.
pub(super) fn print(parts: &[Part], octets: &[u8]) -> Result<String, Flaw> {
    let (mut wire, mut words) = (Reader::new(octets), Vec::new());
    parts.iter().try_for_each(|part| part.print(&mut wire, &mut words))?;
    if wire.is_empty() { Ok(words.join(" ")) } else { Err(Flaw::Wire) }
}

const DIGEST_TYPES: &[(u8, &str)] =
    &[(1, "SHA-1"), (1, "SHA1"), (2, "SHA-256"), (2, "SHA256"), (3, "GOST"), (4, "SHA-384"), (4, "SHA384")];

#[rustfmt::skip]
const SERVICES: &[(u16, &str)] = &[
    (7, "echo"), (9, "discard"), (13, "daytime"), (20, "ftp-data"), (21, "ftp"), (22, "ssh"), (23, "telnet"),
    (25, "smtp"), (37, "time"), (43, "whois"), (53, "domain"), (69, "tftp"), (70, "gopher"), (79, "finger"),
    (80, "http"), (80, "www"), (110, "pop3"), (111, "sunrpc"), (113, "auth"), (119, "nntp"), (123, "ntp"),
    (143, "imap"), (161, "snmp"), (443, "https"),
];

impl Part {
    fn parse(self, fields: &mut Fields<'_>, out: &mut Vec<u8>) -> Result<(), Flaw> {
        match self {
            Self::U8 => out.push(fields.number()?),
            Self::U16 => out.extend(fields.number::<u16>()?.to_be_bytes()),
            Self::U32 => out.extend(fields.number::<u32>()?.to_be_bytes()),
            Self::Algorithm => out.push(cert::read_algorithm(fields.word()?)?),
            Self::Digest => {
                out.push(cert::read_mnemonic(&fields.word()?.to_ascii_uppercase(), DIGEST_TYPES)?);
                out.extend(fields.hex()?);
            }
            Self::Domain => fields.name()?.write_wire(out),
            Self::Text => write_string(out, &fields.string()?),
            Self::Optional(_) if fields.is_empty() => {}
            Self::Optional(part) => part.parse(fields, out)?,
            Self::Repeated(part) => {
                while !fields.is_empty() {
                    part.parse(fields, out)?;
                }
            }
            Self::Quoted => out.extend(fields.text()?),
            Self::Hex => out.extend(fields.hex()?),
            Self::Base64 => out.extend(fields.base64()?),
            Self::Ipv4 => out.extend(address::<Ipv4Addr>(fields.word()?)?.octets()),
            Self::Groups(count, size, separator) => {
                let groups: Vec<&str> = fields.word()?.split(separator).collect();
                if groups.len() != count || groups.iter().any(|group| !(1..=2 * size).contains(&group.len()))
                {
                    return Err(Flaw::Hex);
                }
                for group in groups {
                    out.extend(
                        decode_hex(&format!("{group:0>digits$}", digits = 2 * size)).ok_or(Flaw::Hex)?,
                    );
                }
            }
            Self::Nsap => {
                let digits = fields.word()?.to_ascii_lowercase().replace('.', "");
                out.extend(digits.strip_prefix("0x").and_then(decode_hex).ok_or(Flaw::Hex)?);
            }
            Self::Types => parse_types(fields, out)?,
            Self::Type => out.extend(record_type(fields.word()?)?.to_be_bytes()),
            Self::Scheme => {
                out.push(cert::read_mnemonic(&fields.word()?.to_ascii_uppercase(), &[(1, "NOTIFY")])?);
            }
            Self::Location => loc::parse(fields, out)?,
            Self::Services => {
                out.push(cert::read_mnemonic(
                    &fields.word()?.to_ascii_lowercase(),
                    &[(6, "tcp"), (17, "udp")],
                )?);
                let mut bitmap = Vec::new();
                while !fields.is_empty() {
                    set_bit(
                        &mut bitmap,
                        cert::read_mnemonic(&fields.word()?.to_ascii_lowercase(), SERVICES)?,
                    );
                }
                out.extend(bitmap);
            }
            Self::Prefix => parse_prefix(fields.word()?, out)?,
            Self::Gateway => {
                let kind = fields.number()?;
                out.extend([kind, fields.number()?]);
                parse_gateway(kind, fields, out)?;
            }
            Self::Relay => {
                let (optional @ 0..=1, kind @ 0..=3) = (fields.number::<u8>()?, fields.number::<u8>()?)
                else {
                    return Err(Flaw::Number);
                };
                out.push(optional << 7 | kind);
                parse_gateway(kind, fields, out)?;
            }
            Self::HostIdentity => {
                let (algorithm, tag) = (fields.number()?, decode_hex(fields.word()?).ok_or(Flaw::Hex)?);
                let key = decode_base64(fields.word()?).ok_or(Flaw::Base64)?;
                out.extend([u8::try_from(tag.len()).map_err(|_| Flaw::TooLong)?, algorithm]);
                out.extend(u16::try_from(key.len()).map_err(|_| Flaw::TooLong)?.to_be_bytes());
                out.extend(tag.iter().chain(&key));
            }
        }
        Ok(())
    }

    fn print(self, wire: &mut Reader<'_>, words: &mut Vec<String>) -> Result<(), Flaw> {
        let word = match self {
            Self::U8 | Self::Algorithm | Self::Scheme => wire.u8()?.to_string(),
            Self::U16 => wire.u16()?.to_string(),
            Self::U32 => wire.u32()?.to_string(),
            Self::Digest => match (wire.u8()?, wire.rest()) {
                (kind, digest)
                    if matches!((kind, digest.len()), (1, 20) | (2, 32) | (4, 48) | (0 | 3 | 5.., _)) =>
                {
                    format!("{kind} {}", hex(&digest)?)
                }
                _ => return Err(Flaw::Hex),
            },
            Self::Domain => wire.name()?.to_string(),
            Self::Text => quoted(&wire.string()?),
            Self::Optional(_) if wire.is_empty() => return Ok(()),
            Self::Optional(part) => return part.print(wire, words),
            Self::Repeated(part) => {
                while !wire.is_empty() {
                    part.print(wire, words)?;
                }
                return Ok(());
            }
            Self::Quoted => quoted(&wire.rest()),
            Self::Hex => hex(&wire.rest())?,
            Self::Base64 => base64(&wire.rest())?,
            Self::Ipv4 => Ipv4Addr::from(wire.array::<4>()?).to_string(),
            Self::Groups(count, size, separator) => {
                let groups: Result<Vec<_>, _> = wire.take(count * size)?.chunks(size).map(hex).collect();
                groups?.join(&separator.to_string())
            }
            Self::Nsap => format!("0x{}", hex(&wire.rest())?),
            Self::Types => return print_types(wire, words),
            Self::Type => RecordType::from_number(wire.u16()?).to_string(),
            Self::Location => loc::print(wire)?,
            Self::Services => {
                words.push(wire.u8()?.to_string());
                let bitmap = wire.rest();
                if bitmap.last() == Some(&0) || bitmap.len() > 8192 {
                    return Err(Flaw::Wire);
                }
                words.extend(set_bits(&bitmap).map(|port| port.to_string()));
                return Ok(());
            }
            Self::Prefix => print_prefix(wire)?,
            Self::Gateway => {
                let (kind, algorithm) = (wire.u8()?, wire.u8()?);
                format!("{kind} {algorithm} {}", print_gateway(kind, wire)?)
            }
            Self::Relay => {
                let octet = wire.u8()?;
                format!("{} {} {}", octet >> 7, octet & 0x7f, print_gateway(octet & 0x7f, wire)?)
            }
            Self::HostIdentity => {
                let (tag, algorithm, key) = (wire.u8()?, wire.u8()?, wire.u16()?);
                format!("{algorithm} {} {}", hex(wire.take(tag.into())?)?, base64(wire.take(key.into())?)?)
            }
        };
        words.push(word);
        Ok(())
    }
}

fn hex(octets: &[u8]) -> Result<String, Flaw> {
    let mut out = String::new();
    let _never_fails = write_hex(&mut out, octets);
    if out.is_empty() { Err(Flaw::FieldCount) } else { Ok(out) }
}

fn base64(octets: &[u8]) -> Result<String, Flaw> {
    let mut out = String::new();
    let _never_fails = write_base64(&mut out, octets);
    if out.is_empty() { Err(Flaw::FieldCount) } else { Ok(out) }
}

fn quoted(octets: &[u8]) -> String {
    let mut out = String::new();
    let _never_fails = write_quoted(&mut out, octets);
    out
}

fn address<A: std::str::FromStr>(text: &str) -> Result<A, Flaw> {
    text.parse().map_err(|_| Flaw::Address)
}

fn record_type(text: &str) -> Result<u16, Flaw> {
    text.parse().map(RecordType::number).or_else(|_| number(text)).map_err(|_| Flaw::Keyword)
}

fn set_bit(bitmap: &mut Vec<u8>, bit: u16) {
    let at = usize::from(bit / 8);
    bitmap.resize(bitmap.len().max(at + 1), 0);
    if let Some(octet) = bitmap.get_mut(at) {
        *octet |= 0x80 >> (bit % 8);
    }
}

fn set_bits(bitmap: &[u8]) -> impl Iterator<Item = u16> {
    let is_set =
        |bit: &u16| bitmap.get(usize::from(bit / 8)).is_some_and(|octet| octet & 0x80 >> (bit % 8) != 0);
    (0..=u16::MAX).take(bitmap.len() * 8).filter(is_set)
}

fn without_trailing_zeros(octets: &[u8]) -> &[u8] {
    let length = octets.iter().rposition(|octet| *octet != 0).map_or(0, |last| last + 1);
    octets.get(..length).unwrap_or_default()
}

fn parse_types(fields: &mut Fields<'_>, out: &mut Vec<u8>) -> Result<(), Flaw> {
    let mut types = Vec::new();
    while !fields.is_empty() {
        types.push(record_type(fields.word()?)?);
    }
    out.extend(type_bitmap(types));
    Ok(())
}

/// The wire form of a type bitmap (RFC 4034, section 4.1.2).
pub(crate) fn type_bitmap(types: impl IntoIterator<Item = u16>) -> Vec<u8> {
    let (mut bitmap, mut out) = (Vec::new(), Vec::new());
    types.into_iter().for_each(|number| set_bit(&mut bitmap, number));
    for (window, bits) in (0..=u8::MAX).zip(bitmap.chunks(32).map(without_trailing_zeros)) {
        if !bits.is_empty() {
            out.push(window);
            write_string(&mut out, bits);
        }
    }
    out
}

fn print_types(wire: &mut Reader<'_>, words: &mut Vec<String>) -> Result<(), Flaw> {
    let mut previous = None;
    while !wire.is_empty() {
        let (window, bits) = (wire.u8()?, wire.string()?);
        if previous >= Some(window) || bits.len() > 32 || bits.last().is_none_or(|last| *last == 0) {
            return Err(Flaw::Wire);
        }
        previous = Some(window);
        words.extend(
            set_bits(&bits).map(|bit| RecordType::from_number(u16::from(window) << 8 | bit).to_string()),
        );
    }
    Ok(())
}

/// Parses `[!]family:address/length`.
fn parse_prefix(text: &str, out: &mut Vec<u8>) -> Result<(), Flaw> {
    let (negation, text) = text.strip_prefix('!').map_or((0, text), |text| (0x80, text));
    let (family, rest) = text.split_once(':').ok_or(Flaw::Form)?;
    let (network, length) = rest.split_once('/').ok_or(Flaw::Form)?;
    let (family, octets) = match (family, address(network)?) {
        ("1", IpAddr::V4(network)) => (1, network.octets().to_vec()),
        ("2", IpAddr::V6(network)) => (2, network.octets().to_vec()),
        _ => return Err(Flaw::Address),
    };
    let octets = without_trailing_zeros(&octets);
    out.extend([
        0,
        family,
        number(length)?,
        negation | u8::try_from(octets.len()).map_err(|_| Flaw::Address)?,
    ]);
    out.extend(octets);
    Ok(())
}

fn print_prefix(wire: &mut Reader<'_>) -> Result<String, Flaw> {
    let (family, length, flags) = (wire.u16()?, wire.u8()?, wire.u8()?);
    let octets = wire.take(usize::from(flags & 0x7f))?;
    let padded = |at| octets.get(at).copied().unwrap_or(0);
    let network = match (family, length, octets.len()) {
        _ if octets.last() == Some(&0) => return Err(Flaw::Wire),
        (1, 0..=32, 0..=4) => IpAddr::from(std::array::from_fn::<u8, 4, _>(padded)),
        (2, 0..=128, 0..=16) => IpAddr::from(std::array::from_fn::<u8, 16, _>(padded)),
        _ => return Err(Flaw::Address),
    };
    let mut out = String::from(if flags & 0x80 == 0 { "" } else { "!" });
    let _never_fails = write!(out, "{family}:{network}/{length}");
    Ok(out)
}

fn parse_gateway(kind: u8, fields: &mut Fields<'_>, out: &mut Vec<u8>) -> Result<(), Flaw> {
    match kind {
        0 if fields.word()? == "." => {}
        1 => out.extend(address::<Ipv4Addr>(fields.word()?)?.octets()),
        2 => out.extend(address::<Ipv6Addr>(fields.word()?)?.octets()),
        3 => fields.name()?.write_wire(out),
        _ => return Err(Flaw::Form),
    }
    Ok(())
}

fn print_gateway(kind: u8, wire: &mut Reader<'_>) -> Result<String, Flaw> {
    Ok(match kind {
        0 => ".".to_owned(),
        1 => Ipv4Addr::from(wire.array::<4>()?).to_string(),
        2 => Ipv6Addr::from(wire.array::<16>()?).to_string(),
        3 => wire.name()?.to_string(),
        _ => return Err(Flaw::Number),
    })
}
