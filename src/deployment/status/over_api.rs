//! Makes the status from the API's responses, for `ordain status --url`.

use std::collections::BTreeSet;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::service::problems::causes;
use ordain_domain::service::problems::check::Level;
use ordain_domain::service::problems::finding::ShownFinding;
use serde::Deserialize;
use serde_json::Value;

use super::report::{Backup, Details, Server, Status, Zone};

#[derive(Deserialize)]
struct Findings {
    findings: Vec<Entry>,
    last_backup: Option<Backup>,
}

#[derive(Deserialize)]
struct Entry {
    check: String,
    level: Level,
    problem: String,
    fix: String,
}

#[derive(Deserialize)]
struct Propagation {
    pools: Vec<Pool>,
    error_count: u64,
    error_zones: Vec<Zone>,
}

#[derive(Deserialize)]
struct Pool {
    name: String,
    nameservers: Vec<Lag>,
    not_watched: Vec<String>,
}

#[derive(Deserialize)]
struct Lag {
    host: String,
    port: u16,
    zones_behind: u64,
    lag_seconds: u64,
    error: Option<String>,
}

impl Status {
    /// The status by the bodies of `/v2/status/findings` and `/v2/status/propagation`.
    ///
    /// # Errors
    /// If a body lacks a field.
    #[doc(hidden)]
    pub fn from_api(findings: Value, propagation: Value) -> serde_json::Result<Self> {
        let Findings { findings, last_backup } = serde_json::from_value(findings)?;
        let Propagation { pools, error_count, error_zones } = serde_json::from_value(propagation)?;
        let not_watched = pools.iter().flat_map(|pool| &pool.not_watched).cloned().collect();
        let mut nameservers = Vec::new();
        for pool in pools {
            for Lag { host, port, zones_behind, lag_seconds, error } in pool.nameservers {
                let address = HostPort::new(host, port).to_string();
                nameservers.push(Server {
                    pool: pool.name.clone(),
                    address,
                    zones_behind,
                    lag_seconds,
                    error,
                });
            }
        }
        let shown = findings.into_iter().map(|Entry { check, level, problem, fix }| ShownFinding {
            check,
            level,
            problem,
            fix,
        });
        let details = Details {
            services: None,
            nameservers,
            not_watched,
            empty_pools: BTreeSet::new(),
            built_in: Vec::new(),
            error_count,
            error_zones,
            last_backup,
            backup_remark: "",
        };
        Ok(Self::new(shown.collect(), Some(details)))
    }

    /// The status of a deployment whose API does not answer, or fails with this type of error.
    #[doc(hidden)]
    #[must_use]
    pub fn from_api_failure(kind: &str, problem: String) -> Self {
        Self::of(vec![causes::failed_request(kind, problem)], None)
    }
}
