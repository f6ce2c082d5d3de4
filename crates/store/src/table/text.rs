//! Joins SQL text at compile time.

/// Joins string constants into one, and numbers each `?` as the next parameter after the greatest `$n` of the text.
macro_rules! statement {
    ($($part:expr),+ $(,)?) => {{
        const PARTS: &[&str] = &[$($part),+];
        const LENGTH: usize = $crate::table::text::join::<0>(PARTS).1;
        const OCTETS: &[u8] = &$crate::table::text::join::<LENGTH>(PARTS).0;
        const TEXT: &str = $crate::table::text::as_str(OCTETS);
        TEXT
    }};
}
pub(crate) use statement;

/// Returns the first `N` octets of the text of [`statement`], and its whole length.
#[expect(clippy::indexing_slicing, reason = "runs at compile time")]
pub(crate) const fn join<const N: usize>(parts: &[&str]) -> ([u8; N], usize) {
    let mut text = [0; N];
    let mut length = 0;
    let mut parameter = greatest_parameter(parts);
    let mut part = 0;
    while part < parts.len() {
        let mut rest = parts[part].as_bytes();
        while let [octet, others @ ..] = rest {
            if *octet == b'?' {
                parameter += 1;
                append(&mut text, &mut length, b'$');
                if parameter >= 10 {
                    append(&mut text, &mut length, DIGITS[parameter / 10]);
                }
                append(&mut text, &mut length, DIGITS[parameter % 10]);
            } else {
                append(&mut text, &mut length, *octet);
            }
            rest = others;
        }
        part += 1;
    }
    (text, length)
}

const DIGITS: &[u8; 10] = b"0123456789";

#[expect(clippy::indexing_slicing, reason = "the index is checked")]
const fn append(text: &mut [u8], length: &mut usize, octet: u8) {
    if *length < text.len() {
        text[*length] = octet;
    }
    *length += 1;
}

const fn greatest_parameter(mut parts: &[&str]) -> usize {
    let mut greatest = 0;
    while let [part, others @ ..] = parts {
        let mut rest = part.as_bytes();
        let mut number = None;
        while let [octet, others @ ..] = rest {
            number = match (*octet, number) {
                (b'$', _) => Some(0),
                (b'0'..=b'9', Some(number)) => Some(number * 10 + (*octet - b'0') as usize),
                _ => None,
            };
            greatest = match number {
                Some(number) if number > greatest => number,
                _ => greatest,
            };
            rest = others;
        }
        parts = others;
    }
    greatest
}

#[expect(clippy::panic, reason = "runs at compile time")]
pub(crate) const fn as_str(octets: &[u8]) -> &str {
    match str::from_utf8(octets) {
        Ok(text) => text,
        Err(_) => panic!("joined strings are UTF-8"),
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn question_marks_are_numbered_after_the_explicit_parameters() {
        assert_eq!(statement!("a = ?, ", "b = ?"), "a = $1, b = $2");
        assert_eq!(
            statement!("a = ?, b = ?", " WHERE c = $8 AND d = $1"),
            "a = $9, b = $10 WHERE c = $8 AND d = $1"
        );
        assert_eq!(statement!("$12 + 345 + ?"), "$12 + 345 + $13");
    }
}
