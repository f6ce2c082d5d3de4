//! Tokens that are made through the API: their life cycle, roles and limits.

mod central;
mod error_shape;
mod examples;
mod expiry;
mod parallel;
mod revocation;
mod routes;
mod rules;
mod sign_in;
mod sizes;

use std::time::Duration;

use ordain::testing::{ApiClient, Spec, World, run};
use ordain_config::{AdminExtension, AuthStrategy, NotificationDriver, Settings};
use ordain_domain::auth::static_token::{SecretToken, StaticToken, TokenHash};
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_store::Value as Argument;
use ordain_store::repo::admin::static_tokens;
use ordain_store::repo::outbox;
use serde_json::{Value, json};

use crate::support::changes::{delete, upsert};
use crate::support::client::Client as _;

/// A deployment that requires tokens, with an admin of the project `p1`.
struct TokenWorld {
    world: World,
    admin: ApiClient,
}

impl TokenWorld {
    async fn start() -> Self {
        Self::with(|_| ()).await
    }

    async fn with(change: impl FnOnce(&mut Settings)) -> Self {
        let spec = Spec::all_in_one().with_settings(|settings| {
            settings.auth.strategy = AuthStrategy::Token;
            settings.api.enable_api_admin = true;
            settings.api.enabled_extensions_admin = AdminExtension::ALL.to_vec();
            change(settings);
        });
        let world = World::start(spec).await.unwrap();
        let admin = static_token(&world, "root", "p1", &["admin"]).await;
        Self { world, admin }
    }

    async fn member_of(&self, project: &str) -> ApiClient {
        static_token(&self.world, &format!("{project}-member"), project, &["member", "reader"]).await
    }

    /// Has `creator` make a token, and returns its holder and the response.
    async fn token_of(&self, creator: &ApiClient, body: Value) -> (ApiClient, Value) {
        let token = creator.post("/v2/tokens", body).await.is(201).body;
        (self.world.api().clone().with("X-Auth-Token", token["token"].as_str().unwrap()), token)
    }

    async fn token(&self, body: Value) -> ApiClient {
        self.token_of(&self.admin, body).await.0
    }

    /// Creates a zone of `p1`, and returns its id.
    async fn zone(&self, name: &str) -> String {
        self.admin.create_zone(name).await.unwrap().id
    }

    async fn wait(&self, seconds: u64) {
        self.world.advance(Duration::from_secs(seconds)).await;
    }
}

/// Stores a token with exactly these roles, as an earlier release did.
async fn static_token(world: &World, name: &str, project: &str, roles: &[&str]) -> ApiClient {
    let secret = SecretToken::of(rand::random());
    let token = StaticToken {
        id: StaticTokenId::random(),
        name: name.to_owned(),
        user: None,
        project: Some(ProjectId::new(project)),
        roles: roles.iter().map(|role| (*role).to_owned()).collect(),
        created_at: world.clock().now(),
        expires_at: None,
    };
    let hash = TokenHash::of(secret.reveal());
    world.store().transact(|tx| Box::pin(static_tokens::insert(tx, &token, &hash))).await.unwrap();
    world.api().clone().with("X-Auth-Token", secret.reveal())
}

async fn txt(api: &ApiClient, zone: &str, name: &str) -> String {
    api.create_recordset(zone, name, "TXT", &["\"old\""]).await.unwrap().id
}

fn path_of(token: &Value) -> String {
    format!("/v2/tokens/{}", token["id"].as_str().unwrap())
}

#[test]
fn token_is_shown_once_used_named_in_the_history_and_revoked() {
    run(async {
        let site = TokenWorld::start().await;
        let (ci, made) = site.token_of(&site.admin, json!({"name": "ci"})).await;
        assert_eq!((&made["roles"], &made["created_by"]), (&json!(["member", "reader"]), &json!("root")));
        let shown = site.admin.read(&path_of(&made)).await;
        assert!(shown.get("token").is_none() && shown["last_used_at"].is_null(), "{shown}");
        assert_eq!(site.admin.read("/v2/tokens").await["tokens"], json!([shown]));
        site.admin.post("/v2/tokens", json!({"name": "CI"})).await.is(409);

        let zone = ci.create_zone("example.org.").await?.id;
        txt(&ci, &zone, "a.example.org.").await;
        let history = ci.get(&format!("/v2/zones/{zone}/changes?name=a.example.org.")).await.is(200);
        assert_eq!(history.column("changes", "user_id"), ["token:ci"]);

        let last_use = async |after| {
            site.wait(after).await;
            ci.read("/v2/zones").await;
            site.admin.read(&path_of(&made)).await["last_used_at"].as_str().unwrap().to_owned()
        };
        let first = last_use(0).await;
        assert_eq!(last_use(200).await, first, "a read became a write");
        assert!(last_use(101).await > first);

        site.admin.delete(&path_of(&made)).await.is(204);
        ci.get("/v2/zones").await.is(401);
        site.admin.delete(&path_of(&made)).await.is(404);
        Ok(())
    });
}

#[test]
fn token_has_at_most_the_roles_of_its_creator() {
    run(async {
        let site = TokenWorld::start().await;
        let member = static_token(&site.world, "ada", "p1", &["member", "dns"]).await;
        let refused = member.post("/v2/tokens", json!({"name": "a", "roles": ["admin"]})).await;
        refused.is(403).says("the role admin");
        assert_eq!(member.get("/v2/zones").await.status, 403, "an earlier token gained a role");

        let (new, made) = site.token_of(&member, json!({"name": "a", "roles": ["member", "dns"]})).await;
        assert_eq!(made["roles"], json!(["member", "dns", "reader"]));
        assert!(made["warnings"][0].as_str().unwrap().contains("the role dns"), "{made}");
        assert_eq!(new.read("/v2/session").await["roles"], made["roles"]);
        new.read("/v2/zones").await;

        let (admin, made) = site.token_of(&site.admin, json!({"name": "b", "roles": ["admin"]})).await;
        assert_eq!((&made["roles"], made.get("warnings")), (&json!(["admin", "member", "reader"]), None));
        admin.post("/v2/tokens", json!({"name": "c"})).await.is(403).says("cannot make tokens");

        let reader = static_token(&site.world, "bob", "p1", &["reader"]).await;
        assert_eq!(reader.get("/v2/tokens").await.is(200).column("tokens", "name").len(), 2);
        reader.post("/v2/tokens", json!({"name": "c"})).await.is(403);
        reader.delete(&path_of(&made)).await.is(403);
        Ok(())
    });
}

#[test]
fn warnings_name_no_record_of_a_zone_outside_the_rules() {
    run(async {
        let site = TokenWorld::start().await;
        let mut zones = Vec::new();
        for name in ["mail.example.", "open.example.", "closed.example."] {
            let id = site.zone(name).await;
            let set = json!({"name": name, "type": "MX", "records": ["10 relay.mail.example."]});
            site.admin.post(&format!("/v2/zones/{id}/recordsets"), set).await.is(202);
            zones.push(id);
        }
        let path = format!("/v2/zones/{}/changesets", zones[0]);
        site.admin
            .post(&path, json!({"changes": [upsert("relay.mail.example.", "A", &["192.0.2.1"])]}))
            .await
            .is(202);
        let rules = json!([{"zone_id": zones[0]}, {"zone_id": zones[1]}]);
        let narrow = site.token(json!({"name": "narrow", "rules": rules})).await;
        let deletion = json!({"changes": [delete("relay.mail.example.", "A")], "dry_run": true});
        let all = site.admin.post(&path, &deletion).await.column("warnings", "name");
        assert_eq!(all, ["mail.example.", "closed.example.", "open.example."]);
        let readable = narrow.post(&path, &deletion).await.column("warnings", "name");
        assert_eq!(readable, ["mail.example.", "open.example."]);
        Ok(())
    });
}

#[test]
fn only_members_and_admins_make_tokens() {
    run(async {
        let site = TokenWorld::start().await;
        for (role, status) in [("dns", 403), ("reader", 403), ("member", 201), ("admin", 201)] {
            let (caller, body) =
                (static_token(&site.world, role, "p1", &[role]).await, json!({ "name": role }));
            caller.post("/v2/tokens", &body).await.is(status);
            let elsewhere = if role == "admin" { 201 } else { 403 };
            caller.clone().with("X-Auth-Sudo-Project-ID", "p2").post("/v2/tokens", &body).await.is(elsewhere);
        }
        Ok(())
    });
}

#[test]
fn notifications_describe_a_token_without_its_secret() {
    run(async {
        let site = TokenWorld::with(|settings| {
            settings.notifications.driver = NotificationDriver::Log;
            // They stay in the outbox.
            settings.notifications.interval = Duration::from_secs(1_000_000);
        })
        .await;
        site.wait(60).await;
        let zone = site.zone("example.org.").await;
        let rules = json!([{"zone_id": zone, "names": ["a.*"], "types": ["TXT"]}]);
        let (ci, made) = site.token_of(&site.admin, json!({"name": "ci", "rules": rules})).await;
        txt(&ci, &zone, "a.example.org.").await;
        site.admin.post("/v2/tokens", json!({"name": "ci"})).await.is(409);
        site.admin.delete(&path_of(&made)).await.is(204);

        let (secret, mut events) = (made["token"].as_str().unwrap(), Vec::new());
        for entry in site.world.store().read(|tx| Box::pin(outbox::first(tx, "info", 1000))).await? {
            let body = &entry.body;
            assert!(!body.contains(secret) && !body.contains(TokenHash::of(secret).as_str()), "{body}");
            let message: Value = serde_json::from_str(body)?;
            let event = message["event_type"].as_str().unwrap();
            if event.starts_with("dns.token.") {
                for field in ["id", "name", "project_id", "roles", "rules", "created_by"] {
                    assert_eq!(message["payload"][field], made[field], "{field} of {event}");
                }
                events.push(event.to_owned());
            }
        }
        assert_eq!(events, ["dns.token.create", "dns.token.delete"]);
        Ok(())
    });
}

#[test]
fn tokens_belong_to_a_project_and_admins_find_them_by_creator() {
    run(async {
        let site = TokenWorld::start().await;
        let other = site.member_of("p2").await;
        site.token(json!({"name": "ci"})).await;
        let (_, theirs) = site.token_of(&other, json!({"name": "ci"})).await;
        for method in ["GET", "DELETE"] {
            site.admin.request(method, &path_of(&theirs), None).await.is(404);
        }
        assert_eq!(site.admin.read("/v2/tokens").await["metadata"]["total_count"], 1);

        let sudo = site.admin.clone().with("X-Auth-Sudo-Project-ID", "p2");
        let (colleague, _) = site.token_of(&sudo, json!({"name": "colleague"})).await;
        assert_eq!(colleague.read("/v2/session").await["project_id"], "p2");

        let all = site.admin.clone().with("X-Auth-All-Projects", "true");
        let found = all.get("/v2/tokens?created_by=p2-member").await.is(200);
        assert_eq!(found.column("tokens", "id"), [theirs["id"].as_str().unwrap()]);
        all.delete(&path_of(&theirs)).await.is(204);
        // Seeing a zone as an admin does not give it to the token's project.
        let rules = json!([{"zone_id": other.create_zone("other.example.").await?.id}]);
        all.post("/v2/tokens", json!({"name": "x", "rules": rules})).await.is(404);
        Ok(())
    });
}

#[test]
fn expiry_is_limited_and_leaves_no_lasting_key() {
    run(async {
        let site =
            TokenWorld::with(|settings| settings.auth.tokens.max_lifetime = Some(Duration::from_secs(3600)))
                .await;
        let keys = format!("/v2/zones/{}/update_keys", site.zone("example.org.").await);
        for end in ["2025-12-31T23:00:00", "2026-01-01T02:00:00Z"] {
            site.admin.post("/v2/tokens", json!({"name": "a", "expires_at": end})).await.is(400);
        }
        let (_, made) = site.token_of(&site.admin, json!({"name": "a"})).await;
        assert!(made["expires_at"].as_str().unwrap().starts_with("2026-01-01T01:00"), "{made}");

        let body = json!({"name": "b", "expires_at": "2026-01-01T01:10:00+01:00"});
        let (short, made) = site.token_of(&site.admin, body).await;
        short.post(&keys, json!({"name": "k"})).await.is(403);
        let key = site.admin.post(&keys, json!({"name": "k"})).await.is(201);
        let second = format!("/v2/zones/{}/update_keys", short.create_zone("example.net.").await?.id);
        short.post(&second, json!({"name": "k", "same_as": key["id"]})).await.is(403);
        site.wait(601).await;
        short.get("/v2/zones").await.is(401);
        assert_eq!(site.admin.read(&path_of(&made)).await["expires_at"], "2026-01-01T00:10:00.000000");
        Ok(())
    });
}

#[test]
fn bad_fields_are_named_and_limits_apply() {
    run(async {
        let site = TokenWorld::with(|settings| {
            (settings.auth.tokens.max_per_project, settings.auth.tokens.max_rules) = (1, 2);
        })
        .await;
        let zone = site.zone("example.org.").await;
        let rule = json!({"zone_id": zone});
        for (status, field, value, cause) in [
            (400, "name", json!(" a"), "name must not"),
            (400, "roles", json!([]), "roles must be"),
            (400, "expires_at", json!("tomorrow"), "expires_at must be"),
            (400, "networks", json!([]), "networks must be"),
            (400, "networks", json!(["192.0.2.0/33"]), "'192.0.2.0/33' in networks"),
            (400, "rules", json!([]), "at least one rule"),
            (400, "rules", json!([rule, {"types": ["A"]}]), "rules[1]"),
            (400, "rules", json!([{"zone_id": zone, "name": ["a.example.org."]}]), "['name']"),
            (400, "rules", json!([{"zone_id": zone, "names": []}]), "names must be"),
            (400, "rules", json!([{"zone_id": zone, "names": ["www"]}]), "'www' in names"),
            (400, "rules", json!([{"zone_id": zone, "types": ["TEXT"]}]), "'TEXT' in types"),
            (400, "rule", rule.clone(), "['rule']"),
            (404, "rules", json!([{"zone_id": uuid::Uuid::nil()}]), "has no zone 00000000"),
            (413, "rules", json!([rule, rule, rule]), "at most 2 rules"),
        ] {
            let mut body = json!({"name": "a"});
            body[field] = value;
            let refused = site.admin.post("/v2/tokens", &body).await.is(status).says(cause);
            assert!(!refused["message"].to_string().contains("ValueError"), "{refused:?}");
        }
        site.token(json!({"name": "a"})).await;
        site.admin.post("/v2/tokens", json!({"name": "b"})).await.is(413);
        Ok(())
    });
}

#[test]
fn sign_in_tokens_make_tokens_take_no_place_and_are_purged() {
    run(async {
        let site = TokenWorld::with(|settings| settings.auth.tokens.max_per_project = 1).await;
        let (secret, now) = (format!("ordain_api_{}", "a".repeat(43)), site.world.clock().now());
        let insert = "INSERT INTO api_tokens (id, hash, is_sign_in, project_id, name, roles, created_at, expires_at) \
                      VALUES ($1, $2, 1, 'p1', 'ada', '[\"member\"]', $3, $4)";
        let arguments: Vec<Argument> = vec![
            uuid::Uuid::new_v4().into(),
            TokenHash::of(&secret).as_str().into(),
            now.into(),
            now.plus(Duration::from_secs(60)).into(),
        ];
        site.world.store().transact(|tx| tx.query(insert.into(), arguments.clone())).await?;
        let ada = site.world.api().clone().with("X-Auth-Token", &secret);
        let (_, made) = site.token_of(&ada, json!({"name": "ada"})).await;
        assert_eq!(made["created_by"], "ada");
        let count = async |query| {
            site.admin.read(&format!("/v2/tokens{query}")).await["metadata"]["total_count"].clone()
        };
        assert_eq!((count("").await, count("?kind=sign_in").await), (json!(1), json!(1)));
        site.wait(200).await;
        assert_eq!((count("").await, count("?kind=sign_in").await), (json!(1), json!(0)));
        Ok(())
    });
}

#[test]
fn api_that_would_ignore_a_token_makes_none() {
    run(async {
        let world = World::start(Spec::held()).await?;
        let anyone = world.api();
        anyone.post("/v2/tokens", json!({"name": "a"})).await.refused(409, "tokens_disabled");
        assert_eq!(anyone.read("/v2/session").await["permissions"]["create_token"], false);
        Ok(())
    });
}
