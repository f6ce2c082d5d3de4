//! Secondary zones that follow BIND 9 by IXFR and over TLS, BIND following mdns over TLS, and `allow_masters`.

use std::net::SocketAddr;
use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::nameservers::drivers::deployment::Deployment;
use crate::nameservers::secondary::{create, until_serial};
use crate::support::bind::Bind;
use crate::support::client::Client as _;
use crate::support::nameserver::{NameServer, Product};
use crate::support::ports::free_port;
use crate::support::rabbitmq::certificates;
use crate::support::server::{LOOPBACK_MASTERS, Server, run};
use crate::support::update::create_zone;
use crate::support::wait::until;

/// Adds statements to the configuration of a running BIND, and one line to its options.
fn reconfigure(bind: &Bind, statements: &str, option: &str) {
    let file = bind.folder().join("named.conf");
    let text = std::fs::read_to_string(&file).unwrap();
    let text = text.replace("allow-new-zones", &format!("{option}\nallow-new-zones"));
    std::fs::write(&file, format!("{statements}\n{text}")).unwrap();
    bind.control(&["reconfig"]).unwrap_or_else(|error| panic!("{error}\n{}", bind.log()));
}

/// A BIND with the zone `example.org.`, whose journal has the differences between the versions.
struct Primary(Bind);

impl Primary {
    fn start(records: &str) -> Self {
        let primary = Self(Bind::start());
        primary.add_zone(records);
        primary
    }

    fn add_zone(&self, records: &str) {
        self.write(1, records);
        let journal = "ixfr-from-differences yes; max-ixfr-ratio unlimited; max-journal-size unlimited;";
        let options = format!("{{ type primary; file \"theirs.zone\"; {journal} }};");
        self.0.control(&["addzone", "example.org", &options]).unwrap();
    }

    fn write(&self, serial: u32, records: &str) {
        let soa = format!("@ SOA ns.example.net. admin.example.org. {serial} 3600 3600 86400 60");
        let text = format!("$TTL 300\n{soa}\n@ NS ns.example.net.\n{records}\n");
        std::fs::write(self.0.folder().join("theirs.zone"), text).unwrap();
    }

    fn publish(&self, serial: u32, records: &str) {
        self.write(serial, records);
        self.0.control(&["reload", "example.org"]).unwrap();
        until("BIND to load the zone", || self.0.log().contains(&format!("loaded serial {serial}\n")));
    }

    fn address(&self) -> String {
        self.0.dns().to_string()
    }

    /// Has the server refresh the zone, and checks that both then serve the same records.
    fn expect_followed(&self, server: &Server, zone: &str, serial: u32) {
        server.post_empty(&format!("{zone}/tasks/xfr")).is(202);
        until_serial(server, zone, serial);
        assert_eq!(transfer(server.dns().port, &[]), transfer(self.0.dns().port(), &[]), "{}", server.log());
    }

    /// Checks how many differences and how many whole zones BIND has sent for signed requests.
    fn expect_transfers(&self, incremental: usize, whole: usize) {
        until("BIND to log its transfers", || {
            self.0.log().matches("started: TSIG").count() >= incremental + whole
        });
        let count = |kind: &str| self.0.log().matches(&format!("': {kind} started: TSIG")).count();
        assert_eq!((count("IXFR"), count("AXFR")), (incremental, whole), "{}", self.0.log());
    }
}

/// The sorted records of `example.org.`, or dig's error.
fn transfer(port: u16, options: &[&str]) -> Vec<String> {
    let mut dig = Command::new("dig");
    dig.args(["@127.0.0.1", "-p", &port.to_string(), "+time=30", "+noall", "+answer", "example.org", "AXFR"]);
    let text = String::from_utf8(dig.args(options).output().unwrap().stdout).unwrap();
    let mut lines: Vec<String> = text.lines().map(str::to_owned).collect();
    lines.sort();
    lines
}

/// Starts a server without the producer's timer for refreshes. A tick between a request and the start of its refresh
/// repeats the transfer, so the transfers could not be counted.
fn serve_without_timer(folder: &Path, settings: &str) -> Server {
    Server::serve_natively(folder, &format!("producer.enabled_tasks = [\"recovery\"]\n{settings}"))
}

/// Creates the secondary zone with BIND's key, so that BIND's log tells the server's transfers from dig's.
fn create_signed(server: &Server, primary: &Primary, master: &str) -> String {
    let zone = create(server, &[format!("127.0.0.1:{}", free_port().port())]);
    let key = json!({
        "name": "ordain", "algorithm": "hmac-sha256", "secret": primary.0.secret(), "scope": "ZONE",
        "resource_id": zone.rsplit('/').next(),
    });
    server.post("/v2/tsigkeys", &key).is(201);
    server.patch(&zone, json!({"masters": [master]})).is(202);
    until_serial(server, &zone, 1);
    zone
}

#[test]
fn changes_arrive_by_ixfr_and_otherwise_by_axfr() {
    let base = "www A 192.0.2.1\nwww A 192.0.2.2\nold TXT gone\nalias CNAME www\nodd TYPE65280 \\# 1 01";
    let primary = Primary::start(base);
    let folder = tempfile::tempdir().unwrap();
    let settings =
        "worker.xfr.max_records = 2000\n[central.quotas]\nzone_recordsets = -1\nzone_records = -1\n";
    let server = serve_without_timer(folder.path(), &format!("{LOOPBACK_MASTERS}{settings}"));
    let zone = create_signed(&server, &primary, &primary.address());

    // Two versions in one response, which spans several messages.
    let hosts: String = (0..1500).map(|n| format!("host{n} TXT {n:040}\n")).collect();
    primary.publish(2, "www A 192.0.2.2\nwww A 192.0.2.3\nbrief A 192.0.2.4\nalias CNAME www");
    let third = format!("www 60 A 192.0.2.2\nalias MX 10 Mail.example.net.\nodd TYPE65280 \\# 1 02\n{hosts}");
    primary.publish(3, &third);
    primary.expect_followed(&server, &zone, 3);
    primary.expect_transfers(1, 1);
    let sets = server.read(&format!("{zone}/recordsets?limit=1"));
    assert_eq!(sets["metadata"]["total_count"], 1505);

    // A local edit must not outlive the next version, though the differences do not mention it.
    let local = json!({"name": "local.example.org.", "type": "A", "records": ["192.0.2.9"]});
    server.post(&format!("{zone}/recordsets"), &local).is(202);
    primary.publish(4, &third);
    primary.expect_followed(&server, &zone, 4);
    primary.expect_transfers(2, 2);
    primary.publish(5, &hosts);
    primary.expect_followed(&server, &zone, 5);
    primary.expect_transfers(3, 2);

    // Without its journal, BIND answers IXFR with the whole zone.
    primary.publish(6, &third);
    std::fs::remove_file(primary.0.folder().join("theirs.zone.jnl")).unwrap();
    primary.expect_followed(&server, &zone, 6);
    assert!(primary.0.log().contains("AXFR-style IXFR started"), "{}", primary.0.log());

    // Differences cannot take the zone past the limit of a full transfer.
    let more: String = (0..500).map(|n| format!("more{n} A 192.0.2.1\n")).collect();
    primary.publish(7, &format!("{third}{more}"));
    server.post_empty(&format!("{zone}/tasks/xfr")).is(202);
    until("the transfer to fail", || server.log().contains("more than 2000 records"));
    assert_eq!(server.read(&zone)["serial"], 6);
}

#[test]
fn differences_from_another_history_lead_to_axfr() {
    let primary = Primary::start("www A 192.0.2.1");
    let folder = tempfile::tempdir().unwrap();
    let server = serve_without_timer(folder.path(), LOOPBACK_MASTERS);
    let zone = create_signed(&server, &primary, &primary.address());
    primary.0.control(&["delzone", "example.org"]).unwrap();
    primary.add_zone("www A 192.0.2.2");
    primary.publish(2, "www A 192.0.2.3");
    primary.expect_followed(&server, &zone, 2);
    primary.expect_transfers(1, 2);
}

#[test]
fn xfr_task_takes_a_lower_serial_in_full() {
    let primary = Primary::start("www A 192.0.2.1");
    let folder = tempfile::tempdir().unwrap();
    let server = serve_without_timer(folder.path(), LOOPBACK_MASTERS);
    let zone = create_signed(&server, &primary, &primary.address());
    primary.publish(9, "www A 192.0.2.9");
    primary.expect_followed(&server, &zone, 9);
    primary.0.control(&["delzone", "example.org"]).unwrap();
    std::fs::remove_file(primary.0.folder().join("theirs.zone.jnl")).unwrap();
    primary.add_zone("www A 192.0.2.2");
    primary.expect_followed(&server, &zone, 1);
    primary.expect_transfers(1, 2);
}

fn trusting(authority: &Path, port: SocketAddr) -> String {
    let (port, authority) = (port.port(), authority.display());
    format!(
        "{LOOPBACK_MASTERS}worker.xfr.tls_ports = [{port}]\nworker.xfr.tls_ca_file = \"{authority}/ca.pem\"\n"
    )
}

#[test]
fn master_is_followed_over_tls_only_with_a_trusted_certificate() {
    let (primary, port) = (Primary::start("www A 192.0.2.1"), free_port());
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let [trusted, unknown] = folders.each_ref().map(|folder| folder.path().join("tls"));
    certificates(&trusted, port);
    let tls =
        format!("tls xot {{ cert-file \"{0}/cert.pem\"; key-file \"{0}/key.pem\"; }};", trusted.display());
    reconfigure(&primary.0, &tls, &format!("listen-on port {} tls xot {{ 127.0.0.1; }};", port.port()));

    // The certificate is checked against the name, not the address that `allow_masters` lets through.
    let server = serve_without_timer(folders[0].path(), &trusting(&trusted, port));
    let zone = create_signed(&server, &primary, &format!("localhost:{}", port.port()));
    primary.publish(2, "www A 192.0.2.2");
    primary.expect_followed(&server, &zone, 2);
    primary.expect_transfers(1, 1);

    certificates(&unknown, port);
    let server = Server::serve_natively(folders[1].path(), &trusting(&unknown, port));
    let zone = create(&server, &[port.to_string()]);
    until("the handshake to fail", || server.log().contains("invalid peer certificate"));
    assert!(server.read(&zone)["transferred_at"].is_null());

    let config = folders[1].path().join("missing.toml");
    std::fs::write(&config, trusting(&folders[1].path().join("missing"), port)).unwrap();
    let error = run(&["config", "check", "--config", &config.to_string_lossy()]).unwrap_err();
    assert!(error.contains("worker.xfr.tls_ca_file"), "{error}");
}

#[test]
fn bind_follows_mdns_over_tls() {
    let (folder, port, bind) = (tempfile::tempdir().unwrap(), free_port(), Bind::start());
    let tls = folder.path().display();
    certificates(folder.path(), port);
    let settings = format!(
        "mdns.allow_transfer = []\n[mdns.tls]\ncert_file = \"{tls}/cert.pem\"\nkey_file = \"{tls}/key.pem\"\n\
         listen_tls = [\"{port}\"]\n"
    );
    let server = Server::serve_natively(folder.path(), &settings);
    let zone = create_zone(&server, "example.org.");
    let add = |label: &str| {
        let set = json!({"name": format!("{label}.example.org."), "type": "A", "records": ["192.0.2.1"]});
        server.post(&format!("{zone}/recordsets"), &set).is(202);
    };
    ["a", "b", "c", "d"].into_iter().for_each(add);
    server.until_status(&zone, "ACTIVE");
    let key = json!({
        "name": "ordain", "algorithm": "hmac-sha256", "secret": bind.secret(), "scope": "ZONE",
        "resource_id": zone.rsplit('/').next(),
    });
    server.post("/v2/tsigkeys", &key).is(201);
    assert!(transfer(port.port(), &["+tls"]).concat().contains("Transfer failed"), "TLS alone opens nothing");

    reconfigure(
        &bind,
        &format!("tls mdns {{ ca-file \"{tls}/ca.pem\"; remote-hostname \"localhost\"; }};"),
        "",
    );
    let options = format!(
        "{{ type secondary; file \"copy.zone\"; primaries {{ 127.0.0.1 port {} key ordain tls mdns; }}; }};",
        port.port()
    );
    bind.control(&["trace", "3"]).unwrap();
    bind.control(&["addzone", "example.org", &options]).unwrap();
    until("BIND to transfer the zone", || {
        transfer(bind.dns().port(), &[]).concat().contains("d.example.org.")
    });
    add("later");
    server.until_status(&zone, "ACTIVE");
    bind.control(&["refresh", "example.org"]).unwrap();
    until("BIND to get the change", || {
        transfer(bind.dns().port(), &[]).concat().contains("later.example.org.")
    });
    until("BIND to log an IXFR", || bind.log().contains("got incremental response"));
}

#[test]
fn masters_outside_allow_masters_are_refused_and_not_contacted() {
    let primary = Primary::start("www A 192.0.2.1");
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::serve_natively(folder.path(), "worker.xfr.allow_masters = [\"127.0.0.1\"]\n");
    let port = primary.0.dns().port();
    let (named, outside) = (format!("localhost:{port}"), format!("127.0.0.2:{port}"));
    let expect_refused = |server: &Server, method: &str, path: &str, body| {
        let error = server.request(method, path, Some(&body)).is(400).body;
        assert_eq!(error["type"], "master_not_allowed", "{error}");
    };
    let secondary = |masters| json!({"name": "example.net.", "type": "SECONDARY", "masters": masters});
    expect_refused(&server, "POST", "/v2/zones", secondary(json!([named, outside])));
    let zone = create(&server, std::slice::from_ref(&named));
    until_serial(&server, &zone, 1);
    expect_refused(&server, "PATCH", &zone, json!({"masters": [outside]}));

    // As if the name had been pointed elsewhere after the zone's creation.
    server.kill();
    let config = folder.path().join("ordain.toml");
    let text = std::fs::read_to_string(&config).unwrap();
    std::fs::write(&config, text.replace("[\"127.0.0.1\"]", "[\"127.0.0.2\"]")).unwrap();
    server.start_again();
    expect_refused(&server, "POST", "/v2/zones", secondary(json!([named])));
    server.patch(&zone, json!({"masters": [named], "description": "same masters"})).is(202);
    primary.publish(2, "www A 192.0.2.2");
    server.post_empty(&format!("{zone}/tasks/xfr")).is(202);
    until("the master to be skipped", || server.log().contains("it has no allowed address"));
    assert_eq!(server.read(&zone)["serial"], 1);
    assert_eq!(primary.0.log().matches("XFR started").count(), 1);
}

#[test]
fn pool_follows_a_forced_transfer_with_a_lower_or_equal_serial() {
    let products = [Product::Bind, Product::PowerDns, Product::Nsd];
    let start = |mdns| products.map(|product| NameServer::start(product, mdns)).into();
    let cloud = Deployment::start_with(None, "[worker.xfr]\nallow_masters = ['127.0.0.1']\n", start);
    let mut primary = Primary(Bind::start());
    primary.write(2_026_122_601, "www A 192.0.2.1");
    primary.0.control(&["addzone", "example.org", "{ type primary; file \"theirs.zone\"; };"]).unwrap();
    let zone = create(&cloud.ordain, &[primary.address()]);
    until_serial(&cloud.ordain, &zone, 2_026_122_601);
    for address in ["192.0.2.2", "192.0.2.3"] {
        primary.0.stop();
        primary.write(2_026_010_101, &format!("www A {address}"));
        primary.0.start_again();
        cloud.ordain.post_empty(&format!("{zone}/tasks/xfr")).is(202);
        for server in &cloud.servers {
            let records = || crate::support::dnssec::transfer(server.dns().port, "example.org.").join("\n");
            until(&format!("{:?} to have {address}", server.product), || records().contains(address));
        }
        until_serial(&cloud.ordain, &zone, 2_026_010_101);
    }
}
