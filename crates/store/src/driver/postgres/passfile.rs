//! Looks up a password in a libpq password file, whose lines are `host:port:database:user:password`.

/// Returns the password of the first line that matches `wanted`: host, port, database and user.
pub(super) fn find(file: &str, wanted: [&str; 4]) -> Option<String> {
    let lines = file.trim_start_matches('\u{feff}').lines();
    lines.filter(|line| !line.starts_with('#')).find_map(|line| {
        let mut rest = line;
        for wanted in wanted {
            let is_wildcard = rest.starts_with("*:");
            if field(&mut rest) != wanted && !is_wildcard {
                return None;
            }
        }
        Some(field(&mut rest))
    })
}

/// Takes the text up to the next colon. A backslash escapes the following character.
fn field(rest: &mut &str) -> String {
    let (mut text, mut chars) = (String::new(), rest.chars());
    while let Some(next) = chars.next().filter(|next| *next != ':') {
        text.push(if next == '\\' { chars.next().unwrap_or(next) } else { next });
    }
    *rest = chars.as_str();
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn first_matching_line_wins() {
        let file = "# db:5432:dns:ordain:no\r\ndb:5433:*:ordain:other\r\n\\:\\:1:*:*:*:six\n*:*:dns:ordain:se\\:cr\\\\et\r\n*:*:*:ordain:last";
        assert_eq!(find(file, ["db", "5432", "dns", "ordain"]).unwrap(), "se:cr\\et");
        assert_eq!(find(file, ["db", "5433", "dns", "ordain"]).unwrap(), "other");
        assert_eq!(find(file, ["::1", "1", "x", "y"]).unwrap(), "six");
        assert_eq!(find(file, ["db", "5432", "x", "ordain"]).unwrap(), "last");
        assert_eq!(find(file, ["db", "5432", "dns", "nobody"]), None);
    }
}
