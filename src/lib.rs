//! Ordain: DNS as a service, API-compatible with OpenStack Designate.
//!
//! The services are actors. Their messages travel in process or over AMQP, by configuration alone.
//!
//! # Supported API
//!
//! | To | Use |
//! |---|---|
//! | test against a whole deployment in one process | [`testing`] (feature `testing`) |
//! | run services inside your program | [`deployment`], [`config`] |
//! | call a service, or define your own | [`transport`] and the messages in the `api` module of each of the [`actors`] |
//! | add a name server driver | [`actors::worker::backends::Backend`] |
//! | turn other notifications into records | [`actors::sink::Handler`] |
//! | add a database engine | [`store::Driver`] |
//! | replace the message transport | [`transport::Transport`] |
//! | replace the lock manager | [`coordinator::Coordinator`] |
//!
//! [`domain`] and [`clock`] hold the types that these use. Items hidden from this documentation are internal. Code
//! written against them in any release keeps compiling, but new code should avoid them.
#![forbid(unsafe_code)]

pub mod actors;
pub mod clock;
pub mod config;
pub mod deployment;
#[doc(hidden)]
pub mod dns;
pub mod domain;
#[doc(hidden)]
pub mod health;
#[doc(hidden)]
pub mod http;
#[doc(hidden)]
pub mod migration;
#[doc(hidden)]
pub mod remote;
pub mod store;
mod sync;
#[doc(hidden)]
pub mod telemetry;
#[cfg(feature = "testing")]
pub mod testing;
mod tls;
pub mod transport;
