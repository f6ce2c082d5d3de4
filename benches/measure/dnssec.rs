//! Signing a large zone beside Knot, and one change in that zone with and without signatures.
//!
//! Both servers sign with ECDSA P-256, NSEC and as many threads. Knot's time is what signing adds to its start.

use std::time::Duration;

use hickory_proto::rr::RecordType;
use tokio::time::Instant;

use crate::changes::{UNLIMITED, until_active, until_answered};
use crate::files::{file, import};
use crate::http::Client;
use crate::support::dnssec::{transfer, verify};
use crate::support::nameserver::{NameServer, Product};
use crate::support::server::Server;
use crate::table::{Table, millis};

const RECORDS: usize = 100_000;
const TURNS: usize = 3;
const CHANGES: usize = 100;
const PLAIN: &str = "plain.example.";

fn median(mut times: Vec<Duration>) -> Duration {
    times.sort();
    times[times.len() / 2]
}

fn row(table: &mut Table, what: &str, ours: Vec<Duration>, theirs: Vec<Duration>) {
    let (ours, theirs) = (median(ours), median(theirs));
    let ratio = format!("{:.2}", ours.as_secs_f64() / theirs.as_secs_f64());
    table.beside(vec![what.to_owned(), millis(ours), millis(theirs), ratio]);
}

/// The time until a starting Knot serves the zone. Version 3.2.6 crashes if a reload switches signing on for it.
async fn knot(origin: &str, signs: bool) -> Duration {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("zone");
    std::fs::write(&path, file(origin, RECORDS)).unwrap();
    let threads = std::thread::available_parallelism().unwrap().get().min(4);
    let config = format!(
        "policy:\n  - id: csk\n    single-type-signing: on\n    signing-threads: {threads}\n\
         zone:\n  - domain: {origin}\n    file: {}\n    dnssec-policy: csk\n    dnssec-signing: {signs}\n",
        path.display()
    );
    let started = Instant::now();
    let knot = NameServer::start_with(Product::Knot, 1, false, &config);
    until_answered(&knot.dns(), origin, if signs { RecordType::DNSKEY } else { RecordType::SOA }, started)
        .await;
    started.elapsed()
}

pub(crate) async fn measure(table: &mut Table) {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve_natively(folder.path(), UNLIMITED);
    let mut client = Client::connect(server.api()).await;
    let (mut ours, mut theirs, mut zones) = (Vec::new(), Vec::new(), Vec::new());
    for origin in (0..TURNS).map(|turn| format!("signed-{turn}.example.")).chain([PLAIN.to_owned()]) {
        let zone = format!("/v2/zones/{}", import(&mut client, &file(&origin, RECORDS)).await);
        until_active(&mut client, &zone, Instant::now()).await;
        if origin != PLAIN {
            let started = Instant::now();
            client.expect(200, "PUT", &format!("{zone}/dnssec"), r#"{"enabled": true}"#).await;
            until_answered(&server.dns(), &origin, RecordType::DNSKEY, started).await;
            ours.push(started.elapsed());
            until_active(&mut client, &zone, started).await;
            theirs.push(knot(&origin, true).await.saturating_sub(knot(&origin, false).await));
            client = Client::connect(server.api()).await;
        }
        zones.push((origin, zone, Vec::new()));
    }
    table.compare(&[&format!("A zone of {RECORDS} records, medians"), "ours", "compared with", "ratio"]);
    row(table, "signing until it is served, beside Knot", ours, theirs);

    let [.., signed, plain] = &mut zones[..] else { return };
    for number in 0..CHANGES {
        for (origin, zone, times) in [&mut *signed, &mut *plain] {
            // Start each change from an idle zone, whose batch window is over.
            tokio::time::sleep(Duration::from_millis(100)).await;
            let (name, posted) = (format!("new-{number}.{origin}"), Instant::now());
            client.create_address(zone, &name).await;
            until_answered(&server.dns(), &name, RecordType::A, posted).await;
            times.push(posted.elapsed());
            until_active(&mut client, zone, posted).await;
        }
    }
    row(table, "a new name until it is served, beside an unsigned zone", signed.2.clone(), plain.2.clone());
    verify(folder.path(), &signed.0, &transfer(server.dns().port, &signed.0));
}
