//! Reads a zone's newest generation from one snapshot, and signs what it changed.
//!
//! Invariants: nothing is written here, and signatures are computed on the blocking pool after the snapshot is closed.

use std::collections::BTreeMap;
use std::sync::Arc;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dnssec::canonical::{hashed_owner, position};
use ordain_domain::dnssec::key::{SigningError, SigningKey};
use ordain_domain::dnssec::owner::Owner;
use ordain_domain::dnssec::schedule::{MAX_CACHE_SECONDS, SIGNING_TIME_PRECISION, Schedule};
use ordain_domain::dnssec::signer::{Change, Draft, Parameters, Task};
use ordain_domain::dnssec::{Denial, extent};
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::Zone;
use ordain_domain::zone::publication::soa_text;
use ordain_store::repo::dnssec::sources::{self, Sources};
use ordain_store::repo::dnssec::{self, Signed, State, owners};
use ordain_store::repo::{pools, recordsets, serial_checks, zones};
use ordain_store::{StoreError, Tx};
use thiserror::Error;

/// Names renewed per version, so that a renewal travels by IXFR.
const RENEWAL_SLICE: u32 = 1000;
const MAX_KEY_TTL: u32 = 3600;
const MAX_THREADS: usize = 4;
const MIN_TASKS_PER_THREAD: usize = 256;

#[derive(Debug, Error)]
pub(super) enum Failure {
    #[error(transparent)]
    Store(#[from] StoreError),
    #[error(transparent)]
    Signing(#[from] SigningError),
}

/// A zone with an unpublished generation.
#[derive(Debug)]
pub(super) struct Snapshot {
    pub(super) zone: Zone,
    state: State,
    denial: Denial,
    basis: String,
    /// The names that [`changed_names`] returns, or `None` to sign the whole zone.
    changed: Option<Vec<Name>>,
    now: Timestamp,
}

/// A version that is ready to publish.
#[derive(Debug)]
pub(super) struct Version {
    /// The zone as it was read.
    pub(super) zone: Zone,
    pub(super) serial: Serial,
    /// The SOA record that was signed.
    pub(super) soa: Option<String>,
    pub(super) changes: Vec<Change>,
    /// `changes` replace all stored signatures.
    pub(super) is_whole: bool,
    /// The earliest expiry in `signed` is out of date.
    pub(super) renews: bool,
    /// `None` if the version is unsigned.
    pub(super) signed: Option<Signed>,
    pub(super) schedule: Schedule,
    /// The inception and expiration of the new signatures. `None` if the version is unsigned.
    pub(super) validity: Option<(Timestamp, Timestamp)>,
}

impl Snapshot {
    /// Returns `None` if the zone has nothing to sign.
    pub(super) async fn read(
        tx: &mut dyn Tx,
        id: ZoneId,
        now: Timestamp,
    ) -> Result<Option<Self>, StoreError> {
        let zone = zones::get_any(tx, id).await?;
        let zone = zone.filter(|zone| zone.progress.is_unpublished() && !zone.progress.is_deleting());
        let (Some(zone), Some(state)) = (zone, dnssec::get(tx, id).await?) else { return Ok(None) };
        let keys = state.lifecycle.signing_keys().filter(|key| key.role.signs_data());
        let keys: String = keys.map(|key| format!(" {}", key.id)).collect();
        let denial = denial_in_use(tx, &zone, state.lifecycle.options.denial).await?;
        let basis = format!("{} {} {}{keys}", denial.as_str(), zone.ttl.seconds(), zone.timers.minimum);
        let mut changed = None;
        // After the SOA expire time was raised, the signatures may be too short for the secondaries' copies.
        let is_lasting = |signed: &Signed| {
            Schedule::new(zone.timers.expire, signed.greatest_ttl).outlives_copies(signed.expires_at, now)
        };
        let can_stay =
            |signed: &Signed| signed.basis == basis && !signed.is_urgent(now) && is_lasting(signed);
        if state.signed.as_ref().is_some_and(can_stay) {
            let names = changed_names(tx, &zone).await?;
            let is_whole = extent::is_whole(&names, &zone.name, zone.recordset_count, denial);
            changed = (!is_whole).then_some(names);
        }
        Ok(Some(Self { zone, state, denial, basis, changed, now }))
    }

    pub(super) const fn is_whole(&self) -> bool {
        self.changed.is_none()
    }
}

/// The names that changed since the last version, with those below a new or removed delegation or DNAME. Stops at
/// [`extent::max_changes`].
async fn changed_names(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<Name>, StoreError> {
    let (limit, mut names) = (extent::max_changes(zone.recordset_count), Vec::new());
    for (name, is_cut) in sources::changed(tx, zone, limit).await? {
        if is_cut && (names.len() as u64) < limit {
            names.extend(owners::names_within(tx, zone.id, &position(&name, &zone.name)).await?);
        }
        names.push(name);
    }
    Ok(names)
}

/// A zone with a DNAME at its apex gets NSEC, because Knot 3.2 refuses a transfer with an NSEC3 record below that DNAME.
/// Such a zone serves one name, so NSEC reveals nothing.
async fn denial_in_use(tx: &mut dyn Tx, zone: &Zone, chosen: Denial) -> Result<Denial, StoreError> {
    if chosen == Denial::Nsec {
        return Ok(chosen);
    }
    let dname = recordsets::by_name_type(tx, zone.id, &zone.name, RecordType::DNAME).await?;
    Ok(if dname.is_some_and(|set| !set.records.is_empty()) { Denial::Nsec } else { chosen })
}

/// Signs the snapshot's zone, and ends its transaction.
pub(super) async fn sign(mut transaction: Box<dyn Tx>, snapshot: Snapshot) -> Result<Version, Failure> {
    let (Snapshot { zone, state: State { lifecycle, signed: old, .. }, denial, basis, changed, now }, tx) =
        (snapshot, &mut *transaction);
    let serial = serial_checks::of_zone(tx, &zone).await?.next_serial(zone.serial, now);
    let is_whole = changed.is_none();
    let pool = pools::get(tx, zone.pool_id).await?;
    let soa = pool.and_then(|pool| soa_text(&Zone { serial, ..zone.clone() }, &pool));
    let mut greatest_ttl = old.as_ref().map_or(0, |old| old.greatest_ttl);
    let mut schedule = Schedule::new(zone.timers.expire, greatest_ttl);
    if lifecycle.keys.is_empty() {
        transaction.rollback().await;
        return Ok(Version {
            zone,
            serial,
            soa,
            changes: Vec::new(),
            is_whole,
            renews: false,
            signed: None,
            schedule,
            validity: None,
        });
    }
    let secrets = dnssec::secrets(tx, zone.id).await?;
    let keys = lifecycle.signing_keys().map(|key| SigningKey::new(key, secrets.get(&key.id)));
    let keys = keys.collect::<Result<Vec<_>, _>>()?;

    let renews = !is_whole && old.as_ref().is_some_and(|old| old.renew_at <= now);
    let renew_before = if renews { schedule.renew_before(now) } else { now };
    let (mut names, stored) = match changed {
        Some(changed) => read_part(tx, &zone, denial, changed, renews.then_some(renew_before)).await?,
        None => (sources::all(tx, &zone).await?, BTreeMap::new()),
    };
    let apex = names.get_mut("").ok_or(SigningError::NoSoa)?;
    apex.sets.retain(|(kind, ..)| *kind != RecordType::Soa);
    apex.sets.push((RecordType::Soa, zone.ttl, vec![soa.clone().ok_or(SigningError::NoSoa)?]));

    let ttls = names.values().flat_map(|source| &source.sets).map(|(_, ttl, _)| ttl.seconds());
    greatest_ttl = ttls.fold(greatest_ttl, u32::max).min(MAX_CACHE_SECONDS);
    schedule = Schedule::new(zone.timers.expire, greatest_ttl);
    let parameters = Arc::new(Parameters {
        apex: zone.name.clone(),
        denial,
        negative_ttl: zone.ttl.seconds().min(zone.timers.minimum),
        key_ttl: zone.ttl.seconds().min(MAX_KEY_TTL),
        key_sets: lifecycle.key_sets(&zone.name),
        keys,
        validity: schedule.validity(now),
        renew_before,
    });
    let (old, expiry) = (old.filter(|_| !is_whole), parameters.validity.1);
    let expires_at = old.as_ref().map_or(expiry, |old| old.expires_at.min(expiry));
    let updated = |last: Timestamp| if now > last.plus(SIGNING_TIME_PRECISION) { now } else { last };
    let signed_at = old.map_or(Some(now), |old| old.signed_at.map(updated));

    let shared = Arc::clone(&parameters);
    let draft = blocking(move || Draft::new(&shared, names, stored)).await?;
    let relinked: Vec<String> = draft.relinked().filter(|_| !is_whole).map(str::to_owned).collect();
    let predecessors = owners::predecessors(tx, zone.id, &relinked).await?;
    transaction.rollback().await;
    let changes = blocking(move || sign_all(draft.tasks(&parameters, predecessors), &parameters)).await?;
    let renew_at = schedule.renewal(zone.id, expires_at);
    let signed = Some(Signed { basis, greatest_ttl, expires_at, renew_at, signed_at });
    let validity = Some(schedule.validity(now));
    Ok(Version { zone, serial, soa, changes, is_whole, renews, signed, schedule, validity })
}

/// Reads what [`Draft::new`] needs for the changed names, and for a slice of those that expire before `renew_before`.
async fn read_part(
    tx: &mut dyn Tx,
    zone: &Zone,
    denial: Denial,
    mut names: Vec<Name>,
    renew_before: Option<Timestamp>,
) -> Result<(Sources, BTreeMap<String, Owner>), StoreError> {
    let apex = &zone.name;
    names.push(apex.clone());
    if let Some(before) = renew_before {
        names.extend(owners::expiring(tx, zone.id, before, RENEWAL_SLICE).await?);
    }
    let names = sources::at(tx, zone, names).await?;
    let (mut places, mut witnesses) = (Vec::from_iter(names.keys().cloned()), Vec::new());
    if denial == Denial::Nsec3 {
        let hashes = names.values().filter_map(|source| hashed_owner(&source.name, apex));
        places.extend(hashes.map(|hash| position(&hash, apex)));
        // A name without recordsets exists if a name below it has some. Enough of those are read to find an unchanged one.
        for (at, _) in names.iter().filter(|(_, source)| source.sets.is_empty()) {
            let within = names.range(at.clone()..).take_while(|(other, _)| other.starts_with(at));
            witnesses.push((at.as_str(), within.count() + 1));
        }
    }
    let stored = owners::around(tx, zone.id, &places, &witnesses).await?.into_iter().collect();
    Ok((names, stored))
}

async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, SigningError> + Send + 'static,
) -> Result<T, Failure> {
    // No seed fixes the timing of another thread.
    #[cfg(feature = "testing")]
    if ordain_domain::rng::seeded::is_set() {
        return Ok(work()?);
    }
    let done = tokio::task::spawn_blocking(work).await;
    Ok(done.map_err(|error| StoreError::Unavailable { reason: error.to_string() })??)
}

fn sign_all(mut tasks: Vec<Task>, parameters: &Parameters) -> Result<Vec<Change>, SigningError> {
    let sign = |tasks: Vec<Task>| {
        tasks.into_iter().filter_map(|task| task.sign(parameters).transpose()).collect::<Result<Vec<_>, _>>()
    };
    if tasks.len() < 2 * MIN_TASKS_PER_THREAD {
        return sign(tasks);
    }
    let threads = std::thread::available_parallelism().map_or(1, usize::from).min(MAX_THREADS);
    let share = tasks.len().div_ceil(threads).max(MIN_TASKS_PER_THREAD);
    std::thread::scope(|scope| {
        let mut others = Vec::new();
        while tasks.len() > share {
            let last = tasks.split_off(tasks.len() - share);
            others.push(scope.spawn(|| sign(last)));
        }
        let mut changes = sign(tasks)?;
        for other in others.into_iter().rev() {
            changes.extend(other.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic))?);
        }
        Ok(changes)
    })
}
