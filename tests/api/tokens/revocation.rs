//! Which keys end with a token.

use ordain::testing::{ApiClient, run};
use serde_json::{Value, json};

use super::{TokenWorld, path_of};
use crate::support::client::Client as _;
use crate::support::zones::{apply_pools, remove};

const INNER: &str = "11111111-2222-3333-4444-555555555555";

async fn update_key(maker: &ApiClient, zone: &str, body: Value) -> String {
    maker.post(&format!("/v2/zones/{zone}/update_keys"), body).await.is(201).id()
}

async fn tsig_key(maker: &ApiClient, name: &str, scope: &str, resource: &str) {
    let key = json!({"name": name, "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": scope,
        "resource_id": resource});
    maker.post("/v2/tsigkeys", key).await.is(201);
}

impl TokenWorld {
    /// The names of all update keys, and then those of all TSIG keys.
    async fn keys(&self) -> Vec<String> {
        let all = self.admin.clone().with("X-Auth-All-Projects", "true");
        let mut names =
            all.get("/v2/update_keys?deleted_zones=true&sort_key=name").await.column("update_keys", "name");
        names.extend(all.get("/v2/tsigkeys?sort_key=name").await.column("tsigkeys", "name"));
        names
    }

    /// Leaves the update keys as a central of release 0.7.0 stores them.
    async fn forget_makers(&self) {
        let sql = "UPDATE update_keys SET made_with = NULL";
        self.world.store().transact(|tx| tx.execute(sql.into(), Vec::new())).await.unwrap();
    }
}

#[test]
fn keys_end_in_every_project_and_in_deleted_zones() {
    for is_from_earlier_release in [false, true] {
        run(async {
            let site = TokenWorld::start().await;
            let (ada, made) = site.token_of(&site.admin, json!({"name": "ada", "roles": ["admin"]})).await;
            let (own, gone) = (site.zone("own.example.").await, site.zone("gone.example.").await);
            let far = site.member_of("p2").await.create_zone("far.example.").await?.id;
            update_key(&ada, &own, json!({"name": "near"})).await;
            update_key(&ada, &gone, json!({"name": "gone"})).await;
            update_key(&ada.clone().with("X-Auth-Sudo-Project-ID", "p2"), &far, json!({"name": "far"})).await;
            tsig_key(&ada, "transfer", "ZONE", &own).await;
            update_key(&site.admin, &own, json!({"name": "of-root"})).await;
            tsig_key(&site.admin, "of-root", "ZONE", &own).await;
            // The same user has made a token of the same name for a third project.
            let sudo = site.admin.clone().with("X-Auth-Sudo-Project-ID", "p3");
            let (namesake, _) = site.token_of(&sudo, json!({"name": "ada"})).await;
            let third = namesake.create_zone("third.example.").await?.id;
            update_key(&namesake, &third, json!({"name": "of-namesake"})).await;
            remove(&site.world, &site.admin, &gone).await?;
            if is_from_earlier_release {
                site.forget_makers().await;
            }

            let listed = async |caller: &ApiClient| {
                let reply = caller.get(&format!("{}/keys", path_of(&made))).await.is(200);
                let mut names = reply.column("keys", "name");
                names.sort();
                json!([names, reply["unlisted"]])
            };
            assert_eq!(listed(&site.admin).await, json!([["far", "gone", "near", "transfer"], 0]));
            assert_eq!(listed(&site.member_of("p1").await).await, json!([["gone", "near"], 2]));
            site.admin.delete(&path_of(&made)).await.is(204);
            assert_eq!(site.keys().await, ["of-namesake", "of-root", "of-root"]);
            Ok(())
        });
    }
}

#[test]
fn kept_keys_do_not_end_with_a_later_token_of_the_name() {
    run(async {
        let site = TokenWorld::start().await;
        let zone = site.zone("example.org.").await;
        let (ci, first) = site.token_of(&site.admin, json!({"name": "ci"})).await;
        update_key(&ci, &zone, json!({"name": "robot"})).await;
        site.forget_makers().await;
        site.admin.delete(&format!("{}?keep_keys=maybe", path_of(&first))).await.is(400);
        site.admin.delete(&format!("{}?keep_keys=true", path_of(&first))).await.is(204);
        ci.get("/v2/zones").await.is(401);

        let (_, second) = site.token_of(&site.admin, json!({"name": "ci"})).await;
        site.admin.delete(&path_of(&second)).await.is(204);
        assert_eq!(site.keys().await, ["robot"]);
        Ok(())
    });
}

#[test]
fn copies_end_with_their_source_but_no_source_ends_with_its_copy() {
    run(async {
        let site = TokenWorld::start().await;
        let (ada, made) = site.token_of(&site.admin, json!({"name": "ada"})).await;
        let (first, second) = (site.zone("a.example.").await, site.zone("b.example.").await);
        for (name, maker, copier) in [("hers", &ada, &site.admin), ("theirs", &site.admin, &ada)] {
            let source = update_key(maker, &first, json!({ "name": name })).await;
            site.wait(1).await;
            update_key(copier, &second, json!({"name": name, "same_as": source})).await;
        }
        update_key(&site.admin, &site.zone("c.example.").await, json!({"name": "hers"})).await;
        site.admin.delete(&path_of(&made)).await.is(204);
        let left = site.admin.get("/v2/update_keys?sort_key=name").await;
        assert_eq!(left.column("update_keys", "zone_name"), ["c.example.", "a.example."]);
        Ok(())
    });
}

#[test]
fn pool_keys_stay_where_a_name_server_may_sign_with_them() {
    run(async {
        let site = TokenWorld::start().await;
        let (ada, made) = site.token_of(&site.admin, json!({"name": "ada", "roles": ["admin"]})).await;
        let at = json!({"host": "127.0.0.1", "port": 1});
        let options = json!({"api_endpoint": "http://127.0.0.1:1", "api_token": "unused"});
        let target = json!({"type": "pdns4", "masters": [at], "options": options});
        let pool = json!([{"name": "inner", "id": INNER, "ns_records": [{"hostname": "ns.inner.test."}], "nameservers": [at], "targets": [target]}]);
        apply_pools(&site.world, &pool.to_string()).await?;
        tsig_key(&ada, "first", "POOL", INNER).await;
        tsig_key(&site.admin, "second", "POOL", INNER).await;
        site.admin.delete(&path_of(&made)).await.is(204);
        assert_eq!(site.keys().await, ["first", "second"]);
        Ok(())
    });
}

#[test]
fn tsig_keys_that_zones_depend_on_stay() {
    run(async {
        let site = TokenWorld::start().await;
        let (ada, made) = site.token_of(&site.admin, json!({"name": "ada", "roles": ["admin"]})).await;
        let public = site.admin.get("/v2/pools").await.column("pools", "id").remove(0);
        let pool = json!([{"name": "inner", "id": INNER, "ns_records": [{"hostname": "ns.inner.test."}]}]);
        apply_pools(&site.world, &pool.to_string()).await?;
        let secondary = json!({"name": "copy.example.", "type": "SECONDARY", "masters": ["192.0.2.1"]});
        let secondary = site.admin.post("/v2/zones", secondary).await.is(202).id();
        tsig_key(&ada, "inner", "POOL", INNER).await;
        tsig_key(&ada, "master", "ZONE", &secondary).await;
        tsig_key(&ada, "outside", "POOL", &public).await;

        let listed = site.admin.read(&format!("{}/keys", path_of(&made))).await;
        assert_eq!([0, 1, 2].map(|at| listed["keys"][at]["in_use"].clone()), [true, true, false]);
        site.admin.delete(&path_of(&made)).await.is(204);
        assert_eq!(site.keys().await, ["inner", "master"]);
        Ok(())
    });
}
