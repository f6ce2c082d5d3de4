//! Tells workers what to ask in DNS for the signed zones that are due.

use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dnssec::lifecycle::Wait;
use ordain_domain::dnssec::served::Expected;
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::Nameserver;
use ordain_domain::service::periodic::shard_lease::ShardLease;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::generation::Generation;
use ordain_store::repo::dnssec::{self, State};
use ordain_store::repo::{pools, versions, zones};
use ordain_store::{StoreError, Tx};

use super::steps::hosted_parent;
use crate::actors::central::CentralService;
use crate::actors::central::api::signing::{DueCheck, FindDnssecChecks};
use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, Handle};

impl Handle<FindDnssecChecks> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindDnssecChecks) -> Result<Vec<DueCheck>, Fault> {
        expect_worker(cx)?;
        let (ranges, now) = (&m.leases.iter().map(ShardLease::range).collect::<Vec<_>>(), self.clock.now());
        let found = self.store.read(|tx| {
            Box::pin(async move {
                let mut due = Vec::new();
                for (id, state) in dnssec::due(tx, ranges, now, m.limit).await? {
                    due.push(self.due_check(tx, id, &state, now).await?);
                }
                Ok::<_, CentralError>(due)
            })
        });
        Ok(found.await?)
    }
}

impl CentralService {
    async fn due_check(
        &self,
        tx: &mut dyn Tx,
        id: ZoneId,
        state: &State,
        now: Timestamp,
    ) -> Result<DueCheck, StoreError> {
        let mut check = DueCheck { id, revision: state.lifecycle.revision, served: None, parent: None };
        // A renewal must not wait for a server that is silent.
        if state.signed.as_ref().is_some_and(|signed| signed.next_renewal(now) <= now) {
            return Ok(check);
        }
        let Some(zone) = zones::get_any(tx, id).await? else { return Ok(check) };
        let needs_servers = match state.lifecycle.wait {
            Wait::Time(until) => until <= now && state.lifecycle.enabled,
            Wait::Parent => state.lifecycle.enabled,
            Wait::Servers { .. } | Wait::Nothing => false,
        };
        check.served = match state.lifecycle.wait {
            Wait::Servers { zone: polled, generation } if polled == id => {
                expected(tx, &zone, generation, now).await?
            }
            Wait::Servers { zone: parent, generation } => {
                of_parent(tx, &zone, (parent, generation), now).await?
            }
            _ if needs_servers || state.obstacle.is_some() => {
                expected(tx, &zone, Generation::FIRST, now).await?
            }
            _ => None,
        };
        let resolvers = &self.dnssec.resolvers;
        if state.lifecycle.wait == Wait::Parent
            && !resolvers.is_empty()
            && hosted_parent(tx, &zone).await?.is_none()
        {
            let resolvers = resolvers.iter().map(|at| HostPort::new(at.ip().to_string(), at.port()));
            check.parent = Some((zone.name, resolvers.collect()));
        }
        Ok(check)
    }
}

/// What the zone's servers must answer from `generation` on. `None` until that and the zone's last step are published.
async fn expected(
    tx: &mut dyn Tx,
    zone: &Zone,
    generation: Generation,
    now: Timestamp,
) -> Result<Option<(Expected, Vec<Nameserver>)>, StoreError> {
    let generation = dnssec::last_event(tx, zone.id).await?.map_or(generation, |last| last.max(generation));
    let serial = versions::first_with(tx, zone.id, generation).await?;
    let state = dnssec::get(tx, zone.id).await?;
    let lifecycle = state.as_ref().map(|state| &state.lifecycle);
    let expected = serial.map(|serial| Expected::new(zone.name.clone(), serial, lifecycle, now));
    let servers = pools::get(tx, zone.pool_id).await?.map(|pool| pool.nameservers);
    Ok(expected.zip(servers.filter(|servers| !servers.is_empty())))
}

/// What the servers of a hosted parent must answer, including the child's DS records.
async fn of_parent(
    tx: &mut dyn Tx,
    child: &Zone,
    (parent, generation): (ZoneId, Generation),
    now: Timestamp,
) -> Result<Option<(Expected, Vec<Nameserver>)>, StoreError> {
    let hosted = hosted_parent(tx, child).await?.filter(|(hosted, _)| hosted.id == parent);
    let Some((parent, mut ds)) = hosted else { return Ok(None) };
    let Some((mut expected, servers)) = expected(tx, &parent, generation, now).await? else {
        return Ok(None);
    };
    ds.sort_unstable();
    expected.delegation = Some((child.name.clone(), ds));
    Ok(Some((expected, servers)))
}
