//! Domain types and rules: names, record data, zones, serials and policy.
//!
//! Invariants: no clock, no I/O and no randomness except for new ids, keys and signatures; no imports from higher layers.

pub mod auth;
pub mod dns;
pub mod dnssec;
pub mod ids;
pub mod page;
pub mod pool;
pub mod rng;
pub mod service;
pub mod sink;
pub mod tenancy;
pub mod time;
pub(crate) mod url;
pub mod violation;
pub mod zone;

// Module paths of release 0.1.0.
#[doc(hidden)]
pub use self::{
    auth::{access_rule, credentials, identity, policy, static_token},
    dns::{
        host_port, hostname, idna as international, name, rdata, record_type, serial, soa, tsig_key, ttl,
        zonefile,
    },
    pool::{scheduler, threshold as consensus},
    rng as chance,
    service::{shard, shard_lease, status as service_status, tick},
    tenancy::{blacklist, blacklist_entry, ownership_transfer as transfer, quota, share, tld},
    zone::{
        changeset, delta, floating_ip, generation, history, recordset, recordset_rules,
        status as zone_status, task,
    },
};
