//! Parses the INI dialect of oslo.config.
//!
//! Invariant: an error never quotes the line, which may contain a password.

/// One `key = value`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Assignment {
    /// In lowercase, except for `DEFAULT`.
    pub(crate) section: String,
    pub(crate) key: String,
    pub(crate) value: String,
    /// Starts at 1.
    pub(crate) line: usize,
}

/// Returns the assignments in order, or the number of the first malformed line with the reason.
pub(crate) fn parse(text: &str) -> Result<Vec<Assignment>, (usize, &'static str)> {
    let text = text.strip_prefix('\u{feff}').unwrap_or(text).replace("\r\n", "\n");
    let (mut assignments, mut section, mut may_continue) = (Vec::<Assignment>::new(), None::<String>, false);
    for (line, text) in (1..).zip(text.split(['\n', '\r']).map(str::trim_end)) {
        if text.starts_with([' ', '\t']) {
            let last = assignments.last_mut().filter(|_| may_continue);
            let last = last.ok_or((line, "an indented line must continue a value"))?;
            last.value = format!("{}\n{}", last.value, text.trim_start());
            continue;
        }
        may_continue = false;
        if text.is_empty() || text.starts_with(['#', ';']) {
            continue;
        }
        if let Some(header) = text.strip_prefix('[') {
            let name = header.strip_suffix(']').filter(|name| !name.is_empty());
            let name = name.ok_or((line, "expected [section] with nothing after it"))?;
            section = Some(if name == "DEFAULT" { name.to_owned() } else { name.to_lowercase() });
            continue;
        }
        let pair = text.split_once(['=', ':']).filter(|(key, _)| !key.trim().is_empty());
        let (key, value) = pair.ok_or((line, "expected key = value"))?;
        let section = section.clone().ok_or((line, "an option must follow a [section]"))?;
        let value = value.trim();
        let unquoted =
            ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
        let (key, value) = (key.trim().to_owned(), unquoted.unwrap_or(value).to_owned());
        assignments.push(Assignment { section, key, value, line });
        may_continue = true;
    }
    Ok(assignments)
}

/// Reads a boolean.
pub fn boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "1" | "on" | "yes" => Some(true),
        "false" | "0" | "off" | "no" => Some(false),
        _ => None,
    }
}

/// Splits a list at its commas. A trailing comma is ignored.
pub(crate) fn list(text: &str) -> Vec<&str> {
    match text.trim().trim_end_matches(',') {
        "" => Vec::new(),
        text => text.split(',').map(str::trim).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_the_oslo_dialect() {
        let text = "\u{feff}# note\r\n[DEFAULT]\r\na: b = c # d\r\n[Service:API]\n; note\nb = 'x'\nc = 1,\n  # 2\n\nd=\"";
        let found: Vec<String> = parse(text)
            .unwrap()
            .iter()
            .map(|one| format!("{} {} {} {}", one.line, one.section, one.key, one.value))
            .collect();
        assert_eq!(
            found,
            ["3 DEFAULT a b = c # d", "6 service:api b x", "7 service:api c 1,\n# 2", "10 service:api d \""]
        );
        assert_eq!(list(" a, ,b,"), ["a", "", "b"]);
    }

    #[test]
    fn reports_the_malformed_line() {
        for (text, line) in
            [("a = 1", 1), ("[s]\nkey", 2), ("[s]\na = 1\n\n b", 4), ("[s", 1), ("[s]\n= 1", 2)]
        {
            assert_eq!(parse(text).unwrap_err().0, line, "{text:?}");
        }
    }
}
