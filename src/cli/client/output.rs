//! Formats the API's JSON as tables.
//!
//! A field that is missing prints as an empty one. Commands therefore never decide by these functions, but by the typed
//! fields of a [`super::api::reply::Reply`].
//!
//! Invariant: control characters, which other users may have stored, never reach the terminal.

use std::borrow::Borrow;

use ordain_domain::suggestion::is_unprintable;
pub(super) use ordain_domain::suggestion::printable;
use serde_json::Value;

/// A heading, and the path of its field with `/` between the levels.
pub(super) type Column = (&'static str, &'static str);

/// A field as text, which is empty if it is null or missing.
pub(super) fn text(item: &Value, path: &str) -> String {
    item.pointer(&format!("/{path}")).map(plain).unwrap_or_default()
}

/// The items of a field, of which there are none if it is not a list.
pub(super) fn items<'a>(item: &'a Value, path: &str) -> &'a [Value] {
    item.pointer(&format!("/{path}")).and_then(Value::as_array).map(Vec::as_slice).unwrap_or_default()
}

fn plain(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::String(text) => text.clone(),
        Value::Array(items) => items.iter().map(plain).collect::<Vec<_>>().join(", "),
        other => other.to_string(),
    }
}

/// Indented JSON. serde_json escapes only the control characters of ASCII, so the others are escaped here.
pub(in crate::cli) fn pretty_json(value: &impl serde::Serialize) -> serde_json::Result<String> {
    let mut out = String::new();
    for c in serde_json::to_string_pretty(value)?.chars() {
        if c != '\n' && is_unprintable(c) {
            out += &format!("\\u{:04x}", u32::from(c));
        } else {
            out.push(c);
        }
    }
    Ok(out + "\n")
}

/// One line for each item, below the headings.
pub(super) fn table<T: Borrow<Value>>(columns: &[Column], items: &[T]) -> String {
    let headings = columns.iter().map(|(heading, _)| (*heading).to_owned()).collect();
    let row = |item: &T| columns.iter().map(|(_, path)| text(item.borrow(), path)).collect();
    aligned(std::iter::once(headings).chain(items.iter().map(row)))
}

/// One line for each field of a resource, except its links.
pub(super) fn fields(item: &Value) -> String {
    let fields = item.as_object().into_iter().flatten().filter(|(name, _)| *name != "links");
    aligned(fields.map(|(name, value)| vec![name.clone(), plain(value)]))
}

fn aligned(rows: impl Iterator<Item = Vec<String>>) -> String {
    let cell = |text: &String| if text.is_empty() { String::from("-") } else { printable(text) };
    let rows: Vec<Vec<String>> = rows.map(|row| row.iter().map(cell).collect()).collect();
    let mut widths = vec![0; rows.first().map_or(0, Vec::len)];
    for row in &rows {
        widths.iter_mut().zip(row).for_each(|(width, cell)| *width = cell.chars().count().max(*width));
    }
    let mut out = String::new();
    for row in &rows {
        for (at, (cell, width)) in row.iter().zip(&widths).enumerate() {
            out += cell;
            if at + 1 < row.len() {
                out.extend(std::iter::repeat_n(' ', width - cell.chars().count() + 2));
            }
        }
        out.push('\n');
    }
    out
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn json_escapes_what_a_terminal_would_obey() {
        let printed = pretty_json(&["é\n\u{9b}\u{202e}"]).unwrap();
        assert_eq!(printed, "[\n  \"é\\n\\u009b\\u202e\"\n]\n");
    }
}
