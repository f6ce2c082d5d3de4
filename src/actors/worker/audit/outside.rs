//! Watches the outside secondaries: asks them for the zones that were published last or that the audit found behind, and
//! repeats NOTIFY until they follow. The first pass thereby repeats the NOTIFY that a stop has cut off.
//!
//! Invariants:
//! - Every worker watches every server, because a server may refuse the address of only one host.
//! - A version that a server was seen to have costs no further query.
//! - Nothing is written to the database. The process reports the findings in its heartbeats.

use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

use futures::future::join_all;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::outside::{Notified, Shown, Trouble};
use ordain_domain::service::problems::finding::Finding;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::actors::central::api::alarms::{FindOutsideServers, OutsideServer};
use crate::actors::central::api::work::{Found, Lookup};
use crate::actors::worker::WorkerService;
use crate::actors::worker::propagate::context::PropagationContext;
use crate::dns::client::{Notify, NotifyPolicy, PollAnswer};
use crate::transport::{Fault, Open};

/// The zones of one server that wait for a check. The next audit finds the others again.
const MAX_OPEN: usize = 1000;
const CONCURRENT_ZONES: usize = 16;

/// What this worker knows of each outside secondary.
#[derive(Debug, Default)]
pub(crate) struct OutsideWatch(Mutex<HashMap<HostPort, Server>>);

#[derive(Debug, Default)]
struct Server {
    /// The serials of the recent zones, as of the last pass. `None` before the first one.
    seen: Option<HashMap<ZoneId, Serial>>,
    open: BTreeMap<ZoneId, OpenZone>,
}

/// A version that the server has not been seen to follow.
#[derive(Debug, Clone)]
struct OpenZone {
    name: Name,
    serial: Serial,
    /// The last trouble, and since when there has been any.
    trouble: Option<(Trouble, Instant)>,
}

impl Server {
    /// An older version that is open stays, so that a busy zone's trouble can last.
    fn add(&mut self, id: ZoneId, name: Name, serial: Serial) {
        if self.open.len() < MAX_OPEN {
            self.open.entry(id).or_insert(OpenZone { name, serial, trouble: None });
        }
    }
}

impl OutsideWatch {
    /// Has the next pass check a zone with which a server is behind.
    pub(super) fn add(&self, server: &HostPort, id: ZoneId, name: &Name, serial: Serial) {
        self.0.lock().entry(server.clone()).or_default().add(id, name.clone(), serial);
    }

    /// Checks the server's open zones. Returns its trouble, if that has lasted for `grace`.
    async fn check(
        &self,
        ctx: &PropagationContext,
        server: OutsideServer,
        grace: Duration,
    ) -> Option<Finding> {
        let OutsideServer { at, zones } = server;
        let (open, is_first) = {
            let mut servers = self.0.lock();
            let known = servers.entry(at.clone()).or_default();
            let before = known.seen.replace(zones.iter().map(|(id, _, serial)| (*id, *serial)).collect());
            for (id, name, serial) in zones {
                if before.as_ref().is_none_or(|seen| seen.get(&id) != Some(&serial)) {
                    known.add(id, name, serial);
                }
            }
            (Vec::from_iter(known.open.clone()), before.is_none())
        };
        for chunk in open.chunks(CONCURRENT_ZONES) {
            let troubles =
                join_all(chunk.iter().map(|(id, zone)| trouble(ctx, &at, *id, zone, is_first))).await;
            let has_only_trouble = troubles.iter().all(Option::is_some);
            let mut servers = self.0.lock();
            let known = servers.get_mut(&at)?;
            for ((id, zone), trouble) in chunk.iter().zip(troubles) {
                let since = zone.trouble.as_ref().map_or_else(Instant::now, |(_, since)| *since);
                match trouble {
                    Some(trouble) => {
                        known.open.insert(*id, OpenZone { trouble: Some((trouble, since)), ..zone.clone() })
                    }
                    None => known.open.remove(id),
                };
            }
            // A server that has failed gets only this many requests in each pass. One that is behind for the first time
            // has just been notified, and will probably follow.
            if has_only_trouble && chunk.iter().all(|(_, zone)| zone.trouble.is_some()) {
                break;
            }
        }
        let servers = self.0.lock();
        servers.get(&at)?.open.values().find_map(|zone| {
            let (trouble, since) = zone.trouble.as_ref()?;
            (since.elapsed() >= grace).then(|| trouble.finding(&at, &zone.name))
        })
    }
}

async fn trouble(
    ctx: &PropagationContext,
    server: &HostPort,
    id: ZoneId,
    zone: &OpenZone,
    is_first_pass: bool,
) -> Option<Trouble> {
    if zone.trouble.is_some() && ctx.central.look_up(Lookup::LiveZone(id)).await == Ok(Found::Nothing) {
        return None;
    }
    let shown = match ctx.poll(server, None, &zone.name).await {
        PollAnswer::Serial(serial) if serial.is_at_least(zone.serial) => Shown::Current,
        PollAnswer::Serial(serial) => Shown::Behind(serial),
        PollAnswer::Broken(hickory_proto::op::ResponseCode::ServFail) => Shown::Empty,
        PollAnswer::NoZone(_) | PollAnswer::Broken(_) => Shown::Absent,
        PollAnswer::NoAnswer(_) => Shown::Silent,
    };
    let needs_notify = match shown {
        Shown::Current => !ctx.accepted_keys.has(server, &zone.name),
        // A server that refuses queries may have the zone all the same.
        Shown::Absent => is_first_pass,
        _ => true,
    };
    if !needs_notify {
        return Trouble::of(shown, Notified::Accepted);
    }
    let policy =
        NotifyPolicy { attempts: 1, first_timeout: ctx.config.notify_timeout, tcp: ctx.config.all_tcp };
    let message = Notify { zone: zone.name.clone(), soa: None };
    Trouble::of(shown, ctx.notify_outside(server, id, &message, policy).await)
}

impl WorkerService {
    /// Checks every outside secondary once, and returns the troubles that have lasted for `grace`.
    pub(crate) async fn check_outside_servers(&self, grace: Duration) -> Result<Vec<Finding>, Fault> {
        let ctx = &self.core.ctx;
        let watch = &self.core.outside;
        let Open(servers) = ctx.central.call(FindOutsideServers).await?;
        watch.0.lock().retain(|at, _| servers.iter().any(|server| server.at == *at));
        let findings = join_all(servers.into_iter().map(|server| watch.check(ctx, server, grace))).await;
        Ok(findings.into_iter().flatten().collect())
    }
}
