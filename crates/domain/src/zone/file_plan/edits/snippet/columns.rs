//! Gives each column of a table its role: by its title, and where that fails by its cells.
//!
//! Invariants:
//! - Content gives a role only to a column with an unknown title, and only if no other column fits the role.
//! - Each role from content, and each unknown column that is ignored, gets a note.

use super::cells::{self, is_among, is_blank};
use super::ignored::{self, Mark};
use super::roles::Role;
use super::titles::{self, Column};
use super::words;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::excerpt;
use crate::zone::check::CAA_TAGS;

const MINUTE: u32 = 60;
/// The titles are read again for each row, so their length bounds that work.
const MAX_TITLE_CHARS: usize = 100;

pub(super) struct Columns {
    pub(super) roles: Vec<Column>,
    pub(super) titles: Vec<String>,
    /// The column that seems to have a button `Delete` in every row.
    pub(super) buttons: Option<usize>,
    /// The type that a title or the heading names.
    pub(super) named_type: Option<RecordType>,
    /// Why no row can be trusted.
    pub(super) doubt: Option<String>,
    /// The title of the first column that is ignored because it is unknown, as a message quotes it.
    pub(super) first_unknown: Option<String>,
    /// The user has given the roles.
    pub(super) is_chosen: bool,
    pub(super) notes: Vec<String>,
}

/// A table's titles and its first rows.
pub(super) struct Sample<'a> {
    pub(super) titles: &'a [String],
    pub(super) rows: &'a [Vec<String>],
    /// The type that the heading above the table names.
    pub(super) heading: Option<RecordType>,
    /// The zone's name, without its final dot.
    pub(super) domain: &'a str,
}

impl Sample<'_> {
    fn cells(&self, at: usize) -> impl Iterator<Item = &str> {
        self.rows.iter().filter_map(move |row| cells::lines(row.get(at)?).next())
    }

    fn filled(&self, at: usize) -> impl Iterator<Item = &str> {
        self.cells(at).filter(|cell| !is_blank(cell))
    }

    fn title(&self, at: usize) -> String {
        match self.titles.get(at).filter(|title| !title.is_empty()) {
            Some(title) => format!("'{}'", excerpt(title)),
            None => format!("number {}", at + 1),
        }
    }

    fn has_names(&self, at: usize) -> bool {
        let may_be_name = |cell: &str| words::is_surely_name(cell, self.domain) || !words::has_data(cell);
        self.filled(at).any(|cell| words::is_surely_name(cell, self.domain))
            && self.filled(at).all(may_be_name)
    }

    fn has_values(&self, at: usize) -> bool {
        self.filled(at).any(words::has_data)
            && !self.cells(at).any(|cell| is_blank(cell) || words::is_prose(cell, ""))
            && !self.filled(at).any(|cell| cell.starts_with("http"))
            && !self.has_names(at)
    }

    fn has_ttls(&self, at: usize) -> bool {
        let is_ttl = |cell: &str| {
            cells::ttl(cell).is_some_and(|ttl| ttl.is_none_or(|ttl| ttl.seconds() % MINUTE == 0))
        };
        self.filled(at).all(|cell| cell != "0" && is_ttl(cell))
    }
}

impl Columns {
    fn with_roles(sample: &Sample<'_>, roles: Vec<Column>) -> Self {
        Self {
            roles,
            named_type: titles::named_type(sample.titles.iter().map(String::as_str)).or(sample.heading),
            titles: sample.titles.iter().map(|title| title.chars().take(MAX_TITLE_CHARS).collect()).collect(),
            buttons: None,
            doubt: None,
            first_unknown: None,
            is_chosen: false,
            notes: Vec::new(),
        }
    }

    /// The columns with the roles that the user has given.
    pub(super) fn chosen(sample: &Sample<'_>, roles: &[Role]) -> Self {
        Self { is_chosen: true, ..Self::with_roles(sample, roles.iter().map(|role| role.column()).collect()) }
    }

    pub(super) fn of(sample: &Sample<'_>) -> Self {
        let roles = sample.titles.iter().map(|title| Column::titled(title)).collect();
        let mut columns = Self::with_roles(sample, roles);
        columns.assign_by_content(sample);
        columns.doubt = columns.check(sample).err();
        let ignored = Vec::from_iter(columns.unknown(sample).map(|at| sample.title(at)));
        columns
            .notes
            .extend(ignored.iter().map(|title| format!("the column {title} is unknown, and is ignored")));
        columns.first_unknown = ignored.into_iter().next();
        columns
    }

    pub(super) fn position(&self, role: Column) -> Option<usize> {
        self.roles.iter().position(|other| *other == role)
    }

    /// The columns that have no role, but are not empty.
    fn unknown(&self, sample: &Sample<'_>) -> impl Iterator<Item = usize> {
        let is_filled = |at: usize| {
            let has_title = sample.titles.get(at).is_some_and(|title| !title.is_empty());
            sample.filled(at).next().is_some() || sample.rows.is_empty() && has_title
        };
        let unknown = self.roles.iter().enumerate().filter(|(_, role)| **role == Column::Unknown);
        Vec::from_iter(unknown.map(|(at, _)| at).filter(|at| is_filled(*at))).into_iter()
    }

    fn assign_by_content(&mut self, sample: &Sample<'_>) {
        // Beside the three main titles, a column without a title holds a counter or a button.
        let is_titled =
            [Column::Type, Column::Name, Column::Value].iter().all(|role| self.roles.contains(role));
        let may_have_number =
            |at: usize| !is_titled || sample.titles.get(at).is_some_and(|title| !title.is_empty());
        self.assign(Column::Type, sample, |at| sample.cells(at).all(|cell| cells::kind(cell).is_some()));
        self.assign(Column::Value, sample, |at| sample.has_values(at));
        self.assign_parts_of_caa(sample);
        let value = self.position(Column::Value);
        self.assign(Column::Name, sample, |at| value.is_some_and(|value| at < value) && sample.has_names(at));
        if self.position(Column::Name).is_none()
            && let Some(role) = self.roles.iter_mut().find(|role| **role == Column::Domain)
        {
            *role = Column::Name;
        }
        self.assign(Column::Ttl, sample, |at| may_have_number(at) && sample.has_ttls(at));
        // Only the priority of MX stands alone, and the value must lack it.
        let Some((kind, value)) = self.position(Column::Type).zip(value) else { return };
        let has_ttl = self.position(Column::Ttl).is_some();
        let fits = |row: &Vec<String>, at: usize| {
            let cell = |at: usize| row.get(at).map_or("", String::as_str);
            if cells::kind(cell(kind)) != Some(RecordType::Mx) || cell(value).contains(' ') {
                return is_blank(cell(at));
            }
            cell(at).parse::<u32>().is_ok_and(|number| has_ttl || number < MINUTE)
        };
        self.assign(Column::Priority, sample, |at| sample.rows.iter().all(|row| fits(row, at)));
    }

    /// Finds the columns with the tag and the flags of CAA, if the value lacks those parts.
    fn assign_parts_of_caa(&mut self, sample: &Sample<'_>) {
        let Some(value) = self.position(Column::Value) else { return };
        let kind = self.position(Column::Type);
        let fits = |row: &Vec<String>, at: usize| {
            let cell = |at: usize| row.get(at).map_or("", String::as_str);
            let is_caa = kind.is_none_or(|kind| cells::kind(cell(kind)) == Some(RecordType::Caa));
            let has_tag = cell(value).split(' ').any(|word| is_among(word, &CAA_TAGS));
            is_blank(cell(at)) || is_caa && !has_tag && is_among(cell(at), &CAA_TAGS)
        };
        self.assign(Column::Tag, sample, |at| sample.rows.iter().all(|row| fits(row, at)));
        if self.roles.contains(&Column::Tag) {
            // Only the critical bit is defined, so another number is more likely a counter.
            self.assign(Column::Flags, sample, |at| {
                sample.filled(at).all(|cell| matches!(cell, "0" | "128"))
            });
        }
    }

    /// Gives a role that no column has to the only unknown column that fits it.
    fn assign(&mut self, role: Column, sample: &Sample<'_>, fits: impl Fn(usize) -> bool) {
        if self.roles.contains(&role) || sample.rows.is_empty() {
            return;
        }
        let fitting = Vec::from_iter(self.unknown(sample).filter(|at| fits(*at)));
        if let [at] = fitting.as_slice()
            && let Some(place) = self.roles.get_mut(*at)
        {
            *place = role;
            self.notes.push(format!("the column {} is read as the {}", sample.title(*at), role.noun()));
        }
    }

    fn check(&self, sample: &Sample<'_>) -> Result<(), String> {
        for (at, role) in self.roles.iter().enumerate().filter(|(_, role)| !role.is_ignored()) {
            if let Some(first) = self.position(*role).filter(|first| *first != at) {
                let titles = format!("{} and {}", sample.title(first), sample.title(at));
                return Err(format!("the columns {titles} may both hold the {}; remove one", role.noun()));
            }
        }
        let Some(value) = self.position(Column::Value) else {
            return Err("it is unclear which column holds the value; give it the title Value".into());
        };
        if let Some(title) = self
            .titles
            .get(value)
            .filter(|title| matches!(ignored::mark(title), Some(Mark::Unwanted | Mark::Current)))
        {
            return Err(ignored::refusal(title));
        }
        // Titles such as `IPv6` and `Value 2` end in a digit.
        let is_numbered = |at: usize| {
            sample.titles.get(at).is_some_and(|title| title.ends_with(|c: char| c.is_ascii_digit()))
        };
        if let Some(at) =
            self.unknown(sample).find(|at| is_numbered(*at) && sample.filled(*at).any(words::is_data))
        {
            return Err(format!(
                "the column {} may hold further values; give each its own row",
                sample.title(at)
            ));
        }
        // A column Domain that repeats the zone's name leaves room for a column with the rest of the name.
        let has_names = self.position(Column::Name).is_some_and(|at| {
            sample.titles.get(at).is_none_or(|title| Column::titled(title) != Column::Domain)
                || !sample
                    .filled(at)
                    .all(|cell| is_among(cell.trim_end_matches('.'), &["{zone}", sample.domain]))
        });
        let has_title = |at: usize| sample.titles.get(at).is_some_and(|title| !title.is_empty());
        let lacks_name = self.position(Column::Name).is_none();
        match self.unknown(sample).find(|at| lacks_name || !has_names && has_title(*at)) {
            Some(at) => Err(format!(
                "the column {} may hold the name; give it the title Name, or remove it",
                sample.title(at)
            )),
            None => Ok(()),
        }
    }
}
