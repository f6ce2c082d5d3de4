//! `ordain serve` split across processes on a real broker and PostgreSQL, started in any order.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::support::client::{Client as _, Scope as _};
use crate::support::dns::answer;
use crate::support::http::try_request;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::Rabbit;
use crate::support::server::run;
use crate::support::wait::{until, until_some};

/// Settings shared by all processes.
fn common(database: &str, broker: &str) -> String {
    format!(
        "database.url = \"{database}\"\ntransport.kind = \"amqp\"\ntransport.amqp.urls = [\"{broker}\"]\n\
         heartbeat.interval = \"1s\"\n"
    )
}

fn pools(folder: &Path, dns: SocketAddr) -> String {
    let file = folder.join("pools.yaml");
    let text = format!(
        "- name: default\n  ns_records: [{{hostname: ns1.example.net., priority: 1}}]\n  \
         nameservers: [{{host: 127.0.0.1, port: {}}}]\n  targets: [{{type: native}}]\n",
        dns.port()
    );
    std::fs::write(&file, text).unwrap();
    format!("pools.file = \"{}\"\n", file.display())
}

fn create(api: SocketAddr, name: &str) -> Option<String> {
    let zone = json!({"name": name, "email": "admin@example.org"});
    let created = api.post("/v2/zones", &zone);
    if created.status == 503 {
        assert!(created.header("Retry-After").is_some(), "{created:?}");
        return None;
    }
    Some(format!("/v2/zones/{}", created.is(202).id()))
}

fn until_active(api: SocketAddr, zone: &str) {
    until(&format!("{zone} to be ACTIVE"), || api.get(zone)["status"] == "ACTIVE");
}

#[tokio::test]
async fn services_wait_for_dependencies_in_any_start_order() {
    let (postgres, mut broker) = (Postgres::start(&["fsync=off"]), Rabbit::start());
    let database = postgres.database().await;
    postgres.stop();
    broker.stop();
    let outage_start = Instant::now();
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let common = common(&database, &broker.url());
    let (api, second_api, dns) = (free_port(), free_port(), free_port());
    let listen = |what: &str, at: SocketAddr| format!("{common}{what}.listen = [\"{at}\"]\n");
    let central = common.clone() + &pools(folder, dns);

    // Start the callers first and central last.
    let mut callers = vec![
        Part::start(folder, "api", "api", &listen("api", api)),
        Part::start(folder, "api-2", "api", &listen("api", second_api)),
        Part::start(folder, "producer", "producer", &common),
        Part::start(folder, "worker", "worker", &common),
        Part::start(folder, "worker-2", "worker", &common),
    ];
    let mut on_database = vec![Part::start(folder, "mdns", "mdns", &listen("mdns", dns))];
    for part in &mut callers {
        let report = part.until_health(|report| report.contains("broker: 127.0.0.1"));
        assert!(!report.contains("database"), "needs no database: {report}");
    }
    for part in &mut on_database {
        part.until_health(|report| {
            report.contains("broker: 127.0.0.1") && report.contains("database: database is")
        });
    }
    let asked = Instant::now();
    until_some("the API to listen", || {
        try_request(api, "GET", "/healthcheck/live", "").map(|live| live.status)
    })
    .eq(&200)
    .then_some(())
    .unwrap();
    assert_eq!(create(api, "early.example."), None);
    assert!(asked.elapsed() < Duration::from_secs(30));

    // Start the broker first. The APIs then only lack central.
    broker.start_again();
    for part in &mut callers[..2] {
        part.until_health(|report| !report.contains("broker"));
    }
    assert_eq!(create(api, "early.example."), None);
    on_database.push(Part::start(folder, "central", "central", &central));
    on_database.push(Part::start(folder, "central-2", "central", &central));
    for part in &mut on_database {
        part.until_health(|report| !report.contains("broker") && report.contains("database: database is"));
    }
    postgres.start_again();
    for part in on_database.iter_mut().chain(&mut callers) {
        part.until_ready();
    }
    let zone = until_some("a zone to be accepted", || create(api, "example.org."));
    until_active(second_api, &zone);
    let at = HostPort::new(dns.ip().to_string(), dns.port());
    answer(&at, "example.org.", RecordType::SOA, false).await.unwrap();

    // A missing dependency is logged when its state changes, not on every retry.
    for part in on_database.iter().chain(&callers) {
        let log = part.log();
        let logged = |what: &str| log.lines().filter(|line| line.contains(what)).count();
        assert!(logged("dependency unavailable") <= 12, "{log}");
        // The broker and the database each get one reminder per full minute.
        let reminders = 2 * usize::try_from(outage_start.elapsed().as_secs() / 60).unwrap();
        assert!(logged("dependency still unavailable") <= reminders, "{log}");
    }

    // Services recover automatically from a database outage and a broker outage.
    postgres.stop();
    let report = on_database[0].until_health(|report| report != "OK");
    assert!(report.contains("database"), "{report}");
    assert_eq!(create(api, "example.net."), None);
    broker.kill();
    callers[0].until_health(|report| report.contains("broker"));
    assert_eq!(create(api, "example.net."), None);
    postgres.start_again();
    broker.start_again();
    for part in on_database.iter_mut().chain(&mut callers) {
        part.until_ready();
    }
    let zone = until_some("a zone to be accepted", || create(second_api, "example.net."));
    until_active(api, &zone);
    for mut part in on_database.into_iter().chain(callers) {
        part.stop();
    }
}

#[tokio::test]
async fn startup_waits_for_database_creation_and_migration() {
    let postgres = Postgres::shared();
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let url = postgres.url("later");
    let settings =
        format!("database.url = \"{url}\"\ndatabase.migrate = false\nmdns.listen = [\"{}\"]\n", free_port());
    let mut part = Part::start(folder, "behind", "central,worker,mdns,producer", &settings);
    part.until_health(|report| report.contains("\"later\" does not exist"));
    let admin = postgres.client("postgres").await;
    admin.batch_execute("CREATE DATABASE later").await.unwrap();
    part.until_health(|report| report.contains("ordain db migrate"));
    let config = folder.join("behind.toml");
    run(&["db", "migrate", "--config", &config.to_string_lossy()]).unwrap();
    part.until_ready();

    // Authentication failures are retried too, because the role or its password may be set up later.
    let wrong = format!("postgresql://locked:wr0ng@127.0.0.1:{}/later?sslmode=disable", postgres.port());
    let mut refused = Part::start(folder, "refused", "central", &settings.replace(&url, &wrong));
    let report = refused.until_health(|report| report.contains("28P01"));
    assert!(!report.contains("wr0ng") && !refused.log().contains("wr0ng"));
}

#[tokio::test]
async fn unrecoverable_startup_errors_exit_the_process() {
    let postgres = Postgres::shared();
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let url = postgres.database().await;
    let settings = format!("database.url = \"{url}\"\n");
    let mut part = Part::start(folder, "first", "central,worker", &settings);
    part.until_ready();
    let (_, name) = url.split_once("127.0.0.1").unwrap();
    let name = name.split_once('/').unwrap().1.split_once('?').unwrap().0;
    let admin = postgres.client(name).await;
    let newer = "INSERT INTO refinery_schema_history (version, name, applied_on, checksum) \
                 SELECT 9000, 'newer', applied_on, checksum FROM refinery_schema_history LIMIT 1";
    admin.batch_execute(newer).await.unwrap();
    // A host that is not upgraded yet keeps running, because it may have a local copy to answer from.
    Part::start(folder, "older", "central", &settings)
        .until_health(|health| health.contains("upgrade this host"));
    admin.batch_execute("DELETE FROM refinery_schema_history WHERE version = 9000").await.unwrap();
    let taken = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    let busy = taken.local_addr().unwrap();
    for (name, services, more, complaint) in [
        (
            "trust",
            "central",
            format!("transport.kind = \"amqp\"\ntransport.amqp.ca_file = \"{}/none\"\n", folder.display()),
            "none",
        ),
        ("busy", "api", format!("api.listen = [\"{busy}\"]\n"), "cannot listen"),
        ("pools", "central", String::from("pools.file = \"/does/not/exist\"\n"), "/does/not/exist"),
    ] {
        let mut part = Part::start(folder, name, services, &format!("{settings}{more}"));
        let status = part.until_ended();
        assert!(!status.success() && part.log().contains(complaint), "{name}: {}", part.log());
    }
}

#[test]
fn health_details_appear_only_on_health_listener() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let (api, broker) = (free_port(), free_port());
    let disable = folder.join("disabled");
    let settings = format!(
        "api.listen = [\"{api}\"]\ntransport.kind = \"amqp\"\ntransport.amqp.urls = [\"amqp://{broker}/%2f\"]\n\
         health.disable_by_file = \"{}\"\n",
        disable.display()
    );
    let mut part = Part::start(folder, "api", "api", &settings);
    part.until_health(|report| report.contains(&format!("broker: {broker}")));
    until_some("the API to listen", || try_request(api, "GET", "/healthcheck/live", ""));
    let get = |at: SocketAddr, path, accept| {
        let answer = at.with_headers(&[("Accept", accept)]).get(path);
        (answer.status, if accept == "application/json" { answer.body } else { Value::from(answer.text) })
    };
    let (json, text) = ("application/json", "text/plain");
    let (status, logged) = get(api, "/healthcheck", text);
    assert_eq!(status, 503);
    assert!(logged.as_str().unwrap().contains("broker is missing"), "{logged}");
    assert!(!logged.as_str().unwrap().contains(&broker.to_string()), "{logged}");
    let (status, logged) = get(part.health(), "/healthcheck", json);
    assert_eq!((status, &logged["detailed"]), (503, &json!(true)));
    let broker_part =
        logged["reasons"].as_array().unwrap().iter().find(|part| part["class"] == "broker").unwrap();
    assert_eq!(broker_part["reason"], "MISSING");
    assert!(broker_part["details"].as_str().unwrap().contains(&broker.to_string()), "{logged}");
    for at in [api, part.health()] {
        assert_eq!(get(at, "/healthcheck/live", text), (200, json!("OK")));
        assert_eq!(get(at, "/healthcheck/traffic", text), (200, json!("OK")));
    }
    std::fs::write(&disable, "").unwrap();
    assert_eq!(get(api, "/healthcheck/traffic", text), (503, json!("DISABLED BY FILE")));
    let logged = json!({"detailed": false, "reasons": ["DISABLED BY FILE"]});
    assert_eq!(get(api, "/healthcheck/traffic", json), (503, logged));
    api.request("HEAD", "/healthcheck/traffic", None).is(503);
    assert_eq!(get(api, "/healthcheck/live", text), (200, json!("OK")));
    std::fs::remove_file(&disable).unwrap();
    api.request("HEAD", "/healthcheck/traffic", None).is(204);
}
