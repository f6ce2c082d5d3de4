//! Replaces the SQLite file of a server that is stopped. After an accident, it also applies what the name servers have.

use std::io::ErrorKind;
use std::path::Path;

use ordain_domain::ids::ProjectId;
use ordain_domain::pool::Pool;
use ordain_domain::suggestion::suggest;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::{pools, recovery};
use ordain_store::sqlite_file::Unused;
use ordain_store::{Store, backup_sqlite};

use super::report::{print_credentials, print_lines, revoke_all};
use super::{DRY_RUN_RESULT, Restore, refused};
use crate::actors::central::repair::saving::Saver;
use crate::actors::unconfirmed::Unconfirmed;
use crate::deployment::backups::ledger::{self, Survivors};
use crate::deployment::backups::{BackupError, PrivateCopy, failed};
use crate::deployment::recovery::save_lost_versions;
use crate::deployment::recovery::saved::{self, Choice};
use crate::deployment::{Dependencies, deposit, status};

impl Restore<'_> {
    pub(super) async fn replace_sqlite(&self, path: &Path) -> Result<(), BackupError> {
        let Self { config, file, origin, options, print } = self;
        print(&format!("database: {}", path.display()));
        let Some(database) = lock(path, file)? else {
            return match options.dry_run {
                true => self.preview_beside_server(path).await,
                false => Err(refused(format!("a process is using {}; stop Ordain first", path.display()))),
            };
        };
        // Leftovers go first, because the new copy may need their space.
        if !options.dry_run
            && let Err(error) = PrivateCopy::remove_leftovers(database.folder(), file)
        {
            print(&format!("warning: cannot delete old folders {}*: {error}", PrivateCopy::PREFIX));
        }
        let copy = PrivateCopy::of(config, file, database.folder()).await?;
        let replaced = PrivateCopy::of_unused(config, &database).await?;
        let has_ledger = self.prepare_file(replaced.as_ref().map(|copy| &copy.store), &copy.store).await?;
        drop(replaced);
        if options.dry_run {
            print(DRY_RUN_RESULT);
            return Ok(());
        }
        copy.store.transact(|tx| Box::pin(deployment::forget_hosts(tx))).await?;
        // The private copy is backed up once more. That gives a single file which is durable and marked as a backup,
        // whatever schema version the original had.
        let ready = copy.folder.path().join("ready.db");
        backup_sqlite(&copy.folder.path().join(PrivateCopy::FILE), &ready)
            .map_err(failed("write", &ready))?;
        let suffix = format!(".before-restore-{}", Clock::system().now().millis());
        if let Some(aside) = database.replace(&ready, &suffix).map_err(failed("replace", path))? {
            print(&format!("the old database is now {}", aside.display()));
        }
        print(&format!("restored {origin}; start Ordain now"));
        if let Some(pools) = config.pools_file.as_ref().filter(|_| !has_ledger) {
            print(&format!(
                "at the start, {} replaces the backup's pools unless it is older than their file; first check \
                 that it lacks no name server: `{}`",
                pools.display(),
                suggest("ordain pool update --dry-run --file {}", &[&pools.display()])
            ));
        }
        Ok(())
    }

    /// A dry run only reads the database, so it costs no outage.
    async fn preview_beside_server(&self, path: &Path) -> Result<(), BackupError> {
        let running = status::open(self.config).await.map_err(|error| refused(format!("{error:#}")))?;
        running.expect_schema().await?;
        let copy = PrivateCopy::of(self.config, self.file, path.parent().unwrap_or(path)).await?;
        self.prepare_file(Some(&running), &copy.store).await?;
        (self.print)(DRY_RUN_RESULT);
        Ok(())
    }

    /// Brings into `backup` what must not go back. Returns true if a ledger has survived.
    async fn prepare_file(&self, replaced: Option<&Store>, backup: &Store) -> Result<bool, BackupError> {
        let Self { config, options, print, .. } = self;
        let current = self.compare(replaced, backup).await?;
        let clock = Clock::system();
        let began_at = clock.now();
        let (deposit, failures) = deposit::newest(backup, clock, &options.pending_files).await?;
        print_lines("warning: ", &failures, print);
        let Survivors { facts, is_whole } = ledger::read(config, replaced, backup, &deposit, print).await?;
        let has_ledger = !facts.is_empty();
        if is_whole {
            backup.transact(|tx| Box::pin(recovery::go_back(tx))).await?;
        } else {
            let saver = Saver::new(Dependencies::real().name_servers(config, backup, Unconfirmed::default()));
            save_lost_versions(backup, clock, &saver, &deposit, None).await?;
        }
        let applied = ledger::apply(backup, facts, options.dnssec_keys, current.as_ref()).await?;
        self.check_secrets(backup, &applied).await?;
        if is_whole {
            self.complete_on_purpose(replaced, current.as_ref(), backup).await?;
            // Signing may have used up the first announcement, and the start records a gap of its own.
            backup.transact(|tx| Box::pin(recovery::go_back(tx))).await?;
        } else {
            let pools = backup.read(|tx| Box::pin(pools::list(tx))).await?;
            if deposit.notes.is_empty() && pools.iter().any(Pool::has_secondaries) {
                print(
                    "warning: a name server that cannot list its zones, such as BIND, may have some that are newer than \
                     the backup; create each again, and `ordain db recover` then offers its records",
                );
            }
            // Servers that follow a catalog would drop a zone that stayed saved for lack of an owner.
            let choice = Choice { project: Some(ProjectId::new(saved::ADMIN_PROJECT)), ..Choice::default() };
            saved::apply(backup, &choice, began_at, print).await?;
            // Without a ledger, the pools are the backup's, and its keys may not be those in use.
            if has_ledger {
                self.put_pool_records(current.as_ref(), backup).await?;
            }
        }
        if options.revokes_credentials {
            revoke_all(backup, print).await?;
        } else if !has_ledger {
            print_credentials(backup, print).await?;
            backup.transact(|tx| Box::pin(recovery::set_lacks_ledger(tx, true))).await?;
        }
        self.conclude(backup, current.as_ref()).await?;
        Ok(has_ledger)
    }
}

/// `None` if a process is using the database.
pub(in crate::deployment::backups) fn lock(
    database: &Path,
    backup: &Path,
) -> Result<Option<Unused>, BackupError> {
    let backup = backup.canonicalize().map_err(failed("read the backup", backup))?;
    if database.canonicalize().is_ok_and(|database| database == backup) {
        return Err(refused("the backup is the database itself"));
    }
    match Unused::lock(database) {
        Err(error) if error.kind() == ErrorKind::ResourceBusy => Ok(None),
        locked => locked.map(Some).map_err(failed("open", database)),
    }
}
