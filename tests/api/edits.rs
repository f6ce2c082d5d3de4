//! `/v2/zones/{zone_id}/plans`, `/v2/record_matches` and `/v2/changes`: edits, their undo, and who sees them.

use ordain::testing::{ApiClient, Failure, RecordType, Spec, Wire, World, run};
use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use crate::support::changes::{delete, upsert};
use crate::support::client::{Client as _, Scope as _};
use crate::support::zones::{self, callers, settled};
use crate::support::{Rig, on_every_wire};

on_every_wire!(
    edit_keeps_settings_and_fails_on_a_concurrent_change,
    malformed_requests_name_their_cause,
    edit_is_found_and_undone_by_its_id
);

fn replacement() -> Value {
    json!({"replace": {"old": "192.0.2.1", "new": "192.0.2.2"}})
}

fn edit_keeps_settings_and_fails_on_a_concurrent_change(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let zone = rig.member().in_zone(&rig.member().zone("example.org.").await);
        let set = json!({"name": "www.example.org.", "type": "A", "records": ["192.0.2.1"], "ttl": 77});
        let www = format!("/recordsets/{}", zone.post("/recordsets", set).await.id());
        let stale = zone.post("/plans", replacement()).await.is(200);
        zone.put(&www, json!({"description": "the shop"})).await.succeeds();
        zone.post("/changesets", &stale["changeset"]).await.refused(412, "invalid_changeset");
        for (edit, address) in [
            (replacement(), "192.0.2.2"),
            (json!({"merge": {"snippet": "www 300 A 192.0.2.3"}}), "192.0.2.3"),
            (json!({"undo": {}}), "192.0.2.2"),
        ] {
            let plan = zone.post("/plans", edit).await.is(200);
            zone.post("/changesets", &plan["changeset"]).await.is(202);
            zone.get(&www)
                .await
                .has("records", json!([address]))
                .has("ttl", 77)
                .has("description", "the shop");
        }
        let copy =
            zone.post("/plans", json!({"copy": {"name": "example.net."}})).await.has("zone_id", Value::Null);
        let item = &copy["changeset"]["changes"][0];
        assert_eq!(
            json!([item["name"], item["ttl"], item["description"]]),
            json!(["www.example.net.", 77, "the shop"])
        );
        rig.member().zone("example.net.").await;
        zone.post("/plans", json!({"copy": {"name": "example.net."}}))
            .await
            .mentions("exists already in project");
    });
}

#[test]
fn snippet_is_limited_by_its_own_size() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let plans = format!("/v2/zones/{}/plans", world.api().create_zone("example.org.").await?.id);
        let merge = |kib: usize| {
            let snippet = format!("www 300 A 192.0.2.1\n; {}", "x".repeat(kib << 10));
            json!({"merge": {"snippet": snippet}})
        };
        let plan = world.api().post(&plans, merge(255)).await.is(200);
        assert_eq!(plan["changeset"]["changes"][0]["name"], "www.example.org.");
        world.api().post(&plans, merge(256)).await.is(200).mentions("256 KiB");
        Ok(())
    });
}

#[test]
fn merge_returns_its_rows_and_takes_corrections() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let plans = format!("/v2/zones/{}/plans", world.api().create_zone("example.org.").await?.id);
        let snippet = "Host;Value\nwww;{zone}.site.example\nk._domainkey;p=QUJD\nold;192.0.2.1";
        let plan = world.api().post(&plans, json!({"merge": {"snippet": snippet}})).await.is(200);
        assert_eq!(plan["changeset"], Value::Null);
        let error = &plan["errors"][0]["message"];
        assert_eq!(
            plan["pasted"]["rows"],
            json!([
                {"line": 2, "name": "www", "type": "", "ttl": "", "value": "{zone}.site.example", "errors": [error]},
                {"line": 3, "name": "k._domainkey", "type": "TXT", "ttl": "", "value": "p=QUJD", "errors": []},
                {"line": 4, "name": "old", "type": "A", "ttl": "", "value": "192.0.2.1", "errors": []},
            ])
        );

        let corrections = json!([
            {"line": 2, "name": "www", "type": "CNAME", "ttl": "1h", "value": "{zone}.site.example"},
            {"line": 4, "omit": true},
        ]);
        let merge = json!({"merge": {"snippet": snippet, "corrections": corrections}});
        let plan = world.api().post(&plans, merge).await.is(200);
        assert_eq!(plan["summary"]["create"], 2);
        let alias = plan["differences"].as_array().unwrap().iter().find(|one| one["type"] == "CNAME");
        assert_eq!(alias.unwrap()["new"], json!({"ttl": 3600, "records": ["example.org.site.example."]}));
        assert!(plan["pasted"]["warnings_if_shared"][0].as_str().unwrap().contains("the same DKIM key"));
        Ok(())
    });
}

#[test]
fn merge_returns_unrecognized_cells_and_takes_their_columns() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let plans = format!("/v2/zones/{}/plans", world.api().create_zone("example.org.").await?.id);
        let snippet = "Type;Name;Before;After\nA;www;192.0.2.1;192.0.2.2";
        let plan = world.api().post(&plans, json!({"merge": {"snippet": snippet}})).await.is(200);
        assert_eq!(plan["changeset"], Value::Null);
        assert_eq!(
            plan["pasted"]["table"],
            json!({
                "titles": ["Type", "Name", "Before", "After"],
                "columns": ["type", "name", null, null],
                "rows": [{"line": 2, "cells": ["A", "www", "192.0.2.1", "192.0.2.2"]}],
            })
        );

        let merge =
            |last: &str| json!({"merge": {"snippet": snippet, "columns": ["type", "name", "ignore", last]}});
        let plan = world.api().post(&plans, merge("value")).await.is(200);
        assert_eq!(plan["differences"][0]["new"]["records"], json!(["192.0.2.2"]));
        assert_eq!(plan["pasted"].get("table"), None);
        world.api().post(&plans, merge("ttl")).await.is(200).mentions("no column is named as the value");
        world.api().post(&plans, merge("address")).await.is(400).mentions("priority");
        Ok(())
    });
}

fn malformed_requests_name_their_cause(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.in_zone(&member.zone("example.org.").await);
        for (edit, status, cause) in [
            (json!({}), 400, "exactly one"),
            (json!({"undo": {}, "copy": {"name": "a.example."}}), 400, "exactly one"),
            (json!({"undo": {"serial": 1}}), 400, "unknown field"),
            (json!({"replace": {"old": "192.0.2.1", "new": "::1"}}), 400, "cannot replace"),
            (json!({"undo": {"generation": u64::MAX}}), 404, "has no change"),
            (json!({"undo": {}}), 200, "changed no records"),
        ] {
            zone.post("/plans", edit).await.is(status).mentions(cause);
        }
        let secondary = json!({"name": "example.net.", "type": "SECONDARY", "masters": ["192.0.2.1"]});
        let secondary = member.in_zone(&member.post("/v2/zones", secondary).await.id());
        secondary.post("/plans", replacement()).await.is(400).mentions("not a primary zone");
        for path in [
            "changes?marker=1",
            "changes?edit_id=1",
            "changes?update_keys=never",
            "changes?since=soon",
            "changes?sort_dir=asc",
            "changes?user=%00",
            "record_matches",
            "record_matches?value=www",
        ] {
            member.get(&format!("/v2/{path}")).await.is(400);
        }
    });
}

fn edit_is_found_and_undone_by_its_id(wire: &Wire) {
    const EDIT: &str = "0123456789ab000";
    wire.run(async {
        let rig = Rig::on(wire).await;
        let member = rig.member();
        let zone = member.in_zone(&member.zone("example.org.").await);
        let add = |name: &str| json!({"changes": [upsert(name, "A", &["192.0.2.1"])]});
        let within_edit = format!("/changesets?edit_id={EDIT}");
        let undo = json!({"undo": {"edit_id": EDIT}});
        zone.post("/plans", &undo).await.refused(404, "change_not_found");
        zone.post("/changesets?edit_id=1", add("a.example.org.")).await.is(400);
        zone.post(&within_edit, add("a.example.org.")).await.has("edit_id", EDIT);
        zone.post("/changesets", add("b.example.org.")).await.is(202);
        let listed = member.get(&format!("/v2/changes?edit_id={EDIT}&update_keys=false")).await;
        assert_eq!(listed.column("changes", "edit_id"), [EDIT]);
        assert_eq!(zone.read("/changes?update_keys=false").await["changes"][0]["edit_id"], EDIT);

        let plan = zone.post("/plans", &undo).await.has("total_warnings", 0);
        zone.post("/changesets?edit_id=0123456789ab001", &plan["changeset"]).await.is(202);
        assert_eq!(zone.get("/recordsets?type=A").await.column("recordsets", "name"), ["b.example.org."]);
        zone.post("/plans", &undo).await.has("changeset", Value::Null).mentions("undone already");
        for (undone, query, message) in [
            (json!({}), "", " --change "),
            (json!({}), "", "undone already"),
            (json!({"edit_id": "0123456789ab001"}), "?edit_id=0123456789ab002", "--edit 0123456789ab002"),
            (json!({"edit_id": "0123456789ab002"}), "?edit_id=0123456789ab003", "undone already"),
        ] {
            let plan = zone.post("/plans", json!({"undo": undone})).await.is(200);
            zone.post(&format!("/changesets{query}"), &plan["changeset"]).await.is(202);
            zone.post("/plans", &undo).await.has("changeset", Value::Null).mentions(message);
        }
        zone.post(&within_edit, add("c.example.org.")).await.is(202);
        zone.post("/plans", &undo).await.is(400).mentions("several times");
    });
}

async fn events(api: &ApiClient) -> Vec<String> {
    api.get("/v2/changes").await.is(200).column("changes", "event")
}

#[test]
fn changes_follow_the_zone_through_shares_transfers_and_deletion() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, other) = (callers(&world).0, world.api().clone().member_of("p2"));
        let file = "$ORIGIN example.org.\n$TTL 60\n@ SOA ns.example. a.example.org. 1 3600 600 86400 60\n";
        let id = zones::import(&world, &owner, file).await?["zone_id"].as_str().unwrap().to_owned();
        let (as_owner, as_other) = (owner.in_zone(&id), other.in_zone(&id));
        zones::add(&owner, &id, "www.example.org.", "A", "192.0.2.1").await;
        let found = async |api: &ApiClient| {
            api.get("/v2/record_matches?value=192.0.2.1").await.column("matches", "name")
        };
        assert_eq!(events(&owner).await, ["records", "created"]);
        assert_eq!(found(&owner).await, ["www.example.org."]);
        assert!(events(&other).await.is_empty() && found(&other).await.is_empty());
        as_other.post("/plans", replacement()).await.is(404);

        let share = as_owner.post("/shares", json!({"target_project_id": "p2"})).await.id();
        assert_eq!(events(&other).await, ["records"]);
        for edit in [replacement(), json!({"merge": {"snippet": "www CNAME a.example."}})] {
            as_other
                .post("/plans", edit)
                .await
                .has("changeset", Value::Null)
                .mentions("another project owns it");
        }
        let undo = as_other.post("/plans", json!({"undo": {}})).await.is(200);
        as_other.post("/changesets", &undo["changeset"]).await.is(403);
        as_owner.delete(&format!("/shares/{share}")).await.succeeds();
        assert!(events(&other).await.is_empty());

        as_owner.patch("", json!({"ttl": 90})).await.succeeds();
        settled(&world, &id).await?;
        zones::transfer(&owner, &other, &id).await.succeeds();
        zones::remove(&world, &other, &id).await?;
        assert!(events(&owner).await.is_empty());
        let deletion = other.read("/v2/changes").await["changes"][0].take();
        assert_eq!(
            json!([deletion["event"], deletion["project_id"], deletion["zone_deleted"]]),
            json!(["deleted", "p2", true])
        );
        zones::try_undelete(&other, &id).await.succeeds();
        assert_eq!(events(&other).await, ["undeleted", "deleted", "settings", "records", "created"]);
        Ok(())
    });
}

#[test]
fn undo_keeps_other_changes_of_its_serial_and_refuses_after_a_later_one() {
    run(async {
        // Without a worker nothing is published, so the changes would share one serial.
        let rig = Rig::on(&Wire::Typed).await;
        let zone = rig.member().in_zone(&rig.member().zone("example.org.").await);
        let mut undos = Vec::new();
        for (name, address) in [("a", "192.0.2.1"), ("b", "192.0.2.1"), ("b", "192.0.2.2")] {
            let done = zone
                .post(
                    "/changesets",
                    json!({"changes": [upsert(&format!("{name}.example.org."), "A", &[address])]}),
                )
                .await;
            undos.push(json!({"undo": {"generation": done["generation"]}}));
        }
        zone.post("/plans", &undos[1])
            .await
            .has("changeset", Value::Null)
            .mentions("b.example.org. A has changed since");
        let plan = zone.post("/plans", &undos[0]).await;
        zone.post("/changesets", &plan["changeset"]).await.is(202);
        assert_eq!(zone.get("/recordsets?type=A").await.column("recordsets", "name"), ["b.example.org."]);
        zone.post("/plans", &undos[0]).await.has("changeset", Value::Null).has("total_errors", 0);
        Ok(())
    });
}

const NAMES: [&str; 3] = ["a.example.org.", "b.example.org.", "c.example.org."];

/// The answers for all names, with their TTLs, once aliases have their addresses.
async fn served(world: &World, zone: &str) -> Result<Vec<String>, Failure> {
    let aliases = format!("/v2/zones/{zone}/recordsets?type=ALIAS");
    world
        .until("the lookups", async || Ok(!world.api().read(&aliases).await.to_string().contains("pending")))
        .await?;
    settled(world, zone).await?;
    let mut records = Vec::new();
    for name in NAMES {
        for kind in [RecordType::A, RecordType::TXT] {
            records.extend(world.dig(name, kind).await?.answers.iter().map(ToString::to_string));
        }
    }
    records.sort();
    Ok(records)
}

/// Gives some names another type, other data or nothing. `kinds` has the present type of each name.
fn random_change(rng: &mut StdRng, kinds: &mut [Option<&'static str>; 3], step: usize) -> Vec<Value> {
    let (mut items, first) = (Vec::new(), rng.random_range(0..NAMES.len()));
    for (name, old) in NAMES.iter().zip(kinds).skip(first) {
        let new =
            ["A", "TXT", "CNAME", "ALIAS"].get(rng.random_range(0..4 + usize::from(old.is_some()))).copied();
        items.extend(old.filter(|_| *old != new).map(|kind| delete(name, kind)));
        if let Some(kind) = new {
            let data = if kind == "A" { format!("192.0.2.{step}") } else { format!("t{step}.example.net.") };
            let mut item = upsert(name, kind, &[&data]);
            item["ttl"] = json!(rng.random_bool(0.5).then(|| rng.random_range(60..99)));
            items.push(item);
        }
        *old = new;
    }
    items
}

#[test]
fn undoing_seeded_changes_restores_the_served_records() {
    for seed in 0..3 {
        run(async {
            let world = World::start(Spec::all_in_one().with_aliases()).await?;
            let id = zones::create(&world, world.api(), "example.org.").await?;
            let (zone, mut rng) = (world.api().in_zone(&id), StdRng::seed_from_u64(seed));
            let (mut kinds, mut states) = ([None; 3], Vec::new());
            for step in 1..=10 {
                world.resolver().set(
                    &format!("t{step}.example.net."),
                    3600,
                    &[&format!("198.51.100.{step}")],
                )?;
                let before = served(&world, &id).await?;
                let done = zone
                    .post("/changesets", json!({"changes": random_change(&mut rng, &mut kinds, step)}))
                    .await
                    .is(202);
                assert_ne!(served(&world, &id).await?, before, "seed {seed}, step {step}");
                states.push((done["generation"].clone(), before));
            }
            for (generation, before) in states.into_iter().rev() {
                let plan = zone
                    .post("/plans", json!({"undo": {"generation": generation}}))
                    .await
                    .has("total_errors", 0);
                zone.post("/changesets", &plan["changeset"]).await.is(202);
                assert_eq!(served(&world, &id).await?, before, "seed {seed}, change {generation}");
            }
            Ok(())
        });
    }
}

#[test]
fn guest_restores_only_its_own_recordsets() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let (owner, guest) = (callers(&world).0, world.api().clone().member_of("p2"));
        let id = zones::create(&world, &owner, "example.org.").await?;
        let (as_owner, as_guest) = (owner.in_zone(&id), guest.in_zone(&id));
        as_owner.post("/shares", json!({"target_project_id": "p2"})).await.is(201);
        for (holder, name, status) in [(&owner, "www.example.org.", 403), (&guest, "own.example.org.", 202)] {
            zones::add(holder, &id, name, "A", "192.0.2.1").await;
            as_owner.post("/changesets", json!({"changes": [delete(name, "A")]})).await.is(202);
            let undo = as_guest.post("/plans", json!({"undo": {}})).await.is(200);
            as_guest.post("/changesets", &undo["changeset"]).await.is(status);
        }
        assert_eq!(
            as_owner.get("/recordsets?type=A").await.column("recordsets", "name"),
            ["own.example.org."]
        );
        Ok(())
    });
}

#[test]
fn later_pages_of_a_search_find_every_spelling() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let api = world.member_of("p1");
        let mut file =
            String::from("$ORIGIN example.org.\n$TTL 60\n@ SOA ns.example.net. admin 1 3600 600 86400 60\n");
        file += "a A 192.0.2.1\nlonger A 192.0.2.10\nsix AAAA 2001:DB8:0::1\nmail MX 1 Host.Example.NET.\n";
        file += "svc HTTPS 1 host.example.net. ipv4hint=192.0.2.1 ipv6hint=2001:db8::1\n";
        file += "spf TXT \"v=spf1 ip4:192.0.\" \"2.0/24 ip6:2001:db8::1 a:host.exam\" \"ple.net -all\"\n";
        let first = zones::create(&world, &api, "example.com.").await?;
        let marker = api.in_zone(&first).read("/recordsets").await["recordsets"][0]["id"].take();
        world.advance(std::time::Duration::from_secs(1)).await;
        zones::import(&world, &api, &file).await?;
        for (value, expected) in [
            ("192.0.2.1", ["a", "spf", "svc"]),
            ("2001:db8::1", ["six", "spf", "svc"]),
            ("host.example.net", ["mail", "spf", "svc"]),
        ] {
            let path = format!("/v2/record_matches?value={value}&marker={}", marker.as_str().unwrap());
            let mut names = api.get(&path).await.column("matches", "name");
            names.sort();
            assert_eq!(names, expected.map(|label| format!("{label}.example.org.")), "{value}");
        }
        Ok(())
    });
}
