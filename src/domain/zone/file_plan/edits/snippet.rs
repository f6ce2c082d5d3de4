//! Reads the records that a provider asks for: lines of a zone file, or the rows of a table.
//!
//! [`line`](mod@line) and [`header`] find the parts of a record, and [`row`] completes and validates them as
//! `record add` does.
//!
//! Invariants:
//! - A line with two plausible meanings is refused. The lines after it are still read, so all errors are reported.
//! - Time and memory are bounded by [`MAX_BYTES`] and [`MAX_RECORDS`], whatever the snippet expands to.

mod cells;
mod header;
mod line;
mod row;
#[cfg(test)]
mod tests;
mod value;

use std::collections::{BTreeMap, HashSet};

use self::cells::Entry;
use self::header::Header;
use self::row::{Completed, Row};
use super::error;
use crate::domain::dns::name::Name;
use crate::domain::dns::rdata::{complete_name, parse_seconds};
use crate::domain::dns::ttl::Ttl;
use crate::domain::dns::zonefile::{ALIAS_COMMENT, Finding, Findings, Reader, ZoneRecord, to_text};
use crate::domain::zone::check::{ends_in_common_tld, named_host};

/// Refused lines count too.
const MAX_RECORDS: usize = 1000;
/// The size of a snippet after its placeholders and `$GENERATE` are expanded.
const MAX_BYTES: usize = 256 << 10;
const ZONE: &str = "{zone}";
const ZONE_WITH_HYPHENS: &str = "{zone-with-hyphens}";

/// The records of each name, by the number of their type.
pub(super) type Snippet = BTreeMap<Name, BTreeMap<u16, Vec<ZoneRecord>>>;

/// What the earlier lines mean for the next one.
struct Context<'a> {
    zone: &'a Name,
    /// The last `$ORIGIN`.
    origin: Option<Name>,
    /// The last `$TTL`.
    default_ttl: Option<Ttl>,
    last_ttl: Option<Ttl>,
    last_owner: Option<Name>,
    /// The last record was in a form that a zone file does not have.
    follows_table_row: bool,
    /// A directive or a class was seen, which tables do not have.
    is_zone_file: bool,
}

struct Reading<'a> {
    context: Context<'a>,
    header: Option<Header>,
    bytes: usize,
    records: Vec<(u32, Completed)>,
    errors: Vec<Finding>,
}

/// Reads a snippet for a zone that has records at the names `owners`.
pub(super) fn read(
    text: &str,
    zone: &Name,
    owners: &HashSet<&Name>,
    warnings: &mut Findings,
) -> Result<Snippet, Vec<Finding>> {
    let text = expanded(text, zone, warnings).ok_or_else(too_large)?;
    let mut reading = Reading::new(zone, text.len());
    let mut rest = text.trim_start_matches('\u{feff}');
    let mut number = 1_u32;
    while !rest.is_empty() {
        rest = rest.strip_prefix(ALIAS_COMMENT).unwrap_or(rest);
        let (used, outcome) = reading.take(rest, number);
        reading.errors.extend(outcome.err().map(|message| Finding { line: Some(number), message }));
        if reading.is_too_large() {
            return Err(too_large());
        }
        number = used.split('\n').fold(number, |number, _| number.saturating_add(1));
        rest = rest.get(used.len() + 1..).unwrap_or_default();
    }
    reading.finish(owners, warnings)
}

/// Replaces the placeholders for the customer's domain, and ends all lines with LF. `None` beyond the budget.
fn expanded(text: &str, zone: &Name, warnings: &mut Findings) -> Option<String> {
    let domain = zone.as_str().trim_end_matches('.');
    let hyphenated = domain.replace('.', "-");
    let bytes = [ZONE, ZONE_WITH_HYPHENS].iter().fold(text.len(), |bytes, placeholder| {
        let count = text.matches(placeholder).count();
        bytes - count * placeholder.len() + count * domain.len()
    });
    if domain.contains('-') && text.contains(ZONE_WITH_HYPHENS) {
        let doubt =
            "providers spell a domain that has a hyphen in other ways; compare it with their instructions";
        warnings.add(None, format!("{ZONE_WITH_HYPHENS} became {hyphenated}, but {doubt}"));
    }
    (bytes <= MAX_BYTES).then(|| {
        let text = text.replace("\r\n", "\n").replace('\r', "\n");
        text.replace(ZONE_WITH_HYPHENS, &hyphenated).replace(ZONE, domain)
    })
}

/// Whether the labels before the zone's name look like a whole domain.
fn has_other_domain(name: &Name, zone: &Name) -> bool {
    let labels = Vec::from_iter(name.labels().take(name.label_count().saturating_sub(zone.label_count())));
    let [hosts @ .., domain, tld] = labels.as_slice() else { return false };
    let is_country = tld.len() == 2 && tld.chars().all(|c| c.is_ascii_alphabetic());
    let is_own_tld = zone.labels().last().is_some_and(|own| own.eq_ignore_ascii_case(tld));
    // Names such as `email.mg` and `s._domainkey.mg` are ordinary, although they end like a country's domain.
    ends_in_common_tld(name, zone)
        || is_country && !domain.starts_with('_') && (is_own_tld || !hosts.is_empty())
}

fn too_large() -> Vec<Finding> {
    let limits = format!("{MAX_RECORDS} records or {} KiB", MAX_BYTES >> 10);
    vec![error(format!("the snippet expands to more than {limits}; merge it in parts"))]
}

impl Context<'_> {
    fn origin(&self) -> &Name {
        self.origin.as_ref().unwrap_or(self.zone)
    }
}

impl<'a> Reading<'a> {
    const fn new(zone: &'a Name, bytes: usize) -> Self {
        let context = Context {
            zone,
            origin: None,
            default_ttl: None,
            last_ttl: None,
            last_owner: None,
            follows_table_row: false,
            is_zone_file: false,
        };
        Self { context, header: None, bytes, records: Vec::new(), errors: Vec::new() }
    }

    const fn is_too_large(&self) -> bool {
        self.bytes > MAX_BYTES || self.records.len() + self.errors.len() > MAX_RECORDS
    }

    /// Reads the first line of `text`, and those that parentheses join to it. Returns the lines that it has used.
    fn take<'t>(&mut self, text: &'t str, number: u32) -> (&'t str, Result<(), String>) {
        let first = text.split('\n').next().unwrap_or_default();
        if first.trim_start().starts_with(';') || first.chars().all(|c| c.is_whitespace() || c == ',') {
            return (first, Ok(()));
        }
        if let Some(header) = Header::read(first) {
            self.header = None;
            return (first, header.map(|header| self.header = Some(header)));
        }
        let row = self.header.as_ref().and_then(|header| header.row(first));
        let record = match row {
            Some(row) => Some(row.and_then(|row| row.complete(&self.context))),
            None => line::with_commas(first, &self.context),
        };
        if let Some(record) = record {
            return (first, record.map(|record| self.add(number, record)));
        }
        let entry = Entry::first_of(text);
        let outcome = if !entry.is_closed {
            Err("quotes or parentheses do not match".into())
        } else if first.trim_start().starts_with('$') {
            self.directive(&entry.code, number)
        } else {
            self.context.is_zone_file |= line::has_class(&entry);
            line::with_spaces(&entry, &self.context).map(|record| self.add(number, record))
        };
        (entry.raw, outcome)
    }

    fn add(&mut self, number: u32, record: Completed) {
        self.context.last_owner = Some(record.name.clone());
        self.context.follows_table_row = record.is_from_table;
        self.context.last_ttl = record.ttl.filter(|_| !record.is_from_table);
        self.records.push((number, record));
    }

    fn directive(&mut self, text: &str, number: u32) -> Result<(), String> {
        self.context.is_zone_file = true;
        let mut words = text.split_whitespace();
        let name = words.next().unwrap_or_default().to_ascii_uppercase();
        match (name.as_str(), words.next(), words.next()) {
            ("$ORIGIN", Some(origin), None) => {
                let origin = complete_name(origin, Some(self.context.origin()));
                self.context.origin = Some(origin.map_err(|error| error.to_string())?);
            }
            ("$TTL", Some(ttl), None) => {
                let ttl = parse_seconds(ttl).and_then(|seconds| Ttl::try_from(seconds).ok());
                self.context.default_ttl = Some(ttl.ok_or("$TTL takes seconds, or units as in 1h")?);
            }
            _ => return self.generate(text, number),
        }
        Ok(())
    }

    /// The reader of zone files expands `$GENERATE`, and refuses `$INCLUDE` and what is malformed.
    fn generate(&mut self, text: &str, number: u32) -> Result<(), String> {
        let mut reader = Reader::new(Some(self.context.origin()));
        while !self.is_too_large()
            && let Some(record) = reader.next(text).map_err(|error| error.problem.to_string())?
        {
            let row = Row {
                owner: record.name.to_string(),
                ttl: record.ttl,
                kind: record.data.record_type(),
                value: to_text(&record.data),
                is_from_table: false,
            };
            self.bytes += text.len().max(row.owner.len() + row.value.len());
            let record = row.complete(&self.context)?;
            self.context.last_ttl = record.ttl;
            self.records.push((number, record));
        }
        Ok(())
    }

    fn finish(mut self, owners: &HashSet<&Name>, warnings: &mut Findings) -> Result<Snippet, Vec<Finding>> {
        let given: HashSet<Name> = self.records.iter().map(|(_, record)| record.name.clone()).collect();
        let mut snippet = Snippet::new();
        for (line, Completed { name, ttl, mut data, relative, .. }) in self.records {
            if let Some(relative) = relative
                && let (Some(inside), Some(outside)) = (named_host(&relative), named_host(&data))
            {
                // `$ORIGIN` is one sign that the target is relative, and records at that name are another.
                let exists = owners.contains(&inside) || given.contains(&inside);
                let has_origin = self.context.origin.is_some();
                if exists && has_origin {
                    data = relative;
                } else if exists || has_origin {
                    let message = format!("the target lacks its final dot; write {outside} or {inside}");
                    self.errors.push(Finding { line: Some(line), message });
                }
            }
            if has_other_domain(&name, self.context.zone) && !owners.contains(&name) {
                let advice = "write @ or {zone} for the domain of the provider's example";
                warnings.add(Some(line), format!("{name} seems to contain another domain; {advice}"));
            }
            let kinds = snippet.entry(name.clone()).or_default();
            kinds.entry(data.record_type().number()).or_default().push(ZoneRecord { line, name, ttl, data });
        }
        if snippet.is_empty() && self.errors.is_empty() {
            self.errors.push(error("the snippet has no records".into()));
        }
        if self.errors.is_empty() { Ok(snippet) } else { Err(self.errors) }
    }
}

/// Reads any text as a snippet for `example.org.`
///
/// # Panics
/// If a refusal has no reason, or if an accepted record is outside the zone or reads differently once it is printed.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz(text: &str) {
    let Ok(zone) = Name::parse("example.org.") else { return };
    let records_of = |text: &str| -> Result<Vec<ZoneRecord>, Vec<Finding>> {
        let snippet = read(text, &zone, &HashSet::new(), &mut Findings::default())?;
        Ok(snippet.into_values().flat_map(BTreeMap::into_values).flatten().collect())
    };
    let records = records_of(text).inspect_err(|errors| assert!(!errors.is_empty())).unwrap_or_default();
    assert!(records.len() <= MAX_RECORDS);
    for ZoneRecord { name, data, .. } in records {
        assert!(name.is_within(&zone), "{name}");
        let printed = format!("{name} IN {} {}", data.record_type(), to_text(&data));
        // Printing removes escapes, which can uncover a placeholder or a character that a typed name may not have.
        if !printed.contains('{')
            && let Ok(again) = records_of(&printed)
        {
            assert_eq!(again, [ZoneRecord { line: 1, name, ttl: None, data }], "{printed}");
        }
    }
}
