//! One zone from creation to deletion on each kind of name server.

use serde_json::json;

use super::deployment::Deployment;
use crate::support::client::Client as _;
use crate::support::nameserver::{NameServer, Product};
use crate::support::update::create_zone;

fn zone_follows_the_api(product: Product, follows_catalog: bool) {
    let cloud = Deployment::start(|mdns| vec![NameServer::start_with(product, mdns, follows_catalog, "")]);
    let zone = create_zone(&cloud.ordain, "example.org.");
    let check = |gone| {
        cloud.settle(&zone, gone);
        cloud.assert_equal_to_api(&zone, "example.org.");
    };
    check(false);
    let set = json!({"name": "www.example.org.", "type": "A", "records": ["192.0.2.7", "192.0.2.8"]});
    cloud.ordain.post(&format!("{zone}/recordsets"), &set).is(202);
    check(false);
    cloud.ordain.delete(&zone).is(202);
    check(true);
}

#[test]
fn bind_by_control_channel() {
    zone_follows_the_api(Product::Bind, false);
}

#[test]
fn bind_by_catalog() {
    zone_follows_the_api(Product::Bind, true);
}

#[test]
fn powerdns_by_api() {
    zone_follows_the_api(Product::PowerDns, false);
}

#[test]
fn powerdns_by_catalog() {
    zone_follows_the_api(Product::PowerDns, true);
}

#[test]
fn nsd_by_control_protocol() {
    zone_follows_the_api(Product::Nsd, false);
}

#[test]
fn knot_by_catalog() {
    zone_follows_the_api(Product::Knot, true);
}
