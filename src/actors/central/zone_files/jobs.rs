//! Runs imports as durable jobs, and records exports, for [`crate::actors::central::api::tasks`].
//!
//! An import fails after 10 crashes, plus one for each 4000 recordsets that it has written.
//!
//! Invariants:
//! - A job is stored before it is acknowledged. After a crash it is resumed once its claim expires.
//! - Work and progress commit in one transaction, so each step runs once.

use std::time::Duration;

use ordain_domain::auth::identity::Identity;
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::zonefile::Report;
use ordain_domain::dnssec::move_in::Choices;
use ordain_domain::ids::TaskId;
use ordain_domain::page::Page;
use ordain_domain::tenancy::quota::Resource;
use ordain_domain::zone::task::{Task, TaskKind, TaskOutcome, TaskStatus};
use ordain_runtime::sync::fair_limit::{Limits, Permit, Ticket};
use ordain_runtime::sync::spawn::spawn_boxed;
use ordain_runtime::telemetry::operation;
use ordain_store::Tx;
use ordain_store::repo::admin::quotas;
use ordain_store::repo::tasks::Held;
use ordain_store::repo::{fences, imports, tasks, zones};

use super::claim::{CLAIM_TTL, taken_over};
use super::import::{self, ImportOrder};
use super::signing;
use crate::actors::central::api::imports::StartImport;
use crate::actors::central::api::tasks::{
    CreateExport, CreateImport, DeleteTask, FindTasks, GetTask, RunTasks,
};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::zones::admission;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, FaultCode, Handle, Message};

/// Claims after which a job fails, since it may be crashing the process. Each written batch allows one more.
const MAX_ATTEMPTS: u64 = 10;
/// How long the parts of an upload wait for their job.
const UPLOAD_TTL: Duration = Duration::from_secs(3600);
/// The jobs that one central runs at a time, of which a project gets at most two.
pub(crate) const JOB_LIMITS: Limits = Limits { running: 4, ..Limits::NONE };

impl Handle<CreateExport> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateExport) -> Result<Task, Fault> {
        let zone = self.visible_zone(cx, m.zone_id).await?;
        self.allow_zone(cx, Rule::GetZone, &zone)?;
        self.allow_zone(cx, Rule::CreateZoneExport, &zone)?;
        let task = Task { zone_id: Some(zone.id), ..self.new_task(cx, TaskKind::Export)? };
        self.once::<CreateExport, _, _>(cx, |tx| {
            Box::pin(async {
                let zone = zones::get_any(tx, m.zone_id).await?.ok_or_else(refusals::zone_not_found)?;
                if let Some(owner) = &zone.project_id {
                    let quotas = quotas::effective(tx, owner, self.config.quota_rules()).await?;
                    refusals::check_quotas(&quotas, &[(Resource::ApiExportSize, zone.recordset_count)])?;
                }
                let accepted = self.accept(tx, cx, &task, "").await?;
                // The file is written when it is read, so the job ends here. The reply says PENDING, as Designate's does.
                let now = task.created_at;
                if let Some(held) = tasks::hold(tx, task.id, now, now.plus(CLAIM_TTL)).await? {
                    self.complete_export(tx, &held).await?;
                }
                Ok(accepted)
            })
        })
        .await
    }
}

impl Handle<GetTask> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetTask) -> Result<Task, Fault> {
        let rule = match m.kind {
            TaskKind::Import => Rule::GetZoneImport,
            TaskKind::Export => Rule::GetZoneExport,
        };
        self.allow(cx, rule, &Target::owned_by(cx.caller.project.as_ref()))?;
        self.task(cx, m.kind, m.id).await
    }
}

impl Handle<FindTasks> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindTasks) -> Result<Page<Task>, Fault> {
        let rule = match m.kind {
            TaskKind::Import => Rule::FindZoneImports,
            TaskKind::Export => Rule::FindZoneExports,
        };
        self.allow(cx, rule, &Target::owned_by(cx.caller.project.as_ref()))?;
        let scope = scope(cx);
        let find = self.store.read(|tx| Box::pin(tasks::find(tx, m.kind, &scope, &m.filter, &m.page)));
        Ok(find.await?)
    }
}

impl Handle<DeleteTask> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteTask) -> Result<(), Fault> {
        let (rule, event) = match m.kind {
            TaskKind::Import => (Rule::DeleteZoneImport, "dns.zone_import.delete"),
            TaskKind::Export => (Rule::DeleteZoneExport, "dns.zone_export.delete"),
        };
        self.allow(cx, rule, &Target::owned_by(cx.caller.project.as_ref()))?;
        let (scope, now) = (scope(cx), self.clock.now());
        self.once::<DeleteTask, _, _>(cx, |tx| {
            Box::pin(async {
                let task = tasks::get(tx, m.kind, m.id, &scope).await?;
                let task = task.ok_or_else(|| refusals::task_not_found(m.kind))?;
                tasks::delete(tx, m.id).await?;
                zones::discard(tx, import::zone_of(m.id), now).await?;
                self.emit(tx, cx, Event::of(event, resource::task(&task)), now).await?;
                Ok(())
            })
        })
        .await
    }
}

impl Handle<RunTasks> for CentralService {
    async fn handle(&self, cx: &Cx, m: RunTasks) -> Result<u64, Fault> {
        self.allow_housekeeping(cx)?;
        let now = self.clock.now();
        let free = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    fences::claim(tx, "tasks", m.token).await?;
                    imports::discard_abandoned(tx, now.minus(UPLOAD_TTL)).await?;
                    Ok::<_, CentralError>(tasks::free_with_projects(tx, now, m.limit).await?)
                })
            })
            .await?;
        let mut taken = 0;
        for (id, project) in free {
            // A job whose project has no free permit waits for one, here or on another instance.
            let Some(permit) = self.jobs.admit(&project).ok().and_then(Ticket::try_run) else { continue };
            taken += u64::from(self.run(id, permit).await?);
        }
        Ok(taken)
    }
}

impl CentralService {
    /// Stores and starts an import, whose `last` part completes the stored ones.
    pub(crate) async fn accept_import<M: Message>(
        &self,
        cx: &Cx,
        StartImport { name, attributes, last }: StartImport,
        choices: Option<Choices>,
        force: bool,
    ) -> Result<Task, Fault> {
        self.allow(cx, Rule::CreateZoneImport, &Target::owned_by(cx.caller.project.as_ref()))?;
        let request = CreateImport { zonefile: String::new(), attributes };
        let parts = last.part.saturating_add(1);
        let mut task = self.new_task(cx, TaskKind::Import)?;
        task.id = last.id;
        let id = task.id;
        let signing = match &choices {
            Some(choices) => {
                let sealed = self.store.transact(|tx| Box::pin(signing::seal(tx, id, choices)));
                Some(sealed.await?)
            }
            None => None,
        };
        let (caller, privileges) = ((*cx.caller).clone(), self.privileges(cx)?);
        let order =
            ImportOrder { request, caller, scope: cx.caller.scope, privileges, name, parts, signing, force };
        let body = serde_json::to_string(&order).map_err(|error| {
            Fault::internal("unknown", format!("failed to encode the import job: {error}"))
        })?;
        let limits = self.limits();
        let accepted = self
            .once::<M, _, _>(cx, |tx| {
                Box::pin(async {
                    // Reject attributes that match no pool now, instead of failing the job later.
                    let attributes = &order.request.attributes;
                    if !attributes.is_empty() {
                        admission::pool_for(tx, &limits, order.privileges, attributes).await?;
                    }
                    imports::add_part(tx, task.id, last.part, &last.bytes, task.created_at).await?;
                    if imports::extent(tx, task.id).await?.0 != parts {
                        return Err(refusals::bad_request("The upload took longer than an hour").into());
                    }
                    Ok(self.accept(tx, cx, &task, &body).await?)
                })
            })
            .await?;
        self.spawn_job(&accepted);
        Ok(accepted)
    }

    /// Returns the job if it is visible to the caller, otherwise "not found".
    pub(crate) async fn task(&self, cx: &Cx, kind: TaskKind, id: TaskId) -> Result<Task, Fault> {
        let scope = scope(cx);
        let get = self.store.read(|tx| Box::pin(tasks::get(tx, kind, id, &scope)));
        get.await?.ok_or_else(|| refusals::task_not_found(kind))
    }

    fn new_task(&self, cx: &Cx, kind: TaskKind) -> Result<Task, Fault> {
        Ok(Task {
            id: TaskId::random(),
            kind,
            project_id: Some(cx.caller.project.clone().ok_or_else(refusals::missing_project)?),
            zone_id: None,
            status: TaskStatus::Pending,
            message: None,
            location: None,
            version: 1,
            created_at: self.clock.now(),
            updated_at: None,
        })
    }

    async fn accept(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        task: &Task,
        body: &str,
    ) -> Result<Task, ordain_store::StoreError> {
        tasks::insert(tx, task, body).await?;
        let event = match task.kind {
            TaskKind::Import => "dns.zone_import.create",
            TaskKind::Export => "dns.zone_export.create",
        };
        self.emit(tx, cx, Event::of(event, resource::task(task)), task.created_at).await?;
        Ok(task.clone())
    }

    /// Runs a job in the background. If this instance stops first, another one resumes it.
    fn spawn_job(&self, task: &Task) {
        let (central, id, project) = (self.clone(), task.id, task.project_id.clone());
        spawn_boxed(async move {
            let Ok(ticket) = central.jobs.admit(&project) else { return };
            let permit = ticket.run().await;
            if let Err(fault) = operation::scope("zone_file_job", None, central.run(id, permit)).await {
                tracing::info!(task = %id, %fault, "zone import or export interrupted; it will be resumed");
            }
        });
    }

    /// Claims and runs a job. Returns false if it could not be claimed.
    async fn run(&self, id: TaskId, permit: Permit) -> Result<bool, Fault> {
        let mut permit = Some(permit);
        let now = self.clock.now();
        let held = self.store.transact(|tx| Box::pin(tasks::hold(tx, id, now, now.plus(CLAIM_TTL)))).await?;
        let Some(mut held) = held else { return Ok(false) };
        operation::add_project(held.task.project_id.as_ref());
        let body = std::mem::take(&mut held.body);
        // The fencing token starts at 1 and grows by one with each claim, so it also counts the attempts.
        let attempts = held.hold;
        let written_batches = held.progress / import::BATCH_SIZE as u64;
        let order = match held.task.kind {
            _ if attempts > MAX_ATTEMPTS + written_batches => {
                Err(Fault::internal("unknown", "too many attempts"))
            }
            TaskKind::Import => serde_json::from_str::<ImportOrder>(&body)
                .map(Some)
                .map_err(|error| Fault::internal("unknown", error.to_string())),
            TaskKind::Export => Ok(None),
        };
        drop(body);
        let (mut caller, mut report) = (Identity::system(), Report::default());
        let done = match order {
            Ok(Some(order)) => {
                caller = order.caller.clone();
                tokio::select! {
                    // Prefer the result: completing the job also ends the claim.
                    biased;
                    done = self.import(&held, order, &mut permit, &mut report) => done,
                    lost = self.renew_claim(&held) => Err(lost),
                }
            }
            // An earlier release has stored this export as PENDING.
            Ok(None) => {
                self.store.transact(|tx| Box::pin(self.complete_export(tx, &held))).await.map_err(Fault::from)
            }
            Err(fault) => Err(fault),
        };
        match done {
            Ok(()) => Ok(true),
            Err(fault) if is_transient(&fault) => Err(fault),
            Err(fault) => {
                if report.errors.total() == 0 {
                    report.errors.add(None, import::message(&fault));
                }
                let outcome = TaskOutcome {
                    status: TaskStatus::Error,
                    message: report.errors.summary("error"),
                    zone_id: None,
                    location: None,
                };
                let cx = Cx::new(caller, CLAIM_TTL);
                self.store
                    .transact(|tx| {
                        Box::pin(async {
                            imports::set_report(tx, id, &report).await?;
                            self.finish_job(tx, &cx, &held, &outcome).await?;
                            Ok::<_, CentralError>(zones::discard(tx, import::zone_of(id), now).await?)
                        })
                    })
                    .await?;
                Ok(true)
            }
        }
    }

    /// Renews the claim periodically. Resolves when the claim is lost.
    async fn renew_claim(&self, held: &Held) -> Fault {
        loop {
            tokio::time::sleep(CLAIM_TTL / 3).await;
            let until = self.clock.now().plus(CLAIM_TTL);
            let renew =
                self.store.transact(|tx| Box::pin(tasks::extend_lease(tx, held.task.id, held.hold, until)));
            match renew.await {
                Ok(true) => {}
                Ok(false) => return taken_over(),
                // The job's own transactions detect a lost claim.
                Err(error) => tracing::info!(task = %held.task.id, %error, "failed to renew job claim"),
            }
        }
    }

    /// Records a job's outcome in the transaction that completes it.
    pub(crate) async fn finish_job(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        held: &Held,
        outcome: &TaskOutcome,
    ) -> Result<(), CentralError> {
        let now = self.clock.now();
        let Some(task) = tasks::finish(tx, held.task.id, held.hold, outcome, now).await? else {
            return Err(taken_over().into());
        };
        let event = match task.kind {
            TaskKind::Import => "dns.zone_import.update",
            TaskKind::Export => "dns.zone_export.update",
        };
        self.emit(tx, cx, Event::of(event, resource::task(&task)), now).await?;
        Ok(())
    }

    async fn complete_export(&self, tx: &mut dyn Tx, held: &Held) -> Result<(), CentralError> {
        let outcome = TaskOutcome {
            status: TaskStatus::Complete,
            message: None,
            zone_id: None,
            location: Some(format!("designate://v2/zones/tasks/exports/{}/export", held.task.id)),
        };
        self.finish_job(tx, &Cx::new(Identity::system(), CLAIM_TTL), held, &outcome).await
    }
}

fn is_transient(fault: &Fault) -> bool {
    matches!(fault.code, FaultCode::Unavailable | FaultCode::Timeout | FaultCode::Overloaded)
}
