//! Scheduling of new zones onto pools.

use ordain::testing::Wire;
use ordain_config::{SchedulerFilter, Settings};
use ordain_domain::ids::PoolId;
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::reply::Reply;
use crate::support::{Caller, Rig, on_every_wire};

on_every_wire!(
    zone_attributes_select_pool,
    pool_id_attribute_requires_permission,
    zero_or_multiple_matching_pools_fail,
    import_with_unknown_pool_fails_immediately
);

async fn rig(wire: &Wire, filters: &[SchedulerFilter]) -> Rig {
    let filters = filters.to_vec();
    Rig::configured(wire, |config: &mut Settings| config.central.scheduler_filters = filters).await
}

/// Creates a pool with the given `tier` attribute and returns its ID.
async fn pool(admin: Caller<'_>, tier: &str) -> String {
    let body = json!({"name": tier, "attributes": {"tier": tier},
        "ns_records": [{"priority": 1, "hostname": format!("ns.{tier}.example.")}]});
    let made = admin.post("/v2/pools", body).await.is(201);
    made.body["id"].as_str().unwrap().to_owned()
}

/// Creates the pool's TSIG key. A pool without one accepts no zones.
async fn key(admin: Caller<'_>, pool: &str) {
    let body = json!({"name": pool, "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL",
        "resource_id": pool});
    admin.post("/v2/tsigkeys", body).await.is(201);
}

async fn zone(caller: Caller<'_>, name: &str, attributes: Value) -> Reply {
    caller.post("/v2/zones", json!({"name": name, "email": "a@example.org", "attributes": attributes})).await
}

fn zone_attributes_select_pool(wire: &Wire) {
    wire.run(async {
        let filters = [
            SchedulerFilter::PoolIdAttribute,
            SchedulerFilter::Attribute,
            SchedulerFilter::InDoubtDefaultPool,
        ];
        let rig = rig(wire, &filters).await;
        let (member, admin) = (rig.member(), rig.admin());
        let default = json!(PoolId::DEFAULT.to_string());
        // The default pool has no attributes, so it matches every zone and wins ties.
        let gold = pool(admin, "gold").await;
        assert_eq!(zone(member, "a.example.", json!({"tier": "gold"})).await.body["pool_id"], default);
        assert_eq!(zone(member, "b.example.", json!({})).await.body["pool_id"], default);
        // With a conflicting attribute it no longer matches.
        let path = format!("/v2/pools/{}", PoolId::DEFAULT);
        admin.patch(&path, json!({"attributes": {"tier": "lead"}})).await.is(202);
        zone(member, "c.example.", json!({"tier": "gold"})).await.refused_saying(
            400,
            "bad_request",
            "The pool has no TSIG key of scope POOL",
        );
        key(admin, &gold).await;
        let made = zone(member, "c.example.", json!({"tier": "gold"})).await;
        assert_eq!((made.status, &made.body["pool_id"]), (202, &json!(gold)), "{}", made.text);
        let servers =
            member.get(&format!("/v2/zones/{}/nameservers", made.body["id"].as_str().unwrap())).await;
        assert_eq!(servers.body["nameservers"][0]["hostname"], "ns.gold.example.");
    });
}

fn pool_id_attribute_requires_permission(wire: &Wire) {
    wire.run(async {
        let rig = rig(wire, &[SchedulerFilter::PoolIdAttribute, SchedulerFilter::InDoubtDefaultPool]).await;
        let (member, admin) = (rig.member(), rig.admin());
        let gold = pool(admin, "gold").await;
        key(admin, &gold).await;
        let named = json!({"pool_id": gold});
        zone(member, "a.example.", named.clone()).await.refused(403, "forbidden");
        assert_eq!(zone(admin, "a.example.", named).await.body["pool_id"], json!(gold));
        for unknown in [json!(gold.replace('-', "x")), json!("5f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a")] {
            zone(admin, "b.example.", json!({"pool_id": unknown})).await.refused(404, "no_valid_pool_found");
        }
        zone(member, "b.example.", json!({})).await.is(202);
    });
}

fn zero_or_multiple_matching_pools_fail(wire: &Wire) {
    wire.run(async {
        let rig = rig(wire, &[SchedulerFilter::Attribute]).await;
        let (member, admin) = (rig.member(), rig.admin());
        pool(admin, "gold").await;
        zone(member, "a.example.", json!({})).await.refused(500, "multiple_pools_found");
        let path = format!("/v2/pools/{}", PoolId::DEFAULT);
        admin.patch(&path, json!({"attributes": {"tier": "lead"}})).await.is(202);
        zone(member, "a.example.", json!({"tier": "tin"})).await.refused_saying(
            404,
            "no_valid_pool_found",
            "There are no pools that matched your request",
        );
    });
}

fn import_with_unknown_pool_fails_immediately(wire: &Wire) {
    wire.run(async {
        let rig = rig(wire, &[SchedulerFilter::PoolIdAttribute, SchedulerFilter::InDoubtDefaultPool]).await;
        let (member, admin) = (rig.member(), rig.admin());
        let import = |id: &str| json!({"zonefile": "$ORIGIN a.example.\n", "attributes": {"pool_id": id}});
        let unknown = "5f1e9c54-8f0a-4e65-8a6f-0b9d8d7c6b5a";
        let path = "/v2/zones/tasks/imports";
        member.post(path, import(unknown)).await.refused(404, "no_valid_pool_found");
        admin.post(path, import(unknown)).await.refused(404, "no_valid_pool_found");
        assert_eq!(admin.get(path).await.body["imports"], json!([]));
        admin.post(path, import(&PoolId::DEFAULT.to_string())).await.is(202);
    });
}
