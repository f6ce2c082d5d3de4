//! Writes a host's version into its zone.

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::soa;
use ordain_domain::dnssec::newer_copy::breaks_validation;
use ordain_domain::pool::Pool;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::history::Author;
use ordain_domain::zone::managed::Write;
use ordain_domain::zone::recovery::{Outcome, Plan, Served};
use ordain_domain::zone::serial_check::Cause;
use ordain_domain::zone::{SoaTimers, Zone};
use ordain_store::repo::next_versions::write_version;
use ordain_store::repo::recovered_zones::USER;
use ordain_store::repo::recovery::Gap;
use ordain_store::repo::refreshes::Refresh;
use ordain_store::repo::{dnssec, key_holds, pools, recordsets, refreshes, serial_checks, versions, zones};
use ordain_store::{StoreError, Tx};

use super::{Failure, place};
use crate::actors::central::repair::differences::plan;
use crate::actors::central::repair::serials;
use crate::actors::central::writer::ZoneWriter;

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
    if served.is_signed && loses_keys(tx, served).await? {
        return Err(Failure::Refused(
            "the version is signed with keys that the database lacks; correct the parent's DS records, and add \
             --key-loss",
        ));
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
    let has_same_soa = old.is_some_and(|old| served.has_soa_of(&old));
    Ok(if has_same_soa && !has_new_records { Outcome::Renewed } else { Outcome::Applied })
}

/// True if publishing the zone would break its validation. A zone with a hold for lost keys waits for its owner's word.
async fn loses_keys(tx: &mut dyn Tx, served: &Served) -> Result<bool, StoreError> {
    let state = dnssec::get(tx, served.id).await?;
    let lacks = state.is_none_or(|state| breaks_validation(&served.dnskeys(), &state.lifecycle.dnskeys()));
    Ok(lacks && key_holds::get(tx, served.id).await?.is_none())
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
