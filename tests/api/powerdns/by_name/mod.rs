//! The PowerDNS API and plans, which find a zone by its name, when it has another owner or another pool, or when
//! a second zone has the same name.

mod limits;

use ordain::testing::{ApiClient, Failure, RecordType, Spec, World, run};
use ordain_config::{AuthStrategy, SchedulerFilter, Settings};
use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::powerdns::{ZONES, contents, delete, replace, rrset};
use crate::support::reply::Reply;
use crate::support::zones::{apply_pools, transfer};

const ORIGIN: &str = "example.org.";
const WWW: &str = "www.example.org.";
const ZONE: &str = "/api/v1/servers/localhost/zones/example.org.";
const OTHER_POOL: &str = "11111111-2222-3333-4444-555555555555";
const OTHER_NS: &str = "ns.other.test.";

/// A world that requires tokens, with a second pool, and with the zone [`ORIGIN`] of `p1` in the default pool.
struct TwoPools {
    world: World,
    /// An admin of `p1`.
    admin: ApiClient,
    zone: String,
}

/// A client that sends its token to both APIs.
fn holder(world: &World, token: &str) -> ApiClient {
    world.api().clone().with("X-Auth-Token", token).with("X-API-Key", token)
}

async fn patch(api: &ApiClient, rrsets: &[Value]) -> Reply {
    api.patch(ZONE, json!({ "rrsets": rrsets })).await
}

async fn records(api: &ApiClient, name: &str, kind: &str) -> Vec<String> {
    contents(&rrset(&api.read(ZONE).await, name, kind)["records"])
}

impl TwoPools {
    async fn with(change: impl FnOnce(&mut Settings)) -> Result<Self, Failure> {
        let spec = Spec::all_in_one().with_settings(|settings| {
            settings.auth.strategy = AuthStrategy::Token;
            settings.api.powerdns = true;
            settings.central.scheduler_filters =
                vec![SchedulerFilter::PoolIdAttribute, SchedulerFilter::InDoubtDefaultPool];
            change(settings);
        });
        let world = World::start(spec).await?;
        let pool = json!([{"name": "other", "id": OTHER_POOL, "ns_records": [{"hostname": OTHER_NS}],
            "nameservers": [{"host": "mdns.world"}], "targets": [{"type": "native", "options": {"host": "mdns.world"}}]}]);
        apply_pools(&world, &pool.to_string()).await?;
        let admin = holder(&world, &world.create_token("p1", "admin,member,reader").await?);
        let key = json!({"name": "other", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL",
            "resource_id": OTHER_POOL});
        admin.post("/v2/tsigkeys", &key).await.is(201);
        let site = Self { zone: admin.create_zone(ORIGIN).await?.id, admin, world };
        site.world
            .until("ACTIVE", async || Ok(site.admin.zone(&site.zone).await?.status == "ACTIVE"))
            .await?;
        Ok(site)
    }

    /// Creates a second zone [`ORIGIN`] in the other pool, and returns its id.
    async fn same_name_zone(&self) -> String {
        let zone =
            json!({"name": ORIGIN, "email": "admin@example.org", "attributes": {"pool_id": OTHER_POOL}});
        self.admin.post("/v2/zones", &zone).await.is(202).id()
    }

    /// A token for the A records of these zones.
    async fn limited_to(&self, zones: &[&str]) -> ApiClient {
        let rules: Value = zones.iter().map(|zone| json!({"zone_id": zone, "types": ["A"]})).collect();
        let body = json!({"name": format!("tool-{}-{}", zones.len(), &zones[0][..8]), "rules": rules});
        let token = self.admin.post("/v2/tokens", &body).await.is(201);
        holder(&self.world, token["token"].as_str().unwrap())
    }

    /// The A records of [`WWW`] in the zone with this id.
    async fn stored(&self, zone: &str) -> Vec<String> {
        self.admin.lookup_recordset(zone, WWW, "A").await.unwrap().map(|set| set.records).unwrap_or_default()
    }

    async fn serves(&self, name: &str, kind: RecordType, data: &str) -> Result<(), Failure> {
        let is_served = async || Ok(self.world.resolve(name, kind).await.is_ok_and(|found| found == [data]));
        self.world.until(data, is_served).await
    }
}

#[test]
fn transferred_zone_is_the_new_owners_alone() {
    run(async {
        let site = TwoPools::with(|_| ()).await?;
        let tool = site.limited_to(&[&site.zone]).await;
        let seller = holder(&site.world, &site.world.create_token("p1", "member,reader").await?);
        let buyer = holder(&site.world, &site.world.create_token("p2", "member,reader").await?);
        patch(&tool, &[replace(WWW, "A", &["192.0.2.1"])]).await.is(204);
        buyer.get(ZONE).await.is(404);

        transfer(&seller, &buyer, &site.zone).await.is(201);
        for former in [&seller, &tool] {
            assert_eq!(former.read(ZONES).await, json!([]));
            former.get(ZONE).await.is(404);
            patch(former, &[delete(WWW, "A")]).await.is(404);
        }
        seller.delete(ZONE).await.is(404);
        seller.post(ZONES, json!({"name": ORIGIN, "kind": "Native"})).await.is(409);

        assert_eq!(buyer.read(ZONES).await[0]["name"], ORIGIN);
        assert_eq!(records(&buyer, WWW, "A").await, ["192.0.2.1"]);
        patch(&buyer, &[replace(WWW, "A", &["192.0.2.2"])]).await.is(204);
        site.serves(WWW, RecordType::A, "192.0.2.2").await
    });
}

#[test]
fn moved_zone_keeps_its_tokens_and_has_the_new_pools_name_servers() {
    run(async {
        let site = TwoPools::with(|_| ()).await?;
        let (admin, tool) = (&site.admin, site.limited_to(&[&site.zone]).await);
        let mut old_ns = rrset(&admin.read(ZONE).await, ORIGIN, "NS");
        old_ns["changetype"] = json!("REPLACE");
        patch(admin, std::slice::from_ref(&old_ns)).await.is(204);

        let path = format!("/v2/zones/{}/tasks/pool_move", site.zone);
        admin.post(&path, json!({ "pool_id": OTHER_POOL })).await.is(202);
        patch(&tool, &[replace(WWW, "A", &["192.0.2.1"])]).await.is(204);
        site.serves(WWW, RecordType::A, "192.0.2.1").await?;
        site.serves(ORIGIN, RecordType::NS, OTHER_NS).await?;
        assert_eq!(records(&tool, ORIGIN, "NS").await, [OTHER_NS]);
        patch(admin, &[old_ns]).await.is(422).says(OTHER_NS);
        // The name is free in the default pool, where a new zone would hide this one.
        admin.post(ZONES, json!({"name": ORIGIN, "kind": "Native"})).await.is(409);
        Ok(())
    });
}

#[test]
fn rules_of_a_token_choose_between_pools() {
    run(async {
        let site = TwoPools::with(|_| ()).await?;
        let other = site.same_name_zone().await;
        let (inside, both) = (site.limited_to(&[&other]).await, site.limited_to(&[&other, &site.zone]).await);
        patch(&inside, &[replace(WWW, "A", &["10.0.0.1"])]).await.is(204);
        for undecided in [&both, &site.admin] {
            patch(undecided, &[replace(WWW, "A", &["10.0.0.2"])]).await.is(422).says("--zone ID");
        }
        site.admin.put(ZONE, json!({"account": "shop"})).await.is(422).says("exists in 2 pools");
        assert!(site.stored(&site.zone).await.is_empty());
        let outside = site.limited_to(&[&site.zone]).await;
        patch(&outside, &[replace(WWW, "A", &["192.0.2.1"])]).await.is(204);
        assert_eq!([site.stored(&site.zone).await, site.stored(&other).await], [["192.0.2.1"], ["10.0.0.1"]]);
        for (holder, address) in [(&inside, "10.0.0.1"), (&both, "192.0.2.1"), (&site.admin, "192.0.2.1")] {
            assert_eq!(records(holder, WWW, "A").await, [address]);
            assert_eq!(holder.read(ZONES).await.as_array().unwrap().len(), 1);
        }
        Ok(())
    });
}

#[test]
fn shared_zone_does_not_take_the_place_of_the_callers_own() {
    run(async {
        let site = TwoPools::with(|_| ()).await?;
        let (admin, inner) = (&site.admin, site.same_name_zone().await);
        let buyer = holder(&site.world, &site.world.create_token("p2", "member,reader").await?);
        transfer(admin, &buyer, &inner).await.is(201);
        let shares = format!("/v2/zones/{}/shares", site.zone);
        admin.post(&shares, json!({"target_project_id": "p2"})).await.is(201);

        patch(&buyer, &[replace(WWW, "A", &["10.0.0.5"])]).await.is(204);
        assert!(site.stored(&site.zone).await.is_empty());
        assert_eq!(buyer.lookup_recordset(&inner, WWW, "A").await?.unwrap().records, ["10.0.0.5"]);
        Ok(())
    });
}

#[test]
fn name_in_two_pools_is_not_deleted() {
    run(async {
        let site = TwoPools::with(|_| ()).await?;
        let (admin, other) = (&site.admin, site.same_name_zone().await);
        admin.delete(ZONE).await.is(422).says("exists in 2 pools");
        // Rules choose a zone, but never allow its deletion.
        site.limited_to(&[&other]).await.delete(ZONE).await.is(403);
        for zone in [&site.zone, &other] {
            assert_ne!(admin.read(&format!("/v2/zones/{zone}")).await["action"], "DELETE");
        }

        admin.delete(&format!("/v2/zones/{other}")).await.is(202);
        admin.delete(ZONE).await.is(204);
        admin.delete(ZONE).await.is(404);
        Ok(())
    });
}

#[test]
fn plan_for_a_name_in_two_pools_needs_the_id_of_the_zone() {
    run(async {
        let site = TwoPools::with(|_| ()).await?;
        let (admin, other, plans) = (&site.admin, site.same_name_zone().await, "/v2/zones/tasks/plan");
        let file = "$ORIGIN example.org.\n@ 300 SOA ns admin 1 3600 600 86400 300\nwww 300 A 10.0.0.1\n";
        let body = json!({ "zonefile": file });
        admin.post(plans, &body).await.is(409).says(&site.zone).says(&other);

        let plan = admin.post(&format!("{plans}?zone_id={other}"), &body).await.is(200).body;
        assert_eq!(plan["zone_id"], other);
        admin.post(&format!("/v2/zones/{other}/changesets"), &plan["changeset"]).await.is(202);
        assert_eq!(site.stored(&other).await, ["10.0.0.1"]);
        assert!(site.stored(&site.zone).await.is_empty());
        Ok(())
    });
}
