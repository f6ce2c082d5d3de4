//! A change to a catalog of 100 000 members travels as a small IXFR.

use std::process::Command;

use serde_json::json;

use crate::support::nameserver::CATALOG;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::until_some;

/// Writes members straight into the catalog, because creating their zones would take minutes.
const ADD_MEMBERS: &str = "
    WITH RECURSIVE numbers (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM numbers WHERE n < 100000)
    INSERT INTO recordsets (id, zone_id, name, name_key, kind, records, managed, generation, change, version, created_at)
    SELECT randomblob(16), id, n || '.zones.' || name, n || '.zones.' || name, 'PTR', json_array('z' || n || '.example.'),
           1, 1, 'CREATE', 1, created_at FROM numbers, zones WHERE kind = 'CATALOG';
    UPDATE zones SET recordset_count = recordset_count + 100000 WHERE kind = 'CATALOG';";

#[test]
fn new_member_of_a_large_catalog_travels_by_ixfr() {
    let folder = tempfile::tempdir().unwrap();
    let mut server = Server::serve(folder.path(), "", |mdns| {
        let pool = json!({
            "name": "default",
            "ns_records": [{"hostname": "ns1.example.org."}],
            "nameservers": [{"host": "127.0.0.1", "port": mdns}],
            "targets": [{"type": "native"}],
            "catalog_zone": {"catalog_zone_fqdn": CATALOG},
        });
        json!([pool]).to_string()
    });
    server.kill();
    rusqlite::Connection::open(folder.path().join("ordain.db")).unwrap().execute_batch(ADD_MEMBERS).unwrap();
    server.start_again();
    let dig = |kind: &str| {
        let (port, mut dig) = (server.dns().port.to_string(), Command::new("dig"));
        dig.args(["@127.0.0.1", "-p", &port, "+noall", "+answer", "+time=60", CATALOG, kind]);
        String::from_utf8(dig.output().unwrap().stdout).unwrap()
    };
    // On a busy machine, loading the catalog takes longer than a request waits for it.
    let whole = until_some("a transfer", || Some(dig("AXFR")).filter(|text| text.contains("SOA")));
    assert_eq!(whole.matches("PTR").count(), 100_000);
    let serial = whole.split_whitespace().nth(6).unwrap();

    let zone = create_zone(&server, "new.example.");
    let difference = || dig(&format!("IXFR={serial}"));
    server.until(&zone, |_, _| difference().contains("PTR"));
    let changes = difference();
    let kinds: Vec<_> = changes.lines().filter_map(|line| line.split_whitespace().nth(3)).take(6).collect();
    assert_eq!(kinds, ["SOA", "SOA", "SOA", "PTR", "SOA"]);
    assert!(changes.contains("new.example."), "{changes}");
}
