//! Pools: the name servers that serve a set of zones, and the targets that zones are pushed to.
//!
//! Invariants: a pool update preserves the ids of unchanged rows; every change increments `version`, so stale
//! definitions can be detected.

pub mod catalog;
pub mod definition;
pub mod designate;
pub mod joining;
pub mod ns_addresses;
pub mod options;
pub mod outside;
pub mod ownership;
pub mod push;
pub mod scheduler;
pub mod survey;
pub mod threshold;
pub mod visibility;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::dns::host_port::HostPort;
use super::dns::name::Name;
use super::ids::{AlsoNotifyId, NameserverId, NsRecordId, PoolId, ProjectId, TargetId, TsigKeyId};
use super::time::Timestamp;

/// The default port of NSD's control protocol.
pub const NSD_CONTROL_PORT: u16 = 8952;
/// Of an NS record.
pub const MAX_PRIORITY: u16 = 10_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pool {
    pub id: PoolId,
    /// The project it was created for. Informational only.
    pub project_id: Option<ProjectId>,
    /// The unique pool name.
    pub name: String,
    pub description: Option<String>,
    /// Attributes for the pool scheduler.
    pub attributes: BTreeMap<String, String>,
    /// The NS set of every primary zone, by priority; the first is the SOA's MNAME.
    pub ns_records: Vec<NsRecord>,
    /// The servers polled for their SOA serial to confirm propagation.
    pub nameservers: Vec<Nameserver>,
    /// The servers that zones are pushed to.
    pub targets: Vec<Target>,
    /// Additional NOTIFY recipients.
    pub also_notifies: Vec<AlsoNotify>,
    /// Incremented on every change to the pool or its parts.
    pub version: u64,
    pub created_at: Timestamp,
    pub updated_at: Option<Timestamp>,
}

/// One NS record of a pool's zones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct NsRecord {
    pub id: NsRecordId,
    pub hostname: Name,
    /// 1 to 10000; lower comes first.
    pub priority: u16,
}

/// A server polled for its SOA serial.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Nameserver {
    pub id: NameserverId,
    pub at: HostPort,
    /// The TSIG key that signs SOA queries.
    pub tsigkey_id: Option<TsigKeyId>,
}

/// One server that zones are pushed to.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Target {
    pub id: TargetId,
    /// The driver name, such as `bind9`, `native` or `fake`.
    pub driver: String,
    pub description: Option<String>,
    /// The mdns addresses that the server transfers zones from.
    pub masters: Vec<HostPort>,
    /// Driver options. `host` and `port` are the NOTIFY destination.
    pub options: BTreeMap<String, String>,
    /// The TSIG key that signs NOTIFY messages.
    pub tsigkey_id: Option<TsigKeyId>,
}

/// An additional NOTIFY recipient.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AlsoNotify {
    pub id: AlsoNotifyId,
    pub at: HostPort,
}

impl Pool {
    /// The addresses that get NOTIFY but are not polled, so that no change waits for them.
    pub fn not_watched(&self) -> Vec<String> {
        let notified = self.also_notifies.iter().map(|other| &other.at);
        let unpolled = notified.filter(|at| self.nameservers.iter().all(|server| server.at != **at));
        unpolled.map(ToString::to_string).collect()
    }

    /// The target's server, if that is another Ordain which the pool polls. A deletion need not wait for it, because the
    /// workers' probes repeat the deletion.
    pub fn joined_server(&self, target: &Target) -> Option<&Nameserver> {
        let is_ordain =
            target.driver == "designate" && target.flag(super::dnssec::served::TARGET_OPTION) == Some(true);
        self.nameservers.iter().find(|server| is_ordain && server.at == target.notify_at())
    }

    pub fn has_native_target(&self) -> bool {
        self.targets.iter().any(|target| target.driver == "native")
    }

    /// True if a target is not built in, and so keeps zones of its own.
    pub fn has_secondaries(&self) -> bool {
        self.targets.iter().any(|target| target.driver != "native")
    }

    /// The hosts that the pool names as servers of its zones, and that may therefore transfer them.
    pub fn transferring_hosts(&self) -> Vec<String> {
        let mut hosts = Vec::from_iter(self.nameservers.iter().map(|server| server.at.host.clone()));
        hosts.extend(self.also_notifies.iter().map(|server| server.at.host.clone()));
        for target in self.targets.iter().filter(|target| target.is_transferring()) {
            hosts.extend(target.options.get("host").cloned());
            if target.is_own_server() {
                hosts.push(target.notify_at().host);
                hosts.extend(target.options.get("rndc_host").cloned());
            }
        }
        hosts
    }

    /// The hosts of the pool's name servers and of its mdns instances, which often trust Ordain's addresses.
    pub fn own_hosts(&self) -> Vec<String> {
        let mut hosts = Vec::from_iter(self.nameservers.iter().map(|server| server.at.host.clone()));
        for target in &self.targets {
            hosts.extend(target.masters.iter().map(|master| master.host.clone()));
            hosts.extend(target.is_own_server().then(|| target.notify_at().host));
        }
        hosts
    }

    /// A new pool without servers, which belongs to no project.
    pub const fn empty(id: PoolId, name: String, now: Timestamp) -> Self {
        Self {
            id,
            project_id: None,
            name,
            description: None,
            attributes: BTreeMap::new(),
            ns_records: Vec::new(),
            nameservers: Vec::new(),
            targets: Vec::new(),
            also_notifies: Vec::new(),
            version: 1,
            created_at: now,
            updated_at: None,
        }
    }

    /// Returns the NS records sorted by priority, then by name.
    #[must_use]
    pub fn ns_in_order(&self) -> Vec<&NsRecord> {
        let mut records: Vec<_> = self.ns_records.iter().collect();
        records.sort_by_key(|r| (r.priority, r.hostname.key()));
        records
    }
}

impl Target {
    /// Returns the NOTIFY destination from the `host` and `port` options, by default 127.0.0.1:53.
    #[must_use]
    pub fn notify_at(&self) -> HostPort {
        let host = self.options.get("host").map_or("127.0.0.1", String::as_str);
        let port = self.options.get("port").and_then(|p| p.parse().ok());
        // Designate's nsd4 targets use `port` for the control connection.
        let port = port.filter(|port| self.driver != "nsd4" || *port != NSD_CONTROL_PORT);
        HostPort::new(host, port.unwrap_or(HostPort::DNS))
    }

    /// True if the target's server gets its zones by transfers from mdns.
    pub fn is_transferring(&self) -> bool {
        !["native", "fake"].contains(&self.driver.as_str())
    }

    /// True for a server that normally transfers from the address at which it gets NOTIFY, unlike a hosted service.
    pub(crate) fn is_own_server(&self) -> bool {
        ["bind9", "catalog", "nsd4", "pdns4"].contains(&self.driver.as_str())
    }

    /// True for a hosted service, whose addresses no pool can know.
    pub fn has_unknown_sources(&self) -> bool {
        self.is_transferring() && !self.is_own_server()
    }

    /// The value of an option that is true or false.
    pub fn flag(&self, name: &str) -> Option<bool> {
        boolean(self.options.get(name)?)
    }
}

/// Accepts the usual spellings, since options are stored as the pool file wrote them.
pub fn boolean(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "1" | "true" | "yes" | "on" | "t" | "y" => Some(true),
        "0" | "false" | "no" | "off" | "f" | "n" => Some(false),
        _ => None,
    }
}
