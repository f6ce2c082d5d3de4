//! Every way to write a recordset gives the same verdict, and leaves the same zone.

use std::collections::BTreeSet;

use ordain::testing::{Spec, World, run};
use ordain_domain::dns::name::Name;
use ordain_domain::zone::update::Operation;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::{Value, json};

use crate::support::changes::{delete, upsert};
use crate::support::client::{Client as _, Scope as _};
use crate::support::powerdns::{self, ZONES};
use crate::support::zones::{addition, dynamic_update};

const LABELS: [&str; 8] = ["", "a.", "b.a.", "c.", "*.c.", "kid.", "ns.kid.", "x.kid."];
const DS: &str = "12345 13 2 0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef";
/// `@` stands for the zone.
const RECORDS: [(&str, &str); 9] = [
    ("A", "192.0.2.1"),
    ("A", "192.0.2.2"),
    ("TXT", "\"text\""),
    ("CNAME", "host.example.net."),
    ("NS", "ns.kid.@"),
    ("DNAME", "example.net."),
    ("DS", DS),
    ("ALIAS", "host.example.net."),
    ("MX", "10 host.example.net."),
];

#[derive(Debug, Clone, Copy, PartialEq)]
enum Path {
    Call,
    Changeset,
    PowerDns,
    Update,
}

/// The zone that one path writes to. It has a hosted child zone.
struct Written<'w> {
    world: &'w World,
    path: Path,
    name: String,
    id: String,
    key: String,
}

impl<'w> Written<'w> {
    async fn new(world: &'w World, path: Path) -> Self {
        let name = format!("{path:?}.example.").to_lowercase();
        let id = world.api().create_zone(&name).await.unwrap().id;
        world.api().create_zone(&format!("kid.{name}")).await.unwrap();
        let key = world.api().in_zone(&id).post("/update_keys", json!({"name": name})).await.id();
        Self { world, path, name, id, key }
    }

    async fn recordsets(&self) -> Vec<Value> {
        let list = self.world.api().in_zone(&self.id).read("/recordsets?limit=max").await;
        list["recordsets"].as_array().unwrap().clone()
    }

    async fn content(&self) -> BTreeSet<String> {
        let line = |set: &Value| {
            format!("{} {} {}", set["name"], set["type"], set["records"]).replace(&self.name, "@")
        };
        self.recordsets().await.iter().filter(|set| set["type"] != "SOA").map(line).collect()
    }

    /// Sets the one record of a recordset, or deletes it. Returns whether that was accepted.
    async fn write(&self, path: Path, label: &str, kind: &str, record: Option<&str>) -> bool {
        let (api, name) = (self.world.api().in_zone(&self.id), format!("{label}{}", self.name));
        let record = record.map(|text| text.replace('@', &self.name));
        let sets = self.recordsets().await;
        let stored = sets.iter().find(|set| set["name"] == name && set["type"] == kind);
        let at = stored.map(|set| format!("/recordsets/{}", set["id"].as_str().unwrap()));
        let reply = match (path, record.as_deref(), at) {
            (Path::Call, Some(text), None) => {
                api.post("/recordsets", json!({"name": name, "type": kind, "records": [text]})).await
            }
            (Path::Call, Some(text), Some(at)) => api.put(&at, json!({"records": [text]})).await,
            (Path::Call, None, at) => api.delete(&at.unwrap()).await,
            (Path::Changeset, record, _) => {
                let item = record.map_or_else(|| delete(&name, kind), |text| upsert(&name, kind, &[text]));
                api.post("/changesets", json!({"changes": [item]})).await
            }
            (Path::PowerDns, record, _) => {
                let set = record.map_or_else(
                    || powerdns::delete(&name, kind),
                    |text| powerdns::replace(&name, kind, &[text]),
                );
                self.world.api().patch(&format!("{ZONES}/{}", self.name), json!({"rrsets": [set]})).await
            }
            (Path::Update, record, _) => {
                let operations = [Operation::DeleteSet(kind.parse().unwrap())]
                    .into_iter()
                    .chain(record.map(|text| addition(kind, text)));
                let operations = operations.map(|one| (Name::parse(&name).unwrap(), one)).collect();
                return dynamic_update(self.world, &self.id, &self.key, operations).await;
            }
        };
        assert!(reply.status < 500, "{reply:?}");
        reply.status < 300
    }
}

fn same_writes_get_the_same_verdicts(seed: u64) {
    run(async {
        let settings = "api.powerdns = true\ncentral.quotas.zone_recordsets = 9";
        let world = World::start(Spec::all_in_one().with_toml(settings)?.with_aliases()).await?;
        let (mut rng, mut zones, mut accepted) = (StdRng::seed_from_u64(seed), Vec::new(), 0);
        for path in [Path::Call, Path::Changeset, Path::PowerDns, Path::Update] {
            zones.push(Written::new(&world, path).await);
        }
        const STEPS: usize = 80;
        for _ in 0..STEPS {
            let (label, (kind, text)) =
                (*LABELS.choose(&mut rng).unwrap(), *RECORDS.choose(&mut rng).unwrap());
            let before = zones[0].content().await;
            let has =
                |kind: &str| before.iter().any(|line| line.starts_with(&format!("\"{label}@\" \"{kind}\"")));
            let record = (!has(kind) || rng.random_bool(0.3)).then_some(text);
            let step = format!("seed {seed}: {label}@ {kind} {record:?} in {before:#?}");
            let verdict = zones[0].write(Path::Call, label, kind, record).await;
            accepted += usize::from(verdict);
            for zone in &zones[1..] {
                // The differences that docs/reference/record-types.md lists.
                let is_update = zone.path == Path::Update;
                let switches = kind == "ALIAS" && has("A") || kind == "A" && has("ALIAS");
                let differs = is_update && (kind == "ALIAS" || has("ALIAS"))
                    || zone.path == Path::PowerDns && switches
                    || zone.path != Path::Changeset && kind == "DS" && label == "kid.";
                let path = if differs { Path::Call } else { zone.path };
                let is_apex_ns = label.is_empty() && kind == "NS";
                let may_be_ignored = is_update && (kind == "CNAME" || has("CNAME") || is_apex_ns);
                let own = zone.write(path, label, kind, record).await;
                assert!(own == verdict || own && may_be_ignored, "{path:?} says {own}: {step}");
                assert_eq!(zone.content().await, zones[0].content().await, "{path:?}: {step}");
            }
        }
        assert!((STEPS / 5..STEPS * 4 / 5).contains(&accepted), "{accepted}");
        Ok(())
    });
}

#[test]
fn all_paths_agree() {
    (0..2).for_each(same_writes_get_the_same_verdicts);
}

#[test]
fn deletion_is_refused_for_soa_then_by_policy_then_as_managed() {
    run(async {
        let world = World::start(Spec::all_in_one()).await?;
        let zone = world.member_of("p1").create_zone("example.org.").await?.id;
        for (roles, kind, cause) in [
            ("reader", "SOA", "Deleting a SOA recordset is not allowed"),
            ("reader", "NS", "forbidden"),
            ("member,reader", "NS", "Managed records may not be changed"),
        ] {
            let api = world.api().clone().caller("p1", roles).in_zone(&zone);
            let id = api.read(&format!("/recordsets?type={kind}")).await["recordsets"][0]["id"].take();
            api.delete(&format!("/recordsets/{}", id.as_str().unwrap())).await.mentions(cause);
        }
        Ok(())
    });
}

#[test]
fn change_sets_keep_the_errors_of_earlier_releases() {
    run(async {
        let settings = "central.quotas.zone_recordsets = 3\ncentral.quotas.zone_records = 1";
        let world = World::start(Spec::all_in_one().with_toml(settings)?).await?;
        let api = world.api().in_zone(&world.api().create_zone("example.org.").await?.id);
        let create = async |name: &str, kind: &str, record: &str| {
            let item = json!({"op": "create", "name": name, "type": kind, "records": [record]});
            api.post("/changesets", json!({"changes": [item]})).await
        };
        create("a.example.org.", "A", "192.0.2.1").await.is(202);
        create("b.example.org.", "A", "192.0.2.1").await.mentions("zone_records, zone_recordsets");

        let id = api.read("/recordsets?type=NS").await["recordsets"][0]["id"].take();
        let admin = api.with_headers(&[("X-Designate-Edit-Managed-Records", "true")]);
        admin.delete(&format!("/recordsets/{}", id.as_str().unwrap())).await.is(202);
        // With this recordset, the zone is at its quota again.
        api.post("/recordsets", json!({"name": "b.example.org.", "type": "A", "records": []}))
            .await
            .succeeds();
        create("example.org.", "NS", "ns.example.net.").await.is(409);
        Ok(())
    });
}
