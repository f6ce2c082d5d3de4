//! Parses a zone file for import and streams its recordsets, as often as needed.
//!
//! Invariants:
//! - Memory use is the file text plus a few bytes per recordset.
//! - Each recordset is yielded once, after its last record, so the order depends only on the text.
//! - Records that the API would reject fail the file before any recordset is yielded.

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

/// A zone file whose records are each valid in isolation.
#[derive(Debug)]
pub(crate) struct ImportFile {
    text: String,
    pub(crate) name: Name,
    pub(crate) soa: Soa,
    /// TTL of the SOA record.
    pub(crate) ttl: Option<Ttl>,
    pub(crate) email: String,
    file_index: FileIndex,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ImportedSet {
    pub(crate) name: Name,
    pub(crate) kind: RecordType,
    pub(crate) ttl: Option<Ttl>,
    /// Deduplicated, in file order.
    pub(crate) records: Vec<String>,
}

/// Record count and size per recordset, and record types per name. Both are indexed by randomly keyed hashes.
#[derive(Debug, Default)]
struct FileIndex {
    state: RandomState,
    records: HashMap<u64, (u32, Volume)>,
    /// Per name, a bit set of indices into `kinds`.
    at: HashMap<u64, u128>,
    kinds: Vec<RecordType>,
}

impl ImportFile {
    /// Parses and validates the whole file. May block for seconds.
    pub(crate) fn read(text: String, supported: &[RecordType], cancel: &AtomicBool) -> Result<Self, Fault> {
        let (mut reader, mut file_index, mut soa, mut refused) =
            (Reader::new(None), FileIndex::default(), None, None);
        while let Some(record) = reader.next(&text).map_err(|error| parse_fault(&error))? {
            if cancel.load(Ordering::Relaxed) {
                return Err(taken_over());
            }
            let origin = reader.origin().map_err(|error| parse_fault(&error))?;
            if let RData::Soa(data) = &record.data
                && record.name == *origin
            {
                let (first, _) = soa.get_or_insert_with(|| (data.clone(), record.ttl));
                // An AXFR dump repeats the SOA record at the end.
                if first != data {
                    return Err(file_error("There is more than one SOA record."));
                }
            }
            if refused.is_none()
                && is_wanted(&record, origin)
                && let Err(fault) =
                    validate_record(&record, supported).and_then(|name| file_index.count(&name, &record))
            {
                refused = Some(fault);
            }
        }
        let origin = reader.origin().map_err(|error| parse_fault(&error))?;
        let name = parse_domain(origin.as_str(), "name").map_err(|error| bad_request_from(&error))?;
        let Some((soa, ttl)) = soa else { return Err(file_error("An SOA record is required.")) };
        let email = soa.email().unwrap_or_default();
        check_email(&email).map_err(|error| bad_request_from(&error))?;
        match refused {
            Some(fault) => Err(fault),
            None => Ok(Self { text, name, soa, ttl, email, file_index }),
        }
    }

    /// The other record types at `set`'s owner name.
    pub(crate) fn neighbours(&self, set: &ImportedSet) -> Vec<RecordType> {
        let bits = self.file_index.at.get(&self.file_index.name(&set.name)).copied().unwrap_or(0);
        let kinds = self.file_index.kinds.iter().enumerate().filter(|(at, _)| bits & (1 << at) != 0);
        kinds.map(|(_, kind)| *kind).filter(|kind| *kind != set.kind).collect()
    }
}

impl FileIndex {
    fn name(&self, name: &Name) -> u64 {
        self.state.hash_one(name.key())
    }

    fn set(&self, name: &Name, kind: RecordType) -> u64 {
        self.state.hash_one((name.key(), kind))
    }

    fn count(&mut self, name: &Name, record: &ZoneRecord) -> Result<(), Fault> {
        let kind = record.data.record_type();
        let (at, set) = (self.name(name), self.set(name, kind));
        let position_in_kinds = self.kinds.iter().position(|known| *known == kind).unwrap_or_else(|| {
            self.kinds.push(kind);
            self.kinds.len() - 1
        });
        let Some(bit) = u32::try_from(position_in_kinds)
            .ok()
            .and_then(|position_in_kinds| 1_u128.checked_shl(position_in_kinds))
        else {
            return Err(refusals::bad_request("the file has records of too many types"));
        };
        *self.at.entry(at).or_default() |= bit;
        let (count, volume) = self.records.entry(set).or_default();
        *count += 1;
        volume.add(&record.data);
        volume.check().map_err(|error| placement::refused(&error))
    }
}

/// Streams a file's recordsets, except the SOA and apex NS, which the service generates.
#[derive(Debug)]
pub(crate) struct Sets {
    file: Arc<ImportFile>,
    reader: Reader,
    /// Incomplete recordsets, with the number of records read so far.
    partial: HashMap<u64, (u32, ImportedSet)>,
}

impl Sets {
    pub(crate) fn of(file: Arc<ImportFile>) -> Self {
        Self { file, reader: Reader::new(None), partial: HashMap::new() }
    }

    /// Returns up to `limit` recordsets; fewer only at the end of the file.
    pub(crate) fn next(&mut self, limit: usize) -> Result<Vec<ImportedSet>, Fault> {
        let mut sets = Vec::new();
        while sets.len() < limit {
            let Some(record) = self.reader.next(&self.file.text).map_err(|error| parse_fault(&error))? else {
                break;
            };
            if is_wanted(&record, self.reader.origin().map_err(|error| parse_fault(&error))?) {
                sets.extend(self.add_record(&record)?);
            }
        }
        Ok(sets)
    }

    /// Adds a record to its recordset and returns the recordset once it is complete.
    fn add_record(&mut self, record: &ZoneRecord) -> Result<Option<ImportedSet>, Fault> {
        let kind = record.data.record_type();
        let name = parse_host(record.name.as_str(), "name").map_err(|error| bad_request_from(&error))?;
        let key = self.file.file_index.set(&name, kind);
        let all = self.file.file_index.records.get(&key).map_or(1, |(count, _)| *count);
        let (count, mut set) = self.partial.remove(&key).unwrap_or_else(|| {
            let ttl = record.ttl.filter(|ttl| ttl.seconds() > 0);
            (0, ImportedSet { name, kind, ttl, records: Vec::new() })
        });
        set.records.push(record.data.to_string());
        if count + 1 < all {
            self.partial.insert(key, (count + 1, set));
            return Ok(None);
        }
        if set.records.len() > 1 {
            let mut seen = HashSet::new();
            set.records.retain(|text| seen.insert(text.clone()));
        }
        Ok(Some(set))
    }
}

/// False for the SOA, the apex NS and out-of-zone records, which name servers also ignore in zone files.
fn is_wanted(record: &ZoneRecord, origin: &Name) -> bool {
    let kind = record.data.record_type();
    kind != RecordType::Soa
        && (kind != RecordType::Ns || record.name != *origin)
        && record.name.is_within(origin)
}

/// Validates a record as the API does and returns its owner name.
fn validate_record(record: &ZoneRecord, supported: &[RecordType]) -> Result<Name, Fault> {
    let kind = record.data.record_type();
    if !supported.contains(&kind) {
        return Err(unsupported(&kind));
    }
    let name = parse_host(record.name.as_str(), "name").map_err(|error| bad_request_from(&error))?;
    check_owner(kind, &name).map_err(|error| placement::refused(&error))?;
    check_creatable(kind, &name).map_err(|error| placement::refused(&error))?;
    let text = record.data.to_string();
    RData::parse(kind, &text)
        .and_then(|data| check_data(&name, &data))
        .map_err(|_| refusals::bad_request(&format!("'{text}' is not a '{kind}' Record")))?;
    Ok(name)
}

/// Converts a parse error to an API fault.
fn parse_fault(error: &ZoneFileError) -> Fault {
    match &error.problem {
        Problem::NoOrigin => file_error(NO_ORIGIN),
        Problem::Type { word } if is_other_type(word) => unsupported(&word.to_ascii_uppercase()),
        Problem::Refused { directive } => file_error(&format!("{directive} is not allowed in a zone file.")),
        _ => file_error("Malformed zonefile."),
    }
}

fn unsupported(kind: &impl Display) -> Fault {
    refusals::bad_request(&format!("{kind} is not a supported record type"))
}

fn file_error(text: &str) -> Fault {
    Fault::invalid("zone_file", text)
}

fn bad_request_from(error: &impl ToString) -> Fault {
    refusals::bad_request(&error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(text: &str) -> Arc<ImportFile> {
        let supported = [RecordType::A, RecordType::Mx, RecordType::Txt];
        Arc::new(ImportFile::read(text.to_owned(), &supported, &AtomicBool::new(false)).unwrap())
    }

    fn all(file: &Arc<ImportFile>, limit: usize) -> Vec<ImportedSet> {
        let (mut sets, mut all) = (Sets::of(Arc::clone(file)), Vec::new());
        loop {
            let batch = sets.next(limit).unwrap();
            assert!(batch.len() <= limit);
            if batch.is_empty() {
                return all;
            }
            all.extend(batch);
        }
    }

    #[test]
    fn cancellation_stops_reading() {
        let text = "$ORIGIN example.org.\n$GENERATE 1-1000000 h$ A 192.0.2.1\n".to_owned();
        let read = ImportFile::read(text, &[RecordType::A], &AtomicBool::new(true));
        assert_eq!(read.unwrap_err(), taken_over());
    }

    #[test]
    fn invalid_files_report_the_cause() {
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
        assert_eq!(refused("@ SOA ns.a. host.a. 1 2 3 4 5"), Ok(()), "an AXFR dump repeats the SOA");
    }

    #[test]
    fn scattered_records_form_one_recordset() {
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
        assert_eq!(sets, all(&read(&text), 1), "order is independent of the hash key");
        assert_eq!(sets.len(), 51);
        let a = sets.iter().find(|set| set.name.as_str() == "h0.example.org.").unwrap();
        assert_eq!(a.records, ["192.0.2.0", "192.0.2.1"]);
        assert_eq!(a.ttl.map(Ttl::seconds), Some(100), "TTL of the first record");
        let text = sets.iter().find(|set| set.kind == RecordType::Txt).unwrap();
        assert_eq!(text.records.len(), 1);
        assert_eq!(file.neighbours(text), [RecordType::A]);
        assert_eq!(file.neighbours(a), []);
    }
}
