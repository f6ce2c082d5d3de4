//! Single sign-on through the real binary, with a fake provider. The console's flows have a real one.

mod leaving;

use std::cell::Cell;
use std::net::SocketAddr;
use std::process::Command;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::support::client::{Client as _, Scope as _, Scoped};
use crate::support::doctor::Diagnosis;
use crate::support::oidc::{ACCESS_TOKEN, Provider, fields};
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::rabbitmq::certificates;
use crate::support::reply::Reply;
use crate::support::server::{Server, run};
use crate::support::wait::until;

const START: &str = "/console/login/oidc/start";
const FINISH: &str = "/console/login/oidc/finish";
const CHECK: &str = "single sign-on";

struct SignOnServer {
    server: Server,
    folder: TempDir,
    /// Each request comes from another address, so that the rate limit does not apply.
    clients: Cell<u8>,
}

impl SignOnServer {
    fn start(issuer: &str, settings: &str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let settings = format!(
            r#"
            log.level = "debug"
            api.console = true
            api.api_base_uri = "https://dns.example/prefix/"
            api.enable_proxy_headers_parsing = true
            auth.strategy = "token"
            auth.oidc.issuer = "{issuer}"
            auth.oidc.group_pattern = "dns-{{project}}-{{role}}"
            auth.oidc.groups = [{{ group = "operators", project = "ops", roles = ["admin"] }}]
            {settings}"#
        );
        Self { server: Server::serve_natively(folder.path(), &settings), folder, clients: Cell::new(0) }
    }

    /// A client with an address of its own.
    fn browser(&self) -> Scoped<SocketAddr> {
        let client = format!("192.0.2.{}", self.clients.replace(self.clients.get() + 1));
        self.server.api().with_headers(&[("X-Forwarded-For", &client)])
    }

    fn user(&self, token: &str) -> Scoped<SocketAddr> {
        self.server.api().with_token(token)
    }

    /// Returns the body that the console would send once it is back from the provider.
    fn authorize(&self, provider: &Provider) -> Value {
        let started = self.browser().post_empty(START).is(200);
        json!({"code": provider.authorize(started["url"].as_str().unwrap()), "verifier": started["verifier"]})
    }

    fn sign_in(&self, provider: &Provider, project: Option<&str>) -> Reply {
        let mut body = self.authorize(provider);
        body["project_id"] = json!(project);
        self.browser().post(FINISH, &body)
    }

    fn config(&self) -> String {
        self.folder.path().join("ordain.toml").display().to_string()
    }

    fn operator_token(&self) -> String {
        run(&["token", "create", "ci", "--project", "web", "--config", &self.config()])
            .unwrap()
            .trim()
            .to_owned()
    }

    fn doctor(&self) -> Diagnosis {
        Diagnosis::of(Command::new(program()).args([
            "doctor",
            "--services",
            "api",
            "--config",
            &self.config(),
        ]))
    }
}

#[track_caller]
fn token(answer: &Reply) -> String {
    assert_eq!((answer.status, answer.header("Cache-Control")), (201, Some("no-store")), "{}", answer.text);
    answer.body["token"].as_str().unwrap().to_owned()
}

#[test]
fn sign_in_gives_a_token_that_sign_out_revokes() {
    let provider = Provider::start(free_port(), None);
    let site = SignOnServer::start(&provider.issuer, "auth.oidc.client_secret = \"hunter:2 %\"");
    assert_eq!(site.server.read("/console/login"), json!({"strategy": "token", "oidc": true}));
    let started = site.browser().post_empty(START).body;
    let url = started["url"].as_str().unwrap();
    let request = fields(url.split_once('?').unwrap().1);
    assert_eq!(request["redirect_uri"], "https://dns.example/prefix/console/");
    assert_eq!((&*request["scope"], &json!(request["state"])), ("openid profile email", &started["state"]));
    assert!(!url.contains(started["verifier"].as_str().unwrap()));

    // The API keeps nothing between the two steps.
    let (body, mut site) = (site.authorize(&provider), site);
    site.server.kill();
    site.server.start_again();
    let answer = site.browser().post(FINISH, &body);
    let first = token(&answer);
    assert_eq!((&answer.body["name"], &answer.body["project_id"]), (&json!("ada"), &json!("web")));
    let basic = STANDARD.encode("ordain:hunter%3A2%20%25");
    assert_eq!(provider.token_request()["authorization"], format!("Basic {basic}"));
    site.browser().post(FINISH, &body).is(401).mentions("refused the authorization code");

    let session = site.user(&first).get("/v2/session").body;
    assert_eq!(
        (&session["user_id"], &session["is_admin"]),
        (&json!(provider.issuer.clone() + "#u-17"), &json!(false))
    );
    let zone = json!({"name": "example.org.", "email": "a@example.org"});
    assert_eq!(site.user(&first).post("/v2/zones", &zone)["project_id"], "web");
    assert_eq!(site.user(&first).get("/v2/zones")["zones"][0]["name"], "example.org.");
    let made = site.user(&first).post("/v2/tokens", json!({"name": "certbot"})).body;

    let by_user = site.user(&first).get("/v2/tokens").body;
    assert_eq!(by_user["tokens"][0]["created_by"], session["user_id"], "{by_user}");

    // Signing out ends neither the user's other sign-ins nor any API token.
    let (second, operator) = (token(&site.sign_in(&provider, None)), site.operator_token());
    let made = made["token"].as_str().unwrap();
    for token in [first.as_str(), &first, &operator, made] {
        site.user(token).delete("/console/login").is(204);
    }
    let statuses = |site: &SignOnServer| {
        [first.as_str(), &second, &operator, made].map(|token| site.user(token).get("/v2/zones").status)
    };
    assert_eq!(statuses(&site), [401, 200, 200, 200]);
    site.server.kill();
    site.server.start_again();
    assert_eq!(statuses(&site), [401, 200, 200, 200]);

    let log = site.server.log();
    let (code, verifier) = (body["code"].as_str().unwrap(), body["verifier"].as_str().unwrap());
    for secret in ["hunter", &basic, ACCESS_TOKEN, &first, code, verifier] {
        assert!(!log.contains(secret), "{secret} is in the log");
    }
}

#[test]
fn wrong_answers_are_refused_with_their_cause() {
    let provider = Provider::start(free_port(), None);
    let site = SignOnServer::start(&provider.issuer, "");
    let no_groups = json!({"groups": null});
    for (script, status, text) in [
        (json!({"id_token": {"iss": "https://other.example"}}), 401, "has the issuer"),
        (json!({"id_token": {"aud": ["other"]}}), 401, "has the audience"),
        (json!({"id_token": {"aud": ["ordain", "other"], "azp": "other"}}), 401, "azp"),
        (json!({"id_token": {"aud": ["ordain", "other"]}}), 401, "no claim azp"),
        (json!({"id_token": {"nonce": "other"}}), 401, "nonce"),
        (json!({"id_token": {"exp": 1}}), 401, "expired"),
        (json!({"userinfo": {"sub": "u-18", "groups": ["operators"]}}), 401, "another user"),
        (json!({"id_token": {"groups": null, "_claim_names": {"groups": "a"}}}), 401, "too many"),
        (json!({"id_token": {"groups": ["sales", "dns-web-admin"]}}), 403, "dns-web-admin, sales"),
        (json!({"id_token": no_groups}), 403, "scopes and groups_claim"),
        (json!({"id_token": no_groups, "userinfo_status": 403}), 503, "userinfo endpoint"),
        (json!({"id_token": no_groups, "userinfo_status": 502}), 503, "identity_unavailable"),
        (json!({"token_error": "invalid_client"}), 503, "client_secret"),
    ] {
        provider.script(script);
        site.sign_in(&provider, None).is(status).mentions(text);
    }
    for (discovery, text) in [
        (json!({"issuer": provider.issuer.trim_end_matches('/')}), "but [auth.oidc] issuer is"),
        (json!({"authorization_endpoint": "javascript:void(0)"}), "is not an https:// URL"),
        (json!({"token_endpoint": null}), "not an OpenID Connect discovery document"),
    ] {
        provider.script(json!({"discovery": discovery}));
        site.browser().post_empty(START).is(503).mentions(text);
    }
    site.doctor().finds(CHECK, "discovery document", "issuer");

    provider.script(Value::Null);
    let (mut mixed, other) = (site.authorize(&provider), site.authorize(&provider));
    mixed["verifier"] = other["verifier"].clone();
    site.browser().post(FINISH, &mixed).is(401).mentions("authorization code");
    site.browser().post(FINISH, json!({"id_token": "e30.e30."})).is(400).mentions("code and verifier");
    token(&site.browser().post(FINISH, &other));
}

#[test]
fn client_secret_is_sent_by_the_configured_method_and_never_quoted() {
    let provider = Provider::start(free_port(), None);
    let settings =
        "auth.oidc.client_secret = \"s&t\"\nauth.oidc.token_endpoint_auth_method = \"client_secret_post\"";
    let site = SignOnServer::start(&provider.issuer, settings);
    let both = ["client_secret_basic", "client_secret_post"];
    provider.script(json!({"discovery": {"token_endpoint_auth_methods_supported": both}}));
    token(&site.sign_in(&provider, None));
    let request = provider.token_request();
    assert_eq!((&*request["client_secret"], request.get("authorization")), ("s&t", None));

    for (description, shown) in [
        ("registered for another method", "registered for another method"),
        ("s&t is wrong", "quotes a secret"),
        ("bad form: client_secret=s%26t", "quotes a secret"),
    ] {
        provider.script(json!({"token_error": "invalid_client", "token_error_description": description}));
        site.sign_in(&provider, None).is(503).mentions(shown).mentions("token_endpoint_auth_method");
    }
    assert!(!site.server.log().contains("s&t"));
}

#[test]
fn groups_decide_the_projects_and_roles() {
    let provider = Provider::start(free_port(), None);
    let site = SignOnServer::start(&provider.issuer, "auth.oidc.groups_claim = \"realm_access.roles\"");
    let groups = |names: &[&str]| json!({"realm_access": {"roles": names}});
    let (id_token, userinfo) = (groups(&["dns-web-shop-reader"]), groups(&["operators"]));
    provider.script(json!({"id_token": id_token, "userinfo": userinfo}));
    for project in [None, Some("web")] {
        let choice = site.sign_in(&provider, project);
        assert_eq!((choice.status, choice.body), (200, json!({"projects": ["ops", "web-shop"]})));
    }
    let [admin, reader] = ["ops", "web-shop"].map(|project| token(&site.sign_in(&provider, Some(project))));
    let session = |token: &str| site.user(token).get("/v2/session").body;
    assert_eq!(session(&admin)["is_admin"], true);
    assert_eq!(
        (&session(&reader)["project_id"], &session(&reader)["roles"]),
        (&json!("web-shop"), &json!(["reader"]))
    );
    let zone = json!({"name": "example.org.", "email": "a@example.org"});
    site.user(&reader).post("/v2/zones", &zone).is(403);

    // The groups in the ID token suffice.
    provider.script(json!({"id_token": id_token, "userinfo_status": 401}));
    assert_eq!(session(&token(&site.sign_in(&provider, None)))["project_id"], "web-shop");
    // A public client has no secret.
    let request = provider.token_request();
    assert_eq!(
        Vec::from_iter(request.keys()),
        ["client_id", "code", "code_verifier", "grant_type", "redirect_uri"]
    );
}

#[test]
fn token_expires_after_its_lifetime() {
    let provider = Provider::start(free_port(), None);
    let site = SignOnServer::start(&provider.issuer, "auth.oidc.token_lifetime = \"5s\"");
    let token = token(&site.sign_in(&provider, None));
    site.user(&token).get("/v2/zones").is(200);
    until("the token expires", || site.user(&token).get("/v2/zones").status == 401);
}

#[test]
fn maintenance_mode_admits_only_its_role() {
    let provider = Provider::start(free_port(), None);
    let site = SignOnServer::start(&provider.issuer, "api.maintenance_mode = true");
    provider.script(json!({"userinfo": {"groups": ["operators"]}}));
    site.sign_in(&provider, Some("web")).is(503);
    token(&site.sign_in(&provider, Some("ops")));
}

#[test]
fn https_provider_is_verified_against_the_ca_file() {
    let (folder, at) = (tempfile::tempdir().unwrap(), free_port());
    certificates(folder.path(), at);
    let provider = Provider::start(at, Some(folder.path()));
    let distrusting = SignOnServer::start(&provider.issuer, "");
    distrusting.browser().post_empty(START).is(503).mentions("identity_unavailable");
    distrusting.doctor().finds(CHECK, "certificate", "ca_file");

    let ca_file = folder.path().join("ca.pem");
    let site = SignOnServer::start(
        &provider.issuer,
        &format!("auth.oidc.client_secret = \"s&t\"\nauth.oidc.ca_file = {ca_file:?}"),
    );
    provider.script(json!({"discovery": {"token_endpoint_auth_methods_supported": ["client_secret_post"]}}));
    token(&site.sign_in(&provider, None));
    let request = provider.token_request();
    assert_eq!((&*request["client_secret"], request.get("authorization")), ("s&t", None));
    site.doctor().passes(CHECK, &provider.issuer).passes("certificates", "auth.oidc.ca_file");

    provider.script(json!({"discovery": {"token_endpoint": format!("http://{at}/staff/token")}}));
    site.browser().post_empty(START).is(503).mentions("is not an https:// URL");
}

#[test]
fn api_starts_and_tokens_work_while_the_provider_is_down() {
    let at = free_port();
    let site = SignOnServer::start(&format!("http://{at}/staff/"), "");
    site.user(&site.operator_token()).get("/v2/zones").is(200);
    site.server.get("/console/login").is(200);
    site.browser().post_empty(START).is(503).mentions("identity_unavailable");
    site.doctor().finds(CHECK, "openid-configuration failed", "start the identity provider");

    // One client gets a burst of ten requests, then one a second.
    let body = json!({"code": "c", "verifier": "v"});
    for path in [FINISH, START] {
        assert!((0..200).any(|_| site.server.post(path, &body).status == 429), "{path}");
    }
    token(&site.sign_in(&Provider::start(at, None), None));
}
