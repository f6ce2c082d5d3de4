//! The examples of `/openapi.json` are real exchanges: their requests, sent in order, get their responses.
//!
//! To add one, write its `operation` and any `request` into the file, and run this test with `ORDAIN_BLESS=1`. An entry's
//! `saves` gives names to members of its response. Later path parameters and request members of those names get the values.

use fancy_regex::Regex;
use ordain::testing::run;
use serde_json::{Map, Value, json};

use super::TokenWorld;
use crate::support::client::Client as _;

const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/src/http/openapi/examples.json");
/// Members that differ from run to run.
const RANDOM_MEMBERS: [&str; 8] = ["dnskey", "ds", "key", "key_tag", "port", "refresh", "secret", "token"];
/// Ids, times, and serials with the random refresh time that follows them in an SOA record.
const RANDOM_TEXT: &str = r"[0-9a-f]{8}-[0-9a-f-]{27}|\d{4}-\d\d-\d\dT[\d:.]+|\d{10}( \d+)?";

/// A value without what is random, which includes the order of items that were made in the same second.
fn comparable(value: &Value, random: &Regex) -> Value {
    match value {
        Value::Object(members) => members
            .iter()
            .map(|(name, member)| match RANDOM_MEMBERS.contains(&name.as_str()) {
                true => (name.clone(), json!(member.is_null())),
                false => (name.clone(), comparable(member, random)),
            })
            .collect(),
        Value::Array(items) => {
            let mut items: Vec<Value> = items.iter().map(|item| comparable(item, random)).collect();
            items.sort_by_key(Value::to_string);
            items.into()
        }
        scalar => random.replace_all(&scalar.to_string(), "*").into(),
    }
}

fn method_and_path(document: &Value, id: &Value) -> (String, String) {
    let found = document["paths"].as_object().unwrap().iter().find_map(|(path, methods)| {
        let (method, _) = methods.as_object()?.iter().find(|(_, one)| one["operationId"] == *id)?;
        Some((method.to_ascii_uppercase(), path.clone()))
    });
    found.unwrap_or_else(|| panic!("there is no operation {id}"))
}

/// Sends an example's request, and returns the example with today's response.
async fn replay(site: &TokenWorld, mut example: Value, saved: &mut Map<String, Value>) -> Value {
    let (method, mut path) = method_and_path(site.admin.document(), &example["operation"]);
    for (name, value) in &*saved {
        path = path.replace(&format!("{{{name}}}"), value.as_str().unwrap_or_default());
        if let Some(member) = example.pointer_mut(&format!("/request/{name}")) {
            member.clone_from(value);
        }
    }
    let mut caller = site.admin.clone().with("Host", "dns.example.org");
    if let Some(project) = example["project"].as_str() {
        caller = caller.with("X-Auth-Sudo-Project-ID", project);
    }
    let mut reply = caller.request(&method, &path, example.get("request")).await;
    assert!(reply.status < 400, "{}: {reply:?}", example["operation"]);
    if reply.status == 202 || method == "PUT" {
        site.wait(10).await;
    }
    for (name, member) in example["saves"].as_object().into_iter().flatten() {
        saved.insert(name.clone(), reply.body[member.as_str().unwrap()].clone());
    }
    // A whole token would alarm the tools that search repositories for secrets.
    if let Some(Value::String(token)) = reply.body.get_mut("token") {
        token.replace_range(16.., "…");
    }
    example["status"] = reply.status.into();
    example["response"] = reply.body;
    example
}

#[test]
fn openapi_examples_are_real_exchanges() {
    run(async {
        let site = TokenWorld::start().await;
        let written: Vec<Value> = serde_json::from_str(&std::fs::read_to_string(FILE).unwrap()).unwrap();
        let (mut saved, mut found) = (Map::new(), Vec::new());
        for example in &written {
            found.push(replay(&site, example.clone(), &mut saved).await);
        }
        let random = Regex::new(RANDOM_TEXT).unwrap();
        let differs = |(old, new): &(&Value, &Value)| comparable(old, &random) != comparable(new, &random);
        if let Some((old, new)) = written.iter().zip(&found).find(differs) {
            assert!(std::env::var_os("ORDAIN_BLESS").is_some(), "the example\n{old}\nshould be\n{new}");
            let lines: Vec<String> = found.iter().map(Value::to_string).collect();
            std::fs::write(FILE, format!("[\n{}\n]\n", lines.join(",\n"))).unwrap();
        }
        Ok(())
    });
}
