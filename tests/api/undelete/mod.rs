//! Undeleting zones: what name servers serve afterwards. Signed zones are in `tests/in_process/dnssec/undelete.rs`.

mod refusals;

use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::internal::actors::central::pools::apply::{Options, apply};
use ordain::testing::{Failure, ServerBehaviour, Spec, World, run};
use ordain_config::NotificationDriver;
use ordain_config::files::pool_file;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_store::repo::outbox;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::zones::{accept, remove, try_undelete, undelete};

const ORIGIN: &str = "example.org.";
const WWW: &str = "www.example.org.";
const SETTLE: Duration = Duration::from_secs(60);

/// Creates [`ORIGIN`] with an address at [`WWW`].
async fn create(world: &World) -> Result<String, Failure> {
    let zone = world.api().create_zone(ORIGIN).await?.id;
    world.api().create_recordset(&zone, WWW, "A", &["192.0.2.1"]).await?;
    world.zone_becomes(&zone, "ACTIVE").await?;
    Ok(zone)
}

async fn update_pools(world: &World, text: &str) -> Result<(), Failure> {
    let options = Options { delete_absent: true, ..Options::default() };
    apply(world.store(), world.clock(), &pool_file::parse(text)?, options).await?;
    Ok(())
}

/// The data that a name server has in [`ORIGIN`].
fn served(world: &World, server: usize, name: &str, kind: RecordType) -> Vec<String> {
    let records = world.nameserver(server).zones().remove(&Name::parse(ORIGIN).unwrap()).unwrap_or_default();
    let found =
        records.iter().filter(|record| record.name.to_ascii() == name && record.record_type() == kind);
    found.map(|record| record.data.to_string()).collect()
}

fn serial(world: &World, server: usize) -> Option<Serial> {
    world.nameserver(server).serial(&Name::parse(ORIGIN).unwrap())
}

#[test]
fn zone_returns_with_its_records_and_history_under_a_newer_serial() {
    run(async {
        let spec = Spec::all_in_one().nameservers(2).configured(|config| {
            config.notifications.driver = NotificationDriver::Log;
            config.notifications.interval = Duration::from_secs(100_000_000);
        });
        let world = World::start(spec).await?;
        let (api, zone) = (world.api(), create(&world).await?);
        let (path, first) = (format!("/v2/zones/{zone}"), serial(&world, 1).unwrap());
        // The deletion overtakes this change.
        let last = api.create_recordset(&zone, "last.example.org.", "A", &["192.0.2.2"]).await?;
        remove(&world, world.api(), &zone).await?;
        assert_eq!(serial(&world, 1), None);
        let listed = api.read("/v2/deleted_zones?name=EXAMPLE.*").await;
        assert_eq!(
            (&listed["zones"][0]["id"], &listed["metadata"]["total_count"]),
            (&json!(zone), &json!(1))
        );

        undelete(&world, &zone).await?;
        for server in [1, 2] {
            assert_eq!(served(&world, server, WWW, RecordType::A), ["192.0.2.1"]);
            assert_eq!(served(&world, server, &last.name, RecordType::A), ["192.0.2.2"]);
            let last_serial = Serial::new(serde_json::from_value(listed["zones"][0]["serial"].clone())?);
            assert!(serial(&world, server).unwrap().is_newer_than(last_serial));
        }
        assert_eq!(api.recordset(&zone, &last.id).await?.status, "ACTIVE");
        assert_eq!(api.read("/v2/deleted_zones").await["zones"], json!([]));
        assert_eq!(api.read("/v2/zones").await["metadata"]["total_count"], 1);
        assert_eq!(api.read("/v2/recordsets").await["metadata"]["total_count"], 4);
        let change = api.read(&format!("{path}/changes?sort_dir=desc")).await["changes"][0].take();
        assert_eq!(change["serial"], serial(&world, 1).unwrap().number());
        assert!(change["request_id"].is_string(), "{change}");
        let events = world.store().read(|tx| Box::pin(outbox::first(tx, "info", 1000))).await?;
        let last_of = |kind| events.iter().rposition(|event| event.body.contains(kind)).unwrap();
        assert!(last_of("dns.zone.create") > last_of("dns.zone.delete"));

        api.post(&format!("{path}/tasks/rollback"), json!({"serial": first.number()})).await.succeeds();
        world.zone_becomes(&zone, "ACTIVE").await?;
        assert_eq!(served(&world, 1, &last.name, RecordType::A), [""; 0]);
        Ok(())
    });
}

#[test]
fn pending_deletion_is_undone_at_any_moment() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(2)).await?;
        let zone = create(&world).await?;
        for delay in [0, 1, 20, 2_000, 400_000].map(Duration::from_millis) {
            let before = serial(&world, 1).unwrap();
            world.nameserver(2).behave(ServerBehaviour::Silent);
            world.api().delete_zone(&zone).await?;
            world.advance(delay).await;
            assert_eq!(world.api().zone(&zone).await?.action, "DELETE");
            world.nameserver(2).behave(ServerBehaviour::Normal);
            undelete(&world, &zone).await?;
            world.advance(SETTLE).await;
            for server in [1, 2] {
                assert_eq!(served(&world, server, WWW, RecordType::A), ["192.0.2.1"], "{delay:?}");
                assert!(serial(&world, server).unwrap().is_newer_than(before), "{delay:?}");
            }
        }
        Ok(())
    });
}

#[test]
fn serial_passes_that_of_a_later_zone_of_the_name() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(1)).await?;
        let (api, zone) = (world.api(), create(&world).await?);
        remove(&world, world.api(), &zone).await?;
        let file = "$ORIGIN example.org.\n$TTL 60\n@ SOA ns a.example.org. 2026010100 1 2 3 4\n@ NS ns.example.\n\
                    www A 192.0.2.9\n";
        api.post("/v2/zones/tasks/imports", json!({"zonefile": file})).await.succeeds();
        world.advance(SETTLE).await;
        let other = api.read("/v2/zones").await["zones"][0]["id"].take();
        // The name server keeps an abandoned zone.
        let abandon = format!("/v2/zones/{}/tasks/abandon", other.as_str().unwrap());
        api.post_empty(&abandon).await.is(204);
        assert_eq!(served(&world, 1, WWW, RecordType::A), ["192.0.2.9"]);

        assert_eq!(try_undelete(api, &zone).await["serial"], 2_026_010_101);
        world.zone_becomes(&zone, "ACTIVE").await?;
        assert_eq!(served(&world, 1, WWW, RecordType::A), ["192.0.2.1"]);
        Ok(())
    });
}

#[test]
fn zone_gets_the_current_ns_records_catalog_and_neighbours() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (api, zone) = (world.api(), world.api().create_zone("mid.example.org.").await?.id);
        remove(&world, world.api(), &zone).await?;
        let pool = "[{name: default, ns_records: [{hostname: ns.new.example., priority: 1}], \
                    catalog_zone: {catalog_zone_fqdn: cat.example.}}]";
        update_pools(&world, pool).await?;
        let parent = api.create_zone(ORIGIN).await?.id;
        let child = api.create_zone("low.mid.example.org.").await?.id;
        world.advance(SETTLE).await;

        undelete(&world, &zone).await?;
        world.advance(SETTLE).await;
        assert_eq!(world.resolve("mid.example.org.", RecordType::NS).await?, ["ns.new.example."]);
        assert!(world.resolve("mid.example.org.", RecordType::SOA).await?[0].starts_with("ns.new.example. "));
        let member = format!("{zone}.zones.cat.example.");
        assert_eq!(world.resolve(&member, RecordType::PTR).await?, ["mid.example.org."]);
        assert!(api.delete_zone(&zone).await.unwrap_err().to_string().contains("zone_has_sub_zone"));
        remove(&world, world.api(), &child).await?;
        assert!(api.delete_zone(&parent).await.unwrap_err().to_string().contains("zone_has_sub_zone"));
        Ok(())
    });
}

#[test]
fn secondary_zone_is_served_only_after_a_new_transfer() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let file = |serial: u32| {
            format!(
                "$TTL 60\n@ SOA ns.example. a.example. {serial} 60 10 300 60\n@ NS ns.example.\nwww A 192.0.2.{serial}\n"
            )
        };
        let master = world.master("192.0.2.10")?;
        master.serve(ORIGIN, &file(5))?;
        let new = json!({"name": ORIGIN, "type": "SECONDARY", "masters": ["192.0.2.10"]});
        let zone = world.api().post("/v2/zones", &new).await.succeeds().id();
        world.zone_becomes(&zone, "ACTIVE").await?;
        remove(&world, world.api(), &zone).await?;

        master.serve(ORIGIN, &file(6))?;
        try_undelete(world.api(), &zone).await.is(202);
        let is_served = async || {
            let found = world.resolve(WWW, RecordType::A).await?;
            assert_ne!(found, ["192.0.2.5"]);
            Ok(found == ["192.0.2.6"])
        };
        world.until("the new version", is_served).await?;
        world.zone_becomes(&zone, "ACTIVE").await?;
        master.serve(ORIGIN, &file(7))?;
        world.until("a refresh", async || Ok(world.resolve(WWW, RecordType::A).await? == ["192.0.2.7"])).await
    });
}

#[test]
fn other_projects_keep_no_access() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (api, guest, zone) = (world.api(), world.member_of("guest"), create(&world).await?);
        let path = format!("/v2/zones/{zone}");
        api.post(&format!("{path}/shares"), json!({"target_project_id": "guest"})).await.succeeds();
        let offer = api.post(&format!("{path}/tasks/transfer_requests"), json!({})).await.succeeds();
        let set = guest.create_recordset(&zone, "guest.example.org.", "A", &["192.0.2.3"]).await?;
        api.clone().with("X-Designate-Delete-Shares", "true").delete_zone(&zone).await?;
        world.zone_vanishes(&zone).await?;
        assert_eq!(guest.read("/v2/deleted_zones").await["zones"], json!([]));
        try_undelete(&guest, &zone).await.is(404);

        undelete(&world, &zone).await?;
        assert_eq!(world.resolve(&set.name, RecordType::A).await?, ["192.0.2.3"]);
        assert_eq!(api.recordset(&zone, &set.id).await?.rest["project_id"], "noauth-project");
        guest.get(&path).await.is(404).has("code", 404);
        assert_eq!(guest.read("/v2/recordsets").await["metadata"]["total_count"], 0);
        accept(&guest, &offer.body).await.is(404);
        Ok(())
    });
}

#[test]
fn list_continues_after_an_undeleted_marker() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        for name in ["c.example.", "a.example.", "b.example."] {
            remove(&world, world.api(), &world.api().create_zone(name).await?.id).await?;
        }
        let (mut names, mut marker) = (Vec::new(), String::new());
        loop {
            let page = world.api().read(&format!("/v2/deleted_zones?limit=1{marker}")).await;
            let Some(id) = page["zones"][0]["id"].as_str() else { break };
            undelete(&world, id).await?;
            names.push(page["zones"][0]["name"].clone());
            marker = format!("&marker={id}");
        }
        assert_eq!(names, ["a.example.", "b.example.", "c.example."]);
        Ok(())
    });
}
