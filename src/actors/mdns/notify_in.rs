//! Handles NOTIFY from the masters of secondary zones (RFC 1996).
//!
//! Invariants:
//! - Only a zone's own masters are accepted, identified by source address, whatever its pool.
//! - Other senders do not learn that a hidden pool has the zone.
//! - A zone's refresh is requested at most once per `notify_window`, and again at its end if more NOTIFYs arrived.
//! - Database reads, name lookups and debounce state are bounded. A sender waits behind its own earlier reads, and a
//!   zone behind its own name lookups.
//! - The response does not wait for the worker.

use std::collections::HashMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_runtime::sync::backoff::{Backoff, jitter};
use ordain_runtime::sync::fair_limit::{FairLimit, Limits, Permit};
use ordain_runtime::sync::host_lookups::HostLookups;
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_store::repo::{refreshes, zones};
use ordain_store::{Store, StoreError};
use parking_lot::Mutex;
use tokio::time::error::Elapsed;
use tokio::time::{Instant, sleep, timeout};

use crate::actors::worker::api::{RefreshZone, Worker};
use crate::dns::authority::zone_table::ZoneTable;
use crate::dns::wire::{QName, Rcode};
use crate::transport::{Cx, Fault, ServiceRef};

/// Concurrent database reads: for one sender, and in all.
const READS_PER_SENDER: usize = 2;
const MAX_READS: usize = 3;
/// NOTIFYs for one zone that concurrently look up the host names of its masters.
const LOOKUPS_PER_ZONE: usize = 2;
/// Applies to database reads, to resolving a master's host name, and to the wait for that.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
const MAX_DEBOUNCED_ZONES: usize = 100_000;
/// How long a NOTIFY is kept while no worker accepts it.
const FORWARD_TIME: Duration = Duration::from_secs(3600);
const FORWARD_DELAYS: Backoff = Backoff::new(Duration::from_secs(1), Duration::from_secs(30));
const RPC_TIMEOUT: Duration = Duration::from_secs(5);

/// Zones with an open debounce window, each with the sender of the latest deferred NOTIFY.
type DebounceMap = Arc<Mutex<HashMap<ZoneId, Option<HostPort>>>>;

#[derive(Debug)]
pub(super) struct NotifyHandler {
    store: Store,
    zone_table: Arc<ZoneTable>,
    worker: ServiceRef<Worker>,
    window: Duration,
    debounced: DebounceMap,
    turns: FairLimit,
    host_lookups: HostLookups,
}

impl NotifyHandler {
    pub(super) fn new(
        store: Store,
        zone_table: Arc<ZoneTable>,
        worker: ServiceRef<Worker>,
        window: Duration,
    ) -> Self {
        Self {
            store,
            zone_table,
            worker,
            window,
            debounced: DebounceMap::default(),
            turns: FairLimit::new(Limits::NONE),
            host_lookups: HostLookups::default(),
        }
    }

    /// Handles a NOTIFY with an optional serial hint, and returns the response code.
    pub(super) async fn handle(&self, name: &QName, serial: Option<Serial>, from: IpAddr) -> Rcode {
        let Ok((name, _)) = Name::from_wire(name.key()) else { return Rcode::ServFail };
        let zone_name = &name;
        let lookup = async {
            let _turns = self.read_turn(from).await;
            self.store.read(|tx| Box::pin(async move { zones::by_name(tx, zone_name).await })).await
        };
        let found: Vec<Zone> = match timeout(LOOKUP_TIMEOUT, lookup).await {
            Ok(Ok(found)) => found,
            Ok(Err(error)) => {
                let error: StoreError = error;
                tracing::warn!(zone = %name, %error, "failed to look up the zone of a NOTIFY");
                return Rcode::ServFail;
            }
            Err(_) => return Rcode::ServFail,
        };
        let is_ours = |zone: &Zone| zone.kind == ZoneKind::Secondary && !zone.progress.is_deleting();
        let (mut any, mut is_visible, mut from_master) = (false, false, false);
        for zone in found.into_iter().filter(is_ours) {
            any = true;
            is_visible |= self.zone_table.filter().rank(None, zone.id, zone.pool_id).is_some();
            let Ok(master) = self.master_of(&zone, from.to_canonical()).await else { return Rcode::ServFail };
            let Some(master) = master else { continue };
            from_master = true;
            let is_known = zone.transferred_at.is_some()
                && serial.is_some_and(|serial| !serial.is_newer_than(zone.serial));
            let is_wanted = !is_known || self.needs_refresh(zone.id, from).await;
            if is_wanted && !self.request_refresh(zone.id, master) {
                return Rcode::ServFail;
            }
        }
        match (any, from_master) {
            (false, _) => Rcode::NotAuth,
            (true, false) => {
                tracing::info!(zone = %name, %from, "NOTIFY refused: sender is not a master of the zone");
                if is_visible { Rcode::Refused } else { Rcode::NotAuth }
            }
            (true, true) => Rcode::NoError,
        }
    }

    async fn read_turn(&self, from: IpAddr) -> [Permit; 2] {
        [self.turns.take(("sender", from), READS_PER_SENDER).await, self.turns.take("read", MAX_READS).await]
    }

    /// Finds the zone's master with this address. Fails if too many NOTIFYs for the zone wait for lookups.
    async fn master_of(&self, zone: &Zone, address: IpAddr) -> Result<Option<HostPort>, Elapsed> {
        let turn = self.turns.take(("zone", zone.id), LOOKUPS_PER_ZONE);
        let is_literal = |master: &HostPort| master.host.parse::<IpAddr>().is_ok();
        let _turn = match zone.masters.iter().all(is_literal) {
            true => None,
            false => Some(timeout(LOOKUP_TIMEOUT, turn).await?),
        };
        Ok(master_at(&self.host_lookups, zone, address).await)
    }

    /// Returns true if the zone needs a refresh regardless of the serial: it has expired or a transfer is forced.
    async fn needs_refresh(&self, zone: ZoneId, from: IpAddr) -> bool {
        let lookup = async {
            let _turns = self.read_turn(from).await;
            self.store.read(|tx| Box::pin(async move { refreshes::get(tx, zone).await })).await
        };
        match timeout(LOOKUP_TIMEOUT, lookup).await {
            Ok(Ok::<_, StoreError>(refresh)) => {
                refresh.is_some_and(|refresh| refresh.expired || refresh.forced)
            }
            // An unnecessary refresh is harmless.
            _ => true,
        }
    }

    /// Requests a refresh now, or at the end of the zone's open window. Returns false if too many zones are waiting.
    fn request_refresh(&self, zone: ZoneId, from: HostPort) -> bool {
        {
            let mut debounced = self.debounced.lock();
            if let Some(later) = debounced.get_mut(&zone) {
                *later = Some(from);
                return true;
            }
            if debounced.len() >= MAX_DEBOUNCED_ZONES {
                return false;
            }
            debounced.insert(zone, None);
        }
        spawn_boxed(debounce_refreshes(
            self.worker.clone(),
            Arc::clone(&self.debounced),
            self.window,
            zone,
            from,
        ));
        true
    }
}

/// Requests a refresh, and again after each window in which another NOTIFY arrived.
async fn debounce_refreshes(
    worker: ServiceRef<Worker>,
    debounced: DebounceMap,
    window: Duration,
    zone: ZoneId,
    from: HostPort,
) {
    let mut next = Some(from);
    while let Some(from) = next {
        if let Err(fault) = forward(&worker, RefreshZone { zone, from: Some(from) }).await {
            tracing::info!(%zone, %fault, "failed to forward NOTIFY to a worker; the zone will refresh on its timer");
        }
        sleep(window).await;
        let mut debounced = debounced.lock();
        next = debounced.get_mut(&zone).and_then(Option::take);
        if next.is_none() {
            debounced.remove(&zone);
        }
    }
}

/// Repeats the request until a worker has accepted it. The master does not repeat a NOTIFY that was acknowledged.
async fn forward(worker: &ServiceRef<Worker>, request: RefreshZone) -> Result<(), Fault> {
    let (deadline, mut backoff) = (Instant::now() + FORWARD_TIME, FORWARD_DELAYS);
    loop {
        match worker.call(&Cx::system(RPC_TIMEOUT), request.clone()).await {
            Err(_) if Instant::now() < deadline => sleep(jitter(backoff.next_delay())).await,
            result => return result,
        }
    }
}

/// Finds the master with this IP address. The port is ignored, because servers send from another one.
async fn master_at(lookups: &HostLookups, zone: &Zone, address: IpAddr) -> Option<HostPort> {
    let masters = &zone.masters;
    let literal =
        |master: &&HostPort| master.host.parse().is_ok_and(|host: IpAddr| host.to_canonical() == address);
    if let Some(master) = masters.iter().find(literal) {
        return Some(master.clone());
    }
    // Resolve all names concurrently, so that one slow lookup does not delay the others.
    let named = masters.iter().filter(|master| master.host.parse::<IpAddr>().is_err());
    let mut looked_up: FuturesUnordered<_> = named
        .map(|master| async move {
            let found = lookups.addresses(&zone.project_id, &master.host, LOOKUP_TIMEOUT).await.ok()?;
            found.iter().any(|at| at.to_canonical() == address).then(|| master.clone())
        })
        .collect();
    while let Some(master) = looked_up.next().await {
        if master.is_some() {
            return master;
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use ordain_domain::ids::ProjectId;
    use ordain_store::fixtures;

    use super::*;

    fn master(host: &str) -> HostPort {
        HostPort::new(host, 53)
    }

    fn zone_of(project: &str) -> Zone {
        let masters = ["dead.test", "192.0.2.1", "live.test"].map(master).to_vec();
        Zone { masters, project_id: Some(ProjectId::new(project)), ..fixtures::zone("example.org.") }
    }

    #[tokio::test]
    async fn master_is_matched_by_name_despite_unresolvable_ones() {
        let (lookups, _silence) = HostLookups::fake();
        for (address, known) in
            [("192.0.2.7", Some("live.test")), ("192.0.2.1", Some("192.0.2.1")), ("192.0.2.2", None)]
        {
            assert_eq!(master_at(&lookups, &zone_of("a"), address.parse().unwrap()).await, known.map(master));
        }
    }

    #[tokio::test]
    async fn dead_names_fail_only_the_named_masters_of_their_project() {
        let (lookups, _silence) = HostLookups::fake();
        lookups.exhaust(&Some(ProjectId::new("a"))).await;
        for (project, address, known) in [
            ("a", "192.0.2.7", None),
            ("a", "192.0.2.1", Some("192.0.2.1")),
            ("b", "192.0.2.7", Some("live.test")),
        ] {
            assert_eq!(
                master_at(&lookups, &zone_of(project), address.parse().unwrap()).await,
                known.map(master)
            );
        }
    }
}
