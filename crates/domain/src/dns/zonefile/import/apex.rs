//! Determines the name of a zone from the request, the owner of its SOA record, or `$ORIGIN`.

use super::super::entry::read_head;
use super::super::lexer::Lexer;
use super::super::report::{Finding, excerpt};
use crate::dns::hostname::parse_zone_name;
use crate::dns::name::Name;
use crate::dns::rdata::{Field, complete_name};
use crate::dns::record_type::RecordType;

/// Entries that are searched for the SOA record. A later one cannot name the zone.
const MAX_ENTRIES: usize = 100_000;
const UNNAMED: &str = "the file does not name its zone: begin it with a line such as $ORIGIN example.org., or add \
    ?name=example.org. to the request; on the command line, use --name or a file name such as example.org.zone";
const ROOT: &str = "the SOA record is for the root, which cannot be hosted; if the file has the line '$ORIGIN .', \
    put the zone's name there, as in $ORIGIN example.org.";

/// The name of the zone in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Apex {
    name: Name,
    line: Option<u32>,
    /// The offset of the SOA's owner, if that is the zone's name without the final dot.
    pub(super) undotted: Option<u32>,
    /// True if the first `$ORIGIN` is the zone's name without the final dot.
    pub(super) has_undotted_origin: bool,
    pub(super) warning: Option<Finding>,
}

/// What precedes and includes the first SOA record.
#[derive(Default)]
struct Start<'t> {
    first_origin: Option<(Name, u32)>,
    has_undotted_origin: bool,
    soa: Option<Owner<'t>>,
}

#[derive(Clone)]
struct Owner<'t> {
    text: &'t str,
    origin: Option<Name>,
    at: usize,
    line: u32,
}

impl Apex {
    /// Finds the zone's name. `given` is the name in the request, with which the file must agree.
    ///
    /// # Errors
    /// Fails if nothing names the zone, if the file is for another zone, or if no zone can have the name.
    pub fn find(text: &str, given: Option<&Name>) -> Result<Self, Finding> {
        Self::find_allowing(text, given, |_| false)
    }

    /// Like [`Self::find`], but accepts the names of one label for which `is_allowed` is true.
    ///
    /// # Errors
    /// As for [`Self::find`].
    pub fn find_allowing(
        text: &str,
        given: Option<&Name>,
        is_allowed: impl Fn(&Name) -> bool,
    ) -> Result<Self, Finding> {
        let Start { first_origin, has_undotted_origin, soa } = Start::read(text, given);
        let named = |name, line| Self { name, line, undotted: None, has_undotted_origin, warning: None };
        let first_line = soa.as_ref().map_or(1, |owner| owner.line);
        let from_soa = soa.and_then(|owner| {
            let (name, is_undotted, warning) = owner.zone(given)?;
            let undotted = u32::try_from(owner.at).ok().filter(|_| is_undotted);
            let warning = warning.map(|message| Finding { line: Some(owner.line), message });
            Some(Self { undotted, warning, ..named(name, Some(owner.line)) })
        });
        let from_origin =
            first_origin.filter(|(name, _)| !name.is_root()).map(|(name, line)| named(name, Some(line)));
        let apex = from_soa.or_else(|| given.map(|name| named(name.clone(), None))).or(from_origin);
        let apex = apex.ok_or_else(|| Finding { line: Some(first_line), message: UNNAMED.into() })?;
        let (name, line) = (&apex.name, apex.line);
        let message = match (given, parse_zone_name(name.as_str(), "name")) {
            _ if name.is_root() && line.is_some() => ROOT.to_owned(),
            (Some(given), _) if given != name => {
                format!("the SOA record is for {name}, but the request names {given}")
            }
            (_, Err(error)) => format!("the zone's name is not allowed: {}", error.explain()),
            _ if name.label_count() < 2 && !is_allowed(name) => {
                format!(
                    "the zone's name {name} is not allowed: More than one label is required, unless \
                     [central.zones] one_label_names has the name"
                )
            }
            _ => return Ok(apex),
        };
        Err(Finding { line, message })
    }

    /// The zone's name that a file name such as `example.org.zone` or `db.example.org` gives. `None` if the text
    /// names the zone itself.
    #[must_use]
    pub fn name_from_file_name(text: &str, file_name: &str) -> Option<Name> {
        let is_unnamed = Self::find(text, None).is_err_and(|error| error.message == UNNAMED);
        super::file_name::zone_of(file_name).filter(|_| is_unnamed)
    }

    #[must_use]
    pub const fn name(&self) -> &Name {
        &self.name
    }

    /// The line that names the zone, unless only the request does.
    #[must_use]
    pub const fn line(&self) -> Option<u32> {
        self.line
    }
}

impl<'t> Start<'t> {
    /// Skips errors, which the full scan reports.
    fn read(text: &'t str, given: Option<&Name>) -> Self {
        let start = text.len() - text.trim_start_matches('\u{feff}').len();
        let (mut lexer, mut fields) = (Lexer::at(text, start, 1), Vec::new());
        let (mut found, mut origin, mut owner) = (Self::default(), None::<Name>, None);
        for _ in 0..MAX_ENTRIES {
            let entry = match lexer.next_entry(&mut fields) {
                Ok(Some(entry)) => entry,
                Err(error) if error.problem != super::super::Problem::TooLarge => {
                    lexer.recover();
                    continue;
                }
                _ => break,
            };
            let rest = match fields.as_slice() {
                [Field { text, .. }, value] if text.eq_ignore_ascii_case("$ORIGIN") => {
                    let absolute = complete_name(value.text, Some(&Name::root())).ok();
                    let is_undotted = found.first_origin.is_none()
                        && !value.text.ends_with(['.', '@'])
                        && given.is_none_or(|given| absolute.as_ref() == Some(given));
                    found.has_undotted_origin |= is_undotted;
                    let relative = || complete_name(value.text, origin.as_ref().or(given)).ok();
                    origin = if is_undotted { absolute } else { relative() }.or(origin);
                    found.first_origin = found.first_origin.or(origin.clone().map(|name| (name, entry.line)));
                    continue;
                }
                [Field { text, .. }, ..] if text.starts_with('$') => continue,
                [first, rest @ ..] if !entry.is_indented => {
                    owner = Some(Owner {
                        text: first.text,
                        origin: origin.clone(),
                        at: entry.first,
                        line: entry.line,
                    });
                    rest
                }
                rest => rest,
            };
            if read_head(rest).is_ok_and(|head| head.rtype == RecordType::Soa) {
                found.soa = owner;
                break;
            }
        }
        found
    }
}

impl Owner<'_> {
    /// The zone that this owner of an SOA record names, whether a final dot had to be assumed, and a warning.
    fn zone(&self, given: Option<&Name>) -> Option<(Name, bool, Option<String>)> {
        let origin = self.origin.as_ref().or(given);
        let completed = complete_name(self.text, origin).ok();
        if self.text == "@" || self.text.ends_with('.') || origin.is_some_and(Name::is_root) {
            return completed.map(|name| (name, false, None));
        }
        let (absolute, text) = (complete_name(self.text, Some(&Name::root())).ok()?, excerpt(self.text));
        // Cloudflare's exports omit the dot after the SOA's owner.
        if origin.is_none_or(|origin| *origin == absolute)
            || given == Some(&absolute) && completed.as_ref() != given
        {
            let warning = format!("the SOA's owner {text} has no final dot and was read as {absolute}");
            return Some((absolute, true, Some(warning)));
        }
        let name = completed?;
        let is_doubtful = given.is_none() && absolute.label_count() > 1;
        let warning = format!("the SOA's owner {text} has no final dot, so the zone is {name}");
        Some((name, false, is_doubtful.then_some(warning)))
    }
}
