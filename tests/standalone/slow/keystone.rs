//! The `keystone` auth strategy, with a real Keystone and a real server process.

use std::path::Path;

use crate::support::keystone::{Keystone, in_project};
use crate::support::server::Server;
use serde_json::{Value, json};

use crate::support::http::{Answer, send};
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

/// Sends a request with a token and extra headers.
fn ask(
    server: &Server,
    method: &str,
    path: &str,
    token: &str,
    more: &[(&str, &str)],
    body: Option<&Value>,
) -> Answer {
    let headers = [&[("X-Auth-Token", token)], more].concat();
    send(server.api(), method, path, &headers, body)
}

fn zones(server: &Server, token: &str, more: &[(&str, &str)]) -> Answer {
    ask(server, "GET", "/v2/zones", token, more, None)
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
        let refused = send(server.api(), "GET", "/v2/zones", headers, None);
        assert_eq!(refused.status, 401);
        assert_eq!(
            refused.header("WWW-Authenticate"),
            Some("Keystone uri=\"https://keystone.example.org/v3\"")
        );
        assert_eq!(refused.json()["error"]["code"], 401);
        assert_eq!(refused.json()["error"]["title"], "Unauthorized");
    }
    assert_eq!(zones(&server, "gAAAAABnonsense", &[]).status, 401);
    assert_eq!(send(server.api(), "GET", "/", &[], None).status, 200);

    // A member's zone belongs to the token's project, regardless of other headers.
    let ada = keystone.project_token("ada", "one");
    let new = json!({"name": "example.org.", "email": "a@example.org"});
    let lies = [("X-Auth-Project-ID", two.as_str()), ("X-Tenant-Id", two.as_str()), ("X-Roles", "admin")];
    let made = ask(&server, "POST", "/v2/zones", &ada, &lies, Some(&new));
    assert_eq!((made.status, &made.json()["project_id"]), (202, &json!(one)), "{}", made.body);
    let id = made.json()["id"].as_str().unwrap().to_owned();

    // A reader in another project cannot see the zone, create zones, or use the all-projects and sudo headers.
    let ben = keystone.project_token("ben", "two");
    assert_eq!(zones(&server, &ben, &[]).json()["zones"], json!([]));
    let foreign = ask(&server, "GET", &format!("/v2/zones/{id}"), &ben, &[], None);
    assert_eq!((foreign.status, &foreign.json()["type"]), (404, &json!("zone_not_found")));
    assert_eq!(ask(&server, "POST", "/v2/zones", &ben, &[], Some(&new)).json()["type"], "forbidden");
    for switch in [("X-Auth-All-Projects", "true"), ("X-Auth-Sudo-Project-ID", one.as_str())] {
        let refused = zones(&server, &ben, &[switch]);
        assert_eq!((refused.status, refused.body.as_str()), (403, ""));
        assert!(refused.header("Content-Type").unwrap().starts_with("text/html"));
    }

    // An administrator can use both headers.
    let admin = keystone.project_token("admin", "admin");
    assert_eq!(zones(&server, &admin, &[]).json()["zones"], json!([]));
    for switch in [("X-Auth-All-Projects", "true"), ("X-Auth-Sudo-Project-ID", one.as_str())] {
        assert_eq!(zones(&server, &admin, &[switch]).json()["zones"][0]["id"], id);
    }

    // System-scoped, domain-scoped and unscoped tokens.
    let system = keystone.token("admin", &json!({"system": {"all": true}}));
    let refused = zones(&server, &system, &[]);
    assert_eq!((refused.status, &refused.json()["type"]), (403, &json!("invalid_token_scope")));
    assert_eq!(zones(&server, &system, &[("X-Auth-All-Projects", "true")]).status, 403);
    let role = keystone.role("admin");
    let me = keystone.admin("GET", "/users?name=admin", None)["users"][0]["id"].as_str().unwrap().to_owned();
    keystone.admin("PUT", &format!("/domains/default/users/{me}/roles/{role}"), None);
    let domain = keystone.token("admin", &json!({"domain": {"id": "default"}}));
    assert_eq!(zones(&server, &domain, &[]).json()["type"], "invalid_token_scope");
    let unscoped = keystone.token("ada", &Value::Null);
    assert_eq!(zones(&server, &unscoped, &[]).json()["type"], "forbidden");
    assert_eq!(ask(&server, "GET", "/v2/limits", &unscoped, &[], None).status, 200);

    // Service tokens: valid, without the service role, and invalid.
    let service = keystone.project_token("nova", "two");
    assert_eq!(zones(&server, &ada, &[("X-Service-Token", &service)]).status, 200);
    // A token without the service role is ignored by default.
    assert_eq!(zones(&server, &ada, &[("X-Service-Token", &ben)]).status, 200);
    assert_eq!(zones(&server, &ada, &[("X-Service-Token", "nonsense")]).status, 401);

    // Revocation takes effect long before the cache entry expires, for a single token and for a disabled user.
    assert_eq!(zones(&server, &ada, &[]).status, 200);
    let subject = [("X-Auth-Token", admin.as_str()), ("X-Subject-Token", ada.as_str())];
    assert_eq!(keystone.send("DELETE", "/v3/auth/tokens", &subject, None).status, 204);
    until("the revoked token is rejected", || zones(&server, &ada, &[]).status == 401);
    let ada = keystone.project_token("ada", "one");
    assert_eq!(zones(&server, &ada, &[]).status, 200);
    assert_eq!(zones(&server, &service, &[]).status, 403);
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
        let made = keystone.send("POST", path, &[("X-Auth-Token", &own)], Some(&json!({ kind: fields })));
        assert_eq!(made.status, 201, "{}", made.body);
        made.json()[kind]["id"].clone()
    };
    let credential = |name: &str, unrestricted: bool| {
        let fields = json!({"name": name, "secret": "secret", "unrestricted": unrestricted});
        let id =
            create(&format!("/v3/users/{ada}/application_credentials"), "application_credential", fields);
        let identity = json!({"methods": ["application_credential"], "application_credential": {"id": id, "secret": "secret"}});
        let answer =
            keystone.send("POST", "/v3/auth/tokens", &[], Some(&json!({"auth": {"identity": identity}})));
        answer.header("X-Subject-Token").unwrap().to_owned()
    };
    let trust = json!({"trustor_user_id": ada, "trustee_user_id": heat, "project_id": one, "impersonation": true,
                       "roles": [{"name": "member"}, {"name": "reader"}]});
    let trust = create("/v3/OS-TRUST/trusts", "trust", trust);
    let trusted = keystone.token("heat", &json!({"OS-TRUST:trust": {"id": trust}}));
    let make = |token: &str, name: &str| {
        ask(&server, "POST", "/v2/tokens", token, &[], Some(&json!({ "name": name })))
    };

    let made = make(&own, "certbot");
    assert_eq!(made.status, 201, "{}", made.body);
    let made = made.json();
    assert_eq!((&made["project_id"], &made["created_by"]), (&json!(one), &json!(ada)));
    assert_eq!(made["created_by_name"], "ada");
    let zone = json!({"name": "keys.example.", "email": "a@example.org"});
    let zone = ask(&server, "POST", "/v2/zones", &own, &[], Some(&zone)).json();
    let keys = format!("/v2/zones/{}/update_keys", zone["id"].as_str().unwrap());
    let key = ask(&server, "POST", &keys, &own, &[], Some(&json!({"name": "k"}))).json();
    assert_eq!((&key["created_by"], &key["created_by_name"]), (&json!(ada), &json!("ada")));
    let lasting = made["token"].as_str().unwrap();
    assert_eq!(make(&credential("unrestricted", true), "ci").status, 201);
    let zone = json!({"name": "example.org.", "email": "a@example.org"});
    let zone = ask(&server, "POST", "/v2/zones", &own, &[], Some(&zone)).json()["id"].clone();
    let update_keys = format!("/v2/zones/{}/update_keys", zone.as_str().unwrap());
    let named = json!({"name": "k"});
    let tsig_key = json!({"name": "k", "algorithm": "hmac-sha256", "secret": "c2VjcmV0", "scope": "ZONE", "resource_id": zone});
    assert_eq!(ask(&server, "POST", &update_keys, &own, &[], Some(&named)).status, 201);
    for delegated in [credential("restricted", false), trusted, keystone.ec2_token(&own, &ada, &one)] {
        assert_eq!(zones(&server, &delegated, &[]).status, 200);
        for (path, body) in [("/v2/tokens", &named), (&update_keys, &named), ("/v2/tsigkeys", &tsig_key)] {
            let refused = ask(&server, "POST", path, &delegated, &[], Some(body));
            assert!(
                refused.status == 403 && refused.body.contains("delegated access"),
                "{path}: {refused:?}"
            );
        }
    }
    let admin = keystone.project_token("admin", "admin");
    let admin_scope = keystone.admin("GET", "/projects?name=admin", None)["projects"][0]["id"].clone();
    let admin_user = keystone.admin("GET", "/users?name=admin", None)["users"][0]["id"].clone();
    let lent = keystone.ec2_token(&admin, admin_user.as_str().unwrap(), admin_scope.as_str().unwrap());
    let everywhere = [("X-Auth-All-Projects", "true")];
    let key = ask(&server, "POST", "/v2/tsigkeys", &admin, &everywhere, Some(&tsig_key)).json();
    let (key, secret) = (format!("/v2/tsigkeys/{}", key["id"].as_str().unwrap()), json!({"secret": "bmV3"}));
    let replace = |token: &String| ask(&server, "PATCH", &key, token, &everywhere, Some(&secret)).status;
    assert_eq!([&lent, &admin].map(replace), [403, 200]);
    assert_eq!(make(lasting, "second").status, 403);

    // The cache still admits a token that is revoked, or that Keystone cannot confirm.
    let revoked = keystone.project_token("ada", "one");
    assert_eq!(zones(&server, &revoked, &[]).status, 200);
    let subject = [("X-Auth-Token", revoked.as_str()), ("X-Subject-Token", revoked.as_str())];
    assert_eq!(keystone.send("DELETE", "/v3/auth/tokens", &subject, None).status, 204);
    assert_eq!((zones(&server, &revoked, &[]).status, make(&revoked, "revoked").status), (200, 401));
    keystone.kill();
    assert_eq!((zones(&server, &own, &[]).status, make(&own, "outage").status), (200, 503));
    assert_eq!(ask(&server, "GET", "/v2/tokens", lasting, &[], None).json()["metadata"]["total_count"], 2);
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
        let made = keystone.send("POST", &path, &[("X-Auth-Token", &token)], Some(&new));
        assert_eq!(made.status, 201, "{}", made.body);
        let id = made.json()["application_credential"]["id"].clone();
        let identity = json!({"methods": ["application_credential"], "application_credential": {"id": id, "secret": "secret"}});
        let answer =
            keystone.send("POST", "/v3/auth/tokens", &[], Some(&json!({"auth": {"identity": identity}})));
        assert_eq!(answer.status, 201, "{}", answer.body);
        answer.header("X-Subject-Token").unwrap().to_owned()
    };
    let reads = restricted("reads", json!([{"service": "dns", "method": "GET", "path": "/v2/zones"}]));
    let all_below = restricted("below", json!([{"service": "dns", "method": "POST", "path": "/v2/**"}]));
    let elsewhere =
        restricted("elsewhere", json!([{"service": "compute", "method": "GET", "path": "/v2/zones"}]));

    assert_eq!(zones(&server, &token, &[]).status, 200);
    assert_eq!(zones(&server, &reads, &[]).status, 200);
    let refused = ask(&server, "GET", "/v2/recordsets", &reads, &[], None);
    assert_eq!(refused.status, 401);
    assert!(refused.header("WWW-Authenticate").is_some());
    let new = json!({"name": "example.org.", "email": "a@example.org"});
    assert_eq!(ask(&server, "POST", "/v2/zones", &reads, &[], Some(&new)).status, 401);
    assert_eq!(ask(&server, "POST", "/v2/zones", &all_below, &[], Some(&new)).status, 202);
    assert_eq!(zones(&server, &all_below, &[]).status, 401);
    assert_eq!(zones(&server, &elsewhere, &[]).status, 401);

    // Quotas can only be set for existing projects.
    let admin = keystone.project_token("admin", "admin");
    let everywhere = [("X-Auth-All-Projects", "true")];
    let set = |project: &str| {
        ask(
            &server,
            "PATCH",
            &format!("/v2/quotas/{project}"),
            &admin,
            &everywhere,
            Some(&json!({"zones": 7})),
        )
    };
    let refused = set("00000000000000000000000000000000");
    assert_eq!(
        (refused.status, &refused.json()["type"]),
        (400, &json!("invalid_project")),
        "{}",
        refused.body
    );
    assert_eq!((set(&one).status, set(&one).json()["zones"].clone()), (200, json!(7)));
}

#[test]
fn only_cached_unexpired_tokens_work_during_keystone_outage() {
    let folder = tempfile::tempdir().unwrap();
    let mut keystone = Keystone::start(folder.path(), 60);
    let server = serve(folder.path(), &keystone, "auth.keystone.timeout = \"2s\"\nauth.cache_ttl = \"1s\"\n");
    let one = keystone.make_project("one");
    keystone.make_user("ada", &one, &["member", "reader"]);
    let (known, other) = (keystone.project_token("ada", "one"), keystone.token("ada", &in_project("one")));
    assert_eq!(zones(&server, &known, &[]).status, 200);

    // Keystone hangs: requests time out.
    keystone.pause();
    let refused = zones(&server, &other, &[]);
    assert_eq!((refused.status, &refused.json()["type"]), (503, &json!("identity_unavailable")));
    assert!(refused.header("Retry-After").is_some());
    assert_eq!(zones(&server, &known, &[]).status, 200);
    keystone.resume();
    until("keystone answers again", || zones(&server, &other, &[]).status == 200);

    // Keystone is down.
    let later = keystone.project_token("ada", "one");
    keystone.kill();
    assert_eq!(zones(&server, &known, &[]).status, 200);
    assert_eq!(zones(&server, &later, &[]).status, 503);
    assert_eq!(zones(&server, "gAAAAABnonsense", &[]).status, 503);
    assert_eq!(send(server.api(), "GET", "/v2/zones", &[], None).status, 401);
    until("the cached token expires", || match zones(&server, &known, &[]).status {
        200 => false,
        401 => true,
        other => panic!("{other}"),
    });
    assert_eq!(zones(&server, &later, &[]).status, 503);

    keystone.start_again();
    let fresh = keystone.project_token("ada", "one");
    until("new tokens are validated again", || zones(&server, &fresh, &[]).status == 200);
    assert_eq!(zones(&server, &known, &[]).status, 401);
    // An expired user token is accepted together with a service token.
    let two = keystone.make_project("two");
    keystone.make_user("nova", &two, &["service"]);
    let service = keystone.project_token("nova", "two");
    assert_eq!(zones(&server, &known, &[("X-Service-Token", &service)]).status, 200);
    assert_eq!(zones(&server, &known, &[]).status, 401);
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
    let created = keystone.send("POST", &path, &[("X-Auth-Token", &token)], Some(&request)).json();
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
    assert_eq!(zones(&server, &token, &[]).status, 200);
    assert_eq!(ask(&server, "DELETE", "/console/login", &token, &[], None).status, 204);
    assert_eq!(zones(&server, &token, &[]).status, 401);
    assert_eq!(zones(&server, &other, &[]).status, 200);
}
