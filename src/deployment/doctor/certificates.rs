//! Checks the certificate files that the services use: readable, matching their keys, and valid for some more time.

use std::path::Path;
use std::time::Duration;

use ordain_config::{AuthStrategy, CoordinatorKind, Settings};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_net::tls;
use ordain_runtime::clock::Clock;
use x509_cert::der::Decode as _;

use super::Report;
use crate::deployment::ServiceName;
use crate::dns::server::certificate::Certificate;

const CHECK: Check = Check::Certificates;
/// A certificate is about to expire in this time, or in the last quarter of its life if that is shorter.
const RENEWAL_TIME: Duration = Duration::from_secs(14 * 86_400);

/// The start and the end of a certificate's validity, since the epoch.
type Validity = (Duration, Duration);

/// The problems alone, for the periodic check of a running process.
pub(in crate::deployment) fn findings(settings: &Settings, services: &[ServiceName]) -> Vec<Finding> {
    check(settings, services).into_findings()
}

pub(super) fn check(settings: &Settings, services: &[ServiceName]) -> Report {
    let runs = |service| services.contains(&service);
    let (amqp, raft, api) = (&settings.transport.amqp, &settings.coordinator.raft, runs(ServiceName::Api));
    let has_raft = settings.coordinator.kind == CoordinatorKind::Raft;
    let has_keystone = api && settings.auth.strategy == AuthStrategy::Keystone;
    let keystone = settings.auth.keystone.cert_file.as_deref();
    let pairs = [
        (api, "api.tls_", settings.api.tls.as_ref().map(|tls| (&*tls.cert_file, &*tls.key_file))),
        (runs(ServiceName::Mdns), "mdns.tls.", settings.mdns.tls.files()),
        (true, "transport.amqp.", amqp.cert_file.as_deref().zip(amqp.key_file.as_deref())),
        (has_raft, "coordinator.raft.", raft.cert_file.as_deref().zip(raft.key_file.as_deref())),
        (
            has_keystone,
            "auth.keystone.",
            keystone.zip(settings.auth.keystone.key_file.as_deref().or(keystone)),
        ),
    ];
    let authorities = [
        (true, "transport.amqp.ca_file", &amqp.ca_file),
        (has_raft, "coordinator.raft.ca_file", &raft.ca_file),
        (has_keystone, "auth.keystone.ca_file", &settings.auth.keystone.ca_file),
        (api && settings.auth.oidc.is_on(), "auth.oidc.ca_file", &settings.auth.oidc.ca_file),
        (api, "neutron.ca_file", &settings.neutron.ca_file),
        (true, "policy.remote_ca_file", &settings.policy.remote_ca_file),
        (runs(ServiceName::Worker), "worker.xfr.tls_ca_file", &settings.worker.xfr.tls_ca_file),
        (true, "traces.ca_file", &settings.traces.ca_file),
    ];
    let now = Duration::from_millis(Clock::system().now().millis());
    let pairs = pairs.into_iter().filter_map(|(is_used, prefix, files)| {
        files.filter(|_| is_used).map(|(cert, key)| pair(prefix, cert, key, now))
    });
    let authorities = authorities.into_iter().filter_map(|(is_used, key, file)| {
        // A bundle may keep authorities that have expired.
        let latest = |all: Vec<Validity>| all.into_iter().max_by_key(|(start, end)| (*start <= now, *end));
        file.as_deref().filter(|_| is_used).map(|file| dates(key, file, now, latest))
    });
    pairs.chain(authorities).collect()
}

fn pair(prefix: &'static str, cert: &Path, key: &Path, now: Duration) -> Report {
    match Certificate::load_as(prefix, cert, key) {
        Ok(_) => {
            let first_to_end = |chain: Vec<Validity>| chain.into_iter().min_by_key(|(_, end)| *end);
            dates(&format!("{prefix}cert_file"), cert, now, first_to_end)
        }
        Err(error) => Finding::new(
            CHECK,
            error.to_string(),
            format!("set {prefix}cert_file and {prefix}key_file to a readable PEM certificate and its key"),
        )
        .about(prefix)
        .into(),
    }
}

/// Judges the certificate of `file` that `choose` selects.
fn dates(
    key: &str,
    file: &Path,
    now: Duration,
    choose: impl Fn(Vec<Validity>) -> Option<Validity>,
) -> Report {
    let place = format!("{key} {}", file.display());
    let chosen = read(file).and_then(|all| choose(all).ok_or_else(|| "contains no PEM certificate".into()));
    let (start, end) = match chosen {
        Ok(validity) => validity,
        Err(error) => {
            let fix = format!("set {key} to a readable PEM file");
            return Finding::new(CHECK, format!("{place}: {error}"), fix).about(key).into();
        }
    };
    let problem = if now < start {
        format!("is not valid before {}", date(start))
    } else if now > end {
        format!("expired at {}", date(end))
    } else if end.saturating_sub(now) < RENEWAL_TIME.min(end.saturating_sub(start) / 4) {
        format!("is about to expire, at {}", date(end))
    } else {
        return Report::passed(CHECK, format!("{place} is valid until {}", date(end)));
    };
    let action = if key.starts_with("api.") { "reload" } else { "restart" };
    let fix =
        format!("renew {key} and run `systemctl {action}` for the service, or correct this host's clock");
    Finding::new(CHECK, format!("{place} {problem}"), fix).about(key).into()
}

fn read(file: &Path) -> Result<Vec<Validity>, String> {
    let validity = |der: &[u8]| {
        let certificate = x509_cert::Certificate::from_der(der).map_err(|error| error.to_string())?;
        let validity = certificate.tbs_certificate().validity();
        Ok((validity.not_before.to_unix_duration(), validity.not_after.to_unix_duration()))
    };
    tls::certificates(file).map_err(|error| error.to_string())?.iter().map(|der| validity(der)).collect()
}

fn date(since_epoch: Duration) -> jiff::Timestamp {
    jiff::Timestamp::from_second(since_epoch.as_secs().cast_signed()).unwrap_or(jiff::Timestamp::MAX)
}
