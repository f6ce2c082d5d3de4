//! Targets whose API limits the rate of requests, or is slow to answer.

use std::path::Path;

use ordain::actors::worker::backends::{Effect, ZoneSpec};
use ordain_domain::ids::ZoneId;
use serde_json::{Value, json};

use super::driver_for;
use super::services::{Fake, pool_at_mdns};
use crate::support::server::Server;
use crate::support::update::create_zone;

/// Less than the zones have to wait for the limit.
const SHORT_TIMEOUTS: &str = "worker.propagation_timeout = \"4s\"\nworker.target_timeout = \"1s\"\n";

fn serve(folder: &Path, settings: &str, target: Value) -> Server {
    Server::serve(folder, settings, |mdns| pool_at_mdns(target, mdns))
}

/// Creates ten zones, and waits until all are ACTIVE. Returns how many requests got a 429.
async fn refusals_for_ten_zones(headers: &str) -> u64 {
    let (fake, folder) = (Fake::start("ns1"), tempfile::tempdir().unwrap());
    fake.set(&json!({"rate_limit": {"per_second": 2, "burst": 4, "headers": headers}})).await;
    let server = serve(folder.path(), SHORT_TIMEOUTS, fake.target(fake.at));
    for number in 0..10 {
        create_zone(&server, &format!("zone{number}.example."));
    }
    server.until("/v2/zones", |_, list| {
        let zones = list["zones"].as_array().unwrap();
        assert!(zones.iter().all(|zone| zone["status"] != "ERROR"), "{list}\n{}", server.log());
        zones.iter().all(|zone| zone["status"] == "ACTIVE")
    });
    let state = fake.state().await;
    assert_eq!(state["zones"].as_object().unwrap().len(), 10);
    state["refused"].as_u64().unwrap()
}

#[tokio::test]
async fn zones_wait_for_retry_after_without_error() {
    let refusals = refusals_for_ten_zones("retry-after").await;
    assert!((1..=30).contains(&refusals), "{refusals}");
}

#[tokio::test]
async fn announced_limit_is_hardly_exceeded() {
    let refusals = refusals_for_ten_zones("bucket").await;
    assert!(refusals <= 4, "{refusals}");
}

#[tokio::test]
async fn target_that_serves_no_request_ends_in_error() {
    let (fake, folder) = (Fake::start("ns1"), tempfile::tempdir().unwrap());
    fake.set(&json!({"rate_limit": {"per_second": 0, "burst": 0, "headers": "none"}})).await;
    let settings = "worker.propagation_timeout = \"500ms\"\nworker.poll_timeout = \"500ms\"\n";
    let server = serve(folder.path(), settings, fake.target(fake.at));
    let zone = server.until_status(&create_zone(&server, "example.org."), "ERROR");
    let reason = zone["status_reason"].as_str().unwrap();
    assert!(reason.contains("429") || reason.contains("limits the rate of requests"), "{reason}");
}

/// The fake rejects a signature whose nonce it has seen.
#[tokio::test]
async fn akamai_request_is_signed_again_after_a_pause() {
    let fake = Fake::start("akamai_v2");
    fake.set(&json!({"rate_limit": {"per_second": 1, "burst": 1, "headers": "next"}})).await;
    let zone = ZoneSpec { id: ZoneId::random(), name: "example.org.".parse().unwrap() };
    assert_eq!(driver_for(&fake.target(fake.at)).ensure_zone(&zone).await, Ok(Effect::Changed));
    assert!(fake.state().await["refused"].as_u64().unwrap() <= 1);
}

#[tokio::test]
async fn timeout_of_a_target_is_not_cut_by_that_of_the_worker() {
    let (fake, folder) = (Fake::start("ns1"), tempfile::tempdir().unwrap());
    fake.set(&json!({"delay": 1})).await;
    let mut target = fake.target(fake.at);
    target["options"]["timeout"] = 60.into();
    let server = serve(folder.path(), "worker.target_timeout = \"200ms\"\n", target);
    server.until_status(&create_zone(&server, "example.org."), "ACTIVE");
    assert!(!server.log().contains("no answer within"), "{}", server.log());
}
