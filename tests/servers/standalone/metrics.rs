//! `/metrics`: where it is served, what it counts, and that the shipped rules, dashboard and manual match it.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use hickory_proto::rr::RecordType;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::collector::Collector;
use crate::support::dns;
use crate::support::metrics::{Scrape, shipped_names};
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::server::{LOOPBACK_MASTERS, Server};
use crate::support::update::create_zone;

#[tokio::test]
async fn dev_counts_requests_propagations_and_queries() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::dev(folder.path());
    let zone = create_zone(&server, "secret-name.example.");
    server.until_status(&zone, "ACTIVE");
    server.get("/v2/zones/11111111-2222-4333-8444-555555555555").is(404);
    server.get("/v2/secret-path").is(404);
    server.request("SECRETMETHOD", "/v2/zones", None);
    let before = Scrape::of(server.api());
    for (name, kind, tcp) in [
        ("secret-name.example.", RecordType::SOA, false),
        ("secret-name.example.", RecordType::SOA, true),
        ("missing.secret-name.example.", RecordType::A, false),
        ("other.example.", RecordType::A, true),
    ] {
        dns::ask(&server.dns(), name, kind, tcp).await;
    }
    let at = server.dns();
    let transfer = ["@127.0.0.1", "-p", &at.port.to_string(), "secret-name.example", "AXFR"];
    assert!(Command::new("dig").args(transfer).output().unwrap().status.success());

    let scrape = Scrape::until(server.api(), |scrape| {
        scrape.sum("ordain_dns_transfers_total", &["kind=axfr", "outcome=complete"]) == 1.0
    });
    let nameserver = format!("nameserver={at}");
    let once: [(&str, &[&str]); 12] = [
        ("ordain_http_requests_total", &["method=POST", "route=/v2/zones", "status=202"]),
        ("ordain_http_requests_total", &["method=GET", "route=/v2/zones/{zone_id}", "status=404"]),
        ("ordain_http_requests_total", &["method=OTHER"]),
        ("ordain_http_request_duration_seconds_count", &["method=POST"]),
        ("ordain_messages_total", &["service=central", "method=create_zone", "outcome=ok"]),
        ("ordain_messages_total", &["service=central", "method=get_zone", "outcome=rejected"]),
        ("ordain_propagations_total", &["outcome=propagated"]),
        ("ordain_propagation_duration_seconds_count", &[]),
        ("ordain_nameserver_lag_seconds_count", &[&nameserver]),
        ("ordain_nameserver_polls_total", &[&nameserver, "outcome=current"]),
        ("ordain_dns_zones", &[]),
        ("ordain_condition_healthy", &["condition=database"]),
    ];
    for (name, labels) in once {
        assert_eq!(scrape.sum(name, labels), 1.0, "{name} {labels:?}\n{}", scrape.text);
    }
    for labels in [
        ["transport=udp", "rcode=NOERROR"],
        ["transport=tcp", "rcode=NOERROR"],
        ["transport=udp", "rcode=NXDOMAIN"],
        ["transport=tcp", "rcode=REFUSED"],
    ] {
        let count = |scrape: &Scrape| scrape.sum("ordain_dns_queries_total", &labels);
        assert_eq!(count(&scrape) - count(&before), 1.0, "{labels:?}");
    }
    assert_eq!(scrape.sum("ordain_nameserver_missed_propagations_total", &[]), 0.0);
    let id = zone.rsplit('/').next().unwrap();
    assert!(!scrape.text.to_lowercase().contains("secret") && !scrape.text.contains(id), "{}", scrape.text);
    Scrape::until(server.api(), |scrape| {
        scrape.sum("ordain_messages_queued", &[]) + scrape.sum("ordain_messages_running", &[]) == 0.0
    });
    server.post_empty("/metrics").is(405);
    assert!(server.read("/openapi.json")["paths"]["/metrics"].is_object());
}

#[test]
fn earliest_signature_expiry_is_two_weeks_after_signing() {
    const NAME: &str = "ordain_dnssec_earliest_expiry_timestamp_seconds";
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::dev(folder.path());
    Scrape::until(server.api(), |scrape| scrape.sum(NAME, &[]).is_infinite());
    let zone = create_zone(&server, "example.org.");
    server.put(&format!("{zone}/dnssec"), json!({"enabled": true})).is(200);
    server.until_status(&zone, "ACTIVE");
    // The gauges are read at start.
    server.kill();
    server.start_again();
    let scrape = Scrape::until(server.api(), |scrape| scrape.sum(NAME, &[]) > 0.0);
    let left = scrape.sum(NAME, &[]) - scrape.sum("ordain_database_gauges_timestamp_seconds", &[]);
    assert_eq!((left / 86_400.0).round(), 14.0);
}

#[test]
fn serve_keeps_metrics_off_the_api_port_and_can_disable_them() {
    for (enabled, on_health) in [(true, 200), (false, 404)] {
        let (folder, health) = (tempfile::tempdir().unwrap(), free_port());
        let settings = format!("health.listen = [\"{health}\"]\nmetrics.enabled = {enabled}\n");
        let server = Server::serve_natively(folder.path(), &settings);
        assert_eq!((health.get("/metrics").status, server.get("/metrics").status), (on_health, 404));
    }
}

/// Runs first without a worker, and then with a second name server that does not answer.
fn gauges_follow_the_zones(folder: &Path, database: &str) {
    let (api, dns) = (free_port(), free_port());
    let silent = std::net::UdpSocket::bind("127.0.0.1:0").unwrap();
    let silent = silent.local_addr().unwrap();
    let start = |services: &str, nameservers: &[SocketAddr]| {
        let servers: Vec<_> =
            nameservers.iter().map(|at| json!({"host": "127.0.0.1", "port": at.port()})).collect();
        let ns_records = json!([{"hostname": "ns1.example.net.", "priority": 1}]);
        let pool = json!({
            "name": "default",
            "ns_records": ns_records,
            "nameservers": servers,
            "targets": [{"type": "native"}],
        });
        std::fs::write(folder.join("pools.yaml"), json!([pool]).to_string()).unwrap();
        let timeout = if nameservers.len() > 1 { "worker.propagation_timeout = \"3s\"\n" } else { "" };
        let settings = format!(
            "api.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\ndatabase.url = \"{database}\"\n{timeout}\
             pools.file = \"{}/pools.yaml\"\nmetrics.database_interval = \"100ms\"\n",
            folder.display()
        );
        let mut part = Part::start(folder, "ordain", services, &settings);
        part.until_ready();
        part
    };
    let create = |name: &str| {
        let zone = json!({"name": name, "email": "admin@example.org"});
        api.post("/v2/zones", &zone).is(202);
    };
    let until_zones = |part: &Part, wanted: [f64; 3]| {
        let statuses = ["status=ACTIVE", "status=PENDING", "status=ERROR"];
        Scrape::until(part.health(), |scrape| {
            statuses.map(|status| scrape.sum("ordain_zones", &[status])) == wanted
        })
    };
    let stop = |mut part: Part| {
        part.terminate();
        assert!(part.until_ended().success());
    };

    let part = start("api,central,mdns", &[dns]);
    create("first.example.");
    let overdue = until_zones(&part, [0.0, 1.0, 0.0]).sum("ordain_propagation_overdue_seconds", &[]);
    assert!(overdue < 600.0, "{overdue}");
    Scrape::until(part.health(), |scrape| scrape.sum("ordain_propagation_overdue_seconds", &[]) > overdue);
    stop(part);

    let part = start("api,central,mdns,worker,producer", &[dns]);
    assert_eq!(until_zones(&part, [1.0, 0.0, 0.0]).sum("ordain_propagation_overdue_seconds", &[]), 0.0);
    Scrape::until(part.health(), |scrape| scrape.sum("ordain_service_instances", &["service=worker"]) == 1.0);
    stop(part);

    let part = start("api,central,mdns,worker", &[dns, silent]);
    create("second.example.");
    let scrape = Scrape::until(part.health(), |scrape| scrape.sum("ordain_zones", &["status=ERROR"]) >= 1.0);
    let silent = format!("nameserver={silent}");
    assert!(scrape.sum("ordain_propagations_total", &["outcome=failed"]) >= 1.0, "{}", scrape.text);
    assert!(scrape.sum("ordain_nameserver_missed_propagations_total", &[&silent]) >= 1.0, "{}", scrape.text);
    assert_eq!(scrape.sum("ordain_nameserver_lag_seconds_count", &[&silent]), 0.0);
    assert_eq!(scrape.sum("ordain_zones", &[]), 2.0);
}

#[test]
fn gauges_follow_the_zones_in_sqlite() {
    let folder = tempfile::tempdir().unwrap();
    gauges_follow_the_zones(folder.path(), &format!("sqlite:{}/ordain.db", folder.path().display()));
}

mod postgres {
    use super::*;

    #[tokio::test]
    async fn gauges_follow_the_zones_in_postgres() {
        gauges_follow_the_zones(tempfile::tempdir().unwrap().path(), &Postgres::shared().database().await);
    }

    #[tokio::test]
    async fn slow_write_is_counted_and_logged_with_its_operation_and_project() {
        let (folder, url) = (tempfile::tempdir().unwrap(), Postgres::shared().database().await);
        let server = Server::on_database_with(folder.path(), &url, "metrics.on_api = true\n");
        let zone = create_zone(&server, "example.org.");
        let (client, connection) = tokio_postgres::connect(&url, tokio_postgres::NoTls).await.unwrap();
        tokio::spawn(connection);
        let slow = "CREATE FUNCTION slow() RETURNS trigger LANGUAGE plpgsql AS \
                    'BEGIN PERFORM pg_sleep(1.1); RETURN NULL; END'; \
                    CREATE TRIGGER slow AFTER INSERT ON recordsets EXECUTE FUNCTION slow()";
        client.batch_execute(slow).await.unwrap();

        let set = json!({"name": "www.example.org.", "type": "A", "records": ["192.0.2.1"]});
        let created = server.post(&format!("{zone}/recordsets"), &set).is(202).body;
        let count = Scrape::of(server.api())
            .sum("ordain_slow_write_transactions_total", &["operation=change_recordsets"]);
        assert!(count >= 1.0);
        let parts = ["slow write transaction", "change_recordsets", created["project_id"].as_str().unwrap()];
        let log = server.log();
        assert!(log.lines().any(|line| parts.iter().all(|part| line.contains(part))), "{log}");
    }
}

#[test]
fn rules_and_dashboard_name_existing_metrics_and_the_manual_names_all() {
    let (folder, collector) = (tempfile::tempdir().unwrap(), Collector::start());
    let (api, dns, raft, place) = (free_port(), free_port(), free_port(), folder.path().display());
    let settings = format!(
        "api.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\ndatabase.url = \"sqlite:{place}/ordain.db\"\n\
         metrics.database_interval = \"100ms\"\ncoordinator.kind = \"raft\"\n\
         coordinator.state_path = \"{place}/raft\"\nalias.resolvers = [\"{dns}\"]\n{LOOPBACK_MASTERS}\
         coordinator.raft.listen = \"{raft}\"\ncoordinator.raft.peers = [\"{raft}\"]\n\
         coordinator.raft.secret = \"the secret of these tests\"\n{}",
        collector.setting()
    );
    let mut part = Part::start(folder.path(), "ordain", "api,central,mdns,worker,producer,sink", &settings);
    part.until_ready();
    for zone in [
        json!({"name": "example.org.", "email": "admin@example.org"}),
        json!({"name": "example.net.", "type": "SECONDARY", "masters": [dns.to_string()]}),
    ] {
        let created = api.post("/v2/zones", &zone).is(202);
        if zone["type"].is_null() {
            let path = format!("/v2/zones/{}/recordsets", created.body["id"].as_str().unwrap());
            let alias = json!({"name": "example.org.", "type": "ALIAS", "records": ["app.example.com."]});
            api.post(&path, &alias).is(202);
        }
    }
    // The cluster's test covers the broker and the local copy.
    let elsewhere = ["ordain_amqp_", "ordain_local_copy_", "ordain_signature_expiry_"];
    let mut wanted = shipped_names();
    wanted.retain(|name| !elsewhere.iter().any(|prefix| name.starts_with(prefix)));
    let scrape = Scrape::until(part.health(), |scrape| {
        wanted.is_subset(&scrape.names()) && scrape.sum("ordain_producer_shards", &[]) == 4096.0
    });
    assert_eq!((scrape.sum("ordain_raft_is_leader", &[]), scrape.sum("ordain_raft_voters", &[])), (1.0, 1.0));

    let manual = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs/reference/metrics.md");
    let manual = std::fs::read_to_string(manual).unwrap();
    for family in scrape.text.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()) {
        assert!(
            manual.contains(&format!("`{family}`")),
            "{family} is missing from docs/reference/metrics.md"
        );
    }
}
