//! Changes a list in place, so that each comment stays with its entry.
//!
//! `toml_edit` stores the comment at the end of an entry's line as a part of the gap before the next entry, or before
//! the closing bracket.

use toml_edit::{Array, RawString, Value};

pub(super) fn change<'a>(list: &mut Array, removed: &[String], added: impl Iterator<Item = &'a String>) {
    detach_last_gap(list);
    for at in (0..list.len()).rev() {
        let entry = list.get(at).and_then(Value::as_str);
        if removed.iter().any(|one| entry == Some(one.as_str())) {
            remove(list, at);
        }
    }
    for entry in added {
        append(list, entry);
    }
}

pub(super) fn text_of(gap: Option<&RawString>) -> &str {
    gap.and_then(RawString::as_str).unwrap_or_default()
}

/// Without a final comma, the gap before the closing bracket belongs to the last entry. This gives it to the list.
fn detach_last_gap(list: &mut Array) {
    if list.trailing_comma() {
        return;
    }
    let Some(last) = list.get_mut(list.len().saturating_sub(1)) else { return };
    let gap = text_of(last.decor().suffix()).to_owned();
    last.decor_mut().set_suffix("");
    list.set_trailing(gap);
}

/// Removes an entry. If it has a line of its own, the comment on that line goes too.
fn remove(list: &mut Array, at: usize) {
    let entry = list.remove(at);
    let before = text_of(entry.decor().prefix());
    let after = text_of(list.get(at).map_or(Some(list.trailing()), |next| next.decor().prefix()));
    let gap = match (before.rsplit_once('\n'), after.split_once('\n')) {
        (Some((above, _)), Some((_, below))) => format!("{above}\n{below}"),
        (Some(_), None) => before.to_owned(),
        (None, None) if at == 0 => before.to_owned(),
        (None, _) => after.to_owned(),
    };
    if let Some(next) = list.get_mut(at) {
        next.decor_mut().set_prefix(gap);
    } else {
        list.set_trailing(gap);
    }
}

/// Appends an entry. It gets a line of its own if the closing bracket has one.
fn append(list: &mut Array, entry: &str) {
    let mut value = Value::from(entry);
    let end = text_of(Some(list.trailing())).to_owned();
    if let Some((comments, before_bracket)) = end.rsplit_once('\n') {
        let last_gap = text_of(list.iter().last().and_then(|last| last.decor().prefix()));
        let indent = last_gap.rsplit_once('\n').map_or("    ", |(_, indent)| indent);
        value.decor_mut().set_prefix(format!("{comments}\n{indent}"));
        list.set_trailing(format!("\n{before_bracket}"));
    }
    list.push(value);
}
