//! Checks each broker URL: the login, the user's permissions, and that a central is connected there.

use std::sync::Arc;

use futures::future::join_all;
use ordain_config::{AmqpConfig, BrokerUrl, NotificationDriver, Settings, TransportKind};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::suggestion::suggest;

use super::{PROBE_TIMEOUT, Report, all, limited, with_causes};
use crate::deployment::ServiceName;
use crate::transport::amqp::inspect::Inspector;
use crate::transport::{Amqp, Transport};

const CHECK: Check = Check::Broker;
const URLS: &str = "[transport.amqp] urls";

/// Also returns the transport, if a central is there. Its exchanges then exist, so opening it declares nothing new.
pub(super) async fn check(
    settings: &Settings,
    services: &[ServiceName],
) -> (Report, Option<Arc<dyn Transport>>) {
    let ((mut report, transport), others) =
        tokio::join!(check_transport(settings, services), check_notification_brokers(settings, services));
    report.add(others);
    (report, transport)
}

/// The problems that a process with all services would have with its transport's logins and permissions.
pub(in crate::deployment) async fn login_findings(settings: &Settings) -> Vec<Finding> {
    if settings.transport.kind != TransportKind::Amqp {
        return Vec::new();
    }
    let config = &settings.transport.amqp;
    let probes =
        join_all(config.urls.iter().map(|url| check_url(config, url, ServiceName::WITHOUT_SINK))).await;
    Report::from_iter(probes.into_iter().filter_map(Result::err)).into_findings()
}

/// The problem of a transport of which no broker accepts the login.
pub(in crate::deployment) async fn outage_finding(settings: &Settings) -> Option<Finding> {
    let config = &settings.transport.amqp;
    let logins = config.urls.iter().map(async |url| {
        let inspector = Inspector::connect(config, url).await.map_err(|error| refused(URLS, url, &error))?;
        drop(limited(inspector.close()).await);
        Ok::<_, Report>(())
    });
    let refusals: Option<Vec<Report>> = join_all(logins).await.into_iter().map(Result::err).collect();
    let found = Report::from_iter(refusals?).into_findings().into_iter().next()?;
    Some(Finding { problem: format!("no broker can be used: {}", found.problem), ..found })
}

async fn check_transport(
    settings: &Settings,
    services: &[ServiceName],
) -> (Report, Option<Arc<dyn Transport>>) {
    if settings.transport.kind != TransportKind::Amqp {
        return (Report::skipped(CHECK, "the transport is in-process"), None);
    }
    let config = &settings.transport.amqp;
    let probes = join_all(config.urls.iter().map(|url| check_url(config, url, services))).await;
    let (mut report, mut with_central, mut without) = (Report::default(), Vec::new(), Vec::new());
    for (url, probe) in config.urls.iter().zip(probes) {
        match probe {
            Ok(centrals) => {
                report.add(Report::passed(
                    CHECK,
                    format!("{url} accepts the login and grants the permissions"),
                ));
                if centrals > 0 { &mut with_central } else { &mut without }.push(url.clone());
            }
            Err(problem) => report.add(problem),
        }
    }
    // The first central to start finds no other.
    if !with_central.is_empty() || !services.contains(&ServiceName::Central) {
        for url in without {
            report.add(Report::problem(
                CHECK,
                format!("no central is connected to {url} with the prefix {}", config.exchange_prefix),
                format!(
                    "start a central, or use its RabbitMQ cluster, virtual host and exchange_prefix in {URLS}"
                ),
            ));
        }
    }
    if with_central.is_empty() {
        return (report, None);
    }
    match open(AmqpConfig { urls: with_central, ..config.clone() }).await {
        Ok(transport) => (report, Some(transport)),
        Err(error) => {
            let problem = format!("the transport does not connect: {error}");
            report.add(Report::problem(CHECK, problem, "look for the reason in the broker's log"));
            (report, None)
        }
    }
}

async fn open(config: AmqpConfig) -> Result<Arc<dyn Transport>, String> {
    let amqp = Amqp::start(config).await.map_err(with_causes)?;
    amqp.ready(PROBE_TIMEOUT).await.map_err(|fault| fault.to_string())?;
    Ok(Arc::new(amqp))
}

/// Returns the number of connected centrals, or the finding.
async fn check_url(config: &AmqpConfig, url: &BrokerUrl, services: &[ServiceName]) -> Result<u32, Report> {
    let inspector = Inspector::connect(config, url).await.map_err(|error| refused(URLS, url, &error))?;
    let inspected = limited(async {
        let mut missing = Vec::new();
        for service in services {
            missing.extend(inspector.missing_permissions(service.as_str()).await?);
        }
        missing.sort();
        missing.dedup();
        let centrals = match missing.is_empty() {
            true => inspector.instances(ServiceName::Central.as_str()).await?,
            false => 0,
        };
        // The answers stand even if closing fails.
        drop(inspector.close().await);
        Ok::<_, lapin::Error>((missing, centrals))
    });
    let (missing, centrals) = inspected.await.map_err(|error| refused(URLS, url, &error))?;
    if missing.is_empty() {
        return Ok(centrals);
    }
    let problem = format!("{url}: the user lacks the permission to {}", missing.join(", "));
    Err(Report::problem(CHECK, problem, format!("run {}", grant(url))))
}

/// The brokers from which the sink consumes and to which the producer publishes notifications.
async fn check_notification_brokers(settings: &Settings, services: &[ServiceName]) -> Report {
    let config = &settings.transport.amqp;
    let lists = [
        ("[sink] urls", &settings.sink.urls),
        ("[notifications] urls", &settings.notifications.urls),
        (URLS, &config.urls),
    ];
    let listens = services.contains(&ServiceName::Sink) && !settings.sink.handlers.is_empty();
    let publishes = services.contains(&ServiceName::Producer)
        && [NotificationDriver::Messaging, NotificationDriver::MessagingV2]
            .contains(&settings.notifications.driver);
    // Each uses the first list that is not empty, from its own on.
    let first_from = |own| lists.iter().skip(own).find(|(_, urls)| !urls.is_empty());
    let used = first_from(0).filter(|_| listens).into_iter().chain(first_from(1).filter(|_| publishes));
    let urls = used.flat_map(|(key, urls)| urls.iter().map(move |url| (*key, url)));
    all(urls.map(async |(key, url)| match Inspector::connect(config, url).await {
        Ok(inspector) => {
            drop(limited(inspector.close()).await);
            Report::from_iter([
                Report::passed(CHECK, format!("{url} accepts the login for notifications")),
                Report::skipped(
                    CHECK,
                    "permissions on notification queues cannot be tried without using them",
                ),
            ])
        }
        Err(error) => refused(key, url, &error),
    }))
    .await
}

/// The finding for a connection that failed with `error`.
fn refused(key: &str, url: &BrokerUrl, error: &str) -> Report {
    let (uri, says) = (url.uri(), |text: &str| error.contains(text));
    let fix = if says("InvalidContentType") {
        format!("this port does not speak TLS: use amqp://, or the TLS port (usually 5671), in {key}")
    } else if says("ACCESS_REFUSED") {
        format!("correct the user and the password in {key}, or run `rabbitmqctl add_user`")
    } else if says("NOT_ALLOWED") && says("not found") {
        format!(
            "correct the virtual host in {key}, or run `{}`",
            suggest("rabbitmqctl add_vhost {}", &[&uri.vhost])
        )
    } else if says("NOT_ALLOWED") {
        format!("run {}", grant(url))
    } else if says("ertificate") || says("cannot read") {
        String::from("correct [transport.amqp] ca_file, cert_file and key_file, or the broker's certificate")
    } else {
        format!("start the broker, or correct the host, the port and the scheme (amqp or amqps) in {key}")
    };
    Report::problem(CHECK, format!("{url}: {error}"), fix)
}

fn grant(url: &BrokerUrl) -> String {
    let uri = url.uri();
    format!(
        "`{}`",
        suggest(
            "rabbitmqctl set_permissions -p {} {} '.*' '.*' '.*'",
            &[&uri.vhost, &uri.authority.userinfo.username]
        )
    )
}
