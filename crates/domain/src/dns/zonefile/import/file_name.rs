//! Derives a zone's name from the name of its file.

use crate::dns::hostname::parse_zone_name;
use crate::dns::idna::from_typed;
use crate::dns::name::Name;

const PREFIXES: [&str; 2] = ["db.", "named."];
const SUFFIXES: [&str; 7] = [".zone", ".db", ".dns", ".txt", ".hosts", ".bind", ".rev"];
/// Endings of backups and of a name server's own files, which would otherwise pass for a top-level domain.
const NOT_ZONES: [&str; 8] = ["bak", "backup", "old", "orig", "tmp", "swp", "jnl", "conf"];

/// The zone that a file such as `example.org.zone` or `db.example.org` is named after.
pub(super) fn zone_of(file_name: &str) -> Option<Name> {
    let lower = file_name.to_lowercase();
    let whole = lower.strip_suffix(".signed").unwrap_or(&lower);
    let without_prefix = PREFIXES.iter().find_map(|prefix| whole.strip_prefix(prefix));
    let without_suffix = SUFFIXES.iter().find_map(|suffix| whole.strip_suffix(suffix));
    // `db.example.org.zone` may be for example.org or for db.example.org.
    if without_prefix.is_some() && without_suffix.is_some() {
        return None;
    }
    let rest = without_prefix.or(without_suffix).unwrap_or(whole);
    let rest = rest.strip_suffix('.').unwrap_or(rest);
    // A single word, as in `db.local` or `forward.zone`, is rarely the zone's name. Nor is a network's number.
    let (_, last) = rest.rsplit_once('.')?;
    if last.bytes().all(|b| b.is_ascii_digit()) || NOT_ZONES.contains(&last) {
        return None;
    }
    parse_zone_name(&format!("{}.", from_typed(rest).ok()?), "name").ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn usual_file_names_name_their_zone() {
        for (file, zone) in [
            ("example.org", "example.org."),
            ("Example.ORG.Zone", "example.org."),
            ("example.org..txt", "example.org."),
            ("db.example.org", "example.org."),
            ("db.example.org.signed", "example.org."),
            ("example.zone.zone", "example.zone."),
            ("2.0.192.in-addr.arpa.dns", "2.0.192.in-addr.arpa."),
            ("bu\u{308}cher.example.db", "xn--bcher-kva.example."),
        ] {
            assert_eq!(zone_of(file).unwrap().as_str(), zone);
        }
        for file in [
            "",
            "stdin",
            "forward.zone",
            "db.local",
            "db.192.0.2",
            "db.a.org.zone",
            "a.org.bak",
            "a.org~",
            "a.org (1).zone",
        ] {
            assert_eq!(zone_of(file), None, "{file}");
        }
    }
}
