//! One control channel connection: connects, obtains the nonce, then runs any number of commands.
//!
//! `named` keeps the first nonce for the whole connection. It closes a connection after about 30 s of inactivity, and
//! older versions close every connection after 60 s.
//!
//! Invariants:
//! - A reply is accepted only if it is signed with the key and echoes the request's serial and nonce.
//! - The caller applies timeouts, and must drop the session after any error.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use futures::{SinkExt as _, StreamExt as _};
use ordain_runtime::clock::Clock;
use thiserror::Error;
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_util::codec::{Framed, LengthDelimitedCodec};

use super::auth::Key;
use super::wire::{self, Table, WireError};

/// Largest request that `named` accepts.
const MAX_REQUEST: usize = 32 * 1024;
const MAX_REPLY: usize = 1024 * 1024;
/// Validity of a request, in seconds.
const REQUEST_LIFETIME_SECS: u64 = 60;

#[derive(Debug, Error)]
pub(crate) enum SessionError {
    #[error("cannot connect: {source}")]
    Connect { source: io::Error },
    /// The connection broke or a frame was too large.
    #[error("connection failed: {source}")]
    Io { source: io::Error },
    /// The server closed the connection without replying, as it does for a wrong key, clock skew or a disallowed
    /// address.
    #[error(
        "the server closed the connection without an answer (wrong key, clock skew or address not allowed)"
    )]
    Closed,
    #[error("the command is too long ({length} bytes)")]
    TooLong { length: usize },
    #[error("bad reply: {source}")]
    Wire {
        #[from]
        source: WireError,
    },
    /// A field of the reply is missing or does not match the request.
    #[error("bad reply: {field} is missing or wrong")]
    Field { field: &'static str },
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Reply {
    /// The server's result code; 0 is success, other numbers differ between versions.
    pub result: u32,
    /// The error text, if the command failed.
    pub error: Option<String>,
    pub text: Option<String>,
}

#[derive(Debug)]
pub(super) struct Session {
    frames: Framed<TcpStream, LengthDelimitedCodec>,
    key: Arc<Key>,
    clock: Clock,
    serial: u32,
    nonce: Option<u32>,
    opened: Instant,
    used: Instant,
}

impl Session {
    /// Connects and fetches the nonce.
    pub(super) async fn open(
        host: &str,
        port: u16,
        key: Arc<Key>,
        clock: Clock,
    ) -> Result<Self, SessionError> {
        let stream =
            TcpStream::connect((host, port)).await.map_err(|source| SessionError::Connect { source })?;
        stream.set_nodelay(true).map_err(|source| SessionError::Io { source })?;
        let codec = LengthDelimitedCodec::builder().max_frame_length(MAX_REPLY).new_codec();
        let frames = Framed::new(stream, codec);
        let now = Instant::now();
        let mut session =
            Self { frames, key, clock, serial: rand::random(), nonce: None, opened: now, used: now };
        session.command("null").await?;
        Ok(session)
    }

    pub(super) const fn opened(&self) -> Instant {
        self.opened
    }

    /// Time of the last reply.
    pub(super) const fn used(&self) -> Instant {
        self.used
    }

    pub(super) async fn command(&mut self, command: &str) -> Result<Reply, SessionError> {
        // The server treats a repeated serial within one second as a replay.
        self.serial = self.serial.wrapping_add(1);
        let message = wire::seal(&self.key, &self.request(command))?;
        if message.len() > MAX_REQUEST {
            return Err(SessionError::TooLong { length: message.len() });
        }
        self.frames.send(Bytes::from(message)).await.map_err(|source| SessionError::Io { source })?;
        let frame = match self.frames.next().await {
            Some(Ok(frame)) => frame,
            Some(Err(source)) => return Err(SessionError::Io { source }),
            None => return Err(SessionError::Closed),
        };
        self.used = Instant::now();
        self.reply(&wire::open(&self.key, &frame)?)
    }

    fn request(&self, command: &str) -> Table {
        let now = u64::try_from(self.clock.now().seconds()).unwrap_or(0);
        let mut control = Table::default()
            .with("_ser", u64::from(self.serial))
            .with("_tim", now)
            .with("_exp", now.saturating_add(REQUEST_LIFETIME_SECS));
        if let Some(nonce) = self.nonce {
            control = control.with("_nonce", u64::from(nonce));
        }
        Table::default().with("_ctrl", control).with("_data", Table::default().with("type", command))
    }

    fn reply(&mut self, message: &Table) -> Result<Reply, SessionError> {
        let control = message.table("_ctrl").ok_or(SessionError::Field { field: "_ctrl" })?;
        if control.number("_ser") != Some(self.serial) {
            return Err(SessionError::Field { field: "_ser" });
        }
        if control.bytes("_rpl") != Some(b"1") {
            return Err(SessionError::Field { field: "_rpl" });
        }
        let nonce = control.number("_nonce").ok_or(SessionError::Field { field: "_nonce" })?;
        if *self.nonce.get_or_insert(nonce) != nonce {
            return Err(SessionError::Field { field: "_nonce" });
        }
        let data = message.table("_data").ok_or(SessionError::Field { field: "_data" })?;
        let error = data.text("err");
        let result = match (data.number("result"), &error) {
            (Some(result), _) => result,
            // BIND before 9.11 sends no result code.
            (None, None) => 0,
            (None, Some(_)) => u32::MAX,
        };
        Ok(Reply { result, error, text: data.text("text") })
    }
}
