//! What `ordain pool add-server` does about the zones on the joining server.

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;

use super::{Host, ask};
use crate::support::dns;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::support::wait::until_async;

fn start_second(first: &Host) -> (Host, Server) {
    let second = Host::new();
    second.init(0, &format!("--ns ns2.example.org=127.0.0.1 --secondary-of {}", first.dns));
    let server = second.start();
    (second, server)
}

#[tokio::test]
async fn old_copies_are_replaced_and_unknown_zones_are_named() {
    let first = Host::new();
    let set_up = |address: &str| {
        first.init(0, "--ns ns1.example.org=127.0.0.1");
        let server = first.start();
        let head = "$ORIGIN example.org.\n@ 300 SOA ns1 admin 2024010101 3600 600 86400 300\n";
        std::fs::write(first.path("example.org.zone"), format!("{head}www 300 A {address}\n")).unwrap();
        first.as_admin("zone import example.org.zone --wait");
        server
    };
    let mut ns1 = set_up("192.0.2.1");
    let (second, ns2) = start_second(&first);
    let code = second.read("etc/join-code");
    let serves = async |address: &str| {
        until_async(address, async || ask(&ns2, "www.example.org.", RecordType::A).await == [address]).await;
    };
    assert!(!first.run(0, "pool add-server", &code).contains("already has zones"));
    ns1.kill();
    ns1.start_again();
    first.as_admin("zone create lost.example.org --wait");
    serves("192.0.2.1").await;

    // The first server is set up again, from a file with other records and the same serial.
    ns1.kill();
    drop(ns1);
    ["etc", "data"].into_iter().for_each(|folder| std::fs::remove_dir_all(first.path(folder)).unwrap());
    let mut ns1 = set_up("192.0.2.2");
    assert!(first.run(0, "pool add-server", &code).contains("run this command again"));
    ns1.kill();
    ns1.start_again();
    let text = first.run(1, "pool add-server", &code);
    for part in ["transferred again", "has lost.example.org., which the database lacks", "--remove-unknown"] {
        assert!(text.contains(part), "{part}: {text}");
    }
    serves("192.0.2.2").await;
    assert!(!ask(&ns2, "lost.example.org.", RecordType::SOA).await.is_empty());
}

#[tokio::test]
async fn child_zones_are_created_deepest_first_before_the_pool_has_the_server() {
    let first = Host::new();
    first.init(0, "--ns ns1.example.org=127.0.0.1");
    let _ns1 = first.start();
    for zone in ["example.org", "dev.example.org", "a.b.dev.example.org", "example.net"] {
        first.as_admin(&format!("zone create {zone} --wait"));
    }
    let (second, ns2) = start_second(&first);
    first.run(0, "pool add-server", &second.read("etc/join-code"));
    let answer = dns::ask(&ns2.dns(), "www.dev.example.org.", RecordType::A, false).await;
    assert_ne!(answer.metadata.response_code, ResponseCode::Refused, "it does not know the child yet");
    let database = rusqlite::Connection::open(second.path("data/ordain.db")).unwrap();
    let mut query = database.prepare("SELECT name FROM zones ORDER BY created_at").unwrap();
    let names: Vec<String> = query.query_map([], |row| row.get(0)).unwrap().map(Result::unwrap).collect();
    assert_eq!(names, ["a.b.dev.example.org.", "dev.example.org."]);
}

#[tokio::test]
async fn join_command_with_an_earlier_port_still_works() {
    let (first, second) = (Host::new(), Host::new());
    first.init(0, "--ns ns1.example.org=127.0.0.1");
    second.init(0, &format!("--ns ns2.example.org=127.0.0.1 --secondary-of {}", free_port()));
    let mut ns1 = first.start();
    let ns2 = second.start();
    assert!(first.run(0, "pool add-server", &second.read("etc/join-code")).contains("does not listen on"));
    ns1.kill();
    ns1.start_again();
    first.as_admin("zone create example.org --wait");
    assert!(!ask(&ns2, "example.org.", RecordType::SOA).await.is_empty());
}

#[tokio::test]
async fn server_enters_the_ns_records_once_it_serves_all_zones_and_leaves_with_one_command() {
    let first = Host::new();
    first.init(0, "--ns ns1.example.org=127.0.0.1");
    let mut ns1 = first.start();
    first.as_admin("zone create example.org --wait");
    let single = first.read("etc/pools.yaml");
    let (second, mut ns2) = start_second(&first);
    first.run(0, "pool add-server", &second.read("etc/join-code"));
    ns2.kill();
    ns1.kill();
    ns1.start_again();
    first.as_admin("zone create example.net --wait");
    for zone in ["example.org.", "example.net."] {
        assert_eq!(ask(&ns1, zone, RecordType::NS).await, ["ns1.example.org."]);
    }

    ns2.start_again();
    until_async("two NS records", async || ask(&ns1, "example.org.", RecordType::NS).await.len() == 2).await;
    assert!(!ask(&ns2, "example.net.", RecordType::SOA).await.is_empty());

    first.run(0, "pool remove-server ns2.example.org", "");
    assert_eq!(first.read("etc/pools.yaml"), single);
    assert!(!first.path("etc/ns2.example.org.pem").exists());
    assert!(first.run(1, "pool remove-server ns2.example.org", "").contains("removed already"));
}

#[test]
fn proxy_on_the_same_host_opens_no_transfers() {
    let host = Host::new();
    host.init(0, "--ns ns1.example.org=192.0.2.5 --ns ns2.example.org=192.0.2.6");
    let config: toml::Table = host.read("etc/ordain.toml").parse().unwrap();
    assert_eq!(config["mdns"]["allow_transfer"].to_string(), r#"["192.0.2.5/32", "192.0.2.6/32"]"#);
}

#[tokio::test]
async fn dead_second_server_blocks_no_client_and_is_caught_up() {
    let first = Host::new();
    first.init(0, "--ns ns1.example.org=127.0.0.1");
    let mut ns1 = first.start();
    let (second, mut ns2) = start_second(&first);
    first.run(0, "pool add-server", &second.read("etc/join-code"));
    ns1.kill();
    ns1.set("ORDAIN__HEARTBEAT__INTERVAL", "1s".into());
    ns1.start_again();
    for zone in ["example.org", "old.example"] {
        first.as_admin(&format!("zone create {zone} --wait"));
    }
    until_async("two NS records", async || ask(&ns2, "old.example.", RecordType::NS).await.len() == 2).await;

    ns2.kill();
    for change in
        ["record set example.org www A 192.0.2.1", "zone create new.example", "zone delete old.example"]
    {
        first.as_admin(&format!("{change} --wait"));
    }

    ns2.start_again();
    until_async("all three changes", async || {
        ask(&ns2, "www.example.org.", RecordType::A).await == ["192.0.2.1"]
            && !ask(&ns2, "new.example.", RecordType::SOA).await.is_empty()
            && ask(&ns2, "old.example.", RecordType::SOA).await.is_empty()
    })
    .await;
}
