//! Messages about failing name servers and about backups.

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{TsigKeyId, ZoneId};
use ordain_domain::pool::Nameserver;
use ordain_domain::service::problems::alarm::{Failure, LastBackup};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "find_server_probes" FindServerProbes => Open<Vec<ServerProbe>>, repeatable;
    "report_server"      ReportServer     => (), repeatable;
    "find_outside_servers" FindOutsideServers => Open<Vec<OutsideServer>>, repeatable;
    "find_notify_keys"   FindNotifyKeys   => Open<Vec<Option<TsigKeyId>>>, repeatable;
    "get_last_backup"    GetLastBackup    => Open<Option<LastBackup>>, repeatable;
}

/// Returns the name servers of all pools, with zones to query them for. Only services may send it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindServerProbes;

/// An item of the reply to [`FindServerProbes`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ServerProbe {
    pub(crate) server: Nameserver,
    /// A few zones of its pool, and for each whether it is ACTIVE.
    pub(crate) zones: Vec<(Name, bool)>,
    /// A failure is recorded, so a success must be reported.
    pub(crate) has_failed: bool,
    /// Some of the zones that have become ACTIVE without this server, with their serials.
    #[serde(default)]
    pub(crate) unconfirmed: Vec<(ZoneId, Name, Serial)>,
    /// Some of the zones whose deletion has ended without this server.
    #[serde(default)]
    pub(crate) deleted: Vec<(ZoneId, Name, Serial)>,
}

/// Returns the servers in the pools' `also_notifies`. Only services may send it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindOutsideServers;

/// An item of the reply to [`FindOutsideServers`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct OutsideServer {
    pub(crate) at: HostPort,
    /// The zones of its pools that were published last, with their serials.
    pub(crate) zones: Vec<(ZoneId, Name, Serial)>,
}

/// Returns the keys with which an outside secondary may expect a zone's NOTIFY, the likeliest first. `None` stands for
/// no key. Only services may send it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindNotifyKeys(pub(crate) ZoneId);

/// Reports the result of a probe. Only services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ReportServer {
    pub(crate) server: Nameserver,
    /// `None` if the server serves a zone.
    pub(crate) failure: Option<Failure>,
}

/// Returns the newest backup that has been recorded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct GetLastBackup;
