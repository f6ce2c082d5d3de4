//! Name compression (RFC 1035, section 4.1.4).
//!
//! Invariants: an entry is the offset, below 2^14, of a name in the current message. Lookups and inserts take bounded
//! time for any names.

use ordain_domain::dns::name::MAX_WIRE;

/// The most slots probed for one suffix.
const PROBES: usize = 8;
/// Offsets from here on do not fit a pointer.
const POINTER_LIMIT: usize = 0x4000;

/// The names already written into a message; `SLOTS` is a power of two.
#[derive(Debug, Clone)]
pub(crate) struct Names<const SLOTS: usize> {
    slots: [u16; SLOTS],
    keep_case: bool,
}

impl<const SLOTS: usize> Names<SLOTS> {
    /// For query responses: compression ignores case, so names take the case of the question.
    #[must_use]
    pub(crate) const fn any_case() -> Self {
        Self { slots: [0; SLOTS], keep_case: false }
    }

    /// For transfers: every name keeps its case.
    #[must_use]
    pub(crate) const fn keeping_case() -> Self {
        Self { slots: [0; SLOTS], keep_case: true }
    }

    /// Forgets all names: a new message begins.
    pub(crate) fn clear(&mut self) {
        self.slots.fill(0);
    }

    /// Appends the uncompressed wire name `name` to `message`, which begins at octet `start` of the buffer, replacing
    /// its longest known suffix by a pointer.
    pub(crate) fn write(&mut self, buffer: &mut Vec<u8>, start: usize, name: &[u8]) {
        let base = buffer.len();
        let mut at = 0;
        while let Some(suffix @ [length @ 1..=u8::MAX, ..]) = name.get(at..).filter(|_| at < MAX_WIRE) {
            match self.find(buffer, start, suffix) {
                Known::At(offset) => {
                    buffer.extend_from_slice(name.get(..at).unwrap_or_default());
                    buffer.extend_from_slice(&(0xc000 | offset).to_be_bytes());
                    return;
                }
                Known::Free(slot) => {
                    let offset = base - start + at;
                    if let (true, Some(slot)) = (offset < POINTER_LIMIT, self.slots.get_mut(slot)) {
                        *slot = u16::try_from(offset).unwrap_or(0);
                    }
                }
                Known::Crowded => {}
            }
            at += usize::from(*length) + 1;
        }
        buffer.extend_from_slice(name);
    }

    fn find(&self, buffer: &[u8], start: usize, suffix: &[u8]) -> Known {
        let hash = hash(suffix);
        let message = buffer.get(start..).unwrap_or_default();
        for probe in 0..PROBES {
            let slot = hash.wrapping_add(probe) & (SLOTS - 1);
            match self.slots.get(slot) {
                Some(0) => return Known::Free(slot),
                Some(offset) if self.is_at(message, usize::from(*offset), suffix) => {
                    return Known::At(*offset);
                }
                _ => {}
            }
        }
        Known::Crowded
    }

    /// True if the name at `offset` of the message is `suffix`. The offset of a suffix of the name that is being
    /// written is not in the message yet, and does not match.
    fn is_at(&self, message: &[u8], offset: usize, suffix: &[u8]) -> bool {
        // Most matches are with the question, which has no pointer and usually the same case.
        if message.get(offset..).is_some_and(|written| written.starts_with(suffix)) {
            return true;
        }
        let mut at = offset;
        let mut rest = suffix;
        for _ in 0..MAX_WIRE {
            let Some(length) = message.get(at).copied() else { return false };
            if length >= 0xc0 {
                let Some(low) = message.get(at + 1) else { return false };
                at = usize::from(u16::from_be_bytes([length & 0x3f, *low]));
                continue;
            }
            let size = usize::from(length) + 1;
            let (Some(label), Some(mine)) = (message.get(at..at + size), rest.get(..size)) else {
                return false;
            };
            let same = if self.keep_case { label == mine } else { label.eq_ignore_ascii_case(mine) };
            if !same {
                return false;
            }
            if length == 0 {
                return true;
            }
            at += size;
            rest = rest.get(size..).unwrap_or_default();
        }
        false
    }
}

enum Known {
    At(u16),
    Free(usize),
    Crowded,
}

/// Hashes a name without regard to case, eight octets at a time.
fn hash(name: &[u8]) -> usize {
    /// The bit of each octet in which a letter's two cases differ.
    const CASE_BITS: u64 = 0x2020_2020_2020_2020;
    let mix = |hash: u64, word: u64| {
        let product = (hash ^ (word | CASE_BITS)).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        product ^ (product >> 32)
    };
    let (words, rest) = name.as_chunks::<8>();
    let last = rest.iter().fold(0, |word, octet| (word << 8) | u64::from(*octet));
    let hash = words.iter().map(|word| u64::from_le_bytes(*word)).fold(0, mix);
    (mix(hash, last) >> 32) as usize
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suffixes_become_pointers() {
        let mut names = Names::<64>::any_case();
        let mut buffer = vec![0xff; 12];
        names.write(&mut buffer, 0, b"\x01a\x07example\x03org\x00");
        names.write(&mut buffer, 0, b"\x01b\x07EXAMPLE\x03org\x00");
        names.write(&mut buffer, 0, b"\x01A\x07example\x03org\x00");
        names.write(&mut buffer, 0, b"\x03org\x00");
        names.write(&mut buffer, 0, b"\x00");
        assert_eq!(
            buffer.get(12..).unwrap(),
            b"\x01a\x07example\x03org\x00\x01b\xc0\x0e\xc0\x0c\xc0\x16\x00"
        );
    }

    #[test]
    fn similar_names_do_not_crowd_each_other_out() {
        let name = |n: usize| {
            [b"\x0f_acme-challenge\x08", format!("host{n:04}").as_bytes(), b"\x03org\x00"].concat()
        };
        let mut names = Names::<4096>::any_case();
        let mut buffer = vec![0xff; 12];
        for n in 0..400 {
            names.write(&mut buffer, 0, &name(n));
        }
        let before = buffer.len();
        for n in 0..400 {
            names.write(&mut buffer, 0, &name(n).to_ascii_uppercase());
        }
        assert_eq!(buffer.len() - before, 2 * 400, "each name is one pointer");
    }

    #[test]
    fn transfers_keep_the_case() {
        let mut names = Names::<64>::keeping_case();
        let mut buffer = vec![0xff; 12];
        names.write(&mut buffer, 0, b"\x03org\x00");
        names.write(&mut buffer, 0, b"\x03Org\x00");
        names.write(&mut buffer, 0, b"\x03Org\x00");
        assert_eq!(buffer.get(12..).unwrap(), b"\x03org\x00\x03Org\x00\xc0\x11");
    }

    #[test]
    fn no_pointer_reaches_beyond_its_14_bits() {
        let mut names = Names::<64>::any_case();
        let mut buffer = vec![0xff; POINTER_LIMIT - 2];
        names.write(&mut buffer, 0, b"\x01a\x03org\x00");
        let before = buffer.len();
        names.write(&mut buffer, 0, b"\x03org\x00");
        assert_eq!(buffer.get(before..).unwrap(), b"\x03org\x00");
        names.write(&mut buffer, 0, b"\x01a\x03org\x00");
        assert!(buffer.ends_with(b"\xff\xfe"));
    }

    #[test]
    fn a_full_table_only_compresses_less() {
        let mut names = Names::<4>::any_case();
        let mut buffer = vec![0; 12];
        for n in 0..100_u8 {
            names.write(&mut buffer, 0, &[1, n, 1, b'x', 0]);
        }
        assert!(buffer.len() >= 12 + 100 * 4);
    }
}
