//! Makes a fake name server take its zones from a catalog zone.
//!
//! Invariant: like a real server, it looks at the members only when the catalog's serial changes.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use hickory_proto::rr::{RData, Record};
use ordain::internal::dns::fake_server::FakeServer;
use ordain_domain::dns::name::Name;
use tokio::time::sleep;

pub(super) const CATALOG: &str = "catalog.invalid.";
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Follows the catalog until the simulation ends. While `ignores` is set, the server takes new serials of the catalog
/// without applying them.
pub(super) async fn follow(server: FakeServer, catalog: Name, ignores: Rc<Cell<bool>>) {
    let mut applied = None;
    let mut members = BTreeMap::new();
    loop {
        sleep(POLL_INTERVAL).await;
        server.add_zone(&catalog);
        let serial = server.serial(&catalog);
        if serial.is_none() || std::mem::replace(&mut applied, serial) == serial || ignores.get() {
            continue;
        }
        let mut zones = server.zones();
        let member = |record: Record| match record.data {
            RData::PTR(name) => Some((Name::parse(&name.to_ascii()).ok()?, record.name)),
            _ => None,
        };
        let records = zones.remove(&catalog).unwrap_or_default();
        let before = std::mem::replace(&mut members, records.into_iter().filter_map(member).collect());
        // A member with a new label starts empty (RFC 9432, section 5.4).
        for zone in
            zones.keys().filter(|zone| !members.contains_key(zone) || members.get(zone) != before.get(zone))
        {
            server.remove_zone(zone);
        }
        for zone in members.keys() {
            server.add_zone(zone);
        }
    }
}
