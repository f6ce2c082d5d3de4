//! On-disk framing of a record. The header holds magic, schema version, length, checksum and sequence number.
//!
//! Invariants: the checksum covers the schema version, length, sequence number and record. Sequence numbers are
//! contiguous over the life of a disk, so a missing frame is detected as well as a corrupt one.
use bincode::config::{Configuration, Fixint, Limit, LittleEndian, Varint};
use serde::{Serialize, de::DeserializeOwned};

const MAGIC: [u8; 4] = *b"\xc5log";
/// Header size in bytes.
pub(crate) const HEADER: usize = 24;
const MAX_RECORD_BYTES: usize = 64 << 20;
/// Large enough for most frames, to avoid reallocation.
const INITIAL_CAPACITY: usize = 4096;

type Config = Configuration<LittleEndian, Varint, Limit<MAX_RECORD_BYTES>>;

const fn config() -> Config {
    bincode::config::standard().with_limit::<MAX_RECORD_BYTES>()
}

/// Encoded with fixed-width integers.
type Header = ([u8; 4], u16, u16, u32, u32, u64);

const fn header_config() -> Configuration<LittleEndian, Fixint> {
    bincode::config::standard().with_fixed_int_encoding()
}

pub(crate) fn encode<T: Serialize>(value: &T) -> Result<Vec<u8>, String> {
    bincode::serde::encode_to_vec(value, config()).map_err(|error| error.to_string())
}

/// Decodes a value, rejecting trailing bytes.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, String> {
    let (value, read) =
        bincode::serde::decode_from_slice(bytes, config()).map_err(|error| error.to_string())?;
    if read == bytes.len() { Ok(value) } else { Err("trailing bytes after record".to_owned()) }
}

/// Encodes `record` as a frame.
pub(crate) fn write<T: Serialize>(schema: u16, sequence: u64, record: &T) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::with_capacity(INITIAL_CAPACITY);
    bytes.resize(HEADER, 0);
    bincode::serde::encode_into_std_write(record, &mut bytes, config()).map_err(|error| error.to_string())?;
    let length = bytes.len().checked_sub(HEADER).and_then(|length| u32::try_from(length).ok());
    let length = length.ok_or("record too long")?;
    let body = bytes.get(HEADER..).unwrap_or_default();
    let checksum = checksum(schema, length, sequence, body);
    let header: Header = (MAGIC, schema, 0, length, checksum, sequence);
    bincode::encode_into_slice(header, &mut bytes, header_config()).map_err(|error| error.to_string())?;
    Ok(bytes)
}

/// A frame with a valid checksum.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Frame<'a> {
    pub(crate) schema: u16,
    pub(crate) sequence: u64,
    pub(crate) record: &'a [u8],
}

impl Frame<'_> {
    /// Size on disk, including the header.
    pub(crate) const fn length(&self) -> usize {
        HEADER + self.record.len()
    }
}

/// Reads the frame at the start of `bytes`. Returns `None` if `bytes` is empty.
pub(crate) fn read(bytes: &[u8]) -> Result<Option<Frame<'_>>, &'static str> {
    if bytes.is_empty() {
        return Ok(None);
    }
    let (header, rest) = bytes.split_at_checked(HEADER).ok_or("truncated header")?;
    let (header, _): (Header, usize) =
        bincode::decode_from_slice(header, header_config()).map_err(|_| "malformed header")?;
    let (magic, schema, reserved, length, expected, sequence) = header;
    if magic != MAGIC || reserved != 0 {
        return Err("bad magic number");
    }
    let length_here = usize::try_from(length).map_err(|_| "record too long")?;
    let record = rest.get(..length_here).ok_or("truncated record")?;
    if checksum(schema, length, sequence, record) != expected {
        return Err("checksum mismatch");
    }
    Ok(Some(Frame { schema, sequence, record }))
}

/// Whether a valid frame starts anywhere after the first byte.
pub(crate) fn contains_later_frame(bytes: &[u8]) -> bool {
    let starts = bytes.windows(MAGIC.len()).enumerate().skip(1).filter(|(_, word)| *word == MAGIC);
    starts.filter_map(|(at, _)| bytes.get(at..)).any(|rest| matches!(read(rest), Ok(Some(_))))
}

fn checksum(schema: u16, length: u32, sequence: u64, record: &[u8]) -> u32 {
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&schema.to_le_bytes());
    hasher.update(&length.to_le_bytes());
    hasher.update(&sequence.to_le_bytes());
    hasher.update(record);
    hasher.finalize()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frame_round_trips_and_detects_bit_flips() {
        let bytes = write(7, 42, &"a record").unwrap();
        let frame = read(&bytes).unwrap().unwrap();
        assert_eq!((frame.schema, frame.sequence, frame.length()), (7, 42, bytes.len()));
        assert_eq!(decode::<String>(frame.record).unwrap(), "a record");
        for at in 0..bytes.len() {
            assert_eq!(read(&bytes[..at]).is_err(), at > 0, "cut at {at}");
            for bit in 0..8 {
                let mut flipped = bytes.clone();
                flipped[at] ^= 1 << bit;
                assert!(read(&flipped).is_err(), "bit {bit} of byte {at}");
            }
        }
    }

    #[test]
    fn frame_after_garbage_is_found() {
        let mut bytes = vec![0xc5; 11];
        bytes.extend(write(1, 1, &5_u8).unwrap());
        assert!(contains_later_frame(&bytes));
        bytes.pop();
        assert!(!contains_later_frame(&bytes));
    }
}
