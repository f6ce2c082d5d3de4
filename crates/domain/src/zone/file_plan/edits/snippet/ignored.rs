//! Checks that the headings and the cells which are ignored cannot change what a row means.

use std::net::IpAddr;

use super::cells::{self, WORDS_FOR_RECORD, is_among};
use super::titles::Column;
use super::words;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::excerpt;

#[rustfmt::skip]
const REMOVE: [&str; 29] = [
    "delete", "deleted", "remove", "removed", "removal", "löschen", "lösche", "entfernen", "entferne", "supprimer",
    "supprimez", "eliminar", "elimina", "elimine", "eliminare", "borrar", "remover", "remova", "excluir", "rimuovi",
    "rimuovere", "verwijder", "verwijderen", "usuń", "slett", "radera", "bort", "删除", "削除",
];
#[rustfmt::skip]
const OLD: [&str; 21] = [
    "old", "previous", "obsolete", "alte", "alter", "veraltet", "ancien", "anciens", "ancienne", "antiguo", "antiguos",
    "antigo", "antigos", "vecchio", "vecchi", "oud", "oude", "stare", "gamle", "gamla", "旧",
];
/// `alt` is German for old, and short for alternative in English.
#[rustfmt::skip]
const CURRENT: [&str; 18] = [
    "current", "existing", "alt", "aktuell", "aktuelle", "aktueller", "actuel", "actuels", "actuelle", "actual",
    "actuales", "atual", "atuais", "attuale", "attuali", "huidige", "当前", "現在",
];
#[rustfmt::skip]
const ADD: [&str; 18] = [
    "add", "create", "enter", "hinzufügen", "hinzu", "ajouter", "ajoutez", "añadir", "añade", "agregar", "adicionar",
    "adicione", "aggiungi", "toevoegen", "dodaj", "lägg", "添加", "追加",
];
#[rustfmt::skip]
const NEW: [&str; 18] = [
    "new", "change", "replace", "neu", "neue", "neuer", "nouveau", "nouveaux", "nouvelle", "nuevo", "nuevos", "novo",
    "novos", "nuovo", "nuovi", "nieuwe", "nowe", "新",
];
#[rustfmt::skip]
const EDIT: [&str; 12] = [
    "edit", "modify", "bearbeiten", "modifier", "editar", "modifica", "bewerken", "edytuj", "rediger", "redigera", "编辑",
    "編集",
];
/// With one of these, a sentence is about the rows near it.
#[rustfmt::skip]
const POINTERS: [&str; 13] = [
    "these", "this", "following", "below", "diese", "folgende", "folgenden", "ces", "suivants", "estos", "siguientes",
    "estes", "questi",
];
/// With one of these, a sentence may be about other records.
const OTHERS: [&str; 2] = ["any", "other"];
/// With one of these, a record is needed now and may go later.
const LATER: [&str; 3] = ["after", "later", "once"];
/// With one of these, a heading ends the old records.
const REQUIRED: [&str; 3] = ["required", "expected", "correct"];
/// The titles of columns that name a company, whose name may look like a host's.
const PROVIDERS: [&str; 3] = ["provider", "vendor", "platform"];
const NEGATIONS: [&str; 8] = ["not", "don't", "never", "nicht", "pas", "no", "não", "non"];
/// The starts of the titles above buttons.
const ACTIONS: [&str; 7] = ["acti", "aktion", "acci", "aç", "azion", "akcj", "操作"];
const YES: [&str; 5] = ["yes", "true", "x", "ja", "oui"];
/// As in `Your current MX records`.
const MAX_HEADING_WORDS: usize = 4;

/// What a heading or a cell says about its records.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Mark {
    Wanted,
    Unwanted,
    /// They exist today, so they are unwanted only beside new ones.
    Current,
    Unclear,
}

/// What is wrong with a row.
pub(super) enum Objection {
    Refusal(String),
    /// A refusal of a row that is marked as old or to be deleted.
    Removal(String),
    Warning(String),
}

fn words_of(text: &str) -> Vec<String> {
    let words = text.split([' ', '\u{a0}', '\t', '/', '|', ',']);
    let bare = words.map(|word| word.trim_matches(|c: char| !c.is_alphanumeric()));
    bare.filter(|word| !word.is_empty()).map(str::to_lowercase).collect()
}

/// Chinese and Japanese have no spaces between words.
fn is_in(word: &str, list: &[&str]) -> bool {
    list.iter()
        .any(|known| word == *known || known.starts_with(|c: char| c > '\u{3000}') && word.contains(known))
}

fn has(words: &[String], list: &[&str]) -> bool {
    words.iter().any(|word| is_in(word, list))
}

/// Whether a short text says one of `adjectives` about a record. `old shop` is about something else.
fn calls_record(words: &[String], adjectives: &[&str]) -> bool {
    let is_about_record = |word: &String| {
        is_in(word, &WORDS_FOR_RECORD)
            || is_in(word, &["dns", "settings", "configuration"])
            || cells::kind(word).is_some()
            || Column::titled(word) == Column::Value
    };
    has(words, adjectives)
        && words.len() <= MAX_HEADING_WORDS
        && (words.len() == 1 || words.iter().any(is_about_record))
}

pub(super) fn mark(text: &str) -> Option<Mark> {
    let words = words_of(text);
    let last = |list: &[&str]| words.iter().rposition(|word| is_in(word, list));
    if let Some(removal) = last(&REMOVE) {
        // In `Remove the old records, and add these`, the verb before the pointer is the one for the rows.
        let pointer = last(&POINTERS);
        let is_verb = |word: &&String| is_in(word, &REMOVE) || is_in(word, &ADD);
        let verb = words.iter().take(pointer.unwrap_or(0)).rfind(is_verb);
        if verb.is_some_and(|verb| is_in(verb, &ADD)) {
            // `Remove these records, and add those below` points at both kinds.
            let mut of_removal = words.iter().skip(removal).take_while(|word| !is_in(word, &ADD));
            let has_both = of_removal.any(|word| is_in(word, &POINTERS));
            return Some(if has_both { Mark::Unclear } else { Mark::Wanted });
        }
        let is_negated = words.iter().take(removal).next_back().is_some_and(|word| is_in(word, &NEGATIONS));
        // A whole sentence, such as `Delete your MX records.`, is usually the step before the new ones are added.
        let is_step = text.ends_with('.') && words.len() > 1 || last(&ADD) > Some(removal);
        let is_vague = pointer.is_none() && (is_step || has(&words, &OTHERS) || has(&words, &LATER));
        let is_replaced = last(&["with"]) > last(&["replace"]) && last(&["replace"]) > Some(removal);
        Some(if is_negated || is_vague || is_replaced { Mark::Unclear } else { Mark::Unwanted })
    } else if has(&words, &ADD) {
        Some(Mark::Wanted)
    } else if calls_record(&words, &OLD) {
        Some(Mark::Unwanted)
    } else if calls_record(&words, &CURRENT) {
        Some(Mark::Current)
    } else if words.len() > 1 && calls_record(&words, &REQUIRED) {
        Some(Mark::Wanted)
    } else {
        (has(&words, &NEW) && words.len() <= MAX_HEADING_WORDS).then_some(Mark::Wanted)
    }
}

/// Whether a comment asks to delete the lines near it. Most comments that mention a deletion tell of the past.
pub(super) fn points_at_removal(comment: &str) -> bool {
    has(&words_of(comment), &POINTERS) && mark(comment) == Some(Mark::Unwanted)
}

pub(super) fn refusal(text: &str) -> String {
    format!(
        "'{}' marks the row as old or to be deleted, but a merge adds it; leave the row out",
        excerpt(text)
    )
}

pub(super) fn warning(text: &str) -> String {
    format!(
        "'{}' may ask to delete records, but every row is added; leave out those that it means",
        excerpt(text)
    )
}

/// Whether a column seems to have a button `Delete` in every row.
pub(super) fn has_buttons<'a>(title: &str, mut cells: impl Iterator<Item = &'a str>) -> bool {
    let title = title.to_lowercase();
    let is_button = |cell: &str| matches!(words_of(cell).as_slice(), [word] if is_in(word, &REMOVE));
    (title.is_empty() || ACTIONS.iter().any(|start| title.starts_with(start)))
        && cells.next().is_some_and(is_button)
        && cells.all(is_button)
}

/// Checks a filled cell of an ignored column, in a row with the type `kind` and the value `value`.
pub(super) fn check(
    role: Column,
    title: &str,
    cell: &str,
    kind: Option<RecordType>,
    value: &str,
    domain: &str,
) -> Option<Objection> {
    let (in_title, in_cell) = (words_of(title), words_of(cell));
    let starts_with = |words: &[String], list: &[&str]| words.first().is_some_and(|word| is_in(word, list));
    if has(&in_title, &REMOVE) && is_among(cell, &YES) {
        return Some(Objection::Removal(refusal(title)));
    }
    // `Edit Delete` are buttons, and the column `Current value` describes the zone.
    let is_of_zone = (has(&in_title, &OLD) || has(&in_title, &CURRENT)) && !has(&in_title, &["status"]);
    if has(&in_cell, &EDIT) && in_cell.len() <= MAX_HEADING_WORDS || is_of_zone || has(&in_title, &PROVIDERS)
    {
        return None;
    }
    // A longer remark, such as `Remove the old MX records first`, may be about other records.
    let names_others = has(&in_cell, &OLD) || has(&in_cell, &CURRENT);
    let is_order = in_cell.len() < MAX_HEADING_WORDS || starts_with(&in_cell, &REMOVE) && !names_others;
    match mark(cell) {
        Some(Mark::Unwanted) if is_order => return Some(Objection::Removal(refusal(cell))),
        Some(Mark::Unwanted | Mark::Unclear) => return Some(Objection::Warning(warning(cell))),
        Some(Mark::Wanted | Mark::Current) | None => {}
    }
    // The user has seen the cell, and has said that it is not the value.
    if role == Column::Ignored {
        return None;
    }
    let is_data =
        kind.is_some_and(|kind| is_like_value(cell, kind, value)) && !words::is_surely_name(cell, domain);
    if cell == value || !is_data && !starts_with(&in_title, &NEW) {
        return None;
    }
    let doubt = format!("the ignored cell '{}' may be the data that is meant", excerpt(cell));
    if title.is_empty() || Column::titled(title) == Column::Remark {
        return Some(Objection::Warning(doubt));
    }
    Some(Objection::Refusal(format!("{doubt}; remove the column that is not")))
}

/// Whether a cell could stand in the place of a row's value.
fn is_like_value(cell: &str, kind: RecordType, value: &str) -> bool {
    let is_number = |word: &&str| word.parse::<u16>().is_ok();
    let rest = Vec::from_iter(cell.split_whitespace().skip_while(is_number));
    match kind {
        RecordType::A | RecordType::Aaaa => cell.parse::<IpAddr>().is_ok(),
        RecordType::Txt | RecordType::Spf => {
            let is_like_code = !cell.contains(' ') && words::is_token(cell) && cell.len() == value.len();
            cell.starts_with('"') || words::type_of(cell) == Some(RecordType::Txt) || is_like_code
        }
        _ if matches!(rest.as_slice(), [host] if words::is_data(host) && !host.contains([':', '@'])) => {
            cell.contains('.')
        }
        _ => cell.starts_with(|c: char| c.is_ascii_digit()) && words::has_data(cell) && !cell.contains(':'),
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::super::columns::{Columns, Sample};
    use super::super::{Input, read};
    use crate::dns::name::Name;
    use crate::dns::zonefile::Findings;

    /// A text, and its numbers of errors and warnings. `→` is a tab, and ` | ` separates lines.
    #[rustfmt::skip]
    const MARKED: &[(&str, usize, usize)] = &[
        ("Type→Name→Value→Status | A→@→192.0.2.4→Current | A→a→192.0.2.4→Current", 0, 1),
        ("Type→Name→Value→Status | A→@→192.0.2.4→Current | A→@→192.0.2.5→New", 1, 0),
        ("Type→Name→Value→Current status | A→@→192.0.2.4→Delete", 1, 0),
        ("Type→Name→Value→Note | TXT→@→proof=1→Remove after verification", 0, 1),
        ("Type→Name→Value→Provider | CNAME→www→site.example→site.io", 0, 0),
        ("Current DNS records | Type→Name→Value | A→@→192.0.2.4", 0, 1),
        ("Current records | @ A 192.0.2.4 | Required records | @ A 192.0.2.5", 1, 0),
        ("Old records | @ A 192.0.2.4 | Required records | @ A 192.0.2.5", 1, 0),
        ("Delete your existing MX records. | Type→Name→Value | MX→@→10 post.example", 0, 1),
        ("Remove the old records, then enter the following: | @ A 192.0.2.4", 0, 0),
        ("Delete the old records and replace them with these: | @ A 192.0.2.4", 0, 1),
        ("Remove these records and add the ones below: | @ A 192.0.2.4", 0, 1),
        ("Remove these records | You can add them again. | Type→Name→Value | A→@→192.0.2.4", 0, 1),
        ("; Remove these records | @ IN A 192.0.2.4", 0, 1),
        ("; removed the old server | @ IN A 192.0.2.4 ; current", 0, 0),
        ("# remove after launch | a IN A 192.0.2.4", 0, 1),
        ("Name→Type→Value | www→A→192.0.2.4 | →MX→10 post.example", 0, 0),
        ("Type→Name→Value | TXT→www→proof=1 | Priority→Server | 10→post.example", 0, 0),
    ];

    #[test]
    fn only_a_clear_mark_refuses_a_row() {
        let zone = Name::parse("example.org.").unwrap();
        for (lines, errors, warnings) in MARKED {
            let text = lines.replace('→', "\t").replace(" | ", "\n");
            let mut found = Findings::default();
            let refused =
                read(Input::from(&text), &zone, &HashSet::new(), &mut found).err().unwrap_or_default();
            assert_eq!((refused.len(), found.listed().len()), (*errors, *warnings), "{lines}: {refused:?}");
        }
    }

    #[test]
    fn long_title_is_cut() {
        let titles = ["Name".to_owned(), "Value".to_owned(), "word ".repeat(10_000)];
        let columns =
            Columns::of(&Sample { titles: &titles, rows: &[], heading: None, domain: "example.org" });
        assert_eq!(columns.titles.iter().map(String::len).max(), Some(100));
    }
}
