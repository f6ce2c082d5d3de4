//! `ordain db recover`: where a person decides about a recovery.

use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::service::guards::identity::{foreign_finding, replaced_finding};
use ordain_domain::service::problems::finding::Finding;
use ordain_domain::suggestion::{printable, suggest};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::managed::Write;
use ordain_domain::zone::recovery::Outcome;
use ordain_runtime::clock::Clock;
use ordain_store::driver::Timeline;
use ordain_store::repo::recovered_zones::{self, Dismissed, Saved};
use ordain_store::repo::{identity, known_copy, recovery, zones};
use ordain_store::{Store, StoreError};

pub use super::saved::Choice;
use super::saved::{self, Counts};
use crate::actors::central::repair::differences::{differences, with_later_changes};
use crate::actors::central::repair::restore;
use crate::deployment::backups::{BackupError, Print, print_credentials, revoke_all};
use crate::deployment::comparison::own_user;
use crate::deployment::served_database::{self, ServedDatabase};
use crate::deployment::{Dependencies, deposit, open_store, original};

const ANY_TIME: Timestamp = Timestamp::from_micros(i64::MIN);

/// What `ordain db recover` is asked to do.
#[derive(Debug, Clone)]
pub enum Request {
    List,
    /// Print what applying a zone's saved version would change.
    Show(Name),
    Apply(Choice),
    /// Without a zone, saved versions stay.
    Dismiss(Option<Name>),
    DismissAll,
    RevokeCredentials,
    AcceptFormerPrimary,
    AcceptOtherDatabase,
    ReplaceOriginal,
}

/// Runs `ordain db recover`.
///
/// # Errors
/// If the database fails, no version of the zone is saved, or the version cannot be applied.
#[inline(never)]
pub fn recover<'a>(
    settings: &'a Settings,
    request: Request,
    print: Print<'a>,
) -> LocalBoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move {
        let store = &open_store(settings).await?;
        if store.schema_version().await?.is_none() {
            return Err(BackupError::Refused(String::from(
                "the database is empty; restore a backup first, or without one run `ordain db accept-empty`",
            )));
        }
        store.expect_schema().await?;
        match &request {
            Request::List => match foreign(settings, store).await? {
                Some(finding) => Err(BackupError::Refused(finding.to_string())),
                None => Ok(list(store, print).await?),
            },
            Request::Show(name) => show(store, name, print).await,
            Request::Apply(choice) => apply(store, choice, print).await,
            Request::Dismiss(name) => {
                Ok(dismiss(store, name.as_ref().map_or(Dismissed::Reports, Dismissed::Named), print).await?)
            }
            Request::RevokeCredentials => {
                revoke_all(store, print).await?;
                store.transact(|tx| Box::pin(recovery::set_lacks_ledger(tx, false))).await?;
                print("make a new admin token with `ordain token create NAME --project admin --roles admin`");
                Ok(())
            }
            Request::AcceptOtherDatabase => accept_other_database(settings, store, print).await,
            Request::ReplaceOriginal => replace_original(settings, store, print).await,
            Request::DismissAll => Ok(dismiss(store, Dismissed::All, print).await?),
            Request::AcceptFormerPrimary if !store.is_remote() => {
                accept_replaced(settings, store, print).await
            }
            Request::AcceptFormerPrimary => accept_former_primary(settings, store, print).await,
        }
    })
}

async fn dismiss(store: &Store, which: Dismissed<'_>, print: Print<'_>) -> Result<(), StoreError> {
    let count = store.transact(|tx| Box::pin(recovered_zones::dismiss(tx, which))).await?;
    if matches!(which, Dismissed::Reports | Dismissed::All) {
        store.transact(|tx| Box::pin(recovery::set_lacks_ledger(tx, false))).await?;
    }
    print(&format!("entries dismissed: {count}"));
    list(store, print).await
}

async fn list(store: &Store, print: Print<'_>) -> Result<(), StoreError> {
    let mut is_empty = !store.read(|tx| Box::pin(recovery::lacks_ledger(tx))).await?;
    if !is_empty {
        print_credentials(store, print).await?;
    }
    if store.read(|tx| Box::pin(recovery::successor(tx, Clock::system().now()))).await?.is_some() {
        is_empty = false;
        print(&replaced_finding().to_string());
    }
    let mut has_versions = false;
    for outcome in Outcome::ALL.into_iter().filter(|outcome| *outcome != Outcome::Renewed) {
        for zone in store.read(|tx| Box::pin(recovered_zones::open(tx, outcome, u32::MAX))).await? {
            is_empty = false;
            has_versions |= outcome.has_version();
            let name = &zone.name;
            let host = printable(&zone.host);
            let reason = printable(zone.reason.as_deref().unwrap_or_default());
            let command = suggest("ordain db recover {}", &[name]);
            print(&match outcome {
                Outcome::Returned => format!("{name} was deleted after the backup, and is served again"),
                Outcome::Saved => {
                    format!("{name} has a saved version from {host}, because {reason}; see `{command}`")
                }
                Outcome::Failed => format!(
                    "{name} has a saved version from {host}, and takes no changes, because {reason}; see `{command}`"
                ),
                Outcome::Unsaved => format!(
                    "{name} has a newer version on {host}, and takes no changes, because {reason}; remove that \
                     cause, or give the version up with `{command} --dismiss`"
                ),
                Outcome::Applied | Outcome::Renewed => {
                    format!("{name} was recovered from {host}, in edit {}", zone.edit)
                }
            });
        }
    }
    if is_empty {
        print("nothing is left to decide");
    } else if has_versions {
        print(
            "`ordain db recover --all --apply` applies all saved versions, and keeps what was written since",
        );
    }
    Ok(())
}

fn not_saved(name: &Name) -> BackupError {
    BackupError::Refused(format!("no version of {name} is saved; `ordain db recover` lists those that are"))
}

async fn show(store: &Store, name: &Name, print: Print<'_>) -> Result<(), BackupError> {
    let saved = store.read(|tx| Box::pin(recovered_zones::saved(tx, name, ANY_TIME))).await?;
    let Saved { gap, host, served, .. } = saved.into_iter().next().ok_or_else(|| not_saved(name))?;
    let served = store.read(|tx| Box::pin(with_later_changes(tx, &gap, &served))).await?;
    print(&format!("{name} had the serial {} on {}; applying it changes:", served.serial, printable(&host)));
    let line = |sign: char, name: &Name, kind, ttl: Option<_>, records: &[String]| {
        for record in records {
            print(&format!(
                "{sign} {name} {} {kind} {}",
                ttl.unwrap_or(served.default_ttl),
                printable(record)
            ));
        }
    };
    let writes = store.read(|tx| Box::pin(differences(tx, &served, Clock::system().now()))).await?;
    let zone = store.read(|tx| Box::pin(zones::get_any(tx, served.id))).await?;
    if zone.is_some_and(|zone| !served.has_soa_of(&zone)) {
        print(&format!("the zone's TTL becomes {}, and its SOA record this:", served.default_ttl));
        line('+', name, RecordType::Soa, None, served.at_apex(RecordType::Soa));
    }
    if writes.is_none() {
        served.sets.iter().for_each(|set| line('+', &set.name, set.kind, set.ttl, &set.records));
    }
    for Write { before, after } in writes.unwrap_or_default() {
        for (sign, set) in [('-', before), ('+', after)] {
            set.inspect(|set| line(sign, &set.name, set.kind, set.ttl, &set.records));
        }
    }
    print("add --apply or --dismiss to decide");
    Ok(())
}

async fn apply(store: &Store, choice: &Choice, print: Print<'_>) -> Result<(), BackupError> {
    match (saved::apply(store, choice, ANY_TIME, print).await?, &choice.zone) {
        (Counts { applied: 0, refused: 0 }, Some(name)) => Err(not_saved(name)),
        (Counts { refused: 0, .. }, _) => Ok(list(store, print).await?),
        (Counts { refused, .. }, _) => {
            Err(BackupError::Refused(format!("versions that were not applied: {refused}")))
        }
    }
}

/// The finding of a host that has served another deployment's zones than those of this database.
async fn foreign(settings: &Settings, store: &Store) -> Result<Option<Finding>, StoreError> {
    let served = ServedDatabase::load(settings).id;
    let is_foreign = served.is_some() && served != served_database::read(store).await?.deployment;
    Ok((is_foreign && store.is_remote()).then(|| foreign_finding(&own_user(settings).location)))
}

async fn accept_other_database(
    settings: &Settings,
    store: &Store,
    print: Print<'_>,
) -> Result<(), BackupError> {
    if foreign(settings, store).await?.is_none() {
        return Err(BackupError::Refused(String::from(
            "this host has served no other deployment's zones, so nothing was changed; run this on a host that \
             reports another database, as root or as the service's user",
        )));
    }
    if store.read(|tx| Box::pin(identity::get(tx))).await?.is_restored() {
        restore::notice(store, Clock::system().now()).await?;
        store.transact(|tx| Box::pin(recovery::set_lacks_ledger(tx, true))).await?;
    }
    let mark = ServedDatabase::load(settings).remembered.mark;
    let at = Clock::system().now().max(Timestamp::from_micros(mark.saturating_add(1)));
    store.transact(|tx| Box::pin(recovery::accept(tx, at))).await?;
    print("accepted; the hosts now serve its zones, and keep their old local copies as zones.db.former");
    Ok(())
}

async fn replace_original(settings: &Settings, store: &Store, print: Print<'_>) -> Result<(), BackupError> {
    if !store.read(|tx| Box::pin(known_copy::is_recorded(tx))).await? {
        return Err(BackupError::Refused(String::from(
            "no process has recorded that this database is a copy, so nothing was changed; if one waits, restart it",
        )));
    }
    let real = Dependencies::real();
    if let Some((at, _)) =
        original::find(store, &real, settings.heartbeat_interval, original::Search::OF_COMMAND).await?
    {
        return Err(BackupError::Refused(format!(
            "the original still answers at {at}, so nothing was changed; stop and disable it first"
        )));
    }
    store.transact(|tx| Box::pin(known_copy::forget(tx))).await?;
    print("accepted; the waiting processes start by themselves");
    Ok(())
}

/// Accepts a first server whose second server has followed another.
async fn accept_replaced(settings: &Settings, store: &Store, print: Print<'_>) -> Result<(), BackupError> {
    let clock = Clock::system();
    let (deposit, failures) = deposit::newest(store, clock, &deposit::PendingFiles::new()).await?;
    failures.iter().for_each(|failure| print(&format!("warning: {}", printable(failure))));
    let is_known = store.read(|tx| Box::pin(recovery::successor(tx, clock.now()))).await?.is_some();
    let own = store.read(|tx| Box::pin(recovery::incarnation(tx, clock.now()))).await?;
    if !is_known && own >= deposit.head.incarnation {
        return Err(BackupError::Refused(String::from(
            "no second server that answers has followed another first server, so nothing was changed",
        )));
    }
    saved::take_over(settings, store, deposit, print).await?;
    print("accepted; this server resumes by itself, and the one that had replaced it would now wait");
    Ok(())
}

async fn accept_former_primary(
    settings: &Settings,
    store: &Store,
    print: Print<'_>,
) -> Result<(), BackupError> {
    let found = store.timeline().map(Timeline::latest);
    let used = ServedDatabase::load(settings).remembered.primary;
    if !found.is_some_and(|found| found.precedes(&used)) {
        return Err(BackupError::Refused(String::from(
            "this host has not used a later primary than the server that answers, so nothing was changed; run this on \
             a host that reports a former primary, as root or as the service's user",
        )));
    }
    store.transact(|tx| Box::pin(recovery::accept(tx, Clock::system().now()))).await?;
    print(
        "accepted; the hosts now recover what it lacks. Keep the promoted server off until it is a standby of this one",
    );
    Ok(())
}
