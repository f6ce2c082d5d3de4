//! Tokens that are made through the API, with the real binary: the command line, networks, Keystone and storage.

mod access_log;
mod command_line;
mod expiry;
mod policy;
mod storage;

use std::net::TcpListener;

use serde_json::json;

use crate::support::client::{Client as _, Scope as _};
use crate::support::server::Server;
use crate::support::tokens::{BY_TOKEN, Holder};

#[test]
fn networks_are_checked_against_the_client_behind_trusted_proxies() {
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::serve_natively(folder.path(), BY_TOKEN);
    let owner = Holder::of_static(server.api(), &folder.path().join("ordain.toml"), "p1", "member");
    let local = owner.token(&json!({"name": "local", "networks": ["2001:db8::/32", "127.0.0.0/8"]}));
    let office = owner.token(&json!({"name": "office", "networks": ["192.0.2.0/24"]}));
    let from = |holder: &Holder, client: &str| {
        holder.with_headers(&[("X-Forwarded-For", client)]).get("/v2/zones").status
    };
    let keys = format!("/v2/zones/{}/update_keys", local.zone("example.org."));
    local.post(&keys, json!({"name": "k"})).is(403);
    office.get("/v2/zones").is(403).has("message", "This token may not be used from 127.0.0.1");

    server.set("ORDAIN__API__ENABLE_PROXY_HEADERS_PARSING", "true".into());
    for (proxies, expected) in [("198.51.100.1", [403, 403, 200]), ("127.0.0.1", [200, 403, 403])] {
        server.kill();
        server.set("ORDAIN__API__TRUSTED_PROXIES", proxies.into());
        server.start_again();
        assert_eq!(
            [from(&office, "192.0.2.7"), from(&office, "unknown"), from(&local, "192.0.2.7")],
            expected
        );
    }
}

#[test]
fn client_cannot_pass_for_its_proxy_or_choose_the_header() {
    let folder = tempfile::tempdir().unwrap();
    let settings = format!("{BY_TOKEN}api.enable_proxy_headers_parsing = true\n");
    let mut server = Server::serve_natively(folder.path(), &settings);
    let owner = Holder::of_static(server.api(), &folder.path().join("ordain.toml"), "p1", "member");
    let internal = owner.token(&json!({"name": "internal", "networks": ["127.0.0.0/8", "192.0.2.0/24"]}));
    // The proxy appends the second header to whatever the client has sent.
    let through_proxy = |sent: (&str, &str), client: &str| {
        internal.with_headers(&[sent, ("X-Forwarded-For", client)]).get("/v2/zones").status
    };
    let forged = [("X-Forwarded-For", "\u{e9}"), ("Forwarded", "x"), ("Forwarded", "for=192.0.2.7")];
    assert_eq!(forged.map(|sent| through_proxy(sent, "198.51.100.1")), [403; 3]);
    assert_eq!(through_proxy(("Forwarded", "for=198.51.100.1"), "192.0.2.7"), 403);

    server.kill();
    server.set("ORDAIN__API__TRUSTED_PROXY_HEADER", "x-forwarded-for".into());
    server.start_again();
    assert_eq!(forged.map(|sent| through_proxy(sent, "198.51.100.1")), [403; 3]);
    assert_eq!(through_proxy(("Forwarded", "for=198.51.100.1"), "192.0.2.7"), 200);
}

#[test]
fn beside_keystone_they_work_only_if_allowed_and_never_reach_it() {
    let folder = tempfile::tempdir().unwrap();
    let keystone = TcpListener::bind("127.0.0.1:0").unwrap();
    keystone.set_nonblocking(true).unwrap();
    let settings = format!(
        "{BY_TOKEN}api.console = true\n[auth.keystone]\nauth_url = \"http://{}\"\npassword = \"x\"\nrevocation_interval = \"0s\"\n\
         timeout = \"200ms\"\n",
        keystone.local_addr().unwrap()
    );
    let mut server = Server::serve_natively(folder.path(), &settings);
    let owner = Holder::of_static(server.api(), &folder.path().join("ordain.toml"), "p1", "member");
    let zone = owner.zone("example.org.");
    let token = owner.token(&json!({"name": "certbot", "rules": [{"zone_id": zone, "types": ["TXT"]}]}));

    server.set("ORDAIN__AUTH__STRATEGY", "keystone".into());
    for (accepted, status) in [("false", 401), ("true", 200)] {
        server.kill();
        server.set("ORDAIN__AUTH__TOKENS__ACCEPT_WITH_KEYSTONE", accepted.into());
        server.start_again();
        token.get("/v2/zones").is(status);
    }
    token.recordset(&zone, "a.example.org.", "TXT", "x");
    token.delete(&format!("/v2/zones/{zone}")).is(403);
    token.delete("/console/login").is(204);
    token.get("/v2/zones").is(200);
    assert!(keystone.accept().is_err(), "keystone was asked");
    // A static token is Keystone's to judge, and that does not answer.
    owner.get("/v2/zones").is(503);
    assert!(!server.log().contains(&token.secret));
}
