//! Messages handled by central, which owns the business rules, quotas and all writes.
//!
//! Invariants:
//! - Message values are already syntactically valid.
//! - A reply reflects the database after the change, and is sent only once the change is durable.

#[doc(hidden)]
pub mod audit;
pub mod blacklists;
pub mod changes;
pub mod dnssec;
pub mod floating_ips;
pub mod imports;
pub mod inbox;
pub mod ixfr;
pub mod leases;
pub mod lookups;
pub mod outbox;
pub mod pools;
pub mod propagation;
pub mod quotas;
pub mod recordsets;
#[doc(hidden)]
pub mod refresh;
pub mod reports;
pub mod services;
pub mod shares;
pub mod sink;
pub mod static_tokens;
pub mod status;
pub mod tasks;
pub mod tlds;
pub mod transfers;
pub mod tsig_keys;
pub mod updates;
pub mod work;
pub mod zones;

use crate::transport::{Routes, Service, Visit};

/// Marker type that addresses the central service.
#[derive(Debug, Clone, Copy)]
pub struct Central;

impl Service for Central {
    const NAME: &'static str = "central";
}

/// Generates `Handlers`, `routes` and `describe` from one list of message modules. [`work`] is mounted separately,
/// because adding it would add supertraits to the released `Handlers`.
macro_rules! tables {
    ($first:ident $($table:ident)+) => {
        /// Implemented by types that handle all of central's messages.
        pub trait Handlers: $first::Handlers $(+ $table::Handlers)+ {}

        impl<H: $first::Handlers $(+ $table::Handlers)+> Handlers for H {}

        /// Returns the routes of all messages, for mounting on a transport.
        #[must_use]
        pub fn routes<H: Handlers>() -> Routes<H> {
            $first::routes()$(.and($table::routes()))+
        }

        /// Visits every message type.
        pub fn describe<V: Visit>(visit: &mut V) {
            $first::describe(visit);
            $($table::describe(visit);)+
        }
    };
}

tables! {
    zones
    recordsets
    status
    services
    inbox
    leases
    outbox
    static_tokens
    blacklists
    tlds
    tsig_keys
    quotas
    shares
    transfers
    pools
    tasks
    reports
    floating_ips
    changes
}

/// Returns the routes that were added after the release. They are separate from [`routes`] because they would add
/// supertraits to the released `Handlers`.
#[must_use]
pub fn added_routes<H>() -> Routes<H>
where
    H: dnssec::Handlers
        + imports::Handlers
        + ixfr::Handlers
        + lookups::Handlers
        + propagation::Handlers
        + updates::Handlers,
{
    dnssec::routes()
        .and(imports::routes())
        .and(ixfr::routes())
        .and(lookups::routes())
        .and(propagation::routes())
        .and(updates::routes())
}
