//! The DNS side of the house: asking other servers, and being one.
//!
//! Invariants: nothing that arrives from the network can panic; what is answered from memory is one published version
//! of a zone, never a mixture of two. The wire format is hickory-proto's, except on the paths that have to be fast (see
//! `wire`).

pub mod authority;
pub mod client;
#[cfg(feature = "testing")]
pub mod fake_server;
pub mod server;
pub mod tsig;
pub mod wire;
pub mod xfr;
pub mod zone;

// Module paths of release 0.1.0.
#[doc(hidden)]
pub use self::{
    authority as answer,
    authority::{lookup, unavailable as missing, zone_table as catalog},
    xfr as transfer,
    xfr::{axfr_cache as packed, ixfr as difference},
};
