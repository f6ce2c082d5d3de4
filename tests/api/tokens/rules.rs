//! What a token's rules let it write, and what becomes of them when their zone changes.

use hickory_proto::rr::RecordType;
use ordain::testing::{ApiClient, run};
use serde_json::{Value, json};

use super::{TokenWorld, txt};
use crate::support::changes::upsert;
use crate::support::client::{Client as _, Scope as _};
use crate::support::zones::{apply_pools, remove, transfer};

const CHALLENGE: &str = "_acme-challenge.example.org.";

async fn certbot(site: &TokenWorld, creator: &ApiClient, zone: &str) -> ApiClient {
    let rules = json!([{"zone_id": zone, "names": ["_acme-challenge.*"], "types": ["TXT"]}]);
    site.token_of(creator, json!({"name": "certbot", "rules": rules})).await.0
}

/// The status of a change set that writes the challenge.
async fn challenge(holder: &ApiClient, zone: &str) -> u16 {
    let changes = json!({"changes": [upsert(CHALLENGE, "TXT", &[&format!("\"{}\"", uuid::Uuid::new_v4())])]});
    holder.post(&format!("/v2/zones/{zone}/changesets"), &changes).await.status
}

#[test]
fn stored_name_and_type_decide_every_write() {
    run(async {
        let site = TokenWorld::start().await;
        let zone = site.zone("example.org.").await;
        let (sets, changesets) =
            (format!("/v2/zones/{zone}/recordsets"), format!("/v2/zones/{zone}/changesets"));
        let other_name = txt(&site.admin, &zone, "www.example.org.").await;
        let other_type = site.admin.create_recordset(&zone, CHALLENGE, "A", &["192.0.2.1"]).await?.id;
        let token = certbot(&site, &site.admin, &zone).await;

        for (name, kind, record) in
            [("a.example.org.", "TXT", "x"), ("_acme-challenge.a.example.org.", "CNAME", "x.")]
        {
            token.post(&sets, json!({"name": name, "type": kind, "records": [record]})).await.is(403);
        }
        let allowed = upsert(CHALLENGE, "TXT", &["\"proof\""]);
        for id in [&other_name, &other_type] {
            token.read(&format!("{sets}/{id}")).await;
            token.put(&format!("{sets}/{id}"), json!({"ttl": 60})).await.is(403);
            token.delete(&format!("{sets}/{id}")).await.is(403);
        }
        // A change set of more than 50 items and a dry run are not batched.
        let many = (0..60).map(|n| upsert(&format!("_acme-challenge.h{n}.example.org."), "TXT", &["x"]));
        for (mut changes, dry_run) in
            [(vec![allowed.clone()], false), (vec![allowed.clone()], true), (many.collect(), false)]
        {
            for item in [
                json!({"op": "delete", "id": other_name}),
                json!({"op": "replace", "id": other_type, "records": ["192.0.2.2"]}),
                json!({"op": "delete", "name": "www.example.org.", "type": "TXT"}),
                upsert("new.example.org.", "TXT", &["x"]),
            ] {
                changes.push(item);
                let refused =
                    token.post(&changesets, json!({"changes": changes, "dry_run": dry_run})).await.is(403);
                changes.pop();
                let [error] = refused["errors"]["errors"].as_array().unwrap().as_slice() else {
                    panic!("{refused:?}")
                };
                assert_eq!(error["path"], json!(["changes", changes.len()]));
                assert!(error["message"].as_str().unwrap().starts_with("No rule of this token"), "{error}");
            }
        }
        site.wait(60).await;
        assert!(site.world.resolve(CHALLENGE, RecordType::TXT).await?.is_empty());

        let done = token.post(&changesets, json!({"changes": [allowed]})).await.is(202);
        site.wait(60).await;
        assert_eq!(site.world.resolve(CHALLENGE, RecordType::TXT).await?, ["proof"]);
        assert_eq!(site.world.resolve(CHALLENGE, RecordType::A).await?, ["192.0.2.1"]);
        assert_eq!(site.world.resolve("www.example.org.", RecordType::TXT).await?, ["old"]);
        let delete = json!({"op": "delete", "id": done["changes"][0]["recordset"]["id"]});
        token.post(&changesets, json!({"changes": [delete]})).await.is(202);
        Ok(())
    });
}

#[test]
fn concurrent_changes_are_each_judged_by_their_own_token() {
    run(async {
        let site = TokenWorld::start().await;
        let zone = site.zone("example.org.").await;
        let (token, sets) =
            (certbot(&site, &site.admin, &zone).await, format!("/v2/zones/{zone}/recordsets"));
        let requests = (0..30).map(|n| {
            let (caller, label) = [(&site.admin, "a"), (&token, "b"), (&token, "_acme-challenge")][n % 3];
            let set = json!({"name": format!("{label}.h{n}.example.org."), "type": "TXT", "records": ["x"]});
            caller.post(&sets, set)
        });
        let statuses: Vec<u16> =
            futures::future::join_all(requests).await.iter().map(|reply| reply.status).collect();
        assert_eq!(statuses, [202, 403, 202].repeat(10));
        Ok(())
    });
}

#[test]
fn rules_never_widen_roles_or_shares() {
    run(async {
        let site = TokenWorld::start().await;
        let (zone, guest) = (site.zone("example.org.").await, site.member_of("p2").await);
        let reader =
            site.token(json!({"name": "r", "roles": ["reader"], "rules": [{"zone_id": zone}]})).await;
        assert_eq!(challenge(&reader, &zone).await, 403);

        let shares = format!("/v2/zones/{zone}/shares");
        let share = site.admin.post(&shares, json!({"target_project_id": "p2"})).await.is(201);
        let token = certbot(&site, &guest, &zone).await;
        assert_eq!(token.get("/v2/zones").await.is(200).column("zones", "name"), ["example.org."]);
        let own = txt(&token, &zone, "_acme-challenge.guest.example.org.").await;
        txt(&site.admin, &zone, CHALLENGE).await;
        assert_eq!(challenge(&token, &zone).await, 403, "the owner's recordset");
        assert_eq!(token.get("/v2/recordsets").await.is(200).column("recordsets", "id"), [own.as_str()]);

        token.delete_recordset(&zone, &own).await?;
        site.wait(60).await;
        site.admin.delete(&format!("{shares}/{}", share.id())).await.is(204);
        assert_eq!(challenge(&token, &zone).await, 404);
        assert_eq!(token.read("/v2/zones").await["metadata"]["total_count"], 0);
        Ok(())
    });
}

#[test]
fn rule_follows_the_id_of_its_zone() {
    run(async {
        let site = TokenWorld::start().await;
        let zone = site.zone("example.org.").await;
        let token = certbot(&site, &site.admin, &zone).await;
        let sees_nothing = async || {
            for list in ["zones", "recordsets"] {
                assert_eq!(token.read(&format!("/v2/{list}")).await["metadata"]["total_count"], 0);
            }
        };

        remove(&site.world, &site.admin, &zone).await?;
        let same_name_zone = site.zone("example.org.").await;
        assert_eq!((challenge(&token, &zone).await, challenge(&token, &same_name_zone).await), (404, 404));
        sees_nothing().await;

        remove(&site.world, &site.admin, &same_name_zone).await?;
        site.admin.post_empty(&format!("/v2/zones/{zone}/tasks/undelete")).await.is(202);
        assert_eq!(challenge(&token, &zone).await, 202);

        let owner = site.member_of("p2").await;
        transfer(&site.admin, &owner, &zone).await.is(201);
        assert_eq!(challenge(&token, &zone).await, 404);
        sees_nothing().await;

        // The purge removes the zone's row, and must not leave a token without rules.
        site.zone("other.example.").await;
        owner.delete_zone(&zone).await?;
        site.wait(60).await;
        site.world
            .store()
            .transact(|tx| tx.query("DELETE FROM zones WHERE deleted <> '0'".into(), Vec::new()))
            .await?;
        site.wait(60).await;
        sees_nothing().await;
        Ok(())
    });
}

#[test]
fn rule_follows_its_zone_to_another_pool() {
    const POOL: &str = "11111111-2222-3333-4444-555555555555";
    run(async {
        let site = TokenWorld::start().await;
        let pool = format!(
            "[{{ name: other, id: {POOL}, ns_records: [{{ hostname: ns.other.test. }}], \
             nameservers: [{{ host: mdns.world }}], targets: [{{ type: native, options: {{ host: mdns.world }} }}] }}]"
        );
        apply_pools(&site.world, &pool).await?;
        let key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "POOL", "resource_id": POOL});
        site.admin.post("/v2/tsigkeys", &key).await.is(201);
        let zone = site.zone("example.org.").await;
        let (token, path) = (certbot(&site, &site.admin, &zone).await, format!("/v2/zones/{zone}"));
        site.wait(60).await;
        let (move_path, target) = (format!("{path}/tasks/pool_move"), json!({ "pool_id": POOL }));
        token.post(&move_path, &target).await.is(403);
        site.admin.post(&move_path, &target).await.is(202);
        site.wait(60).await;

        assert_eq!(token.read(&path).await["pool_id"], POOL);
        assert_eq!(challenge(&token, &zone).await, 202);
        let other_name = json!({"changes": [upsert("www.example.org.", "TXT", &["x"])]});
        token.post(&format!("{path}/changesets"), &other_name).await.is(403);
        // The name is free again in the first pool.
        let same_name_zone = site.zone("example.org.").await;
        assert_eq!(challenge(&token, &same_name_zone).await, 404);
        let found = token.get("/v2/zones?name=example.org.").await.is(200);
        assert_eq!(found.column("zones", "id"), [zone.as_str()]);
        Ok(())
    });
}

#[test]
fn session_reports_what_the_caller_may_do() {
    run(async {
        let site = TokenWorld::start().await;
        let (open, shut) = (site.zone("open.example.").await, site.zone("shut.example.").await);
        let allowed = async |holder: &ApiClient, query: &str| {
            let session = holder.read(&format!("/v2/session{query}")).await;
            let permissions = session["permissions"].as_object().unwrap();
            let mut names: Vec<_> =
                permissions.iter().filter(|(_, is)| **is == true).map(|(name, _)| name.as_str()).collect();
            names.sort_unstable();
            names.join(" ")
        };
        let rules = json!([
            {"zone_id": open, "names": null, "types": ["TXT"]},
            {"zone_id": shut, "names": null, "types": []},
        ]);
        let token = site.token(json!({"name": "a", "roles": ["admin"], "rules": rules})).await;
        let session = token.read("/v2/session").await;
        assert_eq!((&session["rules"], &session["is_admin"]), (&rules, &json!(false)));
        assert_eq!(session["roles"], json!(["admin", "member", "reader"]));
        let reads = "find_recordsets find_zone_changes find_zones";
        assert_eq!(allowed(&token, &format!("?zone_id={shut}")).await, reads);
        assert_eq!(
            allowed(&token, &format!("?zone_id={open}")).await,
            format!("create_changeset create_recordset delete_recordset {reads} update_recordset")
        );

        let reader = site.token(json!({"name": "b", "roles": ["reader"]})).await;
        assert!(
            allowed(&reader, "").await.split(' ').all(|name| name.starts_with("find_")
                || name.starts_with("get_")
                || name.ends_with("_export"))
        );
        let guest = site.member_of("p2").await;
        assert!(allowed(&guest, "").await.contains("create_token"));
        guest.get(&format!("/v2/session?zone_id={open}")).await.is(404);
        site.admin.in_zone(&open).post("/shares", json!({"target_project_id": "p2"})).await.is(201);
        let shared = allowed(&guest, &format!("?zone_id={open}")).await;
        assert!(shared.contains("create_recordset") && !shared.contains("delete_zone"), "{shared}");
        Ok(())
    });
}

#[test]
fn alias_needs_its_own_type_and_not_those_of_its_addresses() {
    run(async {
        let site =
            TokenWorld::with(|settings| settings.alias.resolvers = vec![([127, 0, 0, 1], 53).into()]).await;
        let zone = site.zone("example.org.").await;
        let (sets, alias) = (
            format!("/v2/zones/{zone}/recordsets"),
            json!({"name": "example.org.", "type": "ALIAS", "records": ["app.example.net."]}),
        );
        let with = async |name: &str, types: Value| {
            site.token(json!({"name": name, "rules": [{"zone_id": zone, "types": types}]})).await
        };
        with("addresses", json!(["A", "AAAA"])).await.post(&sets, &alias).await.is(403);
        let token = with("aliases", json!(["ALIAS"])).await;
        let created = token.post(&sets, &alias).await.is(202);
        let path = format!("{sets}/{}", created.id());
        assert!(token.read(&path).await["alias"]["state"].is_string());
        token.delete(&path).await.is(202);
        Ok(())
    });
}
