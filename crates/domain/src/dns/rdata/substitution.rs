//! Validates NAPTR substitution expressions (RFC 3402 section 3.2): `!pattern!replacement!` with any delimiter and an
//! optional `i` flag.
//!
//! The pattern must be a POSIX extended regular expression (IEEE 1003.2 section 2.8) without undefined constructs, and
//! backreferences must refer to existing groups. BIND checks both and rejects the whole zone if one record fails.
//!
//! Invariants: validation takes linear time and does not recurse. The input is at most 255 octets.

/// Maximum count in an interval expression (POSIX `RE_DUP_MAX`).
const MAX_REPETITIONS: u16 = 255;

const CLASSES: [&[u8]; 12] = [
    b"alnum", b"alpha", b"blank", b"cntrl", b"digit", b"graph", b"lower", b"print", b"punct", b"space",
    b"upper", b"xdigit",
];

/// Returns true for an empty string or a well-formed substitution.
pub(super) fn is_substitution(octets: &[u8]) -> bool {
    let Some((delimiter, rest)) = octets.split_first() else { return true };
    if delimiter.is_ascii_digit() || matches!(delimiter, b'i' | b'\\' | 0) {
        return false;
    }
    let mut escaped = false;
    let mut parts = rest.split(|octet| {
        let ends = octet == delimiter && !escaped;
        escaped = *octet == b'\\' && !escaped;
        ends
    });
    let (Some(pattern), Some(replacement), Some(b"" | b"i"), None) =
        (parts.next(), parts.next(), parts.next(), parts.next())
    else {
        return false;
    };
    Pattern { rest: pattern }.groups().is_some_and(|groups| has_valid_backreferences(replacement, groups))
}

/// Returns true if every `\N` in the replacement refers to an existing group.
fn has_valid_backreferences(replacement: &[u8], groups: usize) -> bool {
    let mut octets = replacement.iter();
    while let Some(octet) = octets.next() {
        if *octet == b'\\'
            && let Some(digit) = octets.next().filter(|next| next.is_ascii_digit())
            && !(1..=groups).contains(&usize::from(digit - b'0'))
        {
            return false;
        }
    }
    true
}

/// The previous element of the pattern, which determines what may follow.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Previous {
    /// The start of a branch: an atom or anchor must follow.
    Start,
    /// An atom, which may be repeated.
    Atom,
    /// An anchor or repetition, which cannot be repeated.
    Fixed,
}

/// The unparsed remainder of a pattern.
struct Pattern<'a> {
    rest: &'a [u8],
}

impl Pattern<'_> {
    /// Returns the number of groups, or `None` if the pattern is malformed.
    fn groups(mut self) -> Option<usize> {
        let (mut groups, mut open, mut previous) = (0, 0_usize, Previous::Start);
        while let Some(octet) = self.next() {
            previous = match octet {
                b'(' => {
                    groups += 1;
                    open += 1;
                    Previous::Start
                }
                b')' if previous != Previous::Start => {
                    open = open.checked_sub(1)?;
                    Previous::Atom
                }
                b'|' if previous != Previous::Start => Previous::Start,
                b'*' | b'+' | b'?' if previous == Previous::Atom => Previous::Fixed,
                b'{' if previous == Previous::Atom => {
                    self.interval()?;
                    Previous::Fixed
                }
                b')' | b'|' | b'*' | b'+' | b'?' | b'{' | 0 => return None,
                b'^' | b'$' => Previous::Fixed,
                b'[' => {
                    self.bracket()?;
                    Previous::Atom
                }
                b'\\' => {
                    self.next().filter(|next| !next.is_ascii_digit())?;
                    Previous::Atom
                }
                _ => Previous::Atom,
            };
        }
        (open == 0 && previous != Previous::Start).then_some(groups)
    }

    fn next(&mut self) -> Option<u8> {
        let (first, rest) = self.rest.split_first()?;
        self.rest = rest;
        Some(*first)
    }

    /// Consumes input through `end` and returns the text before it.
    fn up_to(&mut self, end: &[u8]) -> Option<&[u8]> {
        let at = self.rest.windows(end.len()).position(|window| window == end)?;
        let (inside, rest) = self.rest.split_at_checked(at)?;
        self.rest = rest.get(end.len()..)?;
        Some(inside)
    }

    /// Parses the rest of an interval: `m}`, `m,}` or `m,n}`.
    fn interval(&mut self) -> Option<()> {
        let text = str::from_utf8(self.up_to(b"}")?).ok()?;
        let count = |digits: &str| {
            let plain = digits.bytes().all(|b| b.is_ascii_digit());
            digits.parse::<u16>().ok().filter(|count| plain && *count <= MAX_REPETITIONS)
        };
        let (min, max) = text.split_once(',').unwrap_or((text, text));
        let min = count(min)?;
        (max.is_empty() || count(max)? >= min).then_some(())
    }

    /// Parses the rest of a bracket expression: characters, ranges and classes.
    fn bracket(&mut self) -> Option<()> {
        if self.rest.first() == Some(&b'^') {
            self.next();
        }
        let mut first = true;
        loop {
            match self.next()? {
                b']' if !first => return Some(()),
                b'[' if self.rest.first() == Some(&b':') => {
                    self.next();
                    CLASSES.contains(&self.up_to(b":]")?).then_some(())?;
                }
                b'[' if matches!(self.rest.first(), Some(b'.' | b'=')) => return None,
                0 => return None,
                start => self.range(start)?,
            }
            first = false;
        }
    }

    /// Parses the rest of a range, if `start` begins one.
    fn range(&mut self, start: u8) -> Option<()> {
        match self.rest {
            [b'-', b'[', ..] => None,
            [b'-', end, rest @ ..] if *end != b']' => {
                self.rest = rest;
                // The end of one range cannot start another.
                let chained = matches!(rest, [b'-', next, ..] if *next != b']');
                (start <= *end && !chained).then_some(())
            }
            _ => Some(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn well_formed_expressions() {
        for text in [
            "",
            "!^.*$!sip:info@example.com!",
            "!^(.*)$!\\1!",
            "!^\\+44(.{3,5})$!\\1!i",
            "/a/b/",
            "(a(b(",
            "!a!!",
            "![[:alpha:]-]!x!",
            "![]a-z0-9]!x!",
            "![^]^-]!x!",
            "!a{0}b{1,}c{2,255}!x!",
            "!(a|(b))+!\\2!",
            "!^^!x!",
            "!\\(!x!",
            "!a\\!b!c\\!d!",
            "![a\\]!x!",
            "!a!\\a!",
            "![(]!x!",
        ] {
            assert!(is_substitution(text.as_bytes()), "{text}");
        }
    }

    #[test]
    fn malformed_expressions() {
        for text in [
            "!",
            "!a",
            "!a!",
            "!a!b",
            "!a!b!x",
            "!a!b!ii",
            "!a!b!i!",
            "1a1b1",
            "iaibi",
            "\\a\\b\\",
            "!!x!",
            "!!!",
            "!(!x!",
            "!)!x!",
            "!a)!x!",
            "!(a!x!",
            "!*!x!",
            "!+!x!",
            "!?a!x!",
            "!{1}!x!",
            "!a**!x!",
            "!a+{2}!x!",
            "!^*!x!",
            "!(*a)!x!",
            "!|!x!",
            "!a|!x!",
            "!|a!x!",
            "!a||b!x!",
            "!(a|)!x!",
            "!()!x!",
            "!a{!x!",
            "!a{1!x!",
            "!a{,2}!x!",
            "!a{2,1}!x!",
            "!a{256}!x!",
            "!a{+1}!x!",
            "![!x!",
            "![]!x!",
            "![^]!x!",
            "![[:foo:]]!x!",
            "![[:alpha:]!x!",
            "![b-a]!x!",
            "![a-[]!x!",
            "![a-b-c]!x!",
            "![[.a.]]!x!",
            "![[=a=]]!x!",
            "!a\\1!x!",
            "!a!\\1!",
            "!a!\\0!",
            "!(a)!\\2!",
            "!a\\!x!",
            "!a!b\\!",
            "!a\0b!c!",
            "\0a\0b\0",
        ] {
            assert!(!is_substitution(text.as_bytes()), "{text}");
        }
    }

    #[test]
    fn handles_deep_and_long_patterns() {
        let nested = format!("!{}a{}!x!", "(".repeat(120), ")".repeat(120));
        assert!(is_substitution(nested.as_bytes()));
        assert!(!is_substitution(format!("!{}!x!", "[".repeat(250)).as_bytes()));
    }
}
