//! Entry points for `fuzz/`: peer frames, envelopes and requests without a network.
//!
//! Invariant: nothing here blocks, since all input is in memory.
use bytes::{Bytes, BytesMut};
use futures::FutureExt as _;

use super::{
    codec,
    envelope::{self, Envelope},
    frame::{FrameReader, Seal},
    secret::MacKey,
};
use crate::cluster::{Call, Response};

const MAX_PAYLOAD_BYTES: usize = 1 << 16;

/// Decodes frames from `bytes` up to the first error and returns their payloads.
#[must_use]
pub fn payloads(bytes: &[u8], secret: Option<&[u8]>) -> Vec<Bytes> {
    let mut reader = FrameReader::new(bytes, Seal::new(secret.map(MacKey::new)), MAX_PAYLOAD_BYTES);
    let mut payloads = Vec::new();
    while let Some(Ok(payload)) = reader.next().now_or_never() {
        payloads.push(payload);
    }
    payloads
}

/// Encodes payloads as frames.
#[must_use]
pub fn frames(payloads: &[Bytes], secret: Option<&[u8]>) -> BytesMut {
    let (mut seal, mut out) = (Seal::new(secret.map(MacKey::new)), BytesMut::new());
    payloads.iter().for_each(|payload| seal.write(payload, &mut out));
    out
}

/// Decodes a payload and its body. Returns `false` if they do not survive a round trip.
#[must_use]
pub fn is_stable(payload: Bytes) -> bool {
    let Some(read) = envelope::read(payload) else { return true };
    let written = match &read {
        Envelope::Request(request) => {
            let body = reencoded::<Call>(&request.body);
            let same = body.is_none_or(|(first, second)| first == second);
            let Some(lane) = request.lane else { return same };
            if !same {
                return false;
            }
            envelope::request(request.id, lane, request.schema, request.left, &request.body)
        }
        Envelope::Answer(id, body) => {
            if reencoded::<Response>(body).is_some_and(|(first, second)| first != second) {
                return false;
            }
            envelope::answer(*id, Ok(body.clone()))
        }
        Envelope::Fault(id, fault) => envelope::answer(*id, Err(*fault)),
        Envelope::Ping => envelope::ping(),
        Envelope::Pong => envelope::pong(),
    };
    envelope::read(written) == Some(read)
}

/// Decodes and re-encodes `bytes` twice, returning both encodings. `None` if `bytes` is not a valid `T`.
fn reencoded<T: serde::Serialize + serde::de::DeserializeOwned>(bytes: &[u8]) -> Option<(Bytes, Bytes)> {
    let first = codec::encode(&codec::decode::<T>(bytes)?)?;
    let second = codec::decode::<T>(&first).and_then(|value| codec::encode(&value)).unwrap_or_default();
    Some((first, second))
}

/// Returns a typical request payload.
#[must_use]
pub fn sample() -> Bytes {
    let call = Call { cluster: None, from: Some(1), to: None, request: crate::cluster::Request::ReadIndex };
    let body = codec::encode(&call).unwrap_or_default();
    envelope::request(7, envelope::Lane::Vital, 1, std::time::Duration::from_secs(1), &body)
}
