//! Broker errors and the faults that report them to callers.
//!
//! Invariants: messages never contain credentials. A fault is `maybe_done` if and only if the message may have been
//! sent.

use std::io;

use ordain_domain::service::problems::fault_kinds;

use crate::transport::fault::Fault;

/// The transport could not be set up.
#[derive(Debug, thiserror::Error)]
pub enum AmqpError {
    /// A TLS certificate or key file could not be read.
    #[error("cannot read {path}")]
    File {
        /// The file's path.
        path: String,
        /// The I/O error.
        source: io::Error,
    },
}

/// No broker is connected. Nothing was sent.
pub(super) fn away() -> Fault {
    Fault::unavailable(Fault::BROKER_AWAY, "not connected to a broker")
}

/// The broker is blocking publishers because of a memory or disk alarm. Nothing was sent.
pub(super) fn blocked(reason: &str) -> Fault {
    Fault::unavailable(fault_kinds::BROKER_BLOCKED, format!("the broker is blocking publishers: {reason}"))
}

/// The connection failed while the request was in flight.
pub(super) fn lost() -> Fault {
    Fault::unavailable(fault_kinds::CONNECTION_LOST, "the connection to the broker was lost").and_maybe_done()
}

/// An instance was lost with a message that it may have started and that must not run twice.
pub(super) fn interrupted() -> Fault {
    Fault::unavailable("instance_lost", "the instance was lost before it replied").and_maybe_done()
}

/// The service has no instances left. The message may have been delivered, or may still be queued.
pub(super) fn no_instances() -> Fault {
    Fault::unavailable("instance_lost", "the service has no running instances").and_maybe_done()
}
