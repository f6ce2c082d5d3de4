//! Writes a host's version into its zone.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::soa;
use ordain_domain::pool::Pool;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::history::Author;
use ordain_domain::zone::managed::Write;
use ordain_domain::zone::recovery::{self, Outcome, Plan, Served};
use ordain_domain::zone::serial_check::Cause;
use ordain_domain::zone::{SoaTimers, Zone};
use ordain_store::repo::next_versions::write_version;
use ordain_store::repo::recordsets::{self, RecordsetKey};
use ordain_store::repo::recovery::Gap;
use ordain_store::repo::refreshes::Refresh;
use ordain_store::repo::{dnssec, pools, refreshes, serial_checks, versions, zones};
use ordain_store::{StoreError, Tx};

use super::{Failure, place};
use crate::actors::central::repair::serials;
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::writer::children::needs_delegations;

/// The user that the history shows.
const USER: &str = "recovery";
const PAGE_SIZE: u32 = 5000;

/// The caller holds the lock of the zone's name.
pub(super) async fn apply(
    tx: &mut dyn Tx,
    gap: &Gap,
    served: &Served,
    now: Timestamp,
) -> Result<Outcome, Failure> {
    let soa = served.soa().ok_or(Failure::Refused("the version has no SOA record"))?;
    let timers =
        SoaTimers { refresh: soa.refresh, retry: soa.retry, expire: soa.expire, minimum: soa.minimum };
    let pool =
        pools::get(tx, served.pool_id).await?.ok_or(Failure::Refused("the database lacks its pool"))?;
    let old = zones::lock(tx, served.id).await?;
    let mut zone = place::zone_for(tx, served, timers, now).await?;
    if served.is_signed && dnssec::get(tx, zone.id).await?.is_none() {
        return Err(Failure::Refused("the version is signed, and the database has no keys for it"));
    }

    (zone.ttl, zone.email, zone.timers) = (served.default_ttl, soa::email_of(&soa), timers);
    zone.progress.generation = zone.progress.generation.max(served.generation);
    zone.progress = zone.progress.changed();
    zones::update(tx, &mut zone, now).await?;
    if served.is_secondary {
        write_transferred(tx, zone, served, now).await?;
        return Ok(if old.is_some() { Outcome::Renewed } else { Outcome::Applied });
    }
    put_extra_ns(tx, served, &pool).await?;
    let has_new_records = write_records(tx, gap, zone.clone(), served, &pool, now).await?;
    if let Some((mut zone, check)) = serial_checks::lock(tx, served.id).await? {
        serials::apply(tx, &mut zone, check, Cause::LostCopy(served.serial), now).await?;
    }
    let has_same_soa =
        old.is_some_and(|old| (old.ttl, &old.email, old.timers) == (zone.ttl, &zone.email, timers));
    Ok(if has_same_soa && !has_new_records { Outcome::Renewed } else { Outcome::Applied })
}

pub(super) async fn plan(
    tx: &mut dyn Tx,
    zone: &Zone,
    served: &Served,
    now: Timestamp,
) -> Result<Plan, StoreError> {
    let delegates = needs_delegations(tx, zone).await?;
    let mut stored = Vec::new();
    let mut after = None;
    loop {
        let page = recordsets::page_after(tx, zone, after.as_ref(), PAGE_SIZE).await?;
        after = page.last().map(|last| RecordsetKey::of(&last.name, last.kind));
        let is_last = page.len() < PAGE_SIZE as usize;
        stored.extend(page);
        if is_last {
            return Ok(recovery::plan(
                &Zone { ttl: served.default_ttl, ..zone.clone() },
                stored,
                served,
                delegates,
                now,
            ));
        }
    }
}

/// Returns true if a recordset other than the addresses of an alias has changed.
async fn write_records(
    tx: &mut dyn Tx,
    gap: &Gap,
    zone: Zone,
    served: &Served,
    pool: &Pool,
    now: Timestamp,
) -> Result<bool, StoreError> {
    // The pool's recordsets come first. Otherwise the addresses of its name servers would become the owner's.
    let mut writer = ZoneWriter::new(zone);
    writer.change(now).put_pool_ns(tx, pool).await?;
    let zone = writer.save(tx, now).await?;

    let Plan { writes, addresses } = plan(tx, &zone, served, now).await?;
    let has_writes = !writes.is_empty();
    let author =
        Author { request: Some(gap.edit.new_request().to_string()), user: Some(USER.into()), project: None };
    let mut writer = ZoneWriter::new(zone);
    // An undo refuses a change that has only managed recordsets, so those are no part of the edit.
    let is_managed = |write: &Write| write.before.iter().chain(&write.after).any(|set| set.managed);
    let (managed, own) = writes.into_iter().partition(is_managed);
    writer.change(now).write_all(tx, managed).await?;
    writer.change_as(author, now).write_all(tx, own).await?;
    writer.flush(tx).await?;
    let mut change = writer.change(now);
    for (name, addresses) in addresses {
        if let Some(alias) = recordsets::by_name_type(tx, served.id, &name, RecordType::ALIAS).await? {
            change.put_addresses(tx, &alias, Some(&addresses)).await?;
        }
    }
    writer.save(tx, now).await?;
    Ok(has_writes)
}

/// Makes those of the version's name servers the zone's own that the pool lacks.
async fn put_extra_ns(tx: &mut dyn Tx, served: &Served, pool: &Pool) -> Result<(), StoreError> {
    let mut hosts = served.name_servers();
    hosts.retain(|host| pool.ns_records.iter().all(|ns| ns.hostname != *host));
    let mut extra = zones::extra_ns::get(tx, served.id).await?;
    if extra.hosts.len() == hosts.len() && hosts.iter().all(|host| extra.hosts.contains(host)) {
        return Ok(());
    }
    extra.hosts = hosts;
    zones::extra_ns::put(tx, served.id, &extra).await
}

/// Stores and publishes the version of a secondary zone, under its master's serial, and has the masters asked.
async fn write_transferred(
    tx: &mut dyn Tx,
    zone: Zone,
    served: &Served,
    now: Timestamp,
) -> Result<(), StoreError> {
    let writes = plan(tx, &zone, served, now).await?.writes;
    let mut writer = ZoneWriter::new(zone);
    writer.change(now).write_all(tx, writes).await?;
    let mut zone =
        Zone { serial: served.serial, transferred_at: Some(now), ..writer.save_recordsets(tx).await? };
    zones::update(tx, &mut zone, now).await?;
    versions::end_ixfr_before(tx, zone.id, zone.progress.generation).await?;
    let soa = recordsets::by_name_type(tx, zone.id, &zone.name, RecordType::Soa).await?;
    write_version(tx, &mut zone, soa, served.at_apex(RecordType::Soa).first().cloned(), now).await?;
    // The host has served it until now, so it has not expired.
    let refresh = Refresh { due_at: now, forced: false, attempts: 0, checked_at: Some(now), expired: false };
    refreshes::put(tx, zone.id, &refresh).await
}
