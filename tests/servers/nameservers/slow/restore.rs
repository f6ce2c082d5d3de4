//! All kinds of name servers after each way in which the database goes back in time, and after losing a zone.

use std::process::Command;

use tokio::time::Instant;

use crate::nameservers::drivers::deployment::Deployment;
use crate::nameservers::restore::{
    assert_served, create_zones, make_later_changes, make_lost_changes, restore_sqlite,
};
use crate::support::client::Client as _;
use crate::support::nameserver::{NameServer, Product};
use crate::support::update::create_zone;

const COUNTS: [(usize, usize); 6] = [(1, 0), (1, 1), (1, 6), (5, 0), (5, 1), (5, 6)];

/// Each product as its page recommends, and those that can also follow the catalog.
fn all_servers(mdns: u16) -> Vec<NameServer> {
    let by_catalog =
        [Product::Bind, Product::PowerDns].map(|one| NameServer::start_with(one, mdns, true, ""));
    Product::ALL.into_iter().map(|product| NameServer::start(product, mdns)).chain(by_catalog).collect()
}

#[test]
fn sqlite_backup() {
    let mut cloud = Deployment::start(all_servers);
    let deleted = create_zone(&cloud.ordain, "deleted.example.");
    let cases = create_zones(&cloud, &COUNTS);
    restore_sqlite(&mut cloud, &cases, |cloud| {
        cloud.ordain.delete(&deleted).is(202);
        cloud.settle(&deleted, true);
        cloud.settle(&create_zone(&cloud.ordain, "created.example."), false);
    });
    cloud.settle(&deleted, false);
    cloud.assert_equal_to_api(&deleted, "deleted.example.");
    let (_, text) = cloud.output(&["pool", "verify"]);
    assert!(text.contains("25 zones show no difference") && !text.contains("only the serial"), "{text}");
    assert_eq!(text.matches("has created.example., which the database lacks").count(), 2, "{text}");
    assert!(cloud.ordain.log().contains("a name server has zones that the database lacks"));
}

mod postgres {
    use super::*;
    use crate::support::postgres::Postgres;

    #[tokio::test]
    async fn dump() {
        let url = Postgres::shared().database().await;
        let mut cloud = Deployment::start_with(Some(&url), "", all_servers);
        let cases = create_zones(&cloud, &COUNTS);
        let dump = format!("{}/dump", cloud.folder().display());
        let run = |program, arguments: &[&str]| {
            assert!(Command::new(program).args(arguments).status().unwrap().success());
        };
        run("pg_dump", &["--format=custom", "--file", &dump, &url]);
        make_lost_changes(&cloud, &cases);
        cloud.ordain.kill();
        // The same database is the hardest to notice.
        run("pg_restore", &["--clean", "--dbname", &url, &dump]);
        cloud.ordain.start_again();
        make_later_changes(&cloud, &cases);
        assert_served(&cloud, &cases);
    }

    #[tokio::test]
    async fn promotion_of_a_lagging_standby() {
        let primary = Postgres::start(&[]);
        let url = primary.database().await;
        let moving = crate::support::proxy::Wire::to(([127, 0, 0, 1], primary.port()).into());
        let url = url.replace(&format!("127.0.0.1:{}", primary.port()), &moving.address().to_string());
        let cloud = Deployment::start_with(Some(&url), "", all_servers);
        let cases = create_zones(&cloud, &COUNTS);
        let standby = primary.replica();
        standby.stop();
        make_lost_changes(&cloud, &cases);
        primary.stop();
        standby.start_again();
        standby.promote().await;
        moving.lead_to(([127, 0, 0, 1], standby.port()).into());
        // Ordain keeps running, with all that it has cached.
        cloud
            .ordain
            .until("/v2/zones", |status, _| status == 200 && cloud.ordain.log().contains("failed over"));
        cloud.ordain.until("/healthcheck", |status, _| status == 200);
        make_later_changes(&cloud, &cases);
        assert_served(&cloud, &cases);
    }
}

#[test]
fn audit_brings_back_a_zone_that_was_removed_by_hand() {
    let cloud = Deployment::start_with(None, "[producer.audit]\ninterval = \"20s\"\n", all_servers);
    let zone = create_zone(&cloud.ordain, "example.org.");
    cloud.settle(&zone, false);
    for server in &cloud.servers {
        server.shell(match server.product {
            Product::Bind => "rndc -s 192.0.2.11 -p 953 -k /etc/bind/rndc.key delzone example.org",
            Product::PowerDns => {
                // Otherwise it answers from its cache, and counts as current before it has the zone again.
                "pdnsutil --config-dir=/etc/powerdns delete-zone example.org; pdns_control --config-dir=/etc/powerdns purge"
            }
            Product::Nsd => "nsd-control -c /etc/nsd/nsd.conf delzone example.org",
            Product::Knot => "knotc -c /etc/knot/knot.conf -b -f zone-purge example.org",
        });
    }
    let removed = Instant::now();
    cloud.ordain.until(&zone, |_, _| cloud.ordain.log().contains("audit: a name server differs"));
    // An audit between two of the removals repairs only the earlier ones.
    cloud.ordain.until(&zone, |_, _| cloud.is_on_every_server("example.org."));
    cloud.settle(&zone, false);
    cloud.assert_equal_to_api(&zone, "example.org.");
    println!("the zone was back after {:?}", removed.elapsed());
}
