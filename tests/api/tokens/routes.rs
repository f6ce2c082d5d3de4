//! Calls every operation of the route table with tokens that have rules.
//!
//! An operation that [`WITHIN_RULES`] does not list must be refused, so a new route is covered without a change here.

use ordain::testing::{ApiClient, run};
use serde_json::{Value, json};

use super::{TokenWorld, txt};
use crate::support::client::Client as _;
use crate::support::reply::Reply;
use crate::support::zones::remove;

const NAME: &str = "_acme-challenge.own.example.";
/// Operations outside these paths must require a token.
const PUBLIC: [&str; 4] = ["/console/", "/healthcheck", "/metrics", "/openapi.json"];

/// The statuses for a token that may write one name, a read-only token, and one whose zone is gone.
const WITHIN_RULES: [(&str, [u16; 3]); 21] = [
    ("getSession", [200, 200, 200]),
    ("listZones", [200, 200, 200]),
    ("listRecordsets", [200, 200, 200]),
    ("planZoneFile", [200, 200, 200]),
    ("listChanges", [200, 200, 200]),
    ("listRecordMatches", [200, 200, 200]),
    ("planZoneEdit", [200, 200, 404]),
    ("getZone", [200, 200, 404]),
    ("listZoneNameservers", [200, 200, 404]),
    ("getZoneSoa", [200, 200, 404]),
    ("getZoneNs", [200, 200, 404]),
    ("getZonePropagation", [200, 200, 404]),
    ("listZoneWarnings", [200, 200, 404]),
    ("listZoneChanges", [200, 200, 404]),
    ("listZoneRecordsets", [200, 200, 404]),
    ("getRecordset", [200, 200, 404]),
    ("findRecordset", [301, 301, 404]),
    ("createRecordset", [202, 403, 404]),
    ("updateRecordset", [202, 403, 404]),
    ("deleteRecordset", [202, 403, 404]),
    ("createChangeset", [202, 403, 404]),
];

pub(super) struct Operation {
    pub(super) id: String,
    pub(super) method: String,
    pub(super) path: String,
    example: Value,
}

/// A zone, and a TXT recordset at `_acme-challenge` in it.
#[derive(Clone)]
pub(super) struct Place {
    name: String,
    pub(super) zone: String,
    recordset: String,
}

/// The operations that need a token. Deletions come last, so that the others find their recordset.
pub(super) fn operations(document: &Value) -> Vec<Operation> {
    let mut all = Vec::new();
    for (path, methods) in document["paths"].as_object().unwrap() {
        if path == "/" || path == "/v2" || PUBLIC.iter().any(|start| path.starts_with(start)) {
            continue;
        }
        all.extend(methods.as_object().unwrap().iter().map(|(method, operation)| Operation {
            id: operation["operationId"].as_str().unwrap().to_owned(),
            method: method.to_ascii_uppercase(),
            path: path.clone(),
            example: operation["requestBody"]["content"]["application/json"]["example"].clone(),
        }));
    }
    all.sort_by_key(|operation| operation.method == "DELETE");
    all
}

impl Place {
    pub(super) async fn new(owner: &ApiClient, zone: &str) -> Self {
        let (name, zone) = (format!("_acme-challenge.{zone}"), owner.create_zone(zone).await.unwrap().id);
        Self { recordset: txt(owner, &zone, &name).await, name, zone }
    }

    pub(super) async fn call(&self, caller: &ApiClient, operation: &Operation) -> Reply {
        let segment = |segment: &str| match segment {
            "{zone_id}" => self.zone.clone(),
            "{recordset_id}" => self.recordset.clone(),
            "{project_id}" => "p1".into(),
            "record_matches" => "record_matches?value=192.0.2.1".into(),
            "{what}" => "zones".into(),
            _ if segment.starts_with('{') && operation.id.ends_with("FloatingIp") => {
                format!("one:{}", uuid::Uuid::nil())
            }
            _ if segment.starts_with('{') => uuid::Uuid::nil().to_string(),
            _ => segment.into(),
        };
        let path: Vec<String> = operation.path.split('/').map(segment).collect();
        let body = match operation.id.as_str() {
            "createRecordset" => json!({"name": self.name, "type": "A", "records": ["192.0.2.1"]}),
            "updateRecordset" => json!({"records": ["\"new\""]}),
            "createChangeset" => {
                json!({"changes": [{"op": "upsert", "name": self.name, "type": "AAAA", "records": ["2001:db8::1"]}]})
            }
            "planZoneEdit" => json!({"undo": {}}),
            "planZoneFile" => self.file(),
            "createZone" => json!({"name": "new.example.", "email": "admin@example.org"}),
            "updateZone" => json!({"ttl": 60}),
            "setZoneDnssec" => json!({"enabled": true}),
            "setFloatingIp" => json!({"ptrdname": "www.example.com."}),
            "moveZone" => json!({"pool_id": uuid::Uuid::nil()}),
            "rollZoneKey" => json!({"role": "csk"}),
            "createImport" => self.file(),
            _ => operation.example.clone(),
        };
        let body = if body.is_null() { String::new() } else { body.to_string() };
        caller.upload(&operation.method, &path.join("/"), "application/json", body).await
    }

    fn origin(&self) -> &str {
        self.name.split_once('.').unwrap().1
    }

    /// A file for the zone without the recordset, whose deletion a plan therefore shows.
    fn file(&self) -> Value {
        let soa = "3600 IN SOA ns1.example.org. admin.example.org. 1 3600 600 86400 3600";
        json!({"zonefile": format!("{} {soa}\n", self.origin())})
    }

    fn appears_in(&self, answer: &Value) -> bool {
        // A plan repeats the origin of the caller's own file.
        let name = if answer.get("differences").is_some() { self.name.as_str() } else { self.origin() };
        let text = answer.to_string();
        [self.zone.as_str(), self.recordset.as_str(), name].iter().any(|part| text.contains(*part))
    }
}

/// Everything that the admin's lists show, once it has settled.
async fn state(site: &TokenWorld) -> Vec<Value> {
    site.wait(60).await;
    let (all, mut pages) = (site.admin.clone().with("X-Auth-All-Projects", "true"), Vec::new());
    for path in
        ["zones", "recordsets", "deleted_zones", "zones/tasks/exports", "zones/tasks/transfer_requests"]
    {
        pages.push(all.read(&format!("/v2/{path}?limit=max")).await);
    }
    pages
}

#[test]
fn only_the_intended_operations_succeed() {
    run(async {
        let site = TokenWorld::start().await;
        let own = Place::new(&site.admin, "own.example.").await;
        let gone = Place::new(&site.admin, "gone.example.").await;
        let hidden = Place::new(&site.admin, "hidden.example.").await;
        let foreign = Place::new(&site.member_of("p2").await, "foreign.example.").await;
        // As admins, so that nothing but the rules holds them back.
        let token = async |name: &str, rule: Value| {
            site.token(json!({"name": name, "roles": ["admin"], "rules": [rule]})).await
        };
        let one_name = token("one-name", json!({"zone_id": own.zone, "names": [NAME]})).await;
        let read_only = token("read-only", json!({"zone_id": own.zone, "types": []})).await;
        let orphan = token("orphan", json!({"zone_id": gone.zone})).await;
        remove(&site.world, &site.admin, &gone.zone).await?;
        let successor = Place::new(&site.admin, "gone.example.").await;
        let operations = operations(site.world.api().document());
        assert!(
            operations.len() > 90
                && WITHIN_RULES.iter().all(|(id, _)| operations.iter().any(|one| one.id == *id))
        );
        let before = state(&site).await;

        for (column, caller, place) in [(2, &orphan, &gone), (1, &read_only, &own), (0, &one_name, &own)] {
            assert_eq!(state(&site).await, before, "a token that may write nothing changed something");
            for operation in &operations {
                let Operation { id, path, .. } = operation;
                let expected = WITHIN_RULES.iter().find(|(open, _)| open == id).map(|(_, all)| all[column]);
                let Reply { status, body: answer, .. } = place.call(caller, operation).await;
                assert_eq!(status, expected.unwrap_or(403), "{id}, token {column}: {answer}");
                assert!(
                    expected.is_some() || answer.to_string().contains("A token with rules"),
                    "{id}: {answer}"
                );
                if id == "planZoneFile" {
                    assert_eq!(
                        answer.to_string().contains(&place.name),
                        column != 2,
                        "token {column}: {answer}"
                    );
                    let by_id = format!("{path}?zone_id={}", hidden.zone);
                    caller.post(&by_id, hidden.file()).await.is(404);
                }
                for other in [&hidden, &foreign, &successor] {
                    let Reply { status, body: elsewhere, .. } = other.call(caller, operation).await;
                    let wanted = expected.map_or(403, |usual| if path.contains('{') { 404 } else { usual });
                    assert_eq!(status, wanted, "{id} in {}, token {column}: {elsewhere}", other.name);
                    assert!(!other.appears_in(&elsewhere), "{id} shows {}: {elsewhere}", other.name);
                }
                if let ("listZones" | "listRecordsets", Some(total)) =
                    (id.as_str(), answer.pointer("/metadata/total_count"))
                {
                    let items = answer.get("zones").or(answer.get("recordsets")).unwrap().as_array().unwrap();
                    assert_eq!(*total, items.len(), "{id} counts another zone");
                    assert_eq!(items.is_empty(), column == 2);
                    assert!(items.iter().all(|item| own.appears_in(item)), "{answer}");
                }
            }
        }
        Ok(())
    });
}

#[test]
fn reader_without_rules_changes_nothing() {
    run(async {
        let site = TokenWorld::start().await;
        let own = Place::new(&site.admin, "own.example.").await;
        let foreign = Place::new(&site.member_of("p2").await, "foreign.example.").await;
        let reader = site.token(json!({"name": "reader", "roles": ["reader"]})).await;
        let before = state(&site).await;
        let mut unrefused = Vec::new();
        for operation in &operations(site.world.api().document()) {
            let Reply { status, body: answer, .. } = own.call(&reader, operation).await;
            let only_reads = operation.method == "GET" || operation.id.starts_with("planZone");
            // These look for their object first, and the test has none.
            let is_missing = status == 404
                && ["Transfer", "deleteToken", "unshareZone"].iter().any(|id| operation.id.contains(id));
            if !only_reads && !is_missing && status != 403 {
                unrefused.push(format!("{}: {status} {answer}", operation.id));
            }
            let elsewhere = foreign.call(&reader, operation).await.body;
            for answer in [answer, elsewhere] {
                assert!(!foreign.appears_in(&answer), "{}: {answer}", operation.id);
            }
        }
        assert!(unrefused.is_empty(), "{unrefused:#?}");
        assert_eq!(state(&site).await, before);
        Ok(())
    });
}

#[test]
fn request_flags_are_refused() {
    run(async {
        let site = TokenWorld::start().await;
        let zone = site.zone("example.org.").await;
        let admin = site.token(json!({"name": "a", "roles": ["admin"], "rules": [{"zone_id": zone}]})).await;
        for (header, value) in [
            ("X-Auth-All-Projects", "true"),
            ("X-Auth-Sudo-Project-ID", "p1"),
            ("X-Designate-Edit-Managed-Records", "true"),
            ("X-Designate-Hard-Delete", "true"),
        ] {
            admin.clone().with(header, value).get("/v2/zones").await.is(403);
        }
        admin.get("/v2/zones?all_projects=true").await.is(403);
        admin.get("/v2/zones").await.is(200);
        Ok(())
    });
}
