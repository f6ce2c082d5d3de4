//! Catalog zones: their content, how it follows the pool's zones, and their life cycle.

use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::internal::actors::central::pools::apply::{Change, Options, apply};
use ordain::internal::actors::central::pools::{catalog, recheck};
use ordain::testing::{ApiClient, Failure, Spec, World, run};
use ordain_config::files::pool_file;
use ordain_domain::ids::PoolId;
use serde_json::json;

use crate::support::client::Client as _;
use crate::support::zones::import;

const POOL: &str = "[{ name: default, catalog_zone: { catalog_zone_fqdn: cat.example.org. } }]";

async fn update(world: &World, text: &str, dry_run: bool) -> Result<Vec<Change>, Failure> {
    let options = Options { dry_run, delete_absent: true, ..Options::default() };
    Ok(apply(world.store(), world.clock(), &pool_file::parse(text)?, options).await?)
}

fn admin(world: &World) -> ApiClient {
    world.api().clone().with("x-auth-all-projects", "true")
}

/// The names that the catalog lists for a zone id, once pending work is done.
async fn member(world: &World, id: &str) -> Result<Vec<String>, Failure> {
    world.advance(Duration::from_secs(60)).await;
    let reply = world.dig(&format!("{id}.zones.cat.example.org."), RecordType::PTR).await?;
    Ok(reply.answers.iter().map(|record| record.data.to_string()).collect())
}

#[test]
fn members_follow_the_zones_of_the_pool() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let before = world.api().create_zone("before.example.").await?;
        world.zone_becomes(&before.id, "ACTIVE").await?;
        update(&world, POOL, false).await?;
        let catalog = admin(&world).read("/v2/zones?type=CATALOG").await["zones"][0].take();
        let path = format!("/v2/zones/{}", catalog["id"].as_str().unwrap());
        for (method, resource, body) in [("PATCH", "soa", json!({})), ("PUT", "ns", json!({"extra": []}))] {
            admin(&world).request(method, &format!("{path}/{resource}"), Some(&body)).await.is(403);
        }
        let first = admin(&world).read(&format!("{path}/recordsets?type=PTR")).await;
        assert_eq!(first["recordsets"][0]["records"], json!(["before.example."]), "complete from the start");
        assert_eq!(member(&world, &before.id).await?, ["before.example."]);
        assert_eq!(world.resolve("version.cat.example.org.", RecordType::TXT).await?, ["2"]);
        assert_eq!(world.resolve("cat.example.org.", RecordType::NS).await?, ["invalid."]);

        // The catalog's name does not reserve its parent.
        let parent = world.api().create_zone("example.org.").await?;
        assert_eq!(member(&world, &parent.id).await?, ["example.org."]);
        world.api().delete_zone(&parent.id).await?;
        assert_eq!(member(&world, &parent.id).await?, [""; 0]);
        world.api().post_empty(&format!("/v2/zones/{}/tasks/abandon", before.id)).await;
        assert_eq!(member(&world, &before.id).await?, [""; 0]);

        let now = admin(&world).read(&path).await;
        assert!(now["status"] == "ACTIVE" && now["serial"].as_u64() > catalog["serial"].as_u64(), "{now}");
        admin(&world).delete(&path).await.is(403);
        let transfer = format!("{path}/tasks/transfer_requests");
        admin(&world).post(&transfer, json!({})).await.is(403);
        Ok(())
    });
}

/// The seconds by which the catalog's serial is ahead of the time, once pending work is done.
async fn serial_lead(world: &World) -> i64 {
    let before = world.clock().now().seconds();
    world.advance(Duration::from_secs(60)).await;
    admin(world).read("/v2/zones?type=CATALOG").await["zones"][0]["serial"].as_i64().unwrap() - before
}

#[test]
fn empty_catalog_has_an_old_serial_until_its_first_member() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        for text in [POOL, POOL, "[{ name: default, description: changed }]"] {
            update(&world, text, false).await?;
            assert!(serial_lead(&world).await < -100_000_000, "{text}");
        }
        let zone = world.api().create_zone("first.example.").await?;
        assert!(serial_lead(&world).await.abs() < 100);
        assert_eq!(member(&world, &zone.id).await?, ["first.example."]);
        Ok(())
    });
}

#[test]
fn empty_catalog_passes_the_serials_that_a_restore_may_have_lost() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        update(&world, POOL, false).await?;
        world.advance(Duration::from_secs(60)).await;
        recheck::recheck(world.store(), PoolId::DEFAULT).await?;
        world.advance(Duration::from_secs(120)).await;
        assert!(serial_lead(&world).await > 500);
        Ok(())
    });
}

#[test]
fn moved_zone_changes_catalogs() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let other = "11111111-2222-3333-4444-555555555555";
        let pools = format!(
            "[{{ name: default, catalog_zone: {{ catalog_zone_fqdn: cat.example.org. }} }}, {{ name: other, id: {other}, \
             ns_records: [{{ hostname: ns.example.net. }}], targets: [{{ type: native }}], \
             catalog_zone: {{ catalog_zone_fqdn: other.example.org., catalog_zone_tsig_key: c2VjcmV0 }} }}]"
        );
        update(&world, &pools, false).await?;
        let zone = world.api().create_zone("moved.example.").await?;
        assert_eq!(member(&world, &zone.id).await?, ["moved.example."]);
        let path = format!("/v2/zones/{}/tasks/pool_move", zone.id);
        world.api().post(&path, json!({"pool_id": other})).await.is(202);
        assert_eq!(member(&world, &zone.id).await?, [""; 0]);
        let name = format!("{}.zones.other.example.org.", zone.id);
        assert_eq!(world.resolve(&name, RecordType::PTR).await?, ["moved.example."]);
        Ok(())
    });
}

#[test]
fn catalog_and_key_are_updated_replaced_and_removed() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let signed =
            POOL.replace("org. }", "org., catalog_zone_refresh: 30, catalog_zone_tsig_key: c2VjcmV0 }");
        let renamed = signed.replace("cat.", "new.");
        for (text, zone, keys) in [
            (POOL, "cat.example.org.", json!([])),
            (&signed, "cat.example.org.", json!([["cat.example.org", "POOL"]])),
            (&renamed, "new.example.org.", json!([["new.example.org", "POOL"]])),
        ] {
            assert_eq!(update(&world, text, true).await?.len(), 1, "{text}");
            assert_eq!(update(&world, text, false).await?.len(), 1, "{text}");
            for (text, dry_run) in [(text, true), (text, false), ("[{ name: default }]", false)] {
                assert_eq!(update(&world, text, dry_run).await?, [], "{text}");
            }
            let zones = admin(&world).read("/v2/zones").await;
            assert_eq!(
                (&zones["zones"][0]["name"], &zones["metadata"]["total_count"]),
                (&json!(zone), &json!(1))
            );
            let found = admin(&world).read("/v2/tsigkeys").await["tsigkeys"].take();
            let found: Vec<_> =
                found.as_array().unwrap().iter().map(|key| [&key["name"], &key["scope"]]).collect();
            assert_eq!(json!(found), keys);
        }
        assert!(catalog::remove(world.store(), PoolId::DEFAULT, world.clock().now()).await?);
        assert_eq!(admin(&world).read("/v2/tsigkeys").await["tsigkeys"], json!([]));

        // A pool whose only zone is its catalog can be deleted.
        update(&world, POOL, false).await?;
        update(&world, "[]", false).await?;
        assert_eq!(admin(&world).read("/v2/zones").await["zones"], json!([]));
        Ok(())
    });
}

#[test]
fn import_starts_above_the_files_serial_only_in_a_pool_that_may_hide_old_copies() {
    const NOTIFYING: &str = "[{ name: default, also_notifies: [{ host: secondary.world }] }]";
    const POLLING: &str =
        "[{ name: default, nameservers: [{ host: mdns.world }, { host: secondary.world }] }]";
    const DUAL_STACK: &str =
        "[{ name: default, nameservers: [{ host: 192.0.2.1 }, { host: '2001:db8::1' }] }]";
    const ADOPTING: &str = "[{ name: default, targets: [{ type: native, options: { adopt_from: any } }] }]";
    const FILE: &str = "$ORIGIN moved.example.\n$TTL 300\n@ SOA ns1.world.test. admin 2026122601 3600 600 86400 300\n@ NS ns1.world.test.\n";
    for (pool, is_raised) in [
        (None, false),
        (Some(DUAL_STACK), false),
        (Some(POOL), true),
        (Some(ADOPTING), true),
        (Some(NOTIFYING), true),
        (Some(POLLING), true),
    ] {
        let serial = if is_raised { 2_026_123_602 } else { 2_026_122_601 };
        run(async move {
            let world = World::start(Spec::all_in_one()).await?;
            if let Some(pool) = pool {
                update(&world, pool, false).await?;
            }
            let task = import(&world, world.api(), FILE).await?;
            assert_eq!(task.to_string().contains("the serial 2026122601 becomes"), is_raised, "{task}");
            let id = task["zone_id"].as_str().ok_or("no zone")?;
            assert_eq!(world.api().read(&format!("/v2/zones/{id}")).await["serial"], serial);
            Ok(())
        });
    }
}

#[test]
fn file_without_a_key_deletes_only_the_key_that_a_file_created() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let signed = POOL.replace("org. }", "org., catalog_zone_tsig_key: c2VjcmV0 }");
        update(&world, &signed, false).await?;
        assert_eq!(update(&world, POOL, false).await?.len(), 1);
        assert_eq!(admin(&world).read("/v2/tsigkeys").await["tsigkeys"], json!([]));

        // After a migration, the catalog may refer to a key of scope ZONE.
        update(&world, &signed, false).await?;
        let key = admin(&world).read("/v2/tsigkeys").await["tsigkeys"][0]["id"].take();
        let zone = admin(&world).read("/v2/zones?type=CATALOG").await["zones"][0]["id"].take();
        let path = format!("/v2/tsigkeys/{}", key.as_str().unwrap());
        admin(&world).patch(&path, json!({"scope": "ZONE", "resource_id": zone})).await.is(200);
        let faster = POOL.replace("org. }", "org., catalog_zone_refresh: 30 }");
        for (text, changes) in [(POOL, 0), (faster.as_str(), 1), (faster.as_str(), 0), (signed.as_str(), 1)] {
            for dry_run in [true, false] {
                assert_eq!(update(&world, text, dry_run).await?.len(), changes, "{text}");
            }
            assert_eq!(admin(&world).read(&path).await["scope"], "ZONE", "{text}");
        }
        Ok(())
    });
}
