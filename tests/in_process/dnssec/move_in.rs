//! Imported keys and the keys of another signer. `tests/servers/nameservers/move_in.rs` moves zones of real signers.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use hickory_proto::rr::RecordType;
use ordain::testing::{Failure, World, run};
use ring::signature::{Ed25519KeyPair, KeyPair as _};
use serde_json::{Value, json};

use super::{HOUR, SETTLE, later, status, switch};
use crate::support::changes::{delete, upsert};
use crate::support::client::{Client as _, Scope as _};
use crate::support::idle::with_fewer_ticks;
use crate::support::reply::Reply;
use crate::support::zones::{IMPORTS, accept};

const ZONE: &str = "example.org.";
pub(super) const CHILD: &str = "c.example.org.";
/// The DS record of `public(1, 257)` as a key of [`CHILD`].
pub(super) const CHILD_DS: &str =
    "60795 15 2 51e39dc5fc6818d24f00b4cc1bbdd612689eaa468a1de8b2aa9a2d1eeb3de74a";

/// The data of the DNSKEY record for the Ed25519 key that `seed` makes.
pub(super) fn public(seed: u8, flags: u16) -> String {
    let pair = Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap();
    format!("{flags} 3 15 {}", BASE64.encode(pair.public_key()))
}

pub(super) fn private(seed: u8) -> String {
    format!("Private-key-format: v1.3\nAlgorithm: 15 (ED25519)\nPrivateKey: {}\n", BASE64.encode([seed; 32]))
}

pub(super) fn files(seed: u8, flags: u16) -> Value {
    json!({"dnskey": format!("; a comment\n{ZONE} 300 IN DNSKEY {}\n", public(seed, flags)), "private": private(seed)})
}

/// Starts an import with further lines in its file, and returns the response.
async fn import(world: &World, lines: &str, dnssec: Value) -> Reply {
    let file = format!(
        "$ORIGIN {ZONE}\n$TTL 300\n@ SOA ns1.world.test. admin 7 3600 600 86400 300\nwww A 192.0.2.1\n{lines}"
    );
    world.api().post(IMPORTS, json!({"zonefile": file, "dnssec": dnssec})).await
}

pub(super) async fn finished(world: &World, task: Reply) -> Value {
    world.advance(SETTLE).await;
    world.api().read(&format!("{IMPORTS}/{}", task.id())).await
}

pub(super) async fn sign(world: &World, zone: &str, mut body: Value) -> Reply {
    body["enabled"] = true.into();
    world.api().in_zone(zone).put("/dnssec", &body).await
}

#[test]
fn imported_zone_is_never_served_unsigned() {
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(1)).await?;
        let keys = json!({"keys": [files(1, 257), files(2, 256)], "denial": "nsec3"});
        // Signing cannot commit while this trigger exists.
        let sql =
            async |text: &'static str| world.store().transact(|tx| tx.execute(text.into(), Vec::new())).await;
        sql("CREATE TRIGGER stop BEFORE INSERT ON dnssec_owners BEGIN SELECT RAISE(ABORT, 'stopped'); END")
            .await?;
        let task =
            import(&world, &format!("@ DNSKEY {}\n@ DNSKEY {}\n", public(1, 257), public(2, 256)), keys)
                .await;
        let task = finished(&world, task).await;
        assert!(
            task["status"] == "COMPLETE" && task["message"].as_str().unwrap().contains("signed again"),
            "{task}"
        );
        let zone = task["zone_id"].as_str().unwrap();
        assert_eq!(world.nameserver(1).serial(&ZONE.parse()?), None);
        assert!(world.resolve("www.example.org.", RecordType::A).await.unwrap_or_default().is_empty());

        sql("DROP TRIGGER stop").await?;
        let world = later(world, HOUR).await?;
        world.zone_becomes(zone, "ACTIVE").await?;
        let shown = status(&world, zone).await;
        assert_eq!(
            (&shown["keys"][0]["dnskey"], &shown["keys"][1]["role"]),
            (&json!(public(1, 257)), &json!("zsk"))
        );
        assert_eq!(world.resolve(ZONE, RecordType::NSEC3PARAM).await?.len(), 1);
        assert_eq!(world.resolve("www.example.org.", RecordType::A).await?.len(), 1);

        let world = later(world, HOUR).await?;
        world.api().in_zone(zone).post("/dnssec/rollover", json!({"role": "zsk"})).await;
        let world = later(later(world, 2 * HOUR).await?, 2 * HOUR).await?;
        assert_eq!(status(&world, zone).await["keys"][2]["state"], "incoming", "old caches get a day");
        Ok(())
    });
}

#[test]
fn keys_that_a_restore_has_lost_can_be_imported_again() {
    run(async {
        let world = World::start(with_fewer_ticks().nameservers(1)).await?;
        let zone = world.api().create_zone(ZONE).await?.id;
        switch(&world, &zone, true).await.is(200);
        world.zone_becomes(&zone, "ACTIVE").await?;
        let sql =
            async |text: &'static str| world.store().transact(|tx| tx.execute(text.into(), Vec::new())).await;
        sql("CREATE TABLE old_state AS SELECT * FROM dnssec_zones").await?;
        sql("CREATE TABLE old_keys AS SELECT * FROM dnssec_keys").await?;
        switch(&world, &zone, false).await.is(200);
        world.zone_becomes(&zone, "ACTIVE").await?;
        sign(&world, &zone, json!({"keys": [files(1, 257)]})).await.is(200);
        world.zone_becomes(&zone, "ACTIVE").await?;
        let served = || world.nameserver(1).zones();
        let before = served();

        for statement in [
            "DELETE FROM dnssec_zones",
            "INSERT INTO dnssec_zones SELECT * FROM old_state",
            "INSERT INTO dnssec_keys SELECT * FROM old_keys",
            "UPDATE zones SET serial = serial - 100",
            "UPDATE database_identity SET identity = 'backup'",
        ] {
            sql(statement).await?;
        }
        world.zone_becomes(&zone, "ERROR").await?;
        world.advance(10 * SETTLE).await;
        assert!(
            served() == before && status(&world, &zone).await["error"].to_string().contains("database lacks")
        );

        sign(&world, &zone, json!({"keys": [files(1, 257)]})).await.is(200);
        world.zone_becomes(&zone, "ACTIVE").await?;
        assert_eq!(
            world.nameserver(1).resolve(ZONE, RecordType::DNSKEY)?,
            world.resolve(ZONE, RecordType::DNSKEY).await?
        );
        assert!(served() != before && status(&world, &zone).await["keys"][0]["dnskey"] == public(1, 257));
        Ok(())
    });
}

#[test]
fn imported_keys_count_as_known_to_the_parent() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let zone = world.api().create_zone(ZONE).await?.id;
        // As saved on Windows. A lone key may lack the SEP flag.
        let windows = |text: &Value| format!("\u{feff}{}", text.as_str().unwrap().replace('\n', "\r\n"));
        let key = json!({"dnskey": windows(&files(1, 256)["dnskey"]), "private": windows(&files(1, 256)["private"])});
        for _repeated in 0..2 {
            let shown = sign(&world, &zone, json!({"keys": [key]})).await.is(200);
            assert_eq!(shown["keys"][0]["dnskey"], public(1, 256));
            assert!(shown["keys"][0]["role"] == "csk" && !shown.text.contains(&BASE64.encode([1; 32])));
        }
        sign(&world, &zone, json!({"keys": [files(2, 257)]})).await.is(400);
        switch(&world, &zone, false).await;
        let world = later(world, 72 * HOUR).await?;
        assert_eq!(status(&world, &zone).await["next_step"]["waits_for"], "ds_removed");
        assert_eq!(world.resolve(ZONE, RecordType::DNSKEY).await?.len(), 1);
        Ok(())
    });
}

#[test]
fn bad_keys_are_refused_without_being_quoted() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let zone = world.api().create_zone(ZONE).await?.id;
        let pair =
            |dnskey: String, private: String| json!({"keys": [{"dnskey": dnskey, "private": private}]});
        for (body, cause) in [
            (
                pair(public(1, 257), private(2)),
                "keys[0] cannot be used: its private file belongs to another key",
            ),
            (pair(private(2), public(2, 257)), "not a DNSKEY record"),
            (pair(public(2, 257), String::new()), "no line PrivateKey"),
            (pair(public(2, 385), private(2)), "flags are 385"),
            (pair(public(2, 257).replace(" 15 ", " 7 "), private(2)), "algorithm is 7"),
            (pair(format!("example.net. DNSKEY {}", public(2, 257)), private(2)), "a key of example.net."),
            (json!({"keys": [files(2, 257), files(2, 257)]}), "keys[1]"),
            (json!({"keys": [files(2, 257)], "algorithm": "ecdsap256sha256"}), "algorithm ed25519"),
            (json!({"keys": [private(2)]}), "dnskey and private"),
            (json!({"keys": vec![files(2, 257); 9]}), "more than 8"),
            (json!({"algorithm": "rsasha256"}), "cannot be generated"),
            (json!({"extra_dnskeys": [public(2, 256)], "algorithm": "ecdsap256sha256"}), "must use the same"),
            (json!({"extra_dnskeys": ["256 3 15 !"]}), "extra_dnskeys[0]"),
        ] {
            let text = sign(&world, &zone, body).await.is(400).mentions(cause).text;
            assert!(!text.contains(&BASE64.encode([2; 32])), "{text}");
        }
        assert_eq!(status(&world, &zone).await["state"], "unsigned");
        Ok(())
    });
}

#[test]
fn import_fails_if_a_key_of_the_file_would_vanish() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let lines = format!("@ DNSKEY {}\n@ DNSKEY {}\n", public(1, 257), public(2, 256));
        let task = import(&world, &lines, json!({"keys": [files(2, 256)]})).await;
        let task = finished(&world, task).await;
        assert!(task["status"] == "ERROR" && task["errors"][0]["line"] == 5, "{task}");
        let mismatched = json!({"keys": [{"dnskey": public(1, 257), "private": private(2)}]});
        import(&world, "", mismatched).await.is(400);
        import(&world, "", json!("yes")).await.is(400);
        Ok(())
    });
}

#[test]
fn transfer_names_the_extra_keys_and_the_new_owner_removes_them() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let zone = world.api().create_zone(ZONE).await?.id;
        let buyer = world.api().clone().with("X-Auth-Project-ID", "p2").with("X-Roles", "member,reader");
        let keys = json!([public(8, 256), public(9, 256)]);
        sign(&world, &zone, json!({"extra_dnskeys": [keys[0]]})).await;
        let offer = world.api().in_zone(&zone).post("/tasks/transfer_requests", json!({})).await.body;
        assert_eq!(offer["extra_dnskeys"], json!([keys[0]]));
        sign(&world, &zone, json!({ "extra_dnskeys": keys })).await;
        assert_eq!(accept(&buyer, &offer).await["type"], "zone_transfer_request_outdated");

        // A request of an earlier release has recorded nothing.
        let forget = "UPDATE zone_transfer_requests SET inherited = NULL";
        world.store().transact(|tx| tx.execute(forget.into(), Vec::new())).await?;
        let path = format!("/v2/zones/tasks/transfer_requests/{}", offer["id"].as_str().unwrap());
        assert_eq!(buyer.get(&path).await["extra_dnskeys"], keys);
        assert_eq!(accept(&buyer, &offer).await["extra_dnskeys"], keys);

        let none = json!({"enabled": true, "extra_dnskeys": []});
        assert_eq!(buyer.in_zone(&zone).put("/dnssec", &none).await["extra_dnskeys"], json!([]));
        Ok(())
    });
}

#[test]
fn extra_keys_pause_rollovers_and_cds() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let zone = world.api().create_zone(ZONE).await?.id;
        sign(&world, &zone, json!({"algorithm": "ed25519", "key_scheme": "split"})).await;
        let world = later(world, 2 * HOUR).await?;
        world.api().in_zone(&zone).post_empty("/dnssec/confirm").await;
        let keys = status(&world, &zone).await["keys"].take();

        // The other signer's whole DNSKEY set, which has one of ours.
        let shown =
            sign(&world, &zone, json!({"extra_dnskeys": [public(9, 256), keys[1]["dnskey"]]})).await.body;
        assert_eq!(shown["extra_dnskeys"], json!([public(9, 256)]));
        let world = later(later(world, 2 * HOUR).await?, 40 * 24 * HOUR).await?;
        let shown = status(&world, &zone).await;
        assert_eq!((&shown["keys"], &shown["next_step"]["waits_for"]), (&keys, &json!("owner")));
        assert_eq!(world.resolve(ZONE, RecordType::DNSKEY).await?.len(), 3);
        assert!(world.resolve(ZONE, RecordType::CDS).await?.is_empty());
        world.api().in_zone(&zone).upload("POST", "/dnssec/rollover", "application/json", "").await.is(409);
        sign(&world, &zone, json!({"key_scheme": "single"})).await.is(400);

        sign(&world, &zone, json!({"extra_dnskeys": []})).await;
        let world = later(world, 2 * HOUR).await?;
        assert_eq!(world.resolve(ZONE, RecordType::CDS).await?.len(), 1);
        assert_eq!(
            status(&world, &zone).await["keys"][2]["state"],
            "incoming",
            "the overdue ZSK is replaced"
        );
        Ok(())
    });
}

#[test]
fn keys_that_resolvers_cannot_have_do_not_sign() {
    let retired = |seed, flags, times: &str| {
        let mut key = files(seed, flags);
        key["private"] =
            format!("{}Publish: 20000101000000\nActivate: 20000101000000\n{times}", private(seed)).into();
        key
    };
    let (inactive, deleted) =
        ("Inactive: 20010101000000\n", "Inactive: 20010101000000\nDelete: 20010201000000\n");
    let live = format!("@ DNSKEY {}\n", public(1, 257));
    let both = format!("{live}@ DNSKEY {}\n@ NSEC3PARAM 1 0 0 -\n", public(2, 256));
    for (lines, others, note, extra) in [
        (live.as_str(), vec![files(2, 256), files(3, 257)], "the zone file does not have it", 0),
        ("", vec![retired(2, 256, deleted), retired(3, 257, deleted)], "its Delete time has passed", 0),
        ("", vec![files(2, 256)], "neither its times nor DNSKEY records", 1),
        (&both, vec![retired(2, 256, inactive)], "only published", 1),
    ] {
        run(async {
            let world = World::start(with_fewer_ticks()).await?;
            let keys = [others, vec![files(1, 257)]].concat();
            let task = finished(&world, import(&world, lines, json!({ "keys": keys })).await).await;
            assert!(task["status"] == "COMPLETE" && task["message"].to_string().contains(note), "{task}");
            let shown = status(&world, task["zone_id"].as_str().unwrap()).await;
            let keys = Vec::from_iter(
                shown["keys"].as_array().unwrap().iter().map(|key| [&key["dnskey"], &key["role"]]),
            );
            assert_eq!(json!(keys), json!([[public(1, 257), "csk"]]));
            assert_eq!(world.resolve(ZONE, RecordType::DNSKEY).await?.len(), 1 + extra);
            assert_eq!(
                world.resolve(ZONE, RecordType::NSEC3PARAM).await?.len(),
                lines.matches("NSEC3").count()
            );
            Ok(())
        });
    }
}

#[test]
fn zsk_without_times_signs_only_on_request() {
    for (scheme, roles, extra) in [(None, json!(["csk"]), 1), (Some("split"), json!(["ksk", "zsk"]), 0)] {
        run(async {
            let world = World::start(with_fewer_ticks()).await?;
            let zone = world.api().create_zone(ZONE).await?.id;
            let mut body = json!({"keys": [files(1, 257), files(2, 256)]});
            if let Some(scheme) = scheme {
                body["key_scheme"] = scheme.into();
            }
            // A repeated request changes nothing.
            for _ in 0..2 {
                let shown = sign(&world, &zone, body.clone()).await.is(200).body;
                let found = Vec::from_iter(shown["keys"].as_array().unwrap().iter().map(|key| &key["role"]));
                assert_eq!(json!(found), roles);
                assert_eq!(shown["extra_dnskeys"].as_array().unwrap().len(), extra);
            }
            Ok(())
        });
    }
}

/// Creates a signed zone that delegates [`CHILD`] to another signer, and returns its id.
async fn parent_with_ds(world: &World) -> Result<String, Failure> {
    let parent = world.api().create_zone(ZONE).await?.id;
    switch(world, &parent, true).await.is(200);
    let changes = [upsert(CHILD, "NS", &["ns.example.net."]), upsert(CHILD, "DS", &[CHILD_DS])];
    world.api().in_zone(&parent).post("/changesets", json!({ "changes": changes })).await.is(202);
    Ok(parent)
}

/// Imports [`CHILD`], and returns the finished task.
async fn import_child(world: &World, mut body: Value) -> Value {
    body["zonefile"] =
        format!("$ORIGIN {CHILD}\n$TTL 300\n@ SOA ns1.world.test. admin 7 3600 600 86400 300\n").into();
    finished(world, world.api().post(IMPORTS, body).await.is(202)).await
}

#[test]
fn key_exchange_is_refused_while_a_hosted_parent_has_ds_records() {
    run(async {
        let world = World::start(with_fewer_ticks()).await?;
        let parent = parent_with_ds(&world).await?;
        let body = json!({"dnssec": {"extra_dnskeys": [public(1, 257)]}});
        let task = import_child(&world, body.clone()).await;
        assert!(task["status"] == "ERROR" && task["message"].to_string().contains("remove the DS"), "{task}");
        assert_eq!(world.api().get("/v2/zones").await.column("zones", "name"), [ZONE]);

        let changes = json!({"changes": [delete(CHILD, "DS")]});
        world.api().in_zone(&parent).post("/changesets", changes).await.is(202);
        let task = import_child(&world, body).await;
        assert!(task["status"] == "COMPLETE" && !task.to_string().contains("DS records"), "{task}");
        Ok(())
    });
}

#[test]
fn import_fails_unless_the_ds_of_a_hosted_parent_names_its_key() {
    let with_key =
        |seed| json!({"dnssec": {"keys": [{"dnskey": public(seed, 257), "private": private(seed)}]}});
    let with_new_keys = json!({"dnssec": {"denial": "nsec"}});
    for (body, fails) in [(json!({}), true), (with_new_keys, true), (with_key(2), true), (with_key(1), false)]
    {
        run(async {
            let world = World::start(with_fewer_ticks()).await?;
            parent_with_ds(&world).await?;
            let task = import_child(&world, body).await;
            assert_eq!(task["status"], if fails { "ERROR" } else { "COMPLETE" }, "{task}");
            assert_eq!(task["message"].to_string().contains("would fail validation"), fails, "{task}");
            if fails {
                let body = json!({"name": CHILD, "email": "a@example.org"});
                world.api().post("/v2/zones", &body).await.refused(409, "parent_ds_conflict");
                world.api().post("/v2/zones?force=true", &body).await.is(202);
            }
            Ok(())
        });
    }
}

#[test]
fn import_fails_unless_its_ds_names_a_key_of_the_hosted_child() {
    let with_key = json!({"dnssec": {"keys": [{"dnskey": public(1, 257), "private": private(1)}]}});
    let with_extra_key = json!({"dnssec": {"extra_dnskeys": [public(1, 257)]}});
    let with_new_keys = json!({"dnssec": {"denial": "nsec"}});
    let without_ds = "c NS ns.example.net.\n";
    let with_ds = format!("{without_ds}c DS {CHILD_DS}\n");
    for (child, lines, fails) in [
        (json!({}), with_ds.as_str(), true),
        (with_extra_key, with_ds.as_str(), true),
        (with_new_keys, with_ds.as_str(), true),
        (with_key, with_ds.as_str(), false),
        (json!({}), without_ds, false),
    ] {
        run(async {
            let world = World::start(with_fewer_ticks()).await?;
            assert_eq!(import_child(&world, child).await["status"], "COMPLETE");
            let task = finished(&world, import(&world, lines, json!({"denial": "nsec"})).await).await;
            assert_eq!(task["status"], if fails { "ERROR" } else { "COMPLETE" }, "{task}");
            let cause = format!("name no key that signs them: {CHILD}");
            assert_eq!(task["errors"].to_string().contains(&cause), fails, "{task}");
            Ok(())
        });
    }
}
