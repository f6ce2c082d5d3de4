//! `/v2/zones/{zone_id}/recordsets`, and the read-only `/v2/recordsets` across all zones.
//!
//! An update is checked in this order: lookup, protected recordsets, body, policy.

mod access;
mod alias;
pub(crate) mod body;
pub(crate) mod view;

use std::fmt;

use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::page::{BoundedPage, RecordsetFilter, RecordsetSortKey, is_large};
use ordain_domain::zone::ownership::{self, Editor, Verdict};
use ordain_domain::zone::recordset::Recordset;
use schemars::JsonSchema;
use serde::Serialize;

use self::access::Access;
use self::view::RecordsetView;
use super::{HandlerResult, method_not_allowed, warnings};
use crate::actors::central::api::Central;
use crate::actors::central::api::details::FindBoundedPage;
use crate::actors::central::api::recordsets::{
    DeleteRecordset, FindRecordsets, GetRecordset, UpdateRecordset,
};
use crate::actors::central::api::warnings::GetZoneWarnings;
use crate::actors::central::api::zones::GetZone;
use crate::http::context::{AnyCtx, Ctx};
use crate::http::error::{ApiError, json};
use crate::http::extract::accept::{TEXT, accepts};
use crate::http::extract::body::Object;
use crate::http::extract::paging::{Count, List, check_filters, page};
use crate::http::extract::path_id::{self, LoneRecordsetPath, RecordsetPath, ZonePath};
use crate::http::middleware::kind::Kind;
use crate::http::openapi::{self, Body, Operation, Parameter};
use crate::http::routes::Routes;
use crate::transport::{Fault, Message};

const SORT_KEYS: [(&str, RecordsetSortKey); 7] = [
    ("created_at", RecordsetSortKey::CreatedAt),
    ("updated_at", RecordsetSortKey::UpdatedAt),
    ("zone_id", RecordsetSortKey::ZoneId),
    ("tenant_id", RecordsetSortKey::TenantId),
    ("name", RecordsetSortKey::Name),
    ("type", RecordsetSortKey::Type),
    ("ttl", RecordsetSortKey::Ttl),
];
/// Like [`SORT_KEYS`], plus `id`.
const SORT_KEYS_IN_ZONE: [(&str, RecordsetSortKey); 8] = [
    ("created_at", RecordsetSortKey::CreatedAt),
    ("id", RecordsetSortKey::Id),
    ("updated_at", RecordsetSortKey::UpdatedAt),
    ("zone_id", RecordsetSortKey::ZoneId),
    ("tenant_id", RecordsetSortKey::TenantId),
    ("name", RecordsetSortKey::Name),
    ("type", RecordsetSortKey::Type),
    ("ttl", RecordsetSortKey::Ttl),
];
const FILTERS: [&str; 7] = ["name", "type", "ttl", "data", "status", "description", "zone_id"];

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/zones/{zone_id}/recordsets", method_not_allowed)
        .get(find_in_zone, || {
            list("listZoneRecordsets", "Lists the recordsets of a zone", &SORT_KEYS_IN_ZONE)
                .with(Parameter::Include(&["access"]))
        })
        .post(create, || {
            Operation::new("createRecordset", "Creates a recordset")
                .within_rules()
                .takes(Body::create::<RecordsetView<'_>>(body::NEW_RECORDSET.specs()))
                .answers::<RecordsetView<'_>>(201)
                .located()
                .answers::<RecordsetView<'_>>(202)
                .located()
                .with(Parameter::EditManagedRecords)
                .fails(&[409])
        });
    routes
        .at("/zones/{zone_id}/recordsets/{recordset_id}", method_not_allowed)
        .get(show, || {
            Operation::new("getRecordset", "Shows a recordset")
                .within_rules()
                .answers::<RecordsetView<'_>>(200)
        })
        .put(update, || {
            Operation::new("updateRecordset", "Updates the given fields of a recordset")
                .within_rules()
                .takes(Body::changes::<RecordsetView<'_>>(body::RECORDSET.specs()))
                .answers::<RecordsetView<'_>>(200)
                .answers::<RecordsetView<'_>>(202)
                .with(Parameter::EditManagedRecords)
        })
        .delete(delete, || {
            Operation::new("deleteRecordset", "Deletes a recordset")
                .within_rules()
                .answers::<RecordsetView<'_>>(202)
                .with(Parameter::EditManagedRecords)
        });
    routes
        .at("/recordsets", method_not_allowed)
        .get(find_in_all_zones, || list("listRecordsets", "Lists the recordsets of all zones", &SORT_KEYS));
    routes.at("/recordsets/{recordset_id}", method_not_allowed).get(redirect, || {
        Operation::new("findRecordset", "Redirects to the recordset's URL under its zone")
            .within_rules()
            .answers::<Moved>(301)
            .located()
            .text(301, "text/plain")
    });
}

fn list<K>(id: &'static str, summary: &'static str, keys: &[(&'static str, K)]) -> Operation {
    Operation::new(id, summary)
        .within_rules()
        .lists::<RecordsetView<'_>>("recordsets", openapi::Count::UnlessHidden)
        .sorted(keys)
        .filtered(&FILTERS)
}

async fn create(ctx: Ctx, path: ZonePath, object: Object) -> HandlerResult {
    let supported = &ctx.api.settings.supported_types;
    let message = body::new_recordset(&object, path.zone_id, supported)?;
    let recordset = ctx.central(message).await?;
    let mut response = HttpResponse::build(accepted_if_any(&recordset, StatusCode::CREATED));
    view::link(&recordset, &ctx.base).locate(&mut response);
    warnings::add_headers(&ctx, &mut response, &[], &recordset, false).await;
    Ok(json(&mut response, &RecordsetView::of(&recordset, &ctx.base)))
}

async fn show(ctx: Ctx, path: RecordsetPath) -> HandlerResult {
    let message = GetRecordset { zone_id: Some(path.zone_id), id: path.recordset_id };
    let recordset = ctx.central(message).await?;
    let mut view = RecordsetView::of(&recordset, &ctx.base);
    view.alias = alias::states(&ctx, std::slice::from_ref(&recordset)).await?.remove(&recordset.id);
    if recordset.kind == RecordType::DNAME {
        let message = GetZoneWarnings { zone_id: path.zone_id, dname: Some(recordset.name.clone()) };
        view.warnings = Some(ctx.central(message).await?).filter(|all| !all.is_empty());
    }
    Ok(json(&mut HttpResponse::Ok(), &view))
}

async fn update(ctx: Ctx, path: RecordsetPath, object: Result<Object, ApiError>) -> HandlerResult {
    // Defer `invalid_object` (JSON that is not an object) until after the protection check. Other errors return now.
    let object = match object {
        Err(error) if !error.is("invalid_object") => return Err(error),
        object => object,
    };
    let message = GetRecordset { zone_id: Some(path.zone_id), id: path.recordset_id };
    let recordset = ctx.central(message).await?;
    // Only these can be protected, so no other update reads its zone.
    if recordset.managed || matches!(recordset.kind, RecordType::Soa | RecordType::Ns) {
        let zone = ctx.central(GetZone { id: path.zone_id }).await?;
        let verdict = Editor::of(&ctx.cx.caller, &zone)
            .decide(&recordset, ownership::Operation::Update { has_records: true });
        if let Verdict::Refuse(why) = verdict {
            return Err(ApiError::bad_request(why.to_string()));
        }
    }
    let changes = body::changes(&object?, &recordset)?;
    let before = recordset.records;
    let message = UpdateRecordset { zone_id: path.zone_id, id: path.recordset_id, changes };
    let recordset = ctx.central(message).await?;
    let mut response = HttpResponse::build(accepted_if_any(&recordset, StatusCode::OK));
    warnings::add_headers(&ctx, &mut response, &before, &recordset, false).await;
    Ok(json(&mut response, &RecordsetView::of(&recordset, &ctx.base)))
}

async fn delete(ctx: Ctx, path: RecordsetPath) -> HandlerResult {
    let message = DeleteRecordset { zone_id: path.zone_id, id: path.recordset_id };
    let recordset = ctx.central(message).await?;
    let mut response = HttpResponse::Accepted();
    warnings::add_headers(&ctx, &mut response, &recordset.records, &recordset, true).await;
    Ok(json(&mut response, &RecordsetView::of(&recordset, &ctx.base)))
}

async fn find_in_zone(ctx: Ctx, path: ZonePath) -> HandlerResult {
    find(&ctx, Some(path.zone_id), &SORT_KEYS_IN_ZONE).await
}

async fn find_in_all_zones(ctx: Ctx) -> HandlerResult {
    find(&ctx, None, &SORT_KEYS).await
}

async fn find(ctx: &Ctx, zone_id: Option<ZoneId>, keys: &[(&str, RecordsetSortKey)]) -> HandlerResult {
    let mut page = page(&ctx.query, &ctx.api.settings, keys, RecordsetSortKey::CreatedAt)?;
    if page.sort_key == RecordsetSortKey::TenantId && !ctx.cx.caller.flags.all_projects {
        page.sort_key = RecordsetSortKey::CreatedAt;
    }
    let accepted: Vec<&str> = FILTERS.into_iter().chain(zone_id.map(|_| "include")).collect();
    check_filters(&ctx.query, &accepted)?;
    let access = match zone_id.zip(ctx.query.get("include")) {
        Some((id, "access")) => Some(Access::read(ctx, id).await?),
        Some(_) => return Err(ApiError::bad_request("include must be access")),
        None => None,
    };
    let limit = page.limit;
    let filter = |name| ctx.query.get(name).map(str::to_owned);
    // Types and statuses are stored and indexed in upper case.
    let keyword = |name| ctx.query.get(name).map(str::to_ascii_uppercase);
    let filter = RecordsetFilter {
        name: filter("name"),
        kind: keyword("type"),
        ttl: filter("ttl"),
        data: filter("data"),
        status: keyword("status"),
        description: filter("description"),
        // The `zone_id` filter is ignored when the path already names a zone.
        zone_id: if zone_id.is_some() { None } else { zone_filter(ctx.query.get("zone_id"))? },
    };
    // A pattern such as `*.example.org.` is also the name of a wildcard recordset, which some clients expect first.
    let is_wildcard_name = filter
        .name
        .as_deref()
        .and_then(|name| Name::parse(name).ok())
        .is_some_and(|name| name.labels().any(|label| label == "*"));
    let message = FindRecordsets { zone_id, filter, page, count: !ctx.hide_counts };
    let exact_first = is_wildcard_name && ctx.query.get("sort_key").is_none_or(str::is_empty);
    let BoundedPage { page: found, is_cut } =
        read_page(ctx, FindBoundedPage { find: message, exact_first }).await?;
    let limit = if is_cut { found.items.len() as u64 } else { limit };
    let last = found.items.last().map(|recordset| recordset.id);
    let mut aliases = alias::states(ctx, &found.items).await?;
    let mut items: Vec<_> = found.items.iter().map(|set| RecordsetView::of(set, &ctx.base)).collect();
    for (view, set) in items.iter_mut().zip(&found.items) {
        view.alias = aliases.remove(&set.id);
        view.access = access.as_ref().map(|access| access.view(set));
    }
    let list = List {
        collection: "recordsets",
        path: &zone_id
            .map_or_else(|| "/v2/recordsets".to_owned(), |zone| format!("/v2/zones/{zone}/recordsets")),
        items,
        last: last.as_ref().map(|id| id as &dyn fmt::Display),
        limit,
        count: found.total.filter(|_| !ctx.hide_counts).map_or(Count::Hidden, Count::Total),
    };
    Ok(list.respond(ctx))
}

/// Reads a page. One of many bytes then waits among the project's large pages, because its serialisation takes long.
pub(super) async fn read_page(
    ctx: &Ctx,
    find: impl Message<To = Central, Reply = BoundedPage<Recordset>>,
) -> Result<BoundedPage<Recordset>, ApiError> {
    let found = ctx.search(find).await?;
    if is_large(found.page.items.iter().flat_map(|set| &set.records).map(String::len)) {
        ctx.slot.count_as(Kind::LargePage, ctx.cx.deadline).await?;
    }
    Ok(found)
}

pub(in crate::http) fn zone_filter(text: Option<&str>) -> Result<Option<ZoneId>, ApiError> {
    let Some(text) = text else { return Ok(None) };
    match path_id::uuid(text) {
        Some(uuid) => Ok(Some(uuid.into())),
        None => Err(Fault::invalid("invalid_uuid", format!("Invalid UUID zone_id: {text}")).into()),
    }
}

/// Redirects to the recordset's URL under its zone.
async fn redirect(AnyCtx(ctx): AnyCtx, path: LoneRecordsetPath, request: HttpRequest) -> HandlerResult {
    let recordset = ctx.central(GetRecordset { zone_id: None, id: path.recordset_id }).await?;
    let url = view::link(&recordset, &ctx.base);
    let mut response = HttpResponse::MovedPermanently();
    url.locate(&mut response);
    Ok(if accepts(request.headers(), &[TEXT]) {
        response.content_type("text/plain; charset=UTF-8").body(format!("301 Moved Permanently\n\n{url}\n"))
    } else {
        json(&mut response, &Moved { code: 301, title: "Moved Permanently", description: () })
    })
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "RecordsetRedirect")]
struct Moved {
    code: u16,
    title: &'static str,
    description: (),
}

/// Returns 202, unless the recordset has no records and so nothing to propagate.
fn accepted_if_any(recordset: &Recordset, otherwise: StatusCode) -> StatusCode {
    if recordset.records.is_empty() { otherwise } else { StatusCode::ACCEPTED }
}
