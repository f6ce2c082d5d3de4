//! Requests, read in place.
//!
//! Invariants: a `Request` has exactly one question; every record of the message was walked to its end; at most one
//! OPT record, owned by the root (RFC 6891, section 6.1.1); a TSIG record is the last one (RFC 8945, section 5.1).

use ordain_domain::dns::serial::Serial;

use super::header::{Opcode, Rcode, flag, kind};
use super::qname::QName;
use crate::dns::cursor::{Cursor, Record};
use crate::dns::tsig::Scope;

/// A well-formed request.
#[derive(Debug)]
pub struct Request<'a> {
    pub id: u16,
    pub flags: u16,
    pub opcode: Opcode,
    pub question: Question<'a>,
    /// The client's OPT record, if any.
    pub edns: Option<Edns>,
    /// The client's serial in an IXFR request (RFC 1995, section 3), or the master's in a NOTIFY (RFC 1996, section
    /// 3.7).
    pub known_serial: Option<Serial>,
    /// The message ends with a TSIG record.
    pub signed: bool,
    /// The scope of the TSIG key, once the signature is verified.
    pub scope: Option<Scope>,
    /// Octets to reserve in the response for its signature.
    pub reserve: usize,
}

#[derive(Debug)]
pub struct Question<'a> {
    /// The name, as a key.
    pub name: QName,
    pub kind: u16,
    pub class: u16,
    /// The question section verbatim, so that its case can be echoed.
    pub octets: &'a [u8],
}

impl Question<'_> {
    /// The name in its original case, uncompressed.
    #[must_use]
    pub fn asked_name(&self) -> &[u8] {
        self.octets.get(..self.name.len()).unwrap_or_default()
    }
}

/// The fields of an OPT record (RFC 6891).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Edns {
    /// The client's UDP payload size.
    pub payload: u16,
    pub version: u8,
    /// The DO bit (RFC 3225), which is echoed.
    pub dnssec_ok: bool,
}

/// Why there is no `Request`.
#[derive(Debug)]
pub enum Unreadable<'a> {
    /// No response is sent: the message is shorter than a header, or is itself a response.
    Silent,
    /// An error response is sent.
    Refuse(Refusal<'a>),
}

/// The error response to a malformed request.
#[derive(Debug)]
pub struct Refusal<'a> {
    pub id: u16,
    pub flags: u16,
    pub rcode: Rcode,
    /// The question section, if it could be read.
    pub question: &'a [u8],
}

impl<'a> Request<'a> {
    /// Parses a request. The error says how to respond to a malformed one.
    pub fn read(message: &'a [u8]) -> Result<Self, Unreadable<'a>> {
        Self::read_with(message, Opcode::of, &mut &[][..])
    }

    /// Like [`Self::read`], and sets `options` to the data of the OPT record.
    pub(crate) fn read_with_options(
        message: &'a [u8],
        options: &mut &'a [u8],
    ) -> Result<Self, Unreadable<'a>> {
        Self::read_with(message, Opcode::of, options)
    }

    /// The data of the first EDNS option with this code.
    pub(crate) fn option(options: &'a [u8], code: u16) -> Option<&'a [u8]> {
        let mut cursor = Cursor { message: options, at: 0 };
        std::iter::from_fn(|| cursor.option()).find_map(|(found, data)| (found == code).then_some(data))
    }

    /// The OPT record and its data, if the message is a query that has nothing else.
    pub(crate) fn without_question(message: &'a [u8]) -> Option<(Edns, &'a [u8])> {
        let mut cursor = Cursor { message, at: 2 };
        let is_query = Opcode::of(cursor.u16()?) == Some(Opcode::Query);
        let has_one_record = cursor.take(8)? == [0, 0, 0, 0, 0, 0, 0, 1];
        let record = cursor.record().filter(|record| record.kind == kind::OPT && record.owner_is_root)?;
        let edns = record.edns()?;
        (is_query && has_one_record && edns.version == 0).then_some((edns, record.data))
    }

    /// The first OPT record of a message that is refused, if the records before it are intact.
    pub(super) fn edns_of(message: &[u8]) -> Option<Edns> {
        let mut cursor = Cursor { message, at: 4 };
        let [questions, answers, authorities, additionals] =
            [cursor.u16()?, cursor.u16()?, cursor.u16()?, cursor.u16()?];
        for _ in 0..questions {
            cursor.skip_name()?;
            cursor.take(4)?;
        }
        let before = usize::from(answers) + usize::from(authorities);
        let mut records =
            std::iter::from_fn(|| cursor.record()).take(before + usize::from(additionals)).skip(before);
        records.find(|record| record.kind == kind::OPT).map(|record| record.edns_fields())
    }

    /// True for a request with the opcode UPDATE (RFC 2136).
    pub(crate) const fn is_update(message: &[u8]) -> bool {
        matches!(message, [_, _, high, _, ..] if u16::from_be_bytes([*high, 0]) & (flag::QR | flag::OPCODE) == 5 << 11)
    }

    /// Parses the framing of an update, with its zone as the question. [`Opcode`] lacks UPDATE, so only
    /// `flags` tells it from a query.
    pub(crate) fn read_update(message: &'a [u8]) -> Result<Self, Unreadable<'a>> {
        Self::read_with(message, |_| Some(Opcode::Query), &mut &[][..])
    }

    fn read_with(
        message: &'a [u8],
        opcode: impl Fn(u16) -> Option<Opcode>,
        options: &mut &'a [u8],
    ) -> Result<Self, Unreadable<'a>> {
        let mut cursor = Cursor { message, at: 0 };
        let mut word = || cursor.u16();
        let (Some(id), Some(flags), Some(questions), Some(answers), Some(authorities), Some(additionals)) =
            (word(), word(), word(), word(), word(), word())
        else {
            return Err(Unreadable::Silent);
        };
        if flags & flag::QR != 0 {
            return Err(Unreadable::Silent);
        }
        let refuse = |rcode, question| Err(Unreadable::Refuse(Refusal { id, flags, rcode, question }));
        let Some(opcode) = opcode(flags) else {
            return refuse(Rcode::NotImp, &[]);
        };
        if questions != 1 {
            return refuse(Rcode::FormErr, &[]);
        }
        let Some(question) = cursor.question() else {
            return refuse(Rcode::FormErr, &[]);
        };
        let octets = question.octets;
        let mut request = Self {
            id,
            flags,
            opcode,
            question,
            edns: None,
            known_serial: None,
            signed: false,
            scope: None,
            reserve: 0,
        };
        if request.read_records(&mut cursor, [answers, authorities, additionals], options).is_none() {
            return refuse(Rcode::FormErr, octets);
        }
        Ok(request)
    }

    /// Walks the other three sections; `None` if any part is malformed.
    fn read_records(
        &mut self,
        cursor: &mut Cursor<'a>,
        [an, ns, ar]: [u16; 3],
        options: &mut &'a [u8],
    ) -> Option<()> {
        for _ in 0..an {
            let record = cursor.record_before_signature()?;
            if record.kind == kind::SOA && self.opcode == Opcode::Notify {
                self.known_serial = Some(record.soa_serial()?);
            }
        }
        for _ in 0..ns {
            let record = cursor.record_before_signature()?;
            if record.kind == kind::SOA && self.question.kind == kind::IXFR {
                self.known_serial = Some(record.soa_serial()?);
            }
        }
        for _ in 0..ar {
            if self.signed {
                return None;
            }
            let record = cursor.record()?;
            match record.kind {
                kind::OPT => {
                    if self.edns.is_some() || !record.owner_is_root {
                        return None;
                    }
                    self.edns = Some(record.edns()?);
                    *options = record.data;
                }
                kind::TSIG => self.signed = true,
                _ => {}
            }
        }
        Some(())
    }
}

impl<'a> Cursor<'a> {
    /// The code and data of an EDNS option.
    fn option(&mut self) -> Option<(u16, &'a [u8])> {
        Some((self.u16()?, self.sized()?))
    }

    /// The first name of a message has nothing before it to point at, so it is uncompressed.
    fn question(&mut self) -> Option<Question<'a>> {
        let start = self.at;
        let name = QName::read(self.message.get(start..)?)?;
        self.at += name.len();
        let kind = self.u16()?;
        let class = self.u16()?;
        Some(Question { name, kind, class, octets: self.message.get(start..self.at)? })
    }

    /// Reads a record of a section that must not contain TSIG.
    fn record_before_signature(&mut self) -> Option<Record<'a>> {
        self.record().filter(|record| record.kind != kind::TSIG)
    }
}

impl Record<'_> {
    fn soa_serial(&self) -> Option<Serial> {
        let mut data = Cursor { message: self.data, at: 0 };
        data.skip_name()?;
        data.skip_name()?;
        data.u32().map(Serial::new)
    }

    /// Parses an OPT record; `None` if an option overruns its data.
    fn edns(&self) -> Option<Edns> {
        let mut options = Cursor { message: self.data, at: 0 };
        while options.at < self.data.len() {
            options.option()?;
        }
        Some(self.edns_fields())
    }

    const fn edns_fields(&self) -> Edns {
        let [_, version, high, _] = self.ttl.to_be_bytes();
        Edns { payload: self.class, version, dnssec_ok: high & 0x80 != 0 }
    }
}
