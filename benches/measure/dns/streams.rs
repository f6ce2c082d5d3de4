//! The server's CPU time for each answer over TCP and TLS, beside NSD with the same zone. `scripts/bench-queries`
//! measures UDP.
//!
//! The servers take turns on one core, and dnsperf runs on another.

use std::fs;
use std::path::Path;

use tokio::time::Instant;

use crate::changes::{UNLIMITED, until_active};
use crate::files::{file, import};
use crate::http::Client;
use crate::support::dnssec::output;
use crate::support::nameserver::{NameServer, Product};
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::table::Table;

const ORIGIN: &str = "large.example.";
const NAMES: usize = 100_000;
/// Lines of a query file, which dnsperf repeats.
const QUERIES: usize = 200_000;
const TURNS: usize = 3;
const SECONDS: usize = 2;

/// A row's name, and dnsperf's mode.
const KINDS: [(&str, &str); 2] =
    [("TCP, four pipelined connections", "tcp"), ("DoT, four pipelined connections", "dot")];

struct Target {
    pids: Vec<u32>,
    port: u16,
    tls_port: u16,
}

pub(super) async fn measure(table: &mut Table) {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let certificate = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
    fs::write(folder.join("cert.pem"), certificate.cert.pem()).unwrap();
    fs::write(folder.join("key.pem"), certificate.signing_key.serialize_pem()).unwrap();
    let tls_ports = [free_port().port(), free_port().port()];
    let records = file(ORIGIN, NAMES);
    let ordain = start_ordain(folder, tls_ports[0], &records).await;
    let nsd = start_nsd(folder, tls_ports[1], &records);
    let targets = [
        Target {
            pids: with_descendants(ordain.pid().unwrap()),
            port: ordain.dns().port,
            tls_port: tls_ports[0],
        },
        Target { pids: with_descendants(nsd.pid().unwrap()), port: nsd.dns().port, tls_port: tls_ports[1] },
    ];
    let (client_core, server_core) = two_cores();
    for pid in targets.iter().flat_map(|target| &target.pids) {
        output("taskset", &format!("--all-tasks --pid --cpu-list {server_core} {pid}"));
    }
    table.compare(&[&format!("Server CPU for each answer, µs, medians of {TURNS}"), "ours", "NSD", "ratio"]);
    let queries = folder.join("queries");
    let query = |_| format!("host-{}.{ORIGIN} A\n", rand::random_range(0..NAMES));
    fs::write(&queries, (0..QUERIES).map(query).collect::<String>()).unwrap();
    for (what, mode) in KINDS {
        let turn =
            |_| targets.each_ref().map(|target| micros_per_answer(target, mode, &queries, client_core));
        // The first turn only warms up.
        let turns: Vec<[f64; 2]> = (0..=TURNS).map(turn).collect();
        let [ours, theirs] = [0, 1].map(|at| {
            let mut times: Vec<f64> = turns[1..].iter().map(|turn| turn[at]).collect();
            times.sort_by(f64::total_cmp);
            times[TURNS / 2]
        });
        let ratio = format!("{:.2}", ours / theirs);
        table.beside(vec![what.to_owned(), format!("{ours:.1}"), format!("{theirs:.1}"), ratio]);
    }
}

async fn start_ordain(folder: &Path, tls_port: u16, records: &str) -> Server {
    let settings = format!(
        "mdns.tls.listen_tls = [\"127.0.0.1:{tls_port}\"]\n\
         mdns.tls.cert_file = \"{0}/cert.pem\"\nmdns.tls.key_file = \"{0}/key.pem\"\n{UNLIMITED}",
        folder.display()
    );
    let server = Server::serve_natively(folder, &settings);
    let mut client = Client::connect(server.api()).await;
    let zone = format!("/v2/zones/{}", import(&mut client, records).await);
    until_active(&mut client, &zone, Instant::now()).await;
    server
}

fn start_nsd(folder: &Path, tls_port: u16, records: &str) -> NameServer {
    let path = folder.display();
    let config = format!(
        "server:\n  ip-address: 127.0.0.1@{tls_port}\n  tls-port: {tls_port}\n  \
         tls-service-pem: \"{path}/cert.pem\"\n  tls-service-key: \"{path}/key.pem\"\n\
         zone:\n  name: {ORIGIN}\n  zonefile: \"{path}/zone\"\n"
    );
    fs::write(folder.join("zone"), records).unwrap();
    fs::write(folder.join("nsd.conf"), config).unwrap();
    NameServer::start_with(Product::Nsd, 1, false, &format!("include: \"{path}/nsd.conf\"\n"))
}

/// Runs dnsperf once, and checks the response codes.
fn micros_per_answer(target: &Target, mode: &str, queries: &Path, core: usize) -> f64 {
    let port = if mode == "dot" { target.tls_port } else { target.port };
    let dnsperf =
        format!("dnsperf -s 127.0.0.1 -p {port} -d {} -l {SECONDS} -m {mode} -c 4", queries.display());
    let before = cpu_ticks(&target.pids);
    let report = output("taskset", &format!("--cpu-list {core} {dnsperf}"));
    let ticks = cpu_ticks(&target.pids) - before;
    let words = |name: &str| {
        let line = report.lines().find_map(|line| line.trim().strip_prefix(name));
        line.unwrap_or_else(|| panic!("{mode}: {report}")).split_whitespace()
    };
    // Each code is followed by its count and its share.
    assert!(words("Response codes:").step_by(3).eq(["NOERROR"]), "{mode}, port {port}: {report}");
    let answers: f64 = words("Queries completed:").next().unwrap().parse().unwrap();
    let ticks_per_second: f64 = output("getconf", "CLK_TCK").trim().parse().unwrap();
    ticks as f64 / ticks_per_second * 1e6 / answers
}

/// The fields of `/proc/PID/stat` after the program's name. `None` if the process has ended.
fn stat(pid: u32) -> Option<Vec<String>> {
    let line = fs::read_to_string(format!("/proc/{pid}/stat")).ok()?;
    Some(line.rsplit_once(") ")?.1.split(' ').map(str::to_owned).collect())
}

/// The sum of user and system time.
fn cpu_ticks(pids: &[u32]) -> u64 {
    let ticks = |pid: &u32| {
        stat(*pid).unwrap()[11..=12].iter().map(|field| field.parse::<u64>().unwrap()).sum::<u64>()
    };
    pids.iter().map(ticks).sum()
}

/// NSD answers from a process that it forks.
fn with_descendants(pid: u32) -> Vec<u32> {
    let all =
        fs::read_dir("/proc").unwrap().filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok());
    let children = all.filter(|other| stat(*other).is_some_and(|fields| fields[1] == pid.to_string()));
    children.flat_map(with_descendants).chain([pid]).collect()
}

/// The first and the last core that this process may use.
fn two_cores() -> (usize, usize) {
    let status = fs::read_to_string("/proc/self/status").unwrap();
    let list = status.lines().find_map(|line| line.strip_prefix("Cpus_allowed_list:")).unwrap();
    let cores: Vec<usize> = list.trim().split([',', '-']).map(|core| core.parse().unwrap()).collect();
    (cores[0], cores[cores.len() - 1])
}
