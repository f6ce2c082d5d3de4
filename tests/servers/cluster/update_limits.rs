//! Maintenance mode and the rate limit reach an mdns whose configuration has neither.

use futures::future::join_all;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::update::{IN, Updater, txt};
use crate::support::wait::until_async;

const SERVFAIL: u8 = 2;

#[tokio::test]
async fn separate_mdns_follows_the_limits_of_the_api() {
    let (folder, api, dns) = (tempfile::tempdir().unwrap(), free_port(), free_port());
    let common = format!(
        "transport.kind = \"amqp\"\ntransport.amqp.urls = [\"{}\"]\ntransport.amqp.exchange_prefix = \"{}\"\n\
         database.url = \"{}\"\ndatabase.pool_size = 4\nheartbeat.interval = \"1s\"\n\
         api.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\n",
        Rabbit::shared().url(),
        unique_prefix(),
        Postgres::shared().database().await,
    );
    let start = |name: &str, services: &str, more: &str| {
        let mut part = Part::start(folder.path(), name, services, &format!("{common}{more}"));
        part.until_ready();
        part
    };
    let mut back = start("back", "central,mdns,worker", "");
    let mut front = start("open", "api", "");
    let zone = api.post("/v2/zones", json!({"name": "example.org.", "email": "a@example.org"}));
    let keys = format!("/v2/zones/{}/update_keys", zone["id"].as_str().unwrap());
    let key = api.post(&keys, json!({"name": "k"}));
    let update = async || {
        let mut client =
            Updater::connect(dns.port(), "example.org.", "k", key["secret"].as_str().unwrap()).await;
        client.send(&[], &[txt("a.example.org.", IN, 60, "text")]).await
    };
    assert_eq!(update().await, 0);

    front.stop();
    let mut front = start("paused", "api", "api.maintenance_mode = true");
    until_async("updates to pause", async || update().await == SERVFAIL).await;
    back.stop();
    back.start_again();
    back.until_ready();
    assert_eq!(update().await, SERVFAIL, "a restarted mdns is paused from its first update on");
    front.until_ready();

    front.kill();
    let _front = start("limited", "api", "api.rate_limit = 1\napi.rate_burst = 2");
    until_async("updates to resume", async || update().await == 0).await;
    let codes = join_all((0..30).map(|_| update())).await;
    assert!(codes.iter().filter(|code| **code == SERVFAIL).count() >= 20, "{codes:?}");
}
