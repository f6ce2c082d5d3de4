//! Parses the messages of a transfer or an update, and decompresses the names in their record data.
//!
//! Invariants: compression pointers only point backwards, so parsing terminates. No read passes the end of the message
//! or of a record.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;

use super::TransferError;
use crate::dns::cursor::Cursor;

const IN: u16 = 1;
/// The EDNS pseudo-record (RFC 6891).
const OPT: u16 = 41;
/// Query types and meta-types (RFC 6895, section 3.1).
const META: std::ops::RangeInclusive<u16> = 128..=255;

/// A message whose header has been parsed.
#[derive(Debug)]
pub(crate) struct Incoming<'m> {
    cursor: Cursor<'m>,
    /// The unread records of the answer section.
    pub(crate) answers: u16,
    /// The size of the authority section.
    pub(crate) authorities: u16,
    pub(super) id: u16,
    pub(super) flags: u16,
    /// The questions: name, type, class.
    pub(crate) questions: Vec<(Name, u16, u16)>,
}

/// The fields of a record that precede its data.
#[derive(Debug)]
pub(crate) struct RecordHead {
    pub(crate) name: Name,
    pub(crate) kind: u16,
    pub(crate) class: u16,
    pub(crate) ttl: u32,
    /// The length of the data.
    pub(crate) length: usize,
}

/// A part of the data of a type that may hold a compressed name (RFC 3597, section 4).
#[derive(Debug, Clone, Copy)]
enum Part {
    Name,
    Octets(usize),
    Text,
    Rest,
}

fn malformed(reason: &'static str) -> TransferError {
    TransferError::Malformed { reason }
}

const fn parts(kind: u16) -> &'static [Part] {
    use Part::{Name, Octets, Rest, Text};
    match kind {
        // NS, MD, MF, CNAME, MB, MG, MR, PTR, DNAME
        2..=5 | 7..=9 | 12 | 39 => &[Name],
        // SOA
        6 => &[Name, Name, Octets(20)],
        // MINFO, RP
        14 | 17 => &[Name, Name],
        // MX, AFSDB, RT, KX
        15 | 18 | 21 | 36 => &[Octets(2), Name],
        // SIG, RRSIG
        24 | 46 => &[Octets(18), Name, Rest],
        // PX
        26 => &[Octets(2), Name, Name],
        // NXT, NSEC
        30 | 47 => &[Name, Rest],
        // SRV
        33 => &[Octets(6), Name],
        // NAPTR
        35 => &[Octets(4), Text, Text, Text, Name],
        _ => &[Rest],
    }
}

impl<'m> Incoming<'m> {
    /// Reads the header and the questions.
    pub(crate) fn read(message: &'m [u8]) -> Result<Self, TransferError> {
        let mut incoming = Self {
            cursor: Cursor { message, at: 0 },
            answers: 0,
            authorities: 0,
            id: 0,
            flags: 0,
            questions: Vec::new(),
        };
        incoming.id = incoming.u16()?;
        incoming.flags = incoming.u16()?;
        let questions = incoming.u16()?;
        incoming.answers = incoming.u16()?;
        incoming.authorities = incoming.u16()?;
        let _additionals = incoming.u16()?;
        for _ in 0..questions {
            let name = incoming.name()?;
            let question = (name, incoming.u16()?, incoming.u16()?);
            incoming.questions.push(question);
        }
        Ok(incoming)
    }

    /// The next record of the answer section.
    pub(super) fn record(&mut self) -> Result<Option<(Name, Ttl, RData)>, TransferError> {
        if self.answers == 0 {
            return Ok(None);
        }
        self.answers -= 1;
        let head = self.head()?;
        if head.class != IN {
            return Err(malformed("a record is not of class IN"));
        }
        let data = self.data(&head)?;
        Ok(Some((head.name, Ttl::from_wire(head.ttl), data)))
    }

    /// Reads the next record up to its data. Unless that is empty, [`Self::data`] must follow.
    pub(crate) fn head(&mut self) -> Result<RecordHead, TransferError> {
        let name = self.name()?;
        let kind = self.u16()?;
        let class = self.u16()?;
        let ttl = u32::from(self.u16()?) << 16 | u32::from(self.u16()?);
        let length = usize::from(self.u16()?);
        if self.cursor.at + length > self.cursor.message.len() {
            return Err(malformed("a record is longer than the message"));
        }
        Ok(RecordHead { name, kind, class, ttl, length })
    }

    /// Reads the data of the record whose head was read last.
    pub(crate) fn data(&mut self, head: &RecordHead) -> Result<RData, TransferError> {
        let kind = head.kind;
        let end = self.cursor.at + head.length;
        if kind == 0 || kind == OPT || META.contains(&kind) {
            return Err(malformed("a record has a meta-type"));
        }
        let mut data = Vec::with_capacity(head.length);
        for part in parts(kind) {
            match *part {
                Part::Name => self.cursor.append_name(&mut data).map_err(malformed)?,
                Part::Octets(count) => data.extend(self.take(count)?),
                Part::Text => {
                    let count = *self.take(1)?.first().ok_or(malformed("a string is missing"))?;
                    data.push(count);
                    data.extend(self.take(usize::from(count))?);
                }
                Part::Rest => data.extend(self.take(end.saturating_sub(self.cursor.at))?),
            }
        }
        if self.cursor.at != end {
            return Err(malformed("a record's data does not match its length"));
        }
        RData::from_wire(RecordType::from_number(kind), &data)
            .map_err(|_| malformed("a record's data is invalid for its type"))
    }

    fn take(&mut self, count: usize) -> Result<&'m [u8], TransferError> {
        self.cursor.take(count).ok_or(malformed("it ends early"))
    }

    fn u16(&mut self) -> Result<u16, TransferError> {
        self.cursor.u16().ok_or(malformed("it ends early"))
    }

    fn name(&mut self) -> Result<Name, TransferError> {
        let mut wire = Vec::new();
        self.cursor.append_name(&mut wire).map_err(malformed)?;
        let (name, _) = Name::from_wire(&wire).map_err(|_| malformed("a name is invalid"))?;
        Ok(name)
    }
}
