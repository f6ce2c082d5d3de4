//! Serials on the name servers, and `--verify`. Another Ordain stands in for the name server and for the old mdns.

use super::{Move, SERIAL, assert_lines};
use crate::support::server::Server;

/// Ahead of the database, and of the clock until 2087.
const AHEAD: u64 = SERIAL + 2_000_000_000;

fn import(server: &Server, zone: &str, serial: u64, records: &str) {
    let file = format!(
        "$ORIGIN {zone}\n$TTL 3600\n@ SOA ns1.ordain.test. admin.example.org. {serial} 3500 600 86400 300\n\
         @ NS ns1.ordain.test.\n{records}"
    );
    let task = server.import(&file);
    server.until_status(&format!("/v2/zones/{}", task["zone_id"].as_str().unwrap()), "ACTIVE");
}

const PLAIN: &str = "www A 192.0.2.1\nwww A 192.0.2.2\nguest 0 TXT \"a;b\" c\nvm A 192.0.2.4\n";

#[tokio::test]
async fn serial_is_kept_only_if_no_name_server_is_ahead() {
    let (moved, folder) = (Move::new().await, tempfile::tempdir().unwrap());
    let old = Server::serve_natively(folder.path(), "");
    import(&old, "example.org.", SERIAL, PLAIN);
    import(&old, "2.0.192.in-addr.arpa.", AHEAD, "");
    import(&old, "secondary.example.", 41, "");
    let servers = "INSERT INTO pool_nameservers (pool_id, host, port) SELECT id, '127.0.0.1'";
    moved.source.run(&format!("{servers}, {} FROM pools", old.dns().port)).await;
    let ahead =
        format!("zone 2.0.192.in-addr.arpa.: name server {} has serial {AHEAD}, which is ahead", old.dns());
    assert_lines(&moved.migrate(0, &[]), &[&ahead, "lacks 3 zones or has older serials"]);
    for (zone, serial, status) in [
        ("Example.org.", SERIAL, "ACTIVE"),
        ("2.0.192.in-addr.arpa.", AHEAD + 1, "PENDING"),
        ("secondary.example.", 42, "PENDING"),
    ] {
        let sql = format!(
            "SELECT serial FROM zones z JOIN recordsets r ON r.zone_id = z.id AND r.kind = 'SOA' \
             WHERE z.name = '{zone}' AND status = '{status}' AND records LIKE '% {serial} %'"
        );
        assert_eq!(moved.number(&sql), serial);
    }
}

#[tokio::test]
async fn verification_finds_every_difference() {
    let (moved, folder) = (Move::new().await, tempfile::tempdir().unwrap());
    let old = Server::serve_natively(folder.path(), "");
    import(&old, "example.org.", SERIAL, PLAIN);
    import(&old, "dkim.example.", SERIAL, "key TXT v=DKIM1\nsix AAAA 2001:db8::1\n");
    import(&old, "2.0.192.in-addr.arpa.", SERIAL, "9 PTR mail.example.org.\n");
    import(&old, "secondary.example.", 43, "www 60 A 192.0.2.66\n");
    let options = ["--dry-run", "--verify", &old.dns().to_string()];
    assert_lines(&moved.migrate(1, &options), &["error: zone a.gone.example.org.: AXFR from", " 1 errors\n"]);
    import(&old, "a.gone.example.org.", SERIAL, "");
    assert_lines(
        &moved.migrate(0, &options),
        &[" 5 zones verified", "the zone has changed since the snapshot"],
    );

    let changes = "UPDATE recordsets SET ttl = 5 WHERE name = 'www.example.org.';
        UPDATE recordsets SET name = 'host.example.org.' WHERE name = 'vm.example.org.'";
    moved.source.run(changes).await;
    assert_lines(
        &moved.migrate(1, &options),
        &[
            "www.example.org. A: Ordain would serve [192.0.2.2, 192.0.2.1] with TTL 5, but the AXFR has [",
            "host.example.org. A: Ordain would serve [192.0.2.4] with TTL 3600, but the AXFR has nothing",
            "vm.example.org. A: Ordain would serve nothing, but the AXFR has [192.0.2.4] with TTL 3600",
            " 3 zones with a new serial",
            " 3 errors\n",
        ],
    );
}
