//! The DNS client and the authoritative server.
//!
//! Invariants: no network input can cause a panic, and a response never mixes two versions of a zone. hickory-proto
//! handles the wire format, except on the hot paths (see `wire`).

pub mod authority;
pub mod client;
mod cursor;
#[cfg(feature = "testing")]
pub mod fake_server;
pub mod server;
pub mod tsig;
pub(crate) mod update;
pub mod wire;
pub mod xfr;
pub mod zone;

#[cfg(feature = "fuzzing")]
#[doc(hidden)]
pub use self::update::fuzz as fuzz_update;
