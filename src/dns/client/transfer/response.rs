//! Interprets the records of a response to AXFR or IXFR (RFC 1995, section 4).
//!
//! Invariant: the differences of an accepted response lead without a gap from the known serial to the first record's.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::{RData, Soa};
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;

use super::TransferError;
use super::TransferLimits;
use super::assemble::{Arrived, Assembly, text_of};

/// The limit for the differences in text form, which central gets in one message. Beyond it AXFR is used.
const MAX_DELTA_TEXT: usize = 2 << 20;
/// The allowance for each record's type, TTL and lengths.
const RECORD_OVERHEAD: usize = 16;

/// What a master sent.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum Fetched {
    /// Its serial is the known one.
    UpToDate,
    /// The changes since the known serial.
    Delta(Delta),
    /// The whole zone.
    Zone(Arrived),
    /// It has this serial, which is neither the known one nor newer.
    Older(Serial),
}

impl Fetched {
    /// The zone, which is the only possible response if no serial was known.
    pub(in crate::dns::client) fn into_zone(self) -> Result<Arrived, TransferError> {
        match self {
            Self::Zone(zone) => Ok(zone),
            _ => Err(TransferError::NotAZone { reason: "it is not a whole zone" }),
        }
    }
}

/// The changes between two versions of a zone.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Delta {
    /// The SOA of the newer version.
    pub soa: Soa,
    pub soa_ttl: Ttl,
    /// In order, without SOA records. A record with a TTL is added, and one without is deleted.
    pub changes: Vec<(Name, Option<Ttl>, RData)>,
}

#[derive(Debug)]
enum State {
    Start,
    /// The second record will tell differences from a whole zone.
    AfterSoa(Delta),
    Deleting(Delta),
    /// With the serial that the current difference leads to.
    Adding(Delta, Serial),
    Whole,
    Done(Fetched),
}

/// A response being received.
#[derive(Debug)]
pub(super) struct Response {
    pub(super) zone: Name,
    /// The stored serial. The response ends at its first record if that is not newer.
    known: Option<Serial>,
    /// The serial in the request, if that is for IXFR.
    pub(super) since: Option<Serial>,
    state: State,
    assembly: Assembly,
    /// Records received so far.
    pub(super) records: usize,
    delta_text: usize,
}

impl Response {
    pub(super) fn new(
        zone: &Name,
        known: Option<Serial>,
        incremental: bool,
        limits: &TransferLimits,
    ) -> Self {
        let assembly = Assembly::new(zone.clone(), limits.records, limits.octets);
        let since = known.filter(|_| incremental);
        Self { zone: zone.clone(), known, since, state: State::Start, assembly, records: 0, delta_text: 0 }
    }

    pub(super) const fn is_complete(&self) -> bool {
        matches!(self.state, State::Done(_)) || self.assembly.is_complete()
    }

    /// True once it is clear that the master sends the whole zone.
    pub(super) const fn is_whole_zone(&self) -> bool {
        self.assembly.records() > 1
    }

    /// Adds the next record. After an error the response cannot be continued.
    pub(super) fn add(&mut self, name: Name, ttl: Ttl, data: RData) -> Result<(), TransferError> {
        let invalid = |reason| Err(TransferError::NotAZone { reason });
        self.records += 1;
        let soa = match &data {
            RData::Soa(soa) if name == self.zone => Some(soa),
            _ => None,
        };
        self.state = match (std::mem::replace(&mut self.state, State::Whole), soa) {
            (State::Start, Some(soa)) if self.known.is_some_and(|known| !soa.serial.is_newer_than(known)) => {
                let is_known = self.known == Some(soa.serial);
                State::Done(if is_known { Fetched::UpToDate } else { Fetched::Older(soa.serial) })
            }
            (State::Start, Some(soa)) if self.since.is_some() => {
                let delta = Delta { soa: soa.clone(), soa_ttl: ttl, changes: Vec::new() };
                self.assembly.add(name, ttl, data)?;
                State::AfterSoa(delta)
            }
            (State::AfterSoa(delta), Some(soa)) if Some(soa.serial) == self.since => State::Deleting(delta),
            (State::Start | State::AfterSoa(_) | State::Whole, _) => {
                self.assembly.add(name, ttl, data)?;
                State::Whole
            }
            (State::Deleting(delta), Some(soa)) => State::Adding(delta, soa.serial),
            (State::Adding(_, reached), Some(soa)) if soa.serial != reached => {
                return invalid("a difference does not start where the previous one ends");
            }
            (State::Adding(delta, _), Some(soa)) if *soa == delta.soa => State::Done(Fetched::Delta(delta)),
            (State::Adding(delta, _), Some(_)) => State::Deleting(delta),
            (State::Deleting(delta), None) => State::Deleting(self.change(delta, name, None, data)?),
            (State::Adding(delta, to), None) => State::Adding(self.change(delta, name, Some(ttl), data)?, to),
            // The rest of the message is the start of a version that is not needed.
            (done @ State::Done(Fetched::UpToDate | Fetched::Older(_)), _) => done,
            (State::Done(_), _) => return invalid("records follow the closing SOA"),
        };
        Ok(())
    }

    fn change(
        &mut self,
        mut delta: Delta,
        name: Name,
        ttl: Option<Ttl>,
        data: RData,
    ) -> Result<Delta, TransferError> {
        if !name.is_within(&self.zone) {
            self.assembly.skip(name);
            return Ok(delta);
        }
        if matches!(data, RData::Soa(_)) {
            return Err(TransferError::NotAZone { reason: "a SOA record is below the zone's name" });
        }
        self.delta_text += name.as_str().len() + text_of(&data) + RECORD_OVERHEAD;
        if self.delta_text > MAX_DELTA_TEXT {
            return Err(TransferError::TooLarge { what: "octets of differences", limit: MAX_DELTA_TEXT });
        }
        delta.changes.push((name, ttl, data));
        Ok(delta)
    }

    pub(super) fn finish(self) -> Result<Fetched, TransferError> {
        match self.state {
            State::Done(fetched) => {
                self.assembly.log_skipped();
                Ok(fetched)
            }
            _ => self.assembly.finish().map(Fetched::Zone),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use ordain_domain::dns::record_type::RecordType;

    use super::*;

    /// Reads a response to IXFR from serial 1. A number is a SOA with that serial, `ns` the apex NS record, `out` a
    /// record of another zone, and any other word an address at that label.
    fn read(words: &str) -> Result<Fetched, String> {
        let name = |text: &str| Name::parse(text).unwrap();
        let limits =
            TransferLimits { wait: Duration::ZERO, total: Duration::ZERO, octets: 10_000, records: 100 };
        let mut response = Response::new(&name("example.org."), Some(Serial::new(1)), true, &limits);
        for word in words.split(' ') {
            let (owner, kind, text) = match word {
                "ns" => ("example.org.".to_owned(), RecordType::Ns, "ns.example.net.".to_owned()),
                "out" => ("example.net.".to_owned(), RecordType::A, "192.0.2.1".to_owned()),
                _ if word.parse::<u32>().is_ok() => (
                    "example.org.".to_owned(),
                    RecordType::Soa,
                    format!("a.example. b.example. {word} 1 1 1 1"),
                ),
                _ => (format!("{word}.example.org."), RecordType::A, "192.0.2.1".to_owned()),
            };
            let data = RData::parse(kind, &text).unwrap();
            response.add(name(&owner), Ttl::from_wire(60), data).map_err(|error| error.to_string())?;
        }
        response.finish().map_err(|error| error.to_string())
    }

    #[test]
    fn differences_keep_their_order() {
        for (words, expected) in [
            ("3 1 a 2 b c 2 b 3 a 3", "-a +b +c -b +a"),
            ("3 1 a 3 c 3", "-a +c"),
            ("2 1 2 2", ""),
            ("2 1 out 2 out a 2", "+a"),
        ] {
            let Ok(Fetched::Delta(delta)) = read(words) else { panic!("{words}") };
            let print = |(name, ttl, _): &(Name, Option<Ttl>, RData)| {
                format!("{}{}", if ttl.is_some() { '+' } else { '-' }, name.labels().next().unwrap())
            };
            assert_eq!(delta.changes.iter().map(print).collect::<Vec<_>>().join(" "), expected);
        }
    }

    #[test]
    fn master_may_send_the_zone_or_only_its_soa() {
        assert!(matches!(read("2 ns a 2"), Ok(Fetched::Zone(zone)) if zone.sets.len() == 2));
        assert!(matches!(read("2 out ns 2"), Ok(Fetched::Zone(zone)) if zone.sets.len() == 1));
        assert_eq!(read("0 ns a"), Ok(Fetched::Older(Serial::new(0))));
        for words in ["1", "1 ns a"] {
            assert_eq!(read(words), Ok(Fetched::UpToDate), "{words}");
        }
    }

    #[test]
    fn broken_sequences_are_errors() {
        for (words, cause) in [
            ("a", "first record is not a SOA"),
            ("3 2 a 3 3", "closing SOA differs"),
            ("4 1 a 2 b 3 c 4 4", "does not start where"),
            ("3 1 a 2 b 3", "does not start where"),
            ("out 2 ns 2", "not in the zone"),
            ("2 1 a 2 b", "before its last record"),
            ("2 1 2 2 a", "follow the closing SOA"),
        ] {
            let error = read(words).unwrap_err();
            assert!(error.contains(cause), "{words}: {error}");
        }
    }
}
