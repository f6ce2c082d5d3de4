//! Compares the pools with the settings of this mdns: its ports, and who may transfer from it.

use std::io::ErrorKind;
use std::net::{SocketAddr, UdpSocket};

use ordain_config::Settings;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::pool::options::CA_PEM;
use ordain_domain::pool::survey::PoolSurvey;
use ordain_domain::pool::visibility::Visibility;
use ordain_domain::pool::{Pool, Target};
use ordain_domain::service::problems::check::Check;

use super::{Process, Report, all, resolve, servers};
use crate::actors::mdns::PoolRule;
use crate::deployment::ServiceName;
use crate::dns::client::ExchangeError;

const CHECK: Check = Check::Transfers;

pub(super) async fn check(process: &Process<'_>, surveys: &[PoolSurvey]) -> Report {
    let (allowed, native) = tokio::join!(
        check_targets(process.settings, surveys),
        all(surveys.iter().map(|survey| native_ports(process, survey))),
    );
    Report::from_iter([allowed, native])
}

pub(super) async fn check_targets(settings: &Settings, surveys: &[PoolSurvey]) -> Report {
    let targets = surveys.iter().flat_map(|survey| survey.pool.targets.iter().map(move |one| (survey, one)));
    let targets = targets.filter(|(_, target)| target.is_transferring());
    all(targets.map(|(survey, target)| may_transfer(settings, survey, target))).await
}

async fn may_transfer(settings: &Settings, survey: &PoolSurvey, target: &Target) -> Report {
    let (place, pool) = (servers::describe(survey, target), &survey.pool);
    let skipped = |reason: &str| Report::skipped(CHECK, format!("{place}: {reason}"));
    // The only mdns of a single process is meant, even if a port is translated on the way.
    let is_meant = settings.is_single_process()
        || target.masters.is_empty()
        || target.masters.iter().any(|master| has_port(settings, master.port));
    if !is_meant {
        return skipped("none of its masters has a port of this mdns");
    }
    // A joined server signs nothing, so a key for other servers does not admit it.
    let is_joined = is_joined(target);
    if survey.transfer_key.is_some() && (!is_joined || settings.mdns.query_enforce_tsig) {
        return skipped("there is a TSIG key, which allows transfers from any address");
    }
    let sign = "create a TSIG key with scope POOL, and have the server sign with it";
    if settings.mdns.query_enforce_tsig {
        return Report::problem(
            CHECK,
            format!("{place}: [mdns] query_enforce_tsig is set, but the pool has no key"),
            sign,
        );
    }
    let name = pool.name.trim_end_matches(super::pools::UNAPPLIED).to_owned();
    let summaries = PoolRule::new(settings).summaries(&[Pool { name, ..pool.clone() }]).await;
    let visibility =
        Visibility::new(settings.central.default_pool_id, settings.mdns.pools.clone(), summaries);
    if visibility.rank(pool.id).is_none() {
        for master in &target.masters {
            if is_own_address(settings, master).await {
                let problem = format!("{place}: this mdns hides the pool from unsigned requests");
                return Report::problem(CHECK, problem, format!("add the pool to [mdns] pools, or {sign}"));
            }
        }
        return skipped("this mdns does not show the pool, and is none of its masters");
    }
    if !is_joined && target.has_unknown_sources() {
        return skipped("the addresses from which this kind of target transfers are unknown");
    }
    let host = target.notify_at().host;
    let addresses = match resolve(&host).await {
        Ok(addresses) => addresses,
        Err(error) => return skipped(&format!("{host} cannot be resolved here: {error}")),
    };
    if addresses.iter().any(|ip| settings.mdns.allow_transfer.iter().any(|network| network.contains(*ip))) {
        return Report::passed(CHECK, format!("{place} is in [mdns] allow_transfer"));
    }
    if addresses.iter().any(|ip| visibility.is_secondary(*ip)) {
        return Report::passed(CHECK, format!("{place} may transfer as a server of the pool"));
    }
    let addresses = addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    let fix = format!("add {addresses} to [mdns] allow_transfer and restart mdns, or {sign}");
    Report::problem(CHECK, format!("{place} is not in [mdns] allow_transfer"), fix)
}

/// Whether `ordain pool add-server` wrote the target, which holds the certificate or names it after the server. Another
/// `designate` target may be a cloud whose workers transfer from any address.
pub(super) fn is_joined(target: &Target) -> bool {
    let files = target.description.as_ref().zip(target.options.get("api_ca_cert"));
    let has_own_file = files.is_some_and(|(name, file)| file.ends_with(&format!("/{name}.pem")));
    let holds_certificate = target.options.contains_key(CA_PEM) && target.options.contains_key("auth_token");
    target.driver == "designate" && (has_own_file || holds_certificate)
}

/// Another port is right if it leads to an mdns all the same, which only a query can show.
async fn native_ports(process: &Process<'_>, survey: &PoolSurvey) -> Report {
    let (settings, pool) = (process.settings, &survey.pool);
    let drivers = pool.targets.iter().map(|target| target.driver.as_str());
    let suspects = native_on_other_port(settings, drivers, pool.nameservers.iter().map(|server| &server.at));
    let suspects = pool.nameservers.iter().filter(|server| suspects.contains(&&server.at));
    all(suspects.map(async |server| {
        let answer = servers::name_server(process, survey, server).await;
        if answer.is_clean() { answer } else { other_port(settings, &pool.name, &server.at) }
    }))
    .await
}

/// The name servers of a pool with only native targets whose ports this mdns does not listen on.
pub(super) fn native_on_other_port<'a>(
    settings: &Settings,
    drivers: impl Iterator<Item = &'a str>,
    servers: impl Iterator<Item = &'a HostPort>,
) -> Vec<&'a HostPort> {
    let mut drivers = drivers.peekable();
    let is_native = drivers.peek().is_some() && drivers.all(|driver| driver == "native");
    servers.filter(|server| is_native && !has_port(settings, server.port)).collect()
}

pub(super) fn other_port(settings: &Settings, pool: &str, server: &HostPort) -> Report {
    let listen = settings.mdns.listen.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    Report::problem(
        CHECK,
        format!(
            "pool {pool} is native and polls {} on port {}, but mdns listens on {listen}",
            server.host, server.port
        ),
        "use one port in [mdns] listen and under `nameservers` in the pool file",
    )
}

/// True if a query failed only because the examined process, which would answer it, has not been started.
pub(super) async fn is_stopped_mdns(process: &Process<'_>, server: &HostPort, error: &ExchangeError) -> bool {
    matches!(error, ExchangeError::Io { source } if source.kind() == ErrorKind::ConnectionRefused)
        && process.runs(ServiceName::Mdns)
        && is_own_address(process.settings, server).await
}

fn has_port(settings: &Settings, port: u16) -> bool {
    settings.mdns.listen.iter().any(|listen| listen.port() == port)
}

/// True if `[mdns] listen` covers this address of this host.
async fn is_own_address(settings: &Settings, server: &HostPort) -> bool {
    let covers = |listen: &SocketAddr, ip| {
        // Only an address of this host can be bound.
        listen.ip() == ip || listen.ip().is_unspecified() && UdpSocket::bind((ip, 0)).is_ok()
    };
    let addresses = resolve(&server.host).await.unwrap_or_default();
    let mut listeners = settings.mdns.listen.iter().filter(|listen| listen.port() == server.port);
    listeners.any(|listen| addresses.iter().any(|ip| covers(listen, *ip)))
}
