//! Messages handled by central, which owns the business rules, quotas and all writes.
//!
//! Invariants:
//! - Message values are already syntactically valid.
//! - A reply reflects the database after the change, and is sent only once the change is durable.

pub(crate) mod alarms;
pub(crate) mod aliases;
pub(crate) mod apex;
pub(crate) mod audit;
pub mod blacklists;
pub mod changes;
pub(crate) mod creators;
pub(crate) mod deleted_zones;
pub(crate) mod deployment;
pub(crate) mod details;
pub mod dnssec;
pub(crate) mod file_changes;
pub mod floating_ips;
pub mod imports;
pub mod inbox;
pub mod ixfr;
pub mod leases;
pub(crate) mod lists;
pub mod lookups;
pub(crate) mod neutron_ptrs;
pub mod outbox;
pub mod pools;
pub(crate) mod powerdns;
pub mod propagation;
pub mod quotas;
pub mod recordsets;
pub(crate) mod refresh;
pub mod reports;
pub mod services;
pub mod shares;
pub(crate) mod signing;
pub mod sink;
pub mod static_tokens;
pub mod status;
pub(crate) mod survey;
pub mod tasks;
pub mod tlds;
mod token_gate;
pub(crate) mod tokens;
pub mod transfers;
pub mod tsig_keys;
pub(crate) mod update_keys;
pub mod updates;
pub(crate) mod warnings;
pub mod work;
pub mod zones;

use crate::actors::tables::tables;
#[doc(hidden)]
pub use crate::compat::messages::*;
use crate::transport::{Cx, Fault, Service};

/// Marker type that addresses the central service.
#[derive(Debug, Clone, Copy)]
pub struct Central;

impl Service for Central {
    const NAME: &'static str = "central";

    fn admit(cx: &Cx, message: &str) -> Result<(), Fault> {
        token_gate::admit(cx, message)
    }
}

tables! {
    alarms,
    aliases,
    apex,
    audit,
    blacklists,
    changes,
    creators,
    deleted_zones,
    deployment,
    details,
    dnssec,
    file_changes,
    floating_ips,
    imports,
    inbox,
    ixfr,
    leases,
    lists,
    lookups,
    neutron_ptrs,
    outbox,
    pools,
    powerdns,
    propagation,
    quotas,
    recordsets,
    refresh,
    reports,
    services,
    shares,
    signing,
    sink,
    static_tokens,
    status,
    survey,
    tasks,
    tlds,
    tokens,
    transfers,
    tsig_keys,
    update_keys,
    updates,
    warnings,
    work,
    zones,
}
