//! Reports the loss of a host as one problem, in place of its many effects.

use crate::dns::host_port::HostPort;
use crate::pool::Pool;
use crate::service::instances::status::Health;
use crate::service::instances::verdict::{HostService, REPLACE_VOTER};
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;
use crate::service::problems::servers;

/// Adds a problem for each lost host, and removes those of its services, its Raft member and its name server.
pub fn summarize(found: &mut Vec<Finding>, services: &[HostService], pools: &[Pool]) {
    // Without any heartbeat, the cause is not a single host.
    if !services.iter().any(|one| one.is(Health::Up)) {
        return;
    }
    // The effects outlast the return of an instance by one check, and must not become new problems then.
    let away = services.iter().filter(|one| one.is_missing || one.is_new);
    for address in away.filter_map(|one| one.capabilities.raft_address.as_ref()) {
        let member = format!("{}.{address}", Check::Coordinator.name());
        found.retain(|one| one.subject != member);
    }
    for on_host in services.chunk_by(|one, next| one.host == next.host) {
        if on_host.iter().any(|one| one.is_new && one.capabilities.dns_addresses.is_some()) {
            let returning = name_servers(on_host, pools);
            found.retain(|one| !returning.contains(&one.subject));
        }
        let runs = on_host.iter().any(|one| one.is(Health::Up) || one.is(Health::Warning));
        let is_reported = |service: &&HostService| found.iter().any(|one| one.subject == service.place());
        let Some(missing) = on_host.iter().filter(is_reported).find(|one| one.is_missing) else { continue };
        let mut effects = name_servers(on_host, pools);
        // Resolvers wait for a name server that is lost. Other services only lose redundancy.
        let check =
            if missing.is_on_equal_host() || !effects.is_empty() { Check::Host } else { Check::Instance };
        effects.extend(on_host.iter().map(HostService::place));
        if !runs && effects.len() > 1 {
            found.retain(|one| !effects.contains(&one.subject));
            found.push(finding(check, missing, on_host));
        }
    }
}

/// Returns the subjects of the problems of the built-in name servers on a host.
fn name_servers(on_host: &[HostService], pools: &[Pool]) -> Vec<String> {
    let raft =
        on_host.iter().find_map(|one| one.capabilities.raft_address.as_ref()?.parse::<HostPort>().ok());
    let listening =
        on_host.iter().find_map(|one| one.capabilities.dns_addresses.as_deref()).unwrap_or_default();
    let is_here = |at: &HostPort| {
        let names_host = raft.as_ref().is_some_and(|raft| raft.host == at.host)
            || on_host.iter().any(|one| one.host == at.host);
        listening.iter().any(|own| own.port() == at.port && (names_host || own.ip().to_string() == at.host))
    };
    let mut subjects = Vec::new();
    for pool in pools.iter().filter(|pool| pool.targets.iter().any(|target| target.driver == "native")) {
        let its_servers = pool.nameservers.iter().filter(|server| is_here(&server.at));
        subjects.extend(its_servers.map(|server| servers::describe(pool, server)));
    }
    subjects
}

fn finding(check: Check, missing: &HostService, on_host: &[HostService]) -> Finding {
    let host = &missing.host;
    let state = if missing.is(Health::Stopped) {
        "its services were stopped, and have not returned"
    } else {
        "it is down, or is cut off from the other hosts or from this database"
    };
    let fix = if missing.is_on_equal_host() {
        format!(
            "start {host}, or run `ordain status` there, which shows the cause. If its disk is lost, run \
             `ordain cluster join-file FILE` here, and `ordain init --join FILE --start` on its replacement. If you \
             have removed it from the cluster, run `ordain service clean`"
        )
    } else {
        let units = Vec::from_iter(on_host.iter().map(|one| format!("ordain@{}", one.service))).join(" ");
        let has_voter = on_host.iter().any(|one| one.capabilities.raft_address.is_some());
        let voter = if has_voter { REPLACE_VOTER } else { "" };
        format!(
            "start {host} and its services (`systemctl restart {units}`); if it is gone for good, or was started by \
             mistake, run `ordain service clean`{voter}"
        )
    };
    Finding::new(check, format!("the host {host} is lost: {state}"), fix).about(host)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::Check::{Coordinator, Host, Instance, NameServer};
    use super::Health::{Down, Stopped, Up};
    use super::*;
    use crate::pool::ns_addresses::tests::pool;
    use crate::service::instances::capabilities::Capabilities;

    #[test]
    fn only_a_wholly_missing_host_replaces_its_effects() {
        let pools = [pool("native", &["192.0.2.1", "192.0.2.2"])];
        let server = |at: usize| servers::describe(&pools[0], &pools[0].nameservers[at]);
        let port = pools[0].nameservers[1].at.port;
        for (other_host, producer, mdns, mdns_port, expected) in [
            (Up, Down, Down, port, vec![NameServer, Host]),
            (Up, Stopped, Stopped, port, vec![NameServer, Host]),
            (Up, Down, Down, port + 1, vec![NameServer, NameServer, Instance]),
            (Up, Down, Up, port, vec![NameServer, NameServer, Instance, Instance]),
            (Up, Up, Down, port, vec![NameServer, NameServer, Instance, Instance, Coordinator]),
            // The host has just returned.
            (Up, Up, Up, port, vec![NameServer, Instance, Instance]),
            (Down, Down, Down, port, vec![NameServer, NameServer, Instance, Instance, Coordinator]),
        ] {
            let services = [
                ("a", "producer", other_host, "raft_address", String::from("192.0.2.1:9005")),
                ("b", "mdns", mdns, "dns_addresses", format!("0.0.0.0:{mdns_port}")),
                ("b", "producer", producer, "raft_address", String::from("192.0.2.2:9005")),
            ]
            .map(|(host, service, health, capability, value)| HostService {
                service: service.into(),
                host: host.into(),
                status: health.as_str(),
                is_missing: health != Up,
                is_new: host == "b" && producer == Up && mdns == Up,
                capabilities: Capabilities::from_map(&BTreeMap::from([(capability.into(), value)])),
            });
            let mut found = vec![
                Finding::new(NameServer, "", "").about(server(0)),
                Finding::new(NameServer, "", "").about(server(1)),
                Finding::new(Instance, "", "").about("mdns on b"),
                Finding::new(Instance, "", "").about("producer on b"),
                Finding::new(Coordinator, "", "").about("coordinator.192.0.2.2:9005"),
            ];
            summarize(&mut found, &services, &pools);
            assert_eq!(Vec::from_iter(found.iter().map(|one| one.check)), expected, "{services:?}");
            assert_eq!(found[0].subject, server(0));
        }
    }
}
