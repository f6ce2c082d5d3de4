//! Dry runs, refused rows, schemas, targets and interruptions.

use std::process::{Child, Stdio};
use std::time::Duration;

use mysql_async::Conn;
use mysql_async::prelude::Queryable as _;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::{Move, assert_lines};
use crate::support::client::Client as _;
use crate::support::migrations;
use crate::support::server::Server;
use crate::support::wait::LIMIT;

const ZONES: &str = "SELECT count(*) FROM zones";

#[tokio::test]
async fn target_of_another_secrets_key_is_refused() {
    let moved = Move::new().await;
    moved.migrate(0, &[]);
    let config = std::fs::read_to_string(&moved.config).unwrap();
    for wrong in [config.replace("one:MDEy", "one:AAAA"), config.replace(super::SETTINGS, "")] {
        std::fs::write(&moved.config, wrong).unwrap();
        for options in [&["--dry-run"][..], &[]] {
            assert_lines(&moved.migrate(1, options), &["the target database is refused", "[secrets] keys"]);
        }
    }
    std::fs::write(&moved.config, config).unwrap();
    moved.migrate(0, &[]);
}

#[tokio::test]
async fn errors_are_listed_and_stop_the_migration_unless_forced() {
    let moved = Move::new().await;
    let rows = "SET @pool = RPAD('99', 32, '0'), @zone = RPAD('a1', 32, '0');
        INSERT INTO pools (id, name) VALUES (@pool, 'exotic');
        INSERT INTO pool_targets (pool_id, type) VALUES (@pool, 'homemade');
        INSERT INTO zones (name, pool_id) VALUES ('exotic.example.', @pool);
        INSERT INTO zones (name) VALUES ('a..example.');
        INSERT INTO recordsets (zone_id, name, type) VALUES (@zone, 'x.example.net.', 'A'), (@zone, 'x.example.org.', 'NEW');
        INSERT INTO records (recordset_id, data) VALUES (RPAD('b1', 32, '0'), '192.0.2.300');
        INSERT INTO blacklists (pattern) VALUES ('(')";
    moved.source.run(rows).await;
    let expected = [
        "error: pool exotic: targets[0].type: ",
        "error: zone exotic.example.: its pool does not exist or is refused",
        "error: zone a..example.: ",
        "error: zone Example.org.: x.example.net. A: the name is outside the zone",
        "error: zone Example.org.: x.example.org. NEW: unknown record type",
        "error: zone Example.org.: www.example.org. A: cannot parse 192.0.2.300",
        "error: blacklist entry (: ",
        " 7 errors\n",
    ];
    assert_lines(&moved.migrate(1, &["--dry-run"]), &expected);
    assert_lines(&moved.migrate(0, &["--dry-run", "--force"]), &["dry run: nothing was written"]);
    assert!(!moved.folder.path().join("ordain.db").exists());
    assert_lines(&moved.migrate(1, &[]), &expected);
    assert_eq!(moved.number(ZONES) + moved.number("SELECT count(*) FROM pools"), 0);

    let file = moved.folder.path().join("pools.yaml");
    let options = ["--force", "--pools", file.to_str().unwrap()];
    std::fs::write(&file, "- {name: other}").unwrap();
    assert_lines(&moved.migrate(1, &options), &["Designate has no pool named other"]);
    std::fs::write(
        &file,
        "- {name: exotic, targets: [{type: native}], ns_records: [{hostname: ns.example.}]}",
    )
    .unwrap();
    assert_lines(
        &moved.migrate(0, &options),
        &[" 5 errors\nmigrated", "are replaced by the pool's [ns.example.]"],
    );
    assert_lines(&moved.migrate(0, &options), &["pool exotic: accepts no new zones until it has a TSIG key"]);
    assert_eq!(moved.number(ZONES), 7);
    assert_eq!(moved.number("SELECT recordset_count FROM zones WHERE name = 'exotic.example.'"), 2);
}

#[tokio::test]
async fn internal_master_is_an_error_unless_masters_are_listed() {
    let moved = Move::new().await;
    let config = std::fs::read_to_string(&moved.config).unwrap();
    for (line, code, severity) in
        [("#", 1, "error"), ("worker.xfr.allow_masters = ['203.0.113.99/32'] #", 0, "warning")]
    {
        std::fs::write(&moved.config, config.replace("worker.xfr.allow_masters", line)).unwrap();
        let expiry = format!("{severity}: zone secondary.example.: would expire");
        assert_lines(&moved.migrate(code, &["--dry-run"]), &[&expiry, "[worker.xfr] allow_masters = "]);
    }
}

#[tokio::test]
async fn key_of_a_secondary_zone_is_a_warning() {
    let moved = Move::new().await;
    let rows = "INSERT INTO tsigkeys (name, algorithm, secret, scope, resource_id) VALUES
        ('partner', 'hmac-sha256', 'aHVudGVyMg==', 'ZONE', RPAD('a5', 32, '0')),
        ('of-primary', 'hmac-sha256', 'aHVudGVyMg==', 'ZONE', RPAD('a1', 32, '0'))";
    moved.source.run(rows).await;
    let expected = [
        "warning: zone secondary.example.: unlike Designate, Ordain signs its requests to the masters",
        "give the masters the key partner, or replace it by a key of scope POOL",
    ];
    for output in [moved.migrate(0, &["--dry-run"]), moved.migrate(0, &[])] {
        assert_lines(&output, &expected);
        assert!(!output.contains("the key of-primary"), "{output}");
    }
}

#[tokio::test]
async fn record_that_bind_refuses_is_an_error() {
    let moved = Move::new().await;
    let rows = "SET @naptr = RPAD('01', 32, '1');
        INSERT INTO recordsets (id, zone_id, name, type) VALUES (@naptr, RPAD('a1', 32, '0'), 'n.example.org.', 'NAPTR');
        INSERT INTO records (recordset_id, data) VALUES (@naptr, '1 1 S SIP+D2U !unfinished sip.example.org.')";
    moved.source.run(rows).await;
    let expected = [
        "error: zone Example.org.: n.example.org. NAPTR: BIND refuses a zone with 1 1 S SIP+D2U !unfinished",
    ];
    assert_lines(&moved.migrate(1, &[]), &expected);
    assert_lines(&moved.migrate(0, &["--force"]), &expected);
}

#[tokio::test]
async fn cname_conflicts_are_errors_that_name_the_recordset() {
    let moved = Move::new().await;
    let sets: [(&str, &str, &[&str]); 9] = [
        ("c.", "CNAME", &["a.example."]),
        ("C.", "TXT", &["text"]),
        ("d.", "TXT", &["text"]),
        ("d.", "CNAME", &["a.example."]),
        ("two.", "CNAME", &["a.example.", "b.example."]),
        ("", "CNAME", &["a.example."]),
        ("fine.", "TXT", &[]),
        ("fine.", "CNAME", &["a.example."]),
        ("c.fine.", "TXT", &["text"]),
    ];
    let mut rows = Vec::new();
    for (n, (label, kind, records)) in sets.iter().enumerate() {
        let id = format!("RPAD('0{n}', 32, '1')");
        rows.push(format!(
            "INSERT INTO recordsets (id, zone_id, name, type) \
             VALUES ({id}, RPAD('a1', 32, '0'), '{label}example.org.', '{kind}')"
        ));
        rows.extend(
            records
                .iter()
                .map(|data| format!("INSERT INTO records (recordset_id, data) VALUES ({id}, '{data}')")),
        );
    }
    moved.source.run(&rows.join(";")).await;
    let expected = [
        "error: zone Example.org.: C.example.org. TXT: the name also has a recordset of type CNAME",
        "error: zone Example.org.: d.example.org. CNAME: the name also has a recordset of type TXT",
        "error: zone Example.org.: two.example.org. CNAME: a CNAME recordset can have only one record, not 2",
        "error: zone Example.org.: example.org. CNAME: a CNAME cannot be at the apex",
        " 4 errors\n",
    ];
    assert_lines(&moved.migrate(1, &["--dry-run"]), &expected);
    assert_lines(&moved.migrate(1, &[]), &expected);
    moved.migrate(0, &["--force"]);
    let server = moved.serve();
    let listed = super::alpha(&server)
        .read(&format!("/v2/zones/{}/recordsets?type=CNAME&sort_key=name", super::id("a1")));
    let names: Vec<_> =
        listed["recordsets"].as_array().unwrap().iter().map(|set| set["name"].clone()).collect();
    assert_eq!(names, ["c.example.org.", "fine.example.org."]);
}

#[tokio::test]
async fn schemas_from_yoga_on_are_read() {
    let moved = Move::new().await;
    let source = &moved.source;
    source.run("UPDATE zones SET increment_serial = 1 WHERE name = 'example.org.'").await;
    assert_lines(&moved.migrate(0, &["--dry-run"]), &[" 3 zones with a new serial"]);

    source.run("UPDATE alembic_version SET version_num = 'future'; ALTER TABLE zones ADD signed BOOL").await;
    assert_lines(&moved.migrate(1, &["--dry-run"]), &["the revision future is not one", "zones.signed"]);

    let yoga = "DROP TABLE alembic_version, shared_zones; ALTER TABLE zones DROP increment_serial;
        ALTER TABLE pool_nameservers DROP tsigkey_id";
    source.run(yoga).await;
    assert_lines(&moved.migrate(1, &[]), &["it is not a database of Designate"]);
    source.run("CREATE TABLE migrate_version AS SELECT 'Designate' AS repository_id, 102 AS version").await;
    assert_lines(&moved.migrate(1, &[]), &["version 102 is older than Yoga's 103"]);
    source.run("UPDATE migrate_version SET version = 103").await;
    assert_lines(&moved.migrate(0, &[]), &[" 6 zones\n", "migrated"]);
}

#[tokio::test]
async fn target_in_use_or_with_other_zones_is_refused() {
    let moved = Move::new().await;
    let server = Server::configured(moved.folder.path(), moved.api, moved.dns);
    server.until("/v2/service_statuses", |_, list| list["service_statuses"][0]["status"] == "UP");
    assert_lines(&moved.migrate(1, &[]), &["stop them first"]);
    server.post("/v2/zones", json!({"name": "own.example.", "email": "a@example.org"})).is(202);
    drop(server);
    for options in [&["--dry-run"], &["--force"]] {
        assert_lines(
            &moved.migrate(1, options),
            &["it has zones that are not in the source, such as own.example."],
        );
    }
    assert_eq!(moved.number(ZONES), 1);
}

/// Starts a migration, and returns once it waits for its last table, which the returned session has locked.
async fn blocked(moved: &Move) -> (Child, Conn) {
    let mut session = moved.source.session().await;
    session.query_drop("LOCK TABLES zone_tasks WRITE").await.unwrap();
    let waiting = "SELECT max(id) FROM information_schema.processlist WHERE state LIKE 'Waiting for table%'";
    let before: Option<Option<u64>> = session.query_first(waiting).await.unwrap();
    let mut migration = moved.command(&moved.source.reader_url(), &[]).stdout(Stdio::null()).spawn().unwrap();
    let deadline = Instant::now() + LIMIT;
    while session.query_first::<Option<u64>, _>(waiting).await.unwrap() <= before {
        assert!(migration.try_wait().unwrap().is_none() && Instant::now() < deadline);
        sleep(Duration::from_millis(10)).await;
    }
    (migration, session)
}

#[tokio::test]
async fn interruption_leaves_nothing_and_each_run_copies_one_snapshot() {
    let moved = Move::new().await;
    let (mut migration, session) = blocked(&moved).await;
    migration.kill().unwrap();
    migration.wait().unwrap();
    session.disconnect().await.unwrap();
    assert_eq!(moved.number(ZONES) + moved.number("SELECT count(*) FROM pools"), 0);

    let (mut migration, mut session) = blocked(&moved).await;
    session.query_drop("DELETE FROM zone_tasks; UNLOCK TABLES").await.unwrap();
    assert!(migration.wait().unwrap().success());
    assert_eq!((moved.number(ZONES), moved.number("SELECT count(*) FROM tasks")), (6, 2));

    moved.source.run("UPDATE zones SET deleted = id WHERE name = 'dkim.example.'").await;
    assert_lines(&moved.migrate(0, &[]), &["the 6 existing rows of zones are replaced"]);
    assert_eq!((moved.number(ZONES), moved.number("SELECT count(*) FROM tasks")), (5, 0));
}

#[tokio::test]
async fn schema_that_an_earlier_release_began_is_completed() {
    let moved = Move::new().await;
    let runner = migrations::up_to("sqlite", 13);
    runner.run(&mut moved.sqlite()).unwrap();
    moved.sqlite().execute_batch("DELETE FROM refinery_schema_history WHERE version = 13").unwrap();
    assert_lines(&moved.migrate(0, &["--dry-run"]), &[" 6 zones\n"]);
    assert_eq!(moved.number("SELECT max(version) FROM refinery_schema_history"), 12);
    moved.migrate(0, &[]);
    assert_eq!(moved.number(ZONES), 6);
}

#[tokio::test]
async fn target_that_may_not_transfer_is_an_error_unless_it_can_sign() {
    let moved = Move::new().await;
    let config = std::fs::read_to_string(&moved.config).unwrap();
    let rows = "DELETE FROM tsigkeys WHERE scope = 'POOL'; UPDATE pool_targets SET type = 'pdns4';
        UPDATE pool_target_options SET value = '127.0.0.9' WHERE `key` = 'host';
        INSERT INTO pool_target_options (pool_target_id, `key`, value)
            SELECT id, 'api_endpoint', 'http://127.0.0.9:9' FROM pool_targets";
    moved.source.run(rows).await;
    for (is_enforced, code, severity) in [(false, 1, "error"), (true, 0, "warning")] {
        let lines = format!("mdns.allow_transfer = ['127.0.0.1']\nmdns.query_enforce_tsig = {is_enforced}\n");
        std::fs::write(&moved.config, lines + &config).unwrap();
        let line =
            format!("{severity}: pool default: [mdns] allow_transfer does not include its server 127.0.0.9");
        assert_lines(&moved.migrate(code, &["--dry-run"]), &[&line]);
    }
}
