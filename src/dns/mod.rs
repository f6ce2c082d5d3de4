//! The DNS client and the authoritative server.
//!
//! Invariants: no network input can cause a panic, and a response never mixes two versions of a zone. hickory-proto
//! handles the wire format, except on the hot paths (see `wire`).

pub(crate) mod authority;
pub(crate) mod client;
mod cursor;
pub(crate) mod fake_server;
pub(crate) mod server;
pub(crate) mod tsig;
pub(crate) mod update;
pub(crate) mod wire;
pub(crate) mod xfr;
pub(crate) mod zone;

#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub use self::update::fuzz as fuzz_update;
