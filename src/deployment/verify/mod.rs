//! `ordain pool verify`: compares the records of a pool's zones with its name servers, from the operator's machine.
//!
//! Invariants:
//! - Only a version that was ACTIVE before and after the transfers is reported as different.
//! - Whatever could not be compared is reported as such.
//! - A zone that the database has lost is saved before it is removed.

mod content;

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future::LocalBoxFuture;
use futures::future::join_all;
use futures::stream::{self, StreamExt as _};
use ordain_config::{Settings, WorkerConfig};
use ordain_domain::dns::name::Name;
use ordain_domain::dnssec::newer_copy::NewerCopy;
use ordain_domain::ids::{NameserverId, PoolId, ZoneId};
use ordain_domain::pool::threshold::Answer;
use ordain_domain::pool::{Nameserver, Pool};
use ordain_domain::zone::serial_check::{Difference, ahead_of, has_own_serials};
use ordain_domain::zone::status::Status;
use ordain_domain::zone::{Zone, ZoneKind, count_text};
use ordain_store::repo::admin::tsig_keys;
use ordain_store::repo::{catalogs, former_sources, pools, published, serial_checks, zones};
use ordain_store::{Store, StoreError, Tx};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use self::content::Content;
use super::Dependencies;
use super::original;
use crate::actors::central::pools::recheck;
use crate::actors::central::repair::newer_copies;
use crate::actors::central::repair::saving::Saver;
use crate::actors::central::repair::serials::examine;
use crate::actors::unconfirmed::Unconfirmed;
use crate::actors::worker::backends::{Backend, BackendError, ZoneSpec};
use crate::dns::client::{PollAnswer, Signed, TransferLimits, poll_serial, served_keys};
use crate::dns::tsig::{Key, SignedBy};

const BATCH_SIZE: u32 = 500;
const CONCURRENT_ZONES: usize = 4;
const MAX_PRINTED_RECORDS: usize = 50;
/// Queries in a row without an answer, after which a server is left out.
const MAX_TIMEOUTS: u32 = 8;
const CHILD_REMOVAL_TIMEOUT: Duration = Duration::from_secs(30);
const RETRY_DELAY: Duration = Duration::from_millis(500);

/// Compares one pool with its name servers.
#[derive(Debug)]
pub struct Verifier {
    store: Store,
    saver: Arc<Saver>,
    dependencies: Dependencies,
    config: WorkerConfig,
    pool: Pool,
    has_catalog: bool,
    heartbeat_interval: Duration,
    servers: Vec<Server>,
}

#[derive(Debug)]
struct Server {
    known: Nameserver,
    signer: Option<SignedBy>,
    tally: Mutex<Tally>,
}

/// The zones that were not fully compared on one server.
#[derive(Debug, Default)]
struct Tally {
    timeouts_in_a_row: u32,
    unanswered: u64,
    only_serial: u64,
    /// Why the last transfer failed.
    transfer_error: String,
}

/// What the comparison of one zone found.
enum ZoneComparison {
    Equal,
    /// The zone is not ACTIVE, or changed meanwhile.
    Skipped,
    Differs {
        lines: Vec<String>,
        answers: Vec<(NameserverId, Answer)>,
    },
}

impl Verifier {
    /// Returns `None` if there is no such pool.
    ///
    /// # Errors
    /// If the database fails, or a name server's TSIG key is missing or invalid.
    pub async fn new(
        store: Store,
        config: &Settings,
        dependencies: Dependencies,
        id: PoolId,
    ) -> Result<Option<Self>, StoreError> {
        let Some(pool) = store.read(|tx| Box::pin(pools::get(tx, id))).await? else { return Ok(None) };
        let pool = store.read(|tx| Box::pin(former_sources::adopted_by(tx, pool))).await?;
        let has_catalog = store.read(|tx| Box::pin(catalogs::of_pool(tx, id))).await?.is_some();
        let mut servers = Vec::new();
        for known in &pool.nameservers {
            let mut signer = None;
            if let Some(id) = known.tsigkey_id {
                let row = store.read(|tx| Box::pin(tsig_keys::get(tx, id))).await?;
                let key = row.and_then(|row| Key::read(&row).ok());
                let reason = format!("the TSIG key {id} of name server {} is missing or invalid", known.at);
                signer = Some(SignedBy::new(
                    Arc::new(key.ok_or(StoreError::Unavailable { reason })?),
                    dependencies.clock,
                ));
            }
            servers.push(Server { known: known.clone(), signer, tally: Mutex::default() });
        }
        Ok(Some(Self {
            saver: Saver::new(dependencies.name_servers(config, &store, Unconfirmed::default())),
            store,
            dependencies,
            config: config.worker.clone(),
            pool,
            has_catalog,
            heartbeat_interval: config.heartbeat_interval,
            servers,
        }))
    }

    /// Prints the differences and a summary. With `repair`, the zones that differ are transferred again. Returns the
    /// number of problems that remain.
    ///
    /// # Errors
    /// If the database fails.
    pub async fn compare_zones(&self, repair: bool, print: &dyn Fn(&str)) -> Result<u64, StoreError> {
        self.compare_zones_boxed(repair, print).await
    }

    /// Boxed, so that a calling crate does not compile it again.
    #[inline(never)]
    fn compare_zones_boxed<'a>(
        &'a self,
        repair: bool,
        print: &'a dyn Fn(&str),
    ) -> LocalBoxFuture<'a, Result<u64, StoreError>> {
        Box::pin(self.compare_all(repair, print))
    }

    async fn compare_all(&self, repair: bool, print: &dyn Fn(&str)) -> Result<u64, StoreError> {
        let (mut equal, mut skipped, mut differing) = (0_u64, 0_u64, 0_u64);
        let mut after = None;
        loop {
            let ids =
                self.store.read(|tx| Box::pin(zones::in_pool(tx, self.pool.id, after, BATCH_SIZE))).await?;
            let Some(last) = ids.last() else { break };
            after = Some(*last);
            let mut batch = self.store.read(|tx| Box::pin(zones::get_all(tx, &ids))).await?;
            batch.retain(|zone| zone.kind != ZoneKind::Catalog);
            let findings = batch.iter().map(async |zone| (zone, self.compare(zone).await));
            let mut findings = stream::iter(findings).buffered(CONCURRENT_ZONES);
            while let Some((zone, finding)) = findings.next().await {
                match finding? {
                    ZoneComparison::Equal => equal += 1,
                    ZoneComparison::Skipped => {
                        skipped += 1;
                        print(&format!(
                            "{}: not compared, because it is not ACTIVE or has just changed",
                            zone.name
                        ));
                    }
                    ZoneComparison::Differs { lines, answers } => {
                        differing += 1;
                        lines.iter().for_each(|line| print(line));
                        if repair {
                            let copies = self.newer_copies(zone, &answers).await;
                            let now = self.dependencies.clock.now();
                            self.store
                                .transact(|tx| Box::pin(newer_copies::record(tx, zone.id, &copies, now)))
                                .await?;
                            self.store.transact(|tx| Box::pin(self.repair(tx, zone.id, &answers))).await?;
                        }
                    }
                }
            }
        }
        let mut silent = 0;
        for Server { known, tally, .. } in &self.servers {
            let Tally { unanswered, only_serial, transfer_error, .. } = &*tally.lock();
            if *unanswered > 0 {
                silent += 1;
                print(&format!("{}: no answer for {}", known.at, count_text(unanswered)));
            }
            if *only_serial > 0 {
                print(&format!(
                    "{}: only the serial of {} was compared: {transfer_error}",
                    known.at,
                    count_text(only_serial)
                ));
            }
        }
        let repaired = if repair && differing > 0 { " and are being repaired" } else { "" };
        let show = if equal == 1 { "shows" } else { "show" };
        print(&format!(
            "{} {show} no difference, {differing} differ{repaired}, {skipped} not compared",
            count_text(equal)
        ));
        Ok(silent + if repair { 0 } else { differing })
    }

    async fn compare(&self, zone: &Zone) -> Result<ZoneComparison, StoreError> {
        if zone.progress.status != Status::Active {
            return Ok(ZoneComparison::Skipped);
        }
        let content = self.store.read(|tx| Box::pin(Content::published(tx, zone.id))).await?;
        let Some(content) = content else { return Ok(ZoneComparison::Skipped) };
        let compared =
            join_all(self.servers.iter().map(|server| self.compare_on(server, &zone.name, &content))).await;
        let answers =
            self.servers.iter().zip(&compared).map(|(server, (answer, _))| (server.known.id, *answer));
        let answers = answers.collect();
        let lines: Vec<String> = compared.into_iter().flat_map(|(_, lines)| lines).collect();
        if lines.is_empty() {
            return Ok(ZoneComparison::Equal);
        }
        let now = self.store.read(|tx| Box::pin(zones::get_any(tx, zone.id))).await?;
        let is_same = now.is_some_and(|now| now.progress == zone.progress);
        Ok(if is_same { ZoneComparison::Differs { lines, answers } } else { ZoneComparison::Skipped })
    }

    /// Returns a server's answer to the SOA query, and the lines that describe how it differs.
    async fn compare_on(&self, server: &Server, zone: &Name, content: &Content) -> (Answer, Vec<String>) {
        let (at, answer) = (&server.known.at, self.poll(server, zone).await);
        let mut lines = Vec::new();
        let Answer::Serial(serial) = answer else {
            lines.extend((answer == Answer::NoZone).then(|| format!("{zone} on {at}: the zone is missing")));
            return (answer, lines);
        };
        if let Some(difference) = Difference::of(&self.pool, content.serial, answer) {
            let difference = difference.as_str();
            lines.push(format!(
                "{zone} on {at}: serial {serial} is {difference}; the database has {}",
                content.serial
            ));
        }
        let xfr = &self.config.xfr;
        let limits = TransferLimits {
            wait: xfr.timeout,
            total: xfr.total_timeout,
            octets: usize::MAX,
            records: usize::MAX,
        };
        let served = if has_own_serials(&self.pool) {
            Err(String::from("the pool's servers change the zones"))
        } else {
            let arrived =
                self.dependencies.transfers.transfer(at, zone, &limits, server.signer.as_ref()).await;
            arrived
                .map(|arrived| Content::transferred(zone, arrived))
                .map_err(|error| format!("AXFR failed: {error}"))
        };
        match served {
            Ok(served) => {
                let count = content.differences(&served).count();
                lines.extend((count > 0).then(|| format!("{zone} on {at}: {count} records differ")));
                lines.extend(
                    content.differences(&served).take(MAX_PRINTED_RECORDS).map(|line| format!("  {line}")),
                );
            }
            Err(error) => {
                let mut tally = server.tally.lock();
                tally.only_serial += 1;
                tally.transfer_error = error;
            }
        }
        (answer, lines)
    }

    async fn poll(&self, server: &Server, zone: &Name) -> Answer {
        let is_left_out = server.tally.lock().timeouts_in_a_row >= MAX_TIMEOUTS;
        // TCP, because there is no second attempt for a lost datagram.
        let (at, through, timeout) =
            (&server.known.at, self.dependencies.exchange.as_ref(), self.config.poll_timeout);
        let answer = match server.signer.clone() {
            _ if is_left_out => None,
            Some(by) => Some(poll_serial(&Signed { through, by }, at, zone, true, timeout).await),
            None => Some(poll_serial(through, at, zone, true, timeout).await),
        };
        let mut tally = server.tally.lock();
        match answer {
            None | Some(PollAnswer::NoAnswer(_)) => {
                tally.timeouts_in_a_row = tally.timeouts_in_a_row.saturating_add(1);
                tally.unanswered += 1;
                Answer::Unknown
            }
            Some(answer) => {
                tally.timeouts_in_a_row = 0;
                if let PollAnswer::Serial(serial) = answer { Answer::Serial(serial) } else { Answer::NoZone }
            }
        }
    }

    /// Describes the copies that are ahead of the zone, so that a repair does not replace keys that the database lacks.
    async fn newer_copies(&self, zone: &Zone, answers: &[(NameserverId, Answer)]) -> Vec<NewerCopy> {
        let mut copies = Vec::new();
        for (Server { known, signer, .. }, (_, answer)) in self.servers.iter().zip(answers) {
            let Some(serial) = ahead_of(zone.serial, *answer).filter(|_| !has_own_serials(&self.pool)) else {
                continue;
            };
            let (exchange, timeout) = (self.dependencies.exchange.as_ref(), self.config.poll_timeout);
            let keys = served_keys(exchange, (&known.at, signer.clone()), &zone.name, true, timeout).await;
            copies.push(NewerCopy { server: known.at.clone(), is_outside: false, serial, keys });
        }
        copies
    }

    async fn repair(
        &self,
        tx: &mut dyn Tx,
        id: ZoneId,
        answers: &[(NameserverId, Answer)],
    ) -> Result<(), StoreError> {
        let now = self.dependencies.clock.now();
        let Some((mut zone, check)) = serial_checks::lock(tx, id).await? else { return Ok(()) };
        examine(tx, &mut zone, check, answers, now).await?;
        recheck::repair(tx, &[id], Some(now)).await.map(drop)
    }

    /// Prints the zones that targets have and the database lacks. With `remove`, they are removed from the targets.
    /// Returns the number of problems that remain.
    ///
    /// # Errors
    /// If the database fails.
    pub async fn find_unknown_zones(&self, remove: bool, print: &dyn Fn(&str)) -> Result<u64, StoreError> {
        self.find_unknown_zones_boxed(remove, print).await
    }

    /// Boxed, so that a calling crate does not compile it again.
    #[inline(never)]
    fn find_unknown_zones_boxed<'a>(
        &'a self,
        remove: bool,
        print: &'a dyn Fn(&str),
    ) -> LocalBoxFuture<'a, Result<u64, StoreError>> {
        Box::pin(self.list_targets(remove, print))
    }

    async fn list_targets(&self, remove: bool, print: &dyn Fn(&str)) -> Result<u64, StoreError> {
        let search = original::find(
            &self.store,
            &self.dependencies,
            self.heartbeat_interval,
            original::Search::OF_COMMAND,
        );
        if remove && let Some((at, _)) = search.await? {
            print(&format!("no zone is removed: this database is a copy of that of the deployment at {at}"));
            return Ok(1);
        }
        let mut problems = 0;
        for target in self.pool.targets.iter().filter(|target| target.driver != "native") {
            let subject = format!("{} target {}", target.driver, target.notify_at());
            let listed = async {
                let backend = self.dependencies.backends.build_guarded(target, self.has_catalog)?;
                Ok::<_, BackendError>((backend.list_zones().await?, backend))
            };
            match listed.await {
                Ok((Some(names), backend)) => {
                    let remover = remove.then_some(backend.as_ref());
                    problems += self.report_unknown(&subject, &names, remover, print).await?;
                }
                Ok((None, _)) => {
                    print(&format!("{subject}: its driver cannot list zones that the database lacks"));
                }
                Err(error) => {
                    problems += 1;
                    print(&format!("{subject}: failed to list its zones: {error}"));
                }
            }
        }
        Ok(problems)
    }

    async fn report_unknown(
        &self,
        subject: &str,
        names: &[Name],
        remover: Option<&dyn Backend>,
        print: &dyn Fn(&str),
    ) -> Result<u64, StoreError> {
        let mut unknown = BTreeSet::new();
        for names in names.chunks(BATCH_SIZE as usize) {
            unknown.extend(self.store.read(|tx| Box::pin(published::names_without_zone(tx, names))).await?);
        }
        // A server may refuse to remove a zone before its children.
        let mut unknown = Vec::from_iter(unknown);
        unknown.sort_by_key(|name| Reverse(name.label_count()));
        let (mut problems, mut parents) = (0, BTreeSet::new());
        for name in unknown {
            let mut outcome = Err(String::new());
            if let Some(backend) = remover {
                let objection = self.saver.save_before_removal(&self.pool, &name).await?;
                // A project may have created the zone since the list was read.
                let again = self.store.read(|tx| Box::pin(published::find(tx, &name))).await?;
                if !again.is_empty() {
                    continue;
                }
                let zone = ZoneSpec { id: ZoneId::random(), name: name.clone() };
                let removed = match objection {
                    Some(objection) => Err(objection),
                    None => remove(backend, &zone, parents.contains(&name))
                        .await
                        .map_err(|error| error.to_string()),
                };
                if removed.is_ok() {
                    parents.extend(name.ancestors());
                }
                outcome = removed
                    .map(|()| String::from("; removed"))
                    .map_err(|error| format!("; not removed: {error}"));
            }
            problems += u64::from(outcome.is_err());
            let (Ok(outcome) | Err(outcome)) = outcome;
            print(&format!("{subject} has {name}, which the database lacks{outcome}"));
        }
        Ok(problems)
    }
}

/// A server may still be deleting the zone's child, and refuses to delete its parent until then.
async fn remove(backend: &dyn Backend, zone: &ZoneSpec, had_child: bool) -> Result<(), BackendError> {
    let deadline = Instant::now() + CHILD_REMOVAL_TIMEOUT;
    loop {
        match backend.ensure_absent(zone, false).await {
            Err(_) if had_child && Instant::now() < deadline => sleep(RETRY_DELAY).await,
            outcome => return outcome.map(drop),
        }
    }
}
