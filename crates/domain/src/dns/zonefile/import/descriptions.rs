//! Makes a recordset's description from the trailing comments of its records.

use super::super::scanner::comment_of;
use super::index::{Index, Slot};
use super::providers::CLOUDFLARE_TAGS;

/// The API's limit for a description, in characters.
const MAX_LENGTH: usize = 160;

/// Joins the distinct comments, as far as they fit.
pub(super) fn read(index: &Index, slots: &[Slot]) -> Option<String> {
    if !index.has_comments {
        return None;
    }
    let mut parts: Vec<String> = Vec::new();
    for part in slots.iter().filter_map(|slot| comment_of(&index.text, slot.source)).map(cleaned) {
        if !part.is_empty() && parts.len() < MAX_LENGTH && !parts.contains(&part) {
            parts.push(part);
        }
    }
    (!parts.is_empty()).then(|| parts.join("; ").chars().take(MAX_LENGTH).collect())
}

fn cleaned(comment: &str) -> String {
    let own = comment.split(CLOUDFLARE_TAGS).next().unwrap_or_default();
    // `decode` has written the octets of an 8-bit file as escapes. Latin-1 is their most likely meaning.
    let mut pieces = own.trim_start_matches(';').split('\\');
    let mut text = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let escape =
            piece.split_at_checked(3).and_then(|(digits, rest)| Some((digits.parse::<u8>().ok()?, rest)));
        let (first, rest) = escape.filter(|(octet, _)| *octet >= 160).unwrap_or((b'\\', piece));
        text.push(first.into());
        text.push_str(rest);
    }
    text.replace(char::is_control, " ").trim().chars().take(MAX_LENGTH).collect()
}
