//! DNAME conflicts and hidden names: what the writers refuse, and what the owner is warned of.

mod large;
mod model;

use std::time::Duration;

use actix_web::http::Method;
use futures::future::join_all;
use ordain::actors::central::api::Central;
use ordain::actors::central::api::updates::ApplyUpdate;
use ordain::domain::dns::name::Name;
use ordain::domain::dns::ttl::Ttl;
use ordain::domain::dns::zonefile::read_stored;
use ordain::domain::zone::update::{Operation, Update};
use ordain::testing::{ApiClient, Failure, Spec, World, run};
use ordain::transport::Cx;
use serde_json::{Value, json};

const APEX: &str = "example.org.";
const OWNER: &str = "p1";
const GUEST: &str = "p2";

/// The labels below the apex, with their final dot, and the type.
type Set = (&'static str, &'static str);

fn data(kind: &str) -> &'static str {
    if kind == "A" { "192.0.2.1" } else { "target.example.net." }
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
struct Shared {
    world: World,
    id: String,
    key: String,
    /// The finished import.
    import: Value,
}

impl Shared {
    async fn start(sets: &[Set]) -> Result<Self, Failure> {
        Self::with_hosts(sets, 0).await
    }

    /// Like [`Self::start`], with this many further recordsets. With any, there are no quotas.
    async fn with_hosts(sets: &[Set], hosts: usize) -> Result<Self, Failure> {
        let spec = Spec::all_in_one().with_settings(|settings| {
            settings.powerdns.enabled = true;
            if hosts > 0 {
                (settings.central.quotas.zone_recordsets, settings.central.quotas.zone_records) = (-1, -1);
            }
        });
        let world = World::start(spec).await?;
        let (owner, imports) = (world.api().clone().member_of(OWNER), "/v2/zones/tasks/imports");
        let lines = sets.iter().map(|(labels, kind)| format!("{labels}{APEX} {kind} {}\n", data(kind)));
        let lines = lines.chain((0..hosts).map(|n| format!("host{n}.{APEX} A 192.0.2.1\n")));
        let file =
            format!("{APEX} 300 SOA ns. admin.{APEX} 1 3600 600 86400 60\n{}", String::from_iter(lines));
        let (_, mut import) = owner.json(Method::POST, imports, Some(&json!({ "zonefile": file }))).await?;
        let path = format!("{imports}/{}", import["id"].as_str().unwrap());
        let has_ended = async || {
            import = owner.json(Method::GET, &path, None).await?.1;
            Ok(import["status"] != "PENDING")
        };
        world.until("the import", has_ended).await?;
        let id = import["zone_id"].as_str().ok_or_else(|| import.to_string())?.to_owned();
        let mut zone = Self { world, id, key: String::new(), import };
        assert_eq!(zone.post(OWNER, "shares", json!({ "target_project_id": GUEST })).await.0, 201);
        zone.key =
            zone.post(OWNER, "update_keys", json!({"name": "key"})).await.1["id"].as_str().unwrap().into();
        Ok(zone)
    }

    fn member(&self, project: &str) -> ApiClient {
        self.world.api().clone().member_of(project)
    }

    async fn call(&self, project: &str, method: Method, path: &str, body: Option<&Value>) -> (u16, Value) {
        self.member(project).json(method, &format!("/v2/zones/{}/{path}", self.id), body).await.unwrap()
    }

    async fn post(&self, project: &str, path: &str, body: Value) -> (u16, Value) {
        self.call(project, Method::POST, path, Some(&body)).await
    }

    async fn get(&self, path: &str) -> Value {
        self.call(OWNER, Method::GET, path, None).await.1
    }

    /// The path of a recordset below its zone.
    async fn path(&self, (labels, kind): Set) -> String {
        let found = self.get(&format!("recordsets?name={labels}{APEX}&type={kind}")).await;
        format!("recordsets/{}", found["recordsets"][0]["id"].as_str().unwrap())
    }

    /// Sends central what mdns sends it for an UPDATE message. Returns true if it is accepted.
    async fn update(&self, edits: &[(Set, bool)]) -> bool {
        let operation = |&((labels, kind), adds): &(Set, bool)| {
            let record = read_stored(kind.parse().unwrap(), data(kind)).unwrap();
            let operation = match adds {
                true => Operation::Add(Ttl::from_wire(60), record),
                false => Operation::DeleteSet(record.record_type()),
            };
            (Name::parse(&format!("{labels}{APEX}")).unwrap(), operation)
        };
        let update = Update { prerequisites: Vec::new(), operations: edits.iter().map(operation).collect() };
        let message =
            ApplyUpdate { zone_id: self.id.parse().unwrap(), key: self.key.parse().unwrap(), update };
        let cx = Cx::system(Duration::from_secs(60));
        self.world.service::<Central>().call(&cx, message).await.unwrap().is_none()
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
            let zone = Shared::start(&[]).await?;
            let write = async |set: &Set| match way {
                "recordsets" => zone.post(OWNER, way, body(*set)).await.0 < 300,
                "changesets" => zone.post(OWNER, way, changeset(&[(*set, true)])).await.0 < 300,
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
        let zone = Shared::start(&[("old.", "DNAME"), ("www.new.", "A")]).await?;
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
            assert!(zone.post(OWNER, "recordsets", empty).await.0 < 300);
            let (status, error) = zone.call(OWNER, Method::PUT, &zone.path(set).await, Some(&records)).await;
            assert_eq!((status, &error["message"]), (400, &json!(message)));
        }
        Ok(())
    });
}

#[test]
fn stored_conflicts_have_warnings() {
    run(async {
        let zone =
            Shared::start(&[("www.old.", "A"), ("old.", "DNAME"), ("sub.", "NS"), ("sub.", "DNAME")]).await?;
        let below =
            "www.old.example.org. A is not served, because it is below the DNAME record at old.example.org.";
        let beside = "sub.example.org. DNAME is not served, because NS records delegate that name";
        let imported = zone.import["warnings"].as_array().unwrap();
        assert_eq!(
            imported[..2],
            [json!({"line": 2, "message": below}), json!({"line": 5, "message": beside})]
        );
        assert_eq!(zone.get("nameservers/status").await["warnings"], json!([beside, below]));
        assert_eq!(zone.get(&zone.path(("old.", "DNAME")).await).await["warnings"], json!([below]));
        Ok(())
    });
}

#[test]
fn guest_cannot_hide_a_child_zone_of_another_project() {
    run(async {
        let zone = Shared::start(&[]).await?;
        zone.member(OWNER).create_zone("kid.a.example.org.").await?;
        for (set, status) in [
            (("kid.a.", "NS"), 403),
            (("a.", "NS"), 403),
            (("a.", "DNAME"), 403),
            (("", "DNAME"), 403),
            (("b.", "NS"), 202),
        ] {
            assert_eq!(zone.post(GUEST, "recordsets", body(set)).await.0, status, "{set:?}");
        }
        assert_eq!(zone.post(OWNER, "recordsets", body(("a.", "NS"))).await.0, 202);
        Ok(())
    });
}
