//! The module paths of release 0.1.0, by the module that re-exports them.

pub(crate) mod root {
    pub use crate::config::load as config_load;
}

pub(crate) mod central {
    pub use crate::actors::central::pools::recheck;
}

pub(crate) mod dns {
    pub use crate::dns::{
        authority as answer,
        authority::{lookup, unavailable as missing, zone_table as catalog},
        xfr as transfer,
        xfr::{axfr_cache as packed, ixfr as difference},
    };
}

pub(crate) mod domain {
    pub use crate::domain::{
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
}

pub(crate) mod remote {
    pub use crate::remote::policy as referee;
}
