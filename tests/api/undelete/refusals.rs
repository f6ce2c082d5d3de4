//! The checks of an undeletion. A refusal leaves the zone deleted.

use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::testing::{Failure, ResponseCode, Spec, World, run};
use ordain_domain::ids::ZoneId;
use ordain_store::repo::{recordsets, zones};
use serde_json::json;

use super::{ORIGIN, SETTLE, WWW, create, update_pools};
use crate::support::client::Client as _;
use crate::support::zones::{remove, try_undelete, undelete};

/// Asserts that the zone's own project is refused, with `cause` in the answer.
async fn refused(world: &World, zone: &str, status: u16, cause: &str) -> Result<(), Failure> {
    try_undelete(&world.member_of("noauth-project"), zone).await.is(status).mentions(cause);
    // `resolve` fails for a zone that is purged.
    if world.dig(WWW, RecordType::A).await?.metadata.response_code != ResponseCode::Refused {
        assert_eq!(world.resolve(WWW, RecordType::A).await?, [""; 0], "{cause}");
    }
    Ok(())
}

#[test]
fn name_must_still_be_available() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (api, other) = (world.api(), world.member_of("other"));
        let zone = api.create_zone("mid.example.org.").await?.id;
        refused(&world, &zone, 409, "zone_not_deleted").await?;
        remove(&world, world.api(), &zone).await?;
        for (owner, name, status, cause) in [
            (api, "mid.example.org.", 409, "Duplicate Zone"),
            (&other, "mid.example.org.", 409, "another project"),
            (&other, ORIGIN, 403, "illegal_child"),
            (&other, "low.mid.example.org.", 403, "illegal_parent"),
        ] {
            let obstacle = owner.create_zone(name).await?.id;
            refused(&world, &zone, status, cause).await?;
            owner.delete_zone(&obstacle).await?;
            world.advance(SETTLE).await;
        }
        for (path, body, cause) in [
            ("/v2/blacklists", json!({"pattern": "^mid"}), "Blacklisted"),
            ("/v2/tlds", json!({"name": "net"}), "Invalid TLD"),
        ] {
            let rule = api.post(path, &body).await.succeeds();
            refused(&world, &zone, 400, cause).await?;
            api.delete(&format!("{path}/{}", rule.id())).await.is(204);
        }
        try_undelete(&other, &zone).await.is(404);
        let admin = api.clone().caller("operator", "admin").with("X-Auth-All-Projects", "true");
        assert_eq!(try_undelete(&admin, &zone).await["project_id"], "noauth-project");
        Ok(())
    });
}

#[test]
fn quotas_and_the_minimum_ttl_apply() {
    run(async {
        let world = World::start(Spec::all_in_one().configured(|config| config.central.min_ttl = 60)).await?;
        let (api, zone, quotas) = (world.api(), create(&world).await?, "/v2/quotas/noauth-project");
        api.create_recordset(&zone, ORIGIN, "A", &["192.0.2.1", "192.0.2.2"]).await?;
        api.update_zone(&zone, &json!({"ttl": 30})).await?;
        remove(&world, world.api(), &zone).await?;
        refused(&world, &zone, 400, "invalid_ttl").await?;
        for (quota, needed) in
            [("zones", 1), ("zone_recordsets", 4), ("zone_records", 3), ("recordset_records", 2)]
        {
            api.patch(quotas, json!({quota: needed - 1})).await;
            let refusal = try_undelete(api, &zone).await.is(413);
            let start = format!("Quota exceeded for {quota}. The limit is {} ", needed - 1);
            assert!(refusal["message"].as_str().unwrap().starts_with(&start), "{refusal:?}");
            api.patch(quotas, json!({quota: needed})).await;
        }
        undelete(&world, &zone).await?;
        // A zone that is being deleted does not count twice.
        api.delete_zone(&zone).await?;
        undelete(&world, &zone).await
    });
}

#[test]
fn pool_must_still_be_usable() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (api, zone) = (world.api(), create(&world).await?);
        let pool = json!({"name": "other", "ns_records": [{"hostname": "ns.other.example.", "priority": 1}]});
        let pool = api.post("/v2/pools", &pool).await.succeeds().id();
        let key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL", "resource_id": pool});
        let key = api.post("/v2/tsigkeys", &key).await.succeeds().id();
        api.post(&format!("/v2/zones/{zone}/tasks/pool_move"), json!({"pool_id": pool})).await.succeeds();
        remove(&world, world.api(), &zone).await?;
        world.advance(SETTLE).await;
        api.delete(&format!("/v2/tsigkeys/{key}")).await.is(204);
        refused(&world, &zone, 400, "no TSIG key").await?;
        api.delete(&format!("/v2/pools/{pool}")).await.is(204);
        refused(&world, &zone, 404, "no_valid_pool_found").await
    });
}

#[test]
fn masters_must_still_be_allowed() {
    run(async {
        let allowed = Some(vec!["192.0.2.0/24".parse().unwrap()]);
        let world =
            World::start(Spec::all_in_one().with_settings(|all| all.worker.xfr.allow_masters = allowed))
                .await?;
        let new = json!({"name": ORIGIN, "type": "SECONDARY", "masters": ["192.0.2.10"]});
        let zone = world.api().post("/v2/zones", &new).await.succeeds().id();
        remove(&world, world.api(), &zone).await?;
        // A world cannot change its settings, so the stored master changes instead.
        let sql = "UPDATE zones SET masters = replace(masters, '192.0.2.10', '198.51.100.1')";
        world.store().transact(|tx| tx.execute(sql.into(), Vec::new())).await?;
        refused(&world, &zone, 400, "master_not_allowed").await
    });
}

#[test]
fn zone_is_lost_once_its_purge_begins() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (api, store) = (world.api(), world.store());
        let zone = create(&world).await?;
        let id: ZoneId = zone.parse()?;
        assert_eq!(
            store.transact(|tx| Box::pin(zones::empty(tx, id, 1))).await?,
            0,
            "a live zone is left alone"
        );
        remove(&world, world.api(), &zone).await?;
        assert_eq!(store.transact(|tx| Box::pin(zones::empty(tx, id, 1))).await?, 1);
        refused(&world, &zone, 404, "zone_not_found").await?;
        assert_eq!(api.read("/v2/deleted_zones").await["zones"], json!([]));

        // The purge of release 0.2.0 only deletes rows.
        let zone = create(&world).await?;
        let set = api.create_recordset(&zone, ORIGIN, "TXT", &["x"]).await?.id.parse()?;
        remove(&world, world.api(), &zone).await?;
        store.transact(|tx| Box::pin(recordsets::delete(tx, set))).await?;
        refused(&world, &zone, 404, "zone_not_found").await?;

        let zone = create(&world).await?;
        remove(&world, world.api(), &zone).await?;
        let world = world.crash_for(Duration::from_secs(8 * 86_400)).await?;
        let is_purged = async || Ok(world.api().read("/v2/deleted_zones").await["zones"] == json!([]));
        world.advance(SETTLE).await;
        world.until("the purge", is_purged).await?;
        refused(&world, &zone, 404, "zone_not_found").await
    });
}

#[test]
fn catalogs_and_unfinished_imports_are_not_found() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (admin, store) = (world.api().clone().with("X-Auth-All-Projects", "true"), world.store());
        let live: ZoneId = create(&world).await?.parse()?;
        let mut hidden = store.read(|tx| Box::pin(zones::get_any(tx, live))).await?.unwrap();
        (hidden.id, hidden.name) =
            (ZoneId::random(), ordain_domain::dns::name::Name::parse("import.example.")?);
        let (hidden, now) = (&hidden, world.clock().now());
        store.transact(|tx| Box::pin(zones::hide(tx, hidden, now))).await?;
        try_undelete(&admin, &hidden.id.to_string()).await.is(404);
        store.transact(|tx| Box::pin(zones::discard(tx, hidden.id, now))).await?;
        try_undelete(&admin, &hidden.id.to_string()).await.is(404);

        update_pools(&world, "[{name: default, catalog_zone: {catalog_zone_fqdn: cat.example.}}]").await?;
        let catalog = admin.read("/v2/zones?type=CATALOG").await["zones"][0]["id"].take();
        assert!(ordain::internal::actors::central::pools::catalog::remove(store, hidden.pool_id, now).await?);
        try_undelete(&admin, catalog.as_str().unwrap()).await.is(404);
        assert_eq!(admin.read("/v2/deleted_zones").await["zones"], json!([]));
        Ok(())
    });
}
