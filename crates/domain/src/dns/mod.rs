//! DNS data: names, record types, record data, serials and zone files.

pub mod host_port;
pub mod hostname;
pub mod idna;
pub mod name;
pub mod name_pattern;
pub mod rdata;
pub mod record_type;
pub mod serial;
pub mod soa;
pub mod tsig_key;
pub mod ttl;
pub mod zonefile;
