//! Messages handled by central, which owns the business rules and quotas, and makes the writes of all services.
//!
//! Each file has one table of messages, and the folders group the files by subject. The folders are private, so
//! `admin/tlds.rs` is imported as `api::tlds`.
//!
//! Invariants:
//! - Message values are already syntactically valid.
//! - A reply reflects the database after the change, and is sent only once the change is durable.

mod admin;
mod credentials;
pub(crate) mod details;
mod managed_records;
mod operations;
mod ownership;
mod records;
mod signed_zones;
mod token_gate;
mod workers;
mod zone;
mod zone_files;

pub(crate) use self::admin::survey;
#[doc(hidden)]
pub use self::admin::{blacklists, pools, quotas, reports, tlds};
pub(crate) use self::credentials::{creators, tokens, update_keys};
#[doc(hidden)]
pub use self::credentials::{static_tokens, tsig_keys};
pub(crate) use self::managed_records::{aliases, neutron_ptrs};
#[doc(hidden)]
pub use self::managed_records::{floating_ips, sink};
pub(crate) use self::operations::{alarms, deposits};
#[doc(hidden)]
pub use self::operations::{deployment, inbox, leases, outbox, services};
#[doc(hidden)]
pub use self::ownership::{shares, transfers};
pub(crate) use self::records::{activity, file_changes, powerdns};
#[doc(hidden)]
pub use self::records::{changes, lookups, recordsets, updates};
#[doc(hidden)]
pub use self::signed_zones::dnssec;
pub(crate) use self::signed_zones::signing;
pub(crate) use self::workers::refresh;
#[doc(hidden)]
pub use self::workers::{audit, ixfr, lists, propagation, status, work};
pub use self::zone::zones;
pub(crate) use self::zone::{apex, deleted_zones, make_primary, parent, warnings, zone_status};
#[doc(hidden)]
pub use self::zone_files::{imports, tasks};
use crate::actors::tables::tables;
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
    activity,
    alarms,
    aliases,
    apex,
    audit,
    blacklists,
    changes,
    creators,
    deleted_zones,
    deployment,
    deposits,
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
    make_primary,
    neutron_ptrs,
    outbox,
    parent,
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
    zone_status,
    zones,
}
