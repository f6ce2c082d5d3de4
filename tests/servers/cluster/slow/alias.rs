//! An apex ALIAS in a signed zone, with two workers, Unbound as their resolver, and BIND as the pool's name server.

use serde_json::{Value, json};

use crate::support::bind::{Bind, pool_of};
use crate::support::client::Client as _;
use crate::support::dnssec::{ORIGIN, output, transfer, verify};
use crate::support::metrics::Scrape;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::postgres::Postgres;
use crate::support::rabbitmq::{Rabbit, unique_prefix};
use crate::support::server::Server;
use crate::support::unbound::Unbound;
use crate::support::update::create_zone;
use crate::support::wait::{until, until_some};

const TARGET_ZONE: &str = "example.net.";

fn anchor(zone: &str, status: &Value) -> String {
    format!("{zone} DNSKEY {}", status["keys"][0]["dnskey"].as_str().unwrap())
}

#[tokio::test]
async fn apex_alias_validates_and_follows_its_target_through_outages() {
    // The target's zone is signed too. Its AAAA records do not fit in a UDP response.
    let target_folder = tempfile::tempdir().unwrap();
    let provider = Server::serve_natively(target_folder.path(), "central.quotas.recordset_records = 100\n");
    let target_zone = create_zone(&provider, TARGET_ZONE);
    let put = |label: &str, kind: &str, records: Value| {
        let name = format!("{label}.{TARGET_ZONE}");
        let item = json!({"op": "upsert", "name": name, "type": kind, "ttl": 1, "records": records});
        provider.post(&format!("{target_zone}/changesets"), json!({"changes": [item]})).is(202);
        provider.until_status(&target_zone, "ACTIVE");
    };
    let signed = provider.put(&format!("{target_zone}/dnssec"), json!({"enabled": true})).is(200).body;
    put("app", "CNAME", json!(["lb.example.net."]));
    put("lb", "A", json!(["192.0.2.1"]));
    put("lb", "AAAA", (1..=60).map(|last| format!("2001:db8::{last:x}")).collect());
    let resolver = Unbound::start(provider.dns().port, &anchor(TARGET_ZONE, &signed), &[TARGET_ZONE]);

    let (bind, folder, api, dns) = (Bind::start(), tempfile::tempdir().unwrap(), free_port(), free_port());
    let (place, at_bind) = (folder.path().display(), bind.dns().port());
    std::fs::write(folder.path().join("pools.yaml"), pool_of(std::slice::from_ref(&bind), &[dns.port()]))
        .unwrap();
    let common = format!(
        "transport.kind = \"amqp\"\ntransport.amqp.urls = [\"{}\"]\ntransport.amqp.exchange_prefix = \"{}\"\n",
        Rabbit::shared().url(),
        unique_prefix()
    );
    let own = format!(
        "database.url = \"{}\"\napi.listen = [\"{api}\"]\nmdns.listen = [\"{dns}\"]\n\
         pools.file = \"{place}/pools.yaml\"\ncoordinator.state_path = \"{place}/state\"\n\
         producer.recovery.interval = \"200ms\"\nmetrics.database_interval = \"1s\"\n\
         alias.resolvers = [\"127.0.0.1:{}\"]\nalias.min_interval = \"1s\"\n",
        Postgres::shared().database().await,
        resolver.port()
    );
    let mut main = Part::start(folder.path(), "main", "api,central,mdns,producer", &format!("{common}{own}"));
    let mut workers =
        ["worker-1", "worker-2"].map(|name| Part::start(folder.path(), name, "worker", &common));
    main.until_ready();
    workers.iter_mut().for_each(Part::until_ready);
    let zone =
        api.post("/v2/zones", json!({"name": ORIGIN, "email": "admin@example.org", "ttl": 1})).succeeds();
    let zone = format!("/v2/zones/{}", zone.id());
    let until_active = || until("the zone to be ACTIVE", || api.read(&zone)["status"] == "ACTIVE");
    let signed = api.put(&format!("{zone}/dnssec"), json!({"enabled": true})).succeeds().body;
    until_active();
    let alias = json!({"name": ORIGIN, "type": "ALIAS", "records": ["app.example.net."]});
    let alias = api.post(&format!("{zone}/recordsets"), &alias).succeeds();
    let alias = format!("{zone}/recordsets/{}", alias.id());

    let validator = Unbound::start(at_bind, &anchor(ORIGIN, &signed), &[ORIGIN]);
    let validates = |address: &str| {
        let query = format!("@127.0.0.1 -p {} +short +time=30 {ORIGIN} A", validator.port());
        until(address, || output("dig", &query).trim() == address);
        assert_eq!(validator.verdict("example.org A"), "NOERROR ad");
    };
    validates("192.0.2.1");
    until_active();
    assert_eq!(validator.verdict("example.org AAAA"), "NOERROR ad");
    let records = transfer(at_bind, ORIGIN);
    verify(folder.path(), ORIGIN, &records);
    assert_eq!(records.iter().filter(|line| line.contains(" IN AAAA ")).count(), 60);
    // Neither as a record nor in a type bitmap.
    assert!(records.iter().all(|line| !line.contains("TYPE240")), "{records:?}");
    put("lb", "A", json!(["192.0.2.2"]));
    validates("192.0.2.2");

    // The resolver hangs, and a worker dies while lookups wait for it.
    resolver.signal("-STOP");
    put("lb", "A", json!(["192.0.2.3"]));
    let failing = until_some("the alias to fail", || {
        Some(api.read(&alias)["alias"].take()).filter(|state| state["state"] == "failing")
    });
    assert!(failing["error"].as_str().unwrap().contains("no resolver answered"), "{failing}");
    Scrape::until(main.health(), |scrape| scrape.sum("ordain_aliases", &["state=failing"]) > 0.0);
    api.post(&format!("{zone}/recordsets"), json!({"name": ORIGIN, "type": "TXT", "records": ["edit"]}))
        .succeeds();
    until_active();
    validates("192.0.2.2");
    workers[0].kill();
    resolver.signal("-CONT");
    validates("192.0.2.3");
    Scrape::until(workers[1].health(), |scrape| scrape.sum("ordain_alias_lookups_total", &[]) > 0.0);

    // Without any worker the addresses stay, and a new one catches up.
    workers[1].kill();
    put("lb", "A", json!(["192.0.2.4"]));
    validates("192.0.2.3");
    workers[0].start_again();
    validates("192.0.2.4");
    until_active();
    verify(folder.path(), ORIGIN, &transfer(at_bind, ORIGIN));
}
