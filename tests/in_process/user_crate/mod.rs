//! Tests of a client, as a user of `ordain::testing` writes them. `docs/testing-your-code.md` quotes some.
//!
//! `tests/release/example_crate.sh` also builds this folder as a crate of its own, so it may use only these crates:
//!
//! ```toml
//! [dev-dependencies]
//! ordain = { git = "URL", features = ["testing"] }
//! tokio = { version = "1", features = ["macros", "rt"] }
//! anyhow = "1"
//! hickory-proto = "0.26"
//! http-body-util = "0.1"
//! hyper = "1"
//! hyper-util = { version = "0.1", features = ["client-legacy", "http1", "tokio"] }
//! serde_json = "1"
//! ```

mod client;

use std::time::Duration;

use ordain::testing::{Method, RecordType, ServiceName, SharedWorld, Spec, Status, WorldError};
use tokio::sync::OnceCell;

use self::client::{FLAW, Flaw, MyClient, lookup_txt};

#[tokio::test]
async fn retries_after_two_503s() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::all_in_one()).await?;
    let zone = world.api().create_zone("example.org.").await?;
    let client = MyClient::new(&world.api_url(), &zone.id);

    world.intercept_route(Method::POST, "/v2/zones/*/recordsets")?.times(2).respond(503);
    client.reconcile("www.example.org.", "A", "192.0.2.1").await?;
    let posts = world.requests().into_iter().filter(|request| request.method == Method::POST);
    assert_eq!(posts.filter_map(|request| request.status).collect::<Vec<_>>(), [503, 503, 202]);

    let printed = format!("{:?}", world.requests());
    assert!(printed.contains("192.0.2.1"), "the body is not readable: {printed}");
    Ok(())
}

#[tokio::test]
async fn retries_after_a_lost_response() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::all_in_one()).await?;
    let zone = world.api().create_zone("example.org.").await?;
    let client = MyClient::new(&world.api_url(), &zone.id);

    world.intercept_route(Method::POST, "/v2/zones/*/recordsets")?.times(1).lose_response();
    client.reconcile("www.example.org.", "A", "192.0.2.1").await?;
    let statuses: Vec<_> = world.requests().iter().map(|request| request.status).collect();
    assert_eq!(statuses, [Some(200), None, Some(200)]);
    world.await_zone(&zone.id, Status::Active).await?;
    assert_eq!(world.lookup("www.example.org.", RecordType::A).await?, ["192.0.2.1"]);
    Ok(())
}

#[tokio::test]
async fn second_reconcile_writes_nothing() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::all_in_one()).await?;
    let zone = world.api().create_zone("example.org.").await?;
    let client = MyClient::new(&world.api_url(), &zone.id);
    client.reconcile("www.example.org.", "A", "192.0.2.1").await?;

    world.clear_requests();
    client.reconcile("www.example.org.", "A", "192.0.2.1").await?;
    let methods: Vec<_> = world.requests().into_iter().map(|request| request.method).collect();
    assert_eq!(methods, [Method::GET]);
    Ok(())
}

#[tokio::test]
async fn solver_waits_for_a_slow_name_server() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::all_in_one().nameservers(2)).await?;
    let zone = world.api().create_zone("example.org.").await?;
    let client = MyClient::new(&world.api_url(), &zone.id);
    world.await_zone(&zone.id, Status::Active).await?;

    world.nameserver(2).lag(Duration::from_secs(5));
    let servers = [world.nameserver(1).addr(), world.nameserver(2).addr()];
    client.solve("_acme-challenge.example.org.", "proof", &servers).await?;
    assert_eq!(lookup_txt(servers[1], "_acme-challenge.example.org.").await?, ["proof"]);
    Ok(())
}

#[tokio::test]
async fn survives_the_loss_of_a_central() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::cluster()).await?;
    let zone = world.api().create_zone("example.org.").await?;
    let client = MyClient::new(&world.api_url(), &zone.id);

    let write = client.reconcile("www.example.org.", "A", "192.0.2.1");
    let kill = async {
        world.until("a request", async || Ok(!world.requests().is_empty())).await?;
        Ok(world.kill_instance(ServiceName::Central, 1).await?)
    };
    tokio::try_join!(write, kill)?;
    client.reconcile("mail.example.org.", "A", "192.0.2.2").await?;
    world.await_zone(&zone.id, Status::Active).await?;
    assert_eq!(world.lookup("www.example.org.", RecordType::A).await?, ["192.0.2.1"]);
    assert_eq!(world.lookup("mail.example.org.", RecordType::A).await?, ["192.0.2.2"]);
    Ok(())
}

async fn shared() -> anyhow::Result<&'static SharedWorld> {
    static WORLD: OnceCell<SharedWorld> = OnceCell::const_new();
    let spec = Spec::all_in_one().with_toml("central.quotas.zones = -1").map_err(WorldError::from)?;
    Ok(WORLD.get_or_try_init(|| SharedWorld::start(spec)).await?)
}

#[tokio::test]
async fn first_test_of_a_shared_world() -> anyhow::Result<()> {
    let world = shared().await?;
    let zone = world.api().create_zone("first.example.").await?;
    MyClient::new(&world.api_url(), &zone.id).reconcile("first.example.", "A", "192.0.2.1").await?;
    world.await_zone(&zone.id, Status::Active).await?;
    assert_eq!(world.lookup("first.example.", RecordType::A).await?, ["192.0.2.1"]);
    Ok(())
}

#[tokio::test]
async fn second_test_of_a_shared_world() -> anyhow::Result<()> {
    let shop = shared().await?.member_of("shop");
    tokio::spawn(shop.create_zone("second.example.")).await??;
    assert_eq!(shop.zones().await?.len(), 1);
    Ok(())
}

#[tokio::test]
async fn shared_world_has_zones_for_more_than_ten_tests() -> anyhow::Result<()> {
    let api = shared().await?.member_of("suite");
    for number in 0..11 {
        api.create_zone(&format!("test{number}.example.")).await?;
    }
    assert_eq!(api.zones().await?.len(), 11);
    Ok(())
}

#[test]
#[should_panic(expected = "POST: 503")]
fn client_without_retries_fails() {
    FLAW.sync_scope(Flaw::NeverRetries, retries_after_two_503s).unwrap();
}

#[test]
#[should_panic(expected = "POST: 409")]
fn client_that_repeats_its_post_fails() {
    FLAW.sync_scope(Flaw::RetriesWithoutReading, retries_after_a_lost_response).unwrap();
}

#[test]
#[should_panic(expected = "left: [GET, PUT]")]
fn client_that_always_writes_fails() {
    FLAW.sync_scope(Flaw::AlwaysWrites, second_reconcile_writes_nothing).unwrap();
}

#[test]
#[should_panic(expected = "left: []")]
fn solver_that_asks_one_name_server_fails() {
    FLAW.sync_scope(Flaw::AsksOneNameServer, solver_waits_for_a_slow_name_server).unwrap();
}
