//! Pools with other drivers, and catalog zones.

use hickory_proto::rr::RecordType;

use super::{Move, alpha, assert_lines, id};
use crate::support::client::Client as _;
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
    assert_eq!(alpha(&server).read("/v2/tsigkeys")["tsigkeys"].as_array().unwrap().len(), 2);
}

#[tokio::test]
async fn catalog_key_from_the_api_is_adopted_only_if_it_has_the_catalogs_name() {
    for (name, is_adopted) in [("catalog.example", true), ("partner", false)] {
        let moved = Move::new().await;
        let rows = format!(
            "INSERT INTO zones (id, name, type, tenant_id, serial, refresh)
             VALUES (RPAD('ca', 32, '0'), 'catalog.example.', 'CATALOG', NULL, 1700000000, 45);
             INSERT INTO tsigkeys (name, algorithm, secret, scope, resource_id)
             VALUES ('{name}', 'hmac-sha512', 'aHVudGVyMg==', 'ZONE', RPAD('ca', 32, '0'))"
        );
        moved.source.run(&rows).await;
        moved.migrate(0, &[]);
        let pools = run(&["pool", "generate", "--config", moved.config.to_str().unwrap()]).unwrap();
        assert!(pools.contains("catalog_zone_fqdn"), "{pools}");
        assert_eq!(pools.contains("catalog_zone_tsig_key"), is_adopted, "{pools}");
        assert_eq!(moved.number(&format!("SELECT count(*) FROM tsig_keys WHERE name = '{name}'")), 1);
    }
}

#[tokio::test]
async fn targets_that_may_stop_working_are_named() {
    let moved = Move::new().await;
    let (present, absent) = (moved.config.display(), moved.folder.path().join("absent"));
    let absent = absent.display();
    let pdns = "api_token=hunter2 api_endpoint=https://127.0.0.1:1";
    let nsd = format!("certfile={present} keyfile={present} ca_certs={present}");
    let grid = "username=u password=hunter2 ns_group=g wapi_url=https://127.0.0.1:1/wapi/v2.12/";
    let unreadable = format!("every worker must be able to read {absent}");
    let targets = [
        ("pdns4", pdns.to_owned(), "Designate did not check the API's certificate"),
        ("pdns4", format!("{pdns} api_ca_cert=changeme"), "Designate did not check the API's certificate"),
        ("pdns4", format!("{pdns} api_ca_cert={absent}"), unreadable.as_str()),
        ("pdns4", format!("{pdns} api_ca_cert={present}"), ""),
        ("pdns4", pdns.replace("https", "http"), ""),
        ("nsd4", format!("{nsd} verify_ssl=false"), "Designate did not check NSD's certificate"),
        ("nsd4", format!("{nsd} check_hostname=False"), "Designate did not check the name"),
        ("nsd4", nsd, ""),
        ("infoblox", grid.to_owned(), "Designate did not check the grid's certificate"),
        (
            "infoblox",
            format!("{grid} sslverify=true multi_tenant=False"),
            "Ordain takes multi_tenant as false",
        ),
        (
            "infoblox",
            format!("{grid} sslverify=true").replace("https", "http"),
            "Designate took only the host",
        ),
        ("infoblox", format!("{grid} sslverify={present} multi_tenant=0"), ""),
        ("bind9", format!("rndc_key_file={absent}"), unreadable.as_str()),
        (
            "bind9",
            format!("rndc_key_file={present} rndc_bin_path=/opt/tunnel"),
            "/opt/tunnel (rndc_bin_path) is not run",
        ),
        ("bind9", format!("rndc_key_file={present} rndc_bin_path=/usr/sbin/rndc"), ""),
    ];
    let (mut rows, mut expected) = (Vec::new(), Vec::new());
    for (n, (driver, options, warning)) in (10..).zip(&targets) {
        let id = format!("RPAD('{n}', 32, '0')");
        rows.push(format!(
            "INSERT INTO pool_targets (id, pool_id, type) SELECT {id}, id, '{driver}' FROM pools"
        ));
        rows.push(format!(
            "INSERT INTO pool_target_masters (pool_target_id, host, port) VALUES ({id}, '127.0.0.1', 53)"
        ));
        for (key, value) in
            format!("{options} host=127.0.0.{n}").split(' ').filter_map(|pair| pair.split_once('='))
        {
            rows.push(format!(
                "INSERT INTO pool_target_options (pool_target_id, `key`, value) VALUES ({id}, '{key}', '{value}')"
            ));
        }
        if !warning.is_empty() {
            expected.push(format!("warning: pool default: {driver} target 127.0.0.{n}: {warning}"));
        }
    }
    moved.source.run(&rows.join(";")).await;
    for output in [moved.migrate(0, &["--dry-run"]), moved.migrate(0, &[])] {
        assert_lines(&output, &expected.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(output.matches(" target 127.0.0.").count(), expected.len(), "{output}");
    }
}
