//! Mutual authentication and version negotiation between peers.
//!
//! ```text
//! caller -> Hello      identity, versions, nonce
//! server -> Challenge  identity, version, nonce                 (or Refused)
//! caller -> Proof      HMAC(secret, "caller", Hello, Challenge)
//! server -> Welcome    HMAC(secret, "server", Hello, Challenge) (or Refused)
//! caller -> Offer      supported format versions                (since version 2)
//! server -> Offer      supported format versions                (or Refused)
//! ```
//!
//! Without TLS, later frames carry an HMAC under per-direction keys derived from the secret, Hello and Challenge. They
//! are not encrypted, as they contain nothing confidential.
//!
//! Invariants:
//! - The caller authenticates first, so an unauthenticated client gets no material for an offline attack on the secret.
//! - A proof is bound to both nonces, both identities and its direction. A cluster id mismatch is rejected before it.
//! - Offers are exchanged in authenticated frames. A version 1 peer is assumed to support only the first formats.
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, ReadHalf, WriteHalf};
use uuid::Uuid;

use super::{
    counters::Refused,
    frame::{FrameError, FrameReader, Seal},
    secret::{MacKey, Secret},
};
use crate::cluster::{FormatVersions, Incompatible};
use crate::command::ActiveVersions;
use crate::rng;

/// First bytes of a `Hello`.
const MAGIC: [u8; 8] = *b"coordn\r\n";
/// Oldest and newest supported handshake version.
pub(crate) const VERSIONS: (u16, u16) = (1, 2);
/// First handshake version with offers.
const OFFERS_SINCE: u16 = 2;
/// Maximum frame size before authentication, in bytes.
const MAX_HANDSHAKE_FRAME: usize = 2048;

type Nonce = [u8; 32];

/// Identity that a process presents in the handshake.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Party {
    /// Configured cluster name.
    pub(crate) cluster: String,
    /// Cluster id stored on its disk. `None` for a client, or a node that has not joined a cluster.
    pub(crate) of: Option<Uuid>,
    /// Node id. `None` for a client.
    pub(crate) node: Option<u64>,
    /// Display name.
    pub(crate) name: String,
}

impl Party {
    /// Whether both parties could belong to the same cluster.
    fn may_share_cluster(&self, other: &Self) -> bool {
        let differ = matches!((self.of, other.of), (Some(one), Some(another)) if one != another);
        self.cluster == other.cluster && !differ
    }
}

/// One side's inputs to the handshake.
#[derive(Debug, Clone)]
pub(crate) struct Credentials {
    pub(crate) me: Party,
    pub(crate) secret: Option<Secret>,
    /// Whether TLS protects the stream, in which case frames carry no HMAC.
    pub(crate) within_tls: bool,
    pub(crate) protocol: Protocol,
}

/// Handshake and format versions that a build supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Protocol {
    /// Oldest and newest handshake version.
    pub(crate) versions: (u16, u16),
    pub(crate) shapes: FormatVersions,
}

impl Protocol {
    pub(crate) const OWN: Self = Self { versions: VERSIONS, shapes: FormatVersions::OWN };
}

#[derive(Debug, Serialize, Deserialize)]
struct Hello {
    magic: [u8; 8],
    versions: (u16, u16),
    me: Party,
    keyed: bool,
    nonce: Nonce,
}

#[derive(Debug, Serialize, Deserialize)]
enum Challenge {
    Go { version: u16, me: Party, nonce: Nonce },
    Refused(Refused),
}

#[derive(Debug, Serialize, Deserialize)]
struct Proof([u8; 32]);

#[derive(Debug, Serialize, Deserialize)]
enum Offer {
    Go(FormatVersions),
    /// The caller's offer is incompatible with these versions.
    Refused(FormatVersions),
}

#[derive(Debug, Serialize, Deserialize)]
enum Verdict {
    Welcome([u8; 32]),
    Refused(Refused),
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum HandshakeError {
    #[error("peer rejected: {0}")]
    WeRefuse(Refused),
    #[error("rejected by peer: {0}")]
    TheyRefuse(Refused),
    /// One side cannot read the format versions that the other writes.
    #[error("{0}")]
    Incompatible(Incompatible),
    #[error(transparent)]
    Frame(#[from] FrameError),
}

/// A mutually authenticated stream.
pub(crate) struct Secured<S> {
    pub(crate) peer: Party,
    /// Format versions that the peer supports.
    pub(crate) shapes: FormatVersions,
    /// Negotiated frame version.
    pub(crate) frames: u16,
    pub(crate) reader: FrameReader<ReadHalf<S>>,
    pub(crate) writer: WriteHalf<S>,
    pub(crate) seal: Seal,
}

struct Exchange<S> {
    reader: FrameReader<ReadHalf<S>>,
    writer: WriteHalf<S>,
    seal: Seal,
}

impl<S: AsyncRead + AsyncWrite> Exchange<S> {
    fn over(stream: S) -> Self {
        let (reader, writer) = tokio::io::split(stream);
        Self {
            reader: FrameReader::new(reader, Seal::new(None), MAX_HANDSHAKE_FRAME),
            writer,
            seal: Seal::new(None),
        }
    }

    async fn send<T: Serialize + Sync>(&mut self, what: &T) -> Result<Bytes, HandshakeError> {
        let encoded = encode(what)?;
        let mut out = BytesMut::new();
        self.seal.write(&encoded, &mut out);
        self.writer.write_all(&out).await.map_err(FrameError::Io)?;
        self.writer.flush().await.map_err(FrameError::Io)?;
        Ok(encoded)
    }

    async fn receive<T: DeserializeOwned>(&mut self) -> Result<(T, Bytes), HandshakeError> {
        let received = self.reader.next().await.map_err(|error| match error {
            violation if violation.is_protocol_violation() => HandshakeError::WeRefuse(Refused::Malformed),
            other => other.into(),
        })?;
        Ok((decode(&received)?, received))
    }

    fn secured(mut self, peer: Party, keys: Keys, limit: usize) -> Secured<S> {
        self.reader.upgrade(Seal::new(keys.inward), limit);
        Secured {
            peer,
            shapes: FormatVersions::FIRST,
            frames: 1,
            reader: self.reader,
            writer: self.writer,
            seal: Seal::new(keys.outward),
        }
    }
}

impl<S: AsyncRead + AsyncWrite> Secured<S> {
    async fn offer(&mut self, offer: &Offer) -> Result<(), HandshakeError> {
        let mut out = BytesMut::new();
        self.seal.write(&encode(offer)?, &mut out);
        self.writer.write_all(&out).await.map_err(FrameError::Io)?;
        Ok(self.writer.flush().await.map_err(FrameError::Io)?)
    }

    async fn receive_offer(&mut self) -> Result<Offer, HandshakeError> {
        let received = self.reader.next().await.map_err(|error| match error {
            violation if violation.is_protocol_violation() => HandshakeError::WeRefuse(Refused::Malformed),
            other => other.into(),
        })?;
        decode(&received)
    }
}

/// Negotiates the frame version. A cluster node must also support the `active` entry and snapshot versions.
fn negotiate(
    own: FormatVersions,
    theirs: FormatVersions,
    active: Option<ActiveVersions>,
) -> Result<u16, Incompatible> {
    let follows = active.is_none_or(|active| theirs.can_follow(active));
    let frames = own.frames.newest_with(theirs.frames).filter(|_| follows);
    frames.ok_or(Incompatible { own, theirs, spoken: active.unwrap_or_default() })
}

struct Keys {
    inward: Option<MacKey>,
    outward: Option<MacKey>,
}

/// Derives proofs and frame keys from the secret and the handshake transcript.
struct Transcript {
    key: MacKey,
    hello: Bytes,
    challenge: Bytes,
}

impl Transcript {
    fn new(secret: Option<&Secret>, hello: Bytes, challenge: Bytes) -> Self {
        Self { key: MacKey::new(secret.map_or(&[], Secret::bytes)), hello, challenge }
    }

    fn parts<'a>(&'a self, purpose: &'a [u8]) -> [&'a [u8]; 3] {
        [purpose, &self.hello, &self.challenge]
    }

    fn proof(&self, of: &[u8]) -> [u8; 32] {
        self.key.sign(&self.parts(of))
    }

    fn is_proved(&self, of: &[u8], proof: &[u8; 32]) -> bool {
        self.key.verify(&self.parts(of), proof)
    }

    fn keys(&self, own: &Credentials, inward: &[u8], outward: &[u8]) -> Keys {
        let key = |purpose| {
            let keyed = own.secret.is_some() && !own.within_tls;
            keyed.then(|| MacKey::new(&self.key.sign(&self.parts(purpose))))
        };
        Keys { inward: key(inward), outward: key(outward) }
    }
}

const CALLER: &[u8] = b"caller";
const SERVER: &[u8] = b"server";
const FROM_CALLER: &[u8] = b"frames of the caller";
const FROM_SERVER: &[u8] = b"frames of the server";

/// Runs the client side of the handshake.
pub(crate) async fn call<S: AsyncRead + AsyncWrite>(
    stream: S,
    own: &Credentials,
    limit: usize,
    active: impl Fn(&Party) -> Option<ActiveVersions>,
) -> Result<Secured<S>, HandshakeError> {
    let mut exchange = Exchange::over(stream);
    let versions = own.protocol.versions;
    let hello = Hello {
        magic: MAGIC,
        versions,
        me: own.me.clone(),
        keyed: own.secret.is_some(),
        nonce: rng::bytes(),
    };
    let hello = exchange.send(&hello).await?;
    let (challenge, received) = exchange.receive().await?;
    let (peer, version) = match challenge {
        Challenge::Go { me, version, .. } => {
            if !me.may_share_cluster(&own.me) {
                return Err(HandshakeError::WeRefuse(Refused::Cluster));
            }
            if !(versions.0..=versions.1).contains(&version) {
                return Err(HandshakeError::WeRefuse(Refused::Version));
            }
            (me, version)
        }
        Challenge::Refused(why) => return Err(HandshakeError::TheyRefuse(why)),
    };
    let transcript = Transcript::new(own.secret.as_ref(), hello, received);
    exchange.send(&Proof(transcript.proof(CALLER))).await?;
    match exchange.receive().await?.0 {
        Verdict::Welcome(proof) if transcript.is_proved(SERVER, &proof) => {}
        Verdict::Welcome(_) => return Err(HandshakeError::WeRefuse(Refused::Secret)),
        Verdict::Refused(why) => return Err(HandshakeError::TheyRefuse(why)),
    }
    let keys = transcript.keys(own, FROM_SERVER, FROM_CALLER);
    let mut secured = exchange.secured(peer, keys, limit);
    let shapes = own.protocol.shapes;
    if version >= OFFERS_SINCE {
        secured.offer(&Offer::Go(shapes)).await?;
        secured.shapes = match secured.receive_offer().await? {
            Offer::Go(theirs) => theirs,
            Offer::Refused(theirs) => {
                let active = active(&secured.peer).unwrap_or_default();
                return Err(HandshakeError::Incompatible(Incompatible {
                    own: shapes,
                    theirs,
                    spoken: active,
                }));
            }
        };
    }
    secured.frames =
        negotiate(shapes, secured.shapes, active(&secured.peer)).map_err(HandshakeError::Incompatible)?;
    Ok(secured)
}

/// Runs the server side of the handshake. `admit` may reject the identity that the caller presents.
pub(crate) async fn answer<S: AsyncRead + AsyncWrite>(
    stream: S,
    own: &Credentials,
    limit: usize,
    admit: impl FnOnce(&Party) -> Result<(), Refused>,
    active: impl Fn(&Party) -> Option<ActiveVersions>,
) -> Result<Secured<S>, HandshakeError> {
    let mut exchange = Exchange::over(stream);
    let (hello, received) = exchange.receive::<Hello>().await?;
    let checked = check_hello(&hello, own).and_then(|version| admit(&hello.me).map(|()| version));
    let shapes = own.protocol.shapes;
    let version = match checked {
        Ok(version) if version >= OFFERS_SINCE => version,
        // A version 1 peer cannot decode `Refused::Shapes`, so reject it with `Refused::Version`.
        Ok(version) => match negotiate(shapes, FormatVersions::FIRST, active(&hello.me)) {
            Ok(_) => version,
            Err(incompatible) => {
                exchange.send(&Challenge::Refused(Refused::Version)).await?;
                return Err(HandshakeError::Incompatible(incompatible));
            }
        },
        Err(why) => {
            exchange.send(&Challenge::Refused(why)).await?;
            return Err(HandshakeError::WeRefuse(why));
        }
    };
    let challenge = Challenge::Go { version, me: own.me.clone(), nonce: rng::bytes() };
    let challenge = exchange.send(&challenge).await?;
    let transcript = Transcript::new(own.secret.as_ref(), received, challenge);
    let (Proof(proof), _) = exchange.receive().await?;
    if !transcript.is_proved(CALLER, &proof) {
        exchange.send(&Verdict::Refused(Refused::Secret)).await?;
        return Err(HandshakeError::WeRefuse(Refused::Secret));
    }
    exchange.send(&Verdict::Welcome(transcript.proof(SERVER))).await?;
    let keys = transcript.keys(own, FROM_CALLER, FROM_SERVER);
    let mut secured = exchange.secured(hello.me, keys, limit);
    if version < OFFERS_SINCE {
        return Ok(secured);
    }
    let (Offer::Go(theirs) | Offer::Refused(theirs)) = secured.receive_offer().await?;
    secured.shapes = theirs;
    match negotiate(shapes, theirs, active(&secured.peer)) {
        Ok(frames) => {
            secured.frames = frames;
            secured.offer(&Offer::Go(shapes)).await?;
            Ok(secured)
        }
        Err(incompatible) => {
            secured.offer(&Offer::Refused(shapes)).await?;
            Err(HandshakeError::Incompatible(incompatible))
        }
    }
}

/// Validates a `Hello` and picks the handshake version.
fn check_hello(hello: &Hello, own: &Credentials) -> Result<u16, Refused> {
    if hello.magic != MAGIC {
        return Err(Refused::Malformed);
    }
    if !hello.me.may_share_cluster(&own.me) {
        return Err(Refused::Cluster);
    }
    if hello.me.node.is_some() && hello.me.node == own.me.node {
        return Err(Refused::Node);
    }
    if hello.keyed != own.secret.is_some() {
        return Err(Refused::Secret);
    }
    let versions = own.protocol.versions;
    let newest = hello.versions.1.min(versions.1);
    if newest < hello.versions.0.max(versions.0) { Err(Refused::Version) } else { Ok(newest) }
}

/// Timeout for the whole handshake.
pub(crate) const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(3);

fn encode<T: Serialize>(what: &T) -> Result<Bytes, HandshakeError> {
    bincode::serde::encode_to_vec(what, bincode::config::standard())
        .map(Bytes::from)
        .map_err(|_| HandshakeError::WeRefuse(Refused::Malformed))
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, HandshakeError> {
    let config = bincode::config::standard().with_limit::<MAX_HANDSHAKE_FRAME>();
    match bincode::serde::decode_from_slice(bytes, config) {
        Ok((value, read)) if read == bytes.len() => Ok(value),
        _ => Err(HandshakeError::WeRefuse(Refused::Malformed)),
    }
}

#[cfg(test)]
mod tests;
