//! `/v2/zones/tasks/imports`: zone file imports.
//!
//! A file is passed on in parts of 1 MiB; only a JSON request is buffered. More than 1 MiB is buffered only if the
//! policy of this process allows the caller the operation.

mod json_body;
mod upload;

use std::collections::BTreeMap;

use actix_web::HttpResponse;
use actix_web::http::Method;
use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::hostname::parse_zone_name;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::{Findings, Report};
use ordain_domain::dnssec::Denial;
use ordain_domain::ids::{ProjectId, TaskId, ZoneId};
use ordain_domain::page::{PlainSortKey, TaskFilter};
use ordain_domain::zone::task::{Task, TaskKind, TaskStatus};
use schemars::JsonSchema;
use serde::Serialize;

use self::upload::Upload;
use super::collection::{Collection, PLAIN, filter, page_request};
use super::zones::body;
use super::zones::dnssec_body::{self, GivenKey};
use super::{HandlerResult, get_not_found, is_forced, method_not_allowed, no_such_path};
use crate::actors::central::api::imports::{FindImports, GetImport, ImportTask};
use crate::actors::central::api::tasks::DeleteTask;
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::{Streamed, unsupported};
use crate::http::extract::path_id::{self, ImportPath, ZoneImportPath};
use crate::http::extract::value::printed;
use crate::http::link::{Link, Links};
use crate::http::openapi::{Body, Count, Operation, Parameter, TaskStatusSchema, link_properties};
use crate::http::routes::Routes;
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
                .with(Parameter::Condition(
                    "name",
                    "The zone's name, for a file that has only relative names.",
                ))
                .with(Parameter::Force)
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
    /// The zone's name, for a file that has only relative names.
    #[serde(skip_serializing_if = "Option::is_none")]
    name: Option<String>,
    /// Attributes that the scheduler uses to select a pool.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(title = "Attributes")]
    attributes: Option<BTreeMap<String, String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    dnssec: Option<OrderDnssec>,
}

/// Signs the zone from its first version on. It takes all fields of `setZoneDnssec`.
#[derive(JsonSchema)]
#[schemars(rename = "NewImportDnssec")]
#[expect(dead_code, reason = "only its schema is used")]
pub(super) struct OrderDnssec {
    #[serde(skip_serializing_if = "Option::is_none")]
    denial: Option<Denial>,
    /// All keys of the previous signer.
    #[serde(skip_serializing_if = "Option::is_none")]
    keys: Option<Vec<GivenKey>>,
    /// DNSKEY records of another signer.
    #[serde(skip_serializing_if = "Option::is_none")]
    extra_dnskeys: Option<Vec<String>>,
}

async fn create(ctx: Ctx, mut stream: Streamed) -> HandlerResult {
    let mut upload = Upload::new(&ctx);
    let task = match receive(&ctx, &mut stream, &mut upload).await {
        Ok(task) => task,
        Err(error) => {
            upload.discard().await;
            return Err(error);
        }
    };
    let link = Link::new(&ctx.base, PATH, task.id.uuid());
    Ok(json(
        link.locate(&mut HttpResponse::Accepted()),
        &View::of(&ImportTask { task, report: Report::default() }, &ctx.base),
    ))
}

/// Passes the file on to central as it arrives, and starts the import. Unknown JSON members are ignored.
async fn receive(ctx: &Ctx, stream: &mut Streamed, upload: &mut Upload<'_>) -> Result<Task, ApiError> {
    let mut name = ctx.query.get("name").map(zone_name).transpose()?;
    let force = is_forced(ctx)?;
    let mut attributes = BTreeMap::new();
    let mut signing = None;
    match stream.media.as_str() {
        "text/dns" => {
            while let Some(chunk) = stream.next().await? {
                upload.push(&chunk).await?;
            }
        }
        "application/json" => {
            let (body, _permit) = stream.whole_file(ctx, Rule::CreateZoneImport).await?;
            let request = json_body::Request::parse(&body)?;
            if let Some(given) = request.member("attributes")? {
                attributes = body::attributes(&given)?;
            }
            if let Some(given) = request.member("name")?.filter(|_| name.is_none()) {
                name = Some(zone_name(&printed(&given))?);
            }
            if let Some(given) = request.object("dnssec")? {
                signing = dnssec_body::of_import(&given)?;
            }
            for piece in request.zonefile()? {
                upload.push(piece?.as_bytes()).await?;
            }
        }
        other => return Err(unsupported(other)),
    }
    upload.start(name, attributes, signing, force).await
}

/// Parses the zone's name in a request. The final dot is optional, as in a name server's configuration.
pub(super) fn zone_name(text: &str) -> Result<Name, ApiError> {
    let absolute = format!("{}.", text.strip_suffix('.').unwrap_or(text));
    parse_zone_name(&absolute, "name").map_err(|error| ApiError::bad_request(error.explain()))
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

async fn find(ctx: Ctx) -> HandlerResult {
    let page = page_request(&ctx, &PLAIN, PlainSortKey::CreatedAt, &FILTERS)?;
    let limit = page.limit;
    let filter = task_filter(&ctx)?.unwrap_or_else(TaskFilter::nothing);
    let found = ctx.central(FindImports { filter, page }).await?;
    let list = Collection { collection: "imports", path: &PATH, counted: true };
    Ok(list.page(&ctx, limit, &found, |import| import.task.id.uuid(), |task| View::of(task, &ctx.base)))
}

async fn show(ctx: Ctx, path: ImportPath) -> HandlerResult {
    let task = ctx.central(GetImport { id: path.import_id }).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&task, &ctx.base)))
}

async fn delete(ctx: Ctx, path: ZoneImportPath) -> HandlerResult {
    ctx.central(DeleteTask { kind: TaskKind::Import, id: path.zone_import_id }).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Import")]
struct View<'a> {
    id: TaskId,
    #[schemars(with = "TaskStatusSchema")]
    status: &'static str,
    /// Begins with the first error or, without errors, the first warning.
    message: Option<&'a str>,
    // OpenStack's functional tests expect the other members of a pending import to stay as they are.
    /// The first 100 things that the import dropped or changed. Absent while it is pending, like the next three
    /// members.
    #[serde(skip_serializing_if = "Option::is_none")]
    warnings: Option<Vec<FindingView<'a>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    total_warnings: Option<u64>,
    /// The first 100 reasons why the import failed.
    #[serde(skip_serializing_if = "Option::is_none")]
    errors: Option<Vec<FindingView<'a>>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    total_errors: Option<u64>,
    zone_id: Option<ZoneId>,
    project_id: Option<&'a ProjectId>,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    version: u64,
    #[schemars(extend("properties" = link_properties(&["self", "zone"])))]
    links: Links<'a>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ImportFinding")]
pub(super) struct FindingView<'a> {
    /// The line of the zone file, or null if no single line is the cause.
    line: Option<u32>,
    message: &'a str,
}

pub(super) fn findings(findings: &Findings) -> Vec<FindingView<'_>> {
    findings
        .listed()
        .iter()
        .map(|finding| FindingView { line: finding.line, message: &finding.message })
        .collect()
}

impl<'a> View<'a> {
    fn of(ImportTask { task, report }: &'a ImportTask, base: &'a str) -> Self {
        let report = (task.status != TaskStatus::Pending).then_some(report);
        let zone = task.zone_id.map(|id| Link::zone(base, id));
        Self {
            id: task.id,
            status: task.status.as_str(),
            message: task.message.as_deref(),
            warnings: report.map(|report| findings(&report.warnings)),
            total_warnings: report.map(|report| report.warnings.total()),
            errors: report.map(|report| findings(&report.errors)),
            total_errors: report.map(|report| report.errors.total()),
            zone_id: task.zone_id,
            project_id: task.project_id.as_ref(),
            created_at: ApiTime(task.created_at),
            updated_at: task.updated_at.map(ApiTime),
            version: task.version,
            links: Links::with(Link::new(base, PATH, task.id.uuid()), "zone", zone),
        }
    }
}
