//! Length-prefixed framing, authenticated by an HMAC between peers that share a secret.
//!
//! ```text
//! u32 little-endian: length of what follows | payload | 16 bytes HMAC-SHA256(direction's key, sequence no., payload)
//! ```
//!
//! Invariants:
//! - An oversized frame is rejected by its length prefix. Memory grows with bytes received, not bytes announced.
//! - The HMAC covers a per-direction sequence number, so dropped, replayed or reordered frames are detected.
//! - [`FrameReader::next`] is cancel-safe.
use std::io;

use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use tokio::io::{AsyncRead, AsyncReadExt as _};

use super::secret::MacKey;

const PREFIX_BYTES: usize = 4;
const TAG_BYTES: usize = 16;
const READ_CHUNK_BYTES: usize = 16 * 1024;
/// A read buffer that has grown beyond this is freed once it is empty.
const MAX_IDLE_CAPACITY: usize = 256 * 1024;

/// A fatal error on the stream.
#[derive(Debug, thiserror::Error)]
pub(crate) enum FrameError {
    #[error("connection closed by peer")]
    Closed,
    #[error("connection failed: {0}")]
    Io(#[from] io::Error),
    #[error("frame of {length} bytes exceeds the limit of {limit}")]
    TooLong { length: usize, limit: usize },
    #[error("frame HMAC mismatch")]
    Forged,
}

impl FrameError {
    /// Whether the peer violated the protocol.
    pub(crate) const fn is_protocol_violation(&self) -> bool {
        matches!(self, Self::TooLong { .. } | Self::Forged)
    }
}

/// Numbers and signs the frames of one direction.
pub(crate) struct Seal {
    key: Option<MacKey>,
    next: u64,
}

impl Seal {
    /// Without a key, frames carry no HMAC. That is the case during the handshake and over TLS.
    pub(crate) const fn new(key: Option<MacKey>) -> Self {
        Self { key, next: 0 }
    }

    const fn overhead(&self) -> usize {
        if self.key.is_some() { TAG_BYTES } else { 0 }
    }

    fn number(&mut self) -> [u8; 8] {
        let number = self.next;
        self.next += 1;
        number.to_le_bytes()
    }

    /// Appends `payload` as a frame. The caller must have checked its length.
    pub(crate) fn write(&mut self, payload: &[u8], out: &mut BytesMut) {
        let length = payload.len() + self.overhead();
        out.reserve(PREFIX_BYTES + length);
        out.put_u32_le(u32::try_from(length).unwrap_or(u32::MAX));
        out.put_slice(payload);
        let number = self.number();
        if let Some(key) = &self.key {
            let tag = key.sign(&[&number, payload]);
            out.put_slice(tag.get(..TAG_BYTES).unwrap_or(&tag));
        }
    }

    /// Verifies a frame, given without its length prefix, and returns the payload.
    fn open(&mut self, mut frame: Bytes) -> Result<Bytes, FrameError> {
        let number = self.number();
        let Some(key) = &self.key else { return Ok(frame) };
        let Some(at) = frame.len().checked_sub(TAG_BYTES) else { return Err(FrameError::Forged) };
        let tag = frame.split_off(at);
        if key.verify(&[&number, &frame], &tag) { Ok(frame) } else { Err(FrameError::Forged) }
    }
}

pub(crate) struct FrameReader<S> {
    stream: S,
    buffer: BytesMut,
    seal: Seal,
    limit: usize,
}

impl<S: AsyncRead + Unpin> FrameReader<S> {
    pub(crate) fn new(stream: S, seal: Seal, limit: usize) -> Self {
        Self { stream, buffer: BytesMut::new(), seal, limit }
    }

    /// Switches to the key and size limit that apply after the handshake.
    pub(crate) fn upgrade(&mut self, seal: Seal, limit: usize) {
        self.seal = seal;
        self.limit = limit;
    }

    /// Reads the next payload.
    pub(crate) async fn next(&mut self) -> Result<Bytes, FrameError> {
        loop {
            if let Some(length) = self.announced()? {
                if let Some(frame) = self.take(length) {
                    return self.seal.open(frame);
                }
                let missing = (PREFIX_BYTES + length).saturating_sub(self.buffer.len());
                self.buffer.reserve(missing.min(READ_CHUNK_BYTES));
            } else {
                self.buffer.reserve(READ_CHUNK_BYTES);
            }
            if self.stream.read_buf(&mut self.buffer).await? == 0 {
                return Err(FrameError::Closed);
            }
        }
    }

    fn announced(&self) -> Result<Option<usize>, FrameError> {
        let Some(length) = self.buffer.first_chunk::<PREFIX_BYTES>() else { return Ok(None) };
        let length = usize::try_from(u32::from_le_bytes(*length)).unwrap_or(usize::MAX);
        let limit = self.limit + self.seal.overhead();
        if length > limit { Err(FrameError::TooLong { length, limit }) } else { Ok(Some(length)) }
    }

    fn take(&mut self, length: usize) -> Option<Bytes> {
        if self.buffer.len() < PREFIX_BYTES + length {
            return None;
        }
        self.buffer.advance(PREFIX_BYTES);
        let frame = self.buffer.split_to(length).freeze();
        if self.buffer.is_empty() && self.buffer.capacity() > MAX_IDLE_CAPACITY {
            self.buffer = BytesMut::new();
        }
        Some(frame)
    }
}

#[cfg(test)]
mod tests {
    use tokio::io::AsyncWriteExt as _;

    use super::*;

    fn sealed(key: Option<&[u8]>) -> Seal {
        Seal::new(key.map(MacKey::new))
    }

    async fn read(key: Option<&[u8]>, bytes: &[u8], limit: usize) -> Vec<Result<Bytes, FrameError>> {
        let mut reader = FrameReader::new(bytes, sealed(key), limit);
        let mut frames = Vec::new();
        loop {
            frames.push(reader.next().await);
            if frames.last().is_some_and(Result::is_err) {
                return frames;
            }
        }
    }

    fn written(key: Option<&[u8]>, payloads: &[&[u8]]) -> BytesMut {
        let (mut seal, mut out) = (sealed(key), BytesMut::new());
        payloads.iter().for_each(|payload| seal.write(payload, &mut out));
        out
    }

    #[tokio::test]
    async fn frames_round_trip_within_the_limit() {
        for key in [None, Some(b"key".as_slice())] {
            let bytes = written(key, &[b"one", b"", b"three"]);
            let frames = read(key, &bytes, 5).await;
            let [Ok(one), Ok(two), Ok(three), Err(FrameError::Closed)] = frames.as_slice() else {
                panic!("{frames:?}")
            };
            assert_eq!((&one[..], &two[..], &three[..]), (&b"one"[..], &b""[..], &b"three"[..]));
            assert!(matches!(read(key, &bytes, 4).await.last(), Some(Err(FrameError::TooLong { .. }))));
        }
    }

    #[tokio::test]
    async fn tampered_replayed_reordered_or_dropped_frame_is_detected() {
        let key = Some(b"key".as_slice());
        let good = written(key, &[b"first", b"other"]);
        let half = good.len() / 2;
        for at in (PREFIX_BYTES..half).chain(half + PREFIX_BYTES..good.len()) {
            let mut bad = good.clone();
            bad[at] ^= 1;
            assert!(matches!(read(key, &bad, 100).await.last(), Some(Err(FrameError::Forged))), "at {at}");
        }
        let (first, second) = good.split_at(half);
        for moved in [[second, first].concat(), [first, first].concat(), second.to_vec()] {
            assert!(matches!(read(key, &moved, 100).await.last(), Some(Err(FrameError::Forged))));
        }
        assert!(matches!(read(key, &[3, 0, 0, 0, 1, 2, 3], 100).await.last(), Some(Err(FrameError::Forged))));
    }

    #[tokio::test]
    async fn buffer_grows_only_with_received_bytes() {
        let (mut far, near) = tokio::io::duplex(64);
        let mut reader = FrameReader::new(near, sealed(None), 1 << 30);
        far.write_u32_le(1 << 30).await.unwrap();
        far.write_all(b"little").await.unwrap();
        drop(far);
        assert!(matches!(reader.next().await, Err(FrameError::Closed)));
        assert!(reader.buffer.capacity() <= 4 * READ_CHUNK_BYTES);
    }

    #[tokio::test(start_paused = true)]
    async fn next_is_cancel_safe() {
        let bytes = written(None, &[b"whole"]);
        let (mut far, near) = tokio::io::duplex(64);
        let mut reader = FrameReader::new(near, sealed(None), 10);
        for byte in bytes {
            far.write_u8(byte).await.unwrap();
            let _dropped =
                tokio::time::timeout(std::time::Duration::ZERO, std::future::pending::<()>()).await;
            if let Ok(frame) = tokio::time::timeout(std::time::Duration::from_millis(1), reader.next()).await
            {
                assert_eq!(&frame.unwrap()[..], b"whole");
                return;
            }
        }
        panic!("the frame was never completed");
    }
}
