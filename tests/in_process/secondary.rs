//! Secondary zones end to end: name servers serve what the masters provide, including after failures.

use std::net::IpAddr;
use std::time::Duration;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use ordain::actors::worker::api::{RefreshZone, Worker};
use ordain::deployment::ServiceName;
use ordain::testing::{Failure, ServerBehaviour, Spec, World, run};
use ordain::transport::Fake;
use ordain_config::NotificationDriver;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_store::StoreError;
use ordain_store::repo::refreshes::{self, Refresh};
use ordain_store::repo::{outbox, zones};
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;

mod large;
mod lower_serial;

const MASTER: &str = "192.0.2.10";
const OTHER: &str = "192.0.2.20:5300";
const ORIGIN: &str = "example.org.";

/// A zone file with refresh 60 s, retry 10 s and expire 300 s.
fn zone(serial: u32, more: &str) -> String {
    format!(
        "$TTL 300\n@ 600 IN SOA ns.example.net. host\\.master.example.org. {serial} 60 10 300 60\n@ NS ns.example.net.\n{more}"
    )
}

fn spec() -> Spec {
    with_fewer_ticks().nameservers(2)
}

async fn create(world: &World, masters: &[&str]) -> Result<String, Failure> {
    let body = json!({"name": ORIGIN, "type": "SECONDARY", "masters": masters});
    let created = world.api().post("/v2/zones", &body).await.is(202);
    Ok(created.has("status", "PENDING").has("action", "CREATE").id())
}

async fn show(world: &World, id: &str) -> Value {
    world.api().in_zone(id).read("").await
}

async fn refresh(world: &World, id: &str) -> Refresh {
    let id: ZoneId = id.parse().unwrap();
    let read = world.store().read(|tx| Box::pin(async move { refreshes::get(tx, id).await }));
    read.await.map_err(|error: StoreError| error).unwrap().unwrap()
}

/// Waits until the zone is `ACTIVE` with this serial, so every name server has it.
async fn shows(world: &World, id: &str, serial: u32) -> Result<(), Failure> {
    world
        .until(&format!("serial {serial}"), async || {
            let zone = show(world, id).await;
            Ok(zone["serial"] == json!(serial) && zone["status"] == "ACTIVE")
        })
        .await
}

/// All recordsets as `name ttl type data`.
async fn recordsets(world: &World, id: &str) -> Result<Vec<String>, Failure> {
    let body = world.api().get(&format!("/v2/zones/{id}/recordsets?limit=100")).await.body;
    let line = |set: &Value| {
        let data: Vec<_> = set["records"].as_array().unwrap().iter().map(|r| r.as_str().unwrap()).collect();
        format!(
            "{} {} {} {}",
            set["name"].as_str().unwrap(),
            set["ttl"],
            set["type"].as_str().unwrap(),
            data.join(" | ")
        )
    };
    let mut lines: Vec<_> = body["recordsets"].as_array().unwrap().iter().map(line).collect();
    lines.sort();
    Ok(lines)
}

#[test]
fn zone_is_transferred_and_served() {
    run(async {
        let world = World::start(spec()).await?;
        let master = world.master(MASTER)?;
        let more = "www A 192.0.2.1\nwww A 192.0.2.2\n\
                    odd TYPE65280 \\# 4 0a000001\nAlias 60 CNAME www\ntxt TXT \"a b\" c\nsub NS ns.sub\n";
        master.serve(ORIGIN, &zone(3_000_000_000, more))?;
        let id = create(&world, &[MASTER]).await?;
        shows(&world, &id, 3_000_000_000).await?;
        let shown = show(&world, &id).await;
        assert_eq!(
            (&shown["email"], &shown["ttl"], &shown["masters"], &shown["action"]),
            (&json!("host.master@example.org"), &json!(600), &json!([MASTER]), &json!("NONE"))
        );
        assert!(shown["transferred_at"].is_string());
        assert_eq!(
            recordsets(&world, &id).await?,
            [
                "Alias.example.org. 60 CNAME www.example.org.",
                "example.org. 300 NS ns.example.net.",
                "example.org. null SOA ns.example.net. host\\.master.example.org. 3000000000 60 10 300 60",
                "odd.example.org. 300 TYPE65280 \\# 4 0a000001",
                "sub.example.org. 300 NS ns.sub.example.org.",
                "txt.example.org. 300 TXT \"a b\" \"c\"",
                "www.example.org. 300 A 192.0.2.1 | 192.0.2.2",
            ]
        );
        assert_eq!(world.resolve("www.example.org.", RecordType::A).await?, ["192.0.2.1", "192.0.2.2"]);
        assert_eq!(world.resolve("odd.example.org.", RecordType::Unknown(65280)).await?.len(), 1);
        for server in 1..=2 {
            let serial = world.nameserver(server).serial(&Name::parse(ORIGIN)?);
            assert_eq!(serial, Some(Serial::new(3_000_000_000)));
        }
        assert_eq!((master.transfers(), refresh(&world, &id).await.attempts), (1, 0));
        Ok(())
    });
}

#[test]
fn zone_is_not_served_until_a_master_responds() {
    run(async {
        let world = World::start(spec()).await?;
        let (dead, refusing) = (world.master(MASTER)?, world.master(OTHER)?);
        dead.behave(ServerBehaviour::Silent);
        refusing.behave(ServerBehaviour::Refusing);
        let id = create(&world, &[MASTER, OTHER]).await?;
        world.advance(Duration::from_secs(120)).await;
        let shown = show(&world, &id).await;
        assert_eq!(
            (&shown["status"], &shown["serial"], &shown["transferred_at"]),
            (&json!("PENDING"), &json!(1), &Value::Null)
        );
        assert_eq!(world.dig(ORIGIN, RecordType::SOA).await?.metadata.response_code, ResponseCode::Refused);
        assert!(refresh(&world, &id).await.attempts > 1);
        // One master finally serves the zone. Masters are tried in random order.
        refusing.serve(ORIGIN, &zone(1, ""))?;
        refusing.behave(ServerBehaviour::Normal);
        shows(&world, &id, 1).await?;
        assert_eq!(world.resolve(ORIGIN, RecordType::NS).await?, ["ns.example.net."]);
        assert_eq!((dead.transfers(), refusing.transfers()), (0, 1));
        Ok(())
    });
}

#[test]
fn refresh_writes_only_changed_recordsets() {
    run(async {
        let world = World::start(spec().configured(|config| {
            config.notifications.driver = NotificationDriver::Log;
            config.notifications.interval = Duration::from_secs(100_000_000);
        }))
        .await?;
        let master = world.master(MASTER)?;
        master.serve(ORIGIN, &zone(5, "stays A 192.0.2.1\ngoes A 192.0.2.2\nchanges A 192.0.2.3\n"))?;
        let id = create(&world, &[MASTER]).await?;
        shows(&world, &id, 5).await?;
        let version = async |name: &'static str| {
            let path = format!("/v2/zones/{id}/recordsets?name={name}.example.org.");
            let body = world.api().get(&path).await.body;
            let set = body["recordsets"][0].clone();
            (set["id"].clone(), set["version"].clone())
        };
        let (stays, changes) = (version("stays").await, version("changes").await);
        master.serve(ORIGIN, &zone(6, "stays A 192.0.2.1\nchanges 60 A 192.0.2.4\nnew A 192.0.2.5\n"))?;
        world.advance(Duration::from_secs(50)).await;
        assert_eq!(show(&world, &id).await["serial"], json!(5), "the refresh is not due yet");
        shows(&world, &id, 6).await?;
        assert_eq!(version("stays").await, stays);
        assert_eq!(version("changes").await, (changes.0, json!(2)));
        assert_eq!(version("goes").await.0, Value::Null);
        assert_eq!(world.resolve("new.example.org.", RecordType::A).await?, ["192.0.2.5"]);
        assert_eq!(world.resolve("changes.example.org.", RecordType::A).await?, ["192.0.2.4"]);
        assert!(world.resolve("goes.example.org.", RecordType::A).await?.is_empty());

        // An equal or older serial (RFC 1982) triggers no transfer.
        let before = show(&world, &id).await["version"].take();
        for serial in [6, 5, 3_000_000_000] {
            master.serve(ORIGIN, &zone(serial, ""))?;
            world.advance(Duration::from_secs(70)).await;
            assert_eq!(show(&world, &id).await["version"], before);
        }
        assert_eq!((master.transfers(), master.asked() >= 4), (2, true));

        let read = world.store().read(|tx| Box::pin(async move { outbox::first(tx, "info", 100).await }));
        let told: Vec<_> = read.await.map_err(|error: StoreError| error)?;
        let events: Vec<String> = told
            .iter()
            .map(|one| {
                serde_json::from_str::<Value>(&one.body).unwrap()["event_type"].as_str().unwrap().to_owned()
            })
            .collect();
        // The earliest events may have left the outbox already. Refreshes that found no change emit none.
        let twice = |word: &str| [format!("dns.zone.{word}"), format!("dns.domain.{word}")];
        let all = [twice("create"), twice("update"), twice("update")].concat();
        assert!(events.len() >= 2 && all.ends_with(&events), "{events:?}");
        Ok(())
    });
}

#[test]
fn notify_is_kept_until_a_worker_accepts_it() {
    run(async {
        let world = World::start(Spec::all_in_one().only(&[
            ServiceName::Api,
            ServiceName::Central,
            ServiceName::Mdns,
        ]))
        .await?;
        create(&world, &[MASTER]).await?;
        assert_eq!(world.notify(ORIGIN, MASTER.parse()?, Some(6)).await?, ResponseCode::NoError);
        world.advance(Duration::from_secs(20)).await;

        let worker =
            Fake::<Worker>::on(|_: RefreshZone| Ok(())).mount(&*world.deployment().transport()).await?;
        world.advance(Duration::from_secs(120)).await;
        assert_eq!(worker.count::<RefreshZone>(), 1);
        Ok(())
    });
}

#[test]
fn notify_from_master_triggers_immediate_refresh() {
    run(async {
        let world = World::start(spec()).await?;
        let master = world.master(MASTER)?;
        master.serve(ORIGIN, &zone(5, ""))?;
        let from: IpAddr = MASTER.parse()?;
        assert_eq!(world.notify(ORIGIN, from, None).await?, ResponseCode::NotAuth, "there is no such zone");
        world.api().create_zone("primary.org.").await?;
        assert_eq!(world.notify("primary.org.", from, None).await?, ResponseCode::NotAuth);
        let id = create(&world, &[MASTER, "[2001:db8::1]:5354"]).await?;
        shows(&world, &id, 5).await?;

        let asked = master.asked();
        master.serve(ORIGIN, &zone(6, ""))?;
        for non_master in [OTHER.split(':').next().unwrap(), "2001:db8::2"] {
            assert_eq!(world.notify(ORIGIN, non_master.parse()?, Some(6)).await?, ResponseCode::Refused);
        }
        // A NOTIFY with an older or the current serial triggers no refresh.
        for serial in [4, 5] {
            assert_eq!(world.notify(ORIGIN, from, Some(serial)).await?, ResponseCode::NoError);
        }
        world.advance(Duration::from_secs(20)).await;
        assert_eq!(master.asked(), asked);

        let mapped: IpAddr = format!("::ffff:{MASTER}").parse()?;
        assert_eq!(world.notify(ORIGIN, mapped, Some(6)).await?, ResponseCode::NoError);
        shows(&world, &id, 6).await?;

        // A NOTIFY flood is coalesced into one immediate refresh and one at the end.
        master.serve(ORIGIN, &zone(7, ""))?;
        let asked = master.asked();
        for _ in 0..100 {
            assert_eq!(world.notify(ORIGIN, from, None).await?, ResponseCode::NoError);
        }
        shows(&world, &id, 7).await?;
        world.advance(Duration::from_secs(20)).await;
        assert!((1..=3).contains(&(master.asked() - asked)), "{}", master.asked() - asked);
        assert_eq!(world.notify(ORIGIN, "2001:db8::1".parse()?, None).await?, ResponseCode::NoError);
        Ok(())
    });
}

#[test]
fn xfr_task_and_master_change_trigger_transfer() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (master, other) = (world.master(MASTER)?, world.master(OTHER)?);
        master.serve(ORIGIN, &zone(5, "www A 192.0.2.1\n"))?;
        other.serve(ORIGIN, &zone(4, "www A 192.0.2.9\n"))?;
        let id = create(&world, &[MASTER]).await?;
        shows(&world, &id, 5).await?;
        master.serve(ORIGIN, &zone(6, "www A 192.0.2.2\n"))?;
        let xfr = format!("/v2/zones/{id}/tasks/xfr");
        assert_eq!(world.api().post_empty(&xfr).await.is(202).body, "");
        shows(&world, &id, 6).await?;
        // After the masters change, the zone is transferred regardless of its serial.
        let path = format!("/v2/zones/{id}");
        world.api().patch(&path, json!({"masters": [OTHER]})).await;
        shows(&world, &id, 4).await?;
        assert_eq!(world.resolve("www.example.org.", RecordType::A).await?, ["192.0.2.9"]);
        assert!(!refresh(&world, &id).await.forced);

        world.api().delete(&path).await;
        world.zone_vanishes(&id).await?;
        let asked = (master.asked(), other.asked());
        world.advance(Duration::from_secs(300)).await;
        assert_eq!((master.asked(), other.asked()), asked);
        Ok(())
    });
}

#[test]
fn unreachable_masters_are_retried_until_zone_expires() {
    run(async {
        let world = World::start(spec()).await?;
        let master = world.master(MASTER)?;
        master.serve(ORIGIN, &zone(5, "www A 192.0.2.1\n"))?;
        let id = create(&world, &[MASTER]).await?;
        shows(&world, &id, 5).await?;
        master.behave(ServerBehaviour::Silent);
        world.advance(Duration::from_secs(120)).await;
        assert!((2..=5).contains(&refresh(&world, &id).await.attempts));
        assert_eq!(world.resolve("www.example.org.", RecordType::A).await?, ["192.0.2.1"]);
        master.serve(ORIGIN, &zone(6, "www A 192.0.2.2\n"))?;
        master.behave(ServerBehaviour::Normal);
        shows(&world, &id, 6).await?;

        master.behave(ServerBehaviour::Refusing);
        world.advance(Duration::from_secs(270)).await;
        assert_eq!(show(&world, &id).await["status"], "ACTIVE");
        world.zone_becomes(&id, "ERROR").await?;
        assert_eq!(show(&world, &id).await["action"], "NONE");
        assert!(refresh(&world, &id).await.expired);
        let fails = async || {
            Ok(world.dig(ORIGIN, RecordType::SOA).await?.metadata.response_code == ResponseCode::ServFail)
        };
        world.until("the zone to be withdrawn", fails).await?;
        // A NOTIFY triggers an immediate refresh, and confirming the same serial revives the expired zone.
        master.behave(ServerBehaviour::Normal);
        let begun = tokio::time::Instant::now();
        assert_eq!(world.notify(ORIGIN, MASTER.parse()?, Some(6)).await?, ResponseCode::NoError);
        world.zone_becomes(&id, "ACTIVE").await?;
        assert!(begun.elapsed() < Duration::from_secs(2), "{:?}", begun.elapsed());
        let answers = async || Ok(!world.dig("www.example.org.", RecordType::A).await?.answers.is_empty());
        world.until("the zone to be served", answers).await?;
        assert_eq!((show(&world, &id).await["serial"].clone(), master.transfers()), (json!(6), 2));
        Ok(())
    });
}

#[test]
fn untransferred_subzone_returns_servfail() {
    run(async {
        let world = World::start(spec()).await?;
        world.master(MASTER)?.behave(ServerBehaviour::Refusing);
        let above = world.api().create_zone(ORIGIN).await?;
        world.zone_becomes(&above.id, "ACTIVE").await?;
        let body = json!({"name": format!("kid.{ORIGIN}"), "type": "SECONDARY", "masters": [MASTER]});
        let made = world.api().post("/v2/zones", &body).await.is(202);
        let code = async |name: &str| Ok(world.dig(name, RecordType::A).await?.metadata.response_code);
        let is = async |wanted: ResponseCode| {
            let found: Result<ResponseCode, Failure> = code("w.kid.example.org.").await;
            Ok(found? == wanted)
        };
        world.until("SERVFAIL for the subzone", async || is(ResponseCode::ServFail).await).await?;
        assert_eq!(code("w.example.org.").await?, ResponseCode::NXDomain);
        let id = made["id"].as_str().ok_or("no id")?;
        world.api().delete_zone(id).await?;
        world.zone_vanishes(id).await?;
        world.until("NXDOMAIN from the parent zone", async || is(ResponseCode::NXDomain).await).await
    });
}

#[test]
fn expired_zone_recovers_from_new_master() {
    run(async {
        let world = World::start(spec()).await?;
        let (master, other) = (world.master(MASTER)?, world.master(OTHER)?);
        master.serve(ORIGIN, &zone(5, "www A 192.0.2.1\n"))?;
        other.serve(ORIGIN, &zone(5, "www A 192.0.2.1\n"))?;
        let id = create(&world, &[MASTER]).await?;
        shows(&world, &id, 5).await?;
        master.behave(ServerBehaviour::Refusing);
        world.zone_becomes(&id, "ERROR").await?;
        let path = format!("/v2/zones/{id}");
        world.api().patch(&path, json!({"masters": [OTHER]})).await.is(202);
        world.zone_becomes(&id, "ACTIVE").await?;
        let answers = async || Ok(!world.dig("www.example.org.", RecordType::A).await?.answers.is_empty());
        world.until("the zone to be served", answers).await
    });
}

#[test]
fn failed_transfer_is_retried_before_next_refresh() {
    run(async {
        let world = World::start(spec().configured(|config| config.worker.xfr.max_records = 10)).await?;
        let (master, other) = (world.master(MASTER)?, world.master(OTHER)?);
        master.serve(ORIGIN, &zone(5, ""))?;
        other.serve(ORIGIN, &zone(5, ""))?;
        let id = create(&world, &[MASTER, OTHER]).await?;
        shows(&world, &id, 5).await?;
        let hosts: String = (0..20).map(|n| format!("h{n} A 192.0.2.1\n")).collect();
        master.serve(ORIGIN, &zone(6, &hosts))?;
        world.advance(Duration::from_secs(70)).await;
        let shown = show(&world, &id).await;
        let reason = shown["status_reason"].as_str().unwrap();
        assert!(shown["serial"] == 5 && reason.contains("a zone with more than 10 records"), "{shown}");
        // The retry comes before the next regular refresh.
        master.serve(ORIGIN, &zone(7, ""))?;
        world.advance(Duration::from_secs(30)).await;
        assert_eq!(show(&world, &id).await["serial"], json!(7));
        assert_eq!(show(&world, &id).await.get("status_reason"), None);
        Ok(())
    });
}

#[test]
fn crash_retries_only_unfinished_transfer() {
    run(async {
        let world = World::start(spec()).await?;
        let master = world.master(MASTER)?;
        master.serve(ORIGIN, &zone(5, ""))?;
        master.behave(ServerBehaviour::Silent);
        let id = create(&world, &[MASTER]).await?;
        // Crash in the middle of the transfer.
        world.advance(Duration::from_secs(2)).await;
        let world = world.crash().await?;
        master.behave(ServerBehaviour::Normal);
        shows(&world, &id, 5).await?;
        assert_eq!(master.transfers(), 1);
        let zone_id: ZoneId = id.parse()?;
        let read = world.store().read(|tx| Box::pin(async move { zones::get_any(tx, zone_id).await }));
        let before = read.await.map_err(|error: StoreError| error)?.unwrap();
        let world = world.crash().await?;
        world.advance(Duration::from_secs(100)).await;
        let read = world.store().read(|tx| Box::pin(async move { zones::get_any(tx, zone_id).await }));
        let after = read.await.map_err(|error: StoreError| error)?.unwrap();
        assert_eq!((master.transfers(), after.progress, after.version), (1, before.progress, before.version));
        Ok(())
    });
}

#[test]
fn transfer_enforces_max_records_but_not_quotas() {
    run(async {
        let world = World::start(spec().configured(|config| config.worker.xfr.max_records = 1000)).await?;
        let master = world.master(MASTER)?;
        let hosts = |count: usize| (0..count).map(|n| format!("h{n} A 192.0.2.1\n")).collect::<String>();
        // More records than the project's quota allows.
        master.serve(ORIGIN, &zone(5, &hosts(900)))?;
        let id = create(&world, &[MASTER]).await?;
        shows(&world, &id, 5).await?;
        master.serve(ORIGIN, &zone(6, &hosts(1000)))?;
        let xfr = format!("/v2/zones/{id}/tasks/xfr");
        world.api().post_empty(&xfr).await;
        world.advance(Duration::from_secs(30)).await;
        assert_eq!(show(&world, &id).await["serial"], json!(5));
        assert!(refresh(&world, &id).await.attempts > 0);
        Ok(())
    });
}

#[test]
fn wakeup_or_producer_alone_triggers_refresh() {
    run(async {
        let services = [ServiceName::Api, ServiceName::Central, ServiceName::Worker, ServiceName::Mdns];
        let world = World::start(spec().only(&services)).await?;
        let master = world.master(MASTER)?;
        master.serve(ORIGIN, &zone(5, ""))?;
        let id = create(&world, &[MASTER]).await?;
        shows(&world, &id, 5).await?;
        Ok(())
    });
    run(async {
        let world = World::start(spec()).await?;
        let master = world.master(MASTER)?;
        master.serve(ORIGIN, &zone(5, ""))?;
        let id = create(&world, &[MASTER]).await?;
        shows(&world, &id, 5).await?;
        master.serve(ORIGIN, &zone(6, ""))?;
        let (zone_id, now) = (id.parse::<ZoneId>()?, world.clock().now());
        let asked = world
            .store()
            .transact(|tx| Box::pin(async move { refreshes::ask(tx, zone_id, false, now).await }));
        asked.await.map_err(|error: StoreError| error)?;
        shows(&world, &id, 6).await?;
        Ok(())
    });
}
