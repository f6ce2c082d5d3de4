//! The end of a token's lifetime.

use std::time::Duration;

use ordain::testing::{ApiClient, run};
use serde_json::{Value, json};

use super::{TokenWorld, path_of};
use crate::support::client::Client as _;
use crate::support::zones::remove;

const DAY: u64 = 86_400;

impl TokenWorld {
    fn lasting(&self, name: &str, days: u64) -> Value {
        let end = self.world.clock().now().plus(Duration::from_secs(days * DAY));
        json!({"name": name, "expires_at": jiff::Timestamp::from_second(end.seconds()).unwrap().to_string()})
    }

    /// Makes the tokens older, which costs less than advancing the clock, and lets the API's cache of them expire.
    async fn age_tokens(&self, days: u64) {
        let micros = days * DAY * 1_000_000;
        let sql = format!(
            "UPDATE api_tokens SET created_at = created_at - {micros}, expires_at = expires_at - {micros}, \
             last_used_at = last_used_at - {micros}"
        );
        self.world.store().transact(|tx| tx.execute(sql.clone().into(), Vec::new())).await.unwrap();
        self.wait(6).await;
    }

    async fn token_problems(&self) -> String {
        let found = self.admin.read("/v2/status/findings").await;
        let found = found["findings"].as_array().unwrap().iter().filter(|one| one["check"] == "tokens");
        Vec::from_iter(found.map(|one| one["problem"].as_str().unwrap())).join("\n")
    }
}

async fn works(holder: &ApiClient) -> bool {
    holder.get("/v2/zones").await.status == 200
}

#[test]
fn renewal_before_the_expiry_leaves_the_old_token_valid() {
    run(async {
        let site = TokenWorld::start().await;
        let old = site.token(site.lasting("ci", 90)).await;
        site.age_tokens(59).await;
        site.admin.post("/v2/tokens", site.lasting("ci", 90)).await.is(409).says("last third");

        site.age_tokens(2).await;
        let new = site.token(site.lasting("ci", 90)).await;
        assert!(works(&old).await && works(&new).await);
        site.admin.post("/v2/tokens", site.lasting("ci", 90)).await.is(409);

        site.age_tokens(30).await;
        assert!(!works(&old).await && works(&new).await);
        site.age_tokens(31).await;
        site.token(site.lasting("ci", 90)).await;
        assert_eq!(site.admin.get("/v2/tokens").await.column("tokens", "name"), ["ci", "ci"]);
        Ok(())
    });
}

#[test]
fn renewal_after_the_expiry_takes_the_place_of_the_old_token() {
    run(async {
        let site = TokenWorld::with(|settings| settings.auth.tokens.max_per_project = 1).await;
        let (_, old) = site.token_of(&site.admin, site.lasting("ci", 90)).await;
        site.age_tokens(91).await;
        site.member_of("p2").await.post("/v2/tokens", site.lasting("ci", 90)).await.is(201);
        site.admin.get(&path_of(&old)).await.is(200);

        assert!(works(&site.token(site.lasting("ci", 90)).await).await);
        site.admin.get(&path_of(&old)).await.is(404);
        Ok(())
    });
}

#[test]
fn renewal_inherits_the_limits_and_cannot_widen_them() {
    run(async {
        let site = TokenWorld::start().await;
        let (zone, gone) = (site.zone("example.org.").await, site.zone("example.net.").await);
        let rule = |names: Value, types: Value| json!([{"zone_id": zone, "names": names, "types": types}]);
        let mut body = site.lasting("ci", 90);
        body["roles"] = json!(["member"]);
        body["networks"] = json!(["192.0.2.0/24"]);
        body["rules"] = json!([{"zone_id": zone, "names": ["a.*"], "types": ["TXT"]}, {"zone_id": gone}]);
        let (_, old) = site.token_of(&site.admin, body).await;
        remove(&site.world, &site.admin, &gone).await?;
        site.age_tokens(61).await;
        for (field, value, cause) in [
            ("roles", json!(["admin"]), "more roles"),
            ("networks", json!(["192.0.2.0/23"]), "more networks"),
            ("rules", json!([{"zone_id": site.zone("example.com.").await, "types": []}]), "more zones"),
            ("rules", rule(Value::Null, json!(["TXT"])), "more zones"),
            ("rules", rule(json!(["*"]), json!(["TXT"])), "more zones"),
            ("rules", rule(json!(["b.example.org."]), json!(["TXT"])), "more zones"),
            ("rules", rule(json!(["a.*"]), json!(["TXT", "A"])), "more zones"),
        ] {
            site.admin.post("/v2/tokens", json!({"name": "ci", field: value})).await.is(409).says(cause);
        }

        let (_, new) = site.token_of(&site.admin, json!({"name": "ci", "rules": null})).await;
        for field in ["roles", "rules", "networks"] {
            assert_eq!(new[field], old[field], "{field}");
        }
        assert_eq!(new["expires_at"].as_str().unwrap()[..10], old["expires_at"].as_str().unwrap()[..10]);

        site.age_tokens(91).await;
        let rules = rule(json!(["a.example.org."]), json!(["TXT"]));
        let narrower =
            json!({"name": "ci", "roles": ["reader"], "networks": ["192.0.2.128/25"], "rules": rules});
        site.token(narrower.clone()).await;
        site.age_tokens(91).await;
        let (_, last) = site.token_of(&site.admin, json!({"name": "ci"})).await;
        for field in ["roles", "rules", "networks"] {
            assert_eq!(last[field], narrower[field], "{field}");
        }
        Ok(())
    });
}

#[test]
fn token_in_use_is_a_problem_near_its_expiry_until_it_is_renewed() {
    run(async {
        let site = TokenWorld::start().await;
        let ci = site.token(site.lasting("ci", 90)).await;
        let late = site.token(site.lasting("late", 91)).await;
        site.token(site.lasting("unused", 90)).await;
        site.age_tokens(75).await;
        let short = site.token(site.lasting("short", 7)).await;
        assert!(works(&ci).await && works(&late).await && works(&short).await);
        assert_eq!(site.token_problems().await, "");

        site.age_tokens(5).await;
        let found = site.token_problems().await;
        assert!(found.contains("expire soon: 2, such as ci of the project p1"), "{found}");
        site.token(site.lasting("ci", 90)).await;
        assert!(works(&ci).await);
        site.age_tokens(12).await;
        let found = site.token_problems().await;
        assert!(found.contains("have expired: 1, such as late") && found.lines().count() == 1, "{found}");
        site.token(site.lasting("late", 90)).await;
        assert_eq!(site.token_problems().await, "");
        Ok(())
    });
}

#[test]
fn token_of_a_tenant_is_marked_in_its_list_and_is_no_problem_of_the_operator() {
    run(async {
        let site = TokenWorld::start().await;
        let tenant = site.member_of("p2").await;
        let (holder, made) = site.token_of(&tenant, site.lasting("ci", 90)).await;
        let time =
            |field: &str| format!("{}Z", made[field].as_str().unwrap()).parse::<jiff::Timestamp>().unwrap();
        assert_eq!(time("expires_at").as_second() - time("renew_at").as_second(), 14 * 86_400);
        assert_eq!(site.token_of(&tenant, site.lasting("short", 7)).await.1["renew_at"], Value::Null);
        site.age_tokens(80).await;
        assert!(works(&holder).await);
        assert_eq!(site.token_problems().await, "");
        Ok(())
    });
}

#[test]
fn renewed_token_is_a_problem_if_its_client_keeps_it() {
    run(async {
        let site = TokenWorld::start().await;
        let (old, made) = site.token_of(&site.admin, site.lasting("ci", 90)).await;
        site.age_tokens(80).await;
        site.token(site.lasting("ci", 90)).await;
        site.age_tokens(2).await;
        assert!(works(&old).await);
        let found = site.token_problems().await;
        assert!(
            found.contains(made["id"].as_str().unwrap()) && found.contains("after its renewal"),
            "{found}"
        );
        site.admin.delete(&path_of(&made)).await.is(204);
        assert_eq!(site.token_problems().await, "");
        Ok(())
    });
}
