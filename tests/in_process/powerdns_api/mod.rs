//! The PowerDNS API and plans, which find a zone by its name, when it has another owner, another pool or a namesake.

mod limits;

use ordain::actors::central::pools::apply::{Options, apply};
use ordain::config::files::pool_file;
use ordain::config::{AuthStrategy, SchedulerFilter, Settings};
use ordain::testing::{ApiClient, Failure, RecordType, Spec, World, run};
use serde_json::{Value, json};

use crate::support::powerdns::{ZONES, contents, delete, replace, rrset};

const ORIGIN: &str = "example.org.";
const WWW: &str = "www.example.org.";
const ZONE: &str = "/api/v1/servers/localhost/zones/example.org.";
const OTHER_POOL: &str = "11111111-2222-3333-4444-555555555555";
const OTHER_NS: &str = "ns.other.test.";

/// A world that requires tokens, with a second pool, and with the zone [`ORIGIN`] of `p1` in the default pool.
struct Site {
    world: World,
    /// An admin of `p1`.
    admin: Holder,
    zone: String,
}

/// A client that sends its token to both APIs.
struct Holder(ApiClient);

impl Holder {
    fn new(world: &World, token: &str) -> Self {
        Self(world.api().clone().with("X-Auth-Token", token).with("X-API-Key", token))
    }

    async fn expect(&self, status: u16, method: &str, path: &str, body: Value) -> Value {
        let body = Some(&body).filter(|body| !body.is_null());
        let (got, reply) = self.0.json(method.parse().unwrap(), path, body).await.unwrap();
        assert_eq!(got, status, "{method} {path}: {:.500}", reply.to_string());
        reply
    }

    async fn get(&self, path: &str) -> Value {
        self.expect(200, "GET", path, Value::Null).await
    }

    async fn patch(&self, status: u16, rrsets: &[Value]) -> Value {
        self.expect(status, "PATCH", ZONE, json!({ "rrsets": rrsets })).await
    }

    async fn read(&self, name: &str, kind: &str) -> Vec<String> {
        contents(&rrset(&self.get(ZONE).await, name, kind)["records"])
    }
}

impl Site {
    async fn with(change: impl FnOnce(&mut Settings)) -> Result<Self, Failure> {
        let spec = Spec::all_in_one().with_settings(|settings| {
            settings.auth.strategy = AuthStrategy::Token;
            settings.powerdns.enabled = true;
            settings.central.scheduler_filters =
                vec![SchedulerFilter::PoolIdAttribute, SchedulerFilter::InDoubtDefaultPool];
            change(settings);
        });
        let world = World::start(spec).await?;
        let pool = json!([{"name": "other", "id": OTHER_POOL, "ns_records": [{"hostname": OTHER_NS}],
            "nameservers": [{"host": "mdns.world"}], "targets": [{"type": "native", "options": {"host": "mdns.world"}}]}]);
        apply(world.store(), world.clock(), &pool_file::parse(&pool.to_string())?, Options::default())
            .await?;
        let admin = Holder::new(&world, &world.create_token("p1", "admin,member,reader").await?);
        let key = json!({"name": "other", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL",
            "resource_id": OTHER_POOL});
        admin.expect(201, "POST", "/v2/tsigkeys", key).await;
        let site = Self { zone: admin.0.create_zone(ORIGIN).await?.id, admin, world };
        site.world
            .until("ACTIVE", async || Ok(site.admin.0.zone(&site.zone).await?.status == "ACTIVE"))
            .await?;
        Ok(site)
    }

    /// Creates a second zone [`ORIGIN`] in the other pool, and returns its id.
    async fn namesake(&self) -> String {
        let zone =
            json!({"name": ORIGIN, "email": "admin@example.org", "attributes": {"pool_id": OTHER_POOL}});
        self.admin.expect(202, "POST", "/v2/zones", zone).await["id"].as_str().unwrap().to_owned()
    }

    /// A token for the A records of these zones.
    async fn limited_to(&self, zones: &[&str]) -> Holder {
        let rules: Value = zones.iter().map(|zone| json!({"zone_id": zone, "types": ["A"]})).collect();
        let body = json!({"name": format!("tool-{}-{}", zones.len(), &zones[0][..8]), "rules": rules});
        let token = self.admin.expect(201, "POST", "/v2/tokens", body).await;
        Holder::new(&self.world, token["token"].as_str().unwrap())
    }

    /// The A records of [`WWW`] in the zone with this id.
    async fn stored(&self, zone: &str) -> Vec<String> {
        self.admin.0.find_recordset(zone, WWW, "A").await.unwrap().map(|set| set.records).unwrap_or_default()
    }

    async fn serves(&self, name: &str, kind: RecordType, data: &str) -> Result<(), Failure> {
        let is_served = async || Ok(self.world.resolve(name, kind).await.is_ok_and(|found| found == [data]));
        self.world.until(data, is_served).await
    }
}

#[test]
fn transferred_zone_is_the_new_owners_alone() {
    run(async {
        let site = Site::with(|_| ()).await?;
        let tool = site.limited_to(&[&site.zone]).await;
        let seller = Holder::new(&site.world, &site.world.create_token("p1", "member,reader").await?);
        let buyer = Holder::new(&site.world, &site.world.create_token("p2", "member,reader").await?);
        tool.patch(204, &[replace(WWW, "A", &["192.0.2.1"])]).await;
        buyer.expect(404, "GET", ZONE, Value::Null).await;

        let offers = format!("/v2/zones/{}/tasks/transfer_requests", site.zone);
        let offer = seller.expect(201, "POST", &offers, json!({})).await;
        let accept = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
        buyer.expect(201, "POST", "/v2/zones/tasks/transfer_accepts", accept).await;
        for former in [&seller, &tool] {
            assert_eq!(former.get(ZONES).await, json!([]));
            former.expect(404, "GET", ZONE, Value::Null).await;
            former.patch(404, &[delete(WWW, "A")]).await;
        }
        seller.expect(404, "DELETE", ZONE, Value::Null).await;
        seller.expect(409, "POST", ZONES, json!({"name": ORIGIN, "kind": "Native"})).await;

        assert_eq!(buyer.get(ZONES).await[0]["name"], ORIGIN);
        assert_eq!(buyer.read(WWW, "A").await, ["192.0.2.1"]);
        buyer.patch(204, &[replace(WWW, "A", &["192.0.2.2"])]).await;
        site.serves(WWW, RecordType::A, "192.0.2.2").await
    });
}

#[test]
fn moved_zone_keeps_its_tokens_and_has_the_new_pools_name_servers() {
    run(async {
        let site = Site::with(|_| ()).await?;
        let (admin, tool) = (&site.admin, site.limited_to(&[&site.zone]).await);
        let mut old_ns = rrset(&admin.get(ZONE).await, ORIGIN, "NS");
        old_ns["changetype"] = json!("REPLACE");
        admin.patch(204, std::slice::from_ref(&old_ns)).await;

        let path = format!("/v2/zones/{}/tasks/pool_move", site.zone);
        admin.expect(202, "POST", &path, json!({ "pool_id": OTHER_POOL })).await;
        tool.patch(204, &[replace(WWW, "A", &["192.0.2.1"])]).await;
        site.serves(WWW, RecordType::A, "192.0.2.1").await?;
        site.serves(ORIGIN, RecordType::NS, OTHER_NS).await?;
        assert_eq!(tool.read(ORIGIN, "NS").await, [OTHER_NS]);
        let refusal = admin.patch(422, &[old_ns]).await;
        assert!(refusal["error"].to_string().contains(OTHER_NS), "{refusal}");
        // The name is free in the default pool, where a new zone would hide this one.
        admin.expect(409, "POST", ZONES, json!({"name": ORIGIN, "kind": "Native"})).await;
        Ok(())
    });
}

#[test]
fn rules_of_a_token_choose_between_pools() {
    run(async {
        let site = Site::with(|_| ()).await?;
        let other = site.namesake().await;
        let (inside, both) = (site.limited_to(&[&other]).await, site.limited_to(&[&other, &site.zone]).await);
        inside.patch(204, &[replace(WWW, "A", &["10.0.0.1"])]).await;
        assert!(site.stored(&site.zone).await.is_empty());
        both.patch(204, &[replace(WWW, "A", &["192.0.2.1"])]).await;
        assert_eq!([site.stored(&site.zone).await, site.stored(&other).await], [["192.0.2.1"], ["10.0.0.1"]]);
        for (holder, address) in [(&inside, "10.0.0.1"), (&both, "192.0.2.1"), (&site.admin, "192.0.2.1")] {
            assert_eq!(holder.read(WWW, "A").await, [address]);
            assert_eq!(holder.get(ZONES).await.as_array().unwrap().len(), 1);
        }
        Ok(())
    });
}

#[test]
fn shared_zone_does_not_take_the_place_of_the_callers_own() {
    run(async {
        let site = Site::with(|_| ()).await?;
        let (admin, inner) = (&site.admin, site.namesake().await);
        let buyer = Holder::new(&site.world, &site.world.create_token("p2", "member,reader").await?);
        let offers = format!("/v2/zones/{inner}/tasks/transfer_requests");
        let offer = admin.expect(201, "POST", &offers, json!({})).await;
        let accept = json!({"key": offer["key"], "zone_transfer_request_id": offer["id"]});
        buyer.expect(201, "POST", "/v2/zones/tasks/transfer_accepts", accept).await;
        let shares = format!("/v2/zones/{}/shares", site.zone);
        admin.expect(201, "POST", &shares, json!({"target_project_id": "p2"})).await;

        buyer.patch(204, &[replace(WWW, "A", &["10.0.0.5"])]).await;
        assert!(site.stored(&site.zone).await.is_empty());
        assert_eq!(buyer.0.find_recordset(&inner, WWW, "A").await?.unwrap().records, ["10.0.0.5"]);
        Ok(())
    });
}

#[test]
fn name_in_two_pools_is_not_deleted() {
    run(async {
        let site = Site::with(|_| ()).await?;
        let (admin, other) = (&site.admin, site.namesake().await);
        let refusal = admin.expect(422, "DELETE", ZONE, Value::Null).await;
        assert!(refusal["error"].to_string().contains("exists in 2 pools"), "{refusal}");
        // Rules choose a zone, but never allow its deletion.
        site.limited_to(&[&other]).await.expect(403, "DELETE", ZONE, Value::Null).await;
        for zone in [&site.zone, &other] {
            assert_ne!(admin.get(&format!("/v2/zones/{zone}")).await["action"], "DELETE");
        }

        admin.expect(202, "DELETE", &format!("/v2/zones/{other}"), Value::Null).await;
        admin.expect(204, "DELETE", ZONE, Value::Null).await;
        admin.expect(404, "DELETE", ZONE, Value::Null).await;
        Ok(())
    });
}

#[test]
fn plan_for_a_name_in_two_pools_needs_the_id_of_the_zone() {
    run(async {
        let site = Site::with(|_| ()).await?;
        let (admin, other, plans) = (&site.admin, site.namesake().await, "/v2/zones/tasks/plan");
        let file = "$ORIGIN example.org.\n@ 300 SOA ns admin 1 3600 600 86400 300\nwww 300 A 10.0.0.1\n";
        let body = json!({ "zonefile": file });
        let refusal = admin.expect(409, "POST", plans, body.clone()).await;
        let message = refusal["message"].to_string();
        assert!(message.contains(&site.zone) && message.contains(&other), "{refusal}");

        let mut plan = admin.expect(200, "POST", &format!("{plans}?zone_id={other}"), body).await;
        assert_eq!(plan["zone_id"], other);
        admin.expect(202, "POST", &format!("/v2/zones/{other}/changesets"), plan["changeset"].take()).await;
        assert_eq!(site.stored(&other).await, ["10.0.0.1"]);
        assert!(site.stored(&site.zone).await.is_empty());
        Ok(())
    });
}
