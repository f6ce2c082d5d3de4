//! Ordain: DNS as a service, API-compatible with OpenStack Designate.
//!
//! The services are actors. Their messages travel in process or over AMQP, by configuration alone.
//!
//! # Supported names
//!
//! | To | Use |
//! |---|---|
//! | test against a whole deployment in one process | [`testing`] (feature `testing`) |
//! | test against a single service | [`transport::Fake`] and [`transport::Chaos`], with [`actors::central::api::Central`] |
//! | run services inside your program | [`deployment`] and [`config`] |
//! | add a name server driver | [`actors::worker::backends`] |
//! | turn other notifications into records | [`actors::sink`] |
//!
//! The other modules hold the types in the signatures of these. Structs may gain fields, and enums variants.
//!
//! What this documentation does not show can change in any release: the crates `ordain-*`, the module `internal`, and
//! the services' messages other than [`GetZone`](actors::central::api::zones::GetZone).
#![forbid(unsafe_code)]

pub mod actors;
pub mod deployment;
mod dns;
mod http;
#[doc(hidden)]
pub mod internal;
mod supported;
#[cfg(feature = "testing")]
pub mod testing;
pub mod transport;

pub use self::supported::{clock, config, domain, remote, store};
