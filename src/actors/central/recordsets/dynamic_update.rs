//! Applies dynamic updates (RFC 2136). Concurrent small updates of a zone share a transaction.
//!
//! The API can create a recordset without records. Such a recordset may be in the way of a new CNAME, or may be a
//! CNAME in the way of other data. An update then deletes the empty recordset, if its key may change that type.
//!
//! Up to 32 concurrent updates share a serial.
//!
//! Invariants:
//! - An update's key and prerequisites are checked under the zone's lock, against the result of the updates before it.
//!   The names of a large update are matched against the key's patterns before that, since a key never changes.
//! - Each update is one change set with its own generation. A rejected one writes nothing.
//! - No outcome is reported before the whole batch is durable, because a rejection may depend on an earlier update.
//! - The transaction also publishes an unsigned zone, and a signed one goes to the signer at once. This includes earlier
//!   changes, since an update that finds its records already stored changes nothing and is read back all the same.

use std::collections::BTreeSet;
use std::sync::Arc;

use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::ZoneId;
use ordain_domain::violation::PathElement;
use ordain_domain::zone::changeset::{Effect, Item, ItemOutcome, MAX_SMALL_ITEMS, Subject};
use ordain_domain::zone::history::UPDATE_KEY_PREFIX;
use ordain_domain::zone::update::key::{Grant, UpdateKey};
use ordain_domain::zone::update::{self, Rules, UpdateError};
use ordain_store::repo::recordsets::{self, ChangesetContext, RecordsetKey};
use ordain_store::repo::zones::update_keys;
use ordain_store::{StoreError, Tx};
use tokio::sync::oneshot;

use super::changeset::Changeset;
use super::prepared::Prepared;
use super::pushed_ds::without_ds_of_children;
use super::restored::Restored;
use super::rules::Source;
use super::signing_data;
use crate::actors::central::api::updates::ApplyUpdate;
use crate::actors::central::batching::{self, BatchGuard, Queues};
use crate::actors::central::error::CentralError;
use crate::actors::central::publishing::immediate::{FollowUp, Publisher};
use crate::actors::central::writer::ZoneWriter;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

type Outcome = Result<(), UpdateError>;
/// The outcome of each update of a transaction. `None` marks one that was left out.
type Outcomes = Vec<Option<Outcome>>;

#[derive(Debug)]
pub(crate) struct Job {
    cx: Cx,
    prepared: Prepared,
    message: ApplyUpdate,
}

pub(crate) type Queued = (Arc<Job>, oneshot::Sender<Result<Outcome, Fault>>);

pub(crate) fn queues() -> Arc<Queues<ZoneId, Queued>> {
    Queues::new("apply_update", |central, zone, batch, guard| {
        Box::pin(central.update_zone(zone, batch, guard))
    })
}

impl Handle<ApplyUpdate> for CentralService {
    async fn handle(&self, cx: &Cx, message: ApplyUpdate) -> Result<Option<UpdateError>, Fault> {
        if !cx.caller.system {
            return Err(Fault::forbidden("forbidden", "Only mdns may send this message"));
        }
        let zone = message.zone_id;
        let prepared = match self.prepare_update(cx, &message).await? {
            Ok(prepared) => prepared,
            Err(error) => return Ok(Some(error)),
        };
        let job = Arc::new(Job { cx: cx.clone(), prepared, message });
        let attempt = || async {
            if job.prepared.is_large() {
                return self.update_alone(zone, &job).await;
            }
            self.updates.call(self, zone, |reply| (Arc::clone(&job), reply)).await
        };
        Ok(self.run_prepared(cx, &job.prepared, attempt).await?.err())
    }
}

impl CentralService {
    /// Lets a large update wait for those of its key's project, and checks its names.
    async fn prepare_update(&self, cx: &Cx, m: &ApplyUpdate) -> Result<Result<Prepared, UpdateError>, Fault> {
        self.work.publishing.prepare(&[m.zone_id]).await?;
        let access = cx.caller.write_access(m.zone_id);
        if m.update.prerequisites.len() + m.update.operations.len() <= MAX_SMALL_ITEMS {
            return Ok(Ok(Prepared::new(access, None)));
        }
        let mut keys = self.store.read(|tx| Box::pin(update_keys::get_all(tx, m.zone_id, [m.key]))).await?;
        let Some(key) = keys.pop() else {
            return Ok(Err(UpdateError::UnknownKey));
        };
        let prepared = Prepared::new(access, Some(self.large_write_permit(cx, Some(key.project_id)).await?));
        if key.grant.names.is_some() {
            let patterns = key.grant.patterns();
            for (name, _) in &m.update.operations {
                if let Err(error) = update::check_name(&patterns, name) {
                    return Ok(Err(error));
                }
                prepared.pause(cx).await?;
            }
        }
        Ok(Ok(prepared))
    }

    async fn update_zone(&self, zone: ZoneId, batch: Vec<Queued>, guard: BatchGuard<ZoneId, Queued>) {
        let jobs: Vec<&Job> = batch.iter().map(|(job, _)| &**job).collect();
        let done = self.store.transact_within(guard, |tx| Box::pin(self.update_in(tx, zone, &jobs))).await;
        let done = self.follow_up(zone, &jobs, done).await;
        let mut done = batching::split_results(done, jobs.iter().map(|job| &job.cx)).into_iter();
        for (job, reply) in batch {
            let outcome = match done.next().flatten() {
                Some(outcome) => outcome,
                None => self.update_alone(zone, &job).await,
            };
            // The caller may have been cancelled.
            drop(reply.send(outcome));
        }
    }

    async fn update_alone(&self, zone: ZoneId, job: &Job) -> Result<Outcome, Fault> {
        if job.cx.is_expired() {
            return Err(Fault::expired());
        }
        let jobs = [job];
        let done = self.store.transact(|tx| Box::pin(self.update_in(tx, zone, &jobs))).await;
        let mut done = self.follow_up(zone, &jobs, done).await?;
        done.pop().flatten().ok_or_else(Fault::expired)
    }

    /// Starts what a committed transaction has left to do, and returns its outcomes.
    async fn follow_up(
        &self,
        zone: ZoneId,
        jobs: &[&Job],
        done: Result<(Outcomes, FollowUp), StoreError>,
    ) -> Result<Outcomes, StoreError> {
        let (outcomes, follow_up) = done?;
        if follow_up == FollowUp::SignAndWakeWorker {
            self.work.publishing.sign_now(zone);
        }
        if let Some(job) = jobs.first().filter(|_| follow_up != FollowUp::Nothing) {
            self.nudge(&job.cx, zone).await;
        }
        Ok(outcomes)
    }

    /// Applies the updates in order.
    async fn update_in(
        &self,
        tx: &mut dyn Tx,
        id: ZoneId,
        jobs: &[&Job],
    ) -> Result<(Outcomes, FollowUp), StoreError> {
        let end = self.batch_end();
        let Some((zone, publisher)) = Publisher::lock(tx, id, self.clock.now()).await? else {
            return Ok((vec![Some(Err(UpdateError::UnknownKey)); jobs.len()], FollowUp::Nothing));
        };
        let key_ids: BTreeSet<_> = jobs.iter().map(|job| job.message.key).collect();
        let keys = update_keys::get_all(tx, id, key_ids).await?;
        let names: Vec<_> = jobs.iter().flat_map(|job| job.message.update.names()).collect();
        let (existing, has_dname) =
            recordsets::load_context_and_dname(tx, &zone, names.into_iter(), &[], self.config.quota_rules())
                .await?;
        let mut batch =
            Batch { central: self, writer: ZoneWriter::new(zone).with_dname(has_dname), existing };
        let mut done = Vec::with_capacity(jobs.len());
        for job in jobs {
            let has_time = done.is_empty() || !batching::has_ended(end);
            done.push(match keys.iter().find(|key| key.id == job.message.key) {
                _ if !has_time || job.cx.is_expired() => None,
                Some(key) => Some(batch.apply(tx, job, key).await?),
                None => Some(Err(UpdateError::UnknownKey)),
            });
        }
        let now = self.clock.now();
        let zone = batch.writer.save(tx, now).await?;
        let follow_up = match done.contains(&Some(Ok(()))) {
            true => self.work.publishing.publish_now(tx, zone, publisher, now).await?,
            false => FollowUp::Nothing,
        };
        Ok((done, follow_up))
    }
}

/// A locked zone, with the updates of this transaction so far.
struct Batch<'a> {
    central: &'a CentralService,
    writer: ZoneWriter,
    existing: ChangesetContext,
}

impl Batch<'_> {
    async fn apply(&mut self, tx: &mut dyn Tx, job: &Job, key: &UpdateKey) -> Result<Outcome, StoreError> {
        let config = &self.central.config;
        let types_only =
            job.prepared.is_large().then(|| Grant { names: None, types: key.grant.types.clone() });
        let rules = Rules {
            zone: &self.writer.zone().name,
            default_ttl: self.writer.zone().ttl,
            grant: types_only.as_ref().unwrap_or(&key.grant),
            min_ttl: config.min_ttl,
            supported: &config.supported_record_type,
        };
        let generated = signing_data::load(tx, self.writer.zone(), &job.message.update).await?;
        let items = match job.message.update.evaluate(&rules, self.existing.rows.values().chain(&generated)) {
            Ok(items) if items.is_empty() => return Ok(Ok(())),
            Ok(items) if items.len() > config.changeset_limit() => {
                return Ok(Err(refused(refusals::changeset_size(config.changeset_limit()), &[])));
            }
            Ok(items) => items,
            Err(error) => return Ok(Err(error)),
        };
        let items = without_ds_of_children(tx, self.writer.zone(), items).await?;
        // The key's grant replaces the policy rules. Managed records stay closed, since no flag is set.
        let user = Some(format!("{UPDATE_KEY_PREFIX}{}", key.name));
        let project = Some(key.project_id.clone());
        let cx = Cx { caller: Arc::new(Identity { user, project, ..Identity::system() }), ..job.cx.clone() };
        let changeset = Changeset {
            cx: &cx,
            prepared: &job.prepared,
            source: Source::Update,
            items: &items,
            existing: &self.existing,
            restored: &Restored::default(),
        };
        let effects = match self.central.write_changeset(tx, &mut self.writer, &changeset).await {
            Ok(effects) => effects,
            Err(CentralError::Refused(fault)) => return Ok(Err(refused(fault, &items))),
            Err(CentralError::Store(error)) => return Err(error),
        };
        for ItemOutcome { effect, recordset, .. } in effects {
            match effect {
                Effect::Deleted => self.existing.rows.remove(&RecordsetKey::from(&recordset)),
                _ => self.existing.rows.insert(RecordsetKey::from(&recordset), recordset),
            };
        }
        Ok(Ok(()))
    }
}

/// Reduces a change set's fault to its first error.
fn refused(fault: Fault, items: &[Item]) -> UpdateError {
    let Some(first) = fault.details.first() else {
        return UpdateError::Refused(fault.message.unwrap_or_else(|| fault.kind.into_owned()));
    };
    let item = items.iter().find(|item| first.path.get(1) == Some(&PathElement::Index(item.at)));
    UpdateError::Refused(match item.map(|item| &item.subject) {
        Some(Subject::Named(name, kind)) => format!("{name} {kind}: {}", first.message),
        _ => first.message.clone(),
    })
}
