//! Handlers for the NS records at a zone's apex, and for the names of its pool's servers.
//!
//! A pool's server gets the NS name that has its `host` as an address, in a zone hosted here or in the attributes
//! `ns_addresses_…`. In a pool with one server and one NS record, it gets the name of that record.
//!
//! Invariants:
//! - The extra names and the NS recordset change in one transaction. A reply shows the stored recordset, and warns if
//!   that lacks an extra name.
//! - Addresses come from hosted zones and the pool only: no name that a tenant chose is resolved.

use std::net::IpAddr;

use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::soa;
use ordain_domain::ids::PoolId;
use ordain_domain::pool::ns_addresses;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::extra_ns::ExtraNs;
use ordain_domain::zone::status::Status;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::repo::zones::{self, extra_ns};
use ordain_store::repo::{pools, recordsets};
use ordain_store::{StoreError, Tx};

use crate::actors::central::api::apex::{GetZoneNs, UpdateZoneNs, ZoneNs};
use crate::actors::central::delegations;
use crate::actors::central::error::CentralError;
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::zone_access::{lock_visible, visible, writable};
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

/// The addresses of no more name servers are looked up. The masters of a secondary zone can send any number.
const MAX_GLUE_NAMES: usize = 32;

impl Handle<GetZoneNs> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetZoneNs) -> Result<ZoneNs, Fault> {
        let read = self.store.read(|tx| {
            Box::pin(async {
                let zone = zones::get_any(tx, m.zone_id).await?.ok_or_else(refusals::zone_not_found)?;
                let zone = visible(tx, cx, zone).await?;
                self.allow_zone(cx, Rule::GetZone, &zone)?;
                let may_add = zone.kind == ZoneKind::Primary
                    && self.is_allowed_zone(cx, Rule::UpdateZoneNs, &zone)?
                    && self.is_allowed_zone(cx, Rule::UseExtraNs, &zone)?;
                Ok::<_, CentralError>(describe(tx, &zone, may_add).await?)
            })
        });
        Ok(read.await?)
    }
}

impl Handle<UpdateZoneNs> for CentralService {
    async fn handle(&self, cx: &Cx, m: UpdateZoneNs) -> Result<ZoneNs, Fault> {
        let ns = self.once::<UpdateZoneNs, _, _>(cx, |tx| Box::pin(self.set_extra_ns(tx, cx, &m))).await?;
        if ns.is_pending {
            self.nudge(cx, m.zone_id).await;
        }
        Ok(ns)
    }
}

impl CentralService {
    async fn set_extra_ns(&self, tx: &mut dyn Tx, cx: &Cx, m: &UpdateZoneNs) -> Result<ZoneNs, CentralError> {
        let zone = lock_visible(tx, cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::UpdateZoneNs, &zone)?;
        writable(&zone)?;
        if zone.kind != ZoneKind::Primary {
            return Err(refusals::set_by_masters("NS recordset").into());
        }
        let old = extra_ns::get(tx, zone.id).await?;
        let may_add = self.is_allowed_zone(cx, Rule::UseExtraNs, &zone)?;
        if !may_add && m.extra.iter().any(|host| !old.hosts.contains(host)) {
            return Err(refusals::extra_ns_forbidden().into());
        }
        // Read under the zone's lock: a later change of the pool visits the zone after this transaction.
        let pool = pools::get(tx, zone.pool_id).await?.ok_or_else(refusals::pool_of_zone_deleted)?;
        old.check(&m.extra, &pool).map_err(|reason| refusals::bad_request(&reason))?;
        extra_ns::put(tx, zone.id, &ExtraNs { hosts: m.extra.clone(), ..old }).await?;
        let (mut writer, now) = (ZoneWriter::new(zone), self.clock.now());
        writer.change_by(self, cx, now).put_pool_ns(tx, &pool).await?;
        let mut zone = writer.save(tx, now).await?;
        let is_signed = delegations::is_signed(tx, &zone).await?;
        delegations::update_all(tx, &mut zone, is_signed, now).await?;
        Ok(describe(tx, &zone, may_add).await?)
    }
}

/// Removes the extra name servers of a locked zone. The caller saves the zone that is returned.
pub(crate) async fn remove_extra(tx: &mut dyn Tx, zone: Zone, now: Timestamp) -> Result<Zone, StoreError> {
    if extra_ns::get(tx, zone.id).await?.hosts.is_empty() {
        return Ok(zone);
    }
    extra_ns::put(tx, zone.id, &ExtraNs::default()).await?;
    let Some(pool) = pools::get(tx, zone.pool_id).await? else { return Ok(zone) };
    let mut writer = ZoneWriter::new(zone);
    writer.change(now).put_pool_ns(tx, &pool).await?;
    writer.save_recordsets(tx).await
}

async fn describe(tx: &mut dyn Tx, zone: &Zone, may_add: bool) -> Result<ZoneNs, StoreError> {
    let set = recordsets::by_name_type(tx, zone.id, &zone.name, RecordType::Ns).await?;
    let records = set.map(|set| set.records).unwrap_or_default();
    let hosts: Vec<Name> = records.iter().filter_map(|text| Name::parse(text).ok()).collect();
    let extra = extra_ns::get(tx, zone.id).await?.hosts;
    let missing = extra.iter().filter(|host| !hosts.contains(host));
    let mut warnings: Vec<String> = missing
        .map(|host| format!("{host} is missing from the NS recordset. Set the extra name servers again"))
        .collect();
    let pool = pools::get(tx, zone.pool_id).await?;
    let (listed, mut glue) = (pool.as_ref().map(ns_addresses::listed).unwrap_or_default(), Vec::new());
    for host in hosts.into_iter().filter(|host| host.is_within(&zone.name)).take(MAX_GLUE_NAMES) {
        let found = addresses(tx, &host, Some(zone.pool_id)).await?;
        if found.is_empty() {
            warnings.push(format!("The name server {host} is inside the zone and has no A or AAAA record"));
        }
        let served = found.iter().filter_map(|text| text.parse().ok()).collect();
        if let Some(problem) =
            listed.get(&host.key()).and_then(|listed| ns_addresses::mismatch(&served, listed))
        {
            warnings.push(format!(
                "The name server {host} {problem}. Do not give that glue to the registrar; delete its A and AAAA \
                 recordsets, and the pool's addresses take their place"
            ));
        }
        glue.push((host, found));
    }
    let pool = pool.as_ref().map(soa::ns_records).unwrap_or_default();
    let is_pending = zone.progress.status == Status::Pending;
    Ok(ZoneNs { records, pool, extra, glue, may_add, warnings, is_pending })
}

/// Pairs the pool's servers with its NS names by their addresses. A single server needs no address to match.
pub(super) async fn server_names(tx: &mut dyn Tx, pool: PoolId) -> Result<Vec<(HostPort, Name)>, StoreError> {
    let Some(pool) = pools::get(tx, pool).await? else { return Ok(Vec::new()) };
    if let ([server], [ns]) = (pool.nameservers.as_slice(), pool.ns_records.as_slice()) {
        return Ok(vec![(server.at.clone(), ns.hostname.clone())]);
    }
    let (listed, mut names) = (ns_addresses::listed(&pool), Vec::new());
    for ns in pool.ns_in_order() {
        let found = addresses(tx, &ns.hostname, None).await?;
        let mut found: Vec<IpAddr> = found.iter().filter_map(|text| text.parse().ok()).collect();
        found.extend(listed.get(&ns.hostname.key()).into_iter().flatten());
        let is_it = |at: &&HostPort| match at.host.parse::<IpAddr>() {
            Ok(address) => found.contains(&address),
            Err(_) => {
                ns.hostname.as_str().trim_end_matches('.').eq_ignore_ascii_case(at.host.trim_end_matches('.'))
            }
        };
        let servers = pool.nameservers.iter().map(|server| &server.at).filter(is_it);
        names.extend(servers.map(|at| (at.clone(), ns.hostname.clone())));
    }
    Ok(names)
}

/// The A and AAAA records of a name in the closest zones that contain it, in one pool or in all.
async fn addresses(tx: &mut dyn Tx, name: &Name, pool: Option<PoolId>) -> Result<Vec<String>, StoreError> {
    let mut around = zones::enclosing(tx, name).await?;
    around.retain(|zone| pool.is_none_or(|pool| zone.pool_id == pool));
    let closest = around.first().map(|zone| zone.name.clone());
    let mut found = Vec::new();
    for zone in around.iter().filter(|zone| Some(&zone.name) == closest.as_ref()) {
        for kind in [RecordType::A, RecordType::Aaaa] {
            let set = recordsets::by_name_type(tx, zone.id, name, kind).await?;
            found.extend(set.into_iter().flat_map(|set| set.records));
        }
    }
    Ok(found)
}
