//! The status of a deployment, as one screen of text and as JSON.

use std::fmt;

use serde::Serialize;

use crate::actors::central::api::propagation::PropagationOverview;
use crate::domain::service::alarm::LastBackup;
use crate::domain::service::finding::Finding;
use crate::domain::service::status::Health;
use crate::domain::service::verdict::{self, HostService, Level};

/// A server that is behind for a shorter time is still taking up a change.
const MAX_LAG_SECONDS: u64 = 300;
/// The zones in ERROR that the text names.
const MAX_ZONES: usize = 5;

/// What the database says.
pub(super) struct Facts {
    pub(super) services: Vec<HostService>,
    pub(super) overview: PropagationOverview,
    pub(super) findings: Vec<Finding>,
    pub(super) last_backup: Option<LastBackup>,
}

/// How well a deployment is, and why.
#[derive(Debug, Serialize)]
#[non_exhaustive]
pub struct Status {
    status: Level,
    /// The gravest first.
    problems: Vec<String>,
    /// `None` if the status is unknown.
    #[serde(flatten)]
    details: Option<Details>,
}

#[derive(Debug, Serialize)]
struct Details {
    services: Vec<HostService>,
    nameservers: Vec<Server>,
    error_count: u64,
    error_zones: Vec<Zone>,
    findings: Vec<Finding>,
    last_backup: Option<Backup>,
}

#[derive(Debug, Serialize)]
struct Server {
    pool: String,
    address: String,
    zones_behind: u64,
    lag_seconds: u64,
    error: Option<String>,
}

#[derive(Debug, Serialize)]
struct Zone {
    name: String,
    reason: String,
}

#[derive(Debug, Serialize)]
struct Backup {
    at: String,
    place: String,
}

impl Status {
    /// The status of a deployment that could not be examined.
    #[must_use]
    pub fn unknown(reason: String) -> Self {
        Self { status: Level::Unknown, problems: vec![reason], details: None }
    }

    /// 0 for fine, 1 for a warning, 2 for critical and 3 for unknown.
    #[must_use]
    pub const fn exit_code(&self) -> u8 {
        self.status as u8
    }

    pub(super) fn of(facts: Facts) -> Self {
        let Facts { services, overview, findings, last_backup } = facts;
        let mut problems = verdict::service_problems(&services);
        problems.extend(findings.iter().map(|one| (Level::of(one), one.problem.clone())));
        let mut nameservers = Vec::new();
        for pool in overview.pools {
            for server in pool.nameservers {
                if server.lag_seconds > MAX_LAG_SECONDS {
                    let problem = format!("the name server {} is {} s behind", server.at, server.lag_seconds);
                    problems.push((Level::Warning, problem));
                }
                nameservers.push(Server {
                    pool: pool.name.clone(),
                    address: server.at.to_string(),
                    zones_behind: server.zones_behind,
                    lag_seconds: server.lag_seconds,
                    error: server.error,
                });
            }
        }
        if overview.error_count > 0 {
            problems.push((Level::Warning, format!("zones in ERROR: {}", overview.error_count)));
        }
        problems.sort_by_key(|(level, _)| std::cmp::Reverse(*level));
        let error_zones = overview.error_zones.into_iter();
        let details = Details {
            services,
            nameservers,
            error_count: overview.error_count,
            error_zones: error_zones
                .map(|one| Zone { name: one.name.to_string(), reason: one.reason })
                .collect(),
            findings,
            last_backup: last_backup.map(|last| Backup { at: last.at.to_text(), place: last.place }),
        };
        Self {
            status: problems.first().map_or(Level::Ok, |(level, _)| *level),
            problems: problems.into_iter().map(|(_, problem)| problem).collect(),
            details: Some(details),
        }
    }
}

impl Details {
    fn lines(&self) -> Vec<String> {
        let mut lines = vec![String::new(), String::from("Services")];
        for on_host in self.services.chunk_by(|one, next| one.host == next.host) {
            let states: Vec<_> =
                on_host.iter().map(|one| format!("{} {}", one.service, one.status)).collect();
            lines.extend(on_host.first().map(|one| format!("  {}: {}", one.host, states.join(", "))));
        }
        lines.push(String::from("Name servers"));
        let is_checked = self.services.iter().any(|one| one.service == "worker" && one.is(Health::Up));
        for server in &self.nameservers {
            let state =
                server.error.as_deref().unwrap_or(if is_checked { "no problem" } else { "not checked" });
            let lag = match server.zones_behind {
                0 => String::new(),
                zones => format!("; zones behind: {zones}, for {} s", server.lag_seconds),
            };
            lines.push(format!("  {} (pool {}): {state}{lag}", server.address, server.pool));
        }
        lines.push(format!("Zones in ERROR: {}", self.error_count));
        lines.extend(
            self.error_zones.iter().take(MAX_ZONES).map(|one| format!("  {}: {}", one.name, one.reason)),
        );
        lines.push(format!("Findings: {}", self.findings.len()));
        for one in &self.findings {
            lines.extend([format!("  {}: {}", one.check, one.problem), format!("    fix: {}", one.fix)]);
        }
        lines.push(match &self.last_backup {
            Some(Backup { at, place }) => format!("Last backup: {at}, {place}"),
            None => String::from("Last backup: none recorded"),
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
        let details = self.details.as_ref().map(Details::lines).unwrap_or_default();
        for line in [format!("{}: {summary}", self.status.as_str())].into_iter().chain(details) {
            // A reason can quote another server. Nagios takes what follows a bar for performance data.
            writeln!(f, "{}", line.replace(|c: char| c.is_control() || c == '|', " "))?;
        }
        Ok(())
    }
}
