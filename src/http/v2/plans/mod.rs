//! `/v2/zones/tasks/plan`: the difference between a zone file and its zone, and the change set that removes it.
//!
//! Invariants:
//! - Nothing is written, and the zone is read with the caller's rights by the messages of the ordinary lists.
//! - A request holds a large file or a zone in memory only with a [permit](Ctx::large_body_permit).
//! - Reading stops soon after the file passes the zone's quotas.

mod edits;
mod load;
mod matches;
mod rows;
mod undo;
mod view;

use std::sync::atomic::AtomicBool;

use actix_web::HttpResponse;
use ordain_domain::auth::policy::Rule;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::import::{Apex, Import, Rules};
use ordain_domain::dns::zonefile::{Finding, Report, decode};
use ordain_domain::tenancy::quota::Resource;
use ordain_domain::tenancy::record_bytes::{UNCHECKED_FILE_BYTES, file_limit};
use ordain_domain::zone::Zone;
use ordain_domain::zone::file_plan::{self, Current, Ignore, Limits, Options};
use ordain_domain::zone::ownership::Editor;
use ordain_runtime::sync::fair_limit::Permit;
use schemars::JsonSchema;
use serde::Deserialize;

use self::view::View;
use super::imports::zone_name;
use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::zones::GetZone;
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::{Streamed, unsupported};
use crate::http::extract::path_id;
use crate::http::extract::query::Query;
use crate::http::openapi::{Body, Operation, Parameter};
use crate::http::routes::Routes;
use crate::transport::Fault;

const MAX_PATTERNS: usize = 100;
const PARAMETERS: [(&str, &str); 6] = [
    ("zone_id", "The zone. By default the file names it."),
    ("name", "The zone's name, for a file that has only relative names."),
    ("file_name", "Names the zone if nothing else does, as in example.org.zone."),
    ("ignore", "Recordsets to leave alone: PATTERN[:TYPE,...], several separated by spaces."),
    ("delete", "With false, recordsets are only created and replaced."),
    ("other_projects", "With true, the recordsets of other projects in a shared zone are changed too."),
];

pub(super) fn routes(routes: &mut Routes) {
    edits::routes(routes);
    matches::routes(routes);
    routes.at("/zones/tasks/plan", method_not_allowed).post(create, || {
        let operation =
            Operation::new("planZoneFile", "Compares a zone file with its zone, and changes nothing")
                .within_rules()
                .takes(Body::of::<Request>().or_text("text/dns"))
                .answers::<View<'_>>(200)
                .fails(&[404, 409]);
        PARAMETERS.into_iter().fold(operation, |all, (name, text)| all.with(Parameter::Condition(name, text)))
    });
}

/// A zone file to compare with its zone.
#[derive(Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
#[schemars(rename = "NewPlan")]
struct Request {
    /// The zone in master file format (RFC 1035).
    #[schemars(
        example = "$ORIGIN example.com.\n@ 3600 IN SOA ns1.example.org. admin.example.com. 1 3600 600 86400 3600\n\
        www IN A 192.0.2.1\n"
    )]
    zonefile: String,
}

async fn create(ctx: Ctx, mut stream: Streamed) -> HandlerResult {
    let query = &ctx.query;
    // A misspelt option would delete what it was meant to protect.
    let unknown = query.names().find(|name| PARAMETERS.iter().all(|(known, _)| known != name));
    if let Some(name) = unknown.or_else(|| query.repeated()) {
        return Err(ApiError::bad_request(format!("the parameter {name} is unknown or repeated")));
    }
    let (ignore, no_delete) = (patterns(query)?, !flag(query, "delete", true)?);
    let other_projects = flag(query, "other_projects", false)?;
    let mut given = query.get("name").map(zone_name).transpose()?;
    let mut zone = None;
    if let Some(text) = query.get("zone_id") {
        let id = path_id::uuid(text)
            .ok_or_else(|| Fault::invalid("invalid_uuid", format!("Invalid UUID zone_id: {text}")))?;
        let found = ctx.central(GetZone { id: id.into() }).await?;
        if given.as_ref().is_some_and(|name| *name != found.name) {
            return Err(ApiError::bad_request(format!("name differs from that of zone_id, {}", found.name)));
        }
        given = Some(found.name.clone());
        zone = Some(found);
    }

    let (bytes, permit) = receive(&ctx, &mut stream, zone.as_ref(), given.as_ref()).await?;
    let file_name = query.get("file_name").unwrap_or_default().to_owned();
    // Each blocking task owns the permit, because it goes on if the client leaves.
    let (named, permit) = blocking(move || (name_zone(bytes, given, &file_name), permit)).await?;
    let settings = &ctx.api.settings;
    let limits = Limits { items: settings.max_changeset_items, body: settings.max_changeset_body };
    let (text, apex) = match named {
        Ok(named) => named,
        Err(Finding { line, message }) => {
            let mut report = Report::default();
            report.errors.add(line, message);
            return Ok(json(
                &mut HttpResponse::Ok(),
                &View::of(None, zone.as_ref(), None, &mut report, limits),
            ));
        }
    };
    if zone.is_none() {
        zone = load::by_name(&ctx, apex.name()).await?;
    }
    let quotas = load::quotas(&ctx, zone.as_ref()).await?;
    let current = match zone {
        Some(zone) => Some(load::current(&ctx, zone).await?),
        None => None,
    };
    let project =
        current.as_ref().and_then(|current| Editor::of(&ctx.cx.caller, &current.zone).project().cloned());
    let options = Options {
        ignore,
        no_delete,
        only_project: project.filter(|_| !other_projects),
        limits: Some(limits),
    };
    let body = blocking(move || {
        let _permit = permit;
        // The other limits of the deployment apply to what changes, so the change set checks them.
        let held = current.as_ref().map(Current::size).unwrap_or_default();
        let rules = Rules {
            quotas,
            held,
            zone_exists: current.is_some(),
            is_partial: options.no_delete && current.is_some(),
            ..Rules::default()
        };
        let (file, mut report) = Import::check(text, &apex, &rules, &AtomicBool::new(false));
        let plan = file.map(|file| file_plan::plan(&file, current.as_ref(), &options));
        let zone = current.as_ref().map(|current| &current.zone);
        serde_json::to_vec(&View::of(Some(apex.name()), zone, plan.as_ref(), &mut report, limits))
    });
    let body = body.await?.map_err(|error| Fault::internal("unknown", error.to_string()))?;
    Ok(HttpResponse::Ok().content_type("application/json").body(body))
}

pub(super) fn flag(query: &Query, name: &str, default: bool) -> Result<bool, ApiError> {
    let value = query.get(name).map_or(Ok(default), |text| text.to_ascii_lowercase().parse());
    value.map_err(|_| ApiError::bad_request(format!("{name} must be true or false")))
}

fn patterns(query: &Query) -> Result<Vec<Ignore>, ApiError> {
    let words = query.get("ignore").unwrap_or_default().split_whitespace();
    if words.clone().count() > MAX_PATTERNS {
        return Err(ApiError::bad_request(format!("ignore has more than {MAX_PATTERNS} patterns")));
    }
    words.map(|word| Ignore::parse(word).map_err(ApiError::bad_request)).collect()
}

/// Reads the file, and waits for the permit to work on it. `zone` and `name` are those that the query gives.
async fn receive(
    ctx: &Ctx,
    stream: &mut Streamed,
    zone: Option<&Zone>,
    name: Option<&Name>,
) -> Result<(Vec<u8>, Permit), ApiError> {
    let is_json = match stream.media.as_str() {
        "text/dns" => false,
        "application/json" => true,
        other => return Err(unsupported(other)),
    };
    let (start, mut is_complete) = stream.start_of_file(ctx, Rule::FindRecordsets).await?;
    let mut bytes = Vec::from(start);
    let permit = ctx.large_body_permit().await?;
    let mut max_bytes = UNCHECKED_FILE_BYTES;
    while !is_complete {
        if bytes.len() > max_bytes {
            max_bytes = check_size(ctx, bytes.len(), zone, name).await?;
        }
        match stream.next().await? {
            Some(chunk) => bytes.extend_from_slice(&chunk),
            None => is_complete = true,
        }
    }
    if is_json {
        let request: Request = serde_json::from_slice(&bytes)
            .map_err(|error| ApiError::bad_request(format!("invalid JSON: {error}")))?;
        bytes = request.zonefile.into_bytes();
    }
    Ok((bytes, permit))
}

/// Refuses a file that is too large for the quota of its zone, and otherwise returns the size that it may have.
async fn check_size(
    ctx: &Ctx,
    bytes: usize,
    zone: Option<&Zone>,
    name: Option<&Name>,
) -> Result<usize, ApiError> {
    let zone = match (zone, name) {
        (None, Some(name)) => load::by_name(ctx, name).await?,
        _ => zone.cloned(),
    };
    let quotas = load::quotas(ctx, zone.as_ref()).await?;
    let max_bytes = file_limit(&quotas, zone.map_or(0, |zone| zone.record_count));
    if bytes <= max_bytes {
        return Ok(max_bytes);
    }
    let message = format!(
        "The file has more than {} MiB, which is too much for the quota zone_records. {} For a zone of another \
         project, give its name or zone_id.",
        max_bytes >> 20,
        quotas.advice(&[Resource::ZoneRecords])
    );
    Err(Fault::too_large("over_quota", message).into())
}

fn name_zone(bytes: Vec<u8>, given: Option<Name>, file_name: &str) -> Result<(String, Apex), Finding> {
    let text = decode(bytes)?;
    let name = given.or_else(|| Apex::name_from_file_name(&text, file_name));
    // Whether a new zone may have a name of one label is for its import to decide.
    Apex::find_allowing(&text, name.as_ref(), |_| true).map(|apex| (text, apex))
}

pub(in crate::http) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> Result<T, Fault> {
    tokio::task::spawn_blocking(work).await.map_err(|error| Fault::internal("unknown", error.to_string()))
}
