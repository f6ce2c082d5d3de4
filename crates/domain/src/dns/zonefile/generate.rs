//! Expands `$GENERATE` directives as BIND 9 does.
//!
//! `$GENERATE 1-9/2 host-$ 300 IN A 192.0.2.$` produces one record each for 1, 3, 5, 7 and 9. `$` is the counter.
//! `${offset,width,base}` adds an offset, pads with zeros and formats in base `d`, `o`, `x` or `X`, or as reversed
//! nibble labels with `n` or `N`. `\$` and `$$` are a literal `$`. Quotes around the entire RDATA only group it: the
//! content is tokenized after substitution.

use super::error::Problem;
use super::lexer::{Entry, Lexer};
use crate::dns::rdata::Field;

/// Maximum width of a substituted number.
const MAX_WIDTH: usize = 255;

/// A `$GENERATE` directive being expanded.
#[derive(Debug)]
pub(super) struct Generator {
    pub(super) entry: Entry,
    next: Option<u32>,
    stop: u32,
    step: u32,
    words: Vec<Word>,
    /// The RDATA template, if it was quoted as a whole.
    data: Option<String>,
}

/// An owned copy of a `Field`.
#[derive(Debug)]
pub(super) struct Word {
    text: String,
    quoted: bool,
}

impl Word {
    fn of(field: &Field<'_>) -> Self {
        Self { text: field.text.to_owned(), quoted: field.quoted }
    }

    pub(super) const fn field(&self) -> Field<'_> {
        Field { text: self.text.as_str(), quoted: self.quoted }
    }
}

impl Generator {
    /// Parses the directive's arguments: a range, an owner and the rest of a record.
    pub(super) fn read(entry: Entry, values: &[Field<'_>]) -> Result<Self, Problem> {
        let (range, words) = values.split_first().ok_or_else(malformed)?;
        let (start, stop, step) = read_range(range.text).ok_or_else(malformed)?;
        let (words, data) = match words {
            [before @ .., data] if data.quoted && before.iter().all(|field| !field.quoted) => {
                (before, Some(data.text.replace("\\\"", "\"")))
            }
            _ => (words, None),
        };
        let words = words.iter().map(Word::of).collect();
        Ok(Self { entry, next: Some(start), stop, step, words, data })
    }

    /// The number of records that are still to come.
    pub(super) fn remaining(&self) -> u64 {
        self.next.map_or(0, |next| u64::from((self.stop - next) / self.step) + 1)
    }

    /// Returns the next value of the counter, or `None` at the end of the range.
    pub(super) fn advance(&mut self) -> Option<u32> {
        let number = self.next?;
        self.next = number.checked_add(self.step).filter(|next| *next <= self.stop);
        Some(number)
    }

    /// Returns the fields of the record for one value of the counter.
    pub(super) fn expand(&self, number: u32) -> Result<Vec<Word>, Problem> {
        let word = |word: &Word| Ok(Word { text: substitute(&word.text, number)?, quoted: word.quoted });
        let mut words = self.words.iter().map(word).collect::<Result<Vec<_>, Problem>>()?;
        if let Some(data) = &self.data {
            let (data, mut fields) = (substitute(data, number)?, Vec::new());
            Lexer::at(&data, 0, self.entry.line).next_entry(&mut fields).map_err(|error| error.problem)?;
            words.extend(fields.iter().map(Word::of));
        }
        Ok(words)
    }
}

fn malformed() -> Problem {
    Problem::Directive { directive: "$GENERATE".into() }
}

/// Parses `start-stop` or `start-stop/step`.
fn read_range(text: &str) -> Option<(u32, u32, u32)> {
    let (range, step) = text.split_once('/').unwrap_or((text, "1"));
    let (start, stop) = range.split_once('-')?;
    let (start, stop, step) = (start.parse().ok()?, stop.parse().ok()?, step.parse().ok()?);
    (start <= stop && step > 0).then_some((start, stop, step))
}

/// Replaces each `$` placeholder with `number`.
fn substitute(text: &str, number: u32) -> Result<String, Problem> {
    let (mut out, mut rest) = (String::with_capacity(text.len() + 8), text);
    while let Some(at) = rest.find(['\\', '$']) {
        let (before, after) = rest.split_at(at);
        out.push_str(before);
        let mut after_it = after.chars();
        match (after_it.next(), after_it.next()) {
            (Some('\\'), Some(escaped)) => {
                out.extend(['\\', escaped]);
                rest = after_it.as_str();
            }
            (_, Some('$')) => {
                out.push('$');
                rest = after_it.as_str();
            }
            (_, Some('{')) => {
                let (modifier, behind) = after_it.as_str().split_once('}').ok_or_else(malformed)?;
                out.push_str(&format_number(modifier, number).ok_or_else(malformed)?);
                rest = behind;
            }
            _ => {
                out.push_str(&number.to_string());
                rest = after.get(1..).unwrap_or_default();
            }
        }
    }
    out.push_str(rest);
    Ok(out)
}

/// Formats `number` according to `offset[,width[,base]]`.
fn format_number(modifier: &str, number: u32) -> Option<String> {
    let mut parts = modifier.split(',');
    let offset: i64 = parts.next()?.parse().ok()?;
    let width: usize = parts.next().unwrap_or("0").parse().ok().filter(|width| *width <= MAX_WIDTH)?;
    let base = parts.next().unwrap_or("d");
    let number = i64::from(number).checked_add(offset)?;
    if parts.next().is_some() || number < 0 && base != "d" {
        return None;
    }
    Some(match base {
        "d" => format!("{number:0width$}"),
        "o" => format!("{number:0width$o}"),
        "x" => format!("{number:0width$x}"),
        "X" => format!("{number:0width$X}"),
        "n" => reverse_nibbles(&format!("{number:0digits$x}", digits = width.div_ceil(2)), width),
        "N" => reverse_nibbles(&format!("{number:0digits$X}", digits = width.div_ceil(2)), width),
        _ => return None,
    })
}

/// Reverses digits into dot-separated labels. `width` includes the dots, so the result may end in one.
fn reverse_nibbles(digits: &str, width: usize) -> String {
    let last = if width > 0 && width == digits.len() * 2 { "." } else { "" };
    let digits: Vec<String> = digits.chars().rev().map(String::from).collect();
    digits.join(".") + last
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn substitutes_all_modifier_forms() {
        for (text, expected) in [
            ("host-$", "host-10"),
            ("${0}", "10"),
            ("${-3,4}.x", "0007.x"),
            ("a${90,0,x}b${5,3,o}", "a64b017"),
            ("${161,4,X}", "00AB"),
            ("${161,3,n}", "b.a"),
            ("${161,7,N}", "B.A.0.0"),
            ("${0,4,n}r", "a.0.r"),
            ("${161,2,n}", "b.a"),
            (r"\$$$-\\$", r"\$$-\\10"),
            ("${-11}", "-1"),
            ("plain", "plain"),
        ] {
            assert_eq!(substitute(text, 10).as_deref(), Ok(expected), "{text}");
        }
        for text in ["${", "${}", "${x}", "${0,x}", "${0,999}", "${0,0,y}", "${0,0,d,0}", "${-11,0,x}"] {
            assert_eq!(substitute(text, 10), Err(malformed()), "{text}");
        }
    }

    #[test]
    fn parses_range_and_step() {
        assert_eq!(read_range("1-9"), Some((1, 9, 1)));
        assert_eq!(read_range("0-4294967295/2"), Some((0, u32::MAX, 2)));
        for text in ["", "1", "9-1", "1-9/0", "-1-2", "1-x", "1-2/3/4"] {
            assert_eq!(read_range(text), None, "{text}");
        }
    }
}
