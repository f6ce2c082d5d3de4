//! DNAME conflicts and hidden names: what the writers refuse, and what the owner is warned of.

mod large;
mod model;

use futures::future::join_all;
use ordain::testing::{ApiClient, Failure, Spec, World, run};
use ordain_domain::dns::name::Name;
use ordain_domain::zone::update::Operation;
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _, Scoped};
use crate::support::zones::{addition, dynamic_update, import, transfer};

const APEX: &str = "example.org.";
const OWNER: &str = "p1";
const GUEST: &str = "p2";

/// The labels below the apex, with their final dot, and the type.
type Set = (&'static str, &'static str);

fn data(kind: &str) -> &'static str {
    match kind {
        "A" => "192.0.2.1",
        "DS" => "1 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef",
        _ => "target.example.net.",
    }
}

fn body((labels, kind): Set) -> Value {
    json!({"name": format!("{labels}{APEX}"), "type": kind, "records": [data(kind)]})
}

/// A change set in which `true` adds a recordset and `false` deletes it.
fn changeset(edits: &[(Set, bool)]) -> Value {
    let item = |&((labels, kind), adds): &(Set, bool)| {
        let name = format!("{labels}{APEX}");
        match adds {
            true => json!({"op": "upsert", "name": name, "type": kind, "records": [data(kind)]}),
            false => json!({"op": "delete", "name": name, "type": kind}),
        }
    };
    json!({"changes": edits.iter().map(item).collect::<Vec<_>>()})
}

/// An imported zone that has an update key and is shared with [`GUEST`].
struct SharedZone {
    world: World,
    id: String,
    key: String,
    /// The finished import.
    import: Value,
}

impl SharedZone {
    async fn start(sets: &[Set]) -> Result<Self, Failure> {
        Self::with_hosts(sets, 0).await
    }

    /// Like [`Self::start`], with this many further recordsets. With any, there are no quotas.
    async fn with_hosts(sets: &[Set], hosts: usize) -> Result<Self, Failure> {
        Self::of_spec(Spec::all_in_one(), sets, hosts).await
    }

    async fn of_spec(spec: Spec, sets: &[Set], hosts: usize) -> Result<Self, Failure> {
        let spec = spec.with_settings(|settings| {
            settings.api.powerdns = true;
            if hosts > 0 {
                (settings.central.quotas.zone_recordsets, settings.central.quotas.zone_records) = (-1, -1);
            }
        });
        let world = World::start(spec).await?;
        let lines = sets.iter().map(|(labels, kind)| format!("{labels}{APEX} {kind} {}\n", data(kind)));
        let lines = lines.chain((0..hosts).map(|n| format!("host{n}.{APEX} A 192.0.2.1\n")));
        let file =
            format!("{APEX} 300 SOA ns. admin.{APEX} 1 3600 600 86400 60\n{}", String::from_iter(lines));
        let import = import(&world, &world.member_of(OWNER), &file).await?;
        let id = import["zone_id"].as_str().ok_or_else(|| import.to_string())?.to_owned();
        let mut zone = Self { world, id, key: String::new(), import };
        zone.api(OWNER).post("/shares", json!({ "target_project_id": GUEST })).await.is(201);
        zone.key = zone.api(OWNER).post("/update_keys", json!({"name": "key"})).await.id();
        Ok(zone)
    }

    /// A member of the project, with paths below the zone.
    fn api(&self, project: &str) -> Scoped<ApiClient> {
        self.world.member_of(project).in_zone(&self.id)
    }

    /// The path of a recordset below its zone.
    async fn path(&self, (labels, kind): Set) -> String {
        let found = self.api(OWNER).read(&format!("/recordsets?name={labels}{APEX}&type={kind}")).await;
        format!("/recordsets/{}", found["recordsets"][0]["id"].as_str().unwrap())
    }

    /// Sends central what mdns sends it for an UPDATE message. Returns true if it is accepted.
    async fn update(&self, edits: &[(Set, bool)]) -> bool {
        let operation = |&((labels, kind), adds): &(Set, bool)| {
            let operation =
                if adds { addition(kind, data(kind)) } else { Operation::DeleteSet(kind.parse().unwrap()) };
            (Name::parse(&format!("{labels}{APEX}")).unwrap(), operation)
        };
        dynamic_update(&self.world, &self.id, &self.key, edits.iter().map(operation).collect()).await
    }
}

#[test]
fn writes_in_one_transaction_see_each_other() {
    run(async {
        let pairs = [
            [("a.", "DNAME"), ("x.y.a.", "A")],
            [("x.b.", "A"), ("b.", "DNAME")],
            [("c.", "DNAME"), ("c.", "NS")],
        ];
        // The first request may run alone, so it is a harmless one.
        let sets: Vec<Set> = [("first.", "A")].into_iter().chain(pairs.into_iter().flatten()).collect();
        for way in ["recordsets", "changesets", "update"] {
            let zone = SharedZone::start(&[]).await?;
            let write = async |set: &Set| match way {
                "recordsets" => zone.api(OWNER).post("/recordsets", body(*set)).await.status < 300,
                "changesets" => {
                    zone.api(OWNER).post("/changesets", changeset(&[(*set, true)])).await.status < 300
                }
                _ => zone.update(&[(*set, true)]).await,
            };
            let accepted = join_all(sets.iter().map(write)).await;
            assert!(accepted[1..].chunks(2).all(|pair| pair[0] != pair[1]), "{way}: {accepted:?}");
        }
        Ok(())
    });
}

#[test]
fn empty_recordsets_conflict_once_they_get_records() {
    run(async {
        let zone = SharedZone::start(&[("old.", "DNAME"), ("www.new.", "A")]).await?;
        for (set, message) in [
            (("www.old.", "A"), "No records may be below the DNAME record at old.example.org."),
            (("old.", "NS"), "DNAME and NS records may share a name only at the zone apex"),
            (
                ("new.", "DNAME"),
                "A DNAME record may have no records below it, but www.new.example.org. has A records",
            ),
        ] {
            let mut empty = body(set);
            let records = json!({"records": std::mem::replace(&mut empty["records"], json!([]))});
            zone.api(OWNER).post("/recordsets", empty).await.succeeds();
            zone.api(OWNER).put(&zone.path(set).await, &records).await.is(400).has("message", message);
        }
        Ok(())
    });
}

#[test]
fn stored_conflicts_have_warnings() {
    run(async {
        let zone =
            SharedZone::start(&[("www.old.", "A"), ("old.", "DNAME"), ("sub.", "NS"), ("sub.", "DNAME")])
                .await?;
        let below =
            "www.old.example.org. A is not served, because it is below the DNAME record at old.example.org.";
        let beside = "sub.example.org. DNAME is not served, because NS records delegate that name";
        let imported = zone.import["warnings"].as_array().unwrap();
        assert_eq!(
            imported[..2],
            [json!({"line": 2, "message": below}), json!({"line": 5, "message": beside})]
        );
        assert_eq!(zone.api(OWNER).read("/nameservers/status").await["warnings"], json!([beside, below]));
        let dname = &zone.path(("old.", "DNAME")).await;
        assert_eq!(zone.api(OWNER).read(dname).await["warnings"], json!([below]));
        Ok(())
    });
}

#[test]
fn guest_cannot_hide_a_child_zone_of_another_project() {
    run(async {
        let zone = SharedZone::start(&[]).await?;
        let [owner, guest] = [OWNER, GUEST].map(|project| zone.world.member_of(project));
        owner.create_zone("kid.a.example.org.").await?;
        // Only the owner can create a zone below its own, so the guest gets its child zone by a transfer.
        transfer(&owner, &guest, &owner.create_zone("kid.b.example.org.").await?.id).await.is(201);
        for (set, status) in [
            (("kid.a.", "NS"), 403),
            (("a.", "NS"), 403),
            (("a.", "DNAME"), 403),
            (("", "DNAME"), 403),
            (("kid.b.", "NS"), 202),
            (("b.", "NS"), 202),
        ] {
            zone.api(GUEST).post("/recordsets", body(set)).await.is(status);
        }
        zone.api(OWNER).post("/recordsets", body(("a.", "NS"))).await.is(202);
        Ok(())
    });
}

#[test]
fn guest_adds_ds_records_only_for_its_own_zones_and_delegations() {
    run(async {
        let zone = SharedZone::start(&[("far.", "NS")]).await?;
        let [owner, guest] = [OWNER, GUEST].map(|project| zone.world.member_of(project));
        owner.create_zone("kid.example.org.").await?;
        transfer(&owner, &guest, &owner.create_zone("given.example.org.").await?.id).await.is(201);
        for (project, set, status) in [
            (GUEST, ("far.", "DS"), 403),
            (GUEST, ("kid.", "DS"), 403),
            (OWNER, ("far.", "DS"), 202),
            (OWNER, ("given.", "NS"), 202),
            (GUEST, ("given.", "DS"), 202),
            (GUEST, ("own.", "NS"), 202),
            (GUEST, ("own.", "DS"), 202),
        ] {
            zone.api(project).post("/recordsets", body(set)).await.is(status);
        }
        Ok(())
    });
}
