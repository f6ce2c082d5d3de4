//! Tries what a worker talks to: each target's control channel, each name server, and each master.

use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{TsigKeyId, ZoneId};
use ordain_domain::pool::survey::{PoolSurvey, SampleZone};
use ordain_domain::pool::{Nameserver, Pool, Target, joining, ns_addresses};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::servers::{KEY_FIX, ProbeFailure, advice_if_joined};
use ordain_runtime::clock::Clock;
use ordain_store::vault;

use super::{Process, Report, all, limited, pools, transfers};
use crate::actors::worker::backends::{Backends, ZoneSpec};
use crate::dns::client::{Exchange, PollAnswer, Signed, SocketExchange, poll_serial, time_left};
use crate::dns::tsig::{Key, SignedBy};

const CONTROL: Check = Check::ControlChannel;
const NAME_SERVER: Check = Check::NameServer;
const MASTERS: Check = Check::Masters;
/// A datagram may be lost, and mdns may be one poll of the database behind.
const ATTEMPTS: u32 = 3;
const RETRY_DELAY: Duration = Duration::from_millis(700);

pub(super) async fn check(process: &Process<'_>, surveys: &[PoolSurvey]) -> Report {
    let servers =
        surveys.iter().flat_map(|survey| survey.pool.nameservers.iter().map(move |one| (survey, one)));
    let masters = surveys.iter().flat_map(|survey| {
        let external = survey.pool.targets.iter().filter(|target| target.driver != "native");
        let mut masters: Vec<_> = external.flat_map(|target| &target.masters).collect();
        masters.sort();
        masters.dedup();
        masters.into_iter().map(move |master| (survey, master))
    });
    let (controls, servers, masters) = tokio::join!(
        all(surveys.iter().map(|survey| check_targets(process, survey))),
        all(servers.map(|(survey, server)| name_server(process, survey, server))),
        all(masters.map(|(survey, at)| master(process, survey, at))),
    );
    let targets = surveys.iter().flat_map(|survey| survey.pool.targets.iter().map(move |one| (survey, one)));
    let settings = targets.map(|(survey, target)| bind_settings(&describe(survey, target), target));
    Report::from_iter([controls, servers, masters, settings.collect()])
}

/// Checks that each target accepts commands, and reaches its masters.
pub(super) async fn check_targets(process: &Process<'_>, survey: &PoolSurvey) -> Report {
    let targets = || survey.pool.targets.iter();
    let (controls, refreshes) = tokio::join!(
        all(targets().map(|target| control_channel(survey, target))),
        all(targets().map(|target| last_refresh(process, survey, target))),
    );
    Report::from_iter([controls, refreshes])
}

/// Compares how long a target and its master would still serve a zone.
async fn last_refresh(process: &Process<'_>, survey: &PoolSurvey, target: &Target) -> Report {
    let is_polled = survey.pool.nameservers.iter().any(|server| server.at == target.notify_at());
    let Some(zone) = survey.samples.first().filter(|_| is_polled && !target.masters.is_empty()) else {
        return Report::default();
    };
    let exchange = SocketExchange::default();
    let ask = async |at: &HostPort| {
        time_left(&exchange, at, &zone.name, process.settings.worker.poll_timeout).await
    };
    let Some(own) = ask(&target.notify_at()).await else { return Report::default() };
    for master in &target.masters {
        let Some(of_master) = ask(master).await else { continue };
        if !own.has_missed_two_refreshes(of_master) {
            break;
        }
        let problem = format!("{} has missed two refreshes of {}", describe(survey, target), zone.name);
        return Report::problem(
            MASTERS,
            problem,
            "let it reach its masters over UDP and TCP; its log has the cause",
        );
    }
    Report::default()
}

/// Names the setting that BIND needs to leave a frozen master. No rndc command shows it, so it cannot be checked.
fn bind_settings(place: &str, target: &Target) -> Report {
    if target.driver != "bind9" || target.masters.len() < 2 {
        return Report::default();
    }
    let reason = format!(
        "{place}: rndc does not show whether named.conf has `try-tcp-refresh no;`, without which a silent \
         master can delay changes by up to ten minutes"
    );
    Report::skipped(MASTERS, reason)
}

/// Names a target by its driver and its address, or by its position if its options have no `host`.
pub(super) fn describe(survey: &PoolSurvey, target: &Target) -> String {
    let (pool, driver) = (&survey.pool.name, &target.driver);
    if target.options.contains_key("host") {
        return format!("pool {pool}, {driver} target {}", target.notify_at());
    }
    let before = survey.pool.targets.iter().take_while(|other| other.id != target.id).count();
    format!("pool {pool}, {driver} target no. {}", before + 1)
}

async fn control_channel(survey: &PoolSurvey, target: &Target) -> Report {
    let (place, backends) = (describe(survey, target), Backends::standard(Clock::system()));
    if !backends.knows(&target.driver) {
        return Report::skipped(CONTROL, format!("{place}: its driver is not built in"));
    }
    if target.options.values().any(|value| vault::stands_for(value).is_some()) {
        let problem = format!("{place}: no key in [secrets] keys opens its credentials");
        return Report::problem(Check::Secrets, problem, "correct [secrets] keys of central");
    }
    let zone = ZoneSpec { id: ZoneId::random(), name: unused_zone() };
    let probed = limited(async { backends.build_in_pool(target, survey.has_catalog)?.probe(&zone).await });
    match probed.await {
        Ok(true) => Report::passed(CONTROL, format!("{place} accepts commands")),
        Ok(false) => Report::skipped(CONTROL, format!("{place} gets no commands")),
        Err(error) => {
            let options = match target.driver.as_str() {
                "bind9" => "rndc_host, rndc_port and rndc_key_file, or BIND's `controls`",
                "nsd4" => "host, control_port, ca_certs, certfile and keyfile, or NSD's `remote-control`",
                "pdns4" | "ns1" => "api_endpoint and api_token",
                _ => "address and credentials",
            };
            let advice = advice_if_joined(&survey.pool, &target.notify_at());
            let fix = format!(
                "start the server, or correct the target's {options}; then run `ordain pool update`{advice}"
            );
            Report::problem(CONTROL, format!("{place}: {error}"), fix)
        }
    }
}

pub(super) async fn name_server(process: &Process<'_>, survey: &PoolSurvey, server: &Nameserver) -> Report {
    let (at, tcp) = (&server.at, process.settings.worker.all_tcp);
    let place = format!("pool {}, name server {at}", survey.pool.name);
    let client = match Client::new(process, survey, server.tsigkey_id) {
        Ok(client) => client,
        Err(problem) => {
            let fix = "correct the name server's tsigkey_id in the pool file, or [secrets] keys";
            return Report::problem(Check::TsigKey, format!("{place}: {problem}"), fix);
        }
    };
    // An ACTIVE zone comes first. One in ERROR may have its own cause, which the deployment's problems name. Without any
    // zone, the query still shows whether the server answers.
    let sample = survey.samples.iter().find(|sample| !sample.is_pending);
    match (client.ask(at, sample, tcp, |_| true).await, sample) {
        (PollAnswer::NoAnswer(error), _) if transfers::is_stopped_mdns(process, at, &error).await => {
            Report::skipped(NAME_SERVER, format!("{place} is this mdns, which is not running"))
        }
        (PollAnswer::NoAnswer(error), _) => {
            let failure = ProbeFailure::from(&error);
            let fix = match failure.check() {
                Check::TsigKey => KEY_FIX,
                _ => "start the server, or correct its host and port under `nameservers` in the pool file",
            };
            Report::problem(failure.check(), format!("{place} {}: {error}", failure.summary), fix)
        }
        (_, None) => Report::passed(NAME_SERVER, format!("{place} answers; there is no zone to ask it for")),
        (PollAnswer::Serial(_), Some(zone)) => {
            Report::passed(NAME_SERVER, format!("{place} is authoritative for {}", zone.name))
        }
        _ if joining::servers(&survey.pool).iter().any(|(_, waiting)| waiting.id == server.id) => {
            Report::skipped(NAME_SERVER, format!("{place} is joining, and does not have all zones yet"))
        }
        (PollAnswer::NoZone(code) | PollAnswer::Broken(code), Some(zone)) => Report::problem(
            NAME_SERVER,
            format!("{place} is not authoritative for {} ({code})", zone.name),
            "make it a target of the pool, or add the zone to its own configuration; check its masters and [mdns] \
             allow_transfer; then run `ordain pool recheck`",
        ),
    }
}

/// Name servers ask a master for the SOA over UDP, and transfer over TCP.
async fn master(process: &Process<'_>, survey: &PoolSurvey, at: &HostPort) -> Report {
    let place = format!("pool {}, master {at}", survey.pool.name);
    let fix = "set the target's `masters` to addresses in [mdns] listen of this deployment, and run `ordain pool update`";
    let is_own_master =
        |one: &Target| one.options.contains_key("host") && one.masters.contains(at) && one.notify_at() == *at;
    if survey.pool.targets.iter().any(is_own_master) {
        return Report::problem(MASTERS, format!("{place} is the target itself"), fix);
    }
    let client = match Client::new(process, survey, survey.transfer_key) {
        Ok(client) => client,
        Err(reason) => return Report::skipped(MASTERS, format!("{place}: {reason}")),
    };
    let sample = survey.samples.first();
    for (protocol, tcp) in [("TCP", true), ("UDP", process.settings.worker.all_tcp)] {
        let is_current = |serial: Serial| sample.is_none_or(|zone| serial.is_at_least(zone.serial));
        let problem = match (client.ask(at, sample, tcp, is_current).await, sample) {
            (PollAnswer::NoAnswer(error), _) if transfers::is_stopped_mdns(process, at, &error).await => {
                return Report::skipped(MASTERS, format!("{place} is this mdns, which is not running"));
            }
            // A name server that cannot reach the address either falls behind, which is a problem of the deployment.
            (PollAnswer::NoAnswer(_), _)
                if !process.settings.has_raft_and_postgres()
                    && is_behind_nat(&survey.pool, &process.settings.mdns.listen, at) =>
            {
                let reason = format!("{place} is this host's address beyond a NAT; query it from outside");
                return Report::skipped(MASTERS, reason);
            }
            (PollAnswer::NoAnswer(error), _) => {
                let problem = format!("{place} does not answer over {protocol}: {error}");
                return Report::problem(MASTERS, problem, format!("start that mdns, or {fix}"));
            }
            (_, None) => continue,
            (PollAnswer::Serial(serial), Some(zone)) if was_published(process, zone, serial).await => {
                continue;
            }
            (PollAnswer::Serial(serial), Some(zone)) => {
                format!("has {} with serial {serial}, but this deployment has {}", zone.name, zone.serial)
            }
            (PollAnswer::NoZone(code) | PollAnswer::Broken(code), Some(zone)) => format!(
                "does not serve {} ({code}): it is no mdns of this deployment, or its [mdns] pools hide the pool",
                zone.name
            ),
        };
        return Report::problem(MASTERS, format!("{place} {problem}"), fix);
    }
    match sample {
        Some(zone) => Report::passed(MASTERS, format!("{place} serves the current serial of {}", zone.name)),
        None => Report::skipped(MASTERS, format!("{place} answers, but no zone can show whose mdns it is")),
    }
}

/// True if `master` is a public address of the built-in name server, and this host does not have it. Many NATs do not
/// let a host reach such an address.
fn is_behind_nat(pool: &Pool, listeners: &[SocketAddr], master: &HostPort) -> bool {
    let Ok(ip) = master.host.parse::<IpAddr>() else { return false };
    // The built-in server has the first name.
    let public =
        pool.ns_in_order().first().and_then(|ns| ns_addresses::listed(pool).remove(&ns.hostname.key()));
    pool.targets.iter().any(|target| target.driver == "native")
        && public.is_some_and(|addresses| addresses.contains(&ip))
        && listeners.iter().any(|at| at.ip().is_unspecified() && at.port() == master.port)
        && UdpSocket::bind((ip, 0)).is_err()
}

/// True if `serial` is the sample's, or may have been published since the sample was read.
async fn was_published(process: &Process<'_>, sample: &SampleZone, serial: Serial) -> bool {
    if !serial.is_newer_than(sample.serial) {
        return serial == sample.serial;
    }
    let surveys = pools::stored(process).await.unwrap_or_default();
    let mut now =
        surveys.iter().flat_map(|survey| &survey.samples).filter(|zone| zone.name == sample.name).peekable();
    now.peek().is_none() || now.any(|zone| zone.serial.is_at_least(serial))
}

/// A name under a reserved TLD (RFC 6761), for a question whose answer does not matter.
fn unused_zone() -> Name {
    Name::parse("ordain-doctor.invalid.").unwrap_or_else(|_| Name::root())
}

/// Asks for SOA records, with a TSIG key or without.
struct Client {
    signed_by: Option<SignedBy>,
    timeout: Duration,
}

impl Client {
    fn new(process: &Process<'_>, survey: &PoolSurvey, key: Option<TsigKeyId>) -> Result<Self, String> {
        let signer = |id| {
            let key = survey.keys.iter().find(|key| key.id == id).and_then(|key| Key::read(key).ok());
            let key = key.ok_or_else(|| format!("the TSIG key {id} is missing or cannot be read"))?;
            Ok::<_, String>(SignedBy::new(Arc::new(key), Clock::system()))
        };
        Ok(Self { signed_by: key.map(signer).transpose()?, timeout: process.settings.worker.poll_timeout })
    }

    /// Repeats the query until it gets a serial that is `wanted` or, without a zone, any response.
    async fn ask(
        &self,
        server: &HostPort,
        zone: Option<&SampleZone>,
        tcp: bool,
        wanted: impl Fn(Serial) -> bool,
    ) -> PollAnswer {
        let (plain, name) =
            (SocketExchange::default(), zone.map_or_else(unused_zone, |zone| zone.name.clone()));
        let signed = self.signed_by.clone().map(|by| Signed { through: &plain, by });
        let exchange = signed.as_ref().map_or(&plain as &dyn Exchange, |signed| signed);
        let mut attempts = 1..ATTEMPTS;
        loop {
            let answer = poll_serial(exchange, server, &name, tcp, self.timeout).await;
            let is_final = match &answer {
                PollAnswer::Serial(serial) => wanted(*serial),
                PollAnswer::NoZone(_) | PollAnswer::Broken(_) => zone.is_none(),
                PollAnswer::NoAnswer(_) => false,
            };
            if is_final || attempts.next().is_none() {
                return answer;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use ordain_domain::ids::TargetId;

    use super::*;

    #[test]
    fn bind_with_several_masters_gets_a_note_and_no_finding() {
        for (driver, masters, has_note) in [("bind9", 2, true), ("bind9", 1, false), ("pdns4", 2, false)] {
            let target = Target {
                id: TargetId::random(),
                driver: driver.to_owned(),
                description: None,
                masters: (1..=masters).map(|port| HostPort::new("192.0.2.1", port)).collect(),
                options: BTreeMap::new(),
                tsigkey_id: None,
            };
            let report = bind_settings("target", &target);
            assert!(report.is_clean());
            assert_eq!(report.to_string().contains("try-tcp-refresh no;"), has_note, "{report}");
        }
    }

    #[test]
    fn only_the_own_public_address_that_the_host_lacks_is_behind_nat() {
        for (driver, listener, master, expected) in [
            ("native", "0.0.0.0:53", "203.0.113.1", true),
            ("native", "0.0.0.0:53", "203.0.113.2", false),
            ("native", "0.0.0.0:53", "127.0.0.1", false),
            ("native", "0.0.0.0:5300", "203.0.113.1", false),
            ("native", "127.0.0.1:53", "203.0.113.1", false),
            ("bind9", "0.0.0.0:53", "203.0.113.1", false),
        ] {
            let mut pool = ordain_store::fixtures::pool("default");
            pool.targets.iter_mut().for_each(|target| target.driver = driver.to_owned());
            pool.attributes.insert("ns_addresses_1".into(), "ns1.example.net. 203.0.113.1 127.0.0.1".into());
            let found = is_behind_nat(&pool, &[listener.parse().unwrap()], &HostPort::new(master, 53));
            assert_eq!(found, expected, "{driver} {listener} {master}");
        }
    }
}
