//! What the API and DNS show after a migration.

use hickory_proto::rr::RecordType;
use ordain_store::Store;
use serde_json::{Value, json};

use super::{Move, SERIAL, alpha, assert_lines, id};
use crate::support::client::{Client as _, Scope as _};
use crate::support::dns::answer;
use crate::support::server::{Server, run};
use crate::support::wait::eventually;

/// More than two batches, so that the zone's row is written before its recordsets are read.
const LARGE_ZONE: &str = "INSERT INTO recordsets (id, zone_id, name, type) \
    SELECT MD5(seq), RPAD('a2', 32, '0'), CONCAT('h', seq, '.a.gone.example.org.'), 'A' FROM seq_1_to_9000; \
    INSERT INTO records (recordset_id, data) SELECT MD5(seq), '192.0.2.1' FROM seq_1_to_9000";

#[track_caller]
fn assert_fields(found: &Value, expected: &Value) {
    for (field, value) in expected.as_object().unwrap() {
        assert_eq!(&found[field], value, "{field} of {found}");
    }
}

/// Polls a path as the project alpha until the response satisfies `wanted`.
async fn until(server: &Server, path: &str, wanted: impl Fn(u16, &str) -> bool) {
    eventually(async || {
        let reply = alpha(server).get(path);
        if wanted(reply.status, &reply.text) { Ok(()) } else { Err(format!("{reply:?}\n{}", server.log())) }
    })
    .await;
}

async fn migrates_everything(moved: &Move) {
    moved.source.run(LARGE_ZONE).await;
    let output = moved.migrate(0, &[]);
    assert_lines(
        &output,
        &[
            "warning: zone dkim.example.: key.dkim.example. TXT: is served as \"v=DKIM1;k=rsa\"; Designate served \"v=DKIM1\"",
            "six.dkim.example. AAAA: 2001:DB8:0::1 is left out: it is the same record as 2001:db8::1",
            &format!("warning: TSIG key orphan: its zone {} does not exist", id("a3")),
            &format!("warning: share {}: left out", id("d2")),
            "warning: quota domains of project alpha: left out",
            &format!("warning: task {}: is unfinished", id("f1")),
            &format!("warning: name server {}: did not answer for 5 zones", moved.dns),
            " 6 zones\n",
            " 9020 recordsets\n",
            " 2 zones with a new serial\n",
            " 0 errors\nmigrated\n",
        ],
    );
    let warnings = output.lines().filter(|line| line.starts_with("warning: ") && !line.contains("target: "));
    assert_eq!(warnings.count(), 7, "{output}");
    let server = moved.serve();
    check_zones(&server).await;
    check_other_resources(&server);
    let pools = run(&["pool", "generate", "--config", &moved.config.to_string_lossy()]).unwrap();
    assert_lines(&pools, &["type: fake", "api_token: hunter2"]);

    let zone = format!("/v2/zones/{}", id("a1"));
    let www = format!("{zone}/recordsets/{}", id("b1"));
    alpha(&server).put(&www, json!({"records": ["192.0.2.7"]})).is(202);
    until(&server, &www, |_, body| body.contains("\"ACTIVE\"")).await;
    assert_eq!(answer(&server.dns(), "www.example.org.", RecordType::A, false).await.unwrap(), ["192.0.2.7"]);
    assert!(alpha(&server).read(&zone)["serial"].as_u64().unwrap() > SERIAL);
    assert_lines(&moved.migrate(1, &[]), &["Ordain has changed zones in it, such as Example.org."]);
}

async fn check_zones(server: &Server) {
    let zone = |prefix| format!("/v2/zones/{}", id(prefix));
    let plain = json!({
        "name": "Example.org.", "project_id": "alpha", "description": "Grüße", "serial": SERIAL, "version": 7,
        "status": "ACTIVE", "action": "NONE", "masters": [], "attributes": {"tier": "gold"}, "shared": true,
        "created_at": "2024-02-29T12:00:00.000000", "updated_at": "2025-01-02T03:04:05.000000",
    });
    assert_fields(&alpha(server).read(&zone("a1")), &plain);
    for (prefix, expected) in [
        ("b1", json!({"records": ["192.0.2.2", "192.0.2.1"], "version": 3, "ttl": null, "status": "ACTIVE"})),
        ("b2", json!({"records": ["\"a;b\" \"c\""], "project_id": "beta", "ttl": 0})),
        ("b3", json!({"records": [], "project_id": null})),
    ] {
        assert_fields(&alpha(server).read(&format!("{}/recordsets/{}", zone("a1"), id(prefix))), &expected);
    }
    alpha(server).delete(&format!("{}/recordsets/{}", zone("a1"), id("b4"))).is(400);
    alpha(server).get(&zone("a3")).is(404);
    assert_fields(
        &alpha(server).read(&zone("a5")),
        &json!({"type": "SECONDARY", "serial": 42, "status": "ACTIVE"}),
    );
    let ptr = alpha(server).read(&format!("{}/recordsets/{}", zone("a7"), id("b8")));
    assert_eq!(ptr["description"], "mail");
    for changed in ["a2", "a4"] {
        until(server, &zone(changed), |_, body| body.contains("\"ACTIVE\"")).await;
        assert!(alpha(server).read(&zone(changed))["serial"].as_u64().unwrap() > SERIAL);
    }
    // Its deletion goes on.
    until(server, &zone("a6"), |status, _| status == 404).await;
    assert_eq!(
        alpha(server).read(&format!("{}/recordsets?limit=1", zone("a2")))["metadata"]["total_count"],
        9002
    );
    for (name, kind, expected) in [
        ("www.example.org.", RecordType::A, &["192.0.2.1", "192.0.2.2"][..]),
        ("h9000.a.gone.example.org.", RecordType::A, &["192.0.2.1"]),
        ("www.secondary.example.", RecordType::A, &["192.0.2.6"]),
        ("key.dkim.example.", RecordType::TXT, &["v=DKIM1;k=rsa"]),
    ] {
        assert_eq!(answer(&server.dns(), name, kind, false).await.unwrap(), expected);
    }
}

fn check_other_resources(server: &Server) {
    let shares = format!("/v2/zones/{}/shares", id("a1"));
    for (path, list, expected) in [
        ("/v2/pools", "pools", json!({"name": "default", "attributes": {"tier": "gold"}})),
        (&shares, "shared_zones", json!({"id": id("d1"), "target_project_id": "beta"})),
        (
            "/v2/tsigkeys",
            "tsigkeys",
            json!({"id": id("e1"), "secret": "aHVudGVyMg==", "updated_at": "2025-01-02T03:04:05.000000"}),
        ),
        ("/v2/tlds", "tlds", json!({"id": id("e2"), "name": "org"})),
        ("/v2/blacklists", "blacklists", json!({"id": id("e3"), "pattern": "^(?!ok)bad"})),
        (
            "/v2/zones/tasks/transfer_accepts",
            "transfer_accepts",
            json!({"id": id("74"), "status": "COMPLETE"}),
        ),
        ("/v2/zones/tasks/imports", "imports", json!({"id": id("f1"), "status": "ERROR"})),
        ("/v2/zones/tasks/exports", "exports", json!({"id": id("f2"), "status": "COMPLETE"})),
    ] {
        let found = alpha(server).read(path);
        assert_eq!(found[list].as_array().map(Vec::len), Some(1), "{found}");
        assert_fields(&found[list][0], &expected);
    }
    assert_eq!(alpha(server).read("/v2/quotas/alpha")["zones"], 77);
    let export = format!("/v2/zones/tasks/exports/{}/export", id("f2"));
    assert_lines(&alpha(server).with_headers(&[("Accept", "text/dns")]).get(&export).text, &["192.0.2.2"]);
    let accept = json!({"key": "NEWKEY00", "zone_transfer_request_id": id("72")});
    let beta = server.api().with_headers(&[("X-Auth-Project-Id", "beta")]);
    beta.post("/v2/zones/tasks/transfer_accepts", accept).is(201);
}

#[tokio::test]
async fn everything_arrives_in_sqlite() {
    let moved = Move::new().await;
    migrates_everything(&moved).await;
    let claims = "SELECT group_concat(concat_ws(' ', plugin, resource_type, resource_id, resource_region, tenant, \
                  extra, data), '; ' ORDER BY plugin) FROM managed_records";
    let claims: String = moved.sqlite().query_row(claims, [], |row| row.get(0)).unwrap();
    let floating = format!("floatingip ptr:floatingip {} R1 beta 192.0.2.9 mail.example.org.", id("c2"));
    assert_lines(&claims, &[&floating, &format!("nova_fixed instance {} ", id("c1"))]);
    // Designate's row names a deleted zone as the parent.
    let children =
        "SELECT count(*) FROM zones z JOIN zones p ON p.id = z.parent_id WHERE p.name = 'Example.org.'";
    assert_eq!(moved.number(children), 1);
    assert_eq!(moved.number("SELECT record_count FROM zones WHERE name = 'a.gone.example.org.'"), 9000);
    assert_eq!(moved.number("SELECT count(*) FROM pool_targets WHERE options LIKE '%hunter2%'"), 0);
    assert_eq!(moved.number("SELECT count(*) FROM tsig_keys WHERE secret LIKE '%aHVudGVyMg%'"), 0);

    let fresh = moved.folder.path().join("fresh.db");
    Store::open(&format!("sqlite:{}", fresh.display())).await.unwrap().migrate().await.unwrap();
    let schema = |database: rusqlite::Connection| -> String {
        let sql = "SELECT group_concat(sql, ';' ORDER BY name) FROM sqlite_master";
        database.query_row(sql, [], |row| row.get(0)).unwrap()
    };
    assert_eq!(schema(moved.sqlite()), schema(rusqlite::Connection::open(fresh).unwrap()));
}

mod postgres {
    use super::{Move, Store, migrates_everything};
    use crate::support::postgres::Postgres;

    async fn indexes(url: &str) -> String {
        let (client, connection) = tokio_postgres::connect(url, tokio_postgres::NoTls).await.unwrap();
        tokio::spawn(connection);
        let sql = "SELECT string_agg(indexdef, ';' ORDER BY indexname) FROM pg_indexes \
                   WHERE schemaname = current_schema()";
        client.query_one(sql, &[]).await.unwrap().get(0)
    }

    #[tokio::test]
    async fn everything_arrives() {
        let url = Postgres::shared().database().await;
        Store::open(&url).await.unwrap().migrate().await.unwrap();
        let (moved, before) = (Move::with(Some(&url), &[]).await, indexes(&url).await);
        // The second migration replaces this one.
        moved.migrate(0, &[]);
        migrates_everything(&moved).await;
        assert_eq!(indexes(&url).await, before);
    }
}
