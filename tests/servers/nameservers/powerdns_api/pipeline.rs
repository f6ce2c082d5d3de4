//! Authentication, limits, request ids and metrics apply as on `/v2`, with errors in PowerDNS's form.

use serde_json::json;

use crate::support::client::{Client as _, Scope as _};
use crate::support::dnssec::ORIGIN;
use crate::support::metrics::Scrape;
use crate::support::powerdns::{KeyHolder, SERVER, ZONES, replace, serve};
use crate::support::reply::Reply;
use crate::support::wait::until_some;

#[track_caller]
fn assert_error(answer: &Reply, status: u16, text: &str) {
    assert_eq!(
        (answer.status, answer.header("Content-Type")),
        (status, Some("application/json")),
        "{answer:?}"
    );
    assert!(answer.body["error"].as_str().unwrap().contains(text), "{answer:?}");
    assert!(answer.header("X-Openstack-Request-Id").unwrap().starts_with("req-"));
}

#[test]
fn key_is_a_token_and_requests_are_traceable() {
    let folder = tempfile::tempdir().unwrap();
    let (server, api) = serve(folder.path(), None, "metrics.on_api = true\n");
    let stranger = KeyHolder { key: "ordain_nonsense".to_owned(), ..api.clone() };
    for path in ["/api", "/api/v1/servers", SERVER, ZONES, "/api/v1/servers/localhost/tsigkeys"] {
        assert_error(&stranger.get(path), 401, "X-API-Key");
        assert_error(&api.at.with_headers(&[("X-Roles", "admin")]).get(path), 401, "X-API-Key");
    }
    api.at.with_headers(&[("X-API-Key", &api.key)]).get("/v2/zones").is(401);

    api.create(ORIGIN);
    let zone = format!("{ZONES}/{ORIGIN}");
    let patched = api.patch(&zone, json!({"rrsets": [replace(ORIGIN, "A", &["192.0.2.1"])]}));
    let request = patched.header("X-Openstack-Request-Id").unwrap();
    let id = api.read("/v2/zones")["zones"][0]["id"].as_str().unwrap().to_owned();
    assert!(api.read(&format!("/v2/zones/{id}/changes")).to_string().contains(request));
    assert!(server.log().contains(request) && !server.log().contains(&api.key));

    let route = format!("route={ZONES}/{{zone_id}}");
    Scrape::until(api.at, |scrape| scrape.sum("ordain_http_requests_total", &[&route, "method=PATCH"]) > 0.0);
    assert!(!Scrape::of(api.at).text.contains(&zone));
}

#[test]
fn size_and_rate_limits_apply() {
    let folder = tempfile::tempdir().unwrap();
    let limits = "api.rate_limit = 1\napi.rate_burst = 10\napi.max_request_body_size = 100\n\
                  central.max_changeset_items = 2\n";
    let (_server, api) = serve(folder.path(), None, limits);
    api.create(ORIGIN);
    let zone = format!("{ZONES}/{ORIGIN}");
    let rrsets = ["a", "b", "c"].map(|label| replace(&format!("{label}.{ORIGIN}"), "A", &["192.0.2.1"]));
    api.patch_rrsets(ORIGIN, &rrsets[..2]).is(204);
    assert_error(&api.patch(&zone, json!({"rrsets": rrsets})), 413, "More than 2");
    let raw = |body: &str| api.at.request_raw("PATCH", &zone, &[("X-API-Key", &api.key)], body);
    assert_error(&raw(&" ".repeat(2049)), 413, "too large");
    assert_error(&raw("{"), 400, "line 1");

    let limited = until_some("429", || Some(api.get(SERVER)).filter(|answer| answer.status != 200));
    assert_error(&limited, 429, "too many requests");
    assert!(limited.header("Retry-After").is_some());
}
