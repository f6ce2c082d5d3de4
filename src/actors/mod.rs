//! The six services, which run as actors: `api`, [`central`], `mdns`, `producer`, [`sink`] and [`worker`].
//!
//! Paths are below `src/`. `docs/internals/tour.md` follows one request through the services.
//!
//! # How a service becomes an actor
//!
//! A service is a plain struct, such as `CentralService`. The only type that implements actix's `Actor` is
//! [`Host`](crate::transport::Host), in `transport/host.rs`, and `deployment/services/mounts.rs` starts one `Host` for
//! each service. The `Host` adds what all services need: a bounded mailbox, a limit on concurrent handlers, the order of
//! messages with equal keys, and a restart after a failure. Handlers take `&self` and run concurrently, because the
//! state that must stay consistent is in the database.
//!
//! # How a message is declared
//!
//! A message is a struct, a row in an `rpcs!` table of its service's `api` module, and a handler:
//!
//! ```text
//! // actors/central/api/zone/zones.rs, beside the struct: the name on the wire, the message and its reply
//! rpcs! { Central;
//!     "create_zone" CreateZone => Zone, once;
//! }
//!
//! // actors/central/zones/handlers.rs
//! impl Handle<CreateZone> for CentralService { … }
//! ```
//!
//! A row without a handler does not compile. `transport/table.rs` explains the options, such as `once`.
//!
//! # The files for a new message
//!
//! 1. Add the struct and its row to the table of its subject. Wrap the reply in `Open`, so that it can gain fields later.
//!    Such a table starts with `@visibility pub(crate),`, as in `actors/central/api/zone/apex.rs`.
//! 2. If the table is new, declare its file in the folder's `mod.rs`. In the service's `api/mod.rs`, re-export it and name
//!    it in `tables!`.
//! 3. Write the handler beside those of the same subject, such as in `actors/central/zones/apex_ns.rs`.
//! 4. Run the tests with `ORDAIN_BLESS=1`, which records the layout in the repository's `tests/golden/wire_shapes.txt`.
//!
//! A rolling upgrade spans one release, whose processes refuse the new message. What stays only for them, such as a
//! fallback or the handler of a replaced message, names that release in its comment. The next release deletes it.
//!
//! # Where the transport is chosen
//!
//! A caller sends messages through a [`ServiceRef`](crate::transport::ServiceRef), and does not know where the service
//! runs. `deployment/connect.rs` reads `[transport] kind`, and picks [`InProcess`](crate::transport::InProcess) or, for
//! RabbitMQ, [`Amqp`](crate::transport::Amqp).
//!
//! # Where Raft is used
//!
//! Producers divide the zones among themselves, and hold their leases, through the coordinator. That is the crate in the
//! repository's `raft/` folder, and `deployment/cluster/` starts its node. Zones and records never pass through Raft.
//!
//! Invariants: a service depends on another only through its `api` module.

pub(crate) mod api;
pub mod central;
pub(crate) mod heartbeat;
pub(crate) mod lifecycle;
pub(crate) mod master_guard;
pub(crate) mod mdns;
pub(crate) mod producer;
pub(crate) mod reconcile;
pub mod sink;
mod tables;
pub(crate) mod unconfirmed;
pub mod worker;

/// Visits every message type of every service.
#[doc(hidden)]
pub fn describe_messages<V: crate::transport::Visit>(visit: &mut V) {
    api::api::describe_all(visit);
    central::api::describe_all(visit);
    mdns::api::describe_all(visit);
    producer::api::describe_all(visit);
    sink::api::describe_all(visit);
    worker::api::describe_all(visit);
}
