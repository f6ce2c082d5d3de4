//! Imports a zone file in batches and makes the zone visible once it is complete.
//!
//! Invariants:
//! - An import is all or nothing: the zone stays hidden until the end and is discarded on failure.
//! - Recordsets are validated as in the API.
//! - Each batch commits with the job's progress, fenced by the claim number, so a resumed job writes it only once.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use super::claim::{CLAIM_TTL, taken_over};
use super::reader::{ImportFile, Sets};
use super::validate::{self, ImportRules, ImportSize};
use crate::actors::central::api::tasks::CreateImport;
use crate::actors::central::api::zones::CreateZone;
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::Event;
use crate::actors::central::zones::admission::{self, Admitted, Privileges};
use crate::actors::central::zones::creation::{self, Imported, NewZone};
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::identity::Identity;
use crate::domain::dns::ttl::Ttl;
use crate::domain::ids::{RecordsetId, TaskId, ZoneId};
use crate::domain::zone::task::{TaskOutcome, TaskStatus};
use crate::domain::zone::{SoaTimers, ZoneKind};
use crate::store::repo::tasks::{self, Held};
use crate::store::repo::{recordsets, zones};
use crate::transport::{Cx, Fault};

/// Maximum number of characters of an error cause shown to the client.
const MAX_CAUSE_CHARS: usize = 130;
/// Recordsets per transaction. Other writers wait while a batch is written.
pub(crate) const BATCH_SIZE: usize = 4000;

/// The job's error message for the client.
pub(crate) fn message(fault: &Fault) -> String {
    let cause = fault.message.as_deref().unwrap_or(&fault.kind);
    match fault.kind.as_ref() {
        "duplicate_zone" => "Duplicate zone.".to_owned(),
        "zone_file" | "invalid_ttl" | "over_quota" | "export_size" => cause.to_owned(),
        _ => {
            let cause: String = cause.chars().take(MAX_CAUSE_CHARS).collect();
            format!("An undefined error occurred. {cause}")
        }
    }
}

/// Derives the zone ID from the job ID, so that a resumed import finds the partial zone.
pub(crate) fn zone_of(task: TaskId) -> ZoneId {
    task.uuid().into()
}

/// The stored input of an import job.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ImportOrder {
    pub(crate) request: CreateImport,
    pub(crate) caller: Identity,
    pub(crate) privileges: Privileges,
}

impl CentralService {
    /// Runs an import that this instance has claimed.
    pub(crate) async fn import(&self, held: &Held, order: ImportOrder) -> Result<(), Fault> {
        let ImportOrder { request, caller, privileges } = order;
        let project = caller.project.clone().ok_or_else(refusals::missing_project)?;
        let supported = self.config.supported_record_type.clone();
        let file = Arc::new(
            run_blocking(move |cancel| ImportFile::read(request.zonefile, &supported, cancel)).await??,
        );
        let mut new = NewZone {
            id: zone_of(held.task.id),
            project,
            email: file.email.clone(),
            default_ttl: self.config.default_ttl,
            timers: SoaTimers { retry: file.soa.retry, expire: file.soa.expire, ..self.timers() },
            limits: self.limits(),
            privileges,
            now: self.clock.now(),
            request: CreateZone {
                name: file.name.clone(),
                kind: ZoneKind::Primary,
                email: Some(file.email.clone()),
                ttl: Some(match file.ttl {
                    Some(ttl) if ttl.seconds() > 0 => ttl,
                    _ => Ttl::from_wire(self.config.min_ttl),
                }),
                description: None,
                attributes: request.attributes,
                masters: Vec::new(),
            },
            imported: None,
        };
        let (admitted, size) = self.validate_import(&new, privileges, &file).await?;
        self.write_batches(held, &new, &admitted, &file).await?;
        let (serial, children) = (file.soa.serial, validate::children(&admitted));
        new.imported = Some(Imported { serial, size, children });
        new.now = self.clock.now();
        self.complete_import(held, &new, caller).await
    }

    /// Validates the zone, its recordsets and the quotas before anything is written.
    async fn validate_import(
        &self,
        new: &NewZone,
        privileges: Privileges,
        file: &Arc<ImportFile>,
    ) -> Result<(Admitted, ImportSize), Fault> {
        let admit = self.store.read(|tx| {
            Box::pin(async {
                admission::admit(tx, &new.limits, privileges, &new.project, &new.request, false).await
            })
        });
        let admitted: Admitted = admit.await?;
        let rules = ImportRules {
            children: validate::children(&admitted),
            min_ttl: new.limits.min_ttl,
            low_ttl: privileges.low_ttl,
            max_name_len: self.config.max_recordset_name_len,
        };
        let file = Arc::clone(file);
        let size = run_blocking(move |cancel| rules.validate_and_count(&file, cancel)).await??;
        let check =
            self.store.read(|tx| Box::pin(async { validate::within_quota(tx, new, size.sets, size).await }));
        check.await?;
        Ok((admitted, size))
    }

    /// Writes the recordsets, skipping those that an earlier attempt committed.
    async fn write_batches(
        &self,
        held: &Held,
        new: &NewZone,
        admitted: &Admitted,
        file: &Arc<ImportFile>,
    ) -> Result<(), Fault> {
        let zone = creation::new_zone(new, admitted, file.soa.serial, 0);
        let (mut sets, mut skip, mut done) = (Sets::of(Arc::clone(file)), held.progress, held.progress);
        loop {
            let (after, read) = run_blocking(move |_| {
                let read = sets.next(BATCH_SIZE);
                (sets, read)
            })
            .await?;
            sets = after;
            let batch = read?;
            if batch.is_empty() {
                return Ok(());
            }
            let count = batch.len() as u64;
            let skipped = count.min(skip);
            skip -= skipped;
            let skipped = usize::try_from(skipped).unwrap_or(usize::MAX);
            let ids = RecordsetId::ascending(self.clock.now(), batch.len());
            let rows: Vec<_> = batch
                .into_iter()
                .skip(skipped)
                .zip(ids)
                .map(|(set, id)| validate::row(set, new, &zone, id))
                .collect();
            if rows.is_empty() {
                continue;
            }
            let progress = done + rows.len() as u64;
            let until = self.clock.now().plus(CLAIM_TTL);
            self.store
                .transact(|tx| {
                    Box::pin(async {
                        if !tasks::proceed(tx, held.task.id, held.hold, progress, until).await? {
                            return Err(taken_over().into());
                        }
                        if done == 0 {
                            zones::hide(tx, &zone, new.now).await?;
                        }
                        Ok::<_, CentralError>(recordsets::insert_many(tx, &rows).await?)
                    })
                })
                .await?;
            done = progress;
        }
    }

    /// Makes the zone visible and completes the job.
    async fn complete_import(&self, held: &Held, new: &NewZone, caller: Identity) -> Result<(), Fault> {
        let cx = Cx::new(caller, Duration::from_secs(120));
        let created = self
            .store
            .transact(|tx| {
                Box::pin(async {
                    let created = creation::create(tx, new).await?;
                    self.emit(tx, &cx, Event::ZoneCreated(&created.zone), new.now).await?;
                    let outcome = TaskOutcome {
                        status: TaskStatus::Complete,
                        message: Some(format!("{} imported", created.zone.name)),
                        zone_id: Some(created.zone.id),
                        location: None,
                    };
                    self.finish_job(tx, &cx, held, &outcome).await?;
                    Ok::<_, CentralError>(created)
                })
            })
            .await?;
        for id in &created.touched {
            self.nudge(&cx, *id).await;
        }
        Ok(())
    }
}

/// Sets a cancellation flag when dropped.
#[derive(Default)]
struct CancelOnDrop(Arc<AtomicBool>);

impl Drop for CancelOnDrop {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Runs `work` on the blocking pool. It should poll the flag, which is set when the caller is cancelled.
async fn run_blocking<T: Send + 'static>(
    work: impl FnOnce(&AtomicBool) -> T + Send + 'static,
) -> Result<T, Fault> {
    let cancel = CancelOnDrop::default();
    let flag = Arc::clone(&cancel.0);
    spawn_blocking(move || work(&flag)).await.map_err(|error| Fault::internal("unknown", error.to_string()))
}
