//! Decides what `ordain status` and `ordain doctor` say about the host on which they run.
//!
//! The heartbeats in the database show a stop only after a minute, and nothing while the database is unreachable.
//!
//! Invariant: a remedy advises a restart only if this host answers no DNS anyway.

use std::fmt;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

use crate::service::problems::alarm::MIN_VALIDITY;
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::service::problems::local_copy;
use crate::service::problems::setup::on_host;
use crate::time::Timestamp;

/// The state of a process's name server.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct DnsState {
    /// False while it is starting, or answers only with SERVFAIL.
    pub answers: bool,
    /// The seconds since it has last read the changes in its database or, on an edge, since a master last confirmed a zone.
    pub data_age_seconds: Option<u64>,
    /// Unset unless it has a complete local copy of the zones.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub local_copy: Option<CopyState>,
}

/// The state of a name server's local copy.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
pub struct CopyState {
    /// The seconds since it last had every change of the database.
    pub age_seconds: u64,
    /// When the first signature of a primary zone expires, in seconds since 1970.
    pub first_signature_expiry: Option<i64>,
    /// True from a read that has met damage until the copy is rebuilt.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_damaged: bool,
}

impl DnsState {
    /// The state of a name server of which nothing else is known.
    pub const fn answering(answers: bool) -> Self {
        Self { answers, data_age_seconds: None, local_copy: None }
    }

    fn first_signature_expiry(self) -> Option<Timestamp> {
        let seconds = self.local_copy?.first_signature_expiry?;
        Some(Timestamp::from_micros(seconds.saturating_mul(1_000_000)))
    }
}

impl fmt::Display for DnsState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (self.answers, self.data_age_seconds) {
            (true, Some(age)) => write!(f, "answers, with data that is {age} s old"),
            (true, None) => write!(f, "answers"),
            (false, Some(age)) => write!(f, "gives only SERVFAIL; its data is {age} s old"),
            (false, None) => write!(f, "no answers"),
        }?;
        if let Some(copy) = self.local_copy {
            write!(f, "; its local copy is {} s old", copy.age_seconds)?;
        }
        if let Some(at) = self.first_signature_expiry() {
            write!(f, "; the first signature expires at {}", at.to_text())?;
        }
        Ok(())
    }
}

/// The problem of a host without its database, whose signatures have expired or soon will.
pub fn expiry_finding(host: &str, dns: DnsState, now: Timestamp) -> Option<Finding> {
    let at = dns.first_signature_expiry().filter(|at| *at < now.plus(MIN_VALIDITY))?;
    if at <= now {
        let problem = format!("signatures on {host} have expired, the first at {}", at.to_text());
        let fix = "bring the database back, and Ordain renews them; until then resolvers reject those zones";
        return Some(Finding::new(Check::Signatures, problem, fix));
    }
    let problem =
        format!("nothing renews the signatures on {host}, and the first is valid until {}", at.to_text());
    Some(Finding::new(
        Check::Signatures,
        problem,
        "bring the database back before then, or resolvers reject signed zones",
    ))
}

/// The problem of a host with a damaged copy, which no heartbeat can store while the database is down.
pub fn damage_finding(host: &str, dns: DnsState) -> Option<Finding> {
    dns.local_copy?.is_damaged.then(|| on_host(local_copy::damage_finding(), host))
}

/// What is known of the process that the configuration describes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ProcessState {
    /// It answers its health check, or nothing speaks against it.
    Running,
    Stopped,
    /// Its health check fails in this way. It may hang, or may have failed to start.
    Silent(String),
    /// It runs, but its name server does not answer at this address, which the pool lists and the host has.
    NotListening(String),
}

/// The problem of this host, if it has one. `dns` is `None` if the process has no name server.
pub fn finding(host: &str, process: &ProcessState, dns: Option<DnsState>) -> Option<Finding> {
    const RESTART: &str = "start or restart it (`systemctl restart ordain`, or its own unit); if that fails, `journalctl -p warning` and \
                           `ordain doctor` show the cause, such as a wrong [health] listen";
    let state = match process {
        ProcessState::Running => {
            let problem =
                format!("{host} answers no DNS queries: its name server is starting, or holds back");
            let fix = "wait for the start to end, or remove the cause that another finding names";
            return dns.is_some_and(|dns| !dns.answers).then(|| Finding::new(Check::Dns, problem, fix));
        }
        ProcessState::NotListening(at) => {
            let problem = format!("{host} answers no DNS queries at {at}, its address in the pool");
            return Some(Finding::new(
                Check::Dns,
                problem,
                "correct [mdns] listen or the pool file, and restart it",
            ));
        }
        ProcessState::Stopped => format!("Ordain is not running on {host}"),
        ProcessState::Silent(error) => {
            format!("the process on {host} does not answer its health check {error}")
        }
    };
    Some(match dns {
        None => Finding::new(Check::Instance, state, RESTART),
        Some(dns) if dns.answers => Finding::new(
            Check::Instance,
            format!("{state}, although something answers at [mdns] listen"),
            "correct [health] listen, or stop the program that has taken the DNS port",
        ),
        Some(_) => Finding::new(Check::Dns, format!("{host} answers no DNS queries: {state}"), RESTART),
    })
}

#[cfg(test)]
mod tests {
    use super::ProcessState::{NotListening, Running, Silent, Stopped};
    use super::*;

    #[test]
    fn signatures_that_expire_soon_are_a_problem() {
        for (first_signature_expiry, expected) in [
            (None, None),
            (Some(100), Some("signatures on a have expired")),
            (Some(432_099), Some("nothing renews the signatures on a")),
            (Some(432_100), None),
        ] {
            let local_copy = Some(CopyState { age_seconds: 0, first_signature_expiry, is_damaged: false });
            let dns = DnsState { local_copy, ..DnsState::answering(true) };
            let found = expiry_finding("a", dns, Timestamp::from_micros(100_000_000));
            assert_eq!(found.as_ref().and_then(|found| found.problem.split(',').next()), expected);
        }
    }

    #[test]
    fn damaged_copy_is_a_problem() {
        for (copy, expected) in [
            ("null", None),
            (r#"{"age_seconds": 1}"#, None),
            (r#"{"age_seconds": 1, "is_damaged": true}"#, Some(Check::LocalCopy)),
        ] {
            let dns =
                DnsState { local_copy: serde_json::from_str(copy).unwrap(), ..DnsState::answering(true) };
            assert_eq!(damage_finding("a", dns).map(|found| found.check), expected, "{copy}");
        }
    }

    #[test]
    fn host_without_dns_is_critical_and_one_with_dns_is_never_told_to_restart() {
        let silent = || Silent(String::from("at port 9002"));
        for (process, answers, expected) in [
            (Running, None, None),
            (Running, Some(true), None),
            (Running, Some(false), Some(Check::Dns)),
            (NotListening(String::new()), Some(false), Some(Check::Dns)),
            (Stopped, None, Some(Check::Instance)),
            (Stopped, Some(true), Some(Check::Instance)),
            (Stopped, Some(false), Some(Check::Dns)),
            (silent(), None, Some(Check::Instance)),
            (silent(), Some(true), Some(Check::Instance)),
            (silent(), Some(false), Some(Check::Dns)),
        ] {
            let found = finding("a", &process, answers.map(DnsState::answering));
            assert_eq!(found.as_ref().map(|found| found.check), expected, "{process:?} {answers:?}");
            let advises_restart = found.is_some_and(|found| found.fix.contains("restart"));
            assert!(!(advises_restart && answers == Some(true)), "{process:?}");
        }
    }
}
