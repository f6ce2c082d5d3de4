//! `ordain db recover`, and `ordain db restore` on PostgreSQL: where a person decides about a recovery.

use futures::future::LocalBoxFuture;
use ordain_config::{DatabaseUrl, PostgresUrl, Settings};
use ordain_domain::dns::name::Name;
use ordain_domain::suggestion::{printable, suggest};
use ordain_domain::zone::managed::Write;
use ordain_domain::zone::recovery::Outcome;
use ordain_runtime::clock::Clock;
use ordain_store::driver::Timeline;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::{identity, recovery, zones};
use ordain_store::{Store, StoreError};

use crate::actors::central::recovery::{Recovery, differences};
use crate::deployment::backups::{BackupError, Print};
use crate::deployment::open_store;
use crate::deployment::served_database::{self, ServedDatabase};

/// What `ordain db recover` is asked to do.
#[derive(Debug, Clone)]
pub enum Request {
    List,
    /// Print what applying a zone's saved version would change.
    Show(Name),
    Apply(Name),
    /// Without a zone, saved versions stay.
    Dismiss(Option<Name>),
    AcceptFormerPrimary,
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
        store.expect_schema().await?;
        match &request {
            Request::List => Ok(list(store, print).await?),
            Request::Show(name) => show(store, name, print).await,
            Request::Apply(name) => apply(store, name, print).await,
            Request::Dismiss(name) => {
                let count = store.transact(|tx| Box::pin(recovery::dismiss(tx, name.as_ref()))).await?;
                print(&format!("entries dismissed: {count}"));
                Ok(list(store, print).await?)
            }
            Request::AcceptFormerPrimary => accept_former_primary(settings, store, print).await,
        }
    })
}

async fn list(store: &Store, print: Print<'_>) -> Result<(), StoreError> {
    let mut is_empty = true;
    for outcome in [Outcome::Applied, Outcome::Returned, Outcome::Saved] {
        for zone in store.read(|tx| Box::pin(recovery::open(tx, outcome, u32::MAX))).await? {
            is_empty = false;
            let (name, host) = (&zone.name, printable(&zone.host));
            print(&match outcome {
                Outcome::Returned => format!("{name} was deleted after the backup, and is served again"),
                Outcome::Saved => format!(
                    "{name} has a saved version from {host}, because {}; see `{}`",
                    printable(zone.reason.as_deref().unwrap_or_default()),
                    suggest("ordain db recover {}", &[name])
                ),
                _ => format!("{name} was recovered from {host}, in edit {}", zone.edit),
            });
        }
    }
    if is_empty {
        print("nothing is left to decide");
    }
    Ok(())
}

fn not_saved(name: &Name) -> BackupError {
    BackupError::Refused(format!("no version of {name} is saved; `ordain db recover` lists those that are"))
}

async fn show(store: &Store, name: &Name, print: Print<'_>) -> Result<(), BackupError> {
    let saved = store.read(|tx| Box::pin(recovery::saved(tx, name))).await?;
    let (_, host, served) = saved.ok_or_else(|| not_saved(name))?;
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
    if store.read(|tx| Box::pin(zones::get_any(tx, served.id))).await?.is_none() {
        served.sets.iter().for_each(|set| line('+', &set.name, set.kind, set.ttl, &set.records));
    }
    for Write { before, after } in
        store.read(|tx| Box::pin(differences(tx, &served, Clock::system().now()))).await?
    {
        for (sign, set) in [('-', before), ('+', after)] {
            set.inspect(|set| line(sign, &set.name, set.kind, set.ttl, &set.records));
        }
    }
    print("add --apply or --dismiss to decide");
    Ok(())
}

async fn apply(store: &Store, name: &Name, print: Print<'_>) -> Result<(), BackupError> {
    let saved = store.read(|tx| Box::pin(recovery::saved(tx, name))).await?;
    let (gap, host, served) = saved.ok_or_else(|| not_saved(name))?;
    let recovery = Recovery { store, clock: Clock::system(), gap, host: &host };
    let applied = recovery.apply(&served).await;
    applied
        .map_err(|failure| BackupError::Refused(format!("cannot apply the version of {name}: {failure}")))?;
    recovery.publish().await?;
    store.transact(|tx| Box::pin(recovery::dismiss(tx, Some(name)))).await?;
    print(&format!("applied the version of {name}; `ordain zone undo` reverses that"));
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
    store.transact(|tx| Box::pin(recovery::accept_former_primary(tx, Clock::system().now()))).await?;
    print(
        "accepted; the hosts now recover what it lacks. Keep the promoted server off until it is a standby of this one",
    );
    Ok(())
}

/// Marks the PostgreSQL database at `url` as one to which the deployment goes back on purpose.
///
/// # Errors
/// If either database fails, or `url` is no backup of the configured database.
#[inline(never)]
pub fn go_back<'a>(
    settings: &'a Settings,
    url: &'a str,
    is_dry_run: bool,
    print: Print<'a>,
) -> LocalBoxFuture<'a, Result<(), BackupError>> {
    Box::pin(async move {
        let refused = |reason: &str| Err(BackupError::Refused(format!("{reason}; nothing was changed")));
        if let Some(problem) = Store::url_problem(url) {
            return refused(&format!("invalid URL: {problem}"));
        }
        let present = open_store(settings).await?;
        let mut settings = settings.clone();
        settings.database.url = DatabaseUrl::Postgres(PostgresUrl::new(url.to_owned()));
        let backup = open_store(&settings).await?;
        let id = served_database::read(&backup).await?.deployment;
        if id.is_none() || id != present.read(|tx| Box::pin(deployment::contents(tx))).await?.deployment {
            return refused("that database is no whole backup of the configured one");
        }
        let actual = async |store: &Store| {
            store.read(|tx| Box::pin(identity::get(tx))).await.map(|found| found.actual)
        };
        backup.expect_schema().await.map_err(crate::deployment::backups::schema_error)?;
        if actual(&backup).await? == actual(&present).await? {
            return refused("the backup is the database itself");
        }
        if is_dry_run {
            print("the backup can be restored; nothing was changed");
            return Ok(());
        }
        backup.transact(|tx| Box::pin(recovery::go_back(tx))).await?;
        print(
            "the zones will go back to that backup once it replaces the database; access and keys will not",
        );
        Ok(())
    })
}
