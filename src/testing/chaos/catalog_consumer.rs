//! Makes a fake name server take its zones from a catalog zone.
//!
//! Invariant: like a real server, it looks at the members only when the catalog's serial changes.

use std::cell::Cell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use hickory_proto::rr::RData;
use tokio::time::sleep;

use crate::dns::fake_server::FakeServer;
use crate::domain::dns::name::Name;

pub(super) const CATALOG: &str = "catalog.invalid.";
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Follows the catalog until the simulation ends. While `ignores` is set, the server takes new serials of the catalog
/// without applying them.
pub(super) async fn follow(server: FakeServer, catalog: Name, ignores: Rc<Cell<bool>>) {
    let mut applied = None;
    loop {
        sleep(POLL_INTERVAL).await;
        server.add_zone(&catalog);
        let serial = server.serial(&catalog);
        if serial.is_none() || std::mem::replace(&mut applied, serial) == serial || ignores.get() {
            continue;
        }
        let mut zones = server.zones();
        let member = |data: &RData| match data {
            RData::PTR(name) => Name::parse(&name.to_ascii()).ok(),
            _ => None,
        };
        let records = zones.remove(&catalog).unwrap_or_default();
        let members: BTreeSet<Name> = records.iter().filter_map(|record| member(&record.data)).collect();
        for zone in zones.keys().filter(|zone| !members.contains(zone)) {
            server.remove_zone(zone);
        }
        for zone in &members {
            server.add_zone(zone);
        }
    }
}
