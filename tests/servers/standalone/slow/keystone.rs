//! The `keystone` auth strategy, with a real Keystone and a real server process.

mod neutron_names;

use std::path::Path;

use crate::support::keystone::{Keystone, in_project};
use crate::support::server::Server;
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};
use crate::support::reply::Reply;
use crate::support::wait::until;

/// Starts a server that authenticates requests against this Keystone.
fn serve(folder: &Path, keystone: &Keystone, more: &str) -> Server {
    let project = keystone.make_project("service");
    keystone.make_user("ordain", &project, &["service", "reader"]);
    let settings = format!(
        "auth.strategy = \"keystone\"\nauth.keystone.auth_url = \"{}\"\nauth.keystone.password = \"secret\"\n\
         auth.keystone.www_authenticate_uri = \"https://keystone.example.org/v3\"\n{more}",
        keystone.url()
    );
    Server::serve_natively(folder, &settings)
}

fn zones(server: &Server, token: &str, more: &[(&str, &str)]) -> Reply {
    server.api().with_token(token).with_headers(more).get("/v2/zones")
}

#[test]
fn keystone_authenticates_callers() {
    let folder = tempfile::tempdir().unwrap();
    let keystone = Keystone::start(folder.path(), 3600);
    let server = serve(
        folder.path(),
        &keystone,
        "auth.keystone.revocation_interval = \"200ms\"\nauth.cache_ttl = \"1h\"\n",
    );
    let one = keystone.make_project("one");
    let two = keystone.make_project("two");
    keystone.make_user("ada", &one, &["member", "reader"]);
    keystone.make_user("ben", &two, &["reader"]);
    let nova = keystone.make_user("nova", &two, &["service"]);

    // Requests without a token are rejected, even with forged identity headers.
    for headers in
        [&[][..], &[("X-Roles", "admin"), ("X-Auth-Project-ID", "x"), ("X-Identity-Status", "Confirmed")]]
    {
        let refused = server.api().with_headers(headers).get("/v2/zones").is(401);
        assert_eq!(
            refused.header("WWW-Authenticate"),
            Some("Keystone uri=\"https://keystone.example.org/v3\"")
        );
        assert_eq!(refused.body["error"]["code"], 401);
        assert_eq!(refused.body["error"]["title"], "Unauthorized");
    }
    zones(&server, "gAAAAABnonsense", &[]).is(401);
    server.get("/").is(200);
    server.get("/v2").is(200);
    server.get("/identity/v3").is(404).says("uses Keystone");

    // A member's zone belongs to the token's project, regardless of other headers.
    let ada = keystone.project_token("ada", "one");
    let new = json!({"name": "example.org.", "email": "a@example.org"});
    let lies = [("X-Auth-Project-ID", two.as_str()), ("X-Tenant-Id", two.as_str()), ("X-Roles", "admin")];
    let made = server.api().with_token(&ada).with_headers(&lies).post("/v2/zones", &new);
    assert_eq!((made.status, &made.body["project_id"]), (202, &json!(one)), "{}", made.text);
    let id = made.body["id"].as_str().unwrap().to_owned();

    // A reader in another project cannot see the zone, create zones, or use the all-projects and sudo headers.
    let ben = keystone.project_token("ben", "two");
    assert_eq!(zones(&server, &ben, &[])["zones"], json!([]));
    server.api().with_token(&ben).get(&format!("/v2/zones/{id}")).refused(404, "zone_not_found");
    assert_eq!(server.api().with_token(&ben).post("/v2/zones", &new)["type"], "forbidden");
    for switch in [("X-Auth-All-Projects", "true"), ("X-Auth-Sudo-Project-ID", one.as_str())] {
        zones(&server, &ben, &[switch]).refused(403, "forbidden").says("permission to act");
    }

    // An administrator can use both headers.
    let admin = keystone.project_token("admin", "admin");
    assert_eq!(zones(&server, &admin, &[])["zones"], json!([]));
    for switch in [("X-Auth-All-Projects", "true"), ("X-Auth-Sudo-Project-ID", one.as_str())] {
        assert_eq!(zones(&server, &admin, &[switch])["zones"][0]["id"], id);
    }

    // System-scoped, domain-scoped and unscoped tokens.
    let system = keystone.token("admin", &json!({"system": {"all": true}}));
    zones(&server, &system, &[]).refused(403, "invalid_token_scope");
    zones(&server, &system, &[("X-Auth-All-Projects", "true")]).is(403);
    let role = keystone.role("admin");
    let me = keystone.admin("GET", "/users?name=admin", None)["users"][0]["id"].as_str().unwrap().to_owned();
    keystone.admin("PUT", &format!("/domains/default/users/{me}/roles/{role}"), None);
    let domain = keystone.token("admin", &json!({"domain": {"id": "default"}}));
    assert_eq!(zones(&server, &domain, &[])["type"], "invalid_token_scope");
    let unscoped = keystone.token("ada", &Value::Null);
    assert_eq!(zones(&server, &unscoped, &[])["type"], "forbidden");
    server.api().with_token(&unscoped).get("/v2/limits").is(200);

    // Service tokens: valid, without the service role, and invalid.
    let service = keystone.project_token("nova", "two");
    zones(&server, &ada, &[("X-Service-Token", &service)]).is(200);
    // A token without the service role is ignored by default.
    zones(&server, &ada, &[("X-Service-Token", &ben)]).is(200);
    zones(&server, &ada, &[("X-Service-Token", "nonsense")]).is(401);

    // Revocation takes effect long before the cache entry expires, for a single token and for a disabled user.
    zones(&server, &ada, &[]).is(200);
    let subject = [("X-Auth-Token", admin.as_str()), ("X-Subject-Token", ada.as_str())];
    keystone.at.with_headers(&subject).delete("/v3/auth/tokens").is(204);
    until("the revoked token is rejected", || zones(&server, &ada, &[]).status == 401);
    let ada = keystone.project_token("ada", "one");
    zones(&server, &ada, &[]).is(200);
    zones(&server, &service, &[]).is(403);
    keystone.admin("PATCH", &format!("/users/{nova}"), Some(&json!({"user": {"enabled": false}})));
    until("the disabled user's tokens are rejected", || zones(&server, &service, &[]).status == 401);

    // Ordain logs in again when its own token is revoked.
    let own =
        keystone.admin("GET", "/users?name=ordain", None)["users"][0]["id"].as_str().unwrap().to_owned();
    keystone.admin("PATCH", &format!("/users/{own}"), Some(&json!({"user": {"password": "secret2"}})));
    keystone.admin("PATCH", &format!("/users/{own}"), Some(&json!({"user": {"password": "secret"}})));
    let fresh = keystone.project_token("ada", "one");
    until("we log in again", || zones(&server, &fresh, &[]).status == 200);

    let log = server.log();
    assert!(log.contains("request answered") && log.contains(&one), "the log must name the caller's project");
    for token in [&ada, &ben, &admin, &system, &service, &fresh] {
        assert!(!log.contains(token.as_str()), "a token is in the log");
    }
}

#[test]
fn users_make_lasting_tokens_and_delegated_access_does_not() {
    let folder = tempfile::tempdir().unwrap();
    let mut keystone = Keystone::start(folder.path(), 3600);
    let settings = "auth.tokens.accept_with_keystone = true\nauth.cache_ttl = \"1h\"\n\
                    auth.keystone.revocation_interval = \"0s\"\n";
    let server = serve(folder.path(), &keystone, settings);
    let one = keystone.make_project("one");
    let ada = keystone.make_user("ada", &one, &["member", "reader"]);
    let heat = keystone.make_user("heat", &one, &[]);
    let own = keystone.project_token("ada", "one");
    let create = |path: &str, kind: &str, fields: Value| {
        let made = keystone.at.with_token(&own).post(path, json!({ kind: fields })).is(201);
        made.body[kind]["id"].clone()
    };
    let credential = |name: &str, unrestricted: bool| {
        let fields = json!({"name": name, "secret": "secret", "unrestricted": unrestricted});
        let id =
            create(&format!("/v3/users/{ada}/application_credentials"), "application_credential", fields);
        let identity = json!({"methods": ["application_credential"], "application_credential": {"id": id, "secret": "secret"}});
        let answer = keystone.at.post("/v3/auth/tokens", json!({"auth": {"identity": identity}}));
        answer.header("X-Subject-Token").unwrap().to_owned()
    };
    let trust = json!({"trustor_user_id": ada, "trustee_user_id": heat, "project_id": one, "impersonation": true,
                       "roles": [{"name": "member"}, {"name": "reader"}]});
    let trust = create("/v3/OS-TRUST/trusts", "trust", trust);
    let trusted = keystone.token("heat", &json!({"OS-TRUST:trust": {"id": trust}}));
    let make =
        |token: &str, name: &str| server.api().with_token(token).post("/v2/tokens", json!({ "name": name }));

    let made = make(&own, "certbot").is(201);
    let made = made.body;
    assert_eq!((&made["project_id"], &made["created_by"]), (&json!(one), &json!(ada)));
    assert_eq!(made["created_by_name"], "ada");
    let zone = json!({"name": "keys.example.", "email": "a@example.org"});
    let zone = server.api().with_token(&own).post("/v2/zones", &zone).body;
    let keys = format!("/v2/zones/{}/update_keys", zone["id"].as_str().unwrap());
    let key = server.api().with_token(&own).post(&keys, json!({"name": "k"})).body;
    assert_eq!((&key["created_by"], &key["created_by_name"]), (&json!(ada), &json!("ada")));
    let lasting = made["token"].as_str().unwrap();
    make(&credential("unrestricted", true), "ci").is(201);
    let zone = json!({"name": "example.org.", "email": "a@example.org"});
    let zone = server.api().with_token(&own).post("/v2/zones", &zone)["id"].clone();
    let update_keys = format!("/v2/zones/{}/update_keys", zone.as_str().unwrap());
    let named = json!({"name": "k"});
    let tsig_key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "ZONE", "resource_id": zone});
    server.api().with_token(&own).post(&update_keys, &named).is(201);
    for delegated in [credential("restricted", false), trusted, keystone.ec2_token(&own, &ada, &one)] {
        zones(&server, &delegated, &[]).is(200);
        for (path, body) in [("/v2/tokens", &named), (&update_keys, &named), ("/v2/tsigkeys", &tsig_key)] {
            server.api().with_token(&delegated).post(path, body).is(403).mentions("delegated access");
        }
    }
    let admin = keystone.project_token("admin", "admin");
    let admin_scope = keystone.admin("GET", "/projects?name=admin", None)["projects"][0]["id"].clone();
    let admin_user = keystone.admin("GET", "/users?name=admin", None)["users"][0]["id"].clone();
    let lent = keystone.ec2_token(&admin, admin_user.as_str().unwrap(), admin_scope.as_str().unwrap());
    let everywhere = [("X-Auth-All-Projects", "true")];
    let key = server.api().with_token(&admin).with_headers(&everywhere).post("/v2/tsigkeys", &tsig_key).body;
    let (key, secret) = (format!("/v2/tsigkeys/{}", key["id"].as_str().unwrap()), json!({"secret": "bmV3"}));
    let replace =
        |token: &String| server.api().with_token(token).with_headers(&everywhere).patch(&key, &secret).status;
    assert_eq!([&lent, &admin].map(replace), [403, 200]);
    make(lasting, "second").is(403);

    // The cache still admits a token that is revoked, or that Keystone cannot confirm.
    let revoked = keystone.project_token("ada", "one");
    zones(&server, &revoked, &[]).is(200);
    let subject = [("X-Auth-Token", revoked.as_str()), ("X-Subject-Token", revoked.as_str())];
    keystone.at.with_headers(&subject).delete("/v3/auth/tokens").is(204);
    assert_eq!((zones(&server, &revoked, &[]).status, make(&revoked, "revoked").status), (200, 401));
    keystone.kill();
    assert_eq!((zones(&server, &own, &[]).status, make(&own, "outage").status), (200, 503));
    assert_eq!(server.api().with_token(lasting).get("/v2/tokens")["metadata"]["total_count"], 2);
}

#[test]
fn application_credential_access_rules_are_enforced() {
    let folder = tempfile::tempdir().unwrap();
    let keystone = Keystone::start(folder.path(), 3600);
    let server = serve(folder.path(), &keystone, "api.quotas_verify_project_id = true\n");
    let dns = keystone.admin("POST", "/services", Some(&json!({"service": {"name": "dns", "type": "dns"}})));
    let at = json!({"service_id": dns["service"]["id"], "interface": "public", "url": "http://127.0.0.1:1", "region_id": "R1"});
    keystone.admin("POST", "/endpoints", Some(&json!({ "endpoint": at })));
    let one = keystone.make_project("one");
    let ada = keystone.make_user("ada", &one, &["member", "reader"]);
    let token = keystone.project_token("ada", "one");
    let restricted = |name: &str, rules: Value| {
        let new =
            json!({"application_credential": {"name": name, "secret": "secret", "access_rules": rules}});
        let path = format!("/v3/users/{ada}/application_credentials");
        let made = keystone.at.with_token(&token).post(&path, &new).is(201);
        let id = made.body["application_credential"]["id"].clone();
        let identity = json!({"methods": ["application_credential"], "application_credential": {"id": id, "secret": "secret"}});
        let answer = keystone.at.post("/v3/auth/tokens", json!({"auth": {"identity": identity}})).is(201);
        answer.header("X-Subject-Token").unwrap().to_owned()
    };
    let reads = restricted("reads", json!([{"service": "dns", "method": "GET", "path": "/v2/zones"}]));
    let all_below = restricted("below", json!([{"service": "dns", "method": "POST", "path": "/v2/**"}]));
    let elsewhere =
        restricted("elsewhere", json!([{"service": "compute", "method": "GET", "path": "/v2/zones"}]));

    zones(&server, &token, &[]).is(200);
    zones(&server, &reads, &[]).is(200);
    let refused = server.api().with_token(&reads).get("/v2/recordsets").is(401);
    assert!(refused.header("WWW-Authenticate").is_some());
    let new = json!({"name": "example.org.", "email": "a@example.org"});
    server.api().with_token(&reads).post("/v2/zones", &new).is(401);
    server.api().with_token(&all_below).post("/v2/zones", &new).is(202);
    zones(&server, &all_below, &[]).is(401);
    zones(&server, &elsewhere, &[]).is(401);
    // Rules apply to the path that is routed, not to a spelling of it.
    let doubled = restricted("doubled", json!([{"service": "dns", "method": "GET", "path": "/v2//**"}]));
    server.api().with_token(&reads).get("//v2//zones").is(200);
    server.api().with_token(&reads).get("//v2//recordsets").is(401);
    server.api().with_token(&doubled).get("/v2//zones").is(401);

    // Quotas can only be set for existing projects.
    let admin = keystone.project_token("admin", "admin");
    let everywhere = [("X-Auth-All-Projects", "true")];
    let set = |project: &str| {
        server
            .api()
            .with_token(&admin)
            .with_headers(&everywhere)
            .patch(&format!("/v2/quotas/{project}"), json!({"zones": 7}))
    };
    set("00000000000000000000000000000000").refused(400, "invalid_project");
    assert_eq!((set(&one).status, set(&one)["zones"].clone()), (200, json!(7)));
}

#[test]
fn only_cached_unexpired_tokens_work_during_keystone_outage() {
    let folder = tempfile::tempdir().unwrap();
    let mut keystone = Keystone::start(folder.path(), 60);
    let server = serve(folder.path(), &keystone, "auth.keystone.timeout = \"2s\"\nauth.cache_ttl = \"1s\"\n");
    let one = keystone.make_project("one");
    keystone.make_user("ada", &one, &["member", "reader"]);
    let (known, other) = (keystone.project_token("ada", "one"), keystone.token("ada", &in_project("one")));
    zones(&server, &known, &[]).is(200);

    // Keystone hangs: requests time out.
    keystone.pause();
    let refused = zones(&server, &other, &[]);
    assert_eq!((refused.status, &refused.body["type"]), (503, &json!("identity_unavailable")));
    assert!(refused.header("Retry-After").is_some());
    zones(&server, &known, &[]).is(200);
    keystone.resume();
    until("keystone answers again", || zones(&server, &other, &[]).status == 200);

    // Keystone is down.
    let later = keystone.project_token("ada", "one");
    keystone.kill();
    zones(&server, &known, &[]).is(200);
    zones(&server, &later, &[]).is(503);
    zones(&server, "gAAAAABnonsense", &[]).is(503);
    server.get("/v2/zones").is(401);
    until("the cached token expires", || match zones(&server, &known, &[]).status {
        200 => false,
        401 => true,
        other => panic!("{other}"),
    });
    zones(&server, &later, &[]).is(503);

    keystone.start_again();
    let fresh = keystone.project_token("ada", "one");
    until("new tokens are validated again", || zones(&server, &fresh, &[]).status == 200);
    zones(&server, &known, &[]).is(401);
    // An expired user token is accepted together with a service token.
    let two = keystone.make_project("two");
    keystone.make_user("nova", &two, &["service"]);
    let service = keystone.project_token("nova", "two");
    zones(&server, &known, &[("X-Service-Token", &service)]).is(200);
    zones(&server, &known, &[]).is(401);
}

#[test]
fn service_user_logs_in_by_ids_or_application_credential() {
    let folder = tempfile::tempdir().unwrap();
    let keystone = Keystone::start(folder.path(), 3600);
    let project = keystone.make_project("service");
    let user = keystone.make_user("ordain", &project, &["service", "reader"]);
    let (token, path) =
        (keystone.project_token("ordain", "service"), format!("/v3/users/{user}/application_credentials"));
    let request = json!({"application_credential": {"name": "dns", "secret": "other"}});
    let created = keystone.at.with_token(&token).post(&path, &request).body;
    let credential = created["application_credential"]["id"].as_str().unwrap();
    for login in [
        String::from("password = 'secret'\nuser_domain_id = 'default'\nproject_domain_id = 'default'"),
        format!("password = 'secret'\nuser_id = '{user}'\nproject_id = '{project}'"),
        format!("application_credential_id = '{credential}'"),
        String::from("application_credential_name = 'dns'\nuser_domain_id = 'default'"),
    ] {
        let folder = tempfile::tempdir().unwrap();
        let settings = format!(
            "auth.strategy = 'keystone'\n[auth.keystone]\nauth_url = '{}'\nuser_domain_name = 'none'\n\
             project_domain_name = 'none'\napplication_credential_secret = 'other'\n{login}\n",
            keystone.url()
        );
        let server = Server::serve_natively(folder.path(), &settings);
        assert_eq!(zones(&server, &token, &[]).status, 200, "{login}\n{}", server.log());
    }
}

#[test]
fn token_is_refused_immediately_after_sign_out() {
    let folder = tempfile::tempdir().unwrap();
    let keystone = Keystone::start(folder.path(), 3600);
    let settings = "api.console = true\nauth.keystone.revocation_interval = '0s'\nauth.cache_ttl = '1h'\n";
    let server = serve(folder.path(), &keystone, settings);
    let [token, other] = [(); 2].map(|()| keystone.project_token("ordain", "service"));
    zones(&server, &token, &[]).is(200);
    server.api().with_token(&token).delete("/console/login").is(204);
    zones(&server, &token, &[]).is(401);
    zones(&server, &other, &[]).is(200);
}
