//! Reads the tag lists of DKIM and DMARC, such as `v=DKIM1; p=...` (RFC 6376, section 3.2).

use std::collections::BTreeMap;

use super::warning::quoted;

/// The value of a tag, whatever its case, in a list that may be malformed.
pub(super) fn find<'a>(text: &'a str, wanted: &str) -> Option<&'a str> {
    let mut tags = text.split(';').filter_map(|part| part.split_once('='));
    tags.find(|(name, _)| name.trim().eq_ignore_ascii_case(wanted)).map(|(_, value)| value.trim())
}

/// The values by their tags, given the parts between the semicolons. The error is the mistake and its correction.
pub(super) fn parse<'a>(
    parts: impl Iterator<Item = &'a str>,
) -> Result<BTreeMap<&'a str, &'a str>, (String, &'static str)> {
    let mut tags = BTreeMap::new();
    for part in parts.map(str::trim) {
        if part.is_empty() {
            return Err((String::from("two semicolons have no tag between them"), "remove one of them"));
        }
        let tag = part.split_once('=').filter(|_| part.starts_with(|c: char| c.is_ascii_alphabetic()));
        let Some((name, value)) = tag else {
            let correction = "write each tag as name=value, with semicolons only between tags";
            return Err((format!("{} is no tag", quoted(part)), correction));
        };
        let name = name.trim_end();
        if tags.insert(name, value.trim_start()).is_some() {
            return Err((format!("the tag {} is repeated", quoted(name)), "keep only one"));
        }
    }
    Ok(tags)
}
