//! Applies the ledger to the private copy of a backup, from the database that is replaced, the state folder and the
//! second server.
//!
//! Invariant: all sources are only read, and count only if they are of the backup's deployment.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use ordain_config::Settings;
use ordain_domain::ids::ZoneId;
use ordain_domain::service::deposit::Head;
use ordain_domain::service::guards::identity::{Age, age_by_deposit};
use ordain_domain::service::ledger::{Kind, Stamp, Subject};
use ordain_runtime::clock::Clock;
use ordain_store::contents::Contents;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::ledger::states::Signing;
use ordain_store::repo::ledger::{self, BATCH_SIZE, Fact};
use ordain_store::repo::{identity, recovery, zones};
use ordain_store::{Store, StoreError, Tx};

use super::{BackupError, KeyChoice, Print};
use crate::actors::central::ledger::{Applied, enforce};
use crate::deployment::deposit::Deposit;
use crate::deployment::ledger::{LedgerError, LedgerFile};
use crate::deployment::served_database::{self, ServedDatabase};

/// The newest fact about each subject.
pub(super) type Facts = BTreeMap<Subject, Fact>;

pub(super) struct Survivors {
    /// Empty if no ledger has survived, because each has a fact about a pool.
    pub(super) facts: Facts,
    /// The database that is replaced has all that the name servers have, so the restore is on purpose.
    pub(super) is_whole: bool,
}

pub(super) async fn read(
    config: &Settings,
    replaced: Option<&Store>,
    backup: &Store,
    deposit: &Deposit,
    print: Print<'_>,
) -> Result<Survivors, BackupError> {
    let (_, mut deployment) = backup.read(|tx| Box::pin(ledger::newest(tx))).await?;
    let mut found = Vec::new();
    let mut is_whole = false;
    if let Some(replaced) = replaced {
        let (_, id) = replaced.read(|tx| Box::pin(ledger::newest(tx))).await?;
        // The backup of an early release has no id.
        deployment = deployment.or_else(|| id.clone());
        if id == deployment {
            found = replaced.read(|tx| Box::pin(load_all(tx))).await?;
            let remembered = ServedDatabase::load(config).remembered;
            let own_mark = if id == Some(remembered.deployment) { remembered.mark } else { 0 };
            let head = Head { mark: deposit.head.mark.max(own_mark), ..deposit.head };
            is_whole = replaced.read(|tx| Box::pin(has_all(tx, head))).await?;
        }
    }
    if let (Some(folder), Some(deployment)) = (served_database::state_folder(config), deployment) {
        match LedgerFile::new(folder).facts(&deployment).await {
            Ok(facts) => found.extend(facts),
            Err(error @ LedgerError::File { is_damaged: true, .. }) => print(&format!("warning: {error}")),
            Err(error) => return Err(BackupError::Refused(format!("{error}; nothing was changed"))),
        }
    }
    let mut facts = Facts::new();
    for fact in found.into_iter().chain(deposit.facts.iter().cloned()) {
        if fact.stamp.enters_database(facts.get(&fact.subject).map(|known| known.stamp)) {
            facts.insert(fact.subject, fact);
        }
    }
    Ok(Survivors { facts, is_whole })
}

/// True unless the database has no zones, or has lost by accident what a host has seen up to this head.
async fn has_all(tx: &mut dyn Tx, head: Head) -> Result<bool, StoreError> {
    let has_mark = if identity::get(tx).await?.is_restored() {
        recovery::is_going_back(tx).await?
    } else {
        recovery::compare(tx, head.mark).await?.is_none_or(|(_, has_mark)| has_mark)
            || recovery::gap_of(tx, head.mark).await?.is_some_and(|gap| gap.is_deliberate)
    };
    let incarnation = recovery::incarnation(tx, Clock::system().now()).await?;
    let has_zones = deployment::contents(tx).await?.has_zones == Some(true);
    Ok(has_zones && age_by_deposit(incarnation, head, has_mark) == Age::Current)
}

async fn load_all(tx: &mut dyn Tx) -> Result<Vec<Fact>, StoreError> {
    let subjects: Vec<Subject> =
        ledger::stamps_after(tx, i64::MIN).await?.into_iter().map(|row| row.0).collect();
    let mut facts = Vec::new();
    for batch in subjects.chunks(BATCH_SIZE) {
        facts.extend(ledger::load(tx, batch).await?);
    }
    Ok(facts)
}

/// Merges the facts into the private copy `store`, and enforces them. `current` is the database that is replaced.
pub(super) async fn apply(
    store: &Store,
    mut facts: Facts,
    keys: KeyChoice,
    current: Option<&Contents>,
) -> Result<Applied, StoreError> {
    if keys == KeyChoice::Current {
        pass_keys_to_earlier_zones(store, &mut facts).await?;
    }
    let facts = Vec::from_iter(facts.into_values());
    for batch in facts.chunks(BATCH_SIZE) {
        store.transact(|tx| Box::pin(ledger::merge(tx, batch))).await?;
    }
    // The keys of a held zone are not in use: its name servers have others, which the backup may have too.
    let is_held =
        |id: ZoneId| current.and_then(|current| current.zones.get(&id)).is_some_and(|zone| zone.is_held);
    for subject in store.read(|tx| Box::pin(ledger::pending(tx))).await? {
        if subject.kind == Kind::Signing && (keys == KeyChoice::Backup || is_held(subject.id.into())) {
            store.transact(|tx| Box::pin(overrule(tx, subject))).await?;
        }
    }
    enforce(store, Clock::system()).await
}

/// Gives the backup's state the position of the newer fact. So no host's file can bring that fact back, and a restore
/// of the replaced database still does.
async fn overrule(tx: &mut dyn Tx, subject: Subject) -> Result<(), StoreError> {
    match ledger::claim(tx, subject).await? {
        Some(fact) => ledger::settle(tx, &fact).await,
        None => Ok(()),
    }
}

/// A zone may have been deleted and created again, with another id. The backup's zone then takes its place, and needs
/// the keys that the parent's DS records now name.
async fn pass_keys_to_earlier_zones(store: &Store, facts: &mut Facts) -> Result<(), StoreError> {
    let mut signed =
        Vec::from_iter(facts.values().filter(|fact| fact.subject.kind == Kind::Signing).cloned());
    signed.sort_by_key(|fact| Reverse(fact.stamp.position));
    let mut served = BTreeSet::new();
    for fact in signed {
        let Ok(Some(signing)) = fact.state::<Signing>() else { continue };
        let Some(zone) = store.read(|tx| Box::pin(earlier_zone(tx, &signing))).await? else { continue };
        let subject = Subject { kind: Kind::Signing, id: zone.uuid() };
        let own = facts.get(&subject);
        let has_newer =
            own.is_some_and(|own| own.body.is_some() && own.stamp.position >= fact.stamp.position);
        if served.insert(zone) && !has_newer {
            let position = fact.stamp.position.max(own.map_or(0, |own| own.stamp.position));
            facts.insert(subject, Fact { subject, stamp: Stamp { position, ..fact.stamp }, ..fact });
        }
    }
    Ok(())
}

/// The backup's zone that a signed zone has replaced, if the backup lacks that one.
async fn earlier_zone(tx: &mut dyn Tx, signing: &Signing) -> Result<Option<ZoneId>, StoreError> {
    if signing.state.is_none() || zones::deleted::get(tx, signing.zone).await?.is_some() {
        return Ok(None);
    }
    let earlier = zones::by_name(tx, &signing.name).await?.into_iter().find(|zone| {
        zone.pool_id == signing.pool
            && zone.project_id == signing.project
            && zone.created_at <= signing.created_at
    });
    Ok(earlier.map(|zone| zone.id))
}
