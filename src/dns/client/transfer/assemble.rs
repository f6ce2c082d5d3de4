//! Assembles the records of an inbound transfer into a zone.
//!
//! Invariants:
//! - The first and last records are the same SOA, with no other SOA between them (RFC 5936, section 2.2).
//! - Duplicate records count once. Records outside the zone are skipped, but count towards the limits.
//! - An RRset gets the lowest TTL of its records (RFC 2181, section 5.2); RRSIG gets the highest.

use std::collections::{HashMap, HashSet};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::{RData, Soa};
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;

use super::TransferError;

const RRSIG: u16 = 46;

/// A transferred version of a zone.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Arrived {
    pub soa: Soa,
    pub soa_ttl: Ttl,
    /// All RRsets except the SOA.
    pub sets: Vec<ArrivedSet>,
}

/// All records of one name and type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ArrivedSet {
    pub name: Name,
    pub kind: RecordType,
    pub ttl: Ttl,
    /// Without duplicates.
    pub records: Vec<RData>,
}

/// A zone being received.
#[derive(Debug)]
pub(crate) struct Assembly {
    zone: Name,
    max_records: usize,
    /// The limit for `text`, the zone's size in text form.
    max_text: usize,
    text: usize,
    soa: Option<(Soa, Ttl)>,
    sets: Vec<ArrivedSet>,
    index_of: HashMap<(String, RecordType), usize>,
    records: usize,
    complete: bool,
    /// The first owner name outside the zone, and the number of such records.
    skipped: Option<(Name, usize)>,
}

impl Assembly {
    /// Limits the zone to `max_records` records and `max_text` octets of text. The text needs its own limit, because
    /// names are compressed on the wire.
    #[must_use]
    pub(crate) fn new(zone: Name, max_records: usize, max_text: usize) -> Self {
        let (sets, index_of) = (Vec::new(), HashMap::new());
        Self {
            zone,
            max_records,
            max_text,
            text: 0,
            soa: None,
            sets,
            index_of,
            records: 0,
            complete: false,
            skipped: None,
        }
    }

    #[must_use]
    pub(crate) const fn is_complete(&self) -> bool {
        self.complete
    }

    #[must_use]
    pub(crate) const fn records(&self) -> usize {
        self.records
    }

    /// Adds the next record. Fails if it is out of place or exceeds a limit.
    pub(crate) fn add(&mut self, name: Name, ttl: Ttl, data: RData) -> Result<(), TransferError> {
        let not_a_zone = |reason| Err(TransferError::NotAZone { reason });
        if self.complete {
            return not_a_zone("records follow the closing SOA");
        }
        self.text = self.text.saturating_add(2 * name.as_str().len() + text_of(&data));
        if self.text > self.max_text {
            return Err(TransferError::TooLarge { what: "octets of text", limit: self.max_text });
        }
        let at_apex = name == self.zone;
        match (&self.soa, data) {
            (None, _) if !name.is_within(&self.zone) => return Err(TransferError::OutOfZone { name }),
            _ if !name.is_within(&self.zone) => self.skip(name),
            (_, RData::Soa(_)) if !at_apex => return not_a_zone("a SOA record is below the zone's name"),
            (None, RData::Soa(soa)) => self.soa = Some((soa, ttl)),
            (None, _) => return not_a_zone("the first record is not a SOA"),
            (Some((first, _)), RData::Soa(last)) => {
                if *first != last {
                    return not_a_zone("the closing SOA differs from the first");
                }
                self.complete = true;
                return Ok(());
            }
            (Some(_), data) => self.put(name, ttl, data),
        }
        self.records += 1;
        if self.records > self.max_records {
            return Err(TransferError::TooLarge { what: "records", limit: self.max_records });
        }
        Ok(())
    }

    /// Notes a record outside the zone.
    pub(super) fn skip(&mut self, name: Name) {
        self.skipped.get_or_insert((name, 0)).1 += 1;
    }

    /// Logs one warning for all skipped records.
    pub(super) fn log_skipped(&self) {
        if let Some((first, records)) = &self.skipped {
            tracing::warn!(zone = %self.zone, records, %first, "skipped transferred records outside the zone");
        }
    }

    fn put(&mut self, name: Name, ttl: Ttl, data: RData) {
        let kind = data.record_type();
        let index = *self.index_of.entry((name.key(), kind)).or_insert(self.sets.len());
        match self.sets.get_mut(index) {
            Some(set) => {
                // A signature is cached no longer than its RRset (RFC 4035, section 5.3.3) and must last as long (RFC
                // 4034, section 3).
                set.ttl = if kind.number() == RRSIG { set.ttl.max(ttl) } else { set.ttl.min(ttl) };
                set.records.push(data);
            }
            None => self.sets.push(ArrivedSet { name, kind, ttl, records: vec![data] }),
        }
    }

    /// Returns the zone. Fails if the closing SOA or the apex NS set is missing.
    pub(crate) fn finish(self) -> Result<Arrived, TransferError> {
        self.log_skipped();
        let Some((soa, soa_ttl)) = self.soa.filter(|_| self.complete) else {
            return Err(TransferError::CutShort { records: self.records });
        };
        if !self.index_of.contains_key(&(self.zone.key(), RecordType::Ns)) {
            return Err(TransferError::NotAZone { reason: "it has no NS record" });
        }
        let mut sets = self.sets;
        for set in &mut sets {
            deduplicate(&mut set.records);
        }
        Ok(Arrived { soa, soa_ttl, sets })
    }
}

/// An upper bound for the record data's size in text form.
pub(super) fn text_of(data: &RData) -> usize {
    data.to_wire().iter().map(|octet| if octet.is_ascii_graphic() { 1 } else { 4 }).sum()
}

fn deduplicate(records: &mut Vec<RData>) {
    if records.len() < 2 {
        return;
    }
    let mut seen = HashSet::with_capacity(records.len());
    let is_new: Vec<bool> = records.iter().map(|data| seen.insert(data)).collect();
    let mut is_new = is_new.into_iter();
    records.retain(|_| is_new.next().unwrap_or(true));
}
