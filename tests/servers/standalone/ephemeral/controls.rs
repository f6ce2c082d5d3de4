//! One table of scenarios runs through a test world and through the control port, and has the same results in both.

use hickory_proto::rr::RecordType;
use ordain::testing::{Publishing, ServerBehaviour};
use serde_json::{Value, json};

use super::SOA;
use super::subject::{DAY, Subject};
use crate::support::client::{Client as _, Scope as _};
use crate::support::wait::until;

const RECORDSETS: &str = "/v2/zones/*/recordsets";

type Scenario = fn(&Subject) -> Value;

fn scenarios() -> Vec<(&'static str, Scenario, Value)> {
    let both_caller_and_body = json!([[503, null, true], [503, null, true], [202, "test", true]]);
    vec![
        ("two failures", two_failures, both_caller_and_body),
        ("the second request", second_request, json!([200, 429, "7", 200])),
        ("a lost response", lost_response, json!([true, [null], ["192.0.2.2"]])),
        ("a delay", delay, json!([202, true])),
        ("unused faults", unused_faults, json!([true, false, true])),
        ("no such route", no_such_route, json!([true, true])),
        ("held and failing", held_and_failing, json!(["PENDING", [], ["192.0.2.2"]])),
        ("held zones", held_zones, json!([[], ["192.0.2.1"], 1, []])),
        ("a failed deletion", failed_deletion, json!("DELETE")),
        ("skipped time", skipped_time, json!([200, 1, 401, 0, 200])),
        ("after a reset", after_a_reset, json!([0, false, ["192.0.2.1"], [], 200])),
        ("an error after the write", error_after_the_write, json!([504, 409, true])),
        ("a late loss", late_loss, json!([true, true])),
        ("chosen requests", chosen_requests, json!([[200, 501], [200, 502], [400, 202], [503], 200])),
        ("too few uses", too_few_uses, json!([true, false])),
        ("ended sessions", ended_sessions, json!([[200, 401, 200], [200, 401, 200], 200, 200])),
        ("served changes", served_changes, json!([["192.0.2.2"], true, []])),
        ("a served import", served_import, json!(["192.0.2.3"])),
        // Last, because it changes what a reset returns to.
        ("a new seed", new_seed, json!([["192.0.2.2"], 200, 401])),
    ]
}

fn scenarios_of_name_servers() -> Vec<(&'static str, Scenario, Value)> {
    let address = json!(["192.0.2.1"]);
    vec![
        ("a lag", lag, json!([["192.0.2.2"], "NXDomain", "PENDING"])),
        ("failures", failing_name_servers, json!(["ServFail", "Refused", address, address])),
        ("queries", queries, json!([["www.example.org. A"], [], []])),
        ("served changes", served_on_name_servers, json!([["192.0.2.2"], ["192.0.2.2"], "NXDomain"])),
    ]
}

fn two_failures(subject: &Subject) -> Value {
    subject.add_fault(&json!({"method": "POST", "path": RECORDSETS, "times": 2, "status": 503})).unwrap();
    subject.add_record().unwrap().refused(503, "injected_fault");
    subject.add_record().unwrap().is(503);
    subject.add_record().unwrap().is(202);
    let has_body = |post: &Value| post["body"].as_str().unwrap().contains("192.0.2.2");
    subject.posts().iter().map(|post| json!([post["status"], post["project"], has_body(post)])).collect()
}

fn second_request(subject: &Subject) -> Value {
    let fault = json!({
        "method": "GET", "path": "/v2/zones", "skip": 1, "times": 1,
        "status": 429, "headers": {"Retry-After": "7"}, "body": "",
    });
    subject.add_fault(&fault).unwrap();
    let [first, second, third] = [(); 3].map(|()| subject.client().get("/v2/zones"));
    json!([first.status, second.status, second.header("retry-after"), third.status])
}

fn lost_response(subject: &Subject) -> Value {
    subject.add_fault(&json!({"method": "POST", "path": RECORDSETS, "lose_response": true})).unwrap();
    let is_lost = subject.add_record().is_none();
    subject.await_status("ACTIVE");
    json!([
        is_lost,
        Vec::from_iter(subject.posts().iter().map(|post| &post["status"])),
        subject.served("new")
    ])
}

fn delay(subject: &Subject) -> Value {
    subject.add_fault(&json!({"method": "POST", "path": RECORDSETS, "times": 1, "delay_ms": 300})).unwrap();
    let status = subject.add_record().unwrap().status;
    subject.add_record().unwrap().is(409);
    json!([status, subject.millis_between_posts() >= 300])
}

fn unused_faults(subject: &Subject) -> Value {
    subject.add_fault(&json!({"method": "GET", "path": "/v2/pools", "status": 500})).unwrap();
    let before = subject.has_unused_faults();
    subject.client().get("/v2/pools").is(500);
    let after = subject.has_unused_faults();
    subject.add_fault(&json!({"method": "DELETE", "path": "/**", "status": 500})).unwrap();
    subject.clear_faults();
    json!([before, after, subject.has_unused_faults()])
}

fn no_such_route(subject: &Subject) -> Value {
    let refusal = |method, path| {
        subject.add_fault(&json!({"method": method, "path": path, "status": 500})).unwrap_err()
    };
    json!([
        refusal("POST", "/zones/*/recordsets").contains("the API has no such path"),
        refusal("PATCH", "/v2/zones/*/recordsets/*").contains("takes only DELETE, GET, PUT"),
    ])
}

fn held_and_failing(subject: &Subject) -> Value {
    subject.set_publishing(Publishing::Held);
    subject.add_record().unwrap().is(202);
    // This also runs the recovery of lagging zones, which must not get past the hold.
    subject.skip_time(3600);
    let status = subject.client().get(&subject.zone())["status"].clone();
    let while_held = subject.served("new");
    subject.set_publishing(Publishing::Failing);
    subject.await_status("ERROR");
    subject.set_publishing(Publishing::Normal);
    subject.await_status("ACTIVE");
    json!([status, while_held, subject.served("new")])
}

fn held_zones(subject: &Subject) -> Value {
    subject.set_publishing(Publishing::Held);
    subject.client().delete(&subject.zone()).is(202);
    subject.client().post("/v2/zones", json!({"name": "example.net.", "email": "a@example.net"})).is(202);
    // This also makes the name server look for changes.
    subject.skip_time(0);
    let while_held = (subject.ask("example.net.", RecordType::NS), subject.served("www"));
    subject.set_publishing(Publishing::Normal);
    subject.await_status("ACTIVE");
    json!([
        while_held.0,
        while_held.1,
        subject.ask("example.net.", RecordType::NS).len(),
        subject.served("www")
    ])
}

fn failed_deletion(subject: &Subject) -> Value {
    let zone = subject.zone();
    subject.set_publishing(Publishing::Failing);
    subject.client().delete(&zone).is(202);
    subject.await_status("ERROR");
    let action = subject.client().get(&zone)["action"].clone();
    subject.set_publishing(Publishing::Normal);
    until("the zone to be gone", || subject.client().get(&zone).status == 404);
    action
}

fn skipped_time(subject: &Subject) -> Value {
    let short = subject.token_for_a_day();
    let zone = subject.zone();
    subject.client().delete(&zone).is(202);
    until("the zone to be gone", || subject.client().get(&zone).status == 404);
    let count_deleted = || subject.client().get("/v2/deleted_zones").column("zones", "id").len();
    let before = (short.get("/v2/zones").status, count_deleted());
    subject.skip_time(9 * DAY);
    let after = (short.get("/v2/zones").status, count_deleted());
    json!([before.0, before.1, after.0, after.1, subject.client().get("/healthcheck").status])
}

fn after_a_reset(subject: &Subject) -> Value {
    subject.add_record().unwrap().is(202);
    subject.await_status("ACTIVE");
    subject.add_fault(&json!({"method": "GET", "path": "/**", "status": 500})).unwrap();
    subject.set_publishing(Publishing::Held);
    subject.skip_time(9 * DAY);
    subject.reset();
    let state = (subject.posts().len(), subject.has_unused_faults());
    let served = (subject.served("www"), subject.served("new"));
    subject.add_record().unwrap().is(202);
    subject.await_status("ACTIVE");
    json!([state.0, state.1, served.0, served.1, subject.token_for_a_day().get("/v2/zones").status])
}

fn error_after_the_write(subject: &Subject) -> Value {
    let fault = json!({"method": "POST", "path": RECORDSETS, "times": 1, "status": 504, "carry_out": true, "delay_ms": 300});
    subject.add_fault(&fault).unwrap();
    let [first, second] = [(); 2].map(|()| subject.add_record().unwrap().status);
    json!([first, second, subject.millis_between_posts() >= 300])
}

fn late_loss(subject: &Subject) -> Value {
    subject
        .add_fault(&json!({"path": RECORDSETS, "times": 1, "lose_response": true, "delay_ms": 300}))
        .unwrap();
    let is_lost = subject.add_record().is_none();
    subject.add_record().unwrap().is(409);
    json!([is_lost, subject.millis_between_posts() >= 300])
}

fn chosen_requests(subject: &Subject) -> Value {
    let client = subject.client();
    let other = client
        .with_headers(&[("X-Auth-Sudo-Project-ID", "other")])
        .post("/v2/tokens", json!({"name": "other"}));
    let other = subject.api.with_token(other.is(201)["token"].as_str().unwrap());
    let recordsets = format!("{}/recordsets", subject.zone());
    subject.add_fault(&json!({"path": "/v2/zones", "project": "other", "status": 501})).unwrap();
    subject.add_fault(&json!({"path": "/v2/zones", "query": {"name": "a b."}, "status": 502})).unwrap();
    subject.add_fault(&json!({"path": "/**", "body_contains": "192.0.2.9", "status": 503})).unwrap();
    let post = |address| {
        client.post(&recordsets, json!({"name": "new.example.org.", "type": "A", "records": [address]}))
    };
    json!([
        [client.get("/v2/zones").status, other.get("/v2/zones").status],
        [client.get("/v2/zones?name=a.").status, client.get("/v2/zones?limit=1&name=a+b%2E").status],
        [post("nonsense").status, post("192.0.2.2").status],
        [post("192.0.2.9").status],
        other.get("/v2/limits").status,
    ])
}

fn too_few_uses(subject: &Subject) -> Value {
    subject.add_fault(&json!({"method": "GET", "path": "/v2/pools", "times": 2, "status": 500})).unwrap();
    let after_a_request = |()| {
        subject.client().get("/v2/pools").is(500);
        subject.has_unused_faults()
    };
    json!([(); 2].map(after_a_request))
}

fn ended_sessions(subject: &Subject) -> Value {
    let sign_in = |secret: &str| {
        let body = json!({"auth": {"identity": {"token": {"id": secret}}}});
        subject.api.post("/identity/v3/auth/tokens", body).header("x-subject-token").map(str::to_owned)
    };
    let status = |token: &str| subject.api.with_token(token).get("/v2/zones").status;
    let ended_by = |end: &dyn Fn()| {
        let session = sign_in(&subject.token).unwrap();
        assert_eq!(sign_in(&session).as_ref(), Some(&session), "a session does not prolong itself");
        let before = status(&session);
        end();
        assert_eq!(sign_in(&session), None);
        [before, status(&session), status(&sign_in(&subject.token).unwrap())]
    };
    let first = sign_in(&subject.token).unwrap();
    let ends = [ended_by(&|| subject.end_sessions()), ended_by(&|| subject.skip_time(3601))];
    let credential = status(&subject.token);
    subject.reset();
    json!([ends[0], ends[1], credential, status(&first)])
}

fn served_changes(subject: &Subject) -> Value {
    subject.add_record().unwrap().is(202);
    subject.wait_until_served().unwrap();
    let served = subject.served("new");
    subject.set_publishing(Publishing::Held);
    subject.client().delete(&subject.zone()).is(202);
    let refusal = subject.wait_until_served().unwrap_err();
    subject.set_publishing(Publishing::Normal);
    json!([
        served,
        refusal.contains("example.org. is not served, because publishing is held"),
        subject.served("www")
    ])
}

fn served_import(subject: &Subject) -> Value {
    let file = format!("$ORIGIN example.net.\n{SOA}www A 192.0.2.3\n");
    subject.client().post("/v2/zones/tasks/imports", json!({"zonefile": file})).is(202);
    subject.wait_until_served().unwrap();
    json!(subject.ask("www.example.net.", RecordType::A))
}

fn new_seed(subject: &Subject) -> Value {
    subject.set_publishing(Publishing::Held);
    subject.add_record().unwrap().is(202);
    let token = subject.token_for_a_day();
    subject.skip_time(DAY / 2);
    subject.save_seed();
    subject.client().delete(&subject.zone()).is(202);
    subject.reset();
    let kept = (subject.served("new"), token.get("/v2/zones").status);
    // The seed has the first half of the day.
    subject.skip_time(DAY / 2);
    json!([kept.0, kept.1, token.get("/v2/zones").status])
}

fn lag(subject: &Subject) -> Value {
    subject.set_lag(2, 3_600_000);
    subject.add_record().unwrap().is(202);
    until("the first name server", || subject.served_by(1, "new").is_array());
    json!([
        subject.served_by(1, "new"),
        subject.served_by(2, "new"),
        subject.client().get(&subject.zone())["status"]
    ])
}

fn failing_name_servers(subject: &Subject) -> Value {
    let answer_with = |behaviour| {
        subject.set_behaviour(1, behaviour);
        subject.served_by(1, "www")
    };
    let failures = [ServerBehaviour::Failing, ServerBehaviour::Refusing].map(answer_with);
    json!([failures[0], failures[1], subject.served_by(2, "www"), answer_with(ServerBehaviour::Normal)])
}

fn queries(subject: &Subject) -> Value {
    subject.add_record().unwrap().is(202);
    subject.wait_until_served().unwrap();
    subject.served_by(1, "WWW");
    let lists = [subject.queries(1), subject.queries(2)];
    subject.clear_queries(1);
    json!([lists[0], lists[1], subject.queries(1)])
}

fn served_on_name_servers(subject: &Subject) -> Value {
    subject.set_lag(2, 300);
    subject.add_record().unwrap().is(202);
    subject.wait_until_served().unwrap();
    let served = [subject.served_by(2, "new"), json!(subject.served("new"))];
    subject.reset();
    json!([served[0], served[1], subject.served_by(2, "new")])
}

fn run_scenarios(subject: &Subject, scenarios: Vec<(&'static str, Scenario, Value)>) {
    for (name, scenario, expected) in scenarios {
        assert_eq!(scenario(subject), expected, "{name}");
        subject.reset();
    }
}

#[test]
fn scenarios_in_a_world() {
    run_scenarios(&Subject::world(0), scenarios());
    run_scenarios(&Subject::world(2), scenarios_of_name_servers());
}

#[test]
fn scenarios_over_http() {
    run_scenarios(&Subject::ephemeral(0), scenarios());
    run_scenarios(&Subject::ephemeral(2), scenarios_of_name_servers());
}
