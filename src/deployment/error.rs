//! Start-up errors.
//!
//! Invariant: a message does not repeat its source, so the error chain reads as one sentence.

use std::io;
use std::net::SocketAddr;

use ordain_config::files::policy_file::PolicyFileError;
use ordain_config::files::pool_file::PoolFileError;
use ordain_domain::auth::policy::PolicyError;
use ordain_net::http::TrustError;
use ordain_store::StoreError;
use thiserror::Error;

use crate::actors::central::pools::apply::PoolUpdateError;
use crate::dns::server::BindError;
use crate::transport::amqp::AmqpError;
use crate::transport::{Fault, NoSystem};

/// Why a deployment failed to start.
#[derive(Debug, Error)]
pub enum StartError {
    /// A data directory cannot be created or opened.
    #[error("cannot use the directory {path}")]
    DataFolder {
        /// Name or path of the resource.
        path: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A database operation failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The fencing token counter cannot be opened.
    #[error(transparent)]
    Coordinator(#[from] coordinator::CounterError),
    /// The local Raft node cannot be opened.
    #[error(transparent)]
    Cluster(#[from] coordinator::cluster::OpenError),
    /// The cluster listen address cannot be bound.
    #[error("the coordinator cannot listen on {address}")]
    ClusterListen {
        /// The configured listen address or addresses.
        address: SocketAddr,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The cluster's TLS certificates cannot be loaded.
    #[error("failed to load the cluster certificates")]
    ClusterSecurity {
        /// The cause.
        source: io::Error,
    },
    /// Another process holds a cluster lock, or this process lost it repeatedly.
    #[error("failed to acquire or keep cluster lock {lock}: {reason}")]
    Occupied {
        /// Name or path of the resource.
        lock: coordinator::LockName,
        /// The cause.
        reason: String,
    },
    /// A policy file or directory cannot be read.
    #[error("cannot read the policy file {path}")]
    PolicyFile {
        /// Name or path of the resource.
        path: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A policy file is malformed.
    #[error("policy file {path}")]
    PolicyFileForm {
        /// Name or path of the resource.
        path: String,
        /// The validation error.
        source: PolicyFileError,
    },
    /// A policy rule is invalid.
    #[error("policy: {at}")]
    Policy {
        /// File and line of the rule.
        at: String,
        /// The validation error.
        source: PolicyError,
    },
    /// The TLS trust settings for Keystone cannot be loaded.
    #[error(transparent)]
    Trust(#[from] TrustError),
    /// The pool file cannot be read.
    #[error("cannot read the pool file {path}")]
    PoolFile {
        /// Name or path of the resource.
        path: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The pool file is invalid.
    #[error(transparent)]
    PoolFileForm(#[from] PoolFileError),
    /// The pool file cannot be applied.
    #[error(transparent)]
    Pools(#[from] PoolUpdateError),
    /// A DNS listen address cannot be bound.
    #[error(transparent)]
    Dns(#[from] BindError),
    /// An API listen address cannot be bound.
    #[error("the API cannot listen on {addresses}")]
    Api {
        /// The configured listen address or addresses.
        addresses: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// A health check listen address cannot be bound.
    #[error("/healthcheck cannot listen on {addresses}")]
    Health {
        /// The configured listen address or addresses.
        addresses: String,
        /// The underlying I/O error.
        source: io::Error,
    },
    /// The AMQP transport cannot be started.
    #[error("broker: {0}")]
    Broker(#[from] AmqpError),
    /// A service cannot be mounted on the transport.
    #[error("{service} failed to start: {fault}")]
    Service {
        /// Name or path of the resource.
        service: &'static str,
        /// The cause.
        fault: Fault,
    },
    /// The site relies on a default of an earlier release, without which zones would go offline.
    #[error("the database was not upgraded, because zones would go offline:\n  {}", messages.join("\n  "))]
    FormerDefaults {
        /// What would stop working, with the line of configuration to add.
        messages: Vec<String>,
    },
    /// The start-up task panicked or was cancelled.
    #[error("start-up was interrupted: {reason}")]
    Interrupted {
        /// The task's join error.
        reason: String,
    },
    /// The deployment was started outside an actix system.
    #[error(transparent)]
    NoSystem(#[from] NoSystem),
}

impl StartError {
    /// Returns true if a retry may succeed: the database is unavailable or rejects the login, another process holds
    /// a lock, or the coordinator's disk is read-only. A process that waits can answer DNS meanwhile.
    #[must_use]
    pub fn may_pass(&self) -> bool {
        match self {
            // Fenced by a newer lock holder; the lock can be acquired again.
            Self::Store(StoreError::Fenced { .. })
            | Self::Pools(PoolUpdateError::Store(StoreError::Fenced { .. }))
            | Self::Occupied { .. } => true,
            Self::Store(error) | Self::Pools(PoolUpdateError::Store(error)) => error.may_pass(),
            Self::Coordinator(error) => matches!(error, coordinator::CounterError::InUse { .. }),
            Self::DataFolder { source, .. } => {
                matches!(source.kind(), io::ErrorKind::ResourceBusy | io::ErrorKind::ReadOnlyFilesystem)
            }
            _ => false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn error_chain_has_no_repeated_messages() {
        let denied = || io::Error::from(io::ErrorKind::PermissionDenied);
        let address = SocketAddr::from(([127, 0, 0, 1], 53));
        let errors = [
            StartError::from(StoreError::Unavailable { reason: "no disk".into() }),
            StartError::from(coordinator::CounterError::InUse { path: "tokens".into() }),
            StartError::from(BindError { address, protocol: "UDP", source: denied() }),
            StartError::PoolFile { path: "pools.yaml".into(), source: denied() },
        ];
        for error in errors {
            let text = format!("{:#}", anyhow::Error::from(error));
            let mut parts: Vec<&str> = text.split(": ").collect();
            let all = parts.len();
            parts.sort_unstable();
            parts.dedup();
            assert_eq!(parts.len(), all, "{text}");
        }
    }
}
