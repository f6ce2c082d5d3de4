//! Handlers for [`crate::actors::central::api::imports`]: stores uploaded zone files, and returns imports with their
//! reports.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::dns::zonefile::Report;
use ordain_domain::ids::TaskId;
use ordain_domain::page::Page;
use ordain_domain::zone::task::{Task, TaskKind};
use ordain_store::repo::imports;

use super::claim::taken_over;
use crate::actors::central::CentralService;
use crate::actors::central::api::imports::{
    AddImportPart, DiscardUpload, FindImports, GetImport, ImportTask, StartImport,
};
use crate::actors::central::api::tasks::{FindTasks, GetTask};
use crate::actors::central::error::CentralError;
use crate::actors::central::refusals;
use crate::transport::{Cx, Fault, Handle};

/// Bytes of warnings and errors on one page of a list, which has to fit in a message.
const MAX_PAGE_BYTES: usize = 4 << 20;
/// Reports per query.
const REPORTS_PER_QUERY: usize = 64;

impl Handle<AddImportPart> for CentralService {
    async fn handle(&self, cx: &Cx, m: AddImportPart) -> Result<(), Fault> {
        self.allow(cx, Rule::CreateZoneImport, &Target::owned_by(cx.caller.project.as_ref()))?;
        cx.caller.project.as_ref().ok_or_else(refusals::missing_project)?;
        let now = self.clock.now();
        let add = self.store.transact(|tx| Box::pin(imports::add_part(tx, m.id, m.part, &m.bytes, now)));
        Ok(add.await?)
    }
}

impl Handle<DiscardUpload> for CentralService {
    async fn handle(&self, cx: &Cx, m: DiscardUpload) -> Result<(), Fault> {
        self.allow(cx, Rule::CreateZoneImport, &Target::owned_by(cx.caller.project.as_ref()))?;
        let discard = self.store.transact(|tx| Box::pin(imports::discard(tx, m.id)));
        Ok(discard.await?)
    }
}

impl Handle<StartImport> for CentralService {
    async fn handle(&self, cx: &Cx, m: StartImport) -> Result<Task, Fault> {
        self.accept_import::<StartImport>(cx, m, None, false).await
    }
}

impl Handle<GetImport> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetImport) -> Result<ImportTask, Fault> {
        let task = self.handle(cx, GetTask { kind: TaskKind::Import, id: m.id }).await?;
        self.with_reports(vec![task]).await?.pop().ok_or_else(|| refusals::task_not_found(TaskKind::Import))
    }
}

impl Handle<FindImports> for CentralService {
    async fn handle(
        &self,
        cx: &Cx,
        FindImports { filter, page }: FindImports,
    ) -> Result<Page<ImportTask>, Fault> {
        let found = self.handle(cx, FindTasks { kind: TaskKind::Import, filter, page }).await?;
        Ok(Page { items: self.with_reports(found.items).await?, total: found.total })
    }
}

impl CentralService {
    /// Reads an uploaded file, holding only one part besides the result.
    pub(super) async fn uploaded(&self, id: TaskId, parts: u32) -> Result<Vec<u8>, Fault> {
        let read = self.store.read(|tx| {
            Box::pin(async {
                let mut bytes = Vec::with_capacity(imports::extent(tx, id).await?.1);
                for part in 0..parts {
                    bytes.append(&mut imports::part(tx, id, part).await?.ok_or_else(taken_over)?);
                }
                Ok::<_, CentralError>(bytes)
            })
        });
        Ok(read.await?)
    }

    async fn with_reports(&self, tasks: Vec<Task>) -> Result<Vec<ImportTask>, Fault> {
        let (mut found, mut bytes) = (Vec::with_capacity(tasks.len()), 0);
        for tasks in tasks.chunks(REPORTS_PER_QUERY) {
            // A job that was pending may have finished since; its report must not precede its status.
            let finished = tasks.iter().filter(|task| task.message.is_some());
            let ids: Vec<TaskId> = finished.map(|task| task.id).collect();
            let read = self.store.read(|tx| Box::pin(imports::reports(tx, &ids)));
            let mut reports = read.await?;
            for task in tasks {
                let mut report: Report = reports.remove(&task.id).unwrap_or_default();
                for findings in [&mut report.warnings, &mut report.errors] {
                    bytes += findings.listed().iter().map(|finding| finding.message.len()).sum::<usize>();
                    if bytes > MAX_PAGE_BYTES {
                        findings.keep_only_total();
                    }
                }
                found.push(ImportTask { task: task.clone(), report });
            }
        }
        Ok(found)
    }
}
