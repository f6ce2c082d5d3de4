//! Tokens in each database, and the lists that their rules filter in SQL.

use std::path::Path;

use serde_json::{Value, json};

use crate::support::client::Client as _;
use crate::support::server::Server;
use crate::support::tokens::{BY_TOKEN, Holder};
use crate::support::wait::until;

fn owner(server: &Server, folder: &Path) -> Holder {
    Holder::of_static(server.api(), &folder.join("ordain.toml"), "p1", "member")
}

/// Reads a list in pages of two, and checks the total of each page.
fn pages(holder: &Holder, list: &str, query: &str) -> Vec<Value> {
    let (mut items, mut marker, mut totals) = (Vec::<Value>::new(), String::new(), Vec::new());
    loop {
        let page = holder.read(&format!("/v2/{list}?limit=2&{query}{marker}"));
        totals.push(page["metadata"]["total_count"].clone());
        let Some(last) = page[list].as_array().unwrap().last() else { break };
        marker = format!("&marker={}", last["id"].as_str().unwrap());
        items.extend_from_slice(page[list].as_array().unwrap());
    }
    assert!(totals.iter().all(|total| *total == items.len()), "{list}?{query}: {totals:?}");
    items
}

/// A list with rules equals the owner's list without the other zones, in every order and with every filter.
fn lists_are_filtered(owner: &Holder) {
    let zones = ["b.example.", "c.example.", "a.example.", "d.example."].map(|name| {
        let zone = owner.zone(name);
        for (label, kind, record) in [("www", "A", "192.0.2.1"), ("*", "A", "192.0.2.2"), ("a", "TXT", "x")] {
            owner.recordset(&zone, &format!("{label}.{name}"), kind, record);
        }
        zone
    });
    until("the zones to be ACTIVE", || {
        owner.read("/v2/zones?status=ACTIVE")["metadata"]["total_count"] == zones.len()
    });
    let (named, hidden) = ([&zones[0], &zones[2], &zones[3], &zones[0]], &zones[1]);
    let token = owner.token(&json!({"name": "lists", "rules": named.map(|id| json!({"zone_id": id}))}));
    let zone_queries = "sort_key=created_at sort_key=name&sort_dir=desc sort_key=id sort_key=serial sort_key=status \
        name=*.example. name=c.example. name=a* status=ACTIVE type=PRIMARY";
    let set_queries = format!(
        "sort_key=created_at sort_key=name sort_key=name&sort_dir=desc sort_key=type sort_key=ttl sort_key=zone_id \
         name=www* name=*.a.example. name=*.c.example. type=A data=192.0.2.1 data=192.*&type=A&name=www* data=*2 \
         status=ACTIVE status=PENDING zone_id={hidden} zone_id={}",
        zones[0]
    );
    for (list, zone_field, queries) in
        [("zones", "id", zone_queries), ("recordsets", "zone_id", &set_queries)]
    {
        for query in queries.split_whitespace() {
            let (seen, others): (Vec<_>, Vec<_>) =
                pages(owner, list, query).into_iter().partition(|item| item[zone_field] != **hidden);
            assert_eq!(pages(&token, list, query), seen, "{list}?{query}");
            // Nor does a marker reveal that something exists.
            if let Some(other) = others.first().filter(|_| query.starts_with("sort_key")) {
                token.get(&format!("/v2/{list}?{query}&marker={}", other["id"].as_str().unwrap())).is(400);
            }
        }
    }
}

/// Concurrent creations keep the limit of 5, names are unique, and a deleted token stays a marker.
fn tokens_are_stored(owner: &Holder) {
    let first = owner.token(&json!({"name": "a"}));
    owner.post("/v2/tokens", json!({"name": "A"})).is(409);
    std::thread::scope(|threads| {
        for n in 0..12 {
            threads.spawn(move || {
                let status = owner.post("/v2/tokens", json!({"name": format!("t{n}")})).status;
                assert!([201, 413].contains(&status), "{status}");
            });
        }
    });
    let tokens = pages(&first, "tokens", "sort_key=name");
    assert_eq!(
        (tokens.len(), &tokens[0]["name"], tokens[0]["last_used_at"].is_string()),
        (5, &json!("a"), true)
    );
    assert_eq!(pages(owner, "tokens", "name=t*&created_by=p1-member").len(), 3);
    let id = tokens[0]["id"].as_str().unwrap();
    owner.delete(&format!("/v2/tokens/{id}")).is(204);
    assert_eq!(owner.read(&format!("/v2/tokens?sort_key=name&marker={id}"))["tokens"], json!(tokens[1..]));
}

fn settings() -> String {
    format!("{BY_TOKEN}auth.tokens.max_per_project = 5\n")
}

#[test]
fn tokens_and_their_lists_work_on_sqlite() {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), &settings());
    let owner = owner(&server, folder.path());
    lists_are_filtered(&owner);
    tokens_are_stored(&owner);
}

mod postgres {
    use super::*;
    use crate::support::postgres::Postgres;
    use crate::support::server::run;

    #[tokio::test]
    async fn tokens_and_their_lists_work() {
        let (folder, url) = (tempfile::tempdir().unwrap(), Postgres::shared().database().await);
        let server = Server::on_database_with(folder.path(), &url, &settings());
        let owner = owner(&server, folder.path());
        lists_are_filtered(&owner);
        tokens_are_stored(&owner);
    }

    #[tokio::test]
    async fn copied_token_keeps_its_restrictions() {
        let (folder, url) = (tempfile::tempdir().unwrap(), Postgres::shared().database().await);
        let mut server = Server::serve_natively(folder.path(), BY_TOKEN);
        let owner = owner(&server, folder.path());
        let (zone, other) = (owner.zone("example.org."), owner.zone("example.net."));
        let rules = json!([{"zone_id": zone, "names": ["a.*"], "types": ["TXT", "HTTPS"]}]);
        let body =
            json!({"name": "a", "rules": rules, "networks": ["127.0.0.0/8"], "expires_at": "2999-01-01"});
        let token = owner.token(&body);
        owner.token(&json!({"name": "b"}));
        let by_token = owner.token(&json!({"name": "c"}));
        by_token.post(&format!("/v2/zones/{zone}/update_keys"), json!({"name": "k"})).is(201);
        let (before, keys) = (owner.read("/v2/tokens"), owner.read("/v2/update_keys"));
        assert_eq!(keys["update_keys"][0]["token_created_by"], "p1-member");
        server.kill();
        let sqlite = rusqlite::Connection::open(folder.path().join("ordain.db")).unwrap();
        sqlite.execute_batch("UPDATE service_statuses SET status = 'STOPPED'").unwrap();
        run(&["db", "copy", "--to", &url, "--config", folder.path().join("ordain.toml").to_str().unwrap()])
            .unwrap();
        server.set("ORDAIN__DATABASE__URL", url);
        server.start_again();

        assert_eq!((owner.read("/v2/tokens"), owner.read("/v2/update_keys")), (before, keys));
        token.recordset(&zone, "a.example.org.", "TXT", "x");
        let set = json!({"name": "b.example.org.", "type": "TXT", "records": ["x"]});
        token.post(&format!("/v2/zones/{zone}/recordsets"), &set).is(403);
        token.get(&format!("/v2/zones/{other}")).is(404);
    }
}
