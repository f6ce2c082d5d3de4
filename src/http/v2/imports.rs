//! `/v2/zones/tasks/imports`: zone file imports.

use crate::http::openapi::{Body, Count, Operation, TaskStatusSchema};
use crate::http::routes::Routes;
use schemars::JsonSchema;
use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::Method;
use serde::Serialize;
use serde_json::Value;

use super::collection::{Collection, PLAIN, Url, filter, page_request};
use super::zones::body;
use super::zones::locate;
use super::zones::view::ZoneUrl;
use super::{Answer, get_not_found, method_not_allowed, no_such_path};
use crate::actors::central::api::tasks::{CreateImport, DeleteTask, FindTasks, GetTask};
use crate::domain::ids::{ProjectId, TaskId, ZoneId};
use crate::domain::page::{PlainSortKey, TaskFilter};
use crate::domain::zone::task::{Task, TaskKind};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, Printed, json};
use crate::http::extract::body::{Raw, unsupported};
use crate::http::extract::bounded_json::BoundedJson;
use crate::http::extract::path_id::{self, ImportPath, ZoneImportPath};
use crate::http::timestamp::ApiTime;

const PATH: &str = "/v2/zones/tasks/imports";

pub(super) const FILTERS: [&str; 3] = ["status", "message", "zone_id"];

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/zones/tasks/imports", method_not_allowed)
        .get(find, || {
            Operation::new("listImports", "Lists zone imports")
                .lists::<View<'_>>("imports", Count::Always)
                .sorted(&PLAIN)
                .filtered(&FILTERS)
        })
        .post(create, || {
            Operation::new("createImport", "Creates a zone from a zone file")
                .takes(Body::of::<Order>().or_text("text/dns"))
                .answers::<View<'_>>(202)
                .located()
                .fails(&[404, 409])
        });
    routes
        .at("/zones/tasks/imports/{import_id}", method_not_allowed)
        .get(show, || Operation::new("getImport", "Shows an import").answers::<View<'_>>(200))
        .delete(delete, || {
            Operation::new("deleteImport", "Deletes an import but not its zone; cancels it if in progress")
                .done(204)
        });
    routes.at("/zones/{zone_id}/tasks/imports", get_not_found).refuse(Method::POST, no_such_path);
}

/// A zone file to import.
#[derive(JsonSchema)]
#[schemars(rename = "NewImport")]
#[expect(dead_code, reason = "only its schema is used")]
struct Order {
    /// The zone in master file format (RFC 1035).
    #[schemars(
        example = "$ORIGIN example.net.\n@ 3600 IN SOA ns1.example.org. admin.example.net. 1 3600 600 86400 3600\n\
        @ IN NS ns1.example.org.\nwww IN A 192.0.2.1\n"
    )]
    zonefile: String,
    /// Attributes that the scheduler uses to select a pool.
    #[serde(skip_serializing_if = "Option::is_none")]
    attributes: Option<BTreeMap<String, String>>,
}

async fn create(ctx: Ctx, raw: Raw) -> Answer {
    let message = match raw.media.as_str() {
        "text/dns" => CreateImport { zonefile: text(raw.body.to_vec())?, attributes: BTreeMap::new() },
        "application/json" => parse_json(&raw.body)?,
        other => return Err(unsupported(other)),
    };
    let task = ctx.central(message).await?;
    let mut response = HttpResponse::Accepted();
    locate(&mut response, &Url { base: &ctx.base, path: PATH, id: task.id.uuid() });
    Ok(json(&mut response, &View::of(&task, &ctx.base)))
}

/// Parses a JSON import request. Unknown fields are ignored.
fn parse_json(body: &[u8]) -> Result<CreateImport, ApiError> {
    // Depth 2 covers the nested `attributes` object.
    let body = BoundedJson(2)
        .parse(body)
        .map_err(|error| ApiError::bad_request(format!("invalid JSON: {error}")))?;
    let Some(zonefile) = body.get("zonefile").and_then(Value::as_str) else {
        return Err(ApiError::bad_request("zonefile is missing"));
    };
    let attributes = match body.get("attributes") {
        None | Some(Value::Null) => BTreeMap::new(),
        Some(given) => body::attributes(given)?,
    };
    Ok(CreateImport { zonefile: text(zonefile.as_bytes().to_vec())?, attributes })
}

/// Checks that the zone file can be stored: valid UTF-8 without NUL.
fn text(bytes: Vec<u8>) -> Result<String, ApiError> {
    let text = String::from_utf8(bytes).map_err(|_| ApiError::bad_request("the zone file is not UTF-8"))?;
    if text.contains('\0') {
        return Err(ApiError::bad_request("the zone file contains a NUL character"));
    }
    Ok(text)
}

/// Parses the filters of an import or export list. Returns `None` if nothing can match.
pub(super) fn task_filter(ctx: &Ctx) -> Result<Option<TaskFilter>, ApiError> {
    let zone_id = match filter(ctx, "zone_id") {
        None => None,
        // A malformed id matches no zone.
        Some(text) => match path_id::uuid(&text) {
            Some(uuid) => Some(uuid.into()),
            None => return Ok(None),
        },
    };
    Ok(Some(TaskFilter { status: filter(ctx, "status"), message: filter(ctx, "message"), zone_id }))
}

async fn find(ctx: Ctx) -> Answer {
    let page = page_request(&ctx, &PLAIN, PlainSortKey::CreatedAt, &FILTERS)?;
    let limit = page.limit;
    let filter = task_filter(&ctx)?.unwrap_or_else(TaskFilter::nothing);
    let found = ctx.central(FindTasks { kind: TaskKind::Import, filter, page }).await?;
    let list = Collection { collection: "imports", path: &PATH, counted: true };
    Ok(list.page(&ctx, limit, &found, |task| task.id.uuid(), |task| View::of(task, &ctx.base)))
}

async fn show(ctx: Ctx, path: ImportPath) -> Answer {
    let task = ctx.central(GetTask { kind: TaskKind::Import, id: path.import_id }).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&task, &ctx.base)))
}

async fn delete(ctx: Ctx, path: ZoneImportPath) -> Answer {
    ctx.central(DeleteTask { kind: TaskKind::Import, id: path.zone_import_id }).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Import")]
struct View<'a> {
    id: TaskId,
    #[schemars(with = "TaskStatusSchema")]
    status: &'static str,
    message: Option<&'a str>,
    zone_id: Option<ZoneId>,
    project_id: Option<&'a ProjectId>,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    version: u64,
    links: Links<'a>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(inline)]
struct Links<'a> {
    #[serde(rename = "self")]
    own: Printed<Url<'a>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    zone: Option<Printed<ZoneUrl<'a>>>,
}

impl<'a> View<'a> {
    fn of(task: &'a Task, base: &'a str) -> Self {
        Self {
            id: task.id,
            status: task.status.as_str(),
            message: task.message.as_deref(),
            zone_id: task.zone_id,
            project_id: task.project_id.as_ref(),
            created_at: ApiTime(task.created_at),
            updated_at: task.updated_at.map(ApiTime),
            version: task.version,
            links: Links {
                own: Printed(Url { base, path: PATH, id: task.id.uuid() }),
                zone: task.zone_id.map(|id| Printed(ZoneUrl { base, id })),
            },
        }
    }
}
