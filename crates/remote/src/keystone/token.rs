//! Parses Keystone's token and revocation event bodies.
//!
//! A token that does not parse completely is rejected. Each field that affects authorization is either required or has
//! an unambiguous default.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordain_domain::auth::access_rule::{AccessRule, PathPattern};
use ordain_domain::auth::credentials::{Catalogue, Endpoint, Revocation, Verified};
use ordain_domain::auth::identity::{Identity, TokenScope};
use ordain_domain::ids::ProjectId;
use ordain_domain::time::Timestamp;
use serde::Deserialize;
use serde_json::Value;

#[derive(Deserialize)]
struct Envelope {
    token: Token,
}

#[derive(Deserialize)]
struct Token {
    user: Named,
    expires_at: String,
    issued_at: String,
    #[serde(default)]
    roles: Vec<Role>,
    project: Option<Named>,
    domain: Option<Named>,
    system: Option<BTreeMap<String, Value>>,
    #[serde(default)]
    audit_ids: Vec<String>,
    #[serde(default)]
    catalog: Vec<Service>,
    application_credential: Option<ApplicationCredential>,
}

#[derive(Deserialize)]
struct ApplicationCredential {
    access_rules: Option<Vec<Rule>>,
}

#[derive(Deserialize)]
struct Rule {
    service: String,
    method: String,
    path: String,
}

#[derive(Deserialize)]
struct Named {
    id: String,
}

#[derive(Deserialize)]
struct Role {
    name: String,
}

#[derive(Deserialize)]
struct Service {
    #[serde(rename = "type")]
    kind: String,
    #[serde(default)]
    endpoints: Vec<ServiceEndpoint>,
}

#[derive(Deserialize)]
struct ServiceEndpoint {
    interface: String,
    url: String,
    region_id: Option<String>,
    region: Option<String>,
}

/// Returns `None` if the body is not a valid token description.
pub(super) fn parse(body: &[u8]) -> Option<Verified> {
    let Envelope { token } = serde_json::from_slice(body).ok()?;
    let scope = match (&token.system, &token.domain, &token.project) {
        (Some(_), None, None) => TokenScope::System,
        (None, Some(_), None) => TokenScope::Domain,
        (None, None, _) => TokenScope::Project,
        _ => return None,
    };
    let project = token.project.map(|project| project.id);
    if token.user.id.is_empty() || project.as_deref() == Some("") {
        return None;
    }
    let endpoints = token.catalog.into_iter().flat_map(|Service { kind, endpoints }| {
        endpoints.into_iter().map(move |endpoint| Endpoint {
            service: kind.clone(),
            interface: endpoint.interface,
            region: endpoint.region_id.or(endpoint.region).unwrap_or_default(),
            url: endpoint.url,
        })
    });
    Some(Verified {
        identity: Identity {
            user: Some(token.user.id),
            project: project.map(ProjectId::new),
            roles: token.roles.into_iter().map(|role| role.name).collect(),
            scope,
            ..Identity::default()
        },
        expires_at: Some(parse_time(&token.expires_at)?),
        issued_at: parse_time(&token.issued_at)?,
        audit_ids: token.audit_ids,
        catalogue: Arc::new(Catalogue { endpoints: endpoints.collect() }),
        access_rules: token.application_credential.and_then(|credential| credential.access_rules).map(
            |rules| {
                let read = |Rule { service, method, path }| AccessRule {
                    service,
                    method,
                    path: PathPattern::new(&path),
                };
                rules.into_iter().map(read).collect()
            },
        ),
    })
}

/// The methods of Keystone by which users authenticate themselves.
const DIRECT_METHODS: &[&str] =
    &["password", "totp", "external", "kerberos", "x509", "mapped", "openid", "saml2"];

/// The name of the token's user, which is unique only within the user's domain.
pub(super) fn user_name(body: &[u8]) -> Option<String> {
    let body: Value = serde_json::from_slice(body).ok()?;
    body.pointer("/token/user/name")?.as_str().map(str::to_owned)
}

/// Whether the token's holder may create credentials that outlast it. False for a body that does not say so clearly.
///
/// A trust, an OAuth grant, an EC2 credential and a restricted application credential lend a user's roles until they are
/// withdrawn. Access rules would not bind the new credential. Some releases of Keystone list no method for such a token,
/// and only `token` once it is exchanged for another, so that method alone proves nothing.
pub(super) fn may_delegate(body: &[u8]) -> bool {
    let body: Value = serde_json::from_slice(body).unwrap_or_default();
    let Some(token) = body.get("token") else { return false };
    let Some(methods) = token.get("methods").and_then(Value::as_array) else { return false };
    let credential = token.get("application_credential");
    let is_unrestricted = |credential: &Value| {
        credential.get("restricted").and_then(Value::as_bool) == Some(false)
            && credential.get("access_rules").is_none_or(Value::is_null)
    };
    let is_direct = |method: &Value| match method.as_str() {
        Some("application_credential") => credential.is_some(),
        Some(method) => DIRECT_METHODS.contains(&method),
        None => false,
    };
    let is_lent = ["OS-TRUST:trust", "OS-OAUTH1"].into_iter().any(|key| token.get(key).is_some());
    methods.iter().any(is_direct)
        && methods.iter().all(|method| is_direct(method) || method == "token")
        && credential.is_none_or(is_unrestricted)
        && !is_lent
}

#[derive(Deserialize)]
struct Events {
    events: Vec<Event>,
}

#[derive(Deserialize)]
struct Event {
    audit_id: Option<String>,
    audit_chain_id: Option<String>,
    user_id: Option<String>,
    project_id: Option<String>,
    issued_before: Option<String>,
}

/// Returns `None` if the body is not a valid event list.
pub(super) fn revocations(body: &[u8]) -> Option<Vec<Revocation>> {
    let Events { events } = serde_json::from_slice(body).ok()?;
    let read = |event: Event| Revocation {
        audit_id: event.audit_id,
        audit_chain_id: event.audit_chain_id,
        user: event.user_id,
        project: event.project_id,
        // Keystone truncates this time to the second, but not the times it is compared with.
        issued_before: event.issued_before.as_deref().and_then(parse_time).map(end_of_second),
    };
    Some(events.into_iter().map(read).collect())
}

fn parse_time(text: &str) -> Option<Timestamp> {
    let parsed: jiff::Timestamp = text.parse().ok()?;
    Some(Timestamp::from_micros(parsed.as_microsecond()))
}

const fn end_of_second(time: Timestamp) -> Timestamp {
    Timestamp::from_micros(time.seconds().saturating_mul(1_000_000).saturating_add(999_999))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn token(change: impl FnOnce(&mut Value)) -> Option<Verified> {
        let mut body = json!({"token": {
            "methods": ["password"], "user": {"id": "u1", "name": "ada", "domain": {"id": "default", "name": "Default"}},
            "audit_ids": ["a", "c"], "expires_at": "2026-01-01T01:00:00.000000Z", "issued_at": "2026-01-01T00:00:00.000000Z",
            "project": {"id": "p1", "name": "p", "domain": {"id": "default", "name": "Default"}}, "is_domain": false,
            "roles": [{"id": "1", "name": "member"}, {"id": "2", "name": "reader"}],
            "catalog": [{"type": "network", "name": "neutron", "id": "n", "endpoints": [
                {"id": "e", "interface": "public", "region_id": "R1", "region": "R1", "url": "http://n"}]}],
        }});
        change(&mut body["token"]);
        parse(body.to_string().as_bytes())
    }

    #[test]
    fn access_rules_must_be_well_formed() {
        let with = |rules: Value| {
            token(|t| {
                t["application_credential"] = json!({"id": "a", "restricted": true, "access_rules": rules});
            })
        };
        let rule = json!({"id": "r", "service": "dns", "method": "GET", "path": "/v2/zones/*"});
        let rules = with(json!([rule])).unwrap().access_rules.unwrap();
        assert!(rules[0].covers("dns", "GET", "/v2/zones/1"));
        assert_eq!(with(json!([])).unwrap().access_rules, Some(Vec::new()));
        assert_eq!(with(Value::Null).unwrap().access_rules, None);
        assert_eq!(token(|_| ()).unwrap().access_rules, None);
        assert!(with(json!([{"service": "dns"}])).is_none());
        assert!(with(json!("all")).is_none());
    }

    #[test]
    fn only_a_user_or_an_unrestricted_credential_may_delegate() {
        let by = |credential: Value| json!({"methods": ["application_credential"], "application_credential": credential});
        for (token, expected) in [
            (json!({"methods": ["password"]}), true),
            (by(json!({"restricted": false})), true),
            (by(json!({"restricted": true})), false),
            (by(json!({"id": "a"})), false),
            (by(json!({"restricted": false, "access_rules": []})), false),
            (json!({"methods": ["token", "application_credential"]}), false),
            (json!({"methods": ["password"], "OS-TRUST:trust": {"id": "t"}}), false),
            (json!({"methods": ["token"], "OS-OAUTH1": {}}), false),
            (json!({"methods": ["oauth1"]}), false),
            (json!({"methods": ["ec2credential"]}), false),
            (json!({}), false),
            (json!({"methods": ["token", "openid"]}), true),
            (json!({"methods": ["password", "totp"]}), true),
            (json!({"methods": []}), false),
            (json!({"methods": ["token"]}), false),
            (json!({"methods": ["password", "oauth2_credential"]}), false),
            (json!({"methods": ["password", null]}), false),
            (json!({"methods": [], "application_credential": {"restricted": false}}), false),
            (json!({"methods": ["password"], "application_credential": {"restricted": true}}), false),
        ] {
            assert_eq!(may_delegate(json!({"token": token}).to_string().as_bytes()), expected, "{token}");
        }
        assert!(!may_delegate(b"<html>"));
    }

    #[test]
    fn parses_token_scopes() {
        let project = token(|_| ()).unwrap();
        assert_eq!(project.identity.project, Some(ProjectId::new("p1")));
        assert_eq!(project.identity.roles, ["member", "reader"]);
        assert_eq!(project.expires_at.unwrap().since(project.issued_at).as_secs(), 3600);
        assert_eq!(project.catalogue.find("network", "public").next().unwrap().url, "http://n");
        let scope = |key: &str, value: Value| {
            token(|t| {
                t.as_object_mut().unwrap().remove("project");
                if !key.is_empty() {
                    t[key] = value;
                }
            })
            .map(|token| (token.identity.scope, token.identity.project))
        };
        assert_eq!(scope("", Value::Null), Some((TokenScope::Project, None)));
        assert_eq!(scope("system", json!({"all": true})), Some((TokenScope::System, None)));
        assert_eq!(scope("domain", json!({"id": "d", "name": "d"})), Some((TokenScope::Domain, None)));
    }

    #[test]
    fn malformed_token_is_rejected() {
        assert_eq!(parse(b"{}"), None);
        assert_eq!(parse(b"<html>"), None);
        assert_eq!(token(|t| t["expires_at"] = json!("soon")), None);
        assert_eq!(token(|t| t["expires_at"] = Value::Null), None);
        assert_eq!(token(|t| t["user"] = json!({"id": ""})), None);
        assert_eq!(token(|t| t["project"] = json!({"id": ""})), None);
        assert_eq!(token(|t| t["roles"] = json!([{"id": "1"}])), None);
        assert_eq!(token(|t| t["domain"] = json!({"id": "d"})), None);
        assert_eq!(token(|t| t["system"] = json!({"all": true})), None);
    }

    #[test]
    fn parses_revocations() {
        let body = json!({"links": {}, "events": [
            {"audit_id": "a", "issued_before": "2026-01-01T00:00:00.000000Z", "revoked_at": "x"},
            {"user_id": "u", "project_id": "p", "issued_before": "2026-01-01T00:00:00.000000Z"}]});
        let read = revocations(body.to_string().as_bytes()).unwrap();
        assert_eq!(read[0].audit_id.as_deref(), Some("a"));
        assert_eq!((read[1].user.as_deref(), read[1].project.as_deref()), (Some("u"), Some("p")));
        assert_eq!(revocations(b"{}"), None);
    }
}
