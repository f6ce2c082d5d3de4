//! `/v2/status/…`, `/v2/session`, the console's completion, and the guard against other sites' pages.

use std::collections::BTreeMap;
use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::actors::central::api::Central;
use ordain::actors::central::api::services::Heartbeat;
use ordain::testing::{ServerBehaviour, Spec, World, run};
use ordain::transport::Cx;
use ordain_domain::ids::InstanceId;
use ordain_domain::service::instances::status::Health;
use serde_json::json;

use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;

#[test]
fn overview_names_the_lagging_server_and_the_failed_zone_until_they_recover() {
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(2)).await?;
        let owner = world.member_of("owner");
        let zone = owner.create_zone("example.org.").await?.id;
        owner.create_zone("quiet.example.").await?;
        world.advance(Duration::from_secs(60)).await;
        let overview = async || world.api().read("/v2/status/propagation").await;
        let calm = overview().await;
        assert_eq!(
            (&calm["error_count"], &calm["pools"][0]["nameservers"][1]["zones_behind"]),
            (&json!(0), &json!(0))
        );

        world.nameserver(2).behave(ServerBehaviour::Silent);
        owner.create_recordset(&zone, "www.example.org.", "A", &["192.0.2.1"]).await?;
        world.advance(Duration::from_secs(600)).await;
        let found = overview().await;
        let [fine, silent] = [0, 1].map(|at| &found["pools"][0]["nameservers"][at]);
        assert_eq!(fine, &calm["pools"][0]["nameservers"][0]);
        assert_eq!((&silent["zones_behind"], &silent["error"]), (&json!(1), &json!("does not answer")));
        assert!((580..=600).contains(&silent["lag_seconds"].as_u64().unwrap()), "{silent}");
        let failed = &found["error_zones"][0];
        assert_eq!(
            (&found["error_count"], &failed["id"], &failed["project_id"]),
            (&json!(1), &json!(zone), &json!("owner"))
        );
        assert!(failed["reason"].as_str().unwrap().contains(silent["host"].as_str().unwrap()), "{failed}");

        world.nameserver(2).behave(ServerBehaviour::Normal);
        world.advance(Duration::from_secs(1200)).await;
        assert_eq!(overview().await, calm);
        Ok(())
    });
}

#[test]
fn activity_counts_changes_and_measures_the_slowest_server() {
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(2)).await?;
        let zone = world.api().create_zone("example.org.").await?.id;
        world.advance(Duration::from_secs(700)).await;
        world.nameserver(2).lag(Duration::from_secs(3));
        for name in ["a.example.org.", "b.example.org."] {
            world.api().create_recordset(&zone, name, "A", &["192.0.2.1"]).await?;
            world.advance(Duration::from_secs(30)).await;
        }
        let activity = world.api().read("/v2/status/activity").await;
        let values = |key: &str| -> Vec<u64> {
            activity["steps"].as_array().unwrap().iter().filter_map(|step| step[key].as_u64()).collect()
        };
        assert_eq!((values("changes").len(), values("changes").iter().sum::<u64>()), (60, 2));
        assert!(matches!(values("latency_max_ms")[..], [3000..10_000]), "{activity}");
        Ok(())
    });
}

#[test]
fn queries_are_counted_by_response_code_for_an_hour() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        world.advance(Duration::from_secs(90)).await;
        for _ in 0..3 {
            world.dig("elsewhere.example.", RecordType::A).await?;
        }
        world.advance(Duration::from_secs(150)).await;
        let found = world.api().read("/v2/status/queries").await;
        assert_eq!((&found["instances"], &found["missing"]), (&json!(1), &json!([])));
        assert_eq!(found["steps"][57]["responses"]["REFUSED"], 3, "{found}");
        assert_eq!(found["steps"][0], json!({"instances": 0, "responses": {}}));

        world.advance(Duration::from_secs(3600)).await;
        let found = world.api().read("/v2/status/queries").await;
        let steps = found["steps"].as_array().unwrap();
        assert_eq!(steps.len(), 60);
        assert!(steps.iter().all(|step| step["instances"] == 1 && step["responses"]["REFUSED"].is_null()));
        Ok(())
    });
}

#[test]
fn queries_name_a_silent_mdns_and_count_the_others() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        world.advance(Duration::from_secs(30)).await;
        for (hostname, health) in [("silent", Health::Up), ("stopped", Health::Stopped)] {
            let beat = Heartbeat {
                service_name: "mdns".to_owned(),
                hostname: hostname.to_owned(),
                instance: InstanceId::random(),
                health,
                stats: BTreeMap::new(),
                capabilities: BTreeMap::new(),
            };
            world.service::<Central>().call(&Cx::system(Duration::from_secs(5)), beat).await?;
        }
        let found = world.api().read("/v2/status/queries").await;
        assert_eq!((&found["instances"], &found["missing"]), (&json!(1), &json!(["silent"])));
        Ok(())
    });
}

#[test]
fn queries_start_again_after_a_crash() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        world.dig("elsewhere.example.", RecordType::A).await?;
        world.advance(Duration::from_secs(300)).await;
        let world = world.crash().await?;
        world.advance(Duration::from_secs(50)).await;
        let found = world.api().read("/v2/status/queries").await;
        assert_eq!((&found["instances"], &found["missing"]), (&json!(1), &json!([])));
        assert_eq!(found["steps"][59]["instances"], 1);
        assert_eq!(found["steps"][55], json!({"instances": 0, "responses": {}}));
        Ok(())
    });
}

#[test]
fn only_producer_owns_every_shard() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        world.advance(Duration::from_secs(1)).await;
        let cluster = world.api().read("/v2/status/cluster").await;
        assert_eq!((&cluster["coordinator"], &cluster["members"]), (&json!("solo"), &json!([])));
        assert_eq!(cluster["producers"][0]["hostname"], "world");
        assert_eq!(cluster["producers"][0]["shards"], json!([{"first": 0, "last": 4095}]));
        Ok(())
    });
}

#[test]
fn restart_is_no_finding_but_a_missing_producer_is() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        world.advance(Duration::from_secs(7)).await;
        let world = world.crash_for(Duration::from_secs(1)).await?;
        for _ in 0..20 {
            world.advance(Duration::from_secs(1)).await;
            assert_eq!(
                world.api().read("/v2/status/findings").await,
                json!({"findings": [], "last_backup": null})
            );
        }
        let world = World::start(Spec::held()).await?;
        world.advance(Duration::from_secs(1)).await;
        let found = world.api().read("/v2/status/findings").await;
        let mut findings = found["findings"].as_array().unwrap().iter();
        assert!(
            findings.any(|one| one["problem"] == "no producer is UP" && one["level"] == "CRITICAL"),
            "{found}"
        );
        Ok(())
    });
}

#[test]
fn session_shows_the_caller() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        assert_eq!(world.api().read("/v2/session").await["is_admin"], true);
        let member = world.member_of("p1").read("/v2/session").await;
        assert_eq!((&member["project_id"], &member["is_admin"]), (&json!("p1"), &json!(false)));
        Ok(())
    });
}

#[test]
fn console_is_off_by_default_but_the_guard_is_on() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        for path in ["/console", "/console/", "/console/login"] {
            world.api().get(path).await.is(404);
        }
        world.api().post("/console/complete/zone", json!({"name": "example.org"})).await.is(404);
        world.api().get("/console/").await.mentions("console = true");
        let zone = world.api().create_zone("example.org.").await?.id;
        // This request has no body, so a browser sends it without a preflight.
        let path = format!("/v2/zones/{zone}/tasks/abandon");
        for (host, kind) in [("127.0.0.1:9001", "cross_site_request"), ("other.example", "unknown_host")] {
            let headers = [("Host", host), ("Origin", "http://other.example")];
            world.api().with_headers(&headers).post_empty(&path).await.refused(403, kind);
        }
        assert_eq!(world.api().zone(&zone).await?.id, zone);
        Ok(())
    });
}

#[test]
fn console_completes_names_by_the_rules_of_the_client() {
    run(async {
        let spec = Spec::all_in_one().with_settings(|settings| settings.api.console = true);
        let world = World::start(spec).await?;
        let api = world.api();
        let zone = api.post("/console/complete/zone", json!({"name": "198.51.100.64/26"})).await;
        zone.is(200).has("name", "64/26.100.51.198.in-addr.arpa.");
        let refusal = api.post("/console/complete/zone", json!({"name": "192.168.1/24"})).await;
        refusal.is(400).mentions("is not a network");

        let typed = json!({"zone": "example.org.", "type": "MX", "names": ["@"], "records": ["10 mail"]});
        let completed = api.post("/console/complete/records", typed).await;
        completed
            .is(200)
            .has("names", json!(["example.org."]))
            .has("records", json!(["10 mail.example.org."]));
        let too_many = json!({"zone": "example.org.", "names": vec!["www"; 1001]});
        api.post("/console/complete/records", too_many).await.is(400).mentions("at most 1000");
        Ok(())
    });
}
