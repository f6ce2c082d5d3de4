//! The status of a deployment, as one screen of text and as JSON.

use std::collections::BTreeSet;
use std::fmt;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::service::instances::status::Health;
use ordain_domain::service::instances::verdict::HostService;
use ordain_domain::service::problems::alarm::LastBackup;
use ordain_domain::service::problems::causes;
use ordain_domain::service::problems::check::Level;
use ordain_domain::service::problems::finding::{Finding, ShownFinding};
use ordain_domain::service::problems::own_host::DnsState;
use serde::{Deserialize, Serialize};

use crate::actors::central::api::propagation::PropagationOverview;

/// The zones in ERROR that the text names.
const MAX_ZONES: usize = 5;

/// How well a deployment is, and why.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Status {
    status: Level,
    /// The gravest first.
    problems: Vec<String>,
    findings: Vec<ShownFinding>,
    /// `None` over the API, and if this host's process has no name server.
    #[serde(skip_serializing_if = "Option::is_none")]
    dns: Option<DnsState>,
    /// `None` if the database was not read.
    #[serde(flatten)]
    details: Option<Details>,
}

/// What the database says beside the problems.
#[derive(Debug, Serialize)]
pub(super) struct Details {
    /// `None` over the API.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) services: Option<Vec<HostService>>,
    pub(super) nameservers: Vec<Server>,
    /// The addresses that a pool has only under `also_notifies`.
    pub(super) not_watched: BTreeSet<String>,
    /// The names of the pools without a zone. Empty over the API.
    #[serde(skip)]
    pub(super) empty_pools: BTreeSet<String>,
    /// The addresses of the built-in name servers. Empty over the API.
    #[serde(skip)]
    pub(super) built_in: Vec<HostPort>,
    pub(super) error_count: u64,
    pub(super) error_zones: Vec<Zone>,
    pub(super) last_backup: Option<Backup>,
    /// What this host's configuration says of backups that are not recorded. Empty over the API.
    #[serde(skip)]
    pub(super) backup_remark: &'static str,
}

#[derive(Debug, Serialize)]
pub(super) struct Server {
    pub(super) pool: String,
    pub(super) address: String,
    pub(super) zones_behind: u64,
    pub(super) lag_seconds: u64,
    pub(super) error: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Zone {
    name: String,
    reason: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Backup {
    at: String,
    place: String,
}

impl Status {
    /// The status of a deployment that could not be examined.
    #[must_use]
    pub fn unknown(reason: String) -> Self {
        Self {
            status: Level::Unknown,
            problems: vec![reason],
            findings: Vec::new(),
            dns: None,
            details: None,
        }
    }

    /// 0 for fine, 1 for a warning, 2 for critical and 3 for unknown.
    #[must_use]
    pub const fn exit_code(&self) -> u8 {
        self.status as u8
    }

    /// `details` is `None` if the database was not read.
    pub(super) fn of(findings: Vec<Finding>, details: Option<Details>) -> Self {
        let level = details.is_none().then(|| causes::level_without_database(&findings));
        let known = Self::new(findings.into_iter().map(ShownFinding::from).collect(), details);
        Self { status: level.unwrap_or(known.status), ..known }
    }

    pub(super) fn new(findings: Vec<ShownFinding>, details: Option<Details>) -> Self {
        Self {
            status: findings.iter().map(|one| one.level).max().unwrap_or(Level::Ok),
            problems: findings.iter().map(|one| one.problem.clone()).collect(),
            findings,
            dns: None,
            details,
        }
    }

    pub(super) fn with_dns(self, dns: Option<DnsState>) -> Self {
        Self { dns, ..self }
    }
}

impl Details {
    pub(super) fn new(
        services: Vec<HostService>,
        overview: PropagationOverview,
        not_watched: BTreeSet<String>,
        empty_pools: BTreeSet<String>,
        backup: Option<LastBackup>,
    ) -> Self {
        let mut nameservers = Vec::new();
        for pool in overview.pools {
            nameservers.extend(pool.nameservers.into_iter().map(|server| Server {
                pool: pool.name.clone(),
                address: server.at.to_string(),
                zones_behind: server.zones_behind,
                lag_seconds: server.lag_seconds,
                error: server.error,
            }));
        }
        let zones = overview.error_zones.into_iter();
        Self {
            services: Some(services),
            nameservers,
            not_watched,
            empty_pools,
            built_in: Vec::new(),
            error_count: overview.error_count,
            error_zones: zones.map(|one| Zone { name: one.name.to_string(), reason: one.reason }).collect(),
            last_backup: backup.map(|last| Backup { at: last.at.to_text(), place: last.place }),
            backup_remark: "",
        }
    }

    fn lines(&self) -> Vec<String> {
        let (mut lines, mut is_checked) = (Vec::new(), true);
        if let Some(services) = &self.services {
            lines.push(String::from("Services, by their heartbeats"));
            for on_host in services.chunk_by(|one, next| one.host == next.host) {
                let states: Vec<_> =
                    on_host.iter().map(|one| format!("{} {}", one.service, one.status)).collect();
                lines.extend(on_host.first().map(|one| format!("  {}: {}", one.host, states.join(", "))));
            }
            is_checked = services.iter().any(|one| one.service == "worker" && one.is(Health::Up));
        }
        lines.push(String::from("Name servers"));
        for server in &self.nameservers {
            let state = match &server.error {
                Some(error) => error.as_str(),
                None if !is_checked => "not checked",
                // A probe asks a server for some of its pool's zones.
                None if self.empty_pools.contains(&server.pool) => "not checked until the pool has a zone",
                None => "no problem",
            };
            let lag = match server.zones_behind {
                0 => String::new(),
                zones => format!("; zones behind: {zones}, for {} s", server.lag_seconds),
            };
            lines.push(format!("  {} (pool {}): {state}{lag}", server.address, server.pool));
        }
        for address in &self.not_watched {
            lines.push(format!("  {address}: not watched for ACTIVE; an outside secondary, which is listed above if it does not follow"));
        }
        lines.push(format!("Zones in ERROR: {}", self.error_count));
        lines.extend(
            self.error_zones.iter().take(MAX_ZONES).map(|one| format!("  {}: {}", one.name, one.reason)),
        );
        lines.push(match &self.last_backup {
            Some(Backup { at, place }) => format!("Last backup: {at}, {place}"),
            None => format!("Last backup: none recorded{}", self.backup_remark),
        });
        lines
    }
}

impl fmt::Display for Status {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let summary = match self.problems.as_slice() {
            [] => String::from("no problems"),
            [only] => only.clone(),
            [first, others @ ..] => format!("{first} (and {} more below)", others.len()),
        };
        let mut lines = vec![format!("{}: {summary}", self.status.as_str())];
        if self.details.is_some() || !self.findings.is_empty() {
            lines.extend([String::new(), format!("Findings: {}", self.findings.len())]);
        }
        for one in &self.findings {
            lines.extend([format!("  {}: {}", one.check, one.problem), format!("    fix: {}", one.fix)]);
        }
        lines.extend(self.dns.map(|dns| format!("DNS on this host: {dns}")));
        lines.extend(self.details.iter().flat_map(Details::lines));
        for line in lines {
            // A reason can quote another server. Nagios takes what follows a bar for performance data.
            writeln!(f, "{}", line.replace(|c: char| c.is_control() || c == '|', " "))?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn server_of_a_pool_without_zones_is_not_checked() {
        let server = |pool: &str| Server {
            pool: pool.to_owned(),
            address: String::from("192.0.2.1:53"),
            zones_behind: 0,
            lag_seconds: 0,
            error: None,
        };
        let details = Details {
            services: None,
            nameservers: vec![server("empty"), server("used")],
            not_watched: BTreeSet::new(),
            empty_pools: BTreeSet::from([String::from("empty")]),
            built_in: Vec::new(),
            error_count: 0,
            error_zones: Vec::new(),
            last_backup: None,
            backup_remark: "",
        };
        let text = details.lines().join("\n");
        assert!(text.contains("(pool empty): not checked until the pool has a zone"), "{text}");
        assert!(text.contains("(pool used): no problem"), "{text}");
    }
}
