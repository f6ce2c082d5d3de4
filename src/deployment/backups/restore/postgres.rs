//! Replaces the tables of PostgreSQL while the hosts run. They answer DNS throughout, and take no changes for as long as
//! a backup takes.
//!
//! Invariants:
//! - Writers wait from before the present tables are read until they are gone, so the file that keeps them lacks nothing.
//! - The loss is recorded before anything lifts the backup's mark. Otherwise the hosts would take it for current.

use std::fmt::Display;

use ordain_runtime::clock::Clock;
use ordain_store::backup::{Draft, Dump, Replacement};
use ordain_store::repo::admin::{deployment, statuses};
use ordain_store::repo::recovery;
use ordain_store::{Store, StoreError};

use super::report::revoke_all;
use super::{DRY_RUN_RESULT, KeyChoice, Restore, refused};
use crate::actors::central::ledger::Applied;
use crate::actors::central::repair::restore::notice_lost;
use crate::actors::central::repair::saving::Saver;
use crate::actors::unconfirmed::Unconfirmed;
use crate::deployment::backups::ledger::{self, Survivors};
use crate::deployment::backups::{BackupError, failed_with, open_dump};
use crate::deployment::deposit::Deposit;
use crate::deployment::served_database::{self, ServedDatabase};
use crate::deployment::{Dependencies, open_store};

const USE_EMPTY_DATABASE: &str = "check [database] url, or restore into an empty database";

impl Restore<'_> {
    pub(super) async fn replace_postgres(&self) -> Result<(), BackupError> {
        let Some(dump) = open_dump(self.file)? else {
            return Err(refused(
                "that is no backup of PostgreSQL; restore one of SQLite to a file, and move it with `ordain db copy`",
            ));
        };
        let present = open_store(self.config).await?;
        self.expect_replaceable(&present, &dump).await?;
        let replacement = Replacement::begin(&present).await.map_err(|error| refused(error.to_string()))?;
        let outcome = self.replace_tables(&present, &dump, &replacement).await;
        replacement.end().await;
        outcome.map_err(|error| match error {
            BackupError::Refused(_) => error,
            BackupError::Store(StoreError::Unsettled { .. }) => {
                BackupError::Refused(format!("{error}; `ordain status` names the backup if it was restored"))
            }
            _ => refused(format!("{error}; if the database is damaged, restore into an empty one")),
        })
    }

    /// Fails unless the database is empty, or this release's and the backup's own. So must this host be.
    async fn expect_replaceable(&self, present: &Store, dump: &Dump) -> Result<(), BackupError> {
        if has_schema(present).await? {
            present.expect_schema().await?;
        } else if present.read(|tx| Box::pin(deployment::is_used(tx, false))).await? {
            return Err(refused(format!(
                "the database has tables, but not all of Ordain's; {USE_EMPTY_DATABASE}"
            )));
        }
        let is_other =
            |id: Option<String>| id.is_some() && dump.database_id.is_some() && id != dump.database_id;
        if is_other(ServedDatabase::load(self.config).id) {
            return Err(refused(
                "that backup is of another deployment than the one that this host has served; to use it, restore it \
                 from a host that has served no zones",
            ));
        }
        let found = served_database::read(present).await?;
        if found.has_zones == Some(true) && is_other(found.deployment) {
            return Err(refused(format!(
                "the database has the zones of another deployment; {USE_EMPTY_DATABASE}"
            )));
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
        let aside =
            &file.with_file_name(format!("ordain-before-restore-{}.db", Clock::system().now().millis()));
        let unsaved = |cause: &dyn Display| {
            refused(format!(
                "cannot save the present database as {}: {cause}; copy the backup to a folder that has room",
                aside.display()
            ))
        };
        let mut draft = None;
        if has_schema(present).await? {
            // Before the long load, and also in a dry run. The backup's size is the best guess of what is needed.
            let made = draft.insert(Draft::for_file(aside).map_err(|error| unsaved(&error))?);
            file.metadata()
                .and_then(|backup| made.expect_room(backup.len()))
                .map_err(|error| unsaved(&error))?;
        }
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
            // A host without a state folder may have created the schema meanwhile.
            let draft = draft.map_or_else(|| Draft::for_file(aside), Ok).map_err(|error| unsaved(&error))?;
            replacement.save_present(&draft).await.map_err(|error| unsaved(&error))?;
            draft.finish(aside).map_err(|error| unsaved(&error))?;
            print(&format!("the old database is saved as {}", aside.display()));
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
        self.complete_on_purpose(replaced, current.as_ref(), backup).await?;
        if options.revokes_credentials {
            revoke_all(backup, print).await?;
        }
        self.conclude(backup, current.as_ref()).await?;
        // The hosts do not go back, and the backup's heartbeats would show them as lost. This comes last, because the
        // steps above date the backup by those.
        if let Some(replaced) = replaced {
            let instances = replaced.read(|tx| Box::pin(statuses::all(tx))).await?;
            backup.transact(|tx| Box::pin(statuses::replace_all(tx, &instances))).await?;
        }
        Ok(is_whole)
    }
}

async fn has_schema(store: &Store) -> Result<bool, StoreError> {
    store.read(|tx| Box::pin(deployment::is_whole(tx))).await
}
