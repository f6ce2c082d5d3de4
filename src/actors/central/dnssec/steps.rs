//! The periodic steps of signed zones: renewing signatures, and advancing rollovers on what workers observe.
//!
//! Invariants:
//! - A step is one transaction, fenced by the token of the zone's shard. Repeating it changes nothing.
//! - Renewal never waits for a rollover, nor for a name server.

use std::time::Duration;

use super::{begin_version, delegations, moment};
use crate::actors::central::CentralService;
use crate::actors::central::api::dnssec::{AdvanceDnssec, DueZone, FindDnssecDue, Observation, Probe};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::expect_worker;
use crate::domain::dns::host_port::HostPort;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::zonefile::read_stored;
use crate::domain::dnssec::lifecycle::{Lifecycle, Moment, Wait};
use crate::domain::dnssec::schedule::MAX_CACHE_SECONDS;
use crate::domain::ids::ZoneId;
use crate::domain::service::shard::Shard;
use crate::domain::service::shard_lease::ShardLease;
use crate::domain::zone::Zone;
use crate::domain::zone::history::Author;
use crate::store::repo::dnssec::{self, State};
use crate::store::repo::{fences, pools, versions, zones};
use crate::store::{StoreError, Tx};
use crate::transport::{Cx, Fault, Handle};

/// After this time, a renewal that has not been published is requested again.
const RENEWAL_RETRY: Duration = Duration::from_secs(60);

impl Handle<FindDnssecDue> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindDnssecDue) -> Result<Vec<DueZone>, Fault> {
        expect_worker(cx)?;
        let ranges = &m.leases.iter().map(ShardLease::range).collect::<Vec<_>>();
        let found = self.store.read(|tx| {
            Box::pin(async move {
                let mut due = Vec::new();
                for (id, State { lifecycle, .. }) in
                    dnssec::due(tx, ranges, self.clock.now(), m.limit).await?
                {
                    let probe = self.probe(tx, id, &lifecycle).await?;
                    due.push(DueZone { id, revision: lifecycle.revision, probe });
                }
                Ok::<_, CentralError>(due)
            })
        });
        Ok(found.await?)
    }
}

impl Handle<AdvanceDnssec> for CentralService {
    async fn handle(&self, cx: &Cx, m: AdvanceDnssec) -> Result<Vec<ZoneId>, Fault> {
        expect_worker(cx)?;
        let (mut to_publish, mut failure) = (Vec::new(), None);
        for (id, revision, seen) in &m.zones {
            let step =
                self.store.transact(|tx| Box::pin(self.step(tx, &m.leases, (*id, *revision), seen.as_ref())));
            match step.await {
                Ok(needs_publishing) => to_publish.extend(needs_publishing.then_some(*id)),
                // One damaged zone must not hold up the others. Recovery publishes those.
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(to_publish), |error| Err(error.into()))
    }
}

impl CentralService {
    async fn probe(
        &self,
        tx: &mut dyn Tx,
        id: ZoneId,
        lifecycle: &Lifecycle,
    ) -> Result<Option<Probe>, StoreError> {
        match lifecycle.wait {
            Wait::Servers { zone, generation } => {
                let Some(zone) = zones::get_any(tx, zone).await? else { return Ok(None) };
                let serial = versions::first_with(tx, zone.id, generation).await?;
                let servers = pools::get(tx, zone.pool_id).await?.map(|pool| pool.nameservers);
                let servers = servers.filter(|servers| !servers.is_empty());
                Ok(serial.zip(servers).map(|(serial, servers)| Probe::Serial(zone.name, serial, servers)))
            }
            Wait::Parent if !self.dnssec.resolvers.is_empty() => {
                let Some(zone) = zones::get_any(tx, id).await? else { return Ok(None) };
                let resolvers =
                    self.dnssec.resolvers.iter().map(|at| HostPort::new(at.ip().to_string(), at.port()));
                Ok(hosted_parent(tx, &zone)
                    .await?
                    .is_none()
                    .then(|| Probe::Ds(zone.name, resolvers.collect())))
            }
            _ => Ok(None),
        }
    }

    /// Returns true if the zone has something to publish.
    async fn step(
        &self,
        tx: &mut dyn Tx,
        leases: &[ShardLease],
        (id, revision): (ZoneId, u64),
        seen: Option<&Observation>,
    ) -> Result<bool, CentralError> {
        fences::claim_shards(tx, leases, [Shard::of(id)].into()).await?;
        let (zone, state) = (zones::lock(tx, id).await?, dnssec::get(tx, id).await?);
        let (Some(mut zone), Some(mut state)) = (zone, state) else { return Ok(false) };
        if zone.progress.is_deleting() {
            dnssec::put(tx, id, &state, None).await?;
            return Ok(false);
        }
        let at = moment(&zone, self.dnssec.policy(), self.clock.now());
        let (lifecycle, author) = (&mut state.lifecycle, Author::default());
        let seen = seen.filter(|_| lifecycle.revision == revision);
        observe(tx, &zone, lifecycle, seen, &at).await?;
        let step = lifecycle.advance(&at)?;
        let renew_at = state.signed.as_ref().map(|signed| signed.renew_at);
        // Any publication renews what is due.
        let must_renew = renew_at.is_some_and(|due| due <= at.now) && !zone.progress.is_unpublished();
        let event = step.or(must_renew.then_some("renewed signatures"));
        begin_version(tx, &mut zone, event, &author, at.now).await?;
        delegations::update_all(tx, &mut zone, !lifecycle.keys.is_empty(), at.now).await?;
        let renew_at = renew_at.map(|due| if due <= at.now { at.now.plus(RENEWAL_RETRY) } else { due });
        let due = lifecycle.next_check(at.now, &at.policy).into_iter().chain(renew_at).min();
        dnssec::put(tx, id, &state, due).await?;
        Ok(event.is_some())
    }
}

/// Ends the wait if what it waits for has happened.
async fn observe(
    tx: &mut dyn Tx,
    zone: &Zone,
    lifecycle: &mut Lifecycle,
    seen: Option<&Observation>,
    at: &Moment,
) -> Result<(), StoreError> {
    match (lifecycle.wait, seen) {
        (Wait::Servers { zone: polled, .. }, Some(Observation::OnAllServers)) => {
            let signed = dnssec::get(tx, polled).await?.and_then(|state| state.signed);
            lifecycle.reached_servers(signed.map_or(MAX_CACHE_SECONDS, |signed| signed.greatest_ttl), at);
        }
        (Wait::Servers { zone: parent, .. }, _) if parent != zone.id && zone.parent_id != Some(parent) => {
            lifecycle.begin(Wait::Parent, at.now);
        }
        (Wait::Parent, Some(Observation::Ds { records, ttl })) => {
            lifecycle.saw_ds_ttl(ttl.map(|ttl| ttl.min(MAX_CACHE_SECONDS)));
            if lifecycle.accepts(records, &zone.name) {
                lifecycle.parent_agrees(None, at);
            }
        }
        (Wait::Parent, _) => {
            if let Some((parent, ds)) = hosted_parent(tx, zone).await?
                && lifecycle.accepts(&ds, &zone.name)
            {
                lifecycle.parent_agrees(Some((parent.id, parent.progress.generation)), at);
            }
        }
        _ => {}
    }
    Ok(())
}

/// The zone's parent with the data of its DS records for the zone, if it is signed here and delegates the zone.
async fn hosted_parent(tx: &mut dyn Tx, zone: &Zone) -> Result<Option<(Zone, Vec<Vec<u8>>)>, StoreError> {
    let Some(id) = zone.parent_id else { return Ok(None) };
    let Some(parent) = zones::get_any(tx, id).await? else { return Ok(None) };
    let [ns, ds] = delegations::visible(tx, &parent, &zone.name).await?;
    if ns.is_none() || !delegations::is_signed(tx, &parent).await? {
        return Ok(None);
    }
    let ds = ds.iter().flat_map(|set| &set.records).filter_map(|text| read_stored(RecordType::DS, text).ok());
    let ds = ds.map(|data| data.to_wire()).collect();
    // Read again, so that its generation includes the DS records that were just read.
    Ok(zones::get_any(tx, id).await?.map(|parent| (parent, ds)))
}
