//! Traces of one process: their shape, sampling, and collectors that fail.

use serde_json::json;

use crate::support::client::{Client as _, Scope as _};
use crate::support::collector::Collector;
use crate::support::metrics::Scrape;
use crate::support::ports::free_port;
use crate::support::server::{Server, configure, run};
use crate::support::signals::signal;

const TO_WORKER: [&str; 4] =
    ["POST /v2/zones", "central/create_zone", "worker/publish_zone", "propagate zone"];

fn create_zone(server: &Server, name: &str, headers: &[(&str, &str)]) -> String {
    let zone = json!({"name": name, "email": "admin@example.org"});
    format!("/v2/zones/{}", server.api().with_headers(headers).post("/v2/zones", &zone).is(202).id())
}

#[test]
fn one_trace_runs_from_the_request_to_the_last_poll() {
    let (folder, collector) = (tempfile::tempdir().unwrap(), Collector::start());
    let server = Server::serve_natively(folder.path(), &collector.setting());
    let zone = create_zone(&server, "example.org.", &[]);
    let below = |name| collector.until_path(&[&TO_WORKER[..], &[name]].concat());
    let (request, propagation) = (collector.until_path(&TO_WORKER[..1]), collector.until_path(&TO_WORKER));
    let (publish, poll, report) = (below("publish"), below("poll SOA"), below("central/zone_reported"));
    assert_eq!((request.parent.as_str(), request.attributes["service.name"].as_str()), ("", "ordain"));
    assert!(zone.ends_with(&propagation.attributes["ordain.zone_id"]));
    assert_eq!(propagation.attributes["ordain.outcome"], "propagated");
    assert_eq!(below("update target").attributes["ordain.target_type"], "native");
    assert_eq!(poll.attributes["ordain.outcome"], "current");
    assert_eq!(poll.attributes["ordain.nameserver"], server.dns().to_string());
    assert!([request.start, publish.start, poll.start, poll.end, propagation.end].is_sorted());
    assert!(!propagation.failed && !report.failed);
    // Heartbeats and periodic tasks start no traces.
    assert!(collector.spans().iter().all(|span| span.trace == request.trace), "{:#?}", collector.spans());

    let recordset = json!({"name": "www.example.org.", "type": "A", "records": ["192.0.2.1"]});
    server.post(&format!("{zone}/recordsets"), &recordset).is(202);
    let change = ["POST /v2/zones/{zone_id}/recordsets", "central/create_recordset"];
    collector.until_path(&[&change[..], &TO_WORKER[2..], &["poll SOA"]].concat());
    server.until_status(&zone, "ACTIVE");
    server.delete(&zone).is(202);
    let deletion = ["DELETE /v2/zones/{zone_id}", "central/delete_zone"];
    collector.until_path(&[&deletion[..], &TO_WORKER[2..], &["poll SOA"]].concat());
}

#[test]
fn traceparent_decides_sampling_and_shutdown_flushes_spans() {
    let (folder, collector) = (tempfile::tempdir().unwrap(), Collector::start());
    let server =
        Server::serve_natively(folder.path(), &(collector.setting() + "traces.sample_percentage = 0\n"));
    let (trace, parent) = ("0123456789abcdef0123456789abcdef", "00000000000000aa");
    create_zone(&server, "plain.example.", &[]);
    create_zone(&server, "invalid.example.", &[("traceparent", "00-nonsense-01")]);
    create_zone(
        &server,
        "unsampled.example.",
        &[("traceparent", &format!("00-{}-{parent}-00", "f".repeat(32)))],
    );
    create_zone(&server, "sampled.example.", &[("traceparent", &format!("00-{trace}-{parent}-01"))]);
    assert!(signal("-TERM", server.pid().unwrap()));
    assert_eq!(collector.until_path(&TO_WORKER[..1]).parent, parent);
    collector.until_path(&TO_WORKER[..2]);
    assert!(collector.spans().iter().all(|span| span.trace == trace), "{:#?}", collector.spans());
}

#[test]
fn a_collector_that_hangs_costs_only_spans() {
    let (folder, hanging) =
        (tempfile::tempdir().unwrap(), std::net::TcpListener::bind("127.0.0.1:0").unwrap());
    let settings =
        format!("metrics.on_api = true\ntraces.endpoint = \"http://{}\"\n", hanging.local_addr().unwrap());
    let server = Server::serve_natively(folder.path(), &settings);
    server.until_status(&create_zone(&server, "example.org.", &[]), "ACTIVE");
    Scrape::until(server.api(), |scrape| scrape.sum("ordain_trace_spans_total", &["outcome=failed"]) > 0.0);
    server.get("/healthcheck").is(200);
    assert!(server.log().contains("trace collector"), "{}", server.log());
}

#[test]
fn config_check_names_what_is_wrong_with_the_collector() {
    let folder = tempfile::tempdir().unwrap();
    let check = |settings| {
        let file = configure(folder.path(), free_port(), free_port(), settings);
        run(&["config", "check", "--config", file.to_str().unwrap()]).unwrap_err()
    };
    let error = check("traces.endpoint = \"http://user:hunter2@127.0.0.1:4318\"");
    assert!(error.contains("traces.endpoint") && !error.contains("hunter2"), "{error}");
    let error =
        check("traces.endpoint = \"https://127.0.0.1:4318\"\ntraces.ca_file = \"/nonexistent/ca.pem\"");
    assert!(error.contains("/nonexistent/ca.pem"), "{error}");
}
