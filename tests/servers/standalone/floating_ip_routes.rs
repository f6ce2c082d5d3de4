//! The routes for PTR records of floating IPs, end to end with a fake Neutron.

use std::path::Path;

use hickory_proto::rr::RecordType;
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::dns;
use crate::support::neutron::Neutron;
use crate::support::ports::free_port;
use crate::support::rabbitmq::certificates;
use crate::support::server::Server;
use crate::support::wait::until;

/// Starts a server without Keystone, with the Neutron endpoints in its configuration.
fn serve(folder: &Path, neutron: &Neutron) -> Server {
    let endpoints = format!("\"R1|{}\", \"R2|{}/\"", neutron.url("one"), neutron.url("two"));
    Server::serve_natively(folder, &format!("neutron.endpoints = [{endpoints}]\nneutron.timeout = \"2s\"\n"))
}

const PATH: &str = "/v2/reverse/floatingips";
const A: &str = "5f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";
const B: &str = "6f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";
const C: &str = "7f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";
const D: &str = "8f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";

fn ptr_in_dns(server: &Server, name: &str) -> Vec<String> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    runtime.block_on(dns::answer(&server.dns(), name, RecordType::PTR, false)).unwrap_or_default()
}

#[test]
fn ptr_below_a_dname_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    let mut neutron = Neutron::start(folder.path());
    neutron.has(&[("one", &[(A, "203.0.113.40", "p1")]), ("two", &[])]);
    let server = serve(folder.path(), &neutron);
    let name = "113.0.203.in-addr.arpa.";
    let dname = json!({"name": name, "type": "DNAME", "records": ["reverse.example.net."]});
    let zone = crate::support::update::create_zone(&server, name);
    server.post(&format!("{zone}/recordsets"), &dname).is(202);
    let ptr = json!({"ptrdname": "www.example.org."});
    server
        .api()
        .acting_as("p1", "member,reader")
        .patch(&format!("{PATH}/R1:{A}"), &ptr)
        .refused(400, "invalid_recordset_location");
}

#[test]
fn api_lists_shows_sets_and_unsets_ptrs() {
    let folder = tempfile::tempdir().unwrap();
    let mut neutron = Neutron::start(folder.path());
    neutron.has(&[
        // More than one page of results.
        ("one", &[(A, "203.0.113.40", "p1"), (B, "203.0.113.41", "p1"), (C, "203.0.113.42", "p1")]),
        ("two", &[(D, "2001:db8::15", "p1"), (A, "203.0.113.99", "p2")]),
    ]);
    let server = serve(folder.path(), &neutron);
    let [member, reader, other, nobody] =
        [("p1", "member,reader"), ("p1", "reader"), ("p2", "member"), ("", "member")]
            .map(|(project, roles)| server.api().acting_as(project, roles));
    let path = |id: &str| format!("{PATH}/{id}");
    let (a, d) = (format!("R1:{A}"), format!("R2:{D}"));

    // Floating IPs of all regions are listed, initially without records.
    let listed = member.get(PATH).is(200);
    let items = listed.body["floatingips"].as_array().unwrap().clone();
    let ids: Vec<_> = items.iter().map(|item| item["id"].as_str().unwrap().to_owned()).collect();
    assert_eq!(ids, [a.clone(), format!("R1:{B}"), format!("R1:{C}"), d.clone()]);
    let own = format!("http://{}{PATH}", server.api());
    assert_eq!(listed.body["links"], json!({"self": own}));
    assert_eq!(
        items[0],
        json!({
            "id": a, "description": null, "address": "203.0.113.40", "ptrdname": null, "ttl": null,
            "action": "NONE", "status": "INACTIVE", "links": {"self": format!("{own}/{a}")}
        })
    );
    assert_eq!(reader.get(&path(&a)).body, items[0]);
    assert_eq!(neutron.asked().lines().filter(|line| !line.ends_with("without token")).count(), 0);

    // Set records for an IPv4 and an IPv6 address.
    let name = json!({"ptrdname": "www.example.org.", "description": "a web server", "ttl": 600});
    let set = member.patch(&path(&a), &name).is(202);
    let shown = set.body;
    assert_eq!((&shown["ptrdname"], &shown["ttl"]), (&json!("www.example.org."), &json!(600)));
    assert_eq!((&shown["status"], &shown["action"]), (&json!("PENDING"), &json!("CREATE")));
    member.patch(&path(&d), json!({"ptrdname": "six.example.org."})).is(202);
    until("both records are ACTIVE", || {
        let listed = reader.get(PATH).body;
        [0, 3].iter().all(|at| listed["floatingips"][at]["status"] == "ACTIVE")
    });
    assert_eq!(ptr_in_dns(&server, "40.113.0.203.in-addr.arpa."), ["www.example.org."]);
    let v6 = format!("5.1.{}8.b.d.0.1.0.0.2.ip6.arpa.", "0.".repeat(22));
    assert_eq!(ptr_in_dns(&server, &v6), ["six.example.org."]);

    // Omitted fields are reset.
    let changed = member.patch(&path(&a), json!({"ptrdname": "new.example.org."})).body;
    assert_eq!((&changed["description"], &changed["ttl"]), (&Value::Null, &json!(3600)));
    assert_eq!(member.patch(&path(&a), json!({})).text, "null");
    assert_eq!(member.get(&path(&a))["ttl"], 3600);
    for id in [&a, &format!("R1:{B}")] {
        assert_eq!(member.patch(&path(id), json!({"ttl": 60})).text, "null");
    }
    assert_eq!(member.get(&path(&a))["ttl"], 3600);

    // Invalid and unauthorized requests.
    for (id, body, caller, status, kind) in [
        (a.as_str(), json!({"ptrdname": "no dot"}), &member, 400, "invalid_object"),
        (&a, json!({"ptrdname": "x.", "address": "203.0.113.1"}), &member, 400, "invalid_object"),
        (&a, json!({"ptrdname": "x.", "colour": "red"}), &member, 400, "invalid_object"),
        (&a, json!([]), &member, 400, "invalid_object"),
        ("R1", json!({"ptrdname": "x.example.org."}), &member, 400, "bad_request"),
        ("R1:5f1e9c548f0a4e658a6f0b9d8d7c6b5a", json!({"ptrdname": null}), &member, 400, "bad_request"),
        (
            "R%201:5f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a",
            json!({"ptrdname": null}),
            &member,
            400,
            "bad_request",
        ),
        (&a, json!({"ptrdname": "x.example.org."}), &other, 404, "not_found"),
        (&a, json!({"ptrdname": null}), &other, 404, "not_found"),
        (&a, json!({"ptrdname": "x.example.org."}), &reader, 403, "forbidden"),
        (&a, json!({"ptrdname": "x.example.org."}), &nobody, 401, "missing_project_id"),
        ("R9:5f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a", json!({"ptrdname": null}), &member, 404, "not_found"),
        (&format!("R1:{B}"), json!({"ptrdname": null}), &member, 404, "not_found"),
    ] {
        caller.patch(&path(id), &body).refused(status, kind);
    }
    other.get(&path(&a)).is(404);
    for (method, target, status) in [("POST", PATH, 405), ("DELETE", PATH, 405), ("GET", "/v2/reverse", 405)]
    {
        member.request(method, target, None).is(status);
    }

    // One IP moves to another project in Neutron. The other's record is unset through the API.
    neutron.has(&[("one", &[(A, "203.0.113.40", "p2")]), ("two", &[(D, "2001:db8::15", "p1")])]);
    let theirs = other.get(PATH).body;
    assert_eq!(
        (&theirs["floatingips"][0]["id"], &theirs["floatingips"][0]["status"]),
        (&json!(a), &json!("INACTIVE"))
    );
    member.get(&path(&a)).is(404);
    let unset = member.patch(&path(&d), json!({"ptrdname": null}));
    assert_eq!((unset.status, unset.text.as_str()), (202, "null"));
    member.patch(&path(&d), json!({"ptrdname": null})).is(404);
    until("both records are gone", || {
        ptr_in_dns(&server, "40.113.0.203.in-addr.arpa.").is_empty() && ptr_in_dns(&server, &v6).is_empty()
    });
}

#[test]
fn neutron_outage_returns_504_and_keeps_ptrs() {
    let folder = tempfile::tempdir().unwrap();
    let mut neutron = Neutron::start(folder.path());
    neutron.has(&[("one", &[(A, "203.0.113.40", "p1")]), ("two", &[])]);
    let server = serve(folder.path(), &neutron);
    let member = server.api().acting_as("p1", "member");
    let path = format!("{PATH}/R1:{A}");
    member.patch(&path, json!({"ptrdname": "www.example.org."})).is(202);
    let shown = || member.get(&path);
    until("the record is ACTIVE", || shown()["status"] == "ACTIVE");
    let refused = |what: &str| {
        for (method, target, body) in [
            ("GET", PATH, None),
            ("GET", path.as_str(), None),
            ("PATCH", path.as_str(), Some(json!({"ptrdname": null}))),
            ("PATCH", path.as_str(), Some(json!({"ptrdname": "new.example.org."}))),
        ] {
            let answer = member.request(method, target, body.as_ref());
            assert_eq!(answer.status, 504, "{what}: {method} {target} {}", answer.text);
            assert_eq!(answer.body["type"], "neutron_communication_failure");
        }
    };
    for mode in ["broken", "busy", "nonsense", "hang"] {
        neutron.behaves(mode);
        refused(mode);
    }
    neutron.behaves("fine");
    assert_eq!(shown()["ptrdname"], "www.example.org.");
    neutron.kill();
    refused("gone");
    assert_eq!(ptr_in_dns(&server, "40.113.0.203.in-addr.arpa."), ["www.example.org."]);
    neutron.start_again();
    assert_eq!(shown()["status"], "ACTIVE");
}

#[test]
fn missing_neutron_returns_no_endpoint() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), "");
    for path in [PATH.to_owned(), format!("{PATH}/R1:{A}")] {
        server.api().acting_as("p1", "member").get(&path).refused(403, "no_endpoint");
    }
}

#[test]
fn neutron_certificate_is_verified_against_ca() {
    let folder = tempfile::tempdir().unwrap();
    let (own, other) = (folder.path().join("own"), folder.path().join("other"));
    for folder in [&own, &other] {
        certificates(folder, free_port());
    }
    let mut neutron = Neutron::start_encrypted(folder.path(), &own);
    neutron.has(&[("one", &[(A, "203.0.113.40", "p1")])]);
    let serving = |name: &str, authority: Option<&Path>| {
        let folder = folder.path().join(name);
        std::fs::create_dir_all(&folder).unwrap();
        let authority =
            authority.map(|folder| format!("neutron.ca_file = \"{}\"\n", folder.join("ca.pem").display()));
        let settings = format!(
            "neutron.endpoints = [\"R1|{}\"]\nneutron.timeout = \"30s\"\n{}",
            neutron.url("one"),
            authority.unwrap_or_default()
        );
        Server::serve_natively(&folder, &settings)
    };
    let good = serving("good", Some(&own));
    let listed = good.api().acting_as("p1", "member").get(PATH);
    assert_eq!((listed.status, &listed.body["floatingips"][0]["id"]), (200, &json!(format!("R1:{A}"))));
    let asked = neutron.asked();
    // The certificate is rejected with both the system CAs and an unrelated CA.
    for (name, authority) in [("system", None), ("other", Some(other.as_path()))] {
        let server = serving(name, authority);
        server.api().acting_as("p1", "member").get(PATH).refused(504, "neutron_communication_failure");
    }
    assert_eq!(neutron.asked(), asked, "a request was sent to an untrusted server");
}
