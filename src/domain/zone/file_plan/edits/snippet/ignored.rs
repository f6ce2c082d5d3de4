//! Checks that the headings and the cells which are ignored cannot change what a row means.

use std::net::IpAddr;

use super::cells::{self, WORDS_FOR_RECORD, is_among};
use super::titles::Column;
use super::words;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::zonefile::excerpt;

#[rustfmt::skip]
const REMOVE: [&str; 29] = [
    "delete", "deleted", "remove", "removed", "removal", "löschen", "lösche", "entfernen", "entferne", "supprimer",
    "supprimez", "eliminar", "elimina", "elimine", "eliminare", "borrar", "remover", "remova", "excluir", "rimuovi",
    "rimuovere", "verwijder", "verwijderen", "usuń", "slett", "radera", "bort", "删除", "削除",
];
#[rustfmt::skip]
const OLD: [&str; 38] = [
    "old", "current", "existing", "previous", "obsolete", "alt", "alte", "alter", "aktuell", "aktuelle", "aktueller",
    "ancien", "anciens", "ancienne", "actuel", "actuels", "actuelle", "antiguo", "antiguos", "actual", "actuales",
    "antigo", "antigos", "atual", "atuais", "vecchio", "vecchi", "attuale", "attuali", "oud", "oude", "huidige", "stare",
    "gamle", "gamla", "旧", "当前", "現在",
];
#[rustfmt::skip]
const ADD: [&str; 17] = [
    "add", "create", "hinzufügen", "hinzu", "ajouter", "ajoutez", "añadir", "añade", "agregar", "adicionar", "adicione",
    "aggiungi", "toevoegen", "dodaj", "lägg", "添加", "追加",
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
    Unclear,
}

/// What is wrong with a row.
pub(super) enum Objection {
    Refusal(String),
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

/// Whether a short text calls a record old. In `old shop`, something else is.
fn is_old(words: &[String]) -> bool {
    let is_about_record = |word: &String| {
        is_in(word, &WORDS_FOR_RECORD)
            || is_in(word, &["dns", "settings", "configuration"])
            || cells::kind(word).is_some()
            || Column::titled(word) == Column::Value
    };
    has(words, &OLD)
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
            return Some(Mark::Wanted);
        }
        let is_negated = words.iter().take(removal).next_back().is_some_and(|word| is_in(word, &NEGATIONS));
        let is_vague = pointer.is_none() && (has(&words, &OTHERS) || last(&ADD) > Some(removal));
        Some(if is_negated || is_vague { Mark::Unclear } else { Mark::Unwanted })
    } else if has(&words, &ADD) {
        Some(Mark::Wanted)
    } else if is_old(&words) {
        Some(Mark::Unwanted)
    } else {
        (has(&words, &NEW) && words.len() <= MAX_HEADING_WORDS).then_some(Mark::Wanted)
    }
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
    title: &str,
    cell: &str,
    kind: Option<RecordType>,
    value: &str,
    domain: &str,
) -> Option<Objection> {
    let (in_title, in_cell) = (words_of(title), words_of(cell));
    let starts_with = |words: &[String], list: &[&str]| words.first().is_some_and(|word| is_in(word, list));
    if has(&in_title, &REMOVE) && is_among(cell, &YES) {
        return Some(Objection::Refusal(refusal(title)));
    }
    // `Edit Delete` are buttons, and the column `Current value` describes the zone.
    if has(&in_cell, &EDIT) && in_cell.len() <= MAX_HEADING_WORDS || has(&in_title, &OLD) {
        return None;
    }
    // A longer remark, such as `Remove the old MX records first`, may be about other records.
    let is_order =
        in_cell.len() < MAX_HEADING_WORDS || starts_with(&in_cell, &REMOVE) && !has(&in_cell, &OLD);
    match mark(cell) {
        Some(Mark::Unwanted) if is_order => return Some(Objection::Refusal(refusal(cell))),
        Some(Mark::Unwanted | Mark::Unclear) => return Some(Objection::Warning(warning(cell))),
        Some(Mark::Wanted) | None => {}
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
    use super::super::columns::{Columns, Sample};

    #[test]
    fn long_title_is_cut() {
        let titles = ["Name".to_owned(), "Value".to_owned(), "word ".repeat(10_000)];
        let columns =
            Columns::of(&Sample { titles: &titles, rows: &[], heading: None, domain: "example.org" });
        assert_eq!(columns.titles.iter().map(String::len).max(), Some(100));
    }
}
