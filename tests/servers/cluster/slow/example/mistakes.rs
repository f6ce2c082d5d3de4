//! Each mistake is made in the running example, and `ordain doctor` names its cause and its remedy.

use std::net::UdpSocket;

use super::cluster::{BROKER_PASSWORD, DATABASE_PASSWORD, ExampleCluster, SERVICES, run};
use crate::support::ports::free_port;
use crate::support::wait::until;

#[test]
fn doctor_names_each_mistake_and_changes_nothing() {
    let mut site = ExampleCluster::prepare();
    site.start();
    for service in SERVICES {
        site.until_clean(service);
    }
    let before = state(&site);
    broker_mistakes(&site);
    database_mistakes(&site);
    configuration_mistakes(&site);
    key_file_mistakes(&site);
    assert_eq!(state(&site), before);

    pool_mistakes(&site);
    site.start_one("producer", 2, &[("COORDINATOR__RAFT__SECRET", "not the secret of the others")]);
    until("the producer to listen", || site.parts[&("producer", 2)].log().contains("coordinator listening"));
    until("the wrong secret to be named", || {
        site.doctor("producer", &[]).to_string().contains("wrong secret")
    });
    site.doctor("producer", &[]).finds("coordinator", &site.raft[2].to_string(), "[coordinator.raft] secret");
}

/// What a process that had started would have left in the broker, the database, the name servers or the Raft cluster.
fn state(site: &ExampleCluster) -> Vec<String> {
    let mut state = site.broker_objects();
    state.extend([
        site.sql("SELECT name, serial, status FROM zones ORDER BY name"),
        site.sql("SELECT name, version FROM pools"),
        site.sql("SELECT count(*) FROM service_statuses"),
    ]);
    for bind in &site.binds {
        let status = bind.control(&["status"]).unwrap();
        state.push(status.lines().find(|line| line.starts_with("number of zones")).unwrap().to_owned());
    }
    let cluster = run(&mut site.ordain("producer", &["cluster", "status", "--json"]));
    let cluster: serde_json::Value = serde_json::from_str(&cluster).unwrap();
    state.extend(
        cluster["status"]["members"].as_array().unwrap().iter().map(|member| member["node"].to_string()),
    );
    state
}

fn broker_mistakes(site: &ExampleCluster) {
    let at = site.rabbit.address();
    let good = format!("amqp://ordain:{BROKER_PASSWORD}@{at}/ordain");
    let with = |url: &str| site.doctor("api", &[("TRANSPORT__AMQP__URLS", &format!("{good},{url}"))]);
    let closed = free_port().to_string();
    for (url, problem, fix) in [
        (good.replace(BROKER_PASSWORD, "wrong"), "ACCESS_REFUSED", "the password in [transport.amqp] urls"),
        (format!("{good}-x"), "ordain-x not found", "the virtual host in [transport.amqp] urls"),
        (good.replace(&at.to_string(), &closed), closed.as_str(), "the port"),
        (good.replace("amqp:", "amqps:"), "amqps://", "does not speak TLS"),
        (
            format!("amqp://guest:guest@{at}/ordain"),
            "refused for user 'guest'",
            "set_permissions -p ordain guest",
        ),
        (site.rabbit.url(), "no central is connected", "virtual host"),
    ] {
        with(&url).finds("broker", problem, fix).passes("broker", "grants the permissions");
    }
    for (permissions, missing) in [
        (["^$", ".*", ".*"], "to configure on ordain.api.*"),
        ([".*", "^ordain", ".*"], "to write on amq.default"),
        ([".*", "^amq", "^$"], "to read on ordain.api.*, write on ordain.any"),
    ] {
        site.rabbit.control(&[&["set_permissions", "-p", "ordain", "guest"][..], &permissions].concat());
        with(&format!("amqp://guest:guest@{at}/ordain")).finds(
            "broker",
            missing,
            "rabbitmqctl set_permissions",
        );
    }
}

fn database_mistakes(site: &ExampleCluster) {
    let good = site.database_url();
    let with = |service, url: &str| site.doctor(service, &[("DATABASE__URL", url)]);
    with("central", &good.replace(DATABASE_PASSWORD, "wrong")).finds(
        "database",
        "password authentication failed",
        "the password in [database] url",
    );
    with("mdns", &good.replace("/ordain?", "/other?")).finds(
        "database",
        "does not exist",
        "create the database",
    );

    site.sql("CREATE ROLE reader LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO reader");
    let reader = good.replace("//ordain:", "//reader:");
    with("mdns", &reader).passes("database", "rights suffice");
    with("central", &reader).finds("database", "the role reader lacks privileges", "GRANT SELECT, INSERT");
    with("central", &reader.replace("/ordain?", "/postgres?")).finds("database", "may not create", "owner");

    let wrong_file = site.path("stray/ordain.db");
    with("central", &format!("sqlite:{}", wrong_file.display())).finds(
        "layout",
        "is SQLite",
        "[database] url",
    );
    assert!(!site.path("stray").exists());
}

fn configuration_mistakes(site: &ExampleCluster) {
    site.doctor("api", &[("TRANSPORT__KIND", "in-process")]).finds("layout", "central", "kind = \"amqp\"");
    site.doctor("producer", &[("COORDINATOR__KIND", "solo")]).finds("layout", "alone", "kind = \"raft\"");
    site.doctor("producer", &[("COORDINATOR__RAFT__SECRET", "not the secret of the others")]).finds(
        "coordinator",
        "wrong secret",
        "[coordinator.raft] secret",
    );
    site.doctor("mdns", &[("MDNS__ALLOW_TRANSFER", "198.51.100.0/24")]).finds(
        "transfers",
        "is not in [mdns] allow_transfer",
        "add 127.0.0.1 to [mdns] allow_transfer",
    );
    site.doctor("mdns", &[("MDNS__POOLS", "other")]).finds("transfers", "hides the pool", "[mdns] pools");
    site.doctor("mdns", &[("MDNS__QUERY_ENFORCE_TSIG", "true")]).finds("transfers", "has no key", "TSIG key");
    site.doctor("mdns", &[("SECRETS__KEYS", "first:b3RoZXJzb3RoZXJzb3RoZXJzb3RoZXJzb3RoZXJzb3Q=")]).finds(
        "secrets",
        "[secrets] keys",
        "",
    );
}

fn key_file_mistakes(site: &ExampleCluster) {
    let file = site.path("ns1.key");
    std::fs::copy(site.binds[1].key_file(), &file).unwrap();
    site.doctor("worker", &[]).finds("control channel", "wrong key", "rndc_key_file");
    std::fs::remove_file(&file).unwrap();
    site.doctor("worker", &[]).finds(
        "control channel",
        &format!("cannot read {}", file.display()),
        "rndc_key_file",
    );
    std::fs::copy(site.binds[0].key_file(), &file).unwrap();
}

fn pool_mistakes(site: &ExampleCluster) {
    let apply = |text: &str| {
        std::fs::write(site.path("pools.yaml"), text).unwrap();
        run(&mut site.ordain("central", &["pool", "update"]));
        site.doctor("worker", &[])
    };
    let (good, bind, other) = (site.pool_file(), &site.binds[0], free_port());
    let moved = |from: u16, to: u16| good.replace(&format!("port: {from}"), &format!("port: {to}"));
    apply(&moved(bind.rndc().port(), other.port())).finds(
        "control channel",
        "Connection refused",
        "rndc_port",
    );
    let silent = UdpSocket::bind(other).unwrap();
    apply(&moved(bind.dns().port(), other.port())).finds(
        "name server",
        &format!("{other} does not answer"),
        "nameservers",
    );
    drop(silent);
    apply(&moved(site.mdns[0].port(), other.port())).finds(
        "masters",
        &format!("{other} does not answer"),
        "`masters`",
    );
    apply(&moved(site.mdns[0].port(), bind.dns().port())).finds(
        "masters",
        "is the target itself",
        "`masters`",
    );
    apply(&good);
    site.until_clean("worker");
}
