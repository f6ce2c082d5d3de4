//! Pools with other drivers, and catalog zones.

use hickory_proto::rr::RecordType;

use super::{Move, assert_lines, get, id};
use crate::support::dns::answer;
use crate::support::ports::free_port;
use crate::support::server::run;

/// Ahead of the clock until 2038.
const CATALOG_SERIAL: u32 = 2_147_000_000;

#[tokio::test]
async fn catalog_keeps_its_key_and_labels_and_gets_a_newer_serial() {
    let moved = Move::new().await;
    let rows = format!(
        "INSERT INTO zones (id, name, type, tenant_id, serial, refresh)
             VALUES (RPAD('ca', 32, '0'), 'catalog.example.', 'CATALOG', NULL, {CATALOG_SERIAL}, 45);
         INSERT INTO tsigkeys (name, algorithm, secret, scope, resource_id)
             VALUES ('catalog.example.', 'hmac-sha512', 'aHVudGVyMg==', 'ZONE', RPAD('ca', 32, '0'));
         UPDATE pool_targets SET type = 'pdns4';
         INSERT INTO pool_target_options (pool_target_id, `key`, value) SELECT id, 'api_endpoint', 'http://{}' FROM pool_targets",
        free_port()
    );
    moved.source.run(&rows).await;
    moved.migrate(0, &[]);
    assert!(!moved.migrate(0, &[]).contains("TSIG key catalog"));
    assert_eq!(
        moved.number("SELECT serial FROM zones WHERE kind = 'CATALOG'"),
        u64::from(CATALOG_SERIAL) + 1
    );

    let (config, file) = (moved.config.to_str().unwrap(), moved.folder.path().join("pools.yaml"));
    let pools = run(&["pool", "generate", "--config", config]).unwrap();
    assert_lines(
        &pools,
        &["type: pdns4", "refresh: 45", "tsig_key: aHVudGVyMg==", "tsig_algorithm: hmac-sha512"],
    );
    std::fs::write(&file, pools).unwrap();
    let update = run(&["pool", "update", "--config", config, "--file", file.to_str().unwrap()]);
    assert_eq!(update.unwrap(), "the pools already match the file\n");

    let server = moved.serve();
    let member = async |prefix| {
        answer(&server.dns(), &format!("{}.zones.catalog.example.", id(prefix)), RecordType::PTR, false).await
    };
    assert_eq!(member("a4").await.unwrap(), ["dkim.example."]);
    assert_eq!(member("a5").await.unwrap(), ["secondary.example."]);
    assert!(member("a3").await.is_err() && member("a6").await.is_err());
    let soa = answer(&server.dns(), "catalog.example.", RecordType::SOA, false).await.unwrap();
    assert!(soa[0].contains(&format!(" {} 45 ", CATALOG_SERIAL + 1)), "{soa:?}");
    assert_eq!(get(&server, "/v2/tsigkeys")["tsigkeys"].as_array().unwrap().len(), 2);
}
