//! Messages handled by central, which owns the business rules, quotas and all writes.
//!
//! Invariants:
//! - Message values are already syntactically valid.
//! - A reply reflects the database after the change, and is sent only once the change is durable.

#[doc(hidden)]
pub mod audit;
pub mod blacklists;
pub mod changes;
#[doc(hidden)]
pub mod delegations;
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

use crate::actors::tables::tables;
#[doc(hidden)]
pub use crate::compat::messages::*;
use crate::transport::Service;

/// Marker type that addresses the central service.
#[derive(Debug, Clone, Copy)]
pub struct Central;

impl Service for Central {
    const NAME: &'static str = "central";
}

tables! {
    audit,
    blacklists,
    changes,
    delegations,
    dnssec,
    floating_ips,
    imports,
    inbox,
    ixfr,
    leases,
    lookups,
    outbox,
    pools,
    propagation,
    quotas,
    recordsets,
    refresh,
    reports,
    services,
    shares,
    sink,
    static_tokens,
    status,
    tasks,
    tlds,
    transfers,
    tsig_keys,
    updates,
    work,
    zones,
}
