//! Replaces the tables of PostgreSQL while the hosts run. They answer DNS throughout, and take no changes for as long as
//! a backup takes.
//!
//! Invariants:
//! - Writers wait from before the present tables are read until they are gone, so the file that keeps them lacks nothing.
//! - The loss is recorded before anything lifts the backup's mark. Otherwise the hosts would take it for current.

use ordain_runtime::clock::Clock;
use ordain_store::backup::{Draft, Dump, Replacement};
use ordain_store::repo::admin::deployment;
use ordain_store::repo::recovery;
use ordain_store::{Store, StoreError};

use super::report::revoke_all;
use super::{DRY_RUN_RESULT, KeyChoice, Restore, refused};
use crate::actors::central::ledger::Applied;
use crate::actors::central::repair::restore::notice_lost;
use crate::actors::central::repair::saving::Saver;
use crate::actors::unconfirmed::Unconfirmed;
use crate::deployment::backups::ledger::{self, Survivors};
use crate::deployment::backups::{BackupError, failed, failed_with, open_dump};
use crate::deployment::deposit::Deposit;
use crate::deployment::served_database::{self, ServedDatabase};
use crate::deployment::{Dependencies, open_store};

impl Restore<'_> {
    pub(super) async fn replace_postgres(&self) -> Result<(), BackupError> {
        let Some(dump) = open_dump(self.file)? else {
            return Err(refused(
                "that is no backup of PostgreSQL; restore one of SQLite to a file, and move it with `ordain db copy`",
            ));
        };
        let present = open_store(self.config).await?;
        self.expect_own(&present, &dump).await?;
        let replacement = Replacement::begin(&present).await.map_err(|error| refused(error.to_string()))?;
        let outcome = self.replace_tables(&present, &dump, &replacement).await;
        replacement.end().await;
        outcome.map_err(|error| match error {
            BackupError::Refused(_) => error,
            BackupError::Store(StoreError::Unsettled { .. }) => {
                BackupError::Refused(format!("{error}; `ordain status` names the backup if it was restored"))
            }
            _ => refused(error.to_string()),
        })
    }

    /// Fails if the database has another schema version, or if it or this host belongs to another deployment.
    async fn expect_own(&self, present: &Store, dump: &Dump) -> Result<(), BackupError> {
        if present.schema_version().await?.is_some() && has_schema(present).await? {
            present.expect_schema().await?;
        }
        let found = served_database::read(present).await?;
        // A host that refuses the present database waits for the right backup.
        let own = ServedDatabase::load(self.config)
            .id
            .or(found.deployment.filter(|_| found.has_zones == Some(true)));
        if own.is_some() && dump.database_id.is_some() && own != dump.database_id {
            return Err(refused(
                "that backup is of another deployment than the one that is served here; to use it, restore it into an \
                 empty database, from a host that has served no zones",
            ));
        }
        Ok(())
    }

    async fn replace_tables(
        &self,
        present: &Store,
        dump: &Dump,
        replacement: &Replacement,
    ) -> Result<(), BackupError> {
        let Self { file, origin, options, print, .. } = self;
        let backup = replacement.load(dump).await.map_err(failed_with("use the backup", file))?;
        if !options.dry_run {
            replacement.stop_writes().await?;
        }
        let replaced = has_schema(present).await?.then_some(present);
        let is_deliberate = self.prepare_tables(replaced, backup).await?;
        if options.dry_run {
            print(DRY_RUN_RESULT);
            return Ok(());
        }
        if replaced.is_some() {
            let aside =
                &file.with_file_name(format!("ordain-before-restore-{}.db", Clock::system().now().millis()));
            let unsaved = |cause: &dyn std::fmt::Display| {
                refused(format!("cannot save the present database as {}: {cause}", aside.display()))
            };
            let draft = Draft::for_file(aside).map_err(|error| unsaved(&error))?;
            replacement.save_present(&draft).await.map_err(|error| unsaved(&error))?;
            draft.finish(aside).map_err(failed("write", aside))?;
            print(&format!("the old database is now {}", aside.display()));
        }
        replacement.commit().await?;
        print(&match is_deliberate {
            true => format!("restored {origin}; the hosts go back to it by themselves"),
            false => format!(
                "restored {origin}; the hosts recover the later changes, and `ordain status` names them"
            ),
        });
        Ok(())
    }

    /// Brings into `backup` what must not go back. Returns true if the records go back on purpose.
    async fn prepare_tables(&self, replaced: Option<&Store>, backup: &Store) -> Result<bool, BackupError> {
        let Self { config, options, print, .. } = self;
        let Survivors { facts, is_whole } =
            ledger::read(config, replaced, backup, &Deposit::default(), print).await?;
        let replaced = replaced.filter(|_| is_whole);
        let mut current = None;
        if is_whole {
            current = self.compare(replaced, backup).await?;
            backup.transact(|tx| Box::pin(recovery::go_back(tx))).await?;
        } else if facts.is_empty() {
            print(
                "warning: this host has no ledger, so only another one can know the revocations and DNSSEC keys since \
                 the backup; if none does, `ordain status` says so",
            );
        }
        // After an accident, the first host to return records the loss, because that begins the time for their recovery.
        let mut applied = Applied::default();
        if is_whole || options.revokes_credentials || options.dnssec_keys == KeyChoice::Backup {
            let mut mark = ServedDatabase::load(config).remembered.mark;
            if let Some(replaced) = replaced {
                mark = replaced
                    .read(|tx| Box::pin(recovery::compare(tx, 0)))
                    .await?
                    .map_or(mark, |found| found.0);
            }
            notice_lost(backup, mark, Clock::system().now()).await?;
            if !is_whole && !served_database::wants_copy(config) {
                let servers = Dependencies::real().name_servers(config, backup, Unconfirmed::default());
                Saver::new(servers).save_all(Vec::new()).await?;
            }
            applied = ledger::apply(backup, facts, options.dnssec_keys, current.as_ref()).await?;
        }
        self.check_secrets(backup, &applied).await?;
        if options.revokes_credentials {
            revoke_all(backup, print).await?;
        }
        self.conclude(backup, current.as_ref()).await?;
        Ok(is_whole)
    }
}

async fn has_schema(store: &Store) -> Result<bool, StoreError> {
    store.read(|tx| Box::pin(deployment::is_whole(tx))).await
}
