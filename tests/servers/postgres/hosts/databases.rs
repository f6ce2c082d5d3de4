//! One host has no database, the wrong one, or a former primary.

use std::net::SocketAddr;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;

use crate::support::hosts::{Host, empty_hosts, start_cluster, start_cluster_with_pool_files};
use crate::support::part::Part;
use crate::support::postgres::Postgres;
use crate::support::producers;
use crate::support::proxy::Wire;
use crate::support::wait::{until, until_async};

fn address(server: &Postgres) -> SocketAddr {
    SocketAddr::from(([127, 0, 0, 1], server.port()))
}

fn restart_with(host: &Host, process: &mut Part, old: &str, new: &str) {
    process.stop();
    std::fs::write(host.path("ordain.toml"), host.read("ordain.toml").replace(old, new)).unwrap();
    process.start_again();
}

#[tokio::test]
async fn host_without_the_clusters_database_takes_no_write_and_no_shard() {
    let primary = Postgres::start(&[]);
    let url = primary.database().await;
    let through = |proxy: &Wire| url.replace(&address(&primary).to_string(), &proxy.address().to_string());
    let common_route = Wire::to(address(&primary));
    let own_route = Wire::to(address(&primary));
    let hosts = empty_hosts::<3>();
    let mut processes = start_cluster(&hosts, &through(&common_route));
    let [healthy, _, odd] = &mut processes[..] else { unreachable!() };
    let until_producers = |count| producers::until(healthy, "the shards to move", |all| all.len() == count);
    hosts[0].as_admin("zone create example.org --wait").unwrap();

    let empty = primary.database().await;
    restart_with(&hosts[2], odd, &through(&common_route), &empty);
    odd.until_health(|report| report.contains("another database"));
    assert!(hosts[2].as_admin("zone create lost.example.com").is_err());
    until_producers(2);
    restart_with(&hosts[2], odd, &empty, &through(&own_route));
    odd.until_ready();
    until_producers(3);

    own_route.cut();
    until_producers(2);
    let ask = async || hosts[2].ask("ns1.example.org.", RecordType::A).await;
    until_async("the outdated host to fail queries", async || ask().await == Err(ResponseCode::ServFail))
        .await;
    assert!(hosts[2].run("status").unwrap_err().contains("has newer data"));
    common_route.cut();
    until("the outage to be noticed", || {
        healthy.health_report().is_some_and(|report| report.contains("database: "))
    });
    assert!(hosts[0].ask("ns1.example.org.", RecordType::A).await.is_ok(), "the newest host must answer");
    assert_eq!(ask().await, Err(ResponseCode::ServFail));
    common_route.mend();
    own_route.mend();
    until_async("the host to catch up", async || ask().await.is_ok()).await;
    until_producers(3);

    let standby = primary.replica();
    standby.promote().await;
    let follow = |route: &Wire| {
        route.lead_to(address(&standby));
        route.cut();
        route.mend();
    };
    follow(&common_route);
    odd.until_health(|report| report.contains("a former primary"));
    let write = |host: &Host| host.as_admin("record set example.org www A 192.0.2.1");
    let refused = write(&hosts[2]).unwrap_err();
    assert!(refused.contains("holds back"), "{refused}");
    until_producers(2);
    until("a write to the new primary", || write(&hosts[0]).is_ok());
    follow(&own_route);
    until("the host to follow", || write(&hosts[2]).is_ok());
    until_producers(3);
}

#[tokio::test]
async fn host_without_a_pool_file_leaves_the_pool_alone() {
    let hosts = empty_hosts::<3>();
    let mut processes = start_cluster_with_pool_files(&hosts, &Postgres::shared().database().await).await;
    restart_with(&hosts[0], &mut processes[0], "[pools]\nfile", "[pools]\n#file");
    processes[0].until_ready();
    let status = hosts[0].run("status").unwrap_or_else(|text| text);
    assert_eq!(status.matches("(pool default)").count(), 3, "{status}");
}
