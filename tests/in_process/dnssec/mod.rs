//! DNSSEC on the paused clock: the API, hosted children, and time.

mod caches;
mod clocks;
mod delegations;
mod family;
mod imported_keys;
mod lowered_ttls;
mod make_primary;
pub(crate) mod model;
mod move_in;
mod parent;
mod served;
pub(crate) mod timeline;
mod undelete;
mod validator;

use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::internal::actors::central::pools::apply::{Options, apply};
use ordain::testing::{Failure, ServerBehaviour, World, run};
use ordain_config::files::pool_file;
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;
use crate::support::reply::Reply;
use crate::support::zones::transfer;

const HOUR: Duration = Duration::from_secs(3600);
const SETTLE: Duration = Duration::from_secs(30);

async fn status(world: &World, zone: &str) -> Value {
    world.api().in_zone(zone).read("/dnssec").await
}

async fn switch(world: &World, zone: &str, enabled: bool) -> Reply {
    world.api().in_zone(zone).put("/dnssec", json!({ "enabled": enabled })).await
}

/// Lets the producer take a step, skips `time`, and lets it take the next.
async fn later(world: World, time: Duration) -> Result<World, Failure> {
    world.advance(SETTLE).await;
    let world = world.crash_for(time).await?;
    world.advance(SETTLE).await;
    Ok(world)
}

/// The records of a zone's recordsets with a name and type.
async fn records(world: &World, zone: &str, name: &str, kind: &str) -> Value {
    let path = format!("/recordsets?name={name}&type={kind}");
    world.api().in_zone(zone).read(&path).await["recordsets"][0]["records"].clone()
}

#[test]
fn ds_is_offered_only_after_all_servers_and_caches_have_the_signed_zone() {
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(2)).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        world.zone_becomes(&zone, "ACTIVE").await?;
        assert_eq!(status(&world, &zone).await["state"], "unsigned");
        world.nameserver(2).behave(ServerBehaviour::Silent);
        switch(&world, &zone, true).await.is(200).has("state", "signing").has("ds", json!([]));
        let world = later(world, 2 * HOUR).await?;
        assert_eq!(status(&world, &zone).await["next_step"]["waits_for"], "nameservers");

        world.nameserver(2).behave(ServerBehaviour::Normal);
        world
            .until("the wait for caches", async || {
                Ok(status(&world, &zone).await["next_step"]["at"].is_string())
            })
            .await?;
        assert!(world.resolve("example.org.", RecordType::CDS).await?.is_empty());
        let world = later(world, 2 * HOUR).await?;
        let shown = status(&world, &zone).await;
        assert_eq!(
            (&shown["state"], &shown["next_step"]["waits_for"]),
            (&json!("signed"), &json!("ds_added"))
        );
        let start = format!("example.org. IN DS {} 13 2 ", shown["keys"][0]["key_tag"]);
        assert!(shown["ds"][0].as_str().unwrap().starts_with(&start), "{shown}");
        assert_eq!(world.resolve("example.org.", RecordType::CDS).await?.len(), 1);

        switch(&world, &zone, false).await;
        let world = later(world, 72 * HOUR).await?;
        assert_eq!(status(&world, &zone).await["next_step"]["waits_for"], "ds_removed");
        world.api().in_zone(&zone).post_empty("/dnssec/confirm").await.is(200);
        let world = later(world, 23 * HOUR).await?;
        assert_eq!(world.resolve("example.org.", RecordType::DNSKEY).await?.len(), 1);
        let world = later(world, 2 * HOUR).await?;
        assert_eq!(status(&world, &zone).await["state"], "unsigned");
        assert!(world.resolve("example.org.", RecordType::DNSKEY).await?.is_empty());

        let history = world.api().in_zone(&zone).get("/changes?sort_dir=desc&limit=1").await.body;
        assert_eq!(history["changes"][0]["dnssec"], "removed the keys and signatures");
        Ok(())
    });
}

#[test]
fn switch_off_from_before_a_restore_must_be_confirmed_again() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        switch(&world, &zone, true).await.is(200);
        world.advance(SETTLE).await;
        let world = later(world, 2 * HOUR).await?;
        switch(&world, &zone, false).await.is(200);
        world.api().in_zone(&zone).post_empty("/dnssec/confirm").await.is(200);
        world.advance(SETTLE).await;
        let mark = "UPDATE database_identity SET identity = 'backup'";
        world.store().transact(|tx| tx.execute(mark.into(), Vec::new())).await?;

        let world = later(world, 25 * HOUR).await?;
        assert_eq!(world.resolve("example.org.", RecordType::DNSKEY).await?.len(), 1);
        world.api().in_zone(&zone).post_empty("/dnssec/confirm").await.is(200);
        let world = later(world, 25 * HOUR).await?;
        assert!(world.resolve("example.org.", RecordType::DNSKEY).await?.is_empty());
        Ok(())
    });
}

#[test]
fn hosted_children_are_delegated_while_they_exist() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let (api, other) = (world.api(), world.api().clone().with("X-Auth-Sudo-Project-ID", "other"));
        let parent = api.create_zone("example.org.").await?.id;
        let (before, own) =
            (api.create_zone("before.example.org.").await?.id, api.create_zone("own.example.org.").await?.id);
        let elsewhere =
            api.create_recordset(&parent, "own.example.org.", "NS", &["ns.elsewhere.example."]).await?;
        let foreign = api.create_zone("foreign.example.org.").await?.id;
        transfer(api, &other, &foreign).await.is(201);

        switch(&world, &parent, true).await.is(409).mentions("foreign.example.org.");
        other.delete_zone(&foreign).await?;
        switch(&world, &parent, true).await.is(200);
        let after = api.create_zone("after.example.org.").await?.id;
        for child in [&before, &own, &after] {
            switch(&world, child, true).await;
        }
        world.advance(SETTLE).await;
        assert_eq!(records(&world, &parent, "after.example.org.", "NS").await, json!(["ns1.world.test."]));
        assert_eq!(records(&world, &parent, "after.example.org.", "DS").await, Value::Null, "too early");

        let world = later(world, 2 * HOUR).await?;
        let (ds, shown) =
            (records(&world, &parent, "before.example.org.", "DS").await, status(&world, &before).await);
        assert_eq!(shown["ds"][0], format!("before.example.org. IN DS {}", ds[0].as_str().unwrap()));
        assert_eq!(shown["next_step"], Value::Null, "the DS was seen");
        assert_eq!(
            records(&world, &parent, "own.example.org.", "NS").await,
            json!(["ns.elsewhere.example."])
        );
        assert_eq!(records(&world, &parent, "own.example.org.", "DS").await, Value::Null);

        world.api().delete_recordset(&parent, &elsewhere.id).await?;
        world.zone_becomes(&parent, "ACTIVE").await?;
        assert_eq!(records(&world, &parent, "own.example.org.", "NS").await, json!(["ns1.world.test."]));

        world.api().delete_zone(&own).await?;
        world.api().delete_zone(&before).await?;
        world.api().in_zone(&after).post_empty("/tasks/abandon").await;
        world.advance(2 * SETTLE).await;
        let left = world.api().in_zone(&parent).get("/recordsets").await.body;
        assert_eq!(left["metadata"]["total_count"], 2, "{left}");
        world.zone_becomes(&parent, "ACTIVE").await
    });
}

#[test]
fn pool_signs_new_zones_until_the_owner_objects() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let pool = |value: &str| {
            pool_file::parse(&format!("[{{name: default, attributes: {{sign_new_zones: {value}}}}}]"))
        };
        assert!(pool("true").unwrap_err().to_string().contains("one of nsec, nsec3"));
        apply(world.store(), world.clock(), &pool("nsec3")?, Options::default()).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        world.zone_becomes(&zone, "ACTIVE").await?;
        assert_eq!(world.resolve("example.org.", RecordType::NSEC3PARAM).await?.len(), 1);
        // No DS was offered yet, so nothing has to wait.
        switch(&world, &zone, false).await;
        world.zone_becomes(&zone, "ACTIVE").await?;
        assert!(world.resolve("example.org.", RecordType::DNSKEY).await?.is_empty());
        Ok(())
    });
}

#[test]
fn large_zone_is_renewed_in_slices() {
    run(async {
        let spec = with_fewer_ticks().configured(|config| {
            config.central.quotas.zone_recordsets = 5000;
            config.central.quotas.zone_records = 5000;
        });
        let world = World::start(spec).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        for part in 0..2 {
            let set = |n| json!({"op": "create", "name": format!("h{part}-{n}.example.org."), "type": "TXT", "records": ["x"]});
            let changes = json!({"changes": (0..550).map(set).collect::<Vec<_>>()});
            world.api().in_zone(&zone).post("/changesets", &changes).await.is(202);
        }
        switch(&world, &zone, true).await;
        let world = later(world, 2 * HOUR).await?;
        assert!(
            status(&world, &zone).await["signatures_expire_at"].as_str().unwrap().starts_with("2026-01-15")
        );
        let world = later(world, 8 * 24 * HOUR).await?;
        world.advance(SETTLE).await;
        assert!(
            status(&world, &zone).await["signatures_expire_at"].as_str().unwrap().starts_with("2026-01-23")
        );
        let history = world.api().in_zone(&zone).get("/changes").await.body;
        assert_eq!(history.to_string().matches("renewed signatures").count(), 2, "{history}");
        Ok(())
    });
}

/// Signing such a change by itself would take more memory than signing the whole zone, which renews every signature.
#[test]
fn delegation_above_many_nsec3_labels_signs_the_whole_zone() {
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(1)).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        let set = |name: String| json!({"op": "create", "name": name, "type": "TXT", "records": ["x"]});
        // The names share their labels, so that few signatures are needed.
        let deep = (0..50).map(|n| format!("h{n}.{}many.example.org.", "a.".repeat(100)));
        let names = deep.chain(["www", "a.few"].map(|name| format!("{name}.example.org.")));
        let changes = json!({"changes": names.map(set).collect::<Vec<_>>()});
        world.api().in_zone(&zone).post("/changesets", &changes).await.is(202);
        world.api().in_zone(&zone).put("/dnssec", json!({"enabled": true, "denial": "nsec3"})).await.is(200);
        world.zone_becomes(&zone, "ACTIVE").await?;
        let signature = || world.nameserver(1).resolve("www.example.org.", RecordType::RRSIG);
        let first = signature()?;

        for (cut, is_whole) in [("few.example.org.", false), ("many.example.org.", true)] {
            world.advance(SETTLE).await;
            world.api().create_recordset(&zone, cut, "NS", &["ns.elsewhere.example."]).await?;
            world.zone_becomes(&zone, "ACTIVE").await?;
            assert_eq!(signature()? != first, is_whole, "{cut}");
        }
        Ok(())
    });
}

#[test]
fn three_weeks_of_rollovers_and_crashes_stay_valid() {
    timeline::simulate(21, 2);
}
