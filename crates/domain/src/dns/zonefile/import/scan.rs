//! Reads a whole file into the index, checking each record by itself and the quotas as the count grows.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};

use super::super::entry::{TSIG, WINS};
use super::super::error::Problem;
use super::super::report::{Findings, Report};
use super::super::scanner::{Event, Scanner, Source};
use super::super::{MAX_RECORDS, ZoneRecord};
use super::aliases::Aliases;
use super::index::Index;
use super::located::ApexLines;
use super::providers::ProviderFeatures;
use super::sets::{self, GENERATED_SETS};
use super::{Apex, Rules, SigningData, Size};
use super::{hidden, mistakes};
use crate::dns::name::Name;
use crate::dns::rdata::{RData, Soa};
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::zone::check::Site;

/// Records after which the recordsets are checked even without a quota on the zone, to catch one that is too large.
const EARLY_CHECK: usize = 65_536;
/// Records that a file may have beyond twice the quota. Duplicates count for no quota, but each takes memory.
const SPARE_RECORDS: usize = 100_000;
/// Bounds the apex NS records that are remembered for a warning.
const MAX_SERVERS: usize = 16;
/// Bounds the DNSKEY records that given keys are compared with.
const MAX_DNSKEYS: usize = 32;
/// The starts of the comments with which dig reports that a transfer has failed.
const DIG_FAILURES: [&str; 4] = [
    ";; communications error",
    ";; connection timed out",
    ";; no servers could be reached",
    "; Transfer failed.",
];
/// The start of the comment with which kdig begins a transfer.
const KDIG_HEADER: &str = ";; AXFR for ";

struct Scan<'r> {
    zone: &'r Name,
    rules: &'r Rules,
    signing: SigningData,
    report: Report,
    /// The SOA record, its TTL and its line.
    soa: Option<(Soa, Option<Ttl>, u32)>,
    /// The line of the last SOA record, since a transfer can repeat it.
    last_soa_line: Option<u32>,
    /// The line of the SOA record before the last one.
    previous_soa_line: Option<u32>,
    /// The apex NS records, with their TTLs and lines.
    servers: Vec<(Name, Option<Ttl>, u32)>,
    /// The first line and the count per type of the DNSSEC records.
    signed: Option<(u32, BTreeMap<String, u64>)>,
    /// The name servers of hosted child zones, whose addresses are glue.
    glue: Vec<Name>,
    providers: ProviderFeatures,
}

/// The result of a scan that reached the end of the file.
pub(super) struct Checked {
    pub(super) index: Index,
    pub(super) size: Size,
    pub(super) soa: Soa,
    pub(super) ttl: Option<Ttl>,
    pub(super) apex: ApexLines,
    pub(super) aliases: Aliases,
    pub(super) signing: SigningData,
}

pub(super) fn check(
    text: String,
    apex: &Apex,
    rules: &Rules,
    cancel: &AtomicBool,
) -> (Option<Checked>, Report) {
    let zone = apex.name();
    let mut scanner = Scanner::new(Some(zone.clone()), true);
    scanner.apex = apex.undotted.map(|at| (at, zone.clone()));
    scanner.warnings = Findings::default().listing_all(rules.lists_all);
    scanner.expects_undotted_origin = apex.has_undotted_origin;
    let mut scan = Scan {
        zone,
        rules,
        signing: SigningData::default(),
        report: Report::listing_all(rules.lists_all),
        soa: None,
        last_soa_line: None,
        previous_soa_line: None,
        servers: Vec::new(),
        signed: None,
        glue: Vec::new(),
        providers: ProviderFeatures::default(),
    };
    if let Some(warning) = &apex.warning {
        scan.report.warnings.add(warning.line, &warning.message);
    }
    let mut index =
        Index::new(text, scanner.apex.clone(), headroom(rules, Size::default()).saturating_add(1));
    let is_complete = scan.read(&mut scanner, &mut index, cancel);
    let mut report = std::mem::take(&mut scan.report);
    report.warnings.merge(scanner.warnings);
    if !is_complete {
        return (None, report);
    }
    if let Some(line) = scan.last_soa_line.and_then(|soa_line| failed_transfer(&index.text, soa_line)) {
        let message = "dig reports here that the transfer broke off, so records may be missing; transfer the zone again";
        report.errors.add(Some(line), message);
    }
    if let Some(line) = unclosed_transfer(&index.text, scan.previous_soa_line) {
        let message = "the transfer that kdig begins here lacks its closing SOA record, so records may be missing; \
                       transfer the zone again, or delete this line if you removed that record";
        report.errors.add(Some(line), message);
    }
    let cuts = hidden::cuts(&index, zone, rules);
    let site = Site::new(zone.clone(), scan.soa.as_ref().and_then(|(_, ttl, _)| *ttl));
    let servers: Vec<Name> = scan.servers.iter().map(|(server, ..)| server.clone()).collect();
    let mistakes = mistakes::find(&mut index, &site, &servers, rules, cancel);
    let outcome = sets::check(&mut index, zone, rules, &scan.glue, None, cancel);
    hidden::warn(&index, &cuts, &mut report.warnings, cancel);
    report.warnings.merge(outcome.report.warnings);
    report.errors.merge(outcome.report.errors);
    // A record with an error is missing from the index, so whatever points to it would get a false warning.
    let mistakes = if report.errors.total() == 0 { mistakes } else { Default::default() };
    scan.finish(&mut report);
    // After what was dropped or changed, which must not be pushed out of the list.
    report.warnings.append(mistakes);
    let (size, servers, aliases, signing) = (outcome.size, scan.servers, outcome.aliases, scan.signing);
    let checked = |(soa, ttl, soa_line)| Checked {
        index,
        size,
        soa,
        ttl,
        apex: ApexLines { soa_line, servers },
        aliases,
        signing,
    };
    (scan.soa.map(checked), report)
}

/// The first line after `soa_line` in which dig reports a failure. Each try of a transfer starts with the SOA record,
/// so a failure before that line belongs to an earlier try.
fn failed_transfer(text: &str, soa_line: u32) -> Option<u32> {
    let is_failure = |content: &str| DIG_FAILURES.iter().any(|start| content.starts_with(start));
    let mut lines = (1..=u32::MAX).zip(text.lines());
    lines.find(|(line, content)| *line > soa_line && is_failure(content)).map(|(line, _)| line)
}

/// The line of a header of kdig that fewer than two SOA records follow. kdig reports a failure only on standard error.
fn unclosed_transfer(text: &str, previous_soa_line: Option<u32>) -> Option<u32> {
    let mut lines = (1..=u32::MAX).zip(text.lines());
    let after = previous_soa_line.unwrap_or(0);
    lines.find(|(line, content)| *line > after && content.starts_with(KDIG_HEADER)).map(|(line, _)| line)
}

/// The number of records that certainly fit in the zone's quotas, after `size`.
fn headroom(rules: &Rules, size: Size) -> usize {
    let left =
        |limit: i64, used: u64| u64::try_from(limit).map_or(u64::MAX, |limit| limit.saturating_sub(used));
    let sets = left(rules.quotas.zone_recordsets, size.sets + GENERATED_SETS);
    usize::try_from(sets.min(left(rules.quotas.zone_records, size.records))).unwrap_or(usize::MAX)
}

impl Scan<'_> {
    /// Returns false if a limit ended the scan early.
    fn read(&mut self, scanner: &mut Scanner, index: &mut Index, cancel: &AtomicBool) -> bool {
        let mut unchecked = headroom(self.rules, Size::default()).min(EARLY_CHECK);
        let quota = usize::try_from(self.rules.quotas.zone_records).unwrap_or(usize::MAX);
        let most = quota.saturating_mul(2).saturating_add(SPARE_RECORDS);
        while let Some(event) = scanner.next(&index.text) {
            if cancel.load(Ordering::Relaxed) || u32::try_from(index.text.len()).is_err() {
                self.report.errors.add(None, "the file was not read to its end");
                return false;
            }
            if index.entries() > most {
                let message = format!(
                    "the file has more than {most} records, counting duplicates; the quota zone_records is {quota}"
                );
                self.report.errors.add(None, message);
                return false;
            }
            // An entry that is not imported can still name the owner of later ones.
            if let Some((at, origin)) = scanner.owner_origin.take() {
                index.note_origin(at, &origin);
            }
            match event {
                Event::Origin => {}
                Event::Range(line, count) if count > MAX_RECORDS as u64 => {
                    self.error(
                        line,
                        format!("$GENERATE would produce {count} records; the limit is {MAX_RECORDS}"),
                    );
                    scanner.skip_range();
                }
                Event::Range(..) => {}
                Event::Skipped(line, kind) => self.skipped(line, kind),
                Event::Signature(line, kind, tag) => {
                    self.signing.signers.insert(tag);
                    self.skipped(line, kind);
                }
                Event::Key(line, name, fields) => {
                    if self.rules.is_signed && name == *self.zone {
                        match self.signing.dnskeys.len() < MAX_DNSKEYS {
                            true => self.signing.dnskeys.push((line, fields)),
                            false => self
                                .error(line, format!("the zone has more than {MAX_DNSKEYS} DNSKEY records")),
                        }
                    }
                    self.skipped(line, RecordType::DNSKEY);
                }
                Event::Error(line, failure) => {
                    self.error(line, failure.message);
                    if failure.problem == Problem::TooLarge {
                        return false;
                    }
                }
                Event::Record(record, source) => {
                    let line = record.line;
                    index.has_comments |= scanner.comment.is_some();
                    self.providers.note(&record, &index.text, scanner.comment, &mut self.report.warnings);
                    self.record(record, source, scanner.origin.as_ref(), index);
                    if index.slots.len() > unchecked {
                        // Duplicates do not count, so only the recordsets show whether a quota is passed.
                        let outcome =
                            sets::check(index, self.zone, self.rules, &self.glue, Some(line), cancel);
                        if outcome.is_over_zone_quota || outcome.has_oversized_set && unchecked >= EARLY_CHECK
                        {
                            self.report.errors.merge(outcome.report.errors);
                            return false;
                        }
                        let count = index.slots.len();
                        let next = count.saturating_add(headroom(self.rules, outcome.size).max(count / 4));
                        unchecked = if count < EARLY_CHECK { next.min(EARLY_CHECK) } else { next };
                    }
                }
            }
        }
        true
    }

    fn record(&mut self, record: ZoneRecord, source: Source, origin: Option<&Name>, index: &mut Index) {
        let ZoneRecord { line, name, ttl, data } = record;
        let (zone, kind, is_apex) = (self.zone, data.record_type(), name == *self.zone);
        if !name.is_within(zone) {
            return self.warn(
                line,
                format!("{name} is outside the zone {zone}; its {kind} record was not imported"),
            );
        }
        if kind == RecordType::Soa {
            self.previous_soa_line = self.last_soa_line.replace(line);
        }
        match data {
            RData::Soa(_) if !is_apex => {
                self.error(line, format!("an SOA record belongs at {zone}, not at {name}"));
            }
            RData::Soa(soa) => match &self.soa {
                None => self.soa = Some((soa, ttl, line)),
                // A transfer repeats the SOA record at its end.
                Some((first, ..)) if *first == soa => {}
                Some((.., first)) => {
                    self.error(line, format!("the zone already has another SOA record in line {first}"));
                }
            },
            RData::Ns(server) if is_apex => {
                if self.servers.len() < MAX_SERVERS {
                    self.servers.push((server, ttl, line));
                }
            }
            data => {
                if let Some(message) = self.refusal(&name, kind) {
                    return self.error(line, message);
                }
                if let RData::Ns(server) = data
                    && self.rules.children.contains(&name)
                    && !self.glue.contains(&server)
                    && self.glue.len() < MAX_SERVERS * self.rules.children.len()
                {
                    self.glue.push(server);
                }
                index.note_origin(source.at, origin.unwrap_or(zone));
                index.add(&name, kind, ttl, line, source);
            }
        }
    }

    fn refusal(&self, name: &Name, kind: RecordType) -> Option<String> {
        let max = self.rules.max_name_len;
        Some(if !kind.is_data() && kind != RecordType::ALIAS {
            format!("{kind} is not a type that a zone can hold")
        } else if !kind.is_supported(&self.rules.supported) {
            format!("{kind} is not a supported record type; supported_record_type excludes it")
        } else if name.length() > max {
            format!("the name {name} is longer than the limit of {max} characters")
        } else if kind == RecordType::Ns && name.is_wildcard() {
            format!("an NS record cannot have the wildcard owner {name}")
        } else if kind == RecordType::Cname && name == self.zone {
            format!(
                "a CNAME record cannot be at the zone's apex {name}, which has SOA and NS records; use A and AAAA, or \
                 ALIAS if the operator has switched that on"
            )
        } else if kind == RecordType::DS && name == self.zone {
            format!("the DS record of {name} belongs in its parent zone")
        } else {
            return None;
        })
    }

    fn skipped(&mut self, line: u32, kind: RecordType) {
        match kind {
            TSIG => self.warn(line, "the TSIG record signs the transfer and was not imported"),
            WINS => {
                self.warn(line, "WINS and WINSR records only work on Windows DNS; this one was not imported");
            }
            _ => {
                self.signing.has_nsec3 |= matches!(kind.mnemonic(), Some("NSEC3" | "NSEC3PARAM"));
                *self.signed.get_or_insert((line, BTreeMap::new())).1.entry(kind.to_string()).or_default() +=
                    1;
            }
        }
    }

    /// Reports what is only known at the end of the file.
    fn finish(&self, report: &mut Report) {
        if let Some((line, counts)) = &self.signed {
            let total: u64 = counts.values().sum();
            let counts: Vec<String> = counts.iter().map(|(kind, count)| format!("{count} {kind}")).collect();
            let subject = if total == 1 { "record was" } else { "records were" };
            let outcome = match self.rules.is_signed {
                _ if self.rules.zone_exists => "the zone keeps its own DNSSEC settings",
                true => "the zone is signed again",
                false => {
                    "the zone is served unsigned, so remove its DS record from the parent zone first, or import it with its keys"
                }
            };
            let message = format!("{total} DNSSEC {subject} not imported ({}); {outcome}", counts.join(", "));
            report.warnings.add(Some(*line), message);
        }
        let Some((soa, ttl, line)) = &self.soa else {
            // A malformed SOA record has its own error.
            if !report.errors.listed().iter().any(|error| error.message.contains("valid SOA data")) {
                report.errors.add(None, format!("An SOA record is required for {}", self.zone));
            }
            return;
        };
        self.providers.warn(*ttl, &mut report.warnings);
        if let Some(message) = sets::low_ttl(*ttl, self.rules) {
            report.errors.add(Some(*line), message);
        }
        let Some(primary) = self.rules.servers.first() else { return };
        if soa.mname != *primary {
            let message =
                format!("the SOA record names the pool's server {primary} instead of {}", soa.mname);
            report.warnings.add_last(Some(*line), message);
        }
        let Some((_, own_ttl, line)) = self.servers.first() else { return };
        let own: Vec<&Name> = self.servers.iter().map(|(server, ..)| server).collect();
        let pool: Vec<&Name> = self.rules.servers.iter().collect();
        let list = |names: &[&Name]| names.iter().map(|name| name.as_str()).collect::<Vec<_>>().join(" ");
        if own.iter().any(|server| !pool.contains(server)) || pool.iter().any(|server| !own.contains(server))
        {
            let message = format!(
                "the zone's NS records ({}) were replaced by the pool's ({})",
                list(&own),
                list(&pool)
            );
            report.warnings.add_last(Some(*line), message);
        }
        if let (Some(own), Some(ttl)) = (own_ttl, ttl)
            && own != ttl
        {
            let message =
                format!("the zone's NS records get the TTL of the SOA record, {ttl}, instead of {own}");
            report.warnings.add_last(Some(*line), message);
        }
    }

    fn error(&mut self, line: u32, message: String) {
        self.report.errors.add(Some(line), message);
    }

    fn warn(&mut self, line: u32, message: impl Into<String>) {
        self.report.warnings.add(Some(line), message);
    }
}
