//! The pool of a cluster, which its database keeps, and the edges in it.

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;

use crate::support::hosts::{Host, empty_hosts, start_cluster, start_cluster_with_pool_files};
use crate::support::part::Part;
use crate::support::postgres::Postgres;
use crate::support::wait::{until, until_async};

async fn until_ns_count(host: &Host, wanted: usize) {
    until_async(&format!("{wanted} NS records on {}", host.name), async || {
        host.ask("example.org.", RecordType::NS).await.is_ok_and(|records| records.len() == wanted)
    })
    .await;
}

/// Returns the edge's process and its join code.
fn start_edge(edge: &mut Host, master: &Host) -> (Part, String) {
    edge.make_api_public();
    let options = format!("--ns {}={} --secondary-of {}", edge.name, edge.dns.ip(), master.dns);
    edge.init_unnamed(&options, "").unwrap();
    let mut process = edge.start();
    process.until_ready();
    (process, edge.read("join-code"))
}

fn add_ns_record(host: &Host, file: &str) {
    let added = "ns_records:\n  - hostname: ns.example.net.\n    priority: 9\n";
    std::fs::write(host.path(file), host.read(file).replace("ns_records:\n", added)).unwrap();
}

#[tokio::test]
async fn edited_pool_is_applied_once_and_outlasts_a_restart() {
    let hosts = empty_hosts::<3>();
    let mut processes = start_cluster(&hosts, &Postgres::shared().database().await);
    assert!(hosts.iter().all(|host| !host.path("pools.yaml").exists()));
    hosts[0].as_admin("zone create example.org --wait").unwrap();
    assert!(hosts[1].run("pool update").unwrap_err().contains("pool generate --file"));

    hosts[1].run("pool generate --file edited.yaml").unwrap();
    add_ns_record(&hosts[1], "edited.yaml");
    let printed = hosts[1].run("pool update --file edited.yaml").unwrap();
    assert!(printed.contains("ns.example.net. enters the NS records"), "{printed}");
    for host in &hosts {
        until_ns_count(host, 4).await;
    }
    processes[0].stop();
    processes[0].start_again();
    processes[0].until_ready();
    assert!(hosts[0].run("pool generate").unwrap().contains("ns.example.net."));
}

#[tokio::test]
async fn cluster_with_pool_files_takes_an_edge_once_it_ignores_them() {
    let [hosts @ .., edge] = &mut empty_hosts::<4>();
    let mut processes = start_cluster_with_pool_files(hosts, &Postgres::shared().database().await).await;
    hosts[0].as_admin("zone create example.org --wait").unwrap();
    let (_edge, code) = start_edge(edge, &hosts[0]);
    assert!(hosts[0].execute("pool add-server", &code).unwrap_err().contains("pool use-database"));

    hosts[1].run("pool use-database").unwrap();
    hosts[0].execute("pool add-server", &code).unwrap();
    until_ns_count(edge, 4).await;
    assert!(hosts[2].run("pool update").unwrap_err().contains("the database alone keeps the pools"));
    assert!(
        hosts[2]
            .run("pool update --file pools.yaml")
            .unwrap_err()
            .contains("lacks the server ns4.example.org")
    );

    // The file lacks the edge, and is newer than the pool.
    add_ns_record(&hosts[2], "pools.yaml");
    processes[2].stop();
    processes[2].start_again();
    processes[2].until_ready();
    until("the edit to be reported", || hosts[0].run("status").is_err_and(|text| text.contains("pool file")));
    let pool = hosts[0].run("pool generate").unwrap();
    assert!(pool.contains(&edge.name) && !pool.contains("ns.example.net."), "{pool}");
}

#[tokio::test]
async fn edge_follows_without_its_first_master_catches_up_and_leaves() {
    let [hosts @ .., edge] = &mut empty_hosts::<4>();
    let url = Postgres::shared().database().await;
    let mut processes = start_cluster(hosts, &url);
    for zone in ["example.org", "old.example"] {
        hosts[0].as_admin(&format!("zone create {zone} --wait")).unwrap();
    }
    let (mut process, code) = start_edge(edge, &hosts[0]);
    let printed = hosts[1].execute("pool add-server", &code).unwrap();
    assert!(printed.contains("serves all 2 zones"), "{printed}");
    until_ns_count(edge, 4).await;
    assert!(!hosts[2].execute("pool add-server", &code).unwrap().contains("Added"));
    assert!(!edge.read("ordain.toml").contains("postgres"));

    let serves = async |name: &str| {
        until_async(name, async || edge.ask(name, RecordType::A).await.is_ok_and(|all| all.len() == 1)).await;
    };
    processes[0].stop();
    hosts[1].as_admin("record set example.org one A 192.0.2.1 --wait").unwrap();
    serves("one.example.org.").await;
    processes[0].start_again();
    processes[0].until_ready();

    process.kill();
    for change in [
        "record set example.org two A 192.0.2.2",
        "zone create new.example",
        "record set new.example www A 192.0.2.3",
        "zone delete old.example",
    ] {
        hosts[2].as_admin(&format!("{change} --wait")).unwrap();
    }
    process.start_again();
    process.until_ready();
    serves("two.example.org.").await;
    serves("www.new.example.").await;
    until_async("the deletion", async || {
        edge.ask("old.example.", RecordType::SOA).await == Err(ResponseCode::Refused)
    })
    .await;

    assert!(hosts[2].run("pool remove-server ns1.example.org").unwrap_err().contains("cluster remove-host"));
    hosts[2].run("pool remove-server ns4.example.org").unwrap();
    until_ns_count(&hosts[0], 3).await;
    let pool = hosts[0].run("pool generate").unwrap();
    assert!(!pool.contains("ns4") && !pool.contains("127.0.0.4"), "{pool}");
}
