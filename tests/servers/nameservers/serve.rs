//! `ordain serve` with a pool of two real BIND 9 servers: propagation, the threshold when one server is down, and
//! automatic recovery.

use std::path::Path;
use std::time::Duration;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use serde_json::json;
use tokio::time::Instant;

use crate::support::bind::{Bind, pool_of};
use crate::support::client::Client as _;
use crate::support::dns::answer;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::support::update::create_zone;
use crate::support::wait::LIMIT;

const ZONES: usize = 50;

fn at(bind: &Bind) -> HostPort {
    HostPort::new("127.0.0.1", bind.dns().port())
}

/// A pool file for these servers, with mdns on port `mdns` as their master.
fn pool(binds: &[Bind], mdns: u16) -> String {
    pool_of(binds, &[mdns])
}

/// Starts `ordain serve` with a pool of these servers.
fn serve(folder: &Path, binds: &[Bind], settings: &str) -> Server {
    let settings = format!("[central.quotas]\nzones = -1\n{settings}");
    Server::serve(folder, &settings, |mdns| pool(binds, mdns))
}

fn create_address(server: &Server, zone: &str, name: &str, address: &str) -> String {
    let recordset = json!({"name": name, "type": "A", "records": [address]});
    format!("{zone}/recordsets/{}", server.post(&format!("{zone}/recordsets"), &recordset).is(202).id())
}

#[tokio::test]
async fn every_change_reaches_both_servers() {
    let binds = Bind::start_many(2);
    let folder = tempfile::tempdir().unwrap();
    let server = serve(folder.path(), &binds, "");
    let zone = create_zone(&server, "example.org.");
    let recordset = create_address(&server, &zone, "www.example.org.", "192.0.2.1");
    let expect = async |wanted: Result<Vec<String>, ResponseCode>| {
        for bind in &binds {
            assert_eq!(
                answer(&at(bind), "www.example.org.", RecordType::A, false).await,
                wanted,
                "{}",
                bind.log()
            );
        }
    };
    server.until_status(&zone, "ACTIVE");
    expect(Ok(vec![String::from("192.0.2.1")])).await;

    server.put(&recordset, json!({"records": ["192.0.2.2"]})).is(202);
    server.until_status(&zone, "ACTIVE");
    expect(Ok(vec![String::from("192.0.2.2")])).await;

    server.patch(&zone, json!({"ttl": 7200})).is(202);
    server.until_status(&zone, "ACTIVE");

    server.delete(&recordset).is(202);
    server.until_status(&zone, "ACTIVE");
    expect(Err(ResponseCode::NXDomain)).await;

    server.delete(&zone).is(202);
    server.until(&zone, |status, _| status == 404);
    expect(Err(ResponseCode::Refused)).await;
}

/// Measures real time, so nextest runs no other test beside it.
mod latency {
    use super::*;

    #[tokio::test]
    async fn zone_is_active_within_250_ms() {
        let binds = Bind::start_many(2);
        let folder = tempfile::tempdir().unwrap();
        let server = serve(folder.path(), &binds, "");
        let mut times = Vec::new();
        for number in 0..ZONES {
            let posted = Instant::now();
            let zone = create_zone(&server, &format!("zone{number}.example."));
            server.until_status(&zone, "ACTIVE");
            times.push(posted.elapsed());
        }
        times.sort();
        let median = times[times.len() / 2];
        println!("POST to ACTIVE: median {median:?}, worst {:?}", times[times.len() - 1]);
        assert!(median < Duration::from_millis(250), "median {median:?}");
    }
}

#[tokio::test]
async fn change_to_large_zone_uses_ixfr() {
    let binds = Bind::start_many(1);
    let folder = tempfile::tempdir().unwrap();
    let settings = "[central.quotas]\nzone_recordsets = -1\nzone_records = -1\n";
    let server = Server::serve(folder.path(), settings, |mdns| pool(&binds, mdns));
    let hosts: String = (0..5000).map(|n| format!("host{n} A 10.0.{}.{}\n", n / 256, n % 256)).collect();
    let file = format!("$ORIGIN large.example.\n$TTL 300\n@ SOA ns.a. host.a. 1 2 3 4 5\n{hosts}");
    let import = server.import(&file);
    let zone = format!("/v2/zones/{}", import["zone_id"].as_str().unwrap());
    server.until_status(&zone, "ACTIVE");

    binds[0].control(&["trace", "3"]).unwrap();
    for number in 1..=3 {
        let name = format!("new{number}.large.example.");
        create_address(&server, &zone, &name, "192.0.2.1");
        server.until_status(&zone, "ACTIVE");
        binds[0].until_logged("got incremental response", number).await;
        let log = binds[0].log();
        assert_eq!(log.matches("got incremental response").count(), number, "{log}");
        assert!(!log.contains("got nonincremental response"), "{log}");
        let wanted = Ok(vec![String::from("192.0.2.1")]);
        assert_eq!(answer(&at(&binds[0]), &name, RecordType::A, false).await, wanted);
    }
}

#[tokio::test]
async fn server_outage_sets_error_and_restart_clears_it() {
    let mut binds = Bind::start_many(2);
    let folder = tempfile::tempdir().unwrap();
    let server = serve(
        folder.path(),
        &binds,
        "[worker]\npropagation_timeout = \"2s\"\n[producer.recovery]\ninterval = \"1s\"\n",
    );
    let zone = create_zone(&server, "lost.example.");
    server.until_status(&zone, "ACTIVE");

    binds[1].stop();
    create_address(&server, &zone, "www.lost.example.", "192.0.2.1");
    let missed = create_zone(&server, "missed.example.");
    server.until_status(&zone, "ERROR");
    server.until_status(&missed, "ERROR");
    let wanted = Ok(vec![String::from("192.0.2.1")]);
    assert_eq!(answer(&at(&binds[0]), "www.lost.example.", RecordType::A, false).await, wanted);

    binds[1].start_again();
    server.until_status(&zone, "ACTIVE");
    server.until_status(&missed, "ACTIVE");
    assert_eq!(answer(&at(&binds[1]), "www.lost.example.", RecordType::A, false).await, wanted);
    assert!(answer(&at(&binds[1]), "missed.example.", RecordType::SOA, false).await.is_ok());
}

#[tokio::test]
async fn half_of_servers_meet_50_percent_threshold() {
    let mut binds = Bind::start_many(2);
    let folder = tempfile::tempdir().unwrap();
    let server = serve(folder.path(), &binds, "[worker]\nthreshold_percentage = 50\n");
    binds[1].stop();
    let zone = create_zone(&server, "half.example.");
    server.until_status(&zone, "ACTIVE");

    // A server that was down is brought up to date even though the zone is already ACTIVE.
    binds[1].start_again();
    let back = Instant::now();
    while answer(&at(&binds[1]), "half.example.", RecordType::SOA, false).await.is_err() {
        assert!(back.elapsed() < LIMIT, "{}\n{}", server.log(), binds[1].log());
    }
}

/// One master accepts traffic but never responds, like a suspended process.
#[tokio::test]
async fn zone_fails_over_from_silent_master() {
    let binds = Bind::start_many(1);
    let at = free_port();
    let _silent = (std::net::UdpSocket::bind(at).unwrap(), std::net::TcpListener::bind(at).unwrap());
    let folder = tempfile::tempdir().unwrap();
    let settings = "[central.quotas]\nzones = -1\n";
    let server = Server::serve(folder.path(), settings, |mdns| pool_of(&binds, &[at.port(), mdns]));
    // The order of masters differs per zone, so some of the 16 zones try the silent one first.
    let zones: Vec<String> = (0..16).map(|n| create_zone(&server, &format!("zone{n}.example."))).collect();
    for zone in &zones {
        server.until_status(zone, "ACTIVE");
    }
    assert!(
        server.log().contains("switched target to another master"),
        "no zone failed over from the silent master"
    );
    for (n, zone) in zones.iter().enumerate() {
        let address = create_address(&server, zone, &format!("www.zone{n}.example."), "192.0.2.1");
        server.until_status(&address, "ACTIVE");
    }
}
