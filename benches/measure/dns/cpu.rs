//! The server's CPU time for each answer, beside NSD with the same zones, for each kind of query.
//!
//! The servers take turns on one core, and dnsperf runs on another. NSD gets the signed zones from Ordain, so both
//! send the same signatures.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;

use hickory_proto::rr::RecordType;
use serde_json::json;
use tokio::time::Instant;

use crate::changes::{UNLIMITED, until_active, until_answered};
use crate::files::{file, import};
use crate::http::Client;
use crate::seed;
use crate::support::dnssec::{output, transfer};
use crate::support::nameserver::{NameServer, Product};
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::table::Table;

const NAMES: usize = 100_000;
const ZONES: usize = 10_000;
/// The names of each of the [`ZONES`].
const SMALL: usize = 2;
/// Lines of a query file, which dnsperf repeats.
const QUERIES: usize = 200_000;
const TURNS: usize = 3;
const SECONDS: usize = 2;
/// Ordain checks all SOA queries from 127.0.0.1 against the database, because a worker may have sent them.
const CLIENT: &str = "127.0.0.2";

const FOUND: &[&str] = &["NOERROR"];
const MISSING: &[&str] = &["NXDOMAIN"];

/// A row's name, dnsperf's options, the response codes, and a function that makes a random query.
type Kind = (&'static str, &'static str, &'static [&'static str], fn() -> String);

const KINDS: [Kind; 10] = [
    ("addresses", "", FOUND, || address("plain")),
    ("random missing names", "", MISSING, || missing("plain", "A")),
    ("10 000 zones, half of the names missing", "", &["NOERROR", "NXDOMAIN"], || {
        format!("host-{}.{} A", rand::random_range(0..2 * SMALL), small_zone(rand::random_range(0..ZONES)))
    }),
    ("DO bit, addresses", "-D", FOUND, || address("nsec")),
    ("DO bit, random missing names, NSEC", "-D", MISSING, || missing("nsec", "A")),
    ("DO bit, random missing names, NSEC3", "-D", MISSING, || missing("nsec3", "A")),
    ("SOA of 10 000 zones", "", FOUND, || format!("{} SOA", small_zone(rand::random_range(0..ZONES)))),
    ("SOA of random names", "", MISSING, || missing("plain", "SOA")),
    ("TCP, four pipelined connections", "-m tcp -c 4", FOUND, || address("plain")),
    ("DoT, four pipelined connections", "-m dot -c 4", FOUND, || address("plain")),
];

fn small_zone(number: usize) -> String {
    format!("zone{number}.example.")
}

fn address(zone: &str) -> String {
    format!("host-{}.{zone}.example. A", rand::random_range(0..NAMES))
}

/// The names lie between those of the zone, so that they need all of its NSEC records.
fn missing(zone: &str, kind: &str) -> String {
    format!("host-{}x{:x}.{zone}.example. {kind}", rand::random_range(0..NAMES), rand::random::<u32>())
}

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
    let (ordain, zones) = start_ordain(folder, tls_ports[0]).await;
    let nsd = start_nsd(folder, tls_ports[1], &zones);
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
    for kind @ (what, _, _, query) in KINDS {
        fs::write(&queries, (0..QUERIES).map(|_| query() + "\n").collect::<String>()).unwrap();
        let turn =
            |_| targets.each_ref().map(|target| micros_per_answer(target, kind, &queries, client_core));
        // The first turn loads the zones that are not in memory yet.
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

/// Returns the server, and the name and the zone file of each of its zones.
async fn start_ordain(folder: &Path, tls_port: u16) -> (Server, Vec<(String, String)>) {
    let settings = format!(
        "mdns.allow_transfer = [\"127.0.0.1/32\"]\nmdns.tls.listen_tls = [\"127.0.0.1:{tls_port}\"]\n\
         mdns.tls.cert_file = \"{0}/cert.pem\"\nmdns.tls.key_file = \"{0}/key.pem\"\n{UNLIMITED}",
        folder.display()
    );
    let mut server = Server::serve_natively(folder, &settings);
    server.kill();
    let mut zones: Vec<_> =
        (0..ZONES).map(|number| (small_zone(number), file(&small_zone(number), SMALL))).collect();
    let store = seed::database(folder).await;
    for (origin, _) in &zones {
        seed::zone(&store, origin, SMALL, true).await;
    }
    drop(store);
    server.start_again();
    for denial in ["plain", "nsec", "nsec3"] {
        let (origin, mut client) = (format!("{denial}.example."), Client::connect(server.api()).await);
        let zone = format!("/v2/zones/{}", import(&mut client, &file(&origin, NAMES)).await);
        until_active(&mut client, &zone, Instant::now()).await;
        if denial != "plain" {
            let options = json!({"enabled": true, "denial": denial}).to_string();
            client.expect(200, "PUT", &format!("{zone}/dnssec"), &options).await;
            until_answered(&server.dns(), &origin, RecordType::DNSKEY, Instant::now()).await;
            until_active(&mut Client::connect(server.api()).await, &zone, Instant::now()).await;
        }
        let records = transfer(server.dns().port, &origin);
        zones.push((origin, records.join("\n") + "\n"));
    }
    (server, zones)
}

fn start_nsd(folder: &Path, tls_port: u16, zones: &[(String, String)]) -> NameServer {
    let path = folder.display();
    let mut config = vec![format!(
        "server:\n  ip-address: 127.0.0.1@{tls_port}\n  tls-port: {tls_port}\n  \
         tls-service-pem: \"{path}/cert.pem\"\n  tls-service-key: \"{path}/key.pem\"\n"
    )];
    for (origin, records) in zones {
        fs::write(folder.join(format!("{origin}zone")), records).unwrap();
        config.push(format!("zone:\n  name: {origin}\n  zonefile: \"{path}/{origin}zone\"\n"));
    }
    fs::write(folder.join("nsd.conf"), config.concat()).unwrap();
    NameServer::start_with(Product::Nsd, 1, false, &format!("include: \"{path}/nsd.conf\"\n"))
}

/// Runs dnsperf once, and checks the response codes.
fn micros_per_answer(target: &Target, (what, options, codes, _): Kind, queries: &Path, core: usize) -> f64 {
    let port = if options.contains("dot") { target.tls_port } else { target.port };
    let dnsperf =
        format!("dnsperf -s 127.0.0.1 -p {port} -a {CLIENT} -d {} -l {SECONDS} {options}", queries.display());
    let before = cpu_ticks(&target.pids);
    let report = output("taskset", &format!("--cpu-list {core} {dnsperf}"));
    let ticks = cpu_ticks(&target.pids) - before;
    let words = |name: &str| {
        let line = report.lines().find_map(|line| line.trim().strip_prefix(name));
        line.unwrap_or_else(|| panic!("{what}: {report}")).split_whitespace()
    };
    // Each code is followed by its count and its share.
    let seen: BTreeSet<&str> = words("Response codes:").step_by(3).collect();
    assert!(seen.iter().eq(codes), "{what}, port {port}: {report}");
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
