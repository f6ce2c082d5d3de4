//! Native client for BIND's control channel, equivalent to the `rndc` program. Idle connections are reused.
//!
//! Invariants:
//! - A client opens at most four connections.
//! - The command timeout includes the wait for a connection.
//! - The key file is reread for each new connection, so key rotation needs no restart.

mod auth;
#[cfg(test)]
pub(crate) mod fake_channel;
#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub(crate) mod fuzzing;
mod key_file;
mod session;
pub(crate) mod syntax;
mod wire;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use ordain_runtime::clock::Clock;
use parking_lot::Mutex;
use thiserror::Error;
use tokio::sync::Semaphore;
use tokio::time::timeout;

pub use self::auth::Key;
pub(crate) use self::key_file::KeyFileError;
pub use self::key_file::{included_files, key_from_text, key_statements};
use self::session::Session;
pub(crate) use self::session::{Reply, SessionError};

/// Per client. `named` runs control commands serially anyway.
const MAX_CONNECTIONS: usize = 4;
/// Limit on the files read for one configuration, counting includes.
const MAX_FILES: usize = 8;
const MAX_CONNECTION_IDLE: Duration = Duration::from_secs(10);
const MAX_CONNECTION_AGE: Duration = Duration::from_secs(45);

/// Why a command received no valid reply.
#[derive(Debug, Error)]
pub(crate) enum RndcError {
    #[error("cannot read {}: {source}", path.display())]
    ReadKey { path: PathBuf, source: std::io::Error },
    #[error("{}: {source}", path.display())]
    KeyFile { path: PathBuf, source: KeyFileError },
    #[error("no reply within {} ms", limit.as_millis())]
    TimedOut { limit: Duration },
    /// The connection or the protocol exchange failed.
    #[error(transparent)]
    Session(#[from] SessionError),
}

#[derive(Debug, Clone)]
pub(crate) enum KeySource {
    /// Set inline in the target's options.
    Given(Arc<Key>),
    /// Read from an `rndc.key` or `rndc.conf` file.
    File(PathBuf),
}

#[derive(Debug, Clone)]
pub(crate) struct RndcConfig {
    /// Name or address of the server.
    pub host: String,
    pub port: u16,
    pub key: KeySource,
    /// Timeout per command, including connection setup.
    pub timeout: Duration,
}

#[derive(Debug)]
pub(crate) struct RndcClient {
    config: RndcConfig,
    clock: Clock,
    permits: Semaphore,
    idle: Mutex<Vec<Session>>,
}

impl RndcClient {
    #[must_use]
    pub(crate) fn new(config: RndcConfig, clock: Clock) -> Self {
        Self { config, clock, permits: Semaphore::new(MAX_CONNECTIONS), idle: Mutex::new(Vec::new()) }
    }

    /// Runs a command, which must be idempotent: it is sent again if a reused connection turns out to be dead.
    ///
    /// # Errors
    /// If no valid reply arrives. A command that the server rejects is reported in the [`Reply`].
    pub(crate) async fn command(&self, command: &str) -> Result<Reply, RndcError> {
        let limit = self.config.timeout;
        match timeout(limit, self.execute(command)).await {
            Ok(outcome) => outcome,
            Err(_) => Err(RndcError::TimedOut { limit }),
        }
    }

    async fn execute(&self, command: &str) -> Result<Reply, RndcError> {
        let _permit = self.permits.acquire().await.map_err(|_| SessionError::Closed)?;
        if let Some(mut session) = self.take_idle() {
            match session.command(command).await {
                Ok(reply) => return Ok(self.release(session, reply)),
                Err(SessionError::Closed | SessionError::Io { .. }) => {}
                Err(error) => return Err(error.into()),
            }
        }
        let key = self.key().await?;
        let mut session = Session::open(&self.config.host, self.config.port, key, self.clock).await?;
        let reply = session.command(command).await?;
        Ok(self.release(session, reply))
    }

    fn take_idle(&self) -> Option<Session> {
        let mut idle = self.idle.lock();
        idle.retain(|session| {
            session.used().elapsed() < MAX_CONNECTION_IDLE && session.opened().elapsed() < MAX_CONNECTION_AGE
        });
        idle.pop()
    }

    fn release(&self, session: Session, reply: Reply) -> Reply {
        self.idle.lock().push(session);
        reply
    }

    async fn key(&self) -> Result<Arc<Key>, RndcError> {
        match &self.config.key {
            KeySource::Given(key) => Ok(Arc::clone(key)),
            KeySource::File(path) => read_key(path, &self.config.host).await.map(Arc::new),
        }
    }
}

/// Reads the key for the server `host` from an `rndc.key` or `rndc.conf` file.
pub(crate) async fn read_key(path: &Path, host: &str) -> Result<Key, RndcError> {
    let text = read_with_includes(path).await?;
    key_from_text(&text, host).map_err(|source| RndcError::KeyFile { path: path.to_owned(), source })
}

/// Concatenates a file and its includes. Relative paths are resolved against the including file's directory.
async fn read_with_includes(path: &Path) -> Result<String, RndcError> {
    let mut text = String::new();
    let mut paths = vec![path.to_path_buf()];
    for at in 0..MAX_FILES {
        let Some(file) = paths.get(at).cloned() else { break };
        let part = tokio::fs::read_to_string(&file)
            .await
            .map_err(|source| RndcError::ReadKey { path: file.clone(), source })?;
        let folder = file.parent().unwrap_or(Path::new(""));
        paths.extend(included_files(&part).into_iter().map(|name| folder.join(name)));
        text.push_str(&part);
        text.push('\n');
    }
    Ok(text)
}

#[cfg(test)]
mod tests;
