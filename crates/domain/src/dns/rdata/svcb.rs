//! SVCB and HTTPS records (RFC 9460).
//!
//! Invariants: parameters are unique and sorted by key; values of known keys are well formed; `mandatory` lists only
//! other keys that are present.

use std::collections::BTreeMap;
use std::fmt;
use std::hash::{Hash, Hasher};

use super::Data;
use super::error::Flaw;
use super::fields::{Fields, domain_or_root, number};
use super::svc_param::SvcKey;
use super::wire::Reader;
use crate::dns::name::Name;

/// Maximum characters per parameter in the API.
const MAX_PARAM_LEN: usize = 255;

/// A service binding. A target of `.` refers to the owner name.
#[derive(Debug, Clone, Eq)]
pub struct Svcb {
    /// 0 selects alias mode; otherwise lower values are tried first.
    pub priority: u16,
    pub target: Name,
    params: BTreeMap<SvcKey, Vec<u8>>,
}

impl Svcb {
    /// Iterates over the parameters in key order, with values in wire format.
    pub fn params(&self) -> impl Iterator<Item = (SvcKey, &[u8])> {
        self.params.iter().map(|(key, value)| (*key, value.as_slice()))
    }

    /// The value of a parameter in wire format, which the caller must leave valid for its key.
    pub(crate) fn param_mut(&mut self, key: SvcKey) -> Option<&mut Vec<u8>> {
        self.params.get_mut(&key)
    }

    #[must_use]
    pub fn has(&self, key: SvcKey) -> bool {
        self.params.contains_key(&key)
    }

    /// Returns true if the `alpn` parameter lists `protocol`.
    #[must_use]
    pub(crate) fn offers(&self, protocol: &str) -> bool {
        self.protocols().any(|id| id == protocol.as_bytes())
    }

    /// The ids in the `alpn` parameter.
    pub(crate) fn protocols(&self) -> impl Iterator<Item = Vec<u8>> {
        let mut list = Reader::new(self.params.get(&SvcKey::ALPN).map_or(&[], Vec::as_slice));
        std::iter::from_fn(move || list.string().ok())
    }

    fn add(&mut self, key: SvcKey, value: Vec<u8>) -> Result<(), Flaw> {
        match self.params.insert(key, value) {
            Some(_) => Err(Flaw::DuplicateParameter),
            None => Ok(()),
        }
    }

    /// Checks the rules that involve several parameters (RFC 9460 sections 7.1.1 and 8).
    fn checked(self) -> Result<Self, Flaw> {
        if self.has(SvcKey::NO_DEFAULT_ALPN) && !self.has(SvcKey::ALPN) {
            return Err(Flaw::MissingParameter);
        }
        let (mandatory, _) = self.params.get(&SvcKey::MANDATORY).map_or(&[][..], Vec::as_slice).as_chunks();
        let keys = mandatory.iter().map(|key| SvcKey::from_number(u16::from_be_bytes(*key)));
        if !keys.into_iter().all(|key| self.has(key)) {
            return Err(Flaw::MissingParameter);
        }
        Ok(self)
    }
}

/// The case of the target counts, because DNSSEC signs it as it is.
impl PartialEq for Svcb {
    fn eq(&self, other: &Self) -> bool {
        self.priority == other.priority
            && self.target.as_str() == other.target.as_str()
            && self.params == other.params
    }
}

impl Hash for Svcb {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.priority, self.target.as_str(), &self.params).hash(state);
    }
}

impl Data for Svcb {
    fn from_api(text: &str) -> Result<Self, Flaw> {
        let mut fields = text.split(' ');
        let mut next = || fields.next().ok_or(Flaw::FieldCount);
        let (priority, target) = (number(next()?)?, domain_or_root(next()?)?);
        let mut data = Self { priority, target, params: BTreeMap::new() };
        for field in fields {
            if field.chars().count() > MAX_PARAM_LEN {
                return Err(Flaw::TooLong);
            }
            let (name, value) = match field.split_once('=') {
                Some((name, value)) => (name, Some(value)),
                None => (field, None),
            };
            let key = SvcKey::from_name(name).ok_or(Flaw::Keyword)?;
            data.add(key, key.value_from_api(value)?)?;
        }
        // Escaping can lengthen a parameter, and the printed form must be accepted as input again.
        if data.to_string().split(' ').skip(2).any(|param| param.chars().count() > MAX_PARAM_LEN) {
            return Err(Flaw::TooLong);
        }
        // Clients ignore parameters in alias mode (RFC 9460 section 2.4.2), so setting any is an error.
        if data.priority == 0 && !data.params.is_empty() {
            return Err(Flaw::Parameter);
        }
        data.checked()
    }

    fn from_fields(fields: &mut Fields<'_>) -> Result<Self, Flaw> {
        let (priority, target) = (fields.number()?, fields.name()?);
        let mut data = Self { priority, target, params: BTreeMap::new() };
        while !fields.is_empty() {
            let field = fields.word()?;
            let (name, value) = match field.split_once('=') {
                // For key="value", the lexer returns the quoted part as the next field.
                Some((name, "")) => match fields.clone().next() {
                    Ok(value) if value.quoted => (name, Some(fields.next()?.text)),
                    _ => (name, Some("")),
                },
                Some((name, value)) => (name, Some(value)),
                None => (field, None),
            };
            let (key, value) = SvcKey::parameter(name, value)?;
            data.add(key, value)?;
        }
        data.checked()
    }

    fn from_wire(wire: &mut Reader<'_>) -> Result<Self, Flaw> {
        let (priority, target) = (wire.u16()?, wire.name()?);
        let mut data = Self { priority, target, params: BTreeMap::new() };
        while !wire.is_empty() {
            let (key, length) = (SvcKey::from_number(wire.u16()?), wire.u16()?);
            if data.params.last_key_value().is_some_and(|(last, _)| *last >= key) {
                return Err(Flaw::DuplicateParameter);
            }
            let value = wire.take(usize::from(length))?;
            key.check(value)?;
            data.add(key, value.to_vec())?;
        }
        data.checked()
    }

    fn write_wire(&self, out: &mut Vec<u8>) {
        out.extend(self.priority.to_be_bytes());
        self.target.write_wire(out);
        for (key, value) in &self.params {
            out.extend(key.number().to_be_bytes());
            // Longer values are already rejected by the RDATA length limit.
            out.extend(u16::try_from(value.len()).unwrap_or(u16::MAX).to_be_bytes());
            out.extend(value);
        }
    }
}

impl fmt::Display for Svcb {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.priority, self.target)?;
        for (key, value) in &self.params {
            f.write_str(" ")?;
            key.write_param(f, value)?;
        }
        Ok(())
    }
}
