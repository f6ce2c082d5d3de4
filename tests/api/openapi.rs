//! `/openapi.json` lists exactly the served operations, is self-consistent, and is public and cacheable.
//! `testing::ApiClient` validates every response of every test against it.

use std::collections::BTreeMap;

use ordain::testing::{Wire, conforms};
use ordain_config::{AdminExtension, Settings};
use serde_json::Value;

use crate::support::client::Client as _;
use crate::support::reply::Reply;
use crate::support::{Rig, on_every_wire};

on_every_wire!(
    operation_ids_match_golden_file,
    documented_methods_match_served_methods,
    document_is_public_and_cacheable,
    references_resolve_and_examples_validate,
    every_body_has_a_name_that_stays,
);

const METHODS: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "TRACE"];
const ID: &str = "a86dba58-0043-4cc6-a1bb-69d5e86f3ca3";

fn with_admin(config: &mut Settings) {
    config.api.enable_api_admin = true;
    config.api.enabled_extensions_admin = AdminExtension::ALL.to_vec();
}

async fn fetch(rig: &Rig, headers: &[(&str, &str)]) -> Reply {
    rig.world.api().request_raw("GET", "/openapi.json", headers, "").await
}

async fn document(rig: &Rig) -> Value {
    fetch(rig, &[]).await.body
}

/// Maps each operation's path and method to its ID.
fn operations(document: &Value) -> BTreeMap<(String, String), String> {
    let paths = document["paths"].as_object().unwrap();
    paths
        .iter()
        .flat_map(|(path, operations)| {
            operations.as_object().unwrap().iter().map(move |(method, operation)| {
                let id = operation["operationId"].as_str().unwrap().to_owned();
                ((path.clone(), method.to_ascii_uppercase()), id)
            })
        })
        .collect()
}

/// Operation IDs must be stable because generated clients depend on them. `ORDAIN_BLESS=1` accepts new ones.
fn operation_ids_match_golden_file(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, with_admin).await;
        let found = operations(&document(&rig).await);
        let mut ids: Vec<&String> = found.values().collect();
        ids.sort_unstable();
        ids.dedup();
        assert_eq!(ids.len(), found.len(), "an id is used twice");
        let lines: Vec<String> =
            found.iter().map(|((path, method), id)| format!("{method} {path} {id}\n")).collect();
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/api/operations.txt");
        if std::env::var_os("ORDAIN_BLESS").is_some() {
            std::fs::write(file, lines.concat()).unwrap();
        }
        assert_eq!(lines.concat(), std::fs::read_to_string(file).unwrap());
        // Disabled admin extensions are not documented.
        let plain = operations(&document(&Rig::on(wire).await).await);
        assert!(plain.len() < found.len() && plain.keys().all(|(path, _)| !path.starts_with("/admin")));
    });
}

/// Schema names are the type names of generated clients. `ORDAIN_BLESS=1` accepts new ones, but drops none.
fn every_body_has_a_name_that_stays(wire: &Wire) {
    wire.run(async {
        let document = document(&Rig::configured(wire, with_admin).await).await;
        let paths = document["paths"].to_string();
        assert!(
            !paths.contains(r#""type":"object""#) && !paths.contains(r#""enum":"#),
            "a schema has no name"
        );
        let schemas = document["components"]["schemas"].as_object().unwrap();
        let numbered: Vec<_> = schemas.keys().filter(|name| name.ends_with(char::is_numeric)).collect();
        assert_eq!(numbered, ["Finding2"], "two different schemas have one name");
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/api/schemas.txt");
        for name in std::fs::read_to_string(file).unwrap().lines() {
            assert!(schemas.contains_key(name), "{name} is gone; add it to ALIASES");
        }
        let lines: Vec<String> = schemas.keys().map(|name| format!("{name}\n")).collect();
        if std::env::var_os("ORDAIN_BLESS").is_some() {
            std::fs::write(file, lines.concat()).unwrap();
        }
        assert_eq!(lines.concat(), std::fs::read_to_string(file).unwrap());
        // The response's field of this name has another type.
        let key = &schemas["ZoneDnssecUpdate"]["properties"]["keys"]["items"]["$ref"];
        assert_eq!(key, "#/components/schemas/DnssecKeyFiles");
    });
}

/// Tries every method on every documented path. Exactly the undocumented ones must be rejected as unknown.
fn documented_methods_match_served_methods(wire: &Wire) {
    wire.run(async {
        let rig = Rig::configured(wire, with_admin).await;
        let found = operations(&document(&rig).await);
        let mut paths: Vec<&String> = found.keys().map(|(path, _)| path).collect();
        paths.dedup();
        for path in paths {
            let target: Vec<&str> =
                path.split('/').map(|word| if word.starts_with('{') { ID } else { word }).collect();
            let target = target.join("/");
            for method in METHODS {
                let reply = rig.world.api().request(method, &target, None).await;
                let unknown = reply.status == 405 || (reply.status == 404 && reply["type"] == "not_found");
                let told = found.contains_key(&(path.clone(), method.to_owned()));
                assert_eq!(told, !unknown, "{method} {target}: {}", reply.status);
            }
        }
    });
}

fn document_is_public_and_cacheable(wire: &Wire) {
    wire.run(async {
        let rig = Rig::on(wire).await;
        let anonymous = rig.world.api().clone().caller("", "");
        let reply = anonymous.request_raw("GET", "/openapi.json", &[("Host", "dns.example:9001")], "").await;
        assert_eq!((reply.status, reply.header("content-type")), (200, Some("application/json")));
        assert!(reply.header("cache-control").unwrap().contains("max-age="));
        assert!(reply.header("vary").unwrap().contains("Host"));
        assert_eq!(
            (&reply["openapi"], &reply["servers"][0]["url"]),
            (&"3.1.0".into(), &"http://dns.example:9001".into())
        );
        let tag = reply.header("etag").unwrap();
        let again = fetch(&rig, &[("Host", "dns.example:9001"), ("If-None-Match", tag)]).await;
        assert_eq!((again.status, again.text.len()), (304, 0));
        let elsewhere = fetch(&rig, &[("Host", "other.example"), ("If-None-Match", tag)]).await;
        assert_eq!(elsewhere.status, 200, "the ETag must depend on Host");
    });
}

fn references_resolve_and_examples_validate(wire: &Wire) {
    wire.run(async {
        let document = document(&Rig::configured(wire, with_admin).await).await;
        let mut examples = 0;
        check_refs_and_examples(&document, &document, &mut examples);
        assert!(examples > 60, "{examples}");
    });
}

fn check_refs_and_examples(document: &Value, part: &Value, examples: &mut usize) {
    match part {
        Value::Object(members) => {
            if let Some(Value::String(reference)) = members.get("$ref") {
                let pointer = reference.strip_prefix('#').unwrap();
                assert!(document.pointer(pointer).is_some(), "{reference}");
            }
            if let (Some(schema), Some(example)) = (members.get("schema"), members.get("example")) {
                *examples += 1;
                conforms(document, schema, example).unwrap_or_else(|wrong| panic!("{wrong}: {example}"));
            }
            members.values().for_each(|value| check_refs_and_examples(document, value, examples));
        }
        Value::Array(items) => {
            items.iter().for_each(|item| check_refs_and_examples(document, item, examples));
        }
        _ => {}
    }
}

#[test]
fn generators_learn_what_is_required_typed_and_in_utc() {
    Wire::Typed.run(async {
        let document = document(&Rig::on(&Wire::Typed).await).await;
        for (path, name) in [("/v2/delegation", "name"), ("/v2/record_matches", "value")] {
            let parameters = document["paths"][path]["get"]["parameters"].as_array().unwrap();
            assert!(parameters.iter().any(|one| one["name"] == name && one["required"] == true), "{path}");
        }
        let schemas = document["components"]["schemas"].as_object().unwrap();
        let changeset = schemas.values().find_map(|schema| schema["properties"].get("changeset")).unwrap();
        assert_eq!(changeset["anyOf"][0]["$ref"], "#/components/schemas/NewChangeset");
        assert!(schemas["Zone"]["properties"]["created_at"]["description"].to_string().contains("UTC"));
    });
}
