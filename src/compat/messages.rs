//! The released subsets of central's message tables. They are frozen, because another table would add a bound.

use crate::actors::central::api::{
    blacklists, changes, dnssec, floating_ips, imports, inbox, ixfr, leases, lookups, outbox, pools,
    propagation, quotas, recordsets, reports, services, shares, static_tokens, status, tasks, tlds,
    transfers, tsig_keys, updates, zones,
};
use crate::transport::{Routes, Visit};

/// Generates `Handlers`, `routes` and `describe` for the tables of release 0.1.0.
macro_rules! tables {
    ($first:ident $($table:ident)+) => {
        /// Implemented by types that handle the messages of these tables.
        pub trait Handlers: $first::Handlers $(+ $table::Handlers)+ {}

        impl<H: $first::Handlers $(+ $table::Handlers)+> Handlers for H {}

        /// Returns the routes of these tables, for mounting on a transport.
        #[must_use]
        pub fn routes<H: Handlers>() -> Routes<H> {
            $first::routes()$(.and($table::routes()))+
        }

        /// Visits the message types of these tables.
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

/// Returns the routes of six tables that [`routes`] lacks.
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
