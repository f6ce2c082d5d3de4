//! Central asks the parent before a key leaves a zone, on every route.

use std::time::Duration;

use futures::future::join_all;
use hickory_proto::rr::RecordType;
use ordain::testing::{Failure, ServerBehaviour, Spec, World, run};
use serde_json::{Value, json};
use tokio::time::Instant;

use super::move_in::{CHILD, CHILD_DS, finished, private, public};
use super::{HOUR, SETTLE, later, status, switch};
use crate::alarms::problems;
use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::{fewer_ticks, with_fewer_ticks};
use crate::support::reply::Reply;
use crate::support::zones::IMPORTS;

const CONFLICT: &str = "parent_ds_conflict";
const POWERDNS: &str = "/api/v1/servers/localhost/zones";
/// The address is that of the world's resolver.
const SETTINGS: &str =
    "api.powerdns = true\ndelegation.resolvers = ['127.53.53.53:53']\ncentral.quotas.zones = 100";
const SIGNATURE: &str = "@ RRSIG SOA 15 3 300 20270107000000 20261217000000 60795 c.example.org. AQID\n";

/// A world with resolvers, in which the parent of [`CHILD`] has these DS records.
async fn with_parent(ds: &[&str]) -> Result<World, Failure> {
    let spec = Spec::all_in_one().with_toml(SETTINGS)?;
    let world = World::start(fewer_ticks(spec)).await?;
    publish(&world, ds);
    Ok(world)
}

fn publish(world: &World, ds: &[&str]) {
    world.resolver().delegate(CHILD, "ns.example.net.", ds).unwrap();
}

async fn create(world: &World, name: &str, query: &str) -> Reply {
    world.api().post(&format!("/v2/zones{query}"), json!({"name": name, "email": "a@example.org"})).await
}

async fn import(world: &World, lines: &str, dnssec: Value, query: &str) -> Value {
    let file =
        format!("$ORIGIN {CHILD}\n$TTL 300\n@ SOA ns1.world.test. admin 7 3600 600 86400 300\n{lines}");
    let task =
        world.api().post(&format!("{IMPORTS}{query}"), json!({"zonefile": file, "dnssec": dnssec})).await;
    finished(world, task.is(202)).await
}

async fn confirm(world: &World, zone: &str, query: &str) -> Reply {
    world.api().in_zone(zone).post_empty(&format!("/dnssec/confirm{query}")).await
}

/// The data of the DS record on offer.
async fn offered(world: &World, zone: &str) -> String {
    status(world, zone).await["ds"][0].as_str().unwrap().split_once(" DS ").unwrap().1.to_owned()
}

async fn key_count(world: &World) -> Result<usize, Failure> {
    Ok(world.resolve(CHILD, RecordType::DNSKEY).await?.len())
}

/// Signs [`CHILD`], and gives its DS record to the parent. Returns the zone's id and that record.
async fn secured(world: World) -> Result<(World, String, String), Failure> {
    let zone = world.api().create_zone(CHILD).await?.id;
    switch(&world, &zone, true).await.is(200);
    let world = later(world, 2 * HOUR).await?;
    let ds = offered(&world, &zone).await;
    publish(&world, &[&ds]);
    confirm(&world, &zone, "").await.is(200);
    Ok((world, zone, ds))
}

#[test]
fn every_route_refuses_a_zone_without_the_parents_key_unless_forced() {
    let key = |seed| json!({"keys": [{"dnskey": public(seed, 257), "private": private(seed)}]});
    for route in ["create", "powerdns", "import", "new keys", "wrong key"] {
        run(async {
            let world = with_parent(&[CHILD_DS]).await?;
            let attempt = async |query: &str| match route {
                "create" => create(&world, CHILD, query).await.outcome(),
                "powerdns" => {
                    let body = json!({"name": CHILD, "kind": "Native"});
                    let reply = world.api().post(&format!("{POWERDNS}{query}"), body).await;
                    reply.is(if query.is_empty() { 422 } else { 201 }).outcome()
                }
                _ => {
                    let dnssec = match route {
                        "import" => Value::Null,
                        "new keys" => json!({"denial": "nsec"}),
                        _ => key(2),
                    };
                    let task = import(&world, "", dnssec, query).await;
                    if task["status"] == "COMPLETE" { Ok(task) } else { Err(task) }
                }
            };
            let refusal = attempt("").await.unwrap_err().to_string();
            assert!(
                refusal.contains("DS record for key 60795") && refusal.contains("force=true"),
                "{refusal}"
            );
            assert!(world.api().get("/v2/zones").await.column("zones", "name").is_empty(), "{route}");
            attempt("?force=true").await.unwrap();
            create(&world, CHILD, "").await.refused(409, "duplicate_zone");
            Ok(())
        });
    }
    run(async {
        let world = with_parent(&[CHILD_DS]).await?;
        assert_eq!(import(&world, SIGNATURE, key(1), "").await["status"], "COMPLETE");
        Ok(())
    });
}

#[test]
fn systems_resolvers_stop_an_import_only_by_an_answer() {
    const DOMAIN: &str = "shop.org.";
    for (behaviour, expected) in [(ServerBehaviour::Normal, "ERROR"), (ServerBehaviour::Silent, "COMPLETE")] {
        run(async {
            let resolver = "127.53.53.53:53".parse().unwrap();
            let spec =
                with_fewer_ticks().with_settings(|settings| settings.system_resolvers = vec![resolver]);
            let world = World::start(spec).await?;
            for zone in [DOMAIN, "empty.org."] {
                world.resolver().delegate(zone, "ns.example.net.", &[CHILD_DS]).unwrap();
            }
            world.resolver().behave(behaviour);
            create(&world, "empty.org.", "").await.is(202);
            let file =
                format!("$ORIGIN {DOMAIN}\n$TTL 300\n@ SOA ns1.world.test. admin 7 3600 600 86400 300\n");
            let task = world.api().post(IMPORTS, json!({"zonefile": file})).await.is(202);
            world.advance(Duration::from_secs(20)).await;
            let task = finished(&world, task).await;
            assert_eq!(task["status"], expected, "{task}");
            assert_eq!(task.to_string().contains("DS record for key 60795"), expected == "ERROR", "{task}");
            Ok(())
        });
    }
}

#[test]
fn concurrent_creations_are_each_checked_without_a_long_pause() {
    run(async {
        let world = with_parent(&[CHILD_DS]).await?;
        let mut names = Vec::from_iter((0..40).map(|number| format!("z{number}.example.org.")));
        names.insert(5, CHILD.to_owned());
        // The clock is paused, so only the pauses between lookups pass.
        let start = Instant::now();
        let replies = join_all(names.iter().map(|name| create(&world, name, ""))).await;
        assert!(start.elapsed() < Duration::from_secs(1));
        for (name, reply) in names.iter().zip(replies) {
            reply.is(if name == CHILD { 409 } else { 202 });
        }
        Ok(())
    });
}

#[test]
fn without_an_answer_only_a_file_with_signatures_is_refused() {
    for behaviour in [None, Some(ServerBehaviour::Silent), Some(ServerBehaviour::Failing)] {
        run(async {
            let world = match behaviour {
                Some(_) => with_parent(&[]).await?,
                None => World::start(with_fewer_ticks()).await?,
            };
            world.resolver().behave(behaviour.unwrap_or_default());
            create(&world, "other.org.", "").await.is(202);
            let task = import(&world, SIGNATURE, Value::Null, "").await;
            assert!(task["status"] == "ERROR" && task["message"].to_string().contains("--key"), "{task}");
            let task = import(&world, "", Value::Null, "").await;
            assert_eq!(task["status"], "COMPLETE", "{task}");
            assert_eq!(task["warnings"].to_string().contains("could not be asked"), behaviour.is_some());
            Ok(())
        });
    }
}

#[test]
fn zone_that_is_created_again_is_refused_and_only_its_owner_learns_of_undelete() {
    for has_resolvers in [true, false] {
        run(async {
            let world = if has_resolvers {
                with_parent(&[]).await?
            } else {
                World::start(with_fewer_ticks()).await?
            };
            let (world, zone, _) = secured(world).await?;
            world.api().delete(&format!("/v2/zones/{zone}")).await.is(202);
            world.advance(SETTLE).await;
            create(&world, CHILD, "").await.refused(409, CONFLICT).mentions("zone undelete");
            let other = world.api().clone().with("X-Auth-Project-ID", "p2").with("X-Roles", "member,reader");
            let reply = other.post("/v2/zones", json!({"name": CHILD, "email": "a@example.org"})).await;
            assert!(!reply.is(if has_resolvers { 409 } else { 202 }).text.contains("undelete"));
            if has_resolvers {
                world.resolver().behave(ServerBehaviour::Silent);
                create(&world, CHILD, "").await.refused(409, CONFLICT).mentions("zone undelete");
                world.resolver().behave(ServerBehaviour::Normal);
                publish(&world, &[]);
                create(&world, CHILD, "").await.is(202);
            }
            Ok(())
        });
    }
}

#[test]
fn zone_is_undeleted_only_with_the_parents_key_unless_forced() {
    run(async {
        let (world, zone, ds) = secured(with_parent(&[]).await?).await?;
        let undelete = async |query: &str| {
            world.api().in_zone(&zone).post_empty(&format!("/tasks/undelete{query}")).await
        };
        for (published, query) in [(ds.as_str(), ""), (CHILD_DS, "?force=true")] {
            world.api().delete(&format!("/v2/zones/{zone}")).await.is(202);
            world.advance(SETTLE).await;
            publish(&world, &[CHILD_DS]);
            undelete("").await.refused(409, CONFLICT).mentions("--force");
            publish(&world, &[published]);
            undelete(query).await.is(202);
            world.zone_becomes(&zone, "ACTIVE").await?;
        }
        Ok(())
    });
}

#[test]
fn old_key_stays_until_the_parent_has_dropped_it_for_a_whole_ttl() {
    run(async {
        let (world, zone, old) = secured(with_parent(&[]).await?).await?;
        world.api().in_zone(&zone).post("/dnssec/rollover", json!({})).await.is(200);
        let world = later(world, 2 * HOUR).await?;
        let new = offered(&world, &zone).await;
        confirm(&world, &zone, "").await.refused(409, CONFLICT).mentions("--force");
        publish(&world, &[&new]);
        world.resolver().behave(ServerBehaviour::Failing);
        confirm(&world, &zone, "").await.refused(409, CONFLICT).mentions("could not be asked");
        world.resolver().behave(ServerBehaviour::Normal);
        confirm(&world, &zone, "").await.is(200);

        // The registrar takes the change back.
        publish(&world, &[&old]);
        let world = later(world, 25 * HOUR).await?;
        let step = status(&world, &zone).await["next_step"].take();
        assert!(step["waits_for"] == "ds_added" && step["action"].to_string().contains("stays"), "{step}");
        assert!(problems(&world, "delegation").await.concat().contains(CHILD));
        assert_eq!(key_count(&world).await?, 2);

        publish(&world, &[&new]);
        confirm(&world, &zone, "").await.is(200);
        let world = later(world, 23 * HOUR).await?;
        assert_eq!((key_count(&world).await?, problems(&world, "delegation").await), (2, Vec::new()));
        assert_eq!(key_count(&later(world, 2 * HOUR).await?).await?, 1);
        Ok(())
    });
}

#[test]
fn keys_stay_while_the_parent_is_silent_unless_forced() {
    for is_forced in [false, true] {
        run(async {
            let (world, zone, _) = secured(with_parent(&[]).await?).await?;
            switch(&world, &zone, false).await.is(200);
            confirm(&world, &zone, "").await.refused(409, CONFLICT);
            publish(&world, &[]);
            confirm(&world, &zone, "").await.is(200);
            world.resolver().behave(ServerBehaviour::Silent);
            let world = later(world, 25 * HOUR).await?;
            assert_eq!(key_count(&world).await?, 1);
            assert!(problems(&world, "delegation").await.concat().contains("could not be asked"));
            if is_forced {
                confirm(&world, &zone, "?force=true").await.is(200);
            } else {
                world.resolver().behave(ServerBehaviour::Normal);
            }
            let world = later(world, HOUR).await?;
            assert_eq!((key_count(&world).await?, problems(&world, "delegation").await), (0, Vec::new()));
            Ok(())
        });
    }
}

#[test]
fn forced_confirmation_removes_the_keys_after_the_wait() {
    run(async {
        let (world, zone, _) = secured(with_parent(&[]).await?).await?;
        switch(&world, &zone, false).await.is(200);
        confirm(&world, &zone, "?force=true").await.is(200);
        let world = later(world, 23 * HOUR).await?;
        assert_eq!(key_count(&world).await?, 1);
        assert_eq!(key_count(&later(world, 2 * HOUR).await?).await?, 0);
        Ok(())
    });
}

#[test]
fn keys_stay_for_a_ds_ttl_that_is_longer_than_the_assumed_one() {
    run(async {
        let spec = Spec::all_in_one()
            .with_toml(SETTINGS)?
            .with_toml("dnssec = { parent_ds_ttl = '1m', margin = '0s' }")?;
        let world = World::start(fewer_ticks(spec)).await?;
        publish(&world, &[]);
        let (world, zone, _) = secured(world).await?;
        switch(&world, &zone, false).await.is(200);
        publish(&world, &[]);
        confirm(&world, &zone, "").await.is(200);
        // The parent's TTL is an hour.
        let world = later(world, HOUR / 2).await?;
        assert_eq!(key_count(&world).await?, 1);
        assert_eq!(key_count(&later(world, HOUR).await?).await?, 0);
        Ok(())
    });
}

#[test]
fn other_signers_key_stays_while_the_parent_names_only_that_key() {
    run(async {
        let world = with_parent(&[CHILD_DS]).await?;
        let task = import(&world, SIGNATURE, json!({"extra_dnskeys": [public(1, 257)]}), "").await;
        let zone = world.api().in_zone(task["zone_id"].as_str().unwrap());
        let none = json!({"enabled": true, "extra_dnskeys": []});
        zone.put("/dnssec", &none).await.refused(409, CONFLICT);
        zone.put("/dnssec?force=true", &none).await.is(200).has("extra_dnskeys", json!([]));
        Ok(())
    });
}

#[test]
fn confirmation_of_another_step_is_refused_even_if_forced() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let zone = world.api().create_zone(CHILD).await?.id;
        let tag = switch(&world, &zone, true).await.is(200)["keys"][0]["key_tag"].as_u64().unwrap();
        let world = later(world, 2 * HOUR).await?;
        confirm(&world, &zone, &format!("?step=ds_added&key_tag={}", tag ^ 1)).await.is(409);
        confirm(&world, &zone, "?step=added").await.is(400);
        confirm(&world, &zone, &format!("?step=ds_added&key_tag={tag}")).await.is(200);
        switch(&world, &zone, false).await.is(200);
        confirm(&world, &zone, "?step=ds_added&force=true").await.is(409).mentions("another step");
        assert_eq!(status(&world, &zone).await["next_step"]["waits_for"], "ds_removed");
        confirm(&world, &zone, "?step=ds_removed").await.is(200);
        Ok(())
    });
}

#[test]
fn parent_from_the_powerdns_api_gets_no_ds_record_that_would_break_its_hosted_child() {
    run(async {
        let world = World::start(with_fewer_ticks().with_settings(|all| all.api.powerdns = true)).await?;
        world.api().create_zone(CHILD).await?;
        let set =
            |kind, data| json!({"name": CHILD, "type": kind, "ttl": 300, "records": [{"content": data}]});
        let sets = [set("NS", "ns.example.net."), set("DS", CHILD_DS)];
        let body = json!({"name": "example.org.", "kind": "Native", "rrsets": sets});
        let mut kinds = world.api().post(POWERDNS, &body).await.is(201).column("rrsets", "type");
        kinds.sort();
        assert_eq!(kinds, ["NS", "NS", "SOA"]);
        Ok(())
    });
}
