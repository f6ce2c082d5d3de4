//! Reads the records that a provider asks for: lines of a zone file, or what people copy from instructions.
//!
//! | Stage | Modules |
//! |---|---|
//! | Split lines into cells | [`header`] for tables, [`labels`] for labelled lines, both with [`cells`] |
//! | Give the columns their roles | [`columns`], with [`titles`] and [`words`]; or the user, with [`grid`] and [`roles`] |
//! | Read a row as four fields | [`fields`], with [`ignored`]; without titles, [`line`](mod@line) and [`value`] |
//! | Complete and validate them as `record add` does | [`row`], with [`placeholders`] |
//!
//! Invariants:
//! - A line with two plausible meanings is refused. The lines after it are still read, so all errors are reported.
//! - A line that is skipped as prose holds no data, and gets a note.
//! - A row is refused if an ignored heading or cell marks it for deletion, or may hold its value.
//! - Time and memory are bounded by [`MAX_BYTES`] and [`MAX_RECORDS`], whatever the snippet expands to.

mod cells;
mod columns;
mod domains;
mod fields;
mod grid;
mod header;
mod ignored;
mod labels;
mod line;
mod placeholders;
mod reading;
mod roles;
mod row;
#[cfg(test)]
mod tests;
mod titles;
mod value;
mod words;

use std::collections::{BTreeMap, HashSet};
use std::ops::Deref;

pub use self::fields::Fields;
pub use self::grid::Table;
use self::reading::Reading;
pub use self::roles::Role;
use self::row::Completed;
use super::error;
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::ttl::Ttl;
use crate::dns::zonefile::{Finding, Findings, ZoneRecord};
use crate::zone::check::named_host;

/// Refused lines count too.
const MAX_RECORDS: usize = 1000;
/// The size of a snippet after its placeholders and `$GENERATE` are expanded.
const MAX_BYTES: usize = 256 << 10;
const ZONE: &str = "{zone}";
const ZONE_WITH_HYPHENS: &str = "{zone-with-hyphens}";

/// The records of each name, by the number of their type.
type Records = BTreeMap<Name, BTreeMap<u16, Vec<ZoneRecord>>>;

pub(super) struct Snippet {
    records: Records,
    /// What was ignored or inferred. Unlike a warning, a note is no sign of harm.
    pub(super) notes: Findings,
}

/// A text, with the user's changes to its rows.
#[derive(Debug, Clone, Copy)]
pub struct Input<'a> {
    pub text: &'a str,
    /// What each column holds, if the user has said so. The text is then one table.
    pub columns: &'a [Role],
    pub corrections: &'a [Correction],
}

/// What replaces the row that starts in a line.
#[derive(Debug)]
pub struct Correction {
    pub line: u32,
    /// `None` leaves the row out.
    pub fields: Option<Fields>,
}

/// How a text was read, whether or not it has errors.
#[derive(Debug, Default)]
pub struct Understood {
    /// Each row with its first line. A directive is no row.
    pub rows: Vec<(u32, Fields)>,
    /// The warnings that apply if other zones get the same text.
    pub if_shared: Findings,
    /// The text's cells, if its columns were not recognized.
    pub table: Option<Table>,
}

/// What the earlier lines mean for the next one.
struct Context<'a> {
    zone: &'a Name,
    /// The last `$ORIGIN`.
    origin: Option<Name>,
    /// The last `$TTL`.
    default_ttl: Option<Ttl>,
    last_ttl: Option<Ttl>,
    last_owner: Option<Name>,
    /// That name as it was written, unless `$ORIGIN` has changed since.
    last_written_owner: Option<String>,
    /// A faulty line came after that name, and its own name is unclear.
    is_owner_unknown: bool,
    /// The indentation of the last line that had a name after it.
    indentation: String,
    /// The last record was in a form that a zone file does not have.
    follows_table_row: bool,
    /// A directive or a class was seen, which tables do not have.
    is_zone_file: bool,
}

impl Deref for Snippet {
    type Target = Records;

    fn deref(&self) -> &Records {
        &self.records
    }
}

impl<'a, T: AsRef<str> + ?Sized> From<&'a T> for Input<'a> {
    fn from(text: &'a T) -> Self {
        Self { text: text.as_ref(), columns: &[], corrections: &[] }
    }
}

/// The names whose recordsets a merge reads: those of the records, and the targets that may be relative.
pub fn names(input: Input<'_>, zone: &Name) -> HashSet<Name> {
    let records = Reading::of(input, zone).map(|reading| reading.records).unwrap_or_default();
    let target = |record: &Completed| named_host(record.relative.as_ref()?);
    records.into_iter().flat_map(|(_, record)| [target(&record), Some(record.name)]).flatten().collect()
}

/// Reads a snippet for a zone that has records at the names `owners`.
pub(super) fn read(
    input: Input<'_>,
    zone: &Name,
    owners: &HashSet<&Name>,
    warnings: &mut Findings,
) -> Result<Snippet, Vec<Finding>> {
    let Reading { context, records, mut errors, notes, warnings: of_rows, .. } =
        Reading::of(input, zone).ok_or_else(too_large)?;
    for (line, warning) in of_rows {
        warnings.add(Some(line), warning);
    }
    if context.domain().contains('-') && input.texts().any(|text| text.contains(ZONE_WITH_HYPHENS)) {
        let hyphenated = context.expand(ZONE_WITH_HYPHENS);
        let doubt =
            "providers spell a domain that has a hyphen in other ways; compare it with their instructions";
        warnings.add(None, format!("{ZONE_WITH_HYPHENS} became {hyphenated}, but {doubt}"));
    }
    let given: HashSet<Name> = records.iter().map(|(_, record)| record.name.clone()).collect();
    let mut by_name = Records::new();
    for (line, Completed { name, ttl, mut data, relative, fields, .. }) in records {
        if let Some(doubt) = placeholders::doubt(&fields, &data) {
            warnings.add(Some(line), doubt);
        }
        if let Some(relative) = relative
            && let (Some(inside), Some(outside)) = (named_host(&relative), named_host(&data))
        {
            // `$ORIGIN` is one sign that the target is relative, and records at that name are another.
            let exists = owners.contains(&inside) || given.contains(&inside);
            let has_origin = context.origin.is_some();
            if exists && has_origin {
                data = relative;
            } else if exists || has_origin {
                let message = format!("the target lacks its final dot; write {outside} or {inside}");
                errors.push(Finding { line: Some(line), message });
            }
        }
        if domains::has_other_domain(&name, zone) && !owners.contains(&name) {
            let advice = "write @ or {zone} for the domain of the provider's example";
            warnings.add(Some(line), format!("{name} seems to contain another domain; {advice}"));
        }
        if let Some(other) = domains::other_domain_of_key(&name, &data, zone) {
            let advice = "write {zone} or {zone-with-hyphens} for the domain";
            warnings.add(Some(line), format!("{name} seems to point to the DKIM key of {other}; {advice}"));
        }
        let kinds = by_name.entry(name.clone()).or_default();
        kinds.entry(data.record_type().number()).or_default().push(ZoneRecord { line, name, ttl, data });
    }
    if by_name.is_empty() && errors.is_empty() {
        errors.push(error("the text has no records".into()));
    }
    if errors.is_empty() { Ok(Snippet { records: by_name, notes }) } else { Err(errors) }
}

/// The rows of a snippet. `is_written` says whether its plan changes a recordset. Empty beyond the budget.
pub fn understand(
    input: Input<'_>,
    zone: &Name,
    is_written: impl Fn(&Name, RecordType) -> bool,
) -> Understood {
    let Some(Reading { rows, records, table, .. }) = Reading::of(input, zone) else {
        return Understood::default();
    };
    let mut if_shared = Findings::default();
    for (line, record) in &records {
        if let Some(why) = domains::why_not_shared(record, zone)
            && is_written(&record.name, record.data.record_type())
        {
            if_shared.add(Some(*line), why);
        }
    }
    Understood { rows, if_shared, table }
}

fn too_large() -> Vec<Finding> {
    let limits = format!("{MAX_RECORDS} records or {} KiB", MAX_BYTES >> 10);
    vec![error(format!("the text expands to more than {limits}; merge it in parts"))]
}

impl<'a> Input<'a> {
    fn texts(self) -> impl Iterator<Item = &'a str> {
        let corrected = self.corrections.iter().filter_map(|correction| correction.fields.as_ref());
        let fields = corrected.flat_map(|fields| [&fields.name, &fields.kind, &fields.ttl, &fields.value]);
        fields.map(String::as_str).chain([self.text])
    }
}

impl<'a> Context<'a> {
    const fn new(zone: &'a Name) -> Self {
        Self {
            zone,
            origin: None,
            default_ttl: None,
            last_ttl: None,
            last_owner: None,
            last_written_owner: None,
            is_owner_unknown: false,
            indentation: String::new(),
            follows_table_row: false,
            is_zone_file: false,
        }
    }

    fn origin(&self) -> &Name {
        self.origin.as_ref().unwrap_or(self.zone)
    }

    /// The zone's name without its final dot.
    fn domain(&self) -> &'a str {
        self.zone.as_str().trim_end_matches('.')
    }

    /// Replaces the placeholders for the customer's domain.
    fn expand(&self, text: &str) -> String {
        text.replace(ZONE_WITH_HYPHENS, &self.domain().replace('.', "-")).replace(ZONE, self.domain())
    }

    fn expanded_size(&self, text: &str) -> usize {
        [ZONE, ZONE_WITH_HYPHENS].iter().fold(text.len(), |bytes, placeholder| {
            let count = text.matches(placeholder).count();
            bytes - count * placeholder.len() + count * self.domain().len()
        })
    }
}

/// Reads any text as a snippet for `example.org.`
///
/// # Panics
/// If a refusal has no reason, if columns are offered without need, or
/// if an accepted record is outside the zone or reads differently once it is printed.
#[cfg(any(test, feature = "fuzzing"))]
pub(crate) fn fuzz(text: &str) {
    use crate::dns::zonefile::to_text;

    let Ok(zone) = Name::parse("example.org.") else { return };
    let records_of = |text: &str| -> Result<Vec<ZoneRecord>, Vec<Finding>> {
        let snippet = read(text.into(), &zone, &HashSet::new(), &mut Findings::default())?;
        Ok(snippet.records.into_values().flat_map(BTreeMap::into_values).flatten().collect())
    };
    let records = records_of(text).inspect_err(|errors| assert!(!errors.is_empty())).unwrap_or_default();
    assert!(records.len() <= MAX_RECORDS);
    if let Some(table) = understand(text.into(), &zone, |_, _| false).table {
        assert!(records.is_empty() && table.rows.iter().all(|(_, row)| row.len() == table.titles.len()));
    }
    let named = Input { columns: &[Role::Name, Role::Type, Role::Value], ..text.into() };
    assert!(understand(named, &zone, |_, _| false).table.is_none());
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
