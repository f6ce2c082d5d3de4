//! Compares the serials and signatures of ACTIVE zones with their name servers, and starts the repair of those that differ.
//!
//! Invariants:
//! - A server that does not answer is counted, but changes no zone.
//! - A difference is reported only after central has confirmed that the zone did not change meanwhile.

mod catch_up;
mod deleted_zones;
mod outside;
mod probes;
mod signatures;
mod unknown_zones;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use futures::stream::{self, StreamExt as _};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dnssec::served::Expected;
use ordain_domain::ids::{PoolId, TsigKeyId, ZoneId};
use ordain_domain::pool::threshold::Answer;
use ordain_domain::pool::{Nameserver, Pool};
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::zone::serial_check::Difference;
use tokio::time::{Instant, timeout_at};

pub(super) use self::outside::OutsideWatch;
use self::signatures::BAD_SIGNATURES;
pub(super) use self::unknown_zones::Listings;
use super::WorkerService;
use super::api::audit::{AuditRecentZones, AuditZones, Audited};
use super::backends::ZoneSpec;
use super::backends::pool_cache::BoundPool;
use crate::actors::central::api::audit::{
    AuditPage, AuditedZone, FindAuditZones, FindRecentZones, RepairZones,
};
use crate::dns::client::PollAnswer;
use crate::transport::{Cx, Fault, Handle};

/// Queries in flight per name server. After as many timeouts in a row, the server is left out of the rest of the page.
const CONCURRENT_POLLS: usize = 16;
/// The time for a server's part of a page.
const POLL_TIME: Duration = Duration::from_secs(20);
/// The time for a secondary outside the pool, which may drop all queries, to answer one.
const OUTSIDE_TIMEOUT: Duration = Duration::from_secs(1);

type Listed = (ZoneId, Name, PoolId, Serial);

impl Handle<AuditZones> for WorkerService {
    async fn handle(&self, cx: &Cx, message: AuditZones) -> Result<Audited, Fault> {
        let AuditZones { leases, after, limit, list_interval } = message;
        let cx = &cx.as_system();
        let find = FindAuditZones { leases: leases.clone(), after, limit };
        let AuditPage { zones, signed, next, pools, restored_at } = self.core.central.call(cx, find).await?;
        let pools = self.bind_pools(pools);
        pools.iter().for_each(|pool| deleted_zones::sweep_new_targets(&self.core, pool));
        unknown_zones::report(&self.core, &pools, list_interval);
        let signed: HashMap<ZoneId, Expected> = signed.into_iter().collect();
        let audits = pools.iter().map(|bound| self.audit_pool(cx, &leases, bound, &zones, &signed));
        join_all(audits).await.into_iter().collect::<Result<(), Fault>>()?;
        Ok(Audited { zones: u32::try_from(zones.len()).unwrap_or(u32::MAX), next, restored_at })
    }
}

impl Handle<AuditRecentZones> for WorkerService {
    async fn handle(&self, cx: &Cx, _: AuditRecentZones) -> Result<(), Fault> {
        let (cx, signed) = (&cx.as_system(), &HashMap::new());
        let AuditPage { zones, pools, .. } = self.core.central.call(cx, FindRecentZones).await?.into_inner();
        let pools = self.bind_pools(pools);
        join_all(pools.iter().map(|bound| self.audit_pool(cx, &[], bound, &zones, signed)))
            .await
            .into_iter()
            .collect()
    }
}

impl WorkerService {
    fn bind_pools(&self, pools: Vec<(Pool, Option<(ZoneId, Name)>)>) -> Vec<Arc<BoundPool>> {
        let cached = self.core.pool_cache.snapshot();
        pools
            .into_iter()
            .map(|(pool, catalog)| match cached.get(&pool.id).filter(|bound| bound.pool == pool) {
                Some(bound) => Arc::clone(bound),
                None => self.core.bind_pool(pool, catalog.map(|(id, name)| ZoneSpec { id, name })),
            })
            .collect()
    }

    /// Audits those zones of a page that are in this pool.
    async fn audit_pool(
        &self,
        cx: &Cx,
        leases: &[ShardLease],
        bound: &BoundPool,
        page: &[Listed],
        signed: &HashMap<ZoneId, Expected>,
    ) -> Result<(), Fault> {
        let pool = &bound.pool;
        let zones: Vec<&Listed> = page.iter().filter(|(_, _, pool_id, _)| *pool_id == pool.id).collect();
        pool.nameservers.iter().for_each(|server| self.register_counters(server));
        let timeout = self.core.ctx.config.poll_timeout;
        let inside = pool.nameservers.iter().map(|server| (&server.at, server.tsigkey_id, timeout));
        let outside =
            pool.also_notifies.iter().map(|server| (&server.at, None, timeout.min(OUTSIDE_TIMEOUT)));
        let polls = inside.chain(outside).map(|(at, key, timeout)| self.poll_all(at, key, timeout, &zones));
        let by_server = join_all(polls).await;
        self.report_newer_copies(pool, &zones, &by_server).await?;
        let (mut differing, mut to_verify) = (Vec::new(), Vec::new());
        for (at, &(id, ref name, _, serial)) in zones.into_iter().enumerate() {
            let answers = by_server.iter().map(|answers| answer_at(answers, at));
            for (server, answer) in
                pool.also_notifies.iter().zip(answers.clone().skip(pool.nameservers.len()))
            {
                if matches!(answer, Answer::Serial(served) if serial.is_newer_than(served)) {
                    self.core.outside.add(&server.at, id, name, serial);
                }
            }
            let answers: Vec<_> = pool.nameservers.iter().zip(answers).collect();
            let mut differs = false;
            for (server, answer) in &answers {
                match Difference::of(pool, serial, *answer) {
                    Some(_) => differs = true,
                    None if *answer == Answer::Unknown => self.count(server, "no_answer", 1),
                    None => self.count(server, "equal", 1),
                }
            }
            if differs {
                let answers = answers.iter().map(|(server, answer)| (server.id, *answer)).collect();
                differing.push((name, AuditedZone { id, serial, answers }));
            } else if let Some(expected) = signed.get(&id) {
                let answering = answers.iter().filter(|(_, answer)| *answer != Answer::Unknown);
                to_verify.extend(answering.map(|(server, _)| (id, expected, *server)));
            }
        }
        self.audit_signatures(cx, leases, to_verify).await?;
        if differing.is_empty() {
            return Ok(());
        }
        let zones = differing.iter().map(|(_, zone)| zone.clone()).collect();
        let repaired = self.core.central.call(cx, RepairZones { leases: leases.to_vec(), zones }).await?;
        for (name, zone) in differing.iter().filter(|(_, zone)| repaired.contains(&zone.id)) {
            for (server, (_, answer)) in pool.nameservers.iter().zip(&zone.answers) {
                let Some(difference) = Difference::of(pool, zone.serial, *answer) else { continue };
                self.count(server, difference.as_str(), 1);
                tracing::warn!(
                    zone = %name,
                    serial = %zone.serial,
                    server = %server.at,
                    finding = difference.as_str(),
                    "audit: a name server differs from the database; repairing"
                );
            }
            bound.targets.iter().for_each(|target| target.forget(zone.id));
            // If the worker is full, recovery propagates the zone.
            drop(self.schedule_zone(zone.id));
        }
        Ok(())
    }

    /// `by_server` has the answers of the pool's name servers, and then those of its `also_notifies`.
    async fn report_newer_copies(
        &self,
        pool: &Pool,
        zones: &[&Listed],
        by_server: &[Vec<Answer>],
    ) -> Result<(), Fault> {
        let ctx = &self.core.ctx;
        let mut searches = Vec::new();
        for (at, (id, name, _, serial)) in zones.iter().copied().enumerate() {
            let answers: Vec<_> = by_server.iter().map(|answers| answer_at(answers, at)).collect();
            searches.push(async move { (*id, ctx.newer_copies(pool, name, *serial, &answers).await) });
        }
        while !searches.is_empty() {
            let together = searches.split_off(searches.len().saturating_sub(CONCURRENT_POLLS));
            ctx.report_newer_copies(join_all(together).await).await?;
        }
        Ok(())
    }

    /// Prometheus sees the first finding as an increase only if the counter was there before.
    fn register_counters(&self, server: &Nameserver) {
        for outcome in
            Difference::ALL.map(Difference::as_str).into_iter().chain(["equal", "no_answer", BAD_SIGNATURES])
        {
            self.count(server, outcome, 0);
        }
    }

    /// Returns a server's answers in the order of `zones`. It leaves out the last ones if the server is silent or slow.
    async fn poll_all(
        &self,
        server: &HostPort,
        key: Option<TsigKeyId>,
        timeout: Duration,
        zones: &[&Listed],
    ) -> Vec<Answer> {
        let poll = |(_, name, ..): &&Listed| {
            let (ctx, server, name) = (Arc::clone(&self.core.ctx), server.clone(), name.clone());
            async move { ctx.poll_within(&server, key, &name, timeout).await }
        };
        let mut polls = stream::iter(zones.iter().map(poll).collect::<Vec<_>>()).buffered(CONCURRENT_POLLS);
        let deadline = Instant::now() + POLL_TIME;
        let mut answers = Vec::with_capacity(zones.len());
        let mut timeouts = 0;
        while timeouts < CONCURRENT_POLLS
            && let Ok(Some(answer)) = timeout_at(deadline, polls.next()).await
        {
            timeouts = if matches!(answer, PollAnswer::NoAnswer(_)) { timeouts + 1 } else { 0 };
            answers.push(match answer {
                // A server answers SERVFAIL for a zone that has expired or lost its data.
                PollAnswer::Broken(_) => Answer::NoZone,
                answer => answer.counts_as(),
            });
        }
        answers
    }

    fn count(&self, server: &Nameserver, outcome: &'static str, zones: u64) {
        if let Some(instruments) = self.core.telemetry.metrics.instruments() {
            instruments.audited(server.at.to_string(), outcome, zones);
        }
    }
}

fn answer_at(answers: &[Answer], at: usize) -> Answer {
    answers.get(at).copied().unwrap_or(Answer::Unknown)
}
