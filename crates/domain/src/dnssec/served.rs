//! What name servers must show of a signed zone, and what it means if they do not.

use serde::{Deserialize, Serialize};

use super::key::Key;
use super::lifecycle::Lifecycle;
use crate::dns::host_port::HostPort;
use crate::dns::name::Name;
use crate::dns::serial::Serial;
use crate::pool::{Pool, Target};
use crate::time::Timestamp;

/// The option of a pool target that says whether its servers can serve signed zones.
pub(crate) const TARGET_OPTION: &str = "dnssec";

/// What every name server of a zone must answer. Records are given by their data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Expected {
    pub zone: Name,
    /// The first serial with these keys.
    pub serial: Serial,
    /// The DNSKEY set, sorted. If it is empty, signatures are not checked.
    pub dnskeys: Vec<Vec<u8>>,
    /// The keys that sign the DNSKEY set.
    pub key_signers: Vec<Vec<u8>>,
    /// The keys that sign the SOA record.
    pub data_signers: Vec<Vec<u8>>,
    /// A child zone and its DS set, sorted.
    pub delegation: Option<(Name, Vec<Vec<u8>>)>,
    /// The time at which the signatures must be valid.
    pub now: Timestamp,
}

impl Expected {
    pub fn new(zone: Name, serial: Serial, lifecycle: Option<&Lifecycle>, now: Timestamp) -> Self {
        let signers = || lifecycle.into_iter().flat_map(Lifecycle::signing_keys);
        let key_signers = signers().filter(|key| key.role.signs_keys()).map(Key::dnskey).collect();
        let data_signers = signers().filter(|key| key.role.signs_data()).map(Key::dnskey).collect();
        let mut dnskeys = lifecycle.map(Lifecycle::dnskeys).unwrap_or_default();
        dnskeys.sort_unstable();
        Self { zone, serial, dnskeys, key_signers, data_signers, delegation: None, now }
    }
}

/// How a server's answers differ from what is [`Expected`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename = "Finding")]
pub enum Discrepancy {
    Silent,
    /// It is not authoritative for the zone, or fails.
    NotServed,
    Behind,
    Unsigned,
    OtherKeys,
    BadSignature,
    /// A signature has expired or is not valid yet.
    Untimely,
    OtherDs,
}

impl Discrepancy {
    /// The discrepancies that pass with time.
    pub const PASSING: [Self; 3] = [Self::Silent, Self::NotServed, Self::Behind];

    /// True if validators would reject this server's answers.
    pub fn is_fault(self) -> bool {
        !Self::PASSING.contains(&self)
    }

    const fn cause(self) -> &'static str {
        match self {
            Self::Silent => "does not answer; it may be down, or large answers may not get through",
            Self::NotServed => "does not serve the zone",
            Self::Behind => "does not have the current keys yet",
            Self::Unsigned => {
                "answers without signatures; its DNSSEC support is probably off (for PowerDNS, set \
                 gsqlite3-dnssec=yes or the same for its back end)"
            }
            Self::OtherKeys => "answers with other keys; it may sign the zone itself, or have an old copy",
            Self::BadSignature => "answers with a signature that does not verify; it may alter the records",
            Self::Untimely => {
                "answers with a signature that has expired or is not valid yet; check the clocks"
            }
            Self::OtherDs => "answers with other DS records than the zone has",
        }
    }
}

/// The name server that holds up a zone's next step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Obstacle {
    /// The zone itself, or its hosted parent.
    pub zone: Name,
    pub server: HostPort,
    #[serde(rename = "finding")]
    pub discrepancy: Discrepancy,
}

impl Obstacle {
    /// Chooses the discrepancy to report: the first fault, or else the first discrepancy of any kind.
    ///
    /// `known` is the obstacle of the previous check. If it is a fault and there is no new one, it is kept for as long
    /// as its server has any discrepancy. A server that is silent or behind has not shown that its fault is corrected.
    pub fn of(zone: &Name, discrepancies: &[(HostPort, Discrepancy)], known: Option<Self>) -> Option<Self> {
        let new = |(server, discrepancy): &(HostPort, Discrepancy)| Self {
            zone: zone.clone(),
            server: server.clone(),
            discrepancy: *discrepancy,
        };
        let stands = |known: &Self| {
            known.discrepancy.is_fault()
                && known.zone == *zone
                && discrepancies.iter().any(|(at, _)| *at == known.server)
        };
        let fault = discrepancies.iter().find(|(_, discrepancy)| discrepancy.is_fault()).map(new);
        fault.or_else(|| known.filter(stands)).or_else(|| discrepancies.first().map(new))
    }

    /// A sentence for the zone's owner, without the full stop.
    pub fn describe(&self) -> String {
        format!("The name server {} of {} {}", self.server, self.zone, self.discrepancy.cause())
    }
}

/// A target of the pool that cannot serve signed zones. Designate cannot store their records.
pub(crate) fn unsigned_target(pool: &Pool) -> Option<&Target> {
    pool.targets.iter().find(|target| !target.flag(TARGET_OPTION).unwrap_or(target.driver != "designate"))
}

/// Why a signed zone cannot be in this pool.
pub fn pool_refusal(pool: &Pool) -> Option<String> {
    let driver = &unsigned_target(pool)?.driver;
    Some(format!(
        "The pool {} cannot serve signed zones, because of its target of the type {driver}; if that target can, \
         the operator gives it the option {TARGET_OPTION}: true",
        pool.name
    ))
}
