//! Recordsets keep their identity and their owner, and those that Ordain adds yield to the zone's owner.

mod pushes;

use std::time::Duration;

use ordain::testing::{ApiClient, Failure, RecordType, Spec, World, run};
use ordain_domain::dns::name::Name;
use ordain_domain::zone::update::Operation;
use serde_json::{Value, json};

use crate::support::changes::{delete, upsert};
use crate::support::client::{Client as _, Scope as _, Scoped};
use crate::support::zones::{self, addition, apply_pools, dynamic_update, settled};

const WWW: &str = "www.example.org.";
const NS1: &str = "ns1.example.org.";
const CHILD: &str = "child.example.org.";
const POWERDNS: &str = "/api/v1/servers/localhost/zones/example.org.";

/// The zone example.org. of the project `shop`, which has the address of its name server.
struct Site {
    world: World,
    zone: String,
}

impl Site {
    async fn start() -> Result<Self, Failure> {
        let spec = Spec::all_in_one().nameservers(1).with_aliases();
        let world = World::start(spec.with_settings(|settings| settings.api.powerdns = true)).await?;
        let attributes = json!({"ns_addresses_1": format!("{NS1} 192.0.2.53")});
        let pool = json!([{"name": "default", "ns_records": [{"hostname": NS1}], "attributes": attributes}]);
        apply_pools(&world, &pool.to_string()).await?;
        let zone = zones::create(&world, &world.member_of("shop"), "example.org.").await?;
        Ok(Self { world, zone })
    }

    fn member(&self, project: &str) -> Scoped<ApiClient> {
        self.world.member_of(project).in_zone(&self.zone)
    }

    fn admin(&self) -> Scoped<ApiClient> {
        self.world.api().clone().with("X-Auth-All-Projects", "true").in_zone(&self.zone)
    }

    async fn share_with_guest(&self) -> String {
        self.member("shop").post("/shares", json!({"target_project_id": "guest"})).await.is(201).id()
    }

    /// Null if there is no such recordset.
    async fn set(&self, name: &str, kind: &str) -> Value {
        let found = self.member("shop").read(&format!("/recordsets?name={name}&type={kind}")).await;
        found["recordsets"][0].clone()
    }

    /// What a tool compares.
    async fn state(&self, name: &str, kind: &str) -> Value {
        let set = self.set(name, kind).await;
        Value::from_iter(
            ["id", "project_id", "description", "ttl", "records"].map(|field| set[field].clone()),
        )
    }

    async fn served(&self, name: &str, kind: RecordType) -> Result<Vec<String>, Failure> {
        settled(&self.world, &self.zone).await?;
        self.world.nameserver(1).resolve(name, kind)
    }
}

async fn change(api: &Scoped<ApiClient>, item: Value) {
    api.post("/changesets", json!({"changes": [item]})).await.is(202);
}

async fn edit(api: &Scoped<ApiClient>, edit: Value) {
    let plan = api.post("/plans", edit).await.has("total_errors", 0);
    api.post("/changesets", &plan["changeset"]).await.is(202);
}

async fn undo(api: &Scoped<ApiClient>) {
    edit(api, json!({"undo": {}})).await;
}

fn described(name: &str) -> Value {
    json!({"name": name, "type": "A", "ttl": 77, "records": ["192.0.2.1"], "description": "the shop"})
}

fn rrset(name: &str, kind: &str, contents: &[&str]) -> Value {
    let records = Value::from_iter(contents.iter().map(|content| json!({"content": content})));
    json!({"name": name, "type": kind, "changetype": "REPLACE", "ttl": 60, "records": records})
}

#[test]
fn what_an_admin_writes_belongs_to_the_zones_project() {
    run(async {
        let site = Site::start().await?;
        site.admin().post("/recordsets", described(WWW)).await.has("project_id", "shop");
        for address in ["192.0.2.2", "192.0.2.3"] {
            edit(&site.admin(), json!({"merge": {"snippet": format!("mail A {address}")}})).await;
        }
        let found = site.world.member_of("shop").get("/v2/recordsets?type=A&sort_key=name").await;
        assert_eq!(found.column("recordsets", "name"), ["mail.example.org.", NS1, WWW]);
        Ok(())
    });
}

#[test]
fn list_says_on_request_what_the_caller_may_do_with_each_recordset() {
    const GUESTS: &str = "guest.example.org.";
    run(async {
        let site = Site::start().await?;
        site.share_with_guest().await;
        let owner = site.member("shop");
        let guest = site.member("guest");
        let admin = site.admin();
        owner.post("/recordsets", described(WWW)).await.is(202);
        guest.post("/recordsets", described(GUESTS)).await.is(202);
        for (caller, name, kind, holder, update, delete) in [
            (&owner, WWW, "A", "project", true, true),
            (&owner, GUESTS, "A", "other_project", true, true),
            (&admin, GUESTS, "A", "other_project", true, true),
            (&guest, GUESTS, "A", "project", true, true),
            (&guest, WWW, "A", "other_project", false, false),
            (&owner, NS1, "A", "service", true, false),
            (&guest, NS1, "A", "service", false, false),
            (&owner, "example.org.", "NS", "service", false, false),
        ] {
            let found = caller.read(&format!("/recordsets?name={name}&type={kind}&include=access")).await;
            let expected = json!({"holder": holder, "update": update, "delete": delete});
            assert_eq!(found["recordsets"][0]["access"], expected, "{name} {kind}");
        }
        assert_eq!(site.set(WWW, "A").await.get("access"), None);
        owner.get("/recordsets?include=health").await.refused(400, "bad_request");
        site.world.member_of("shop").get("/v2/recordsets?include=access").await.refused(400, "bad_request");
        Ok(())
    });
}

#[test]
fn undo_and_rollback_bring_back_the_same_recordset() {
    // The pool puts its own address in the place of a deleted one of its name server.
    for (owner, name) in [("shop", WWW), ("guest", WWW), ("shop", NS1)] {
        run(async {
            let site = Site::start().await?;
            site.share_with_guest().await;
            site.member(owner).post("/recordsets", described(name)).await.is(202);
            let state = site.state(name, "A").await;
            let serial = settled(&site.world, &site.zone).await?;
            let first_version = site.set(name, "A").await["version"].take();
            for harm in [delete(name, "A"), upsert(name, "A", &["192.0.2.9"])] {
                for restorer in [site.member("shop"), site.admin()] {
                    change(&site.member("shop"), harm.clone()).await;
                    undo(&restorer).await;
                    assert_eq!(site.state(name, "A").await, state, "undo of {harm} of {owner}");
                    change(&site.member("shop"), harm.clone()).await;
                    restorer.post("/tasks/rollback", json!({"serial": serial})).await.is(202);
                    assert_eq!(site.state(name, "A").await, state, "rollback of {harm} of {owner}");
                }
            }
            assert_eq!(site.served(name, RecordType::A).await?, ["192.0.2.1"]);
            let stale = json!({"op": "delete", "id": state[0], "if_match": first_version});
            site.member(owner).post("/changesets", json!({"changes": [stale]})).await.is(412);
            change(&site.member(owner), json!({"op": "delete", "id": state[0]})).await;
            Ok(())
        });
    }
}

#[test]
fn recordset_returns_only_as_it_was_and_to_a_project_with_access() {
    run(async {
        let site = Site::start().await?;
        let (owner, guest) = (site.member("shop"), site.member("guest"));
        let share = site.share_with_guest().await;
        let id = owner.post("/recordsets", described(WWW)).await.id();
        change(&owner, delete(WWW, "A")).await;
        let mut forged = guest.post("/plans", json!({"undo": {}})).await["changeset"].clone();
        forged["changes"][0]["records"] = json!(["198.51.100.1"]);
        guest.post("/changesets", forged).await.is(202);
        let guests = site.set(WWW, "A").await;
        assert!(guests["id"] != id && guests["project_id"] == "guest", "{guests}");

        change(&owner, delete(WWW, "A")).await;
        owner.delete(&format!("/shares/{share}")).await.succeeds();
        undo(&owner).await;
        let restored = site.set(WWW, "A").await;
        assert!(restored["id"] == guests["id"] && restored["project_id"] == "shop", "{restored}");
        Ok(())
    });
}

#[test]
fn owner_replaces_an_added_address_by_every_way_in_and_can_undo_that() {
    for way in ["post", "put", "change set", "file", "merge", "update", "powerdns"] {
        run(async {
            let site = Site::start().await?;
            let (api, owner) = (site.world.member_of("shop"), site.member("shop"));
            let serial = settled(&site.world, &site.zone).await?;
            let added = format!("/recordsets/{}", site.set(NS1, "A").await["id"].as_str().unwrap());
            let key = owner.post("/update_keys", json!({"name": "key"})).await.id();
            let records = ["192.0.2.1"];
            let take_over = async || match way {
                "post" => drop(
                    owner.post("/recordsets", json!({"name": NS1, "type": "A", "records": records})).await,
                ),
                "put" => drop(owner.put(&added, json!({"records": records})).await),
                "file" => {
                    let file = "$ORIGIN example.org.\n$TTL 60\n@ SOA ns1 admin 7 3600 600 86400 60\nns1 A 192.0.2.1\n";
                    let plan = api.post("/v2/zones/tasks/plan", json!({"zonefile": file})).await;
                    let plan = plan.mentions("replaces the recordset that the service has added");
                    owner.post("/changesets", &plan["changeset"]).await;
                }
                "merge" => edit(&owner, json!({"merge": {"snippet": "ns1 A 192.0.2.1"}})).await,
                "update" => {
                    let operations = [Operation::DeleteName, addition("A", records[0])];
                    let operations = Vec::from(operations.map(|one| (Name::parse(NS1).unwrap(), one)));
                    dynamic_update(&site.world, &site.zone, &key, operations).await;
                }
                "powerdns" => drop(api.patch(POWERDNS, json!({"rrsets": [rrset(NS1, "A", &records)]})).await),
                _ => change(&owner, upsert(NS1, "A", &records)).await,
            };
            take_over().await;
            assert_eq!(site.served(NS1, RecordType::A).await?, records, "{way}");
            owner.get(&added).await.has("description", Value::Null);
            undo(&owner).await;
            assert_eq!(site.served(NS1, RecordType::A).await?, ["192.0.2.53"], "{way}");
            change(&owner, upsert(NS1, "A", &records)).await;
            owner.post("/tasks/rollback", json!({"serial": serial})).await.is(202);
            assert_eq!(site.served(NS1, RecordType::A).await?, ["192.0.2.53"], "{way}");
            Ok(())
        });
    }
}

#[test]
fn replaced_delegation_can_be_taken_back() {
    for (is_rollback, is_transferred) in [(false, false), (true, false), (false, true), (true, true)] {
        run(async {
            let site = Site::start().await?;
            let (api, owner) = (site.world.member_of("shop"), site.member("shop"));
            owner.put("/dnssec", json!({"enabled": true})).await.succeeds();
            let child = zones::create(&site.world, &api, CHILD).await?;
            let is_delegated = async || Ok(site.set(CHILD, "NS").await["records"] == json!([NS1]));
            site.world.until("the delegation", is_delegated).await?;
            if is_transferred {
                zones::transfer(&api, &site.world.member_of("other"), &child).await.succeeds();
            }
            let serial = settled(&site.world, &site.zone).await?;
            change(&owner, upsert(CHILD, "NS", &["ns.mistyped.example."])).await;
            settled(&site.world, &site.zone).await?;
            if is_rollback {
                owner.post("/tasks/rollback", json!({"serial": serial})).await.is(202);
            } else {
                undo(&owner).await;
            }
            site.world.until("the delegation to return", is_delegated).await
        });
    }
}

#[test]
fn managed_delegation_returns_in_the_version_that_deletes_the_owners() {
    let ways = ["call", "change set", "update", "powerdns"];
    for (way, child_project) in ways.into_iter().flat_map(|way| [(way, "shop"), (way, "other")]) {
        run(async {
            let site = Site::start().await?;
            let api = site.world.member_of("shop");
            let owner = site.member("shop");
            owner.put("/dnssec", json!({"enabled": true})).await.succeeds();
            let child = zones::create(&site.world, &api, CHILD).await?;
            let is_delegated = async || Ok(site.set(CHILD, "NS").await["records"] == json!([NS1]));
            site.world.until("the delegation", is_delegated).await?;
            if child_project != "shop" {
                zones::transfer(&api, &site.world.member_of(child_project), &child).await.succeeds();
            }
            let key = owner.post("/update_keys", json!({"name": "key"})).await.id();
            change(&owner, upsert(CHILD, "NS", &["ns.elsewhere.example."])).await;
            settled(&site.world, &site.zone).await?;
            let own = format!("/recordsets/{}", site.set(CHILD, "NS").await["id"].as_str().unwrap());
            match way {
                "call" => drop(owner.delete(&own).await.is(202)),
                "change set" => change(&owner, delete(CHILD, "NS")).await,
                "update" => {
                    let operations = vec![(Name::parse(CHILD)?, Operation::DeleteSet("NS".parse()?))];
                    assert!(dynamic_update(&site.world, &site.zone, &key, operations).await);
                }
                _ => drop(api.patch(POWERDNS, json!({"rrsets": [rrset(CHILD, "NS", &[])]})).await.is(204)),
            }
            settled(&site.world, &site.zone).await?;
            assert_eq!(site.set(CHILD, "NS").await["records"], json!([NS1]), "{way}, {child_project}");
            // The first delegation, its replacement and the deletion. A later return would be a fourth change.
            let history = owner.read(&format!("/changes?name={CHILD}&type=NS")).await;
            assert_eq!(history["changes"].as_array().unwrap().len(), 3, "{way}: {history}");
            Ok(())
        });
    }
}

#[test]
fn refusals_name_the_recordset_its_holder_and_the_remedy() {
    run(async {
        let site = Site::start().await?;
        let (owner, guest) = (site.member("shop"), site.member("guest"));
        site.share_with_guest().await;
        let www = owner.post("/recordsets", described(WWW)).await.id();
        let ns1 = site.set(NS1, "A").await["id"].as_str().unwrap().to_owned();
        let owners = format!("{WWW} A (id {www}) belongs to the project shop; ");
        let pools = format!("{NS1} A (id {ns1}) is the pool's address of a name server; ");
        let mut creation = described(WWW);
        owner.post("/recordsets", &creation).await.is(409).mentions(&owners).mentions("import it");
        creation["op"] = json!("create");
        owner.post("/changesets", json!({"changes": [creation]})).await.is(409).mentions(&owners);
        guest.post("/recordsets", described(WWW)).await.is(409).mentions("ask that project");
        for kind in ["CNAME", "ALIAS"] {
            let rival = json!({"name": WWW, "type": kind, "records": ["app.example.net."]});
            owner.post("/recordsets", &rival).await.is(400).mentions(&owners).mentions("delete it first");
            guest.post("/recordsets", &rival).await.is(400).mentions(&owners).mentions("ask that project");
        }
        let rrsets = [rrset(NS1, "A", &[]), rrset(NS1, "CNAME", &["app.example.net."])];
        site.world
            .member_of("shop")
            .patch(POWERDNS, json!({"rrsets": rrsets}))
            .await
            .is(422)
            .mentions(&pools);
        guest.delete(&format!("/recordsets/{www}")).await.is(403).mentions(&owners);
        guest.post("/recordsets", described(NS1)).await.is(409).mentions(&pools);
        owner.delete(&format!("/recordsets/{ns1}")).await.is(400).mentions(&pools);
        Ok(())
    });
}

#[test]
fn only_the_owner_adds_an_address_for_a_name_server_of_the_pool() {
    run(async {
        let site = Site::start().await?;
        site.share_with_guest().await;
        let guest = site.member("guest");
        let address = json!({"name": NS1, "type": "AAAA", "records": ["2001:db8::20"]});
        guest.post("/recordsets", &address).await.is(400).mentions("name server of the pool");
        let changes = json!({"changes": [upsert(NS1, "AAAA", &["2001:db8::20"])]});
        guest.post("/changesets", changes).await.is(400).mentions("name server of the pool");
        site.member("shop").post("/recordsets", &address).await.is(202);
        Ok(())
    });
}

#[test]
fn plan_of_an_undo_notes_that_a_managed_recordset_returns() {
    run(async {
        let site = Site::start().await?;
        let owner = site.member("shop");
        for (name, notes) in [(WWW, 0), (NS1, 1)] {
            change(&owner, upsert(name, "A", &["192.0.2.1"])).await;
            owner.post("/plans", json!({"undo": {}})).await.has("total_notes", notes);
        }
        Ok(())
    });
}

#[test]
fn refusal_names_the_cname_or_the_alias_that_is_in_the_way() {
    run(async {
        let site = Site::start().await?;
        let owner = site.member("shop");
        site.world.resolver().set("app.example.net.", 60, &["192.0.2.80"]).unwrap();
        for (name, kind) in [(WWW, "CNAME"), ("shop.example.org.", "ALIAS")] {
            let stored = json!({"name": name, "type": kind, "records": ["app.example.net."]});
            let id = owner.post("/recordsets", stored).await.is(202).id();
            let named = format!("{name} {kind} (id {id}) belongs to the project shop; ");
            for (rival, data) in [("AAAA", "2001:db8::1"), ("CNAME", "other.example.net.")] {
                let mut creation = json!({"name": name, "type": rival, "records": [data]});
                owner.post("/recordsets", &creation).await.is(400).mentions(&named);
                creation["op"] = json!("create");
                owner.post("/changesets", json!({"changes": [creation]})).await.is(400).mentions(&named);
            }
        }
        Ok(())
    });
}

#[test]
fn undo_of_an_edit_takes_only_its_own_changes() {
    const EDIT: &str = "0123456789ab000";
    run(async {
        let site = Site::start().await?;
        let (api, owner, guest) = (site.world.member_of("shop"), site.member("shop"), site.member("guest"));
        site.share_with_guest().await;
        let other = zones::create(&site.world, &api, "example.net.").await?;
        let add = async |api: &Scoped<ApiClient>, id: &str, name: &str| {
            let changes = json!({"changes": [upsert(name, "TXT", &["text"])]});
            api.post(&format!("/changesets?edit_id={id}"), changes).await.is(202);
        };
        add(&owner, EDIT, WWW).await;
        // Only the time orders the changes of different zones, and this clock is paused.
        site.world.advance(Duration::from_secs(1)).await;
        add(&guest, EDIT, "same.example.org.").await;
        add(&guest, "0123456789ab001", "next.example.org.").await;
        api.in_zone(&other).post("/shares", json!({"target_project_id": "guest"})).await.is(201);
        add(&site.world.member_of("guest").in_zone(&other), EDIT, "www.example.net.").await;

        let listed = api.get(&format!("/v2/changes?edit_id={EDIT}")).await;
        assert_eq!(listed.column("changes", "zone_name"), ["example.org."]);
        edit(&owner, json!({"undo": {"edit_id": EDIT}})).await;
        let left = owner.get("/recordsets?type=TXT&sort_key=name").await;
        assert_eq!(left.column("recordsets", "name"), ["next.example.org.", "same.example.org."]);
        Ok(())
    });
}

#[test]
fn undeleted_zone_has_its_update_keys_unless_they_were_deleted_meanwhile() {
    run(async {
        let site = Site::start().await?;
        let api = site.world.member_of("shop");
        let key = site.member("shop").post("/update_keys", json!({"name": "certbot"})).await.id();
        let update = async || {
            let operations = vec![(Name::parse(WWW).unwrap(), addition("TXT", "challenge"))];
            dynamic_update(&site.world, &site.zone, &key, operations).await
        };
        zones::remove(&site.world, &api, &site.zone).await?;
        assert!(!update().await);
        assert_eq!(api.read("/v2/update_keys").await["update_keys"], json!([]));
        zones::try_undelete(&api, &site.zone).await.is(202);
        assert!(update().await);

        zones::remove(&site.world, &api, &site.zone).await?;
        let kept = "/v2/update_keys?deleted_zones=true";
        let path = format!("/update_keys/{key}");
        assert_eq!(api.get(kept).await.column("update_keys", "name"), ["certbot"]);
        assert_eq!(site.world.member_of("other").read(kept).await["update_keys"], json!([]));
        site.member("other").delete(&path).await.refused(404, "zone_not_found");
        site.member("shop").delete(&path).await.is(204);
        site.member("shop").delete(&path).await.refused(404, "zone_not_found");
        zones::try_undelete(&api, &site.zone).await.is(202);
        assert!(!update().await);
        Ok(())
    });
}
