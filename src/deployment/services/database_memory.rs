//! Compares the database with what this host remembers of it, and has it repaired if it has gone back.
//!
//! Invariants:
//! - The services use no database that lacks the host's mark: PostgreSQL's driver refuses new connections to it, and a
//!   report closes the others within a second.
//! - The host remembers nothing of a database that another guard objects to.

use std::sync::Arc;
use std::time::Duration;

use ordain_config::Settings;
use ordain_domain::service::guards::fitness::{Activity, Reason, Unfit};
use ordain_domain::service::guards::identity::{self, Age, DatabaseIdentity};
use ordain_domain::service::problems::setup::on_host;
use ordain_domain::service::problems::state_folder::unwritable_finding;
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Condition;
use ordain_store::driver::Timeline;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::identity::{self as stored_identity, Identity};
use ordain_store::repo::ledger::has_unenforced;
use ordain_store::repo::{recovery, unrecovered};
use ordain_store::{Store, StoreError};
use parking_lot::Mutex;
use tokio::sync::Mutex as AsyncMutex;
use tokio::task::spawn_blocking;
use tokio::time::{sleep, timeout};

use super::Assembly;
use super::fitness::{Fitness, Guard};
use super::heartbeat::Setup;
use crate::actors::central::repair::saving::Saver;
use crate::actors::mdns::local_copy::{LocalCopy, Writer};
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::deployment::StartError;
use crate::deployment::comparison::own_user;
use crate::deployment::ledger::{LedgerError, LedgerFile};
use crate::deployment::recovery::{Memory, RecoveryError, apply_ledger, recover};
use crate::deployment::served_database::{self, Remembered, ServedDatabase};
use crate::deployment::startup_retry::retry_with_backoff;

const INTERVAL: Duration = Duration::from_secs(1);
const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Gets the writer of the local copy once that runs.
pub(super) type WriterSlot = Arc<Mutex<Option<Arc<AsyncMutex<Writer>>>>>;

pub(super) struct DatabaseMemory {
    settings: Settings,
    location: String,
    /// A handle that is not subject to the permissions, so that a reason can end.
    store: Store,
    fitness: Fitness,
    clock: Clock,
    served: ServedDatabase,
    /// What the state folder has.
    saved: ServedDatabase,
    ledger: Option<LedgerFile>,
    copy: Option<Arc<LocalCopy>>,
    saver: Arc<Saver>,
    writer: WriterSlot,
    /// The database may have been replaced since it was last compared with the ledger.
    has_been_away: bool,
    /// The driver refuses no older database meanwhile, so only a report keeps the services from it.
    is_repairing: bool,
    /// What the previous pass has read.
    last_age: Age,
    setup: Arc<Mutex<Setup>>,
}

impl Assembly {
    /// From now on, `store` refuses a former primary.
    pub(super) fn database_memory(&self, store: &Store, copy: Option<Arc<LocalCopy>>) -> DatabaseMemory {
        let served = ServedDatabase::load(&self.config);
        if let Some(timeline) = store.timeline() {
            timeline.remember(served.remembered.primary.clone());
        }
        DatabaseMemory {
            settings: self.config.clone(),
            location: own_user(&self.config).location,
            store: store.clone(),
            fitness: self.fitness.clone(),
            clock: self.dependencies.clock,
            ledger: served.folder.as_deref().map(LedgerFile::new),
            saved: served.clone(),
            served,
            copy,
            saver: Saver::new(self.name_servers(store)),
            writer: Arc::clone(&self.copy_writer),
            has_been_away: true,
            is_repairing: false,
            last_age: Age::Current,
            setup: Arc::clone(&self.setup),
        }
    }
}

impl DatabaseMemory {
    /// Waits until the database is no empty replacement, so that the process may migrate it.
    pub(super) async fn await_contents(&self, condition: &Condition) -> Result<(), StartError> {
        while self.served.id.is_some() {
            let read = || async { Ok(served_database::read(&self.store).await?) };
            let found = retry_with_backoff(condition, read).await?;
            let age = identity::age(&found, self.served.id.as_deref(), true, true);
            self.report(age, None);
            if age != Age::Empty {
                break;
            }
            condition.set_healthy();
            sleep(INTERVAL).await;
        }
        Ok(())
    }

    /// Waits until the database has all that this host remembers. The other guards must have admitted it, because this
    /// writes to it.
    pub(super) async fn await_current(&mut self, condition: &Condition) {
        loop {
            match self.pass().await {
                Ok(Age::Current) => return,
                Ok(_) => {}
                Err(error) => condition.set_unhealthy(error.to_string()),
            }
            sleep(INTERVAL).await;
        }
    }

    /// `None` if there is nothing to watch: no folder to write to, and a local file, which nothing can replace.
    pub(super) fn into_task(self) -> Option<Periodic> {
        let is_needed = self.store.is_remote() || self.served.folder.is_some();
        let task = Periodic::new("database memory", Cadence::exact(INTERVAL), self, |memory, _| {
            Box::pin(async move {
                // The probe reports a database that fails.
                if let Err(error) = memory.pass().await {
                    tracing::debug!(%error, "failed to compare the database with this host's memory of it");
                }
                Ok(Next::AtTick)
            })
        });
        is_needed.then(|| task.delayed())
    }

    async fn pass(&mut self) -> Result<Age, StoreError> {
        let store = self.store.clone();
        if store.timeline().is_some_and(Timeline::has_refused_mark) {
            self.take_over().await;
        }
        if self.is_repairing {
            self.migrate_old_dump().await?;
        }
        if self.served.remembered.deployment.is_empty() {
            self.recall_from_copy(&store).await?;
        }
        let read = self.read(&store).await;
        self.has_been_away |= !matches!(read, Ok((_, Some(_), Age::Current)));
        let (found, mut mark, mut age) = read?;
        let was = std::mem::replace(&mut self.last_age, age);
        // A standby catches up, or gets the repair from its primary.
        if age == Age::Older && mark.is_some() {
            self.take_over().await;
            if was != Age::Older {
                self.report(age, None);
            }
            if let Err(error) = self.recover(&store).await {
                self.report(age, Some(&error));
                return Ok(age);
            }
            mark = store.read(|tx| Box::pin(recovery::compare(tx, 0))).await?.map(|(mark, _)| mark);
            self.served.remembered.mark = mark.unwrap_or_default();
            age = Age::Current;
            tracing::info!("the database has all that this host knows again");
        }
        if age == Age::Current {
            if mark.is_some() && self.served.mark_of(&found).is_none() && store.is_remote() {
                self.note_missing_ledger(&store).await?;
            }
            if self.has_been_away
                && let (Some(copy), Some(id)) = (&self.copy, &found.deployment)
            {
                // Before the report, or a query could load the database's version of an unrecovered zone.
                copy.hold(id, store.read(|tx| Box::pin(unrecovered::with_rounds(tx))).await?.1).await;
            }
            self.is_repairing = false;
            self.remember(&found, mark);
        }
        self.report(age, None);
        if age == Age::Current {
            let saved = self.save(&store, mark.is_some()).await;
            let failure = saved.err().zip(self.served.folder.as_ref());
            let finding = failure.map(|(error, folder)| unwritable_finding(folder, &error));
            self.setup.lock().memory_finding = finding.map(|one| on_host(one, &self.settings.node.host));
        }
        Ok(age)
    }

    /// Returns what the database is, its mark, and the verdict on it.
    async fn read(&self, store: &Store) -> Result<(DatabaseIdentity, Option<i64>, Age), StoreError> {
        let served = &self.served;
        let has_copy = self.copy.is_some();
        // `ordain db restore` is how a file is replaced, and it refuses another deployment's backup itself.
        let is_file = !store.is_remote();
        let read = store.read(|tx| {
            Box::pin(async move {
                let found = deployment::contents(tx).await?;
                let marks = match served.folder.is_some() && found.deployment.is_some() {
                    true => recovery::compare(tx, served.mark_of(&found).unwrap_or_default()).await?,
                    false => None,
                };
                let has_mark = match (served.mark_of(&found), marks) {
                    (Some(_), Some((_, has_mark))) => has_mark,
                    // Without a copy, old answers are better than none.
                    (Some(mark), None) if has_copy => !recovery::is_older_standby(tx, mark).await?,
                    _ => true,
                };
                let is_chosen = is_file
                    || marks.is_none()
                    || served.mark_of(&found).is_some()
                    || recovery::is_accepted_after(tx, served.remembered.mark).await?;
                let age = identity::age(&found, served.id.as_deref(), has_mark, is_chosen);
                Ok((found, marks.map(|(mark, _)| mark), age))
            })
        });
        let timed_out = |_| StoreError::Unavailable { reason: String::from("it does not answer") };
        timeout(READ_TIMEOUT, read).await.map_err(timed_out)?
    }

    /// Closes the database to the services, and then lets the driver connect to it again, for the repair.
    async fn take_over(&mut self) {
        if std::mem::replace(&mut self.is_repairing, true) {
            return;
        }
        self.report(Age::Older, None);
        if let Some(timeline) = self.store.timeline() {
            // Transactions that have begun before the report must still meet the refusal.
            sleep(INTERVAL).await;
            timeline.expect_mark("", 0);
        }
    }

    /// Release 0.7.0 has left a copy, but no mark. If the database was restored since, the copy's time stands for one.
    async fn recall_from_copy(&mut self, store: &Store) -> Result<(), StoreError> {
        let (Some(copy), Some(id)) = (&self.copy, &self.served.id) else { return Ok(()) };
        if copy.open_for(id).await != Ok(true)
            || served_database::read(store).await?.deployment.as_ref() != Some(id)
        {
            return Ok(());
        }
        let restored_at =
            store.read(|tx| Box::pin(stored_identity::get(tx))).await?.latest_restore(self.clock.now());
        if let Some(at) = copy.confirmed_at().filter(|at| restored_at > Some(*at)) {
            self.served.remembered.deployment.clone_from(id);
            self.served.remembered.mark = at.micros();
        }
        Ok(())
    }

    /// This host knows nothing of the database. If that is a backup which no other host has seen, none may.
    async fn note_missing_ledger(&self, store: &Store) -> Result<(), StoreError> {
        let is_new_backup = |found: Identity| found.is_restored() && !found.is_fail_over();
        if !self.fitness.allows(Activity::PoolChanges)
            || !is_new_backup(store.read(|tx| Box::pin(stored_identity::get(tx))).await?)
        {
            return Ok(());
        }
        store.transact(|tx| Box::pin(recovery::set_lacks_ledger(tx, true))).await
    }

    /// A dump from before an upgrade has no mark yet.
    async fn migrate_old_dump(&self) -> Result<(), StoreError> {
        let is_own = self.served.mark_of(&served_database::read(&self.store).await?).is_some();
        let is_old = is_own && self.store.schema_version().await? < Some(Store::latest_version());
        if is_old && self.settings.database.migrate { self.store.migrate().await } else { Ok(()) }
    }

    async fn recover(&mut self, store: &Store) -> Result<(), RecoveryError> {
        let Some(ledger) = &mut self.ledger else { return Ok(()) };
        // The file gets the last changes from memory, and then stays as it is.
        let writer = self.writer.lock().clone();
        let mut writer = match &writer {
            Some(writer) => Some(writer.lock().await),
            None => None,
        };
        if let Some(writer) = &mut writer {
            writer.finish().await;
        }
        let memory = Memory {
            host: &self.settings.node.host,
            deployment: &self.served.remembered.deployment,
            mark: self.served.remembered.mark,
            ledger,
            copy: self.copy.as_deref(),
            saver: &self.saver,
            expects_copies: served_database::wants_copy(&self.settings),
        };
        Box::pin(recover(store, self.clock, memory)).await
    }

    fn report(&self, age: Age, failure: Option<&RecoveryError>) {
        let location = &self.location;
        let unfit = match age {
            // Only a second server can tell that the database is replaced.
            Age::Current | Age::Replaced => None,
            Age::Empty => {
                let finding = identity::empty_replacement_finding(location, self.store.is_remote());
                Some(Unfit::new(Reason::EmptyDatabase, finding.to_string()))
            }
            Age::Foreign => {
                Some(Unfit::new(Reason::EmptyDatabase, identity::foreign_finding(location).to_string()))
            }
            Age::Older => {
                let finding = identity::older_finding(location, failure.map(ToString::to_string).as_deref());
                Some(Unfit::new(Reason::OlderDatabase, finding.to_string()))
            }
        };
        self.fitness.report(Guard::Contents, unfit);
    }

    fn remember(&mut self, found: &DatabaseIdentity, mark: Option<i64>) {
        if found.has_zones == Some(true) && found.deployment.is_some() {
            self.served.id.clone_from(&found.deployment);
        }
        let timeline = self.store.timeline();
        if let Some((deployment, mark)) = found.deployment.clone().zip(mark)
            && self.fitness.allows(Activity::PoolChanges)
        {
            let primary = timeline.map(Timeline::latest).unwrap_or_default();
            self.served.remembered = Remembered { deployment, mark, primary };
        }
        if let Some(timeline) = timeline {
            timeline.expect_mark(&self.served.remembered.deployment, self.served.remembered.mark);
        }
        if let Some(copy) = &self.copy {
            copy.expect_mark(&self.served.remembered.deployment, self.served.remembered.mark);
        }
    }

    /// Brings the state folder up to date. The probe reports failures of the database, so only those of files count.
    async fn save(&mut self, store: &Store, is_primary: bool) -> Result<(), String> {
        let (new, old) = (self.served.clone(), self.saved.clone());
        if new.id != old.id || new.remembered != old.remembered {
            // A power cut must not leave the file ahead of a SQLite database.
            store.wait_for_syncs().await;
            // Another thread would make the order of events in a simulation depend on the machine.
            let saved = match store.is_simulated() {
                true => new.save(&old),
                false => {
                    spawn_blocking(move || new.save(&old)).await.unwrap_or_else(|error| Err(error.into()))
                }
            };
            saved.map_err(|error| error.to_string())?;
            self.saved = self.served.clone();
        }
        match self.follow_ledger(store, is_primary).await {
            Err(error @ LedgerError::File { .. }) => Err(error.to_string()),
            _ => Ok(()),
        }
    }

    async fn follow_ledger(&mut self, store: &Store, is_primary: bool) -> Result<(), LedgerError> {
        let deployment = &self.served.remembered.deployment;
        let is_own = !deployment.is_empty() && self.fitness.allows(Activity::PoolChanges);
        let Some(ledger) = self.ledger.as_mut().filter(|_| is_own) else { return Ok(()) };
        // A host whose own memory has gone back too can lift a snapshot's mark before this one sees it.
        if self.has_been_away && is_primary {
            let has_newer = match ledger.newer(store, deployment).await {
                Err(LedgerError::File { .. }) => false,
                newer => !newer?.is_empty(),
            };
            // An interruption can leave facts merged, and not yet enforced.
            if has_newer || store.read(|tx| Box::pin(has_unenforced(tx))).await? {
                Box::pin(apply_ledger(store, self.clock, ledger, deployment)).await?;
            }
            self.has_been_away = false;
        }
        ledger.follow(store, deployment).await
    }
}
