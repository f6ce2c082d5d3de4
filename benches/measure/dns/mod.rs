//! Zone transfers beside BIND 9, and queries over TCP and TLS beside NSD.

mod streams;

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use hickory_proto::op::{Message, Query};
use hickory_proto::rr::{Name, RecordType};
use tokio::time::{Instant, sleep};

use crate::support::bind::Bind;
use crate::support::dns::answer;
use crate::support::wait::LIMIT;
use crate::table::Table;
use crate::{changes, seed};

const ORIGIN: &str = "large.example.";
const RECORDS: usize = 100_000;
/// Records per transfer: two SOA, one NS and the A records.
const TRANSFERRED: usize = RECORDS + 3;
const TRANSFERS: usize = 5;

pub(crate) async fn measure(table: &mut Table) {
    beside_bind(table).await;
    streams::measure(table).await;
}

async fn beside_bind(table: &mut Table) {
    let binds = Bind::start_many(1);
    let folder = tempfile::tempdir().unwrap();
    let mut server = changes::serve(folder.path(), &binds);
    server.kill();
    seed::zone(&seed::database(folder.path()).await, ORIGIN, RECORDS, false).await;
    let begun = Instant::now();
    server.start_again();
    let bind = ordain_domain::dns::host_port::HostPort::new("127.0.0.1", binds[0].dns().port());
    while answer(&bind, ORIGIN, RecordType::SOA, false).await.is_err() {
        assert!(begun.elapsed() < LIMIT, "the zone does not reach BIND\n{}", server.log());
        sleep(Duration::from_millis(10)).await;
    }
    let ours = SocketAddr::from(([127, 0, 0, 1], server.dns().port));
    let places = [("ours", ours), ("BIND 9", binds[0].dns())];
    for (who, place) in places {
        let mut times: Vec<Duration> = (0..TRANSFERS).map(|_| transfer(place)).collect();
        times.sort();
        let median = times[TRANSFERS / 2];
        let rate = TRANSFERRED as f64 / median.as_secs_f64();
        table.row(
            format!("{who}: AXFR of {RECORDS} records, median of {TRANSFERS}"),
            format!("{:.0} ms, {rate:.0} records/s", median.as_secs_f64() * 1e3),
        );
    }
}

fn question(name: &str, kind: RecordType) -> Vec<u8> {
    let mut message = Message::query();
    message.add_query(Query::query(Name::from_ascii(name).unwrap(), kind));
    message.to_vec().unwrap()
}

/// Transfers the zone once.
fn transfer(from: SocketAddr) -> Duration {
    let question = question(ORIGIN, RecordType::AXFR);
    let mut stream = TcpStream::connect(from).unwrap();
    stream.set_read_timeout(Some(LIMIT)).unwrap();
    let begun = Instant::now();
    let length = u16::try_from(question.len()).unwrap().to_be_bytes();
    stream.write_all(&[&length[..], &question].concat()).unwrap();
    let mut records = 0;
    let mut message = Vec::new();
    while records < TRANSFERRED {
        let mut length = [0; 2];
        stream.read_exact(&mut length).unwrap();
        message.resize(usize::from(u16::from_be_bytes(length)), 0);
        stream.read_exact(&mut message).unwrap();
        records += usize::from(u16::from_be_bytes([message[6], message[7]]));
    }
    assert_eq!(records, TRANSFERRED);
    begun.elapsed()
}
