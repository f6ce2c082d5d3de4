//! What updates wrote can be exported, imported, changed and deleted through the API, and rolled back.

use serde_json::{Value, json};

use super::generator::long_name;
use super::{NOERROR, Pair, assert_same, content, lines, serve};
use crate::support::client::Client as _;

pub(super) fn check(pair: &Pair) {
    let Pair { server, zone, .. } = pair;
    let odd = format!("add a-*.odd 60 TXT x|add {} 60 A 192.0.2.1|add ca._odd 60 TLSA 3 1 1 00", long_name());
    assert_eq!(pair.send(&lines(&odd)), [NOERROR; 2]);
    let (expected, serial) =
        (content(server.dns().port), server.until_status(zone, "ACTIVE")["serial"].clone());

    let export = server.post_empty(&format!("{zone}/tasks/export")).is(202).id();
    let export = format!("/v2/zones/tasks/exports/{export}");
    server.until_complete(&export);
    let file = server.get(&format!("{export}/export")).text;
    let folder = tempfile::tempdir().unwrap();
    let other = serve(folder.path());
    let import = other.import(&file);
    other.until_status(&format!("/v2/zones/{}", import["zone_id"].as_str().unwrap()), "ACTIVE");
    assert_same(&content(other.dns().port), &expected, "export and import");

    let list = server.read(&format!("{zone}/recordsets?limit=max"));
    let is_own =
        |set: &&Value| set["type"] != "SOA" && (set["type"] != "NS" || set["name"] != set["zone_name"]);
    let sets: Vec<&Value> = list["recordsets"].as_array().unwrap().iter().filter(is_own).collect();
    let path = |set: &Value| format!("{zone}/recordsets/{}", set["id"].as_str().unwrap());
    for set in &sets {
        let mut records = set["records"].as_array().unwrap().clone();
        records.extend(match set["type"].as_str().unwrap() {
            "TXT" => Some(json!("more")),
            "TLSA" => Some(json!("3 1 0 abcd")),
            _ => None,
        });
        server.put(&path(set), json!({"ttl": 7})).is(202);
        server.put(&path(set), json!({"name": set["name"], "records": records})).is(202);
    }
    let change = |status: u16, items: Vec<Value>| {
        server.post(&format!("{zone}/changesets"), json!({"changes": items})).is(status).body
    };
    for (op, ttl) in [("replace", 8), ("upsert", 9)] {
        let item = |set: &&Value| json!({"op": op, "name": set["name"], "type": set["type"], "ttl": ttl, "records": set["records"]});
        let applied = change(202, sets.iter().map(item).collect());
        let results = applied["changes"].as_array().unwrap();
        assert!(results.iter().all(|one| one["op"] == op && one["result"] == "updated"), "{applied}");
    }
    let (singly, together) = sets.split_at(sets.len() / 2);
    for set in singly {
        server.delete(&path(set)).is(202);
    }
    change(
        202,
        together
            .iter()
            .map(|set| json!({"op": "delete", "name": set["name"], "type": set["type"]}))
            .collect(),
    );
    server.until_status(zone, "ACTIVE");
    assert_eq!(content(server.dns().port).len(), 3, "the SOA and two NS records stay");

    // The API's rules still apply to what it creates.
    for (name, kind, record, rule) in [
        ("a-*.odd", "TXT", "x", "labels consist of"),
        ("ca._odd", "TLSA", "3 1 0 00", "does not start with _<port>"),
        ("new", "HTTPS", "1 . ech", "ech needs a value"),
        ("new", "HTTPS", "1 . key65535=a", "key65535 is reserved"),
    ] {
        let item = json!({"op": "upsert", "name": format!("{name}.example.org."), "type": kind, "records": [record]});
        let error = change(400, vec![item]).to_string();
        assert!(error.contains(rule), "{error}");
    }

    server.post(&format!("{zone}/tasks/rollback"), json!({"serial": serial})).is(202);
    server.until_status(zone, "ACTIVE");
    assert_same(&content(server.dns().port), &expected, "rollback");
}
