//! Zone change history and rollback to an earlier serial.

use ordain::testing::{ApiClient, Failure, Spec, Wire, World};
use serde_json::{Value, json};

use crate::large_requests::largest_text;
use crate::support::client::{Client as _, Scope as _};
use crate::support::on_every_wire;
use crate::support::reply::Reply;

on_every_wire!(
    history_records_who_changed_what,
    zone_rolls_back_to_serial,
    rollback_past_journal_is_rejected,
    large_changes_are_read_in_pages,
);

/// A running deployment with one zone and an API client.
struct ActiveZone {
    world: World,
    api: ApiClient,
    zone: String,
}

impl ActiveZone {
    async fn start(wire: &Wire) -> Result<Self, Failure> {
        let world = World::start(Spec::all_in_one().over(wire)).await?;
        let api = world.api().clone();
        let zone = api.create_zone("example.org.").await?.id;
        world.zone_becomes(&zone, "ACTIVE").await?;
        Ok(Self { world, api, zone })
    }

    /// Waits until all changes are published and returns the serial.
    async fn serial(&self) -> Result<u32, Failure> {
        self.world.zone_becomes(&self.zone, "ACTIVE").await?;
        Ok(self.api.zone(&self.zone).await?.serial)
    }

    async fn history(&self, query: &str) -> Value {
        self.api.in_zone(&self.zone).read(&format!("/changes{query}")).await
    }

    async fn generations(&self, query: &str) -> Vec<u64> {
        let body = self.history(query).await;
        body["changes"].as_array().unwrap().iter().map(|c| c["generation"].as_u64().unwrap()).collect()
    }

    async fn roll_back(&self, body: Value) -> Reply {
        self.api.in_zone(&self.zone).post("/tasks/rollback", body).await
    }

    async fn apply(&self, changes: Value) -> Reply {
        self.api.in_zone(&self.zone).post("/changesets", json!({ "changes": changes })).await
    }

    async fn records(&self, name: &str) -> Result<Vec<String>, Failure> {
        self.world.resolve(name, hickory_proto::rr::RecordType::A).await
    }
}

fn history_records_who_changed_what(wire: &Wire) {
    let outcome: Result<(), Failure> = wire.run(async {
        let scene = ActiveZone::start(wire).await?;
        let (api, zone) = (&scene.api, &scene.zone);
        let first = scene.serial().await?;
        let a = api.create_recordset(zone, "a.example.org.", "A", &["192.0.2.1"]).await?;
        let second = scene.serial().await?;
        let time = scene.history("").await["changes"][0]["created_at"].as_str().unwrap().to_owned();
        api.update_recordset(zone, &a.id, &json!({"records": ["192.0.2.2"], "ttl": 60})).await?;
        let third = scene.serial().await?;
        scene
            .apply(json!([
                {"op": "delete", "name": "a.example.org.", "type": "A"},
                {"op": "create", "name": "b.example.org.", "type": "TXT", "records": ["\"b\""]},
            ]))
            .await
            .is(202);
        let fourth = scene.serial().await?;
        assert!(first < second && second < third && third < fourth);

        let all = scene.history("").await;
        let changes = all["changes"].as_array().unwrap();
        assert_eq!((changes.len(), &all["metadata"]["total_count"]), (3, &json!(3)), "{all}");
        let serials: Vec<_> = changes.iter().map(|change| change["serial"].as_u64().unwrap()).collect();
        assert_eq!(serials, [second, third, fourth].map(u64::from));
        let owner = api.zone(zone).await?.rest["project_id"].clone();
        for change in changes {
            assert_eq!(change["project_id"], owner);
            assert!(change["request_id"].as_str().unwrap().starts_with("req-"));
            assert!(change["published_at"].is_string());
        }
        assert_eq!(
            changes[1]["recordsets"],
            json!([{"name": "a.example.org.", "type": "A", "old": {"ttl": null, "records": ["192.0.2.1"]},
                "new": {"ttl": 60, "records": ["192.0.2.2"]}}])
        );
        assert_eq!(changes[0]["recordsets"][0]["old"], Value::Null);
        assert_eq!(changes[2]["recordsets"][0]["new"], Value::Null);
        assert_eq!(changes[2]["recordsets"].as_array().unwrap().len(), 2);

        assert_eq!(scene.generations("?sort_dir=desc").await, [4, 3, 2]);
        assert_eq!(scene.generations("?limit=2").await, [2, 3]);
        assert_eq!(scene.generations("?limit=2&marker=3").await, [4]);
        assert_eq!(scene.generations("?sort_dir=desc&marker=3").await, [2]);
        assert_eq!(scene.generations("?name=A.example.org.").await, [2, 3, 4]);
        assert_eq!(scene.generations("?name=b.*&type=TXT").await, [4]);
        assert_eq!(
            scene.generations("?name=example.org.").await,
            [0_u64; 0],
            "nothing but the serial changed"
        );
        assert_eq!(scene.history("?name=b.*").await["changes"][0]["recordsets"].as_array().unwrap().len(), 1);
        assert_eq!(scene.generations(&format!("?serial={third}")).await, [3]);
        assert_eq!(scene.generations("?serial=7").await, [0_u64; 0]);
        assert_eq!(scene.generations(&format!("?since={second}")).await, [3, 4]);
        assert_eq!(scene.generations(&format!("?since={time}")).await, [2, 3, 4]);
        assert_eq!(scene.generations("?since=2100-01-01T00:00:00Z").await, [0_u64; 0]);
        let email = json!({"email": "other@example.org"});
        api.patch(&format!("/v2/zones/{zone}"), &email).await.is(202);
        scene.serial().await?;
        let last = scene.history("?sort_dir=desc&limit=1").await["changes"][0].clone();
        assert_eq!((&last["project_id"], &last["recordsets"][0]["type"]), (&owner, &json!("SOA")), "{last}");
        let soa = scene.history("?type=SOA").await;
        assert_eq!((&soa["changes"], &soa["metadata"]["total_count"]), (&json!([last]), &json!(1)));
        let path = format!("/v2/zones/{zone}/changes");
        for (query, kind) in [
            ("?marker=x", "invalid_marker"),
            ("?since=yesterday", "bad_request"),
            ("?serial=-1", "bad_request"),
            ("?colour=red", "bad_request"),
            ("?sort_key=name", "invalid_sort_key"),
        ] {
            api.get(&format!("{path}{query}")).await.refused(400, kind);
        }
        let stranger = scene.world.api().clone().caller("p9", "member,reader");
        stranger.get(&path).await.is(404);
        scene.world.drain().await;
        Ok(())
    });
    outcome.unwrap();
}

fn zone_rolls_back_to_serial(wire: &Wire) {
    let outcome: Result<(), Failure> = wire.run(async {
        let scene = ActiveZone::start(wire).await?;
        let (api, zone) = (&scene.api, &scene.zone);
        let a = api.create_recordset(zone, "a.example.org.", "A", &["192.0.2.1"]).await?;
        api.create_recordset(zone, "b.example.org.", "A", &["192.0.2.2"]).await?;
        let good = scene.serial().await?;
        // Make several bad changes, and do not wait for the last one to be published.
        api.update_recordset(zone, &a.id, &json!({"records": ["198.51.100.1"], "description": "wrong"}))
            .await?;
        let bad = scene.serial().await?;
        scene
            .apply(json!([
                {"op": "delete", "name": "b.example.org.", "type": "A"},
                {"op": "create", "name": "b.example.org.", "type": "CNAME", "records": ["a.example.org."]},
                {"op": "create", "name": "c.example.org.", "type": "A", "records": ["198.51.100.3"]},
            ]))
            .await;
        let dry = scene.roll_back(json!({"serial": good, "dry_run": true})).await;
        assert_eq!((dry.status, dry["changes"].as_array().unwrap().len()), (200, 4), "{dry:?}");
        assert_eq!(api.recordset(zone, &a.id).await?.records, ["198.51.100.1"]);
        scene.roll_back(json!({"serial": good})).await.is(202);
        let after = scene.serial().await?;
        assert!(after > bad, "rollback must increase the serial");
        assert_eq!(scene.records("a.example.org.").await?, ["192.0.2.1"]);
        assert_eq!(scene.records("b.example.org.").await?, ["192.0.2.2"]);
        assert!(scene.records("c.example.org.").await?.is_empty());
        let same = api.recordset(zone, &a.id).await?;
        assert_eq!(same.rest["description"], Value::Null);
        // Repeating the rollback is a no-op, and a rollback can itself be rolled back.
        scene.roll_back(json!({"serial": good})).await.is(200).has("changes", json!([]));
        scene.roll_back(json!({"serial": bad})).await.is(202);
        scene.serial().await?;
        assert_eq!(scene.records("a.example.org.").await?, ["198.51.100.1"]);
        assert_eq!(scene.records("b.example.org.").await?, ["192.0.2.2"]);

        // Empty recordsets are not in DNS. They do not block a rollback, and those that were empty at the target serial
        // are emptied, not deleted.
        let early = json!({"name": "e.example.org.", "type": "A"});
        let empty = api.post(&format!("/v2/zones/{zone}/recordsets"), early).await.is(201);
        scene
            .apply(json!([{"op": "create", "name": "n.example.org.", "type": "CNAME", "records": ["a.example.org."]}]))
            .await;
        let alias = scene.serial().await?;
        let later = json!({"name": "late.example.org.", "type": "A"});
        let late = api.post(&format!("/v2/zones/{zone}/recordsets"), &later).await.is(201);
        scene.apply(json!([{"op": "delete", "name": "n.example.org.", "type": "CNAME"}])).await;
        let emptied = api.create_recordset(zone, "n.example.org.", "A", &["192.0.2.8"]).await?;
        api.update_recordset(zone, &emptied.id, &json!({"records": []})).await?;
        let id = empty["id"].as_str().unwrap();
        let late = late["id"].as_str().unwrap();
        for id in [id, late] {
            api.update_recordset(zone, id, &json!({"records": ["192.0.2.9"]})).await?;
        }
        scene.serial().await?;
        scene.roll_back(json!({"serial": alias})).await.is(202);
        scene.serial().await?;
        assert_eq!(scene.records("n.example.org.").await?, ["198.51.100.1", "a.example.org."]);
        assert!(api.recordset(zone, id).await?.records.is_empty());
        api.in_zone(zone).get(&format!("/recordsets/{late}")).await.is(404);

        // The records to restore now fall into a new subzone.
        api.create_recordset(zone, "x.sub.example.org.", "A", &["192.0.2.7"]).await?;
        let with = scene.serial().await?;
        scene.apply(json!([{"op": "delete", "name": "x.sub.example.org.", "type": "A"}])).await;
        api.create_zone("sub.example.org.").await?;
        let refused = scene.roll_back(json!({"serial": with})).await;
        assert_eq!((refused.status, refused["type"].as_str()), (400, Some("invalid_changeset")), "{refused:?}");
        let error = &refused["errors"]["errors"][0];
        assert_eq!(error["path"], json!(["x.sub.example.org.", "A"]));
        assert_eq!(error["validator"], "invalid_recordset_location");
        let message = error["message"].as_str().unwrap();
        assert!(message.starts_with("x.sub.example.org. A cannot be rolled back: "), "{message}");
        scene.world.drain().await;
        Ok(())
    });
    outcome.unwrap();
}

fn rollback_past_journal_is_rejected(wire: &Wire) {
    let outcome: Result<(), Failure> = wire.run(async {
        let scene = ActiveZone::start(wire).await?;
        let (api, zone) = (&scene.api, &scene.zone);
        let first = scene.serial().await?;
        scene.roll_back(json!({"serial": 7})).await.refused(409, "serial_unreachable");
        let unknown = format!("/v2/zones/{zone}/changes?since=7");
        api.get(&unknown).await.refused(409, "serial_unreachable");
        for body in [json!({}), json!({"serial": -1}), json!({"serial": "x"}), json!({"serial": 1, "to": 2})]
        {
            scene.roll_back(body).await.refused(400, "invalid_object");
        }
        api.create_recordset(zone, "a.example.org.", "A", &["192.0.2.1"]).await?;
        let second = scene.serial().await?;
        api.create_recordset(zone, "b.example.org.", "A", &["192.0.2.1"]).await?;
        scene.serial().await?;
        // A change of the default TTL cannot be expressed as a DNS diff, but rollback can cross it.
        api.update_zone(zone, &json!({"ttl": 77})).await?;
        scene.serial().await?;
        let (id, upto) = (zone.parse().unwrap(), ordain_domain::zone::generation::Generation::new(2));
        for (serial, since) in [(first, 3), (second, 2)] {
            let dry = json!({"serial": serial, "dry_run": true});
            scene.roll_back(dry).await.is(200);
            assert_eq!(scene.generations(&format!("?since={serial}")).await.len(), since);
        }
        let oldest = scene.history("?limit=2").await["changes"].take();
        assert_eq!([&oldest[0]["previous_serial"], &oldest[1]["previous_serial"]], [first, second]);
        assert_eq!(scene.history("?name=b.*").await["changes"][0]["previous_serial"], second);
        scene
            .world
            .store()
            .transact(|tx| Box::pin(ordain_store::repo::journal::trim(tx, id, upto)))
            .await
            .map_err(|error: ordain_store::StoreError| error.to_string())?;
        scene.roll_back(json!({"serial": first})).await.refused(409, "serial_unreachable");
        assert_eq!(scene.generations("").await.first(), Some(&3));
        // The entry of that serial is gone, but it is still the way to undo the oldest one.
        assert_eq!(scene.history("").await["changes"][0]["previous_serial"], second);
        scene.roll_back(json!({"serial": second})).await.is(202);
        assert_eq!(
            scene.history("?sort_dir=desc").await["changes"][0]["recordsets"][0]["name"],
            "b.example.org."
        );
        scene.world.drain().await;
        Ok(())
    });
    outcome.unwrap();
}

fn large_changes_are_read_in_pages(wire: &Wire) {
    wire.run(async {
        let scene = ActiveZone::start(wire).await.unwrap();
        let upsert = |at: u32, ttl: u32, text: &str| {
            json!({"op": "upsert", "name": format!("{at}.example.org."), "type": "TXT", "ttl": ttl, "records": [text]})
        };
        scene.apply(json!([upsert(0, 300, "first")])).await.is(202);
        let (serial, text) = (scene.serial().await.unwrap(), largest_text("a"));
        // The first has 1 MB of records, and each of the others 2 MB.
        for ttl in 1..=6 {
            scene.apply((0..15).map(|at| upsert(at, ttl, &text)).collect()).await.is(202);
        }
        let first = scene.history(&format!("?since={serial}")).await;
        assert_eq!((first["changes"].as_array().unwrap().len(), &first["metadata"]["total_count"]), (5, &json!(6)));
        let next = first["links"]["next"].as_str().unwrap();
        let rest = scene.history(&next[next.find('?').unwrap()..]).await;
        assert_eq!((rest["changes"].as_array().unwrap().len(), &rest["links"]["next"]), (1, &Value::Null));

        scene.apply(json!([upsert(15, 300, "last")])).await.is(202);
        let undone = scene.roll_back(json!({"serial": serial})).await;
        assert_eq!((undone.status, undone["changes"].as_array().unwrap().len()), (202, 16));
        assert_eq!(undone["changes"][0]["recordset"]["records"], json!(["first"]));
    });
}
