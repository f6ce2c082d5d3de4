//! A zone that contains its pool's name servers gets their addresses, or a warning.

use ordain::testing::{Failure, RecordType, Spec, Status, World, run};
use ordain_config::files::pool_file;
use ordain_domain::dns::name::Name;
use ordain_domain::ids::PoolId;
use ordain_domain::zone::update::Operation;
use serde_json::{Value, json};

use crate::alarms::problems;
use crate::support::changes::delete;
use crate::support::client::{Client as _, Scope as _};
use crate::support::zones::{addition, apply_pools, dynamic_update, export, transfer};

const NS1: &str = "ns1.example.org.";
const HEAD: &str = "$ORIGIN example.org.\n$TTL 300\n@ SOA ns1 admin 7 3600 600 86400 300\n";

/// Each server is a name, followed by its addresses if the pool lists some.
async fn set_pool(world: &World, servers: &[&str]) -> Result<(), Failure> {
    let names = servers.iter().map(|server| json!({"hostname": server.split(' ').next()}));
    let listed = servers.iter().filter(|server| server.contains(' ')).zip(1..);
    let attributes =
        Value::from_iter(listed.map(|(server, n): (_, u8)| (format!("ns_addresses_{n}"), *server)));
    let file = json!([{"name": "default", "ns_records": Value::from_iter(names), "attributes": attributes}]);
    apply_pools(world, &file.to_string()).await
}

async fn start(servers: &[&str]) -> Result<World, Failure> {
    let world = World::start(Spec::all_in_one().nameservers(1)).await?;
    set_pool(&world, servers).await?;
    Ok(world)
}

/// The addresses that the pool's server has for a name, once the zone is ACTIVE.
async fn served(world: &World, zone: &str, name: &str) -> Result<Vec<String>, Failure> {
    world.zone_reaches(zone, Status::Active).await?;
    let server = world.nameserver(1);
    Ok([server.resolve(name, RecordType::A)?, server.resolve(name, RecordType::AAAA)?].concat())
}

async fn warnings(world: &World, zone: &str) -> String {
    let status = world.api().in_zone(zone).read("/nameservers/status").await;
    status.get("warnings").map(Value::to_string).unwrap_or_default()
}

#[test]
fn addresses_follow_the_pool_and_are_handed_over_when_the_name_leaves() {
    run(async {
        let world = start(&["ns1.example.org. 192.0.2.1 2001:db8::1"]).await?;
        let (api, ns2) = (world.api(), "ns2.example.org. 192.0.2.2");
        let (zone, other) =
            tokio::try_join!(api.create_zone("example.org."), api.create_zone("example.net."))?;
        let zone = &zone.id;
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.1", "2001:db8::1"]);
        assert_eq!((warnings(&world, zone).await.as_str(), api.recordsets(&other.id).await?.len()), ("", 2));
        let set = api.lookup_recordset(zone, NS1, "A").await?.unwrap();
        assert!(api.delete_recordset(zone, &set.id).await.is_err(), "it is managed");

        let body = json!({"enabled": true});
        api.put(&format!("/v2/zones/{zone}/dnssec"), &body).await.succeeds();
        world.zone_reaches(zone, Status::Active).await?;
        let serial = api.zone(zone).await?.serial;
        set_pool(&world, &["ns1.example.org. 192.0.2.1"]).await?;
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.1"]);
        set_pool(&world, &["ns1.example.org. 192.0.2.11", ns2]).await?;
        assert_eq!(served(&world, zone, "ns2.example.org.").await?, ["192.0.2.2"]);
        assert!(!world.nameserver(1).resolve("ns2.example.org.", RecordType::RRSIG)?.is_empty());
        let rollback = json!({"serial": serial});
        api.post(&format!("/v2/zones/{zone}/tasks/rollback"), &rollback).await.succeeds();
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.11"]);

        set_pool(&world, &[ns2]).await?;
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.11"]);
        api.delete_recordset(zone, &set.id).await?;
        assert_eq!(served(&world, zone, NS1).await?, [""; 0]);

        api.delete_zone(zone).await?;
        world.zone_reaches(zone, Status::Deleted).await?;
        set_pool(&world, &["ns2.example.org. 192.0.2.22"]).await?;
        api.post_empty(&format!("/v2/zones/{zone}/tasks/undelete")).await.succeeds();
        assert_eq!(served(&world, zone, "ns2.example.org.").await?, ["192.0.2.22"]);
        Ok(())
    });
}

#[test]
fn name_that_returns_gets_its_new_addresses() {
    run(async {
        let ns2 = "ns2.example.org. 192.0.2.2";
        let world = start(&["ns1.example.org. 192.0.2.1", ns2]).await?;
        let zone = &world.api().create_zone("example.org.").await?.id;
        set_pool(&world, &[ns2]).await?;
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.1"]);
        set_pool(&world, &["ns1.example.org. 192.0.2.11", ns2]).await?;
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.11"]);

        set_pool(&world, &[ns2]).await?;
        let set = world.api().lookup_recordset(zone, NS1, "A").await?.unwrap();
        let path = format!("/v2/zones/{zone}/recordsets/{}", set.id);
        world.api().put(&path, json!({"records": ["192.0.2.99"]})).await.succeeds();
        set_pool(&world, &["ns1.example.org. 192.0.2.11", ns2]).await?;
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.99"], "the owner's edit stays");
        Ok(())
    });
}

#[test]
fn import_keeps_the_files_own_records_and_warns_of_wrong_ones() {
    run(async {
        let servers = [
            "ns1.example.org. 192.0.2.1",
            "old.example.org. 192.0.2.2",
            "alias.example.org. 192.0.2.3",
            "ns.away.example.org. 192.0.2.4",
            "same.example.org. 192.0.2.5",
            "unknown.example.org.",
        ];
        let world = start(&servers).await?;
        let records = "old A 198.51.100.2\nalias CNAME ns1\naway NS ns.example.net.\nsame A 192.0.2.5\n";
        let zone = &world.api().import_zone(&format!("{HEAD}{records}")).await?.id;
        set_pool(&world, &servers).await?;
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.1"]);
        assert_eq!(served(&world, zone, "old.example.org.").await?, ["198.51.100.2"]);
        for name in ["alias.example.org.", "ns.away.example.org.", "unknown.example.org."] {
            assert_eq!(served(&world, zone, name).await?, [""; 0], "{name}");
        }
        assert_eq!(world.nameserver(1).serial_of("example.org.")?, Some(7), "a second visit changes nothing");

        let imports = world.api().get("/v2/zones/tasks/imports").await.body;
        let path = format!("/v2/zones/tasks/imports/{}", imports["imports"][0]["id"].as_str().unwrap());
        let report = world.api().get(&path).await["warnings"].to_string();
        for text in [report, warnings(&world, zone).await] {
            assert!(
                text.contains(
                    "old.example.org. has the address 198.51.100.2 in this zone, but is at 192.0.2.2"
                )
            );
            assert!(text.contains("alias.example.org. is a CNAME"), "{text}");
            assert!(text.contains("unknown.example.org. has no A or AAAA record"), "{text}");
            assert_eq!(text.matches("the name server ").count(), 3, "{text}");
        }
        world.api().create_recordset(zone, "unknown.example.org.", "AAAA", &["2001:db8::6"]).await?;
        assert!(!warnings(&world, zone).await.contains("unknown"));
        Ok(())
    });
}

#[test]
fn moved_zone_gets_the_new_pools_addresses_and_keeps_the_old_ones_as_its_own() {
    run(async {
        let world = start(&["ns1.example.org. 192.0.2.1"]).await?;
        let (api, ns2, other) = (world.api(), "ns2.example.org.", "11111111-2222-3333-4444-555555555555");
        let pool = json!([{"name": "other", "id": other, "ns_records": [{"hostname": ns2}],
            "attributes": {"ns_addresses_1": "ns2.example.org. 192.0.2.2"},
            "nameservers": [{"host": "mdns.world"}], "targets": [{"type": "native", "options": {"host": "mdns.world"}}]}]);
        apply_pools(&world, &pool.to_string()).await?;
        let key = json!({"name": "other", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL",
            "resource_id": other});
        api.post("/v2/tsigkeys", &key).await.succeeds();
        let zone = &api.create_zone("example.org.").await?.id;
        assert_eq!(served(&world, zone, ns2).await?, [""; 0]);

        let moves = format!("/v2/zones/{zone}/tasks/pool_move");
        api.post(&moves, json!({ "pool_id": other })).await.succeeds();
        set_pool(&world, &["ns1.example.org. 192.0.2.11"]).await?;
        world.zone_reaches(zone, Status::Active).await?;
        assert_eq!(world.resolve(ns2, RecordType::A).await?, ["192.0.2.2"]);
        assert_eq!(world.resolve(NS1, RecordType::A).await?, ["192.0.2.1"]);
        assert_eq!(warnings(&world, zone).await, "");

        api.delete_recordset(zone, &api.lookup_recordset(zone, NS1, "A").await?.unwrap().id).await?;
        world.zone_reaches(zone, Status::Active).await?;
        api.post(&moves, json!({"pool_id": PoolId::DEFAULT.to_string()})).await.succeeds();
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.11"]);
        assert_eq!(served(&world, zone, ns2).await?, ["192.0.2.2"]);
        Ok(())
    });
}

#[test]
fn addresses_follow_the_pool_under_a_new_owner() {
    run(async {
        let world = start(&["ns1.example.org. 192.0.2.1"]).await?;
        let (seller, buyer) = (world.member_of("p1"), world.member_of("p2"));
        let zone = &seller.create_zone("example.org.").await?.id;
        transfer(&seller, &buyer, zone).await.succeeds();

        set_pool(&world, &["ns1.example.org. 192.0.2.11 2001:db8::11"]).await?;
        world.until("ACTIVE", async || Ok(buyer.zone(zone).await?.status == "ACTIVE")).await?;
        assert_eq!(world.nameserver(1).resolve(NS1, RecordType::A)?, ["192.0.2.11"]);
        assert_eq!(world.nameserver(1).resolve(NS1, RecordType::AAAA)?, ["2001:db8::11"]);
        for kind in ["A", "AAAA"] {
            let set = buyer.lookup_recordset(zone, NS1, kind).await?.unwrap();
            assert_eq!(set.rest["project_id"], "p2");
            let refusal = buyer.delete_recordset(zone, &set.id).await.unwrap_err().to_string();
            assert!(refusal.contains("Managed records"), "{refusal}");
        }
        Ok(())
    });
}

#[test]
fn dynamic_updates_cannot_delete_the_addresses() {
    run(async {
        let world = start(&["ns1.example.org. 192.0.2.1"]).await?;
        let zone = &world.api().create_zone("example.org.").await?.id;
        let key = world.api().in_zone(zone).post("/update_keys", json!({"name": "key"})).await.is(201).id();
        for operation in
            [Operation::DeleteName, Operation::DeleteSet("A".parse()?), addition("TXT", "beside")]
        {
            let shown = format!("{operation:?}");
            let operations = vec![(Name::parse(NS1)?, operation)];
            assert!(dynamic_update(&world, zone, &key, operations).await, "{shown}");
            assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.1"], "{shown}");
        }
        assert_eq!(world.nameserver(1).resolve(NS1, RecordType::TXT)?.len(), 1);
        Ok(())
    });
}

#[test]
fn imported_export_has_the_addresses_as_its_own_and_warns_when_the_pool_has_others() {
    run(async {
        let world = start(&["ns1.example.org. 192.0.2.1 2001:db8::1"]).await?;
        let api = world.api();
        let old = &api.create_zone("example.org.").await?.id;
        world.zone_reaches(old, Status::Active).await?;
        let file = export(&world, api, old).await?;
        api.delete_zone(old).await?;
        world.zone_reaches(old, Status::Deleted).await?;

        let zone = &api.import_zone(&file).await?.id;
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.1", "2001:db8::1"]);
        assert_eq!(warnings(&world, zone).await, "");
        set_pool(&world, &["ns1.example.org. 192.0.2.11"]).await?;
        assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.1", "2001:db8::1"]);
        let warned = warnings(&world, zone).await;
        assert!(warned.contains("but is at 192.0.2.11"), "{warned}");
        for (path, expected) in [("ns", "Do not give that glue"), ("warnings", "[name_server_address]")] {
            let flagged = api.get(&format!("/v2/zones/{zone}/{path}")).await["warnings"].to_string();
            assert!(flagged.contains("192.0.2.11") && flagged.contains(expected), "{flagged}");
        }
        Ok(())
    });
}

#[test]
fn pools_addresses_replace_the_zones_own_on_every_write_path() {
    for way in ["delete", "empty", "change set", "file", "rollback", "update"] {
        run(async {
            let world = start(&[NS1]).await?;
            let api = world.api();
            let zone = &api.import_zone(&format!("{HEAD}www A 192.0.2.80\n")).await?.id;
            world.zone_reaches(zone, Status::Active).await?;
            let (owner, first_serial) = (api.in_zone(zone), api.zone(zone).await?.serial);
            let own = api.create_recordset(zone, NS1, "A", &["198.51.100.1"]).await?;
            set_pool(&world, &["ns1.example.org. 192.0.2.1 2001:db8::1"]).await?;
            assert_eq!(served(&world, zone, NS1).await?, ["198.51.100.1"], "{way}");

            let file = json!({"zonefile": format!("{HEAD}www A 192.0.2.80\n")});
            let plan = async || api.post("/v2/zones/tasks/plan", &file).await.succeeds();
            match way {
                "delete" => drop(api.delete_recordset(zone, &own.id).await?),
                "empty" => drop(api.update_recordset(zone, &own.id, &json!({"records": []})).await?),
                "change set" => {
                    owner.post("/changesets", json!({"changes": [delete(NS1, "A")]})).await.succeeds();
                    let undo = owner.post("/plans", json!({"undo": {}})).await;
                    assert_eq!(undo["differences"][0]["new"]["records"], json!(["198.51.100.1"]));
                }
                "file" => drop(owner.post("/changesets", &plan().await["changeset"]).await.succeeds()),
                "rollback" => {
                    owner.post("/tasks/rollback", json!({"serial": first_serial})).await.succeeds();
                }
                _ => {
                    let key = owner.post("/update_keys", json!({"name": "key"})).await.succeeds().id();
                    let operations = vec![(Name::parse(NS1)?, Operation::DeleteName)];
                    assert!(dynamic_update(&world, zone, &key, operations).await);
                }
            }
            assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.1", "2001:db8::1"], "{way}");
            assert_eq!(warnings(&world, zone).await, "", "{way}");
            assert_eq!(plan().await["differences"], json!([]), "{way}");
            set_pool(&world, &["ns1.example.org. 192.0.2.11"]).await?;
            assert_eq!(served(&world, zone, NS1).await?, ["192.0.2.11"], "{way}: they follow the pool");
            Ok(())
        });
    }
}

#[test]
fn pools_addresses_come_only_when_the_last_of_the_zones_own_is_gone() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(1).with_aliases()).await?;
        set_pool(&world, &["ns1.example.org. 192.0.2.1"]).await?;
        world.resolver().set("app.example.net.", 60, &["198.51.100.2"]).unwrap();
        let api = world.api();
        let zone = &api.import_zone(&format!("{HEAD}ns1 A 198.51.100.1\nns1 AAAA 2001:db8::9\n")).await?.id;
        let create =
            |kind: &str, data: &str| json!({"op": "create", "name": NS1, "type": kind, "records": [data]});
        for (changes, expected) in [
            (json!([delete(NS1, "A")]), "2001:db8::9"),
            (json!([delete(NS1, "AAAA"), create("A", "198.51.100.2")]), "198.51.100.2"),
            (json!([delete(NS1, "A"), create("ALIAS", "app.example.net.")]), "198.51.100.2"),
            (json!([delete(NS1, "ALIAS")]), "192.0.2.1"),
        ] {
            api.post(&format!("/v2/zones/{zone}/changesets"), json!({ "changes": changes })).await.succeeds();
            assert_eq!(served(&world, zone, NS1).await?, [expected], "{changes}");
        }
        Ok(())
    });
}

#[test]
fn deleting_ones_own_address_of_a_name_server_warns_only_if_the_pool_has_none() {
    for (server, expected) in [("ns1.example.org. 192.0.2.1", false), (NS1, true)] {
        run(async {
            let world = start(&[server]).await?;
            let zone = &world.api().import_zone(&format!("{HEAD}ns1 A 198.51.100.1\n")).await?.id;
            for dry_run in [true, false] {
                let body = json!({"changes": [delete(NS1, "A")], "dry_run": dry_run});
                let reply = world.api().in_zone(zone).post("/changesets", body).await.succeeds();
                let text = reply.body.to_string();
                assert_eq!(text.contains("[target_without_address]"), expected, "{server}: {text}");
            }
            Ok(())
        });
    }
}

#[test]
fn name_without_an_address_is_a_finding_if_its_domain_is_delegated_here() {
    let folder = tempfile::tempdir().unwrap();
    let database = folder.path().join("ordain.db");
    let set_verdict = |state: &str| {
        let sql = "REPLACE INTO parent_verdicts SELECT id, ?1, NULL, 1, 0, NULL FROM zones";
        assert_eq!(rusqlite::Connection::open(&database).unwrap().execute(sql, [state]).unwrap(), 1);
    };
    run(async {
        let toml = format!("database.url = 'sqlite:{}'", database.display());
        let world = World::start(Spec::all_in_one().nameservers(1).with_toml(&toml)?).await?;
        set_pool(&world, &[NS1]).await?;
        let api = world.api();
        let zone = &api.create_zone("example.org.").await?.id;
        world.zone_reaches(zone, Status::Active).await?;
        let found = async || problems(&world, "NS names").await.concat();
        assert_eq!(found().await, "");
        set_verdict("elsewhere");
        assert_eq!(found().await, "");
        set_verdict("here");
        assert_eq!(
            found().await,
            format!("the name server {NS1} has no A or AAAA record in the zone example.org.")
        );
        api.create_recordset(zone, "*.example.org.", "A", &["192.0.2.1"]).await?;
        assert_eq!(found().await, "");

        let other = &api.create_zone("example.net.").await?.id;
        api.delete(&format!("/v2/zones/{zone}")).await.is(400).mentions(NS1);
        api.delete_zone(other).await?;
        api.delete_zone(zone).await?;
        world.zone_reaches(zone, Status::Deleted).await?;
        assert!(found().await.ends_with("the zone example.org. is deleted"));
        api.post_empty(&format!("/v2/zones/{zone}/tasks/undelete")).await.succeeds();
        assert_eq!(found().await, "");

        // Without resolvers, a check forgets the verdict.
        api.delete_recordset(zone, &api.lookup_recordset(zone, "*.example.org.", "A").await?.unwrap().id)
            .await?;
        assert!(found().await.contains("has no A or AAAA record"));
        assert_eq!(api.in_zone(zone).read("/delegation").await["state"], "off");
        assert_eq!(found().await, "");

        // A real domain needs no check to count as delegated here.
        set_pool(&world, &["ns1.shop.org."]).await?;
        // A zone without the name server's address can be deleted.
        let empty = api.create_zone("shop.org.").await?.id;
        api.delete_zone(&empty).await?;
        world.zone_reaches(&empty, Status::Deleted).await?;
        let unchecked = api.create_zone("shop.org.").await?.id;
        assert!(found().await.contains("ns1.shop.org. has no A or AAAA record"));
        let first = api.create_recordset(&unchecked, "ns1.shop.org.", "A", &["192.0.2.1"]).await?;
        let last = api.create_recordset(&unchecked, "ns1.shop.org.", "AAAA", &["2001:db8::1"]).await?;
        api.delete(&format!("/v2/zones/{unchecked}")).await.is(400).mentions("ns1.shop.org.");
        api.delete_recordset(&unchecked, &first.id).await?;
        let path = format!("/v2/zones/{unchecked}/recordsets/{}", last.id);
        api.delete(&path).await.is(400).mentions("would have no address");
        let wildcard = api.create_recordset(&unchecked, "*.dns.shop.org.", "A", &["192.0.2.2"]).await?;
        let unrelated = api.create_recordset(&unchecked, "*.web.shop.org.", "A", &["192.0.2.3"]).await?;
        set_pool(&world, &["ns1.shop.org.", "ns2.dns.shop.org."]).await?;
        let path = format!("/v2/zones/{unchecked}/recordsets/{}", wildcard.id);
        api.delete(&path).await.is(400).mentions("ns2.dns.shop.org. would have no address");
        api.delete_recordset(&unchecked, &unrelated.id).await?;
        api.create_recordset(&unchecked, "ns2.dns.shop.org.", "A", &["192.0.2.2"]).await?;
        api.delete_recordset(&unchecked, &wildcard.id).await?;
        let typo = set_pool(&world, &["ns01.shop.org."]).await.unwrap_err().to_string();
        assert!(typo.contains("ns01.shop.org. has no A or AAAA record"), "{typo}");
        Ok(())
    });
}

#[test]
fn only_the_closest_zone_gets_the_address() {
    run(async {
        let world = start(&["ns1.dns.example.org. 192.0.2.1"]).await?;
        let child = world.api().create_zone("dns.example.org.").await?.id;
        let parent = world.api().create_zone("example.org.").await?.id;
        assert_eq!(served(&world, &child, "ns1.dns.example.org.").await?, ["192.0.2.1"]);
        assert!(world.api().lookup_recordset(&parent, "ns1.dns.example.org.", "A").await?.is_none());
        assert_eq!(warnings(&world, &parent).await, "");
        Ok(())
    });
}

#[test]
fn pool_file_refuses_a_malformed_list_of_addresses() {
    for value in ["ns1.example.org.", "ns1.example.org 192.0.2.1", "ns1.example.org. 192.0.2"] {
        let error = pool_file::parse(&format!("- {{ name: a, attributes: {{ ns_addresses_1: {value} }} }}"));
        assert!(error.unwrap_err().to_string().contains("ns_addresses_1 must be a name"), "{value}");
    }
}
