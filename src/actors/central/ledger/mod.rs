//! Puts the pending facts of the ledger into force, in a database that has gone back.
//!
//! Invariants:
//! - A fact is enforced and settled in one transaction, so several hosts can do this at once, and repeat it.
//! - A fact that cannot be enforced stays pending, and stops no other. So does one about a zone that is missing.
//! - No quota or policy applies, and no notification is sent: each change was allowed and announced when it was made.

mod pools;

use ordain_domain::ids::{ProjectId, ZoneId};
use ordain_domain::service::ledger::{Kind, Subject};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::ZoneKind;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::tsig_keys;
use ordain_store::repo::ledger::states::{self, Signing, StoredKey};
use ordain_store::repo::ledger::{self, Fact, credentials};
use ordain_store::repo::ownership::shares;
use ordain_store::repo::{recordsets, zones};
use ordain_store::{Store, StoreError, Tx};

use crate::actors::central::delegations;
use crate::actors::central::dnssec::restored_keys;
use crate::actors::central::repair::restore;
use crate::actors::central::zones::apex_ns;

/// What enforcing the ledger has done, in lines for a person.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Applied {
    pub(crate) changes: Vec<String>,
    /// What is not in force, or needs a correction.
    pub(crate) failures: Vec<String>,
}

#[derive(Debug)]
enum Failure {
    /// A later attempt may succeed.
    Database(StoreError),
    Refused(String),
}

impl From<StoreError> for Failure {
    fn from(error: StoreError) -> Self {
        if error.may_pass() { Self::Database(error) } else { Self::Refused(error.to_string()) }
    }
}

/// Enforces every pending fact whose subject allows it, and signs the zones whose keys have changed.
pub(crate) async fn enforce(store: &Store, clock: Clock) -> Result<Applied, StoreError> {
    let mut applied = Applied::default();
    for ended in store.transact(|tx| Box::pin(credentials::end_pending(tx))).await? {
        applied.changes.push(format!("the {ended} stays revoked"));
    }
    let mut pending = store.read(|tx| Box::pin(ledger::pending(tx))).await?;
    if pending.iter().any(|subject| subject.kind == Kind::Signing) {
        // The round of checks says how far the serials of the newly signed versions must skip.
        restore::notice(store, clock.now()).await?;
    }
    // A fact can free the name that an earlier one needs.
    while !pending.is_empty() {
        applied.failures.clear();
        let count = pending.len();
        pending = enforce_each(store, clock, pending, &mut applied).await?;
        if pending.len() == count {
            break;
        }
    }
    applied.failures.extend(restored_keys::sign_all(store, clock).await?);
    Ok(applied)
}

/// Returns the subjects whose facts were refused.
async fn enforce_each(
    store: &Store,
    clock: Clock,
    subjects: Vec<Subject>,
    applied: &mut Applied,
) -> Result<Vec<Subject>, StoreError> {
    let mut refused = Vec::new();
    for subject in subjects {
        let now = clock.now();
        match store.transact(|tx| Box::pin(enforce_one(tx, subject, now))).await {
            Ok(change) => applied.changes.extend(change),
            Err(Failure::Database(error)) => return Err(error),
            Err(Failure::Refused(reason)) => {
                let what = match subject.kind {
                    Kind::Pool => "pool",
                    Kind::Owner => "owner of the zone",
                    Kind::Signing => "DNSSEC keys of the zone",
                    _ => "TSIG key",
                };
                applied.failures.push(format!("cannot bring the {what} {} up to date: {reason}", subject.id));
                refused.push(subject);
            }
        }
    }
    Ok(refused)
}

/// Gives a zone that was created again under its old id the owner and the DNSSEC keys that the ledger has. The zone's
/// row can change, so the caller must read it again, and then have the zone signed.
pub(crate) async fn enforce_for_zone(
    tx: &mut dyn Tx,
    zone: ZoneId,
    now: Timestamp,
) -> Result<(), StoreError> {
    for kind in [Kind::Owner, Kind::Signing] {
        match enforce_one(tx, Subject { kind, id: zone.uuid() }, now).await {
            Ok(_) => {}
            Err(Failure::Database(error)) => return Err(error),
            Err(Failure::Refused(reason)) => return Err(StoreError::Argument { reason }),
        }
    }
    Ok(())
}

/// Describes the change, if there was one to make.
async fn enforce_one(tx: &mut dyn Tx, subject: Subject, now: Timestamp) -> Result<Option<String>, Failure> {
    let Some(fact) = ledger::claim(tx, subject).await? else { return Ok(None) };
    let outcome = match subject.kind {
        Kind::TsigKey => put_tsig_key(tx, &fact).await,
        Kind::Pool => pools::put(tx, &fact, now).await,
        Kind::Owner => put_owner(tx, &fact, now).await,
        Kind::Signing => put_signing(tx, &fact, now).await,
        _ => return Ok(None),
    };
    match outcome {
        Ok(change) => {
            ledger::settle(tx, &fact).await?;
            Ok(change)
        }
        // No statement has failed, so waiting would not help. This process may lack a secrets key.
        Err(Failure::Database(error)) if tx.doomed().is_none() => Err(Failure::Refused(error.to_string())),
        Err(failure) => Err(failure),
    }
}

async fn put_tsig_key(tx: &mut dyn Tx, fact: &Fact) -> Result<Option<String>, Failure> {
    let old = states::tsig_key(tx, fact.subject.id).await?;
    let wanted: Option<StoredKey> = fact.state()?;
    match (wanted, old) {
        (Some(wanted), old) if old.as_ref() != Some(&wanted) => {
            states::put_tsig_key(tx, &wanted).await?;
            Ok(Some(format!("the TSIG key {} keeps its newest secret and scope", wanted.key.name)))
        }
        (None, Some(old)) => {
            tsig_keys::delete(tx, old.key.id).await?;
            Ok(Some(format!("the TSIG key {} stays revoked", old.key.name)))
        }
        _ => Ok(None),
    }
}

/// Repeats what accepting the transfer did.
async fn put_owner(tx: &mut dyn Tx, fact: &Fact, now: Timestamp) -> Result<Option<String>, Failure> {
    let id = ZoneId::from(fact.subject.id);
    let zone = zones::deleted::lock(tx, id).await?;
    let (Some(zone), Some(owner)) = (zone, fact.body.clone().map(ProjectId::new)) else { return Ok(None) };
    if zone.project_id.as_ref() == Some(&owner) {
        return Ok(None);
    }
    let change = format!("{} stays with its new owner {}", zone.name, owner.as_str());
    zones::update_keys::delete_all(tx, id).await?;
    if zones::get_any(tx, id).await?.is_none() {
        states::put_owner_of_deleted(tx, id, &owner).await?;
        return Ok(Some(change));
    }
    let mut zone =
        if zone.progress.is_deleting() { zone } else { apex_ns::remove_extra(tx, zone, now).await? };
    zone.project_id = Some(owner.clone());
    zones::update(tx, &mut zone, now).await?;
    recordsets::reassign_except_guests(tx, id, &owner).await?;
    delegations::update_around(tx, &zone, Vec::new(), now).await?;
    shares::delete_with(tx, id, &owner).await?;
    Ok(Some(change))
}

async fn put_signing(tx: &mut dyn Tx, fact: &Fact, now: Timestamp) -> Result<Option<String>, Failure> {
    let zone = zones::deleted::lock(tx, fact.subject.id.into()).await?;
    // The keys of a purged zone are gone, so it keeps those of the backup.
    let (Some(zone), Some(signing)) = (zone, fact.state::<Signing>()?) else { return Ok(None) };
    if zone.kind != ZoneKind::Primary && signing.state.is_some() {
        return Err(Failure::Refused(format!("{} is a secondary zone in this database", zone.name)));
    }
    let is_changed = restored_keys::put_keys(tx, zone.id, &signing, now).await?;
    let what = if signing.state.is_some() { "keeps its newest DNSSEC keys" } else { "stays unsigned" };
    Ok(is_changed.then(|| format!("{} {what}", zone.name)))
}
