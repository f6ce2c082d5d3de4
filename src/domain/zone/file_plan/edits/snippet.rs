//! Reads the records that a provider asks for, and refuses the mistakes that pasting them invites.

use std::collections::{BTreeMap, HashSet};

use super::error;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::zonefile::{Finding, Problem, Reader, ZoneFileError, ZoneRecord};
use crate::domain::zone::check::{Code, spf, text_of};
use crate::domain::zone::mention::{self, Mention};

const MAX_RECORDS: usize = 1000;

/// The records of each name, by the number of their type.
pub(super) type Snippet = BTreeMap<Name, BTreeMap<u16, Vec<ZoneRecord>>>;

/// Providers put the customer's domain into host names, so `text` may have placeholders for it.
pub(super) fn read(text: &str, zone: &Name) -> Result<Snippet, Finding> {
    let domain = zone.as_str().trim_end_matches('.');
    let text = &text.replace("{zone}", domain).replace("{zone-with-hyphens}", &domain.replace('.', "-"));
    let words: HashSet<&str> = text.split_whitespace().collect();
    let (mut reader, mut snippet) = (Reader::new(Some(zone)), Snippet::new());
    for _ in 0..=MAX_RECORDS {
        let Some(record) = reader.next(text).map_err(|error| located(&error))? else {
            return if snippet.is_empty() {
                Err(error("the snippet has no records".into()))
            } else {
                Ok(snippet)
            };
        };
        let refusal = wrong_owner(&record, zone).or_else(|| match text_of(&record.data) {
            Some(value) => wrong_text(&value, reader.before_comment(text)),
            None => wrong_target(&record, domain, &words),
        });
        if let Some(message) = refusal {
            return Err(Finding { line: Some(record.line), message });
        }
        let kinds = snippet.entry(record.name.clone()).or_default();
        kinds.entry(record.data.record_type().number()).or_default().push(record);
    }
    Err(error(format!("the snippet has more than {MAX_RECORDS} records")))
}

fn located(ZoneFileError { line, problem }: &ZoneFileError) -> Finding {
    let advice = match problem {
        Problem::NoOwner | Problem::NoType | Problem::Type { .. } => {
            "; write NAME [TTL] TYPE VALUE, without an indent"
        }
        _ => "",
    };
    Finding { line: Some(*line), message: format!("{problem}{advice}") }
}

fn wrong_owner(ZoneRecord { name, data, .. }: &ZoneRecord, zone: &Name) -> Option<String> {
    let kind = data.record_type();
    if !name.is_within(zone) {
        return Some(format!(
            "{name} is outside the zone {zone}; write names relative to the zone, and @ for itself"
        ));
    }
    (name == zone && matches!(kind, RecordType::Soa | RecordType::Ns | RecordType::Cname))
        .then(|| format!("a snippet cannot have a record of type {kind} at the zone's apex"))
}

fn wrong_text(value: &str, before_comment: Option<&str>) -> Option<String> {
    // A malformed term would make receivers discard the zone's own terms too.
    if let Some((Code::InvalidSpf, harm, correction)) =
        spf::after_version(value).and_then(|_| spf::flaw(value))
    {
        return Some(format!("{harm}; {correction}"));
    }
    // A lone tag would replace a working policy or key.
    let is_only_tag = value.starts_with("v=") && !value.contains([';', ' ']);
    let is_cut = before_comment.is_some_and(|before| !before.trim_end().ends_with(['"', ')']));
    (is_only_tag || is_cut)
        .then(|| "a semicolon outside quotes starts a comment; quote the whole text".into())
}

/// `words` are those of the snippet, which show whether a target was written with its final dot.
fn wrong_target(record: &ZoneRecord, domain: &str, words: &HashSet<&str>) -> Option<String> {
    let mut target = None;
    mention::rewrite(&record.data, &mut |seen| {
        if let Mention::Host(host) = seen {
            target = Some(host.to_string());
        }
        None
    });
    let target = target?;
    if target.contains(['@', '<', '>', '{', '}', '[', ']', '$', '%']) {
        return Some(format!(
            "{target} has a placeholder; only {{zone}} and {{zone-with-hyphens}} are replaced"
        ));
    }
    let relative = target.strip_suffix(&format!(".{domain}."))?;
    (relative.contains('.') && words.contains(relative) && !words.contains(&*target)).then(|| {
        format!("{relative} lacks its final dot; write {relative}. or, for a name in the zone, {relative}.{{zone}}.")
    })
}
