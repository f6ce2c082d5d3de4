//! PTR records of floating IPs that Neutron has named, with a real Keystone and Kolla's defaults.
//!
//! [`Driver`] replays the requests for reverse zones that Neutron 29.0.0 was recorded to send.

use hickory_proto::rr::RecordType;
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::dns;
use crate::support::keystone::Keystone;
use crate::support::neutron::Neutron;
use crate::support::reply::Reply;
use crate::support::server::Server;
use crate::support::wait::until;

const ZONE: &str = "113.0.203.in-addr.arpa.";
const NAME: &str = "40.113.0.203.in-addr.arpa.";
const NAMED: &str = "5f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";
const IN_OTHER_ZONE: &str = "6f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";
const OF_GUEST: &str = "7f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";
const IN_WIDE_ZONE: &str = "8f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";
const MAIL: &str = "mail.example.org.";

/// Neutron's client for reverse zones, which logs in as the service user.
struct Driver<'a> {
    server: &'a Server,
    token: String,
}

impl Driver<'_> {
    fn send(&self, method: &str, path: &str, body: Option<&Value>) -> Reply {
        let headers = [("X-Auth-Token", self.token.as_str()), ("X-Designate-Edit-Managed-Records", "True")];
        self.server.api().with_headers(&headers).request(method, path, body)
    }

    fn zone_id(&self) -> Option<String> {
        self.send("GET", &format!("/v2/zones?name={ZONE}"), None).is(200).column("zones", "id").pop()
    }

    fn create(&self, host: &str) {
        if self.zone_id().is_none() {
            let description = "An in-addr.arpa. zone for reverse lookups set up by Neutron.";
            let zone = json!({"name": ZONE, "type": "PRIMARY", "email": "admin@example.org", "description": description});
            self.send("POST", "/v2/zones", Some(&zone)).is(202);
        }
        let zone = format!("/v2/zones/{}", self.zone_id().unwrap());
        self.send("GET", &zone, None).is(200);
        self.send("POST", &format!("{zone}/recordsets"), Some(&ptr(NAME, host))).is(202);
    }

    /// Returns false if there was no record, which Neutron only logs.
    fn delete(&self) -> bool {
        let sets = format!("/v2/zones/{}/recordsets", self.zone_id().unwrap());
        let found = self.send("GET", &format!("{sets}?name={NAME}"), None).is(200);
        let Some(id) = found.column("recordsets", "id").pop() else { return false };
        self.send("DELETE", &format!("{sets}/{id}"), None).is(202);
        true
    }
}

fn ptr(name: &str, host: &str) -> Value {
    json!({"name": name, "type": "PTR", "records": [host]})
}

fn until_served(server: &Server, name: &str, host: &str) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    until(&format!("{name} is {host:?}"), || {
        let answer = runtime.block_on(dns::answer(&server.dns(), name, RecordType::PTR, false));
        answer.unwrap_or_default().concat() == host
    });
}

#[test]
fn project_replaces_neutrons_ptr_and_no_other_projects() {
    let folder = tempfile::tempdir().unwrap();
    let keystone = Keystone::start(folder.path(), 3600);
    let [service, one, two] = ["service", "one", "two"].map(|name| keystone.make_project(name));
    keystone.make_user("ordain", &service, &["admin", "service"]);
    keystone.make_user("ada", &one, &["member", "reader"]);
    keystone.make_user("ben", &two, &["member", "reader"]);
    let mut neutron = Neutron::start(folder.path());
    let ips = [
        (NAMED, "203.0.113.40"),
        (IN_OTHER_ZONE, "198.51.100.9"),
        (OF_GUEST, "203.0.113.41"),
        (IN_WIDE_ZONE, "198.18.1.9"),
    ];
    neutron.has(&[("one", &ips.map(|(id, address)| (id, address, one.as_str())))]);
    let settings = format!(
        "auth.strategy = \"keystone\"\nauth.keystone.auth_url = \"{}\"\nauth.keystone.password = \"secret\"\n\
         neutron.endpoints = [\"R1|{}\"]\n",
        keystone.url(),
        neutron.url("one")
    );
    let server = Server::serve_natively(folder.path(), &settings);
    let driver = Driver { server: &server, token: keystone.project_token("ordain", "service") };
    let ada = server.api().with_token(&keystone.project_token("ada", "one"));
    let ben = server.api().with_token(&keystone.project_token("ben", "two"));
    let path = |id: &str| format!("/v2/reverse/floatingips/R1:{id}");
    let (named, set, unset) = (path(NAMED), json!({"ptrdname": MAIL}), json!({"ptrdname": null}));

    // As in Designate, this API neither shows nor removes Neutron's own record. Only the address's project replaces it.
    driver.create("web.example.org.");
    ada.get(&named).is(200).has("ptrdname", Value::Null);
    ada.patch(&named, &unset).refused(404, "not_found");
    ben.patch(&named, &set).refused(404, "not_found");
    until_served(&server, NAME, "web.example.org.");
    ada.patch(&named, &set).is(202).has("ptrdname", MAIL);
    ada.get(&named).is(200).has("ptrdname", MAIL);
    until_served(&server, NAME, MAIL);
    let zone = format!("/v2/zones/{}", driver.zone_id().unwrap());
    ada.get(&zone).refused(404, "zone_not_found");

    // The floating IP moves to another port, and to a third after the project has removed its record.
    assert!(driver.delete());
    driver.create("db.example.org.");
    ada.get(&named).is(200).has("ptrdname", Value::Null);
    until_served(&server, NAME, "db.example.org.");
    ada.patch(&named, &set).is(202);
    ada.patch(&named, &unset).is(202);
    until_served(&server, NAME, "");
    assert!(!driver.delete());
    driver.create("app.example.org.");

    // It is released.
    ada.patch(&named, &set).is(202);
    until_served(&server, NAME, MAIL);
    assert!(driver.delete());
    until_served(&server, NAME, "");

    // Neutron's zone covers a /16.
    let wide = json!({"name": "18.198.in-addr.arpa.", "email": "admin@example.org"});
    driver.send("POST", "/v2/zones", Some(&wide)).is(202);
    ada.patch(&path(IN_WIDE_ZONE), &set).is(202);
    until_served(&server, "9.1.18.198.in-addr.arpa.", MAIL);

    // Another project's record stays, both in its own zone and in a zone that the service project shares with it.
    let theirs = json!({"name": "100.51.198.in-addr.arpa.", "email": "ben@example.org"});
    let theirs = format!("/v2/zones/{}", ben.post("/v2/zones", theirs).is(202).id());
    driver.send("POST", &format!("{zone}/shares"), Some(&json!({"target_project_id": two}))).succeeds();
    for (id, zone, name) in [
        (IN_OTHER_ZONE, &theirs, "9.100.51.198.in-addr.arpa."),
        (OF_GUEST, &zone, "41.113.0.203.in-addr.arpa."),
    ] {
        ben.post(&format!("{zone}/recordsets"), ptr(name, "ben.example.org.")).is(202);
        ada.patch(&path(id), &set).refused(409, "duplicate_recordset");
        until_served(&server, name, "ben.example.org.");
    }
}
