//! `examples/split` is highly available, and `ordain doctor` finds nothing in it but the mistakes that are made.

mod balancer;
mod cluster;
mod mistakes;

use hickory_proto::rr::RecordType;
use ordain_domain::dns::host_port::HostPort;

use self::cluster::{ExampleCluster, SERVICES, run};
use crate::support::dns::answer;
use crate::support::metrics::Scrape;
use crate::support::wait::until;

/// Waits until each of these producers has shards, and together they have each shard once.
fn until_shards_are_split(site: &ExampleCluster, producers: &[usize]) {
    until("the producers to split the shards", || {
        let scrape = |number: &usize| Scrape::of(site.parts[&("producer", *number)].health());
        let shards: Vec<f64> =
            producers.iter().map(|one| scrape(one).sum("ordain_producer_shards", &[])).collect();
        shards.iter().all(|count| *count > 0.0) && (shards.iter().sum::<f64>() - 4096.0).abs() < 0.5
    });
}

#[test]
fn split_example_serves_zones_and_survives_lost_processes() {
    let mut site = ExampleCluster::prepare();

    // Before the first start there is nothing but the missing central to find, and nothing is created.
    let (objects, files) = (site.broker_objects(), site.folder.path().read_dir().unwrap().count());
    for service in SERVICES {
        let checked = run(&mut site.ordain(service, &["config", "check", "--services", service]));
        assert_eq!(checked, "the configuration is valid\n", "{service}");
        let diagnosis = site.doctor(service, &[]);
        match service {
            "central" => diagnosis.expect_clean().skips("database", "no schema yet"),
            _ => diagnosis.finds("broker", "no central is connected", "start a central"),
        };
    }
    assert_eq!(site.broker_objects(), objects);
    assert_eq!(site.sql("SELECT count(*) FROM pg_tables WHERE schemaname = 'public'"), "0\n");
    assert_eq!(site.folder.path().read_dir().unwrap().count(), files);

    site.start();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    for bind in &site.binds {
        let server = HostPort::new("127.0.0.1", bind.dns().port());
        let served = runtime.block_on(answer(&server, "ns2.example.net.", RecordType::A, false));
        assert_eq!(served, Ok(vec!["198.51.100.2".to_owned()]));
    }
    until_shards_are_split(&site, &[0, 1, 2]);
    site.until_clean("producer").passes("coordinator", "all 3 peers");
    site.until_clean("api")
        .passes("authentication", "requires a token")
        .passes("broker", "grants the permissions");
    site.until_clean("central").passes("database", "rights suffice").passes("NS names", "ns2.example.net.");
    site.until_clean("mdns").passes("secrets", "agree").passes("transfers", "is in [mdns] allow_transfer");
    site.until_clean("sink").passes("broker", "for notifications");
    site.until_clean("worker")
        .passes("control channel", "accepts commands")
        .passes("name server", "authoritative for example.net.")
        .passes("masters", &format!("{} serves the current serial", site.mdns[1]));

    for service in ["central", "producer"] {
        site.parts.remove(&(service, 1));
    }
    until_shards_are_split(&site, &[0, 2]);
    site.create_zone("example.org.");
    site.doctor("producer", &[]).finds("coordinator", &site.raft[1].to_string(), "start that producer");
    site.parts.remove(&("producer", 2));
    site.doctor("producer", &[]).finds("coordinator", "there is no leader: 1 of 3", "majority");
}
