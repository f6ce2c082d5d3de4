//! Messages for zones that move in with their keys, and for the check of what name servers serve.
//!
//! Private keys travel only towards central, in [`Choices`].

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dnssec::Role;
use ordain_domain::dnssec::move_in::Choices;
use ordain_domain::dnssec::served::{Discrepancy, Expected};
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::Nameserver;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::zone::task::Task;
use serde::{Deserialize, Serialize};

use super::Central;
use super::dnssec::{DnssecStatus, Observation};
use crate::actors::central::api::imports::StartImport;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "get_signing"          GetSigning         => Signing,       repeatable;
    "change_signing"       ChangeSigning      => Signing,       once, key = zone_id;
    "confirm_key_loss"     ConfirmKeyLoss     => Open<Signing>, once, key = zone_id;
    "start_signed_import"  StartSignedImport  => Task,          once;
    "find_dnssec_checks"   FindDnssecChecks   => Vec<DueCheck>, repeatable;
    "report_dnssec_checks" ReportDnssecChecks => Vec<ZoneId>,   repeatable;
    "repair_signatures"    RepairSignatures   => Vec<ZoneId>,   repeatable;
}

/// Returns the DNSSEC state of a zone.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetSigning(pub(crate) ZoneId);

/// Changes the DNSSEC state of a zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ChangeSigning {
    pub(crate) zone_id: ZoneId,
    pub(crate) request: Request,
}

/// Publishes a zone although that replaces DNSSEC keys which only its name servers have.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ConfirmKeyLoss {
    pub(crate) zone_id: ZoneId,
}

/// A [`super::dnssec::Command`] that can carry keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    Configure { enabled: bool, choices: Choices },
    RollOver(Option<Role>),
    Confirm,
}

/// The whole DNSSEC state of a zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Signing {
    pub(crate) status: DnssecStatus,
    /// The data of another signer's DNSKEY records.
    pub(crate) extra: Vec<String>,
    /// The parent may have a DS record that needs the zone's signatures.
    pub(crate) may_have_ds: bool,
    /// Why no rollover is planned, if the owner can change that.
    pub(crate) pause: Option<String>,
    /// What an owner must correct in the zone's hosted parent.
    pub(crate) warnings: Vec<String>,
}

/// Starts an import whose zone is signed from its first version on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StartSignedImport {
    pub(crate) import: StartImport,
    pub(crate) choices: Choices,
}

/// Returns the signed zones in these shards that need a check or a step. Only services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindDnssecChecks {
    pub(crate) leases: Vec<ShardLease>,
    pub(crate) limit: u32,
}

/// A zone that is due, and what to ask in DNS.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct DueCheck {
    pub(crate) id: ZoneId,
    /// Identifies the wait that the questions are for.
    pub(crate) revision: u64,
    /// What the name servers of the zone, or of its hosted parent, must answer.
    pub(crate) served: Option<(Expected, Vec<Nameserver>)>,
    /// The zone's name, and the resolvers that find its parent's servers.
    pub(crate) parent: Option<(Name, Vec<HostPort>)>,
}

/// Takes the due steps, and replies with the zones to publish. Only services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReportDnssecChecks {
    /// Their fencing tokens are checked in each transaction that writes.
    pub(crate) leases: Vec<ShardLease>,
    pub(crate) zones: Vec<Checked>,
}

/// The answers to a [`DueCheck`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Checked {
    pub(crate) id: ZoneId,
    pub(crate) revision: u64,
    /// The zone that was asked for, and the servers that did not answer as expected.
    pub(crate) served: Option<(Name, Vec<(HostPort, Discrepancy)>)>,
    pub(crate) parent: Option<Observation>,
}

/// Records the faults that the audit found in signed zones, and has those zones transferred again. Returns the zones that
/// had not changed since they were read. Only services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RepairSignatures {
    pub(crate) leases: Vec<ShardLease>,
    pub(crate) zones: Vec<FaultyZone>,
}

/// A version of a zone that fails validation on some name servers.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FaultyZone {
    pub(crate) id: ZoneId,
    pub(crate) serial: Serial,
    pub(crate) faults: Vec<(HostPort, Discrepancy)>,
}
