//! SOA timers, extra NS records and a zone of one label, set from the command line and read from BIND 9.

use hickory_proto::op::{Message, OpCode};
use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::json;
use tokio::net::UdpSocket;

use crate::support::bind::{Bind, KEY_NAME, pool_of};
use crate::support::client::Client as _;
use crate::support::dns::{answer, ask};
use crate::support::dnssec::{output, transfer, verify};
use crate::support::server::{Server, run};
use crate::support::update::create_zone;
use crate::support::wait::{until, until_async};

const POOL_NS: &str = "ns1.example.org.";

fn command(server: &Server, arguments: &str) -> Result<String, String> {
    let url = format!("http://{}", server.api());
    run(&arguments.split(' ').chain(["--url", &url]).collect::<Vec<_>>())
}

fn at(bind: &Bind) -> HostPort {
    HostPort::new("127.0.0.1", bind.dns().port())
}

/// The TTLs of the records of one type in a transfer.
fn ttls<'r>(records: &'r [String], kind: &str) -> Vec<&'r str> {
    let of_kind = records.iter().filter(|line| line.split(' ').nth(3) == Some(kind));
    of_kind.map(|line| line.split(' ').nth(1).unwrap()).collect()
}

#[tokio::test]
async fn timers_reach_the_negative_answers_and_signatures_of_a_one_label_zone() {
    let (binds, folder) = (Bind::start_many(1), tempfile::tempdir().unwrap());
    let settings = "central.zones.one_label_names = [\"lan\"]\n";
    let server = Server::serve(folder.path(), settings, |mdns| pool_of(&binds, &[mdns]));
    let port = binds[0].dns().port();
    for step in ["zone create lan", "record set lan nas A 192.0.2.1", "zone dnssec enable lan"] {
        command(&server, step).unwrap();
    }
    let shown = command(&server, "zone soa lan --negative-ttl 60 --refresh 900 --wait").unwrap();
    assert!(shown.contains("\nminimum  60       30     86400\n"), "{shown}");
    assert_eq!(ask(&at(&binds[0]), "none.lan.", RecordType::A, false).await.authorities[0].ttl, 60);
    let records = transfer(port, "lan.");
    assert!(records[0].ends_with(" 900 600 86400 60"), "{records:#?}");
    assert_eq!(ttls(&records, "NSEC"), ["60", "60"]);
    verify(folder.path(), "lan.", &records);

    // The first version with a longer expire time has signatures that last as long.
    command(&server, &format!("zone soa lan --expire {} --wait", 40 * 86_400)).unwrap();
    let file = folder.path().join("lan.zone");
    std::fs::write(&file, transfer(port, "lan.").join("\n") + "\n").unwrap();
    output("ldns-verify-zone", &format!("-e P41D {}", file.display()));

    let refusal = command(&server, "zone soa lan --retry 5").unwrap_err();
    assert!(refusal.contains("retry must be from 60 to 86400 seconds, not 5"), "{refusal}");
}

/// Follows "Add an outside secondary" in the manual. The second BIND is in no pool.
#[tokio::test]
async fn outside_secondary_transfers_with_a_zone_key_and_gets_notify() {
    let (binds, folder) = (Bind::start_many(2), tempfile::tempdir().unwrap());
    let outside = &binds[1];
    let notify = format!("  also_notifies: [{{host: 127.0.0.1, port: {}}}]\n", outside.dns().port());
    let server = Server::serve(folder.path(), "", |mdns| pool_of(&binds[..1], &[mdns]) + &notify);
    let zone = create_zone(&server, "example.com.");
    let key = json!({"name": KEY_NAME, "algorithm": "hmac-sha256", "secret": outside.secret(), "scope": "ZONE",
                     "resource_id": zone.rsplit('/').next()});
    server.post("/v2/tsigkeys", &key).is(201);
    let primary = format!("127.0.0.1 port {} key {KEY_NAME};", server.dns().port);
    let statement =
        format!("{{ type secondary; primaries {{ {primary} }}; allow-notify {{ 127.0.0.1; }}; }};");
    outside.control(&["addzone", "example.com", &statement]).unwrap();
    outside.until_logged("TSIG 'ordain'", 1).await;

    for (change, wanted) in [("--add", vec!["ns.example.net.", POOL_NS]), ("--remove", vec![POOL_NS])] {
        let shown = command(&server, &format!("zone ns example.com {change} ns.example.net --wait")).unwrap();
        assert_eq!(shown.contains("ns.example.net.   extra  -\n"), wanted.len() == 2, "{shown}");
        assert_eq!(answer(&at(&binds[0]), "example.com.", RecordType::NS, false).await.unwrap(), wanted);
        let has_it = || ttls(&transfer(outside.dns().port(), "example.com."), "NS").len() == wanted.len();
        until("the outside secondary to follow", has_it);
    }
    let refusal = command(&server, &format!("zone ns example.com --remove {POOL_NS}")).unwrap_err();
    assert!(refusal.contains("not among the name servers that were added"), "{refusal}");
}

/// The slow suite `hosts` has Knot and NSD, which refuse a NOTIFY without the key.
#[tokio::test]
async fn outside_secondary_gets_a_signed_notify_and_gets_it_again_after_a_start() {
    let binds = Bind::start_many(1);
    let folder = tempfile::tempdir().unwrap();
    let outside = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    let port = outside.local_addr().unwrap().port();
    let notify = format!("  also_notifies: [{{host: 127.0.0.1, port: {port}}}]\n");
    let settings = "worker.poll_timeout = \"1s\"\n";
    let mut server = Server::serve(folder.path(), settings, |mdns| pool_of(&binds, &[mdns]) + &notify);
    let zone = create_zone(&server, "example.com.");
    let key = json!({"name": "outside-key", "algorithm": "hmac-sha256", "secret": binds[0].secret(), "scope": "ZONE",
                     "resource_id": zone.rsplit('/').next()});
    server.post("/v2/tsigkeys", &key).is(201);
    let has_signed_notify = async || {
        let mut datagram = [0; 512];
        while let Ok(length) = outside.try_recv(&mut datagram) {
            let is_notify =
                Message::from_vec(&datagram[..length]).unwrap().metadata.op_code == OpCode::Notify;
            if is_notify && String::from_utf8_lossy(&datagram[..length]).contains("outside-key") {
                return true;
            }
        }
        false
    };
    command(&server, "record set example.com www A 192.0.2.1 --wait").unwrap();
    until_async("a signed NOTIFY", &has_signed_notify).await;

    server.kill();
    while has_signed_notify().await {}
    server.start_again();
    until_async("the repeated NOTIFY", &has_signed_notify).await;
}
