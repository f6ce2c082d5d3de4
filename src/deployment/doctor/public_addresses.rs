//! Queries the public addresses of a cluster's hosts and of joined servers that the workers do not poll, because they
//! use a private address or one of another IP version.

use std::net::IpAddr;

use futures::future::join_all;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::pool::survey::PoolSurvey;
use ordain_domain::pool::{Nameserver, ns_addresses};
use ordain_domain::service::problems::check::Check;

use super::{Process, Report, all, servers, transfers};

const CHECK: Check = Check::NsNames;

pub(super) async fn check(process: &Process<'_>, surveys: &[PoolSurvey]) -> Report {
    let has_several = |survey: &&PoolSurvey| {
        let targets = &survey.pool.targets;
        targets.iter().any(|target| target.driver == "native")
            && (process.settings.has_raft_and_postgres() || targets.iter().any(transfers::is_joined))
    };
    all(surveys.iter().filter(has_several).map(|survey| check_pool(process, survey))).await
}

async fn check_pool(process: &Process<'_>, survey: &PoolSurvey) -> Report {
    let pool = &survey.pool;
    let Some(first) = pool.nameservers.first() else { return Report::default() };
    // Hosts that are polled by name, as pods are, may have another port at their public addresses.
    if first.at.host.parse::<IpAddr>().is_err() {
        return Report::default();
    }
    let is_polled = |ip: &IpAddr| pool.nameservers.iter().any(|server| server.at.host.parse() == Ok(*ip));
    let unpolled = ns_addresses::listed(pool).into_values().flatten().filter(|ip| !is_polled(ip));
    let probes = unpolled.map(async |ip| {
        let server = Nameserver { at: HostPort::new(ip.to_string(), first.at.port), ..first.clone() };
        (ip, servers::name_server(process, survey, &server).await.is_clean())
    });
    let results = join_all(probes).await;
    let mut report = Report::default();
    for (ip, is_serving) in &results {
        let place = format!("pool {}, public address {ip}", pool.name);
        // Behind NAT, or without this IP version, a host may reach no public address although all of them work.
        let reaches_others = results.iter().any(|(other, serves)| *serves && other.is_ipv4() == ip.is_ipv4());
        report.add(if *is_serving {
            Report::passed(CHECK, format!("{place} answers"))
        } else if reaches_others {
            let fix = "start that host, repair its address or firewall, or correct the address with `ordain pool \
                       change-address` on every host";
            Report::problem(CHECK, format!("{place} does not serve the zones"), fix)
        } else {
            Report::skipped(CHECK, format!("{place} cannot be reached from here; query it from outside"))
        });
    }
    report
}
