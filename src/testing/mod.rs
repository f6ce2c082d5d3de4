//! Test harness: a whole deployment in one process, with fake name servers.
//!
//! A [`SharedWorld`] runs in real time and listens on loopback, so that any HTTP or DNS client can use it. A test can
//! [make requests fail](World::intercept_route), [list them](World::requests) and [slow a name server](FakeServer::lag).
//!
//! ```
//! use ordain::testing::{Failure, SharedWorld, Spec};
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> Result<(), Failure> {
//! let world = SharedWorld::start(Spec::all_in_one()).await?;
//! world.api().create_zone("example.org.").await?;
//! println!("zones at {}/v2/zones, DNS at {}", world.api_url(), world.dns_addr());
//! # Ok(())
//! # }
//! ```
//!
//! By default a [`World`] has no sockets, and its clock is paused:
//!
//! ```
//! use std::time::Duration;
//! use ordain::testing::{Spec, World, run};
//!
//! run(async {
//!     let world = World::start(Spec::all_in_one().nameservers(2)).await?;
//!     let zone = world.api().create_zone("example.org.").await?;
//!     world.zone_becomes(&zone.id, "ACTIVE").await?;
//!
//!     world.nameserver(1).behave(ordain::testing::ServerBehaviour::Silent);
//!     world.api().create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
//!     world.advance(Duration::from_secs(600)).await;
//!     assert_eq!(world.api().zone(&zone.id).await?.status, "ERROR");
//!     Ok(())
//! });
//! ```
//!
//! The services, the transport (with the wire codec), the database (SQLite) and all timeouts are real. Sockets, name
//! servers and the clock are simulated. Time advances only when all tasks are idle, so an hour passes in seconds.
//!
//! A test that takes a [`Wire`] runs unchanged in process or against a real broker. In a [`Spec::held`] world, changes
//! stay PENDING until the test reports their outcome, and the wall clock is paused on every transport:
//!
//! ```
//! use ordain::testing::{Failure, Outcome, Spec, Wire, World};
//!
//! fn zone_is_pending_until_propagated(wire: &Wire) -> Result<(), Failure> {
//!     wire.run(async {
//!         let world = World::start(Spec::held().over(wire)).await?;
//!         let zone = world.api().create_zone("example.org.").await?;
//!         assert_eq!(zone.status, "PENDING");
//!         world.report(&zone.id, Outcome::Propagated, Vec::new()).await?;
//!         assert_eq!(world.api().zone(&zone.id).await?.status, "ACTIVE");
//!         Ok(())
//!     })
//! }
//!
//! let broker = std::env::var("BROKER").ok(); // such as amqp://guest:guest@127.0.0.1:5672/%2f
//! for wire in [Some("typed"), Some("codec"), broker.as_deref()].into_iter().flatten() {
//!     zone_is_pending_until_propagated(&wire.parse()?)?;
//! }
//! # Ok::<(), Failure>(())
//! ```
//!
//! Worlds share no state with each other and, apart from an optional broker, depend on nothing outside the process.

// First, because rustdoc lists the methods of `World` in the order of their modules.
pub(crate) mod world;

pub(crate) mod client;
mod cluster;
mod conformance;
mod controls;
mod error;
mod foreign_zones;
mod held;
mod host;
mod idle;
pub(crate) mod liveness;
mod lookups;
mod masters;
pub(crate) mod net;
mod queries;
mod real_time;
mod requests;
pub(crate) mod resolver;
mod shared;
mod spec;
mod waits;
mod wire;

pub use actix_web::http::Method;
pub use hickory_proto::op::ResponseCode;
pub use hickory_proto::rr::RecordType;
pub use ordain_domain::dns::name::Name;
pub use ordain_domain::time::Timestamp;
pub use ordain_domain::zone::publishing::Publishing;
pub use ordain_domain::zone::status::{Outcome, Status};

pub use self::client::{ApiClient, ApiError, RecordsetView, ZoneView};
pub use self::conformance::conforms;
pub use self::error::WorldError;
pub use self::masters::FakeMaster;
pub use self::requests::Intercept;
pub use self::resolver::FakeResolver;
pub use self::shared::{SharedClient, SharedWorld};
pub use self::spec::Spec;
pub use self::wire::{NotABroker, Wire};
pub use self::world::World;
pub use crate::deployment::ServiceName;
pub use crate::dns::fake_server::{FakeServer, ReceivedQuery, ServerBehaviour};
pub use crate::http::Reply;
pub use crate::http::intercept::ReceivedRequest;

/// The error type of tests that use a [`World`]. [`ApiError::of`] finds the API's refusal in it.
pub type Failure = Box<dyn std::error::Error>;

/// Runs a test on the current thread with a paused clock.
///
/// # Panics
/// If the test returns an error.
#[track_caller]
#[expect(clippy::panic, reason = "a panic fails the test")]
pub fn run(test: impl Future<Output = Result<(), Failure>>) {
    if let Err(failure) = crate::transport::run_paused(test) {
        panic!("{failure}");
    }
}
