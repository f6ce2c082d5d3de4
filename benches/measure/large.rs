//! Large zones: propagation of one change to BIND 9, and export of the whole zone.

use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};

use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;
use tokio::time::Instant;

use crate::changes::{UNLIMITED, serve, until_active, until_answered};
use crate::files::{complete, file, import};
use crate::http::Client;
use crate::support::bind::Bind;
use crate::support::server::Server;
use crate::support::wait::LIMIT;
use crate::table::{Table, millis};

const ORIGIN: &str = "large.example.";
const CHANGED: usize = 100_000;
const CHANGES: usize = 50;

/// Records in the exported zone: `ORDAIN_BENCH_RECORDS`, or one million by default.
fn whole() -> usize {
    std::env::var("ORDAIN_BENCH_RECORDS").map_or(1_000_000, |records| records.parse().unwrap())
}

/// Measures the time from a POST until BIND serves the record, and checks that every change used IXFR.
pub(crate) async fn one_change(table: &mut Table) {
    let binds = Bind::start_many(1);
    let folder = tempfile::tempdir().unwrap();
    let server = serve(folder.path(), &binds);
    let place = HostPort::new("127.0.0.1", binds[0].dns().port());
    let mut client = Client::connect(server.api()).await;
    let zone = format!("/v2/zones/{}", import(&mut client, &file(ORIGIN, CHANGED)).await);
    until_active(&mut client, &zone, Instant::now()).await;
    binds[0].control(&["trace", "3"]).unwrap();
    let mut times = Vec::new();
    for number in 0..CHANGES {
        let name = format!("new-{number}.{ORIGIN}");
        let posted = Instant::now();
        client.create_address(&zone, &name).await;
        until_answered(&place, &name, RecordType::A, posted).await;
        times.push(posted.elapsed());
        // Start each change from an idle zone.
        until_active(&mut client, &zone, posted).await;
    }
    let log = binds[0].log();
    assert!(log.matches("got incremental response").count() >= CHANGES, "not every change used IXFR");
    assert!(!log.contains("got nonincremental response"), "a change used AXFR");
    table.times(
        &format!("BIND 9: POST of a recordset in a zone of {CHANGED} until it is answered, by IXFR"),
        times,
    );
}

/// Measures the duration of a zone export and the increase in peak memory.
pub(crate) async fn whole_file(table: &mut Table) {
    let folder = tempfile::tempdir().unwrap();
    let settings = format!("mdns.answer_queries = false\n{UNLIMITED}api_export_size = -1\n");
    let mut server = Server::serve_natively(folder.path(), &settings);
    let (mut client, records) = (Client::connect(server.api()).await, whole());
    let zone = import(&mut client, &file(ORIGIN, records)).await;

    // Restart, because memory retained by the allocator after the import would hide the export's usage.
    server.kill();
    server.start_again();
    let pid = server.pid().unwrap();
    let mut client = Client::connect(server.api()).await;
    let export = client.expect(202, "POST", &format!("/v2/zones/{zone}/tasks/export"), "").await;
    let (export, _) = complete(&mut client, "exports", &export).await;
    let (before, begun, api) = (watch_memory(pid), Instant::now(), server.api());
    let text = tokio::task::spawn_blocking(move || download(api, &format!("{export}/export"))).await.unwrap();
    let took = begun.elapsed();
    assert_eq!(text.matches(" IN A ").count(), records);
    table.row(format!("the file of a zone of {records} records"), millis(took));
    table.row("… most memory that the process takes more meanwhile", more_memory(pid, before));
}

/// Reads a chunked response, and fails if it ends before its last chunk.
fn download(api: SocketAddr, path: &str) -> String {
    let mut connection = TcpStream::connect(api).unwrap();
    connection.set_read_timeout(Some(LIMIT)).unwrap();
    write!(connection, "GET {path} HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").unwrap();
    let (mut response, mut body) = (BufReader::new(connection), Vec::new());
    loop {
        // A chunk's size follows an empty line: the end of the headers, or that of the previous chunk.
        let mut lines = response.by_ref().lines().map(Result::unwrap).skip_while(|line| !line.is_empty());
        let size = u64::from_str_radix(&lines.nth(1).expect("the export is truncated"), 16).unwrap();
        if size == 0 {
            return String::from_utf8(body).unwrap();
        }
        response.by_ref().take(size).read_to_end(&mut body).unwrap();
    }
}

/// Resets the peak RSS counter and returns the current RSS in KiB.
fn watch_memory(pid: u32) -> u64 {
    std::fs::write(format!("/proc/{pid}/clear_refs"), "5").unwrap();
    memory(pid, "VmRSS:")
}

fn more_memory(pid: u32, before: u64) -> String {
    format!("{:.0} MB", memory(pid, "VmHWM:").saturating_sub(before) as f64 / 1024.0)
}

fn memory(pid: u32, what: &str) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{pid}/status")).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix(what)).unwrap();
    line.trim().trim_end_matches(" kB").parse().unwrap()
}
