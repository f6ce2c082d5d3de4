//! `/v2/zones/{id}/ns`. Pool moves, transfers, restores and dynamic updates meet it in the DNSSEC model.

use std::time::Duration;

use hickory_proto::rr::RecordType;
use ordain::testing::{ApiClient, Failure, Spec, World, run};
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::zones::{add, apply_pools, callers, create, export, import, remove, settled};

const ORIGIN: &str = "example.org.";
const OWN: &str = "ns1.world.test.";
const OUTSIDE: &str = "ns.example.net.";
const HOUR: Duration = Duration::from_secs(3600);

async fn set(api: &ApiClient, zone: &str, extra: &[&str]) -> Value {
    api.in_zone(zone).put("/ns", json!({ "extra": extra })).await.is(202).body
}

async fn served(world: &World, zone: &str) -> Result<Vec<String>, Failure> {
    settled(world, zone).await?;
    world.resolve(ORIGIN, RecordType::NS).await
}

#[test]
fn only_adding_needs_the_policy_rule_and_bad_lists_name_their_cause() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, admin) = callers(&world);
        let zone = create(&world, &owner, ORIGIN).await?;
        let ns = format!("/v2/zones/{zone}/ns");
        assert_eq!([&owner.read(&ns).await["may_add"], &admin.read(&ns).await["may_add"]], [false, true]);
        owner.put(&ns, json!({"extra": [OUTSIDE]})).await.is(403).mentions("use_extra_ns");
        let nine: Vec<String> = (0..9).map(|n| format!("ns{n}.example.net.")).collect();
        for (body, cause) in [
            (json!({}), "'extra' is a required property"),
            (json!({"extra": OUTSIDE}), "must be a list"),
            (json!({"extra": nine}), "at most 8"),
            (json!({"extra": ["ns.example.net"]}), "does not end with a dot"),
            (json!({"extra": ["*.example.net."]}), "is invalid"),
            (json!({"extra": ["192.0.2.1."]}), "is an address"),
            (json!({"extra": [OUTSIDE, "NS.example.net."]}), "twice"),
            (json!({"extra": ["ns3."]}), "not a full host name"),
            (json!({"extra": [OWN]}), "of the zone's pool"),
        ] {
            admin.put(&ns, &body).await.is(400).mentions(cause);
        }
        assert_eq!(served(&world, &zone).await?, [OWN]);

        let shown = set(&admin, &zone, &[OUTSIDE, "ns.example.org."]).await;
        assert_eq!(shown["records"], json!([OWN, OUTSIDE, "ns.example.org."]));
        assert!(
            shown["warnings"][0].as_str().unwrap().contains("ns.example.org. is inside the zone"),
            "{shown}"
        );
        add(&owner, &zone, "ns.example.org.", "AAAA", "2001:db8::53").await;
        let shown = owner.read(&ns).await;
        assert_eq!(shown["glue"], json!([{"name": "ns.example.org.", "addresses": ["2001:db8::53"]}]));
        assert_eq!(shown["warnings"], json!([]));
        set(&owner, &zone, &[OUTSIDE]).await;
        assert_eq!(served(&world, &zone).await?, [OUTSIDE, OWN]);
        owner.put(&ns, json!({"extra": [OUTSIDE]})).await.is(200);
        Ok(())
    });
}

#[test]
fn recordset_stays_closed_and_its_loss_is_reported() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, admin) = callers(&world);
        let zone = create(&world, &owner, ORIGIN).await?;
        set(&admin, &zone, &[OUTSIDE]).await;
        let id = owner.in_zone(&zone).read("/recordsets?type=NS").await["recordsets"][0]["id"].take();
        let recordset = format!("/v2/zones/{zone}/recordsets/{}", id.as_str().unwrap());
        let editor = admin.clone().with("X-Designate-Edit-Managed-Records", "true");
        for api in [&owner, &editor] {
            api.put(&recordset, json!({"records": [OWN]})).await.is(400).mentions("may not be updated");
        }
        // A central of an earlier release leaves the same state when it writes the pool's NS set.
        editor.delete(&recordset).await.is(202);
        add(&editor, &zone, ORIGIN, "NS", OWN).await;
        let shown = owner.in_zone(&zone).read("/ns").await;
        assert_eq!(shown["records"], json!([OWN]));
        assert!(shown["warnings"][0].as_str().unwrap().contains("ns.example.net. is missing"), "{shown}");
        assert_eq!(set(&owner, &zone, &[OUTSIDE]).await["warnings"], json!([]));
        assert_eq!(served(&world, &zone).await?, [OUTSIDE, OWN]);
        Ok(())
    });
}

#[test]
fn extra_names_outlast_pool_changes_rollback_and_undeletion_but_not_an_import() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, admin) = callers(&world);
        let zone = create(&world, &owner, ORIGIN).await?;
        let first = settled(&world, &zone).await?;
        set(&admin, &zone, &[OUTSIDE]).await;
        for (hosts, wanted) in [
            ("{hostname: ns2.world.test.}", [OUTSIDE, "ns2.world.test."]),
            ("{hostname: ns2.world.test.}, {hostname: ns.example.net.}", [OUTSIDE, "ns2.world.test."]),
            ("{hostname: ns1.world.test.}", [OUTSIDE, OWN]),
        ] {
            apply_pools(&world, &format!("[{{name: default, ns_records: [{hosts}]}}]")).await?;
            assert_eq!(served(&world, &zone).await?, wanted);
        }
        add(&owner, &zone, "www.example.org.", "A", "192.0.2.1").await;
        owner.in_zone(&zone).post("/tasks/rollback", json!({"serial": first})).await.is(202);
        assert_eq!(served(&world, &zone).await?, [OUTSIDE, OWN]);
        remove(&world, &owner, &zone).await?;
        owner.in_zone(&zone).post_empty("/tasks/undelete").await.is(202);
        assert_eq!(served(&world, &zone).await?, [OUTSIDE, OWN]);

        let file = export(&world, &owner, &zone).await?;
        assert!(file.contains(" IN NS ns.example.net.\n"), "{file}");
        remove(&world, &owner, &zone).await?;
        // Otherwise a file would get around the policy rule.
        let task = import(&world, &owner, &file).await?;
        assert!(task["warnings"].to_string().contains(OUTSIDE), "{task}");
        let zone = task["zone_id"].as_str().unwrap().to_owned();
        assert_eq!(served(&world, &zone).await?, [OWN]);
        Ok(())
    });
}

/// Whole hours until the next DNSSEC step of a zone, once that waits for a time.
async fn hours_to_next_step(world: &World, api: &ApiClient, zone: &str) -> Result<i64, Failure> {
    let step = async || api.in_zone(zone).read("/dnssec").await["next_step"].take();
    world.until("the wait for caches", async || Ok(step().await["waits_for"] == "time")).await?;
    let at: jiff::Timestamp = format!("{}Z", step().await["at"].as_str().unwrap()).parse()?;
    Ok((at.as_second() - world.clock().now().seconds()) / 3600)
}

#[test]
fn dnssec_steps_wait_until_copies_on_extra_servers_have_expired() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (_, admin) = callers(&world);
        let mut zones = Vec::new();
        // The TTL is an hour. A server that is cut off keeps the expire time that it last transferred.
        for (name, has_extra, expire_days, hours) in [
            ("a.example.", false, [3, 3], 1),
            ("b.example.", true, [1, 2], 49),
            ("c.example.", true, [3, 1], 73),
        ] {
            let zone = create(&world, &admin, name).await?;
            if has_extra {
                set(&admin, &zone, &[OUTSIDE]).await;
            }
            for days in expire_days {
                let timers = json!({"expire": days * 86_400});
                admin.in_zone(&zone).patch("/soa", &timers).await.succeeds();
            }
            admin.in_zone(&zone).put("/dnssec", json!({"enabled": true})).await.is(200);
            assert_eq!(hours_to_next_step(&world, &admin, &zone).await?, hours, "{name}");
            zones.push(zone);
        }
        let world = world.crash_for(50 * HOUR).await?;
        world.advance(Duration::from_secs(30)).await;
        for (zone, state) in zones.iter().zip(["signed", "signed", "signing"]) {
            assert_eq!(callers(&world).1.in_zone(zone).read("/dnssec").await["state"], state);
        }
        Ok(())
    });
}

#[test]
fn parent_delegates_its_children_while_it_has_an_outside_server() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, admin) = callers(&world);
        let parent = create(&world, &owner, ORIGIN).await?;
        let delegates = async |wanted: &[&str]| {
            let found = async || {
                let sets = owner.in_zone(&parent).read("/recordsets?type=NS&sort_key=name").await;
                let sets = sets["recordsets"].as_array().unwrap().iter();
                let live = sets.filter(|set| set["name"] != ORIGIN && set["action"] != "DELETE");
                Ok(live.map(|set| set["name"].as_str().unwrap()).eq(wanted.iter().copied()))
            };
            world.until(&format!("the delegations {wanted:?}"), found).await
        };
        let early = create(&world, &owner, "a.example.org.").await?;
        delegates(&[]).await?;
        set(&admin, &parent, &[OUTSIDE]).await;
        delegates(&["a.example.org."]).await?;
        create(&world, &owner, "b.example.org.").await?;
        delegates(&["a.example.org.", "b.example.org."]).await?;
        remove(&world, &owner, &early).await?;
        delegates(&["b.example.org."]).await?;
        set(&admin, &parent, &[]).await;
        delegates(&[]).await?;

        // The pool names the outside server instead.
        let pool = |more: &str| {
            format!(
                "[{{name: default, ns_records: [{{hostname: {OWN}}}, {{hostname: {OUTSIDE}}}], also_notifies: [{more}]}}]"
            )
        };
        apply_pools(&world, &pool("{host: ns.example.net, port: 53}")).await?;
        delegates(&["b.example.org."]).await?;
        create(&world, &owner, "c.example.org.").await?;
        delegates(&["b.example.org.", "c.example.org."]).await?;
        apply_pools(&world, &pool("")).await?;
        delegates(&[]).await
    });
}
