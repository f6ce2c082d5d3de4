//! A zone is made of a file, piece by piece, and shown when it is whole.
//!
//! Invariants: all or nothing; what the API would refuse of a recordset is refused here, too. A piece and that it is written
//! are one transaction, under the number of the hold, so that whoever takes the job up goes on after it: each piece is
//! written once. Until the last one the zone is hidden, and what is written of one that comes to nothing is given up.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tokio::task::spawn_blocking;

use super::claim::{HOLD, taken_over};
use super::reader::{ImportFile, Sets};
use super::validate::{self, Ground, Weight};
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

/// Most characters of a cause that is told.
const MAX_CAUSE: usize = 130;
/// Recordsets of a piece: others who write have to wait for it.
pub(crate) const PIECE: usize = 4000;

/// What the client is told of a refusal.
pub(crate) fn message(fault: &Fault) -> String {
    let cause = fault.message.as_deref().unwrap_or(&fault.kind);
    match fault.kind.as_ref() {
        "duplicate_zone" => "Duplicate zone.".to_owned(),
        "zone_file" | "invalid_ttl" | "over_quota" | "export_size" => cause.to_owned(),
        _ => {
            let cause: String = cause.chars().take(MAX_CAUSE).collect();
            format!("An undefined error occurred. {cause}")
        }
    }
}

/// The zone that an import makes: whoever takes it up has to find what there is of it.
pub(crate) fn zone_of(task: TaskId) -> ZoneId {
    task.uuid().into()
}

/// What an import needs to know.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct ImportOrder {
    pub(crate) request: CreateImport,
    pub(crate) caller: Identity,
    pub(crate) privileges: Privileges,
}

impl CentralService {
    /// Does an import that is held here.
    pub(crate) async fn import(&self, held: &Held, order: ImportOrder) -> Result<(), Fault> {
        let ImportOrder { request, caller, privileges } = order;
        let project = caller.project.clone().ok_or_else(refusals::missing_project)?;
        let supported = self.config.supported_record_type.clone();
        let file = Arc::new(apart(move |over| ImportFile::read(request.zonefile, &supported, over)).await??);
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
        let (admitted, weight) = self.weigh(&new, privileges, &file).await?;
        self.write_pieces(held, &new, &admitted, &file).await?;
        let (serial, children) = (file.soa.serial, validate::children(&admitted));
        new.imported = Some(Imported { serial, weight, children });
        new.now = self.clock.now();
        self.show(held, &new, caller).await
    }

    /// Looks whether the zone may be, before anything of it is written.
    async fn weigh(
        &self,
        new: &NewZone,
        privileges: Privileges,
        file: &Arc<ImportFile>,
    ) -> Result<(Admitted, Weight), Fault> {
        let admit = self.store.read(|tx| {
            Box::pin(async {
                admission::admit(tx, &new.limits, privileges, &new.project, &new.request, false).await
            })
        });
        let admitted: Admitted = admit.await?;
        let ground = Ground {
            children: validate::children(&admitted),
            min_ttl: new.limits.min_ttl,
            low_ttl: privileges.low_ttl,
            max_name_len: self.config.max_recordset_name_len,
        };
        let file = Arc::clone(file);
        let weight = apart(move |over| ground.weigh(&file, over)).await??;
        let check = self
            .store
            .read(|tx| Box::pin(async { validate::within_quota(tx, new, weight.sets, weight).await }));
        check.await?;
        Ok((admitted, weight))
    }

    /// Writes the recordsets that are not written yet.
    async fn write_pieces(
        &self,
        held: &Held,
        new: &NewZone,
        admitted: &Admitted,
        file: &Arc<ImportFile>,
    ) -> Result<(), Fault> {
        let zone = creation::new_zone(new, admitted, file.soa.serial, 0);
        let (mut sets, mut skip, mut done) = (Sets::of(Arc::clone(file)), held.progress, held.progress);
        loop {
            let (after, read) = apart(move |_| {
                let read = sets.next(PIECE);
                (sets, read)
            })
            .await?;
            sets = after;
            let piece = read?;
            if piece.is_empty() {
                return Ok(());
            }
            let count = piece.len() as u64;
            let known = count.min(skip);
            skip -= known;
            let known = usize::try_from(known).unwrap_or(usize::MAX);
            let ids = RecordsetId::ascending(self.clock.now(), piece.len());
            let rows: Vec<_> = piece
                .into_iter()
                .skip(known)
                .zip(ids)
                .map(|(set, id)| validate::row(set, new, &zone, id))
                .collect();
            if rows.is_empty() {
                continue;
            }
            let progress = done + rows.len() as u64;
            let until = self.clock.now().plus(HOLD);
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

    /// Makes the zone one that is there.
    async fn show(&self, held: &Held, new: &NewZone, caller: Identity) -> Result<(), Fault> {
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
                    self.settle(tx, &cx, held, &outcome).await?;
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

/// Tells a thread when nobody waits any more for what it works on.
#[derive(Default)]
struct Over(Arc<AtomicBool>);

impl Drop for Over {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Relaxed);
    }
}

/// Runs what takes long where nobody else has to wait for it. It is to look now and then whether it is over.
async fn apart<T: Send + 'static>(work: impl FnOnce(&AtomicBool) -> T + Send + 'static) -> Result<T, Fault> {
    let over = Over::default();
    let seen = Arc::clone(&over.0);
    spawn_blocking(move || work(&seen)).await.map_err(|error| Fault::internal("unknown", error.to_string()))
}
