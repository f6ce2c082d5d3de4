//! Service statuses: heartbeats, deregistration on shutdown, and detection of crashed services.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::services::Heartbeat as Beat;
use ordain::internal::actors::api::{Api, Describe, Readmit, Traffic, Withdraw};
use ordain::internal::actors::heartbeat::Heartbeat;
use ordain::internal::transport::Executor;
use ordain::testing::{Failure, Spec, World, run};
use ordain::transport::{Cx, Fake, InProcess, TransportExt as _, run_paused};
use ordain_domain::service::instances::status::Health;
use tokio_util::sync::CancellationToken;

use crate::support::client::Client as _;

/// Service and status of every row, sorted.
async fn statuses(world: &World) -> Result<Vec<(String, String)>, Failure> {
    let body = world.api().get("/v2/service_statuses?limit=100").await.body;
    let rows = body["service_statuses"].as_array().ok_or("no list")?.clone();
    let text = |row: &serde_json::Value, key: &str| row[key].as_str().unwrap_or_default().to_owned();
    let mut found: Vec<_> = rows.iter().map(|row| (text(row, "service_name"), text(row, "status"))).collect();
    found.sort();
    Ok(found)
}

fn all(status: &str) -> Vec<(String, String)> {
    ["api", "central", "mdns", "producer", "worker"].map(|name| (name.to_owned(), status.to_owned())).to_vec()
}

#[test]
fn every_service_shows_as_up() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        world.until("five services UP", async || Ok(statuses(&world).await? == all("UP"))).await
    });
}

#[test]
fn crashed_service_shows_down_and_successor_up() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        world.until("five services UP", async || Ok(statuses(&world).await?.len() == 5)).await?;
        let world = world.crash().await?;
        let mut expected = all("DOWN");
        expected.extend(all("UP"));
        expected.sort();
        // Three heartbeats and one pass of the check.
        world.advance(Duration::from_secs(40)).await;
        assert_eq!(statuses(&world).await?, expected);
        Ok(())
    });
}

/// One traffic counter from the API's status row.
async fn stats(world: &World, number: &str) -> Result<String, Failure> {
    let body = world.api().get("/v2/service_statuses?service_name=api").await.body;
    Ok(body["service_statuses"][0]["stats"][number].as_str().unwrap_or_default().to_owned())
}

#[test]
fn api_status_reports_traffic() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        world
            .until("the API's row", async || Ok(!stats(&world, "requests_answered").await?.is_empty()))
            .await?;
        let before: u64 = stats(&world, "requests_answered").await?.parse()?;
        for _ in 0..7 {
            world.api().get("/v2/zones").await;
        }
        world.advance(Duration::from_secs(60)).await;
        let after: u64 = stats(&world, "requests_answered").await?.parse()?;
        assert!(after >= before + 7, "{before}, then {after}");
        assert_eq!(stats(&world, "requests_under_way").await?, "0");
        Ok(())
    });
}

#[test]
fn withdrawn_api_fails_health_check_but_serves() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let api = world.deployment().transport().service_ref::<Api>();
        let cx = || Cx::system(Duration::from_secs(5));
        let is_withdrawn = async |expected: bool| {
            assert_eq!(api.call(&cx(), Describe).await?.withdrawn, expected);
            let (status, text) = if expected { (503, "WITHDRAWN") } else { (200, "OK") };
            assert_eq!(world.api().get("/healthcheck").await.is(status).text, text);
            world.api().request("HEAD", "/healthcheck", None).await.is(if expected { 503 } else { 204 });
            world.api().get("/v2/zones").await.is(200);
            world.advance(Duration::from_secs(60)).await;
            assert_eq!(stats(&world, "withdrawn").await?, expected.to_string());
            Ok::<(), Failure>(())
        };
        is_withdrawn(false).await?;
        assert!(api.call(&cx(), Withdraw).await?.withdrawn);
        is_withdrawn(true).await?;
        assert!(!api.call(&cx(), Readmit).await?.withdrawn);
        is_withdrawn(false).await
    });
}

#[test]
fn unresponsive_api_actor_shows_warning() {
    run_paused(async {
        let transport = InProcess::through_codec();
        let answers = Traffic { answered: 5, ..Traffic::default() };
        let api = Fake::<Api>::on(move |_: Describe| Ok(answers)).mount(&transport).await.unwrap();
        let heard = Arc::new(Mutex::new(Vec::new()));
        let hears = Arc::clone(&heard);
        let central = Fake::<Central>::on(move |beat: Beat| {
            hears.lock().unwrap().push((beat.health, beat.stats));
            Ok(())
        });
        let _central = central.mount(&transport).await.unwrap();
        let instance = api.serving().endpoint().instance;
        let heart = Heartbeat::new(transport.service_ref(), "api", "here".into(), instance)
            .describing(&transport.service_ref());
        let (stop, executor) = (CancellationToken::new(), Executor::current().unwrap());
        let beating = heart.start(Duration::from_secs(5), &stop, executor.runtime());
        beating.settle().await;
        assert_eq!(heard.lock().unwrap().pop(), Some((Health::Up, answers.stats())));
        drop(api);
        beating.settle().await;
        assert_eq!(heard.lock().unwrap().pop(), Some((Health::Warning, BTreeMap::new())));
    });
}

#[test]
fn drained_services_show_stopped() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        world.until("five services UP", async || Ok(statuses(&world).await? == all("UP"))).await?;
        let store = world.store().clone();
        world.drain().await;
        let filter = ordain_domain::page::ServiceFilter::default();
        let page = ordain_domain::page::PageRequest {
            limit: 100,
            marker: None,
            sort_key: ordain_domain::page::ServiceSortKey::ServiceName,
            direction: ordain_domain::page::Direction::Ascending,
        };
        let rows =
            store.read(|tx| Box::pin(ordain_store::repo::admin::statuses::find(tx, &filter, &page))).await?;
        assert_eq!(rows.items.len(), 5);
        assert!(rows.items.iter().all(|row| row.health.as_str() == "STOPPED"), "{rows:?}");
        Ok(())
    });
}
