//! The commands against a mock of the API whose replies lack fields, or have unknown ones.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::process::{Command, Stdio};
use std::sync::Arc;

use parking_lot::Mutex;
use serde_json::{Value, json};

use crate::support::part::program;

const ZONE_FILE: &str =
    "$ORIGIN example.org.\n$TTL 60\n@ SOA ns.example. a.example.org. 1 3600 600 86400 60\n@ NS ns.example.\n";

const ZONES: &str = "GET /v2/zones";
const RECORDSETS: &str = "GET /v2/zones/z1/recordsets";
const DNSSEC: &str = "GET /v2/zones/z1/dnssec";
const PLAN: &str = "POST /v2/zones/tasks/plan";
const CHANGESETS: &str = "POST /v2/zones/z1/changesets";

/// A request's method and path without the query, and the body of its response. An array has the bodies of successive
/// responses, the last of which is repeated.
type Route = (&'static str, Value);

/// An API that answers its routes with 200, or with 503 if that is their `code`, and all other requests with 404.
struct MockApi {
    address: SocketAddr,
    requests: Arc<Mutex<Vec<String>>>,
    folder: tempfile::TempDir,
}

impl MockApi {
    /// The mock lives as long as the test process. It has the zone example.org, unless `routes` replace the list.
    fn start(routes: impl Into<Vec<Route>>) -> Self {
        let mut routes = routes.into();
        routes.push((ZONES, json!({"zones": [zone()], "links": {}})));
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join("file"), ZONE_FILE).unwrap();
        let api = Self { address: listener.local_addr().unwrap(), requests: Arc::default(), folder };
        let requests = Arc::clone(&api.requests);
        std::thread::spawn(move || {
            listener.incoming().flatten().for_each(|client| drop(serve(&client, &routes, &requests)));
        });
        api
    }

    /// Runs a command, asserts its exit code, and returns stdout and stderr.
    #[track_caller]
    fn run(&self, code: i32, arguments: &str) -> String {
        let output = Command::new(program())
            .args(arguments.split(' '))
            .env_clear()
            .env("ORDAIN_URL", format!("http://{}", self.address))
            .current_dir(self.folder.path())
            .output()
            .unwrap();
        let text = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{arguments}: {text}");
        text
    }

    /// Asserts that a command fails because the reply to `request` lacks `field`, and that it changes nothing.
    #[track_caller]
    fn fails_without(&self, arguments: &str, request: &str, field: &str) {
        let text = self.run(1, arguments);
        assert!(text.contains(&missing(request, field)), "{arguments}: {text}");
        assert_eq!(self.writes(), Vec::<String>::new(), "{arguments}");
    }

    /// The requests so far that would have changed something.
    fn writes(&self) -> Vec<String> {
        let is_write = |request: &&String| !request.starts_with("GET ") && *request != PLAN;
        self.requests.lock().iter().filter(is_write).cloned().collect()
    }
}

/// Answers one request, and closes the connection.
fn serve(mut client: &TcpStream, routes: &[Route], requests: &Mutex<Vec<String>>) -> std::io::Result<()> {
    let mut reader = BufReader::new(client);
    let head = reader.by_ref().lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    let head: Vec<String> = head.collect();
    let length =
        head.iter().find_map(|line| line.to_lowercase().strip_prefix("content-length: ")?.parse().ok());
    reader.read_exact(&mut vec![0; length.unwrap_or(0)])?;
    let Some(first_line) = head.first() else { return Ok(()) };
    let request = first_line.split([' ', '?']).take(2).collect::<Vec<_>>().join(" ");
    let (status, body) = match routes.iter().find(|(route, _)| *route == request) {
        Some((_, Value::Array(bodies))) => {
            let earlier = requests.lock().iter().filter(|one| **one == request).count();
            ("200 OK", bodies[earlier.min(bodies.len() - 1)].to_string())
        }
        Some((_, body)) if body["code"] == 503 => ("503 Service Unavailable", body.to_string()),
        // Designate refuses this parameter.
        Some(_) if first_line.contains("include=health") => ("400 Bad Request", String::from("{}")),
        Some((_, body)) => ("200 OK", body.to_string()),
        None => ("404 Not Found", String::from("{}")),
    };
    requests.lock().push(request);
    write!(client, "HTTP/1.1 {status}\r\nConnection: close\r\nContent-Length: {}\r\n\r\n{body}", body.len())
}

fn missing(request: &str, field: &str) -> String {
    format!("unexpected answer to {request}: missing field `{field}`")
}

fn without(mut resource: Value, field: &str) -> Value {
    resource.as_object_mut().unwrap().remove(field).unwrap();
    resource
}

fn zone() -> Value {
    json!({
        "id": "z1", "name": "example.org.", "type": "PRIMARY", "status": "ACTIVE", "action": "NONE",
        "email": "a@example.org", "ttl": 60, "serial": 1, "description": null, "masters": [], "attributes": {},
        "pool_id": "p1", "version": 1, "created_at": "2026-01-01T00:00:00.000000", "updated_at": null,
    })
}

/// A plan that deletes most of the zone.
fn plan() -> Value {
    json!({
        "zone_id": "z1", "zone_name": "example.org.", "mass_deletion": true, "differences": [],
        "summary": {"create": 0, "replace": 0, "delete": 20, "unchanged": 1, "left_alone": 0},
        "changeset": {"changes": []}, "errors": [], "total_errors": 0, "warnings": [], "total_warnings": 0,
        "notes": [], "total_notes": 0,
    })
}

#[test]
fn complete_plan_needs_force_for_a_mass_deletion() {
    let api = MockApi::start([(PLAN, plan()), (CHANGESETS, json!({"changes": []}))]);
    assert!(api.run(1, "zone apply file").contains("the plan deletes 20 recordsets"));
    assert!(api.writes().is_empty());
    assert!(api.run(0, "zone apply file --force").contains("APPLIED"));
    assert_eq!(api.writes(), [CHANGESETS]);
}

#[test]
fn plan_without_any_one_field_is_not_applied() {
    for field in plan().as_object().unwrap().keys() {
        let api = MockApi::start([(PLAN, without(plan(), field)), (CHANGESETS, json!({"changes": []}))]);
        api.fails_without("zone apply file", PLAN, field);
    }
}

#[test]
fn recordset_is_not_written_back_without_its_present_values() {
    let recordset = json!({
        "id": "r1", "name": "www.example.org.", "type": "A", "records": ["192.0.2.1"], "ttl": null,
        "description": null, "version": 3, "zone_id": "z1", "status": "ACTIVE", "action": "NONE",
        "created_at": "2026-01-01T00:00:00.000000", "updated_at": null,
    });
    let start = |recordset: Value| {
        let page = json!({"recordsets": [recordset], "links": {}});
        MockApi::start([(RECORDSETS, page), (CHANGESETS, json!({"changes": []}))])
    };
    let add = "record add example.org www A 192.0.2.2";
    for field in ["records", "ttl", "description", "version"] {
        start(without(recordset.clone(), field)).fails_without(add, RECORDSETS, field);
    }
    let api = start(recordset);
    api.run(0, add);
    assert_eq!(api.writes(), [CHANGESETS]);
}

#[test]
fn outside_name_servers_are_not_replaced_without_the_present_ones() {
    let request = "GET /v2/zones/z1/ns";
    let api = MockApi::start([(request, json!({"records": [], "pool": [], "glue": [], "warnings": []}))]);
    api.fails_without("zone ns example.org --add ns.example.net", request, "extra");
}

#[test]
fn hosted_zone_does_not_pass_its_check_without_warnings_or_marker() {
    let request = "GET /v2/zones/z1/warnings";
    for field in ["warnings", "marker"] {
        let api = MockApi::start([(request, without(json!({"warnings": [], "marker": null}), field))]);
        api.fails_without("zone check --hosted example.org --fail-on-warnings", request, field);
    }
}

#[test]
fn list_without_its_items_or_links_is_an_error() {
    for field in ["zones", "links"] {
        let api = MockApi::start([(ZONES, without(json!({"zones": [], "links": {}}), field))]);
        api.fails_without("zone list", ZONES, field);
    }
}

#[test]
fn deletion_asks_if_a_reply_does_not_say_that_the_zone_is_empty_and_unsigned() {
    let counted = json!({"metadata": {"total_count": 2}});
    let unsigned = json!({"ds_was_offered": false});
    for (page, dnssec, warning) in [
        (json!({"metadata": {}}), unsigned, missing(RECORDSETS, "total_count")),
        (counted, json!({}), missing(DNSSEC, "ds_was_offered")),
    ] {
        let api = MockApi::start([(RECORDSETS, page), (DNSSEC, dnssec)]);
        let mut script = Command::new("script")
            .args(["--quiet", "--command", "\"$PROGRAM\" zone delete example.org", "/dev/null"])
            .env("PROGRAM", program())
            .env("ORDAIN_URL", format!("http://{}", api.address))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let mut keyboard = script.stdin.take().unwrap();
        writeln!(keyboard, "n").unwrap();
        let shown = String::from_utf8(script.wait_with_output().unwrap().stdout).unwrap();
        assert!(shown.contains(&warning) && shown.contains("was not deleted"), "{shown}");
        assert!(api.writes().is_empty());
    }
}

#[test]
fn deletion_names_dependent_records_and_goes_on_without_them() {
    let request = "GET /v2/zones/z1/dependents";
    let delete = "DELETE /v2/zones/z1";
    let record = json!({"name": "example.net.", "type": "MX", "record": "10 mail.example.org."});
    let listed = json!({"dependents": [record], "total": 3});
    for (reply, expected) in [
        (listed, "\n  example.net. MX 10 mail.example.org.\n  and 2 more\n"),
        (json!({}), "failed to look for records that depend on the zone"),
    ] {
        let api = MockApi::start([(request, reply), (delete, zone())]);
        let text = api.run(0, "zone delete example.org --yes");
        assert!(text.contains(expected), "{text}");
        assert_eq!(api.writes(), [delete]);
    }
    let older = MockApi::start([(delete, zone())]);
    assert_eq!(older.run(0, "zone delete example.org --yes"), "example.org. is being deleted\n");
}

#[test]
fn zone_list_matches_a_part_of_an_international_label() {
    let mut zone = zone();
    zone["name"] = json!("xn--mller-kva.example.");
    let api = MockApi::start([(ZONES, json!({"zones": [zone], "links": {}}))]);
    for (pattern, is_listed) in [("*MÜL*", true), ("mü*.example", true), ("ül*", false), ("*ü*ü*", false)]
    {
        assert_eq!(
            api.run(0, &format!("zone list --name {pattern}")).contains("xn--"),
            is_listed,
            "{pattern}"
        );
    }
}

#[test]
fn output_keeps_unknown_fields() {
    let mut zone = zone();
    zone["added_later"] = json!({"nested": [1]});
    let page = json!({"zones": [zone], "links": {}});
    let api = MockApi::start([(ZONES, page), ("GET /v2/zones/z1", zone.clone())]);
    let json = |arguments| serde_json::from_str::<Value>(&api.run(0, arguments)).unwrap();
    assert_eq!(json("zone list --json"), json!([zone]));
    assert_eq!(json("zone show example.org --json"), zone);
    assert!(api.run(0, "zone show example.org").contains("added_later"));
}

#[test]
fn import_task_of_designate_needs_no_findings() {
    let task = json!({"id": "t1", "status": "COMPLETE", "message": "imported", "zone_id": "z1"});
    let api = MockApi::start([
        ("POST /v2/zones/tasks/imports", json!({"id": "t1"})),
        ("GET /v2/zones/tasks/imports/t1", task),
    ]);
    assert!(api.run(0, "zone import file").contains("COMPLETE"));
}

#[test]
fn busy_server_is_asked_for_a_plan_again_and_then_fails_the_zone() {
    const EDIT: &str = "POST /v2/zones/z1/plans";
    let session = ("GET /v2/session", json!({"project_id": null}));
    let api = MockApi::start([session, (EDIT, json!({"code": 503, "type": "overloaded"}))]);
    assert!(api.run(1, "record replace 192.0.2.1 192.0.2.2 --yes").contains("ERROR   503"));
    assert_eq!(api.writes(), [EDIT; 4]);
}

#[test]
fn failure_says_whether_the_write_may_have_been_made() {
    const IMPORT: &str = "POST /v2/zones/tasks/imports";
    let away = || json!({"code": 503, "type": "instance_lost"});
    for (routes, command, expected) in [
        (vec![(CHANGESETS, away())], "record delete example.org www A", "the change may have been made: 503"),
        (vec![(IMPORT, away())], "zone import file", "the change may have been made: 503"),
        (vec![(IMPORT, json!({"id": "t1"}))], "zone import file", "the import was accepted"),
        (vec![], "zone import file --url http://127.0.0.1:1", "ERROR   no answer"),
    ] {
        let text = MockApi::start(routes).run(1, command);
        assert!(text.contains(expected), "{command}: {text}");
    }
}

#[test]
fn wait_on_a_busy_zone_ends_once_its_own_change_has_propagated() {
    const STATUS: &str = "GET /v2/zones/z1/nameservers/status";
    let mut pending = zone();
    pending["status"] = json!("PENDING");
    let start = |statuses: Value| {
        MockApi::start([
            (CHANGESETS, json!({"changes": [{"result": "deleted", "recordset": {"id": "r1", "type": "A"}}]})),
            ("GET /v2/zones/z1", pending.clone()),
            (STATUS, statuses),
        ])
    };
    let status =
        |newest: u64, propagated: u64| json!({"generation": newest, "propagated_generation": propagated});
    let delete = "record delete example.org www A --wait";

    let api = start(json!([status(7, 5), status(8, 6), status(9, 7)]));
    assert!(api.run(0, delete).contains("deleted"));
    assert_eq!(api.requests.lock().iter().filter(|request| *request == STATUS).count(), 3);
}
