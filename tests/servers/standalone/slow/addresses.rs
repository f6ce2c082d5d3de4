//! A server whose host gets and loses addresses, in a network namespace. Making one needs root.

use std::net::SocketAddr;
use std::process::Command;

use serde_json::json;

use crate::support::client::Client as _;
use crate::support::netns::{Namespaces, Way};
use crate::support::part::program;
use crate::support::server::Server;
use crate::support::wait::until;

const LATE: &str = "2001:db8::53";
const ROUTED: &str = "2001:db8:1::7";

#[test]
fn address_is_reported_while_it_is_missing_and_answered_on_once_it_returns() {
    let (namespaces, folder) = (Namespaces::make(1), tempfile::tempdir().unwrap());
    let (enter, ipv4) = (namespaces.enter(0), namespaces.address(0, Way::Services));
    let (config, place) = (folder.path().join("ordain.toml"), folder.path().display());
    let settings = format!(
        "api.listen = ['{ipv4}:9001', '[{LATE}]:9001']\nauth.strategy = 'none'\nheartbeat.interval = '500ms'\n\
         mdns.listen = ['{ipv4}:53', '[{LATE}]:53', '[::]:5353']\nmdns.answer_queries = true\n\
         database.url = 'sqlite:{place}/ordain.db'\ncoordinator.state_path = '{place}/coordinator'\n"
    );
    std::fs::write(&config, settings).unwrap();
    let (ordain, config) = (program(), config.display().to_string());
    let serve = ["netns", "exec", &enter[3], &ordain, "serve", "--config", &config];
    let (api, dns) = (SocketAddr::new(ipv4, 9001), SocketAddr::new(ipv4, 53));
    let server = Server::start_program(enter[0].clone(), &serve, api, dns, folder.path());
    let zone = server.post("/v2/zones", json!({"name": "example.org.", "email": "a@example.org"})).is(202);
    server.until_status(&format!("/v2/zones/{}", zone.id()), "ACTIVE");

    let inside = |command: &str| {
        let output = Command::new(&enter[0]).args(&enter[1..]).args(command.split(' ')).output().unwrap();
        String::from_utf8(output.stdout).unwrap()
    };
    let answers =
        |to: &str| inside(&format!("dig +short +tries=1 example.org SOA {to}")).contains("a.example.org.");
    let status = || inside(&format!("{ordain} status --config {config}"));
    let is_reported = || status().contains(&format!("the address {LATE} of [api] listen is missing"));
    for _ in 0..2 {
        until("the address to be reported", is_reported);
        assert!(answers(&format!("@{ipv4}")));
        inside(&format!("ip address add {LATE}/128 dev lo"));
        until("the problem to end", || status().starts_with("OK"));
        assert!(answers(&format!("@{LATE}")) && answers(&format!("@{LATE} +tcp")));
        inside(&format!("ip address delete {LATE}/128 dev lo"));
    }

    inside(&format!("ip -6 route add local {ROUTED}/128 dev lo"));
    assert!(
        answers(&format!("@{ROUTED} -p 5353 -b ::1")),
        "the wildcard socket responds from a routed address"
    );
}
