//! Large tokens and large writes: they get the same answers as small ones, and other projects need not wait for them.

use futures::future::join_all;
use ordain::testing::{ApiClient, run};
use ordain_store::{Mode, Tx};
use serde_json::{Value, json};

use super::{TokenWorld, txt};
use crate::support::client::Client as _;

fn upsert(name: &str) -> Value {
    json!({"op": "upsert", "name": name, "type": "TXT", "records": ["x"]})
}

#[test]
fn rules_decide_each_item_of_a_large_change_set() {
    run(async {
        let site = TokenWorld::start().await;
        let zone = site.zone("example.org.").await;
        let rule = |rule: usize| {
            let names = Vec::from_iter((0..64).map(|pattern| format!("r{rule}-p{pattern}-*")));
            json!({"zone_id": zone, "names": names})
        };
        let token = site.token(json!({"name": "wide", "rules": Vec::from_iter((0..64).map(rule))})).await;
        let delete = async |name| json!({"op": "delete", "id": txt(&site.admin, &zone, name).await});
        let mut changes = Vec::from_iter((0..60).map(|n| upsert(&format!("r{n}-p63-x.example.org."))));
        changes.extend([delete("r63-p0-old.example.org.").await, delete("old.example.org.").await]);
        changes.push(upsert("r64-p0-x.example.org."));

        let path = format!("/v2/zones/{zone}/changesets");
        let refusal = token.post(&path, json!({ "changes": changes })).await.is(403);
        let errors = refusal["errors"]["errors"].as_array().unwrap();
        assert_eq!(Vec::from_iter(errors.iter().map(|error| error["path"][1].as_u64().unwrap())), [61, 62]);
        token.post(&path, json!({"changes": changes[..61]})).await.is(202);
        Ok(())
    });
}

/// Opens a write transaction. It also blocks the reads of a database in memory, so both tokens are looked up just before.
async fn block_writes(site: &TokenWorld, other: &ApiClient) -> Box<dyn Tx> {
    site.wait(6).await;
    for holder in [&site.admin, other] {
        holder.read("/v2/zones").await;
    }
    site.world.store().begin(Mode::Write).await.unwrap()
}

#[test]
fn other_project_waits_for_at_most_two_large_writes() {
    run(async {
        let site = TokenWorld::start().await;
        let other = site.member_of("p2").await;
        let neighbour = other.create_zone("example.net.").await?.id;
        let mut zones = Vec::new();
        for n in 0..6 {
            let name = format!("z{n}.example.");
            zones.push((site.zone(&name).await, name));
        }
        let large = async |(id, name): &(String, String)| {
            let changes = Vec::from_iter((0..51).map(|n| upsert(&format!("h{n}.{name}"))));
            let path = format!("/v2/zones/{id}/changesets");
            site.admin.post(&path, json!({ "changes": changes })).await.is(202);
        };
        let small = async {
            site.wait(1).await;
            txt(&other, &neighbour, "www.example.net.").await;
        };
        // All of them queue up behind this transaction.
        let writer = block_writes(&site, &other).await;
        let release = async {
            site.wait(2).await;
            writer.rollback().await;
        };
        tokio::join!(join_all(zones.iter().map(large)), small, release);
        let stored_earlier = "SELECT name FROM recordsets WHERE name LIKE 'h0.%' \
                              AND rowid < (SELECT rowid FROM recordsets WHERE name = 'www.example.net.')";
        let rows = site.world.store().read(|tx| tx.query(stored_earlier.into(), Vec::new())).await?;
        assert_eq!(rows.len(), 2);
        Ok(())
    });
}

#[test]
fn waiting_large_writes_leave_central_to_other_projects() {
    run(async {
        let site = TokenWorld::start().await;
        let other = site.member_of("p2").await;
        let neighbour = other.create_zone("example.net.").await?.id;
        let mut requests = Vec::new();
        for name in ["a.example.", "b.example.", "c.example."] {
            let changes = Vec::from_iter((0..51).map(|n| upsert(&format!("h{n}.{name}"))));
            let path = format!("/v2/zones/{}/changesets", site.zone(name).await);
            requests.extend(std::iter::repeat_n((path, json!({ "changes": changes })), 30));
        }
        let large = requests.iter().map(|(path, body)| site.admin.post(path, body));
        // No write ends while this transaction is open.
        let writer = block_writes(&site, &other).await;
        let small = async {
            site.wait(1).await;
            txt(&other, &neighbour, "www.example.net.").await;
        };
        let release = async {
            site.wait(4).await;
            writer.rollback().await;
        };
        let (answers, (), ()) = tokio::join!(join_all(large), small, release);
        let count = |wanted| answers.iter().filter(|reply| reply.status == wanted).count();
        // A repeated change set changes nothing, and gets 200.
        assert_eq!(count(202) + count(200), requests.len());
        Ok(())
    });
}
