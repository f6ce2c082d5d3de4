//! A file to be imported: read as often as needed, its recordsets one by one.
//!
//! Invariants: of a file of any size only its text and a few octets for each recordset are kept; each recordset comes once,
//! whole, when its last record was read, so that their order depends on nothing but the text; what the API would refuse of
//! a record is refused before the first recordset comes.

use std::collections::{HashMap, HashSet};
use std::fmt::Display;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use super::claim::taken_over;
use crate::actors::central::recordsets::placement;
use crate::actors::central::refusals;
use crate::domain::dns::hostname::{check_email, parse_domain, parse_host};
use crate::domain::dns::name::Name;
use crate::domain::dns::rdata::{RData, Soa};
use crate::domain::dns::record_type::{RecordType, is_other_type};
use crate::domain::dns::ttl::Ttl;
use crate::domain::dns::zonefile::{Problem, Reader, ZoneFileError, ZoneRecord};
use crate::domain::zone::recordset_rules::{Volume, check_creatable, check_data, check_owner};
use crate::transport::Fault;

const NO_ORIGIN: &str = "The $ORIGIN directive must be given, and come first.";

/// A file whose every record is admissible by itself.
#[derive(Debug)]
pub(crate) struct ImportFile {
    text: String,
    /// The zone's name.
    pub(crate) name: Name,
    pub(crate) soa: Soa,
    /// That of the SOA record.
    pub(crate) ttl: Option<Ttl>,
    pub(crate) email: String,
    census: Census,
}

/// A recordset of a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ImportedSet {
    pub(crate) name: Name,
    pub(crate) kind: RecordType,
    pub(crate) ttl: Option<Ttl>,
    /// Each once, in the order of the file.
    pub(crate) records: Vec<String>,
}

/// How many records each recordset has and how large they are, and which recordsets each name; both by hashes with a key of their own.
#[derive(Debug, Default)]
struct Census {
    state: RandomState,
    records: HashMap<u64, (u32, Volume)>,
    /// Bits of places in `kinds`.
    at: HashMap<u64, u128>,
    kinds: Vec<RecordType>,
}

impl ImportFile {
    /// Reads all of a file. It may take seconds.
    pub(crate) fn read(text: String, supported: &[RecordType], over: &AtomicBool) -> Result<Self, Fault> {
        let (mut reader, mut census, mut soa, mut refused) =
            (Reader::new(None), Census::default(), None, None);
        while let Some(record) = reader.next(&text).map_err(|error| unreadable(&error))? {
            if over.load(Ordering::Relaxed) {
                return Err(taken_over());
            }
            let origin = reader.origin().map_err(|error| unreadable(&error))?;
            if let RData::Soa(data) = &record.data
                && record.name == *origin
            {
                let (first, _) = soa.get_or_insert_with(|| (data.clone(), record.ttl));
                // A zone that was transferred ends with the SOA record that it began with.
                if first != data {
                    return Err(said("There is more than one SOA record."));
                }
            }
            if refused.is_none()
                && is_wanted(&record, origin)
                && let Err(fault) =
                    admissible(&record, supported).and_then(|name| census.count(&name, &record))
            {
                refused = Some(fault);
            }
        }
        let origin = reader.origin().map_err(|error| unreadable(&error))?;
        let name = parse_domain(origin.as_str(), "name").map_err(|error| flaw(&error))?;
        let Some((soa, ttl)) = soa else { return Err(said("An SOA record is required.")) };
        let email = soa.email().unwrap_or_default();
        check_email(&email).map_err(|error| flaw(&error))?;
        match refused {
            Some(fault) => Err(fault),
            None => Ok(Self { text, name, soa, ttl, email, census }),
        }
    }

    /// The types of the other recordsets with the owner of this one.
    pub(crate) fn neighbours(&self, set: &ImportedSet) -> Vec<RecordType> {
        let bits = self.census.at.get(&self.census.name(&set.name)).copied().unwrap_or(0);
        let kinds = self.census.kinds.iter().enumerate().filter(|(at, _)| bits & (1 << at) != 0);
        kinds.map(|(_, kind)| *kind).filter(|kind| *kind != set.kind).collect()
    }
}

impl Census {
    fn name(&self, name: &Name) -> u64 {
        self.state.hash_one(name.key())
    }

    fn set(&self, name: &Name, kind: RecordType) -> u64 {
        self.state.hash_one((name.key(), kind))
    }

    fn count(&mut self, name: &Name, record: &ZoneRecord) -> Result<(), Fault> {
        let kind = record.data.record_type();
        let (at, set) = (self.name(name), self.set(name, kind));
        let place = self.kinds.iter().position(|known| *known == kind).unwrap_or_else(|| {
            self.kinds.push(kind);
            self.kinds.len() - 1
        });
        let Some(bit) = u32::try_from(place).ok().and_then(|place| 1_u128.checked_shl(place)) else {
            return Err(refusals::bad_request("the file has records of too many types"));
        };
        *self.at.entry(at).or_default() |= bit;
        let (count, volume) = self.records.entry(set).or_default();
        *count += 1;
        volume.add(&record.data);
        volume.check().map_err(|error| placement::refused(&error))
    }
}

/// The recordsets of a file, without those that the service makes itself.
#[derive(Debug)]
pub(crate) struct Sets {
    file: Arc<ImportFile>,
    reader: Reader,
    /// Those of which more is to come, and how many records they had so far.
    begun: HashMap<u64, (u32, ImportedSet)>,
}

impl Sets {
    pub(crate) fn of(file: Arc<ImportFile>) -> Self {
        Self { file, reader: Reader::new(None), begun: HashMap::new() }
    }

    /// The next ones, `most` unless there are fewer.
    pub(crate) fn next(&mut self, most: usize) -> Result<Vec<ImportedSet>, Fault> {
        let mut sets = Vec::new();
        while sets.len() < most {
            let Some(record) = self.reader.next(&self.file.text).map_err(|error| unreadable(&error))? else {
                break;
            };
            if is_wanted(&record, self.reader.origin().map_err(|error| unreadable(&error))?) {
                sets.extend(self.take(&record)?);
            }
        }
        Ok(sets)
    }

    /// Adds a record to its recordset; gives that if it is whole.
    fn take(&mut self, record: &ZoneRecord) -> Result<Option<ImportedSet>, Fault> {
        let kind = record.data.record_type();
        let name = parse_host(record.name.as_str(), "name").map_err(|error| flaw(&error))?;
        let key = self.file.census.set(&name, kind);
        let all = self.file.census.records.get(&key).map_or(1, |(count, _)| *count);
        let (count, mut set) = self.begun.remove(&key).unwrap_or_else(|| {
            let ttl = record.ttl.filter(|ttl| ttl.seconds() > 0);
            (0, ImportedSet { name, kind, ttl, records: Vec::new() })
        });
        set.records.push(record.data.to_string());
        if count + 1 < all {
            self.begun.insert(key, (count + 1, set));
            return Ok(None);
        }
        if set.records.len() > 1 {
            let mut seen = HashSet::new();
            set.records.retain(|text| seen.insert(text.clone()));
        }
        Ok(Some(set))
    }
}

/// False for what the service makes itself, and for what is outside of the zone: name servers leave that out of such files, too.
fn is_wanted(record: &ZoneRecord, origin: &Name) -> bool {
    let kind = record.data.record_type();
    kind != RecordType::Soa
        && (kind != RecordType::Ns || record.name != *origin)
        && record.name.is_within(origin)
}

/// The owner of a record that the API would take.
fn admissible(record: &ZoneRecord, supported: &[RecordType]) -> Result<Name, Fault> {
    let kind = record.data.record_type();
    if !supported.contains(&kind) {
        return Err(unsupported(&kind));
    }
    let name = parse_host(record.name.as_str(), "name").map_err(|error| flaw(&error))?;
    check_owner(kind, &name).map_err(|error| placement::refused(&error))?;
    check_creatable(kind, &name).map_err(|error| placement::refused(&error))?;
    let text = record.data.to_string();
    RData::parse(kind, &text)
        .and_then(|data| check_data(&name, &data))
        .map_err(|_| refusals::bad_request(&format!("'{text}' is not a '{kind}' Record")))?;
    Ok(name)
}

/// A file that cannot be read, in the words of the API.
fn unreadable(error: &ZoneFileError) -> Fault {
    match &error.problem {
        Problem::NoOrigin => said(NO_ORIGIN),
        Problem::Type { word } if is_other_type(word) => unsupported(&word.to_ascii_uppercase()),
        Problem::Refused { directive } => said(&format!("{directive} is not allowed in a zone file.")),
        _ => said("Malformed zonefile."),
    }
}

fn unsupported(kind: &impl Display) -> Fault {
    refusals::bad_request(&format!("{kind} is not a supported record type"))
}

fn said(text: &str) -> Fault {
    Fault::invalid("zone_file", text)
}

fn flaw(error: &impl ToString) -> Fault {
    refusals::bad_request(&error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Arc<ImportFile> {
        let supported = [RecordType::A, RecordType::Mx, RecordType::Txt];
        Arc::new(ImportFile::read(text.to_owned(), &supported, &AtomicBool::new(false)).unwrap())
    }

    fn all(file: &Arc<ImportFile>, most: usize) -> Vec<ImportedSet> {
        let (mut sets, mut all) = (Sets::of(Arc::clone(file)), Vec::new());
        loop {
            let some = sets.next(most).unwrap();
            assert!(some.len() <= most);
            if some.is_empty() {
                return all;
            }
            all.extend(some);
        }
    }

    #[test]
    fn nobody_reads_on_when_it_is_over() {
        let text = "$ORIGIN example.org.\n$GENERATE 1-1000000 h$ A 192.0.2.1\n".to_owned();
        let read = ImportFile::read(text, &[RecordType::A], &AtomicBool::new(true));
        assert_eq!(read.unwrap_err(), taken_over());
    }

    #[test]
    fn what_is_wrong_with_a_file_is_said() {
        const SOA: &str = "$ORIGIN example.org.\n@ SOA ns.a. host.a. 1 2 3 4 5\n";
        let refused = |text: &str| {
            ImportFile::read(format!("{SOA}{text}\n"), &[RecordType::A], &AtomicBool::new(false))
                .map(drop)
                .map_err(|fault| fault.message)
        };
        for (text, why) in [
            ("@ DS 1 8 2 00", "DS is not a supported record type"),
            ("@ type65280 \\# 0", "TYPE65280 is not a supported record type"),
            ("$include other", "$INCLUDE is not allowed in a zone file."),
            ("@ SOA ns.a. other.a. 1 2 3 4 5", "There is more than one SOA record."),
            ("@ BOGUS x", "Malformed zonefile."),
        ] {
            assert_eq!(refused(text), Err(Some(why.to_owned())), "{text}");
        }
        assert_eq!(refused("@ SOA ns.a. host.a. 1 2 3 4 5"), Ok(()), "as a transfer ends");
    }

    #[test]
    fn each_recordset_comes_once_and_whole_however_its_records_are_spread() {
        let mut text =
            "$ORIGIN example.org.\n$TTL 300\n@ SOA ns.a. host.a. 1 2 3 4 5\n@ NS ns.a.\n".to_owned();
        for round in 0..3 {
            for host in 0..50 {
                text.push_str(&format!(
                    "h{} {}00 A 192.0.2.{}\n",
                    host * (round + 1) % 50,
                    round + 1,
                    round % 2
                ));
            }
            text.push_str("H7 TXT same\n");
        }
        text.push_str("notexample.org. A 192.0.2.9\n");
        let file = read(&text);
        let sets = all(&file, 7);
        assert_eq!(sets, all(&file, 1000));
        assert_eq!(sets, all(&read(&text), 1), "not by the key of the hashes");
        assert_eq!(sets.len(), 51);
        let a = sets.iter().find(|set| set.name.as_str() == "h0.example.org.").unwrap();
        assert_eq!(a.records, ["192.0.2.0", "192.0.2.1"]);
        assert_eq!(a.ttl.map(Ttl::seconds), Some(100), "that of its first record");
        let text = sets.iter().find(|set| set.kind == RecordType::Txt).unwrap();
        assert_eq!(text.records.len(), 1);
        assert_eq!(file.neighbours(text), [RecordType::A]);
        assert_eq!(file.neighbours(a), []);
    }
}
