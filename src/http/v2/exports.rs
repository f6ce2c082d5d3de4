//! `/v2/zones/tasks/exports`: zone file exports.
//!
//! Invariants:
//! - A file is a consistent snapshot of the zone, although it is read in chunks. Only one chunk is buffered.
//! - If a read fails midway, the connection is aborted so that the client cannot mistake the file for complete. HTTP/1.0
//!   could not show that, so there the whole file is read first, with a [permit](Ctx::large_body_permit).

use std::future::ready;
use std::rc::Rc;

use actix_web::HttpResponse;
use actix_web::http::Version;
use bytes::Bytes;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};
use ordain_domain::ids::{ProjectId, TaskId, ZoneId};
use ordain_domain::page::{PlainSortKey, TaskFilter};
use ordain_domain::zone::task::{Task, TaskKind};
use schemars::JsonSchema;
use serde::Serialize;

use super::collection::{Collection, PLAIN, page_request};
use super::imports::{FILTERS, task_filter};
use super::{HandlerResult, get_not_found, method_not_allowed};
use crate::actors::central::api::tasks::{
    CreateExport, DeleteTask, ExportOf, ExportPart, FindTasks, GetTask, ReadExport,
};
use crate::http::context::{Ctx, DnsCtx};
use crate::http::error::{ApiError, json};
use crate::http::extract::path_id::{ExportPath, ZoneExportPath, ZonePath};
use crate::http::link::{Link, Links};
use crate::http::openapi::{Count, Operation, TaskStatusSchema, link_properties};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;
use crate::transport::RetryPolicy;

const PATH: &str = "/v2/zones/tasks/exports";

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/zones/tasks/exports", method_not_allowed).get(find, || {
        Operation::new("listExports", "Lists zone exports")
            .lists::<View<'_>>("exports", Count::Always)
            .sorted(&PLAIN)
            .filtered(&FILTERS)
    });
    routes
        .at("/zones/tasks/exports/{export_id}", method_not_allowed)
        .get(show, || Operation::new("getExport", "Shows an export").answers::<View<'_>>(200))
        .delete(delete, || Operation::new("deleteExport", "Deletes an export").done(204));
    routes.at("/zones/tasks/exports/{export_id}/export", method_not_allowed).get(file, || {
        Operation::new("getExportFile", "Downloads an exported zone file").text(200, "text/dns")
    });
    routes.at("/zones/{zone_id}/tasks/export", method_not_allowed).post(create, || {
        Operation::new("createExport", "Exports a zone as a zone file").answers::<View<'_>>(202).located()
    });
    routes.at("/zones/{zone_id}/tasks/exports", get_not_found);
}

async fn create(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let task = ctx.central(CreateExport { zone_id: path.zone_id }).await?;
    let link = Link::new(&ctx.base, PATH, task.id.uuid());
    Ok(json(link.locate(&mut HttpResponse::Accepted()), &View::of(&task, &ctx.base)))
}

async fn find(ctx: Ctx) -> HandlerResult {
    let page = page_request(&ctx, &PLAIN, PlainSortKey::CreatedAt, &FILTERS)?;
    let limit = page.limit;
    let filter = task_filter(&ctx)?.unwrap_or_else(TaskFilter::nothing);
    let found = ctx.central(FindTasks { kind: TaskKind::Export, filter, page }).await?;
    let list = Collection { collection: "exports", path: &PATH, counted: true };
    Ok(list.page(&ctx, limit, &found, |task| task.id.uuid(), |task| View::of(task, &ctx.base)))
}

async fn show(ctx: Ctx, path: ExportPath) -> HandlerResult {
    let task = ctx.central(GetTask { kind: TaskKind::Export, id: path.export_id }).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&task, &ctx.base)))
}

async fn delete(ctx: Ctx, path: ZoneExportPath) -> HandlerResult {
    ctx.central(DeleteTask { kind: TaskKind::Export, id: path.zone_export_id }).await?;
    Ok(HttpResponse::NoContent().finish())
}

async fn file(DnsCtx(ctx): DnsCtx, path: ExportPath) -> HandlerResult {
    zone_file(ctx, ExportOf::Task(path.export_id)).await
}

/// Streams a zone file from central.
pub(crate) async fn zone_file(ctx: Ctx, of: ExportOf) -> HandlerResult {
    let first = ctx.central(ReadExport { of, after: None }).await?;
    let is_buffered = ctx.version == Version::HTTP_10;
    let _permit =
        if is_buffered && first.next.is_some() { Some(ctx.large_body_permit().await?) } else { None };
    let ctx = Rc::new(ctx);
    let rest = stream::try_unfold(first.next, move |after| {
        let ctx = Rc::clone(&ctx);
        async move {
            let Some(after) = after else { return Ok(None) };
            let part = next_part(&ctx, ReadExport { of, after: Some(after) }).await?;
            Ok::<_, ApiError>(Some((part.text, part.next)))
        }
    });
    let parts = stream::once(ready(Ok(first.text))).chain(rest);
    let mut response = HttpResponse::Ok();
    response.content_type("text/dns; charset=UTF-8");
    if is_buffered {
        return Ok(response.body(parts.try_collect::<String>().await?));
    }
    // An empty chunk would terminate the chunked response.
    let parts = parts.try_filter(|text| ready(!text.is_empty())).map_ok(Bytes::from);
    Ok(response.streaming(parts))
}

/// Reads the next chunk. Retries with backoff on any central instance, because the response has already started.
async fn next_part(ctx: &Ctx, message: ReadExport) -> Result<ExportPart, ApiError> {
    let central = ctx.api.central.retrying(RetryPolicy::PATIENT);
    let part = central.call(&ctx.cx.detached(ctx.api.settings.call_timeout), message).await;
    Ok(part.inspect_err(
        |fault| {
            let request = ctx.cx.request;
            tracing::warn!(%request, request_id = %request, %fault, "failed to read zone export; aborting the response");
        },
    )?)
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Export")]
struct View<'a> {
    id: TaskId,
    #[schemars(with = "TaskStatusSchema")]
    status: &'static str,
    message: Option<&'a str>,
    location: Option<&'a str>,
    zone_id: Option<ZoneId>,
    project_id: Option<&'a ProjectId>,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    version: u64,
    #[schemars(extend("properties" = link_properties(&["self", "export"])))]
    links: Links<'a>,
}

impl<'a> View<'a> {
    fn of(task: &'a Task, base: &'a str) -> Self {
        let own = Link::new(base, PATH, task.id.uuid());
        let is_local = task.location.as_deref().is_some_and(|location| location.starts_with("designate://"));
        let file = is_local.then(|| Link::text(format!("{own}/export")));
        Self {
            id: task.id,
            status: task.status.as_str(),
            message: task.message.as_deref(),
            location: task.location.as_deref(),
            zone_id: task.zone_id,
            project_id: task.project_id.as_ref(),
            created_at: ApiTime(task.created_at),
            updated_at: task.updated_at.map(ApiTime),
            version: task.version,
            links: Links::with(own, "export", file),
        }
    }
}
