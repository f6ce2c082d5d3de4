//! Change sets that share a transaction with each other and with single calls.

use std::time::Duration;

use futures::future::join_all;
use hickory_proto::rr::RecordType;
use ordain::testing::{Failure, Spec, World, run};
use serde_json::{Value, json};

use crate::support::client::{Client as _, Scope as _};

const ZONE: &str = "example.org.";

async fn start() -> Result<(World, String), Failure> {
    let world = World::start(Spec::all_in_one()).await?;
    let zone = json!({"name": ZONE, "email": "admin@example.org"});
    let id = world.api().post("/v2/zones", &zone).await.id();
    world.zone_becomes(&id, "ACTIVE").await?;
    Ok((world, id))
}

fn set(host: &str, kind: &str, data: &str) -> Value {
    json!({"name": format!("{host}.{ZONE}"), "type": kind, "records": [data]})
}

fn changeset(sets: &[Value]) -> (&'static str, Value) {
    let item = |set: &Value| {
        let mut item = set.clone();
        item["op"] = json!("create");
        item
    };
    ("changesets", json!({"changes": sets.iter().map(item).collect::<Vec<_>>()}))
}

/// Sends the requests concurrently and returns which of them succeeded.
async fn race(world: &World, zone: &str, requests: &[(&str, Value)]) -> Vec<bool> {
    let send = async |(route, body): &(&str, Value)| {
        let path = format!("/v2/zones/{zone}/{route}");
        let reply = world.api().post(&path, body).await;
        assert!(matches!(reply.status, 200..=202 | 400 | 409 | 412), "{reply:?}");
        reply.status < 300
    };
    join_all(requests.iter().map(send)).await
}

async fn count(world: &World, query: &'static str) -> Result<u64, Failure> {
    let mut rows = world.store().read(|tx| tx.query(query.into(), Vec::new())).await?;
    Ok(rows.pop().ok_or("no row")?.int("n")?.try_into()?)
}

#[test]
fn concurrent_change_sets_see_each_other_and_stay_atomic() {
    run(async {
        let (world, zone) = start().await?;
        // Both requests of a pair want one name, so exactly one of them can succeed.
        let mut requests = Vec::new();
        for n in 0..9 {
            let contested = format!("contested{n}");
            let alias = set(&contested, "CNAME", "example.net.");
            let with_own =
                |side: &str, first: Value| changeset(&[first, set(&format!("{side}{n}"), "A", "192.0.2.1")]);
            let address = set(&contested, "A", "192.0.2.2");
            requests.extend(match n % 3 {
                0 => [with_own("a", address), with_own("b", alias)],
                1 => [with_own("a", address), ("recordsets", alias)],
                _ => [("recordsets", address), with_own("b", alias)],
            });
        }
        let succeeded = race(&world, &zone, &requests).await;
        world.advance(Duration::from_secs(5)).await;
        world.zone_becomes(&zone, "ACTIVE").await?;

        let mut written = 0;
        for (n, (pair, requests)) in succeeded.chunks(2).zip(requests.chunks(2)).enumerate() {
            assert_ne!(pair[0], pair[1], "pair {n}");
            written += 1;
            for ((side, won), (route, _)) in ["a", "b"].into_iter().zip(pair).zip(requests) {
                let served = world.resolve(&format!("{side}{n}.{ZONE}"), RecordType::A).await?;
                assert_eq!(!served.is_empty(), *won && *route == "changesets", "{side}{n}");
                written += served.len() as u64;
            }
        }
        assert_eq!(count(&world, "SELECT record_count AS n FROM zones").await?, written);
        assert_eq!(count(&world, "SELECT recordset_count AS n FROM zones").await?, written + 2);
        assert_eq!(count(&world, "SELECT generation - 1 AS n FROM zones").await?, 9, "one for each change");
        Ok(())
    });
}

#[test]
fn only_one_concurrent_change_set_meets_its_serial_condition() {
    run(async {
        let (world, zone) = start().await?;
        let serial = world.api().get(&format!("/v2/zones/{zone}")).await["serial"].clone();
        let mut requests: Vec<_> =
            (0..8).map(|n| changeset(&[set(&format!("h{n}"), "A", "192.0.2.1")])).collect();
        requests.iter_mut().for_each(|(_, body)| body["if_serial"] = serial.clone());
        assert_eq!(race(&world, &zone, &requests).await.iter().filter(|won| **won).count(), 1);
        Ok(())
    });
}

#[test]
fn journal_says_whether_a_recordset_was_managed() {
    run(async {
        let (world, zone) = start().await?;
        assert_eq!(race(&world, &zone, &[changeset(&[set("www", "A", "192.0.2.1")])]).await, [true]);
        let ns = format!("/v2/zones/{zone}/recordsets?type=NS");
        let ns = world.api().get(&ns).await["recordsets"][0]["id"].clone();
        let path = format!("/v2/zones/{zone}/recordsets/{}", ns.as_str().ok_or("no NS set")?);
        world.api().with_headers(&[("x-designate-edit-managed-records", "true")]).delete(&path).await;
        for query in [
            "SELECT COUNT(*) AS n FROM zone_journal WHERE kind = 'A' AND NOT managed",
            "SELECT COUNT(*) AS n FROM zone_journal WHERE kind = 'NS' AND managed",
        ] {
            assert_eq!(count(&world, query).await?, 1, "{query}");
        }
        Ok(())
    });
}
