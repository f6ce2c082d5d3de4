//! Compares a first server's database with its deposits on the second servers, and keeps those current.
//!
//! A snapshot or a rebuild takes the state folder back too, so only another machine can tell.
//!
//! Invariants:
//! - A deposit is written only once the database has all that the deposit has.
//! - A silent second server stops nothing, and ends no verdict that it has caused.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{join_all, try_join_all};
use ordain_domain::service::deposit::Head;
use ordain_domain::service::guards::fitness::{Reason, Unfit};
use ordain_domain::service::guards::identity::{self, Age};
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Condition;
use ordain_store::repo::{ledger, recovery};
use ordain_store::{Store, StoreError};
use tokio::time::{Instant, sleep};

use super::Assembly;
use super::fitness::{Fitness, Guard};
use crate::actors::central::repair::saving::Saver;
use crate::actors::lifecycle::Tier;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::actors::unconfirmed::Unconfirmed;
use crate::deployment::comparison::own_user;
use crate::deployment::deposit::{PendingFiles, SecondServer, SendError, Sender, ShownHead, second_servers};
use crate::deployment::recovery::recover_from_deposit;

const INTERVAL: Duration = Duration::from_secs(1);
/// The time after which a head is read again, although no write has shown that it has changed.
const CONFIRM_INTERVAL: Duration = Duration::from_secs(10);
/// For a server that keeps no deposits. It may be upgraded.
const UNSUPPORTED_INTERVAL: Duration = Duration::from_secs(60);

struct DepositWatch {
    /// A handle that is not subject to the permissions, so that a reason can end.
    store: Store,
    clock: Clock,
    fitness: Fitness,
    saver: Arc<Saver>,
    location: String,
    unconfirmed: Unconfirmed,
    /// The ledger's revision and the database's id when the pools were read. A change of a pool is a fact of the ledger.
    listed: Option<(i64, Option<String>)>,
    links: Vec<Link>,
}

struct Link {
    server: SecondServer,
    /// `None` until the database has all that the deposit has.
    sender: Option<Sender>,
    /// The last exchange has shown the sender's own head.
    is_confirmed: bool,
    /// The head of a deposit that has more than the database.
    later: Option<ShownHead>,
    /// The last request has failed.
    is_silent: bool,
    has_failed: bool,
    read_at: Instant,
}

impl Assembly {
    /// Waits until no second server that answers knows more than the database. `store` must not be subject to the
    /// permissions.
    pub(super) async fn await_second_servers(&self, store: &Store, condition: &Condition) {
        if store.is_remote() || !store.vault().has_keys() || self.config.state_folder_path().is_none() {
            return;
        }
        let mut watch = DepositWatch {
            store: store.clone(),
            clock: self.dependencies.clock,
            fitness: self.fitness.clone(),
            saver: Saver::new(self.name_servers(store)),
            location: own_user(&self.config).location,
            unconfirmed: self.unconfirmed.clone(),
            listed: None,
            links: Vec::new(),
        };
        loop {
            match watch.compare().await {
                Ok(Age::Current) => break,
                Ok(_) => {}
                Err(error) => condition.set_unhealthy(error.to_string()),
            }
            sleep(INTERVAL).await;
        }
        let task = Periodic::new("second servers", Cadence::exact(INTERVAL), watch, |watch, _| {
            Box::pin(async move {
                if watch.compare().await? == Age::Current {
                    let DepositWatch { store, clock, links, .. } = watch;
                    join_all(links.iter_mut().map(|link| link.send(store, *clock))).await;
                }
                Ok(Next::AtTick)
            })
        });
        self.repeat(Tier::Ground, task.delayed());
    }
}

impl DepositWatch {
    async fn compare(&mut self) -> Result<Age, StoreError> {
        self.list().await?;
        let age = self.judge().await;
        // A replaced server must stay away from the second server's zones.
        let is_current = matches!(age, Ok(Age::Current));
        let unconfirmed = self.links.iter().filter(|link| !is_current || link.is_silent);
        self.unconfirmed.set(unconfirmed.map(|link| link.server.target.notify_at()).collect());
        age
    }

    async fn judge(&mut self) -> Result<Age, StoreError> {
        let Self { store, clock, fitness, saver, location, links, .. } = self;
        try_join_all(links.iter_mut().map(|link| link.judge(store, *clock))).await?;
        if store.read(|tx| Box::pin(recovery::successor(tx, clock.now()))).await?.is_some() {
            let finding = identity::replaced_finding();
            fitness.report(Guard::Deposits, Some(Unfit::new(Reason::ReplacedDatabase, finding.to_string())));
            return Ok(Age::Replaced);
        }
        let report = |failure: Option<&str>| {
            let finding = identity::older_finding(location, failure);
            fitness.report(Guard::Deposits, Some(Unfit::new(Reason::OlderDatabase, finding.to_string())));
        };
        for link in links {
            let Some(shown) = link.later.take() else { continue };
            report(None);
            if let Err(failure) = link.recover(store, *clock, saver).await {
                report(Some(&failure));
                link.later = Some(shown);
                return Ok(Age::Older);
            }
            link.adopt(shown);
        }
        fitness.report(Guard::Deposits, None);
        Ok(Age::Current)
    }

    /// Follows the pools. A link whose target is unchanged keeps its state.
    async fn list(&mut self) -> Result<(), StoreError> {
        let newest = self.store.read(|tx| Box::pin(ledger::newest(tx))).await?;
        if self.listed.as_ref() == Some(&newest) {
            return Ok(());
        }
        let servers = second_servers(&self.store, self.clock, &PendingFiles::new()).await?;
        let mut old = std::mem::take(&mut self.links);
        if self.listed.as_ref().is_some_and(|(_, id)| *id != newest.1) {
            old.clear();
        }
        for server in servers {
            let kept = old.iter().position(|link| link.server.target.options == server.target.options);
            self.links.push(kept.map_or_else(|| Link::new(server), |at| old.swap_remove(at)));
        }
        self.listed = Some(newest);
        Ok(())
    }
}

impl Link {
    fn new(server: SecondServer) -> Self {
        let read_at = Instant::now();
        Self {
            server,
            sender: None,
            is_confirmed: false,
            later: None,
            is_silent: false,
            has_failed: false,
            read_at,
        }
    }

    /// Reads the head if that is due, and compares the database with it.
    async fn judge(&mut self, store: &Store, clock: Clock) -> Result<(), StoreError> {
        if Instant::now() < self.read_at {
            return Ok(());
        }
        self.is_confirmed = false;
        let shown = match self.server.head().await {
            Ok(shown) => shown,
            Err(error) => {
                self.fail(&error.into());
                return Ok(());
            }
        };
        self.is_silent = false;
        let Some(shown) = shown else {
            if !std::mem::replace(&mut self.has_failed, true) {
                tracing::warn!(
                    server = self.server.name(),
                    "the second server keeps no ledger for this one; upgrade it"
                );
            }
            self.read_at = Instant::now() + UNSUPPORTED_INTERVAL;
            return Ok(());
        };
        if self.sender.as_mut().is_some_and(|sender| sender.resumes(&shown.stored)) {
            self.confirm();
            return Ok(());
        }
        let head = shown.head;
        let read = store.read(|tx| {
            Box::pin(async move {
                let has_mark = recovery::compare(tx, head.mark).await?.is_none_or(|(_, has_mark)| has_mark);
                Ok::<_, StoreError>((recovery::incarnation(tx, clock.now()).await?, has_mark))
            })
        });
        let (incarnation, has_mark) = read.await?;
        // A snapshot with memory resumes without a start, and may have lifted its mark since.
        let has_sent_it = self.sender.as_ref().is_none_or(|sender| head.mark <= sender.head.mark);
        let successor = match identity::age_by_deposit(incarnation, head, has_mark && has_sent_it) {
            Age::Replaced => head.incarnation,
            Age::Older if shown.is_genuine => {
                self.later = Some(shown);
                return Ok(());
            }
            // Without the newer secrets key, nothing can be recovered, and only a person may give that up.
            Age::Older if incarnation == head.incarnation => incarnation.saturating_add(1),
            Age::Older | Age::Current | Age::Empty | Age::Foreign => {
                if shown.is_genuine {
                    store
                        .transact(|tx| Box::pin(recovery::confirm_ledger(tx, head.incarnation, clock.now())))
                        .await?;
                }
                self.adopt(shown);
                return Ok(());
            }
        };
        store.transact(|tx| Box::pin(recovery::set_successor(tx, successor))).await
    }

    /// Returns the cause of a failure.
    async fn recover(&self, store: &Store, clock: Clock, saver: &Arc<Saver>) -> Result<(), String> {
        let deposit = self.server.read().await.map_err(|error| error.to_string())?;
        let sent = self.sender.as_ref().map(|sender| sender.head.mark);
        Box::pin(recover_from_deposit(store, clock, saver, deposit, sent))
            .await
            .map_err(|error| error.to_string())
    }

    fn adopt(&mut self, shown: ShownHead) {
        let head = if shown.is_genuine { shown.head } else { Head::default() };
        self.sender = Some(Sender::new(shown.stored, head));
        self.confirm();
    }

    fn confirm(&mut self) {
        self.is_confirmed = true;
        self.later = None;
        self.read_at = Instant::now() + CONFIRM_INTERVAL;
    }

    async fn send(&mut self, store: &Store, clock: Clock) {
        let Some(sender) = self.sender.as_mut().filter(|_| self.is_confirmed) else { return };
        match sender.send(&self.server, store, clock).await {
            Ok(()) => self.has_failed = false,
            Err(error) => self.fail(&error),
        }
    }

    /// The workers' probes report a server that stays silent.
    fn fail(&mut self, error: &SendError) {
        if !std::mem::replace(&mut self.has_failed, true) {
            tracing::info!(server = self.server.name(), %error, "failed to keep the ledger on the second server; retrying");
        }
        self.is_confirmed = false;
        self.is_silent = true;
        self.read_at = Instant::now();
    }
}
