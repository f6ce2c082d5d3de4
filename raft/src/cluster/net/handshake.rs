//! How two processes convince each other that they belong to one cluster.
//!
//! ```text
//! caller -> Hello      who I am, versions, nonce
//! server -> Challenge  who I am, version, nonce                (or Refused)
//! caller -> Proof      HMAC(secret, "caller", Hello, Challenge)
//! server -> Welcome    HMAC(secret, "server", Hello, Challenge) (or Refused)
//! caller -> Offer      the shapes it reads                     (from version 2 on)
//! server -> Offer      the shapes it reads                     (or Refused)
//! ```
//!
//! Frames then carry codes under keys derived from the secret and both messages, one for each direction. Within TLS they
//! do not need to. Without TLS frames are authentic but not encrypted: nothing in them is secret.
//!
//! **Invariants**: the caller proves itself first, so that a stranger gets nothing to try secrets on. A proof is bound to
//! both nonces, both parties and its direction. A cluster id that differs is refused before anything is proved. What each reads is
//! said once both are proved, and is under the code of the frames; who speaks version 1 reads the first shapes.
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _, ReadHalf, WriteHalf};
use uuid::Uuid;

use super::{
    counters::Refused,
    frame::{FrameError, FrameReader, Seal},
    secret::{Keyed, Secret},
};
use crate::cluster::{Incompatible, Shapes};
use crate::command::Spoken;
use crate::rng;

/// First bytes of everything that is said.
const MAGIC: [u8; 8] = *b"coordn\r\n";
/// Oldest and newest version that is spoken.
pub(crate) const VERSIONS: (u16, u16) = (1, 2);
/// The first in which it is said which shapes are read.
const SHAPES_SINCE: u16 = 2;
/// Longest frame before somebody is let in, in bytes.
const LIMIT: usize = 2048;

type Nonce = [u8; 32];

/// Who a process is within its cluster.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Party {
    /// Name of the cluster it is configured for.
    pub(crate) cluster: String,
    /// The cluster that its disk is of; none before it is of any, and for a client.
    pub(crate) of: Option<Uuid>,
    /// Its number if it keeps a log; none for a client.
    pub(crate) node: Option<u64>,
    /// Its name, for humans.
    pub(crate) name: String,
}

impl Party {
    /// Whether both may be of one cluster.
    fn may_know(&self, other: &Self) -> bool {
        let differ = matches!((self.of, other.of), (Some(one), Some(another)) if one != another);
        self.cluster == other.cluster && !differ
    }
}

/// What is needed for a handshake, on either side.
#[derive(Debug, Clone)]
pub(crate) struct Credentials {
    pub(crate) me: Party,
    pub(crate) secret: Option<Secret>,
    /// Whether frames go without a code, since TLS protects them.
    pub(crate) within_tls: bool,
    pub(crate) speech: Speech,
}

/// What a build speaks and reads.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Speech {
    /// Versions of the handshake.
    pub(crate) versions: (u16, u16),
    pub(crate) shapes: Shapes,
}

impl Speech {
    pub(crate) const OWN: Self = Self { versions: VERSIONS, shapes: Shapes::OWN };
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
    Go(Shapes),
    /// What it reads is not to be had here.
    Refused(Shapes),
}

#[derive(Debug, Serialize, Deserialize)]
enum Verdict {
    Welcome([u8; 32]),
    Refused(Refused),
}

/// A handshake that came to nothing.
#[derive(Debug, thiserror::Error)]
pub(crate) enum HandshakeError {
    /// We refuse the other one.
    #[error("refused: {0}")]
    WeRefuse(Refused),
    /// The other one refuses us.
    #[error("it refuses us: {0}")]
    TheyRefuse(Refused),
    /// One side does not read what the other writes.
    #[error("{0}")]
    Incompatible(Incompatible),
    #[error(transparent)]
    Frame(#[from] FrameError),
}

/// A stream on which both sides know each other.
pub(crate) struct Secured<S> {
    pub(crate) peer: Party,
    /// What it reads.
    pub(crate) shapes: Shapes,
    /// The shape of frames that both read.
    pub(crate) frames: u16,
    pub(crate) reader: FrameReader<ReadHalf<S>>,
    pub(crate) writer: WriteHalf<S>,
    pub(crate) seal: Seal,
}

struct Talk<S> {
    reader: FrameReader<ReadHalf<S>>,
    writer: WriteHalf<S>,
    seal: Seal,
}

impl<S: AsyncRead + AsyncWrite> Talk<S> {
    fn over(stream: S) -> Self {
        let (reader, writer) = tokio::io::split(stream);
        Self { reader: FrameReader::new(reader, Seal::new(None), LIMIT), writer, seal: Seal::new(None) }
    }

    async fn say<T: Serialize + Sync>(&mut self, what: &T) -> Result<Bytes, HandshakeError> {
        let said = encode(what)?;
        let mut out = BytesMut::new();
        self.seal.write(&said, &mut out);
        self.writer.write_all(&out).await.map_err(FrameError::Io)?;
        self.writer.flush().await.map_err(FrameError::Io)?;
        Ok(said)
    }

    async fn hear<T: DeserializeOwned>(&mut self) -> Result<(T, Bytes), HandshakeError> {
        let heard = self.reader.next().await.map_err(|error| match error {
            misconduct if misconduct.is_misconduct() => HandshakeError::WeRefuse(Refused::Malformed),
            other => other.into(),
        })?;
        Ok((decode(&heard)?, heard))
    }

    fn secured(mut self, peer: Party, keys: Keys, limit: usize) -> Secured<S> {
        self.reader.upgrade(Seal::new(keys.inward), limit);
        Secured {
            peer,
            shapes: Shapes::FIRST,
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

    async fn offered(&mut self) -> Result<Offer, HandshakeError> {
        let heard = self.reader.next().await.map_err(|error| match error {
            misconduct if misconduct.is_misconduct() => HandshakeError::WeRefuse(Refused::Malformed),
            other => other.into(),
        })?;
        decode(&heard)
    }
}

/// The shape of frames to speak with one who reads these, and must read what is spoken, if it is a member.
fn agree(own: Shapes, theirs: Shapes, spoken: Option<Spoken>) -> Result<u16, Incompatible> {
    let follows = spoken.is_none_or(|spoken| theirs.can_follow(spoken));
    let frames = own.frames.newest_with(theirs.frames).filter(|_| follows);
    frames.ok_or(Incompatible { own, theirs, spoken: spoken.unwrap_or_default() })
}

struct Keys {
    inward: Option<Keyed>,
    outward: Option<Keyed>,
}

/// All that follows from the secret and what both have said.
struct Derived {
    key: Keyed,
    hello: Bytes,
    challenge: Bytes,
}

impl Derived {
    fn new(secret: Option<&Secret>, hello: Bytes, challenge: Bytes) -> Self {
        Self { key: Keyed::new(secret.map_or(&[], Secret::bytes)), hello, challenge }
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
            keyed.then(|| Keyed::new(&self.key.sign(&self.parts(purpose))))
        };
        Keys { inward: key(inward), outward: key(outward) }
    }
}

const CALLER: &[u8] = b"caller";
const SERVER: &[u8] = b"server";
const FROM_CALLER: &[u8] = b"frames of the caller";
const FROM_SERVER: &[u8] = b"frames of the server";

/// The caller's side.
pub(crate) async fn call<S: AsyncRead + AsyncWrite>(
    stream: S,
    own: &Credentials,
    limit: usize,
    spoken: impl Fn(&Party) -> Option<Spoken>,
) -> Result<Secured<S>, HandshakeError> {
    let mut talk = Talk::over(stream);
    let versions = own.speech.versions;
    let hello = Hello {
        magic: MAGIC,
        versions,
        me: own.me.clone(),
        keyed: own.secret.is_some(),
        nonce: rng::bytes(),
    };
    let hello = talk.say(&hello).await?;
    let (challenge, heard) = talk.hear().await?;
    let (peer, version) = match challenge {
        Challenge::Go { me, version, .. } => {
            if !me.may_know(&own.me) {
                return Err(HandshakeError::WeRefuse(Refused::Cluster));
            }
            if !(versions.0..=versions.1).contains(&version) {
                return Err(HandshakeError::WeRefuse(Refused::Version));
            }
            (me, version)
        }
        Challenge::Refused(why) => return Err(HandshakeError::TheyRefuse(why)),
    };
    let derived = Derived::new(own.secret.as_ref(), hello, heard);
    talk.say(&Proof(derived.proof(CALLER))).await?;
    match talk.hear().await?.0 {
        Verdict::Welcome(proof) if derived.is_proved(SERVER, &proof) => {}
        Verdict::Welcome(_) => return Err(HandshakeError::WeRefuse(Refused::Secret)),
        Verdict::Refused(why) => return Err(HandshakeError::TheyRefuse(why)),
    }
    let keys = derived.keys(own, FROM_SERVER, FROM_CALLER);
    let mut secured = talk.secured(peer, keys, limit);
    let shapes = own.speech.shapes;
    if version >= SHAPES_SINCE {
        secured.offer(&Offer::Go(shapes)).await?;
        secured.shapes = match secured.offered().await? {
            Offer::Go(theirs) => theirs,
            Offer::Refused(theirs) => {
                let spoken = spoken(&secured.peer).unwrap_or_default();
                return Err(HandshakeError::Incompatible(Incompatible { own: shapes, theirs, spoken }));
            }
        };
    }
    secured.frames =
        agree(shapes, secured.shapes, spoken(&secured.peer)).map_err(HandshakeError::Incompatible)?;
    Ok(secured)
}

/// The side that was called; `admit` may refuse whoever says who it is.
pub(crate) async fn answer<S: AsyncRead + AsyncWrite>(
    stream: S,
    own: &Credentials,
    limit: usize,
    admit: impl FnOnce(&Party) -> Result<(), Refused>,
    spoken: impl Fn(&Party) -> Option<Spoken>,
) -> Result<Secured<S>, HandshakeError> {
    let mut talk = Talk::over(stream);
    let (hello, heard) = talk.hear::<Hello>().await?;
    let judged = judge(&hello, own).and_then(|version| admit(&hello.me).map(|()| version));
    let shapes = own.speech.shapes;
    let version = match judged {
        Ok(version) if version >= SHAPES_SINCE => version,
        // Such a one is told in words that it knows.
        Ok(version) => match agree(shapes, Shapes::FIRST, spoken(&hello.me)) {
            Ok(_) => version,
            Err(incompatible) => {
                talk.say(&Challenge::Refused(Refused::Version)).await?;
                return Err(HandshakeError::Incompatible(incompatible));
            }
        },
        Err(why) => {
            talk.say(&Challenge::Refused(why)).await?;
            return Err(HandshakeError::WeRefuse(why));
        }
    };
    let challenge = Challenge::Go { version, me: own.me.clone(), nonce: rng::bytes() };
    let challenge = talk.say(&challenge).await?;
    let derived = Derived::new(own.secret.as_ref(), heard, challenge);
    let (Proof(proof), _) = talk.hear().await?;
    if !derived.is_proved(CALLER, &proof) {
        talk.say(&Verdict::Refused(Refused::Secret)).await?;
        return Err(HandshakeError::WeRefuse(Refused::Secret));
    }
    talk.say(&Verdict::Welcome(derived.proof(SERVER))).await?;
    let keys = derived.keys(own, FROM_CALLER, FROM_SERVER);
    let mut secured = talk.secured(hello.me, keys, limit);
    if version < SHAPES_SINCE {
        return Ok(secured);
    }
    let (Offer::Go(theirs) | Offer::Refused(theirs)) = secured.offered().await?;
    secured.shapes = theirs;
    match agree(shapes, theirs, spoken(&secured.peer)) {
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

/// The version to speak with whoever said this.
fn judge(hello: &Hello, own: &Credentials) -> Result<u16, Refused> {
    if hello.magic != MAGIC {
        return Err(Refused::Malformed);
    }
    if !hello.me.may_know(&own.me) {
        return Err(Refused::Cluster);
    }
    if hello.me.node.is_some() && hello.me.node == own.me.node {
        return Err(Refused::Node);
    }
    if hello.keyed != own.secret.is_some() {
        return Err(Refused::Secret);
    }
    let versions = own.speech.versions;
    let newest = hello.versions.1.min(versions.1);
    if newest < hello.versions.0.max(versions.0) { Err(Refused::Version) } else { Ok(newest) }
}

/// How long a whole handshake may take.
pub(crate) const PATIENCE: Duration = Duration::from_secs(3);

fn encode<T: Serialize>(what: &T) -> Result<Bytes, HandshakeError> {
    bincode::serde::encode_to_vec(what, bincode::config::standard())
        .map(Bytes::from)
        .map_err(|_| HandshakeError::WeRefuse(Refused::Malformed))
}

fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, HandshakeError> {
    let config = bincode::config::standard().with_limit::<LIMIT>();
    match bincode::serde::decode_from_slice(bytes, config) {
        Ok((value, read)) if read == bytes.len() => Ok(value),
        _ => Err(HandshakeError::WeRefuse(Refused::Malformed)),
    }
}

#[cfg(test)]
mod tests;
