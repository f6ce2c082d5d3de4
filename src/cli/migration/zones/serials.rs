//! Polls the name servers of the pools for the serials that they have.
//!
//! Invariant: a server that keeps failing is no longer polled, so an unreachable one costs seconds and not hours.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::StreamExt as _;
use ordain::internal::dns::client::{Exchange, PollAnswer, Signed, poll_serial};
use ordain::internal::dns::tsig::SignedBy;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::PoolId;
use ordain_domain::pool::Pool;
use ordain_domain::zone::Zone;
use ordain_runtime::clock::Clock;

use super::draft::Draft;
use crate::cli::migration::findings::Findings;
use crate::cli::migration::keys::Keys;

const CONCURRENT_ZONES: usize = 32;
const TIMEOUT: Duration = Duration::from_secs(2);
/// Unanswered polls in a row after which a server is given up. More than can be in flight at one moment.
const MAX_FAILURES: u64 = 2 * CONCURRENT_ZONES as u64;

/// What the name servers answered for one zone.
#[derive(Debug, Default)]
pub(super) struct Polled {
    /// The newest serial, and a server that has it.
    pub(super) newest: Option<(HostPort, Serial)>,
    /// A server has an older serial than the database, or does not serve the zone.
    pub(super) is_behind: bool,
}

struct Server {
    pool: PoolId,
    at: HostPort,
    signer: Option<SignedBy>,
    failures_in_a_row: AtomicU64,
    unanswered: AtomicU64,
    behind: AtomicU64,
}

pub(super) struct Poller<'a> {
    exchange: &'a dyn Exchange,
    servers: Vec<Server>,
}

impl<'a> Poller<'a> {
    pub(super) fn new(exchange: &'a dyn Exchange, pools: &[Pool], keys: &Keys, clock: Clock) -> Self {
        let servers = pools.iter().flat_map(|pool| {
            pool.nameservers.iter().map(|server| Server {
                pool: pool.id,
                at: server.at.clone(),
                signer: server.tsigkey_id.and_then(|id| keys.signer(id, clock)),
                failures_in_a_row: AtomicU64::new(0),
                unanswered: AtomicU64::new(0),
                behind: AtomicU64::new(0),
            })
        });
        Self { exchange, servers: servers.collect() }
    }

    pub(super) async fn poll_all(&self, drafts: &mut [Draft]) {
        let served = futures::stream::iter(drafts.iter_mut().filter(|draft| draft.is_served()));
        let polls = served.for_each_concurrent(CONCURRENT_ZONES, |draft| async move {
            draft.polled = self.poll(draft.zone.pool_id, &draft.zone.name, draft.zone.serial).await;
        });
        polls.await;
    }

    /// The newest of the zone's serial and those of its servers, which need not serve it.
    pub(super) async fn newest_serial(&self, zone: &Zone) -> Serial {
        let mut newest = zone.serial;
        for server in self.servers.iter().filter(|server| server.pool == zone.pool_id) {
            if let Some(PollAnswer::Serial(serial)) = self.query(server, &zone.name).await
                && serial.is_newer_than(newest)
            {
                newest = serial;
            }
        }
        newest
    }

    async fn poll(&self, pool: PoolId, zone: &Name, stored: Serial) -> Polled {
        let mut polled = Polled::default();
        for server in self.servers.iter().filter(|server| server.pool == pool) {
            let serial = match self.query(server, zone).await {
                None => continue,
                Some(PollAnswer::Serial(serial)) => Some(serial),
                Some(_) => None,
            };
            if serial.is_none_or(|serial| !serial.is_at_least(stored)) {
                polled.is_behind = true;
                server.behind.fetch_add(1, Ordering::Relaxed);
            }
            if let Some(serial) = serial
                && polled.newest.as_ref().is_none_or(|(_, newest)| serial.is_newer_than(*newest))
            {
                polled.newest = Some((server.at.clone(), serial));
            }
        }
        polled
    }

    /// Tries UDP, then TCP, which response rate limiting does not affect.
    async fn query(&self, server: &Server, zone: &Name) -> Option<PollAnswer> {
        if server.failures_in_a_row.load(Ordering::Relaxed) < MAX_FAILURES {
            let signed = server.signer.clone().map(|by| Signed { through: self.exchange, by });
            let exchange = signed.as_ref().map_or(self.exchange, |signed| signed as &dyn Exchange);
            for tcp in [false, true] {
                let answer = poll_serial(exchange, &server.at, zone, tcp, TIMEOUT).await;
                if !matches!(answer, PollAnswer::NoAnswer(_)) {
                    server.failures_in_a_row.store(0, Ordering::Relaxed);
                    return Some(answer);
                }
            }
            server.failures_in_a_row.fetch_add(1, Ordering::Relaxed);
        }
        server.unanswered.fetch_add(1, Ordering::Relaxed);
        None
    }

    /// Reports each server that did not answer or is behind.
    pub(super) fn report(&self, findings: &Findings<'_>) {
        let zones = |count| if count == 1 { String::from("1 zone") } else { format!("{count} zones") };
        for Server { at, unanswered, behind, .. } in &self.servers {
            let (unanswered, behind) = (unanswered.load(Ordering::Relaxed), behind.load(Ordering::Relaxed));
            if unanswered > 0 {
                let problem = format!(
                    "did not answer for {}; where it is ahead of the database, it will ignore changes",
                    zones(unanswered)
                );
                findings.warn(format!("name server {at}"), problem);
            }
            if behind > 0 {
                let problem =
                    format!("lacks {} or has older serials; they will be propagated", zones(behind));
                findings.warn(format!("name server {at}"), problem);
            }
        }
    }
}
