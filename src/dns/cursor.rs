//! Reads the fields of a DNS message in place.
//!
//! Invariants: every read is bounds-checked. Compression pointers must lead backwards, so reading a name terminates.
//! Nothing here allocates, except by appending to the caller's buffer.

use ordain_domain::dns::name::MAX_WIRE;

/// A position in a message.
#[derive(Debug)]
pub(crate) struct Cursor<'m> {
    pub(crate) message: &'m [u8],
    pub(crate) at: usize,
}

/// A record whose extent is known.
pub(crate) struct Record<'m> {
    /// The owner is the root, without compression.
    pub(crate) owner_is_root: bool,
    pub(crate) kind: u16,
    pub(crate) class: u16,
    pub(crate) ttl: u32,
    pub(crate) data: &'m [u8],
}

impl<'m> Cursor<'m> {
    #[inline]
    pub(crate) fn take(&mut self, length: usize) -> Option<&'m [u8]> {
        let taken = self.message.get(self.at..self.at.checked_add(length)?)?;
        self.at += length;
        Some(taken)
    }

    #[inline]
    pub(crate) fn u8(&mut self) -> Option<u8> {
        self.take(1)?.first().copied()
    }

    #[inline]
    pub(crate) fn u16(&mut self) -> Option<u16> {
        Some(u16::from_be_bytes(self.take(2)?.try_into().ok()?))
    }

    #[inline]
    pub(crate) fn u32(&mut self) -> Option<u32> {
        Some(u32::from_be_bytes(self.take(4)?.try_into().ok()?))
    }

    /// Reads a 16-bit length and that many octets.
    #[inline]
    pub(crate) fn sized(&mut self) -> Option<&'m [u8]> {
        let length = self.u16()?;
        self.take(usize::from(length))
    }

    /// Steps over a name, compressed or not. Returns true if it is the root, without compression.
    #[inline]
    pub(crate) fn skip_name(&mut self) -> Option<bool> {
        let start = self.at;
        loop {
            match self.u8()? {
                0 => return Some(self.at == start + 1),
                length @ 1..=63 => self.take(usize::from(length)).map(|_| ())?,
                0xc0.. => return self.u8().map(|_| false),
                _ => return None,
            }
        }
    }

    #[inline]
    pub(crate) fn record(&mut self) -> Option<Record<'m>> {
        Some(Record {
            owner_is_root: self.skip_name()?,
            kind: self.u16()?,
            class: self.u16()?,
            ttl: self.u32()?,
            data: self.sized()?,
        })
    }

    /// Reads a name and appends it to `out` without compression.
    pub(crate) fn append_name(&mut self, out: &mut Vec<u8>) -> Result<(), &'static str> {
        const SHORT: &str = "a name ends early";
        let begun = out.len();
        let mut from = self.at;
        let mut earliest = self.at;
        let mut after = None;
        loop {
            let length = *self.message.get(from).ok_or(SHORT)?;
            match length {
                0 => {
                    out.push(0);
                    self.at = after.unwrap_or(from + 1);
                    return Ok(());
                }
                1..=63 => {
                    let end = from + 1 + usize::from(length);
                    out.extend(self.message.get(from..end).ok_or(SHORT)?);
                    // Room for the root must be left.
                    if out.len() - begun >= MAX_WIRE {
                        return Err("a name is longer than 255 octets");
                    }
                    from = end;
                }
                0xc0.. => {
                    let low = *self.message.get(from + 1).ok_or(SHORT)?;
                    let target = usize::from(u16::from_be_bytes([length & 0x3f, low]));
                    if target >= earliest {
                        return Err("a name does not point backwards");
                    }
                    after = after.or(Some(from + 2));
                    from = target;
                    earliest = target;
                }
                _ => return Err("a label is of an unknown kind"),
            }
        }
    }
}
