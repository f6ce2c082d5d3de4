//! `/v2/zones`: zones and their name servers.
//!
//! An update is checked in this order: lookup, zone state, body, policy. Responses always show the zone as stored.

mod apex;
pub(crate) mod body;
mod delegation;
mod deleted;
mod dnssec;
pub(super) mod dnssec_body;
mod health;
mod make_primary;
mod propagation;
pub(crate) mod tasks;
pub(super) mod update_keys;
pub(crate) mod view;

use std::collections::HashMap;

use actix_web::HttpResponse;
use actix_web::http::StatusCode;
use ordain_domain::page::{ZoneFilter, ZoneSortKey};
use ordain_domain::zone::status::Status;
use ordain_domain::zone::{Zone, ZoneKind};
use schemars::JsonSchema;
use serde::Serialize;

use self::view::ZoneView;
use super::collection::Collection;
use super::{HandlerResult, is_forced, method_not_allowed, no_subresource, no_such_path};
use crate::actors::central::api::details::FindSigningStates;
use crate::actors::central::api::parent::ForceCreateZone;
use crate::actors::central::api::propagation::GetPropagation;
use crate::actors::central::api::zones::{DeleteZone, FindZones, GetZone, GetZoneNameservers, UpdateZone};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Object;
use crate::http::extract::paging::{check_filters, page};
use crate::http::extract::path_id::ZonePath;
use crate::http::link::Link;
use crate::http::openapi::{self, Body, Operation, Parameter};
use crate::http::routes::Routes;

const SORT_KEYS: [(&str, ZoneSortKey); 8] = [
    ("created_at", ZoneSortKey::CreatedAt),
    ("id", ZoneSortKey::Id),
    ("updated_at", ZoneSortKey::UpdatedAt),
    ("name", ZoneSortKey::Name),
    ("tenant_id", ZoneSortKey::TenantId),
    ("serial", ZoneSortKey::Serial),
    ("ttl", ZoneSortKey::Ttl),
    ("status", ZoneSortKey::Status),
];
const FILTERS: [&str; 6] = ["name", "type", "email", "status", "description", "ttl"];
const INCLUDES: &[&str] = &["dnssec", "health", "dnssec,health"];

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/zones", method_not_allowed)
        .get(find, || {
            Operation::new("listZones", "Lists zones")
                .within_rules()
                .lists::<ZoneView<'_>>("zones", openapi::Count::Always)
                .sorted(&SORT_KEYS)
                .filtered(&FILTERS)
                .with(Parameter::Include(INCLUDES))
        })
        .post(create, || {
            Operation::new("createZone", "Creates a zone")
                .takes(Body::create::<ZoneView<'_>>(body::NEW_ZONE.specs()))
                .with(Parameter::Force)
                .answers::<ZoneView<'_>>(201)
                .located()
                .answers::<ZoneView<'_>>(202)
                .located()
                .fails(&[404, 409])
        });
    routes
        .at("/zones/{zone_id}", method_not_allowed)
        .get(show, || Operation::new("getZone", "Shows a zone").within_rules().answers::<ZoneView<'_>>(200))
        .patch(update, || {
            Operation::new("updateZone", "Updates a zone")
                .takes(Body::changes::<ZoneView<'_>>(body::ZONE.specs()))
                .answers::<ZoneView<'_>>(200)
                .answers::<ZoneView<'_>>(202)
                .fails(&[409])
        })
        .delete(delete, || {
            Operation::new("deleteZone", "Deletes a zone")
                .answers::<ZoneView<'_>>(202)
                .with(Parameter::DeleteShares)
                .with(Parameter::HardDelete)
        });
    routes.at("/zones/{zone_id}/nameservers", method_not_allowed).get(nameservers, || {
        Operation::new("listZoneNameservers", "Lists the name servers of a zone")
            .within_rules()
            .answers::<Nameservers<'_>>(200)
    });
    propagation::routes(routes);
    apex::routes(routes);
    super::warnings::routes(routes);
    super::zone_dependents::routes(routes);
    dnssec::routes(routes);
    deleted::routes(routes);
    make_primary::routes(routes);
    delegation::routes(routes);
    routes.at("/zones/{zone_id}/nameservers/{name}", method_not_allowed);
    routes.at("/zones/{zone_id}/nameservers/{name}/{rest:.*}", method_not_allowed);
    routes.at("/zones/{zone_id}/tasks", no_such_path);
    routes.at("/zones/{zone_id}/{rest}", no_subresource);
}

async fn create(ctx: Ctx, object: Object) -> HandlerResult {
    let request = body::new_zone(&object)?;
    let zone = match is_forced(&ctx)? {
        true => ctx.central(ForceCreateZone(request)).await?.into_inner(),
        false => ctx.central(request).await?,
    };
    let mut response = HttpResponse::build(accepted_if_pending(&zone, StatusCode::CREATED));
    Link::zone(&ctx.base, zone.id).locate(&mut response);
    Ok(json(&mut response, &ZoneView::of(&zone, &ctx.base)))
}

async fn find(ctx: Ctx) -> HandlerResult {
    let mut page = page(&ctx.query, &ctx.api.settings, &SORT_KEYS, ZoneSortKey::CreatedAt)?;
    if page.sort_key == ZoneSortKey::TenantId && !ctx.cx.caller.flags.all_projects {
        page.sort_key = ZoneSortKey::CreatedAt;
    }
    check_filters(&ctx.query, &[&FILTERS[..], &["include"]].concat())?;
    let include = ctx.query.get("include");
    if include.is_some_and(|what| !INCLUDES.contains(&what)) {
        return Err(ApiError::bad_request("include must be dnssec, health or dnssec,health"));
    }
    let limit = page.limit;
    let filter = |name| ctx.query.get(name).map(str::to_owned);
    // Types and statuses are stored and indexed in upper case.
    let keyword = |name| ctx.query.get(name).map(str::to_ascii_uppercase);
    let filter = ZoneFilter {
        name: filter("name"),
        kind: keyword("type"),
        email: filter("email"),
        status: keyword("status"),
        description: filter("description"),
        ttl: filter("ttl"),
        hide_catalogs: !ctx.cx.caller.has_role("admin"),
    };
    let found = ctx.search(FindZones { filter, page }).await?;
    let mut signing = HashMap::new();
    if include.is_some_and(|what| what.contains("dnssec")) {
        let zones = found.items.iter().map(|zone| zone.id).collect();
        signing.extend(ctx.central(FindSigningStates { zones }).await?);
    }
    let mut checked = HashMap::new();
    if include.is_some_and(|what| what.contains("health")) {
        checked = health::read(&ctx, &found.items).await?;
    }
    let list = Collection { collection: "zones", path: &"/v2/zones", counted: true };
    Ok(list.page(
        &ctx,
        limit,
        &found,
        |zone| zone.id.uuid(),
        |zone| {
            let mut view = ZoneView::of(zone, &ctx.base);
            view.dnssec = signing.get(&zone.id).copied().map(dnssec::Summary::of);
            view.health = checked.get(&zone.id).map(health::HealthView::of);
            view
        },
    ))
}

async fn show(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let zone = ctx.central(GetZone { id: path.zone_id }).await?;
    let mut view = ZoneView::of(&zone, &ctx.base);
    if zone.progress.status == Status::Error || zone.kind == ZoneKind::Secondary {
        // The zone is worth returning even without the reason.
        view.status_reason = ctx.central(GetPropagation(zone.id)).await.ok().and_then(|found| found.reason);
    }
    Ok(json(&mut HttpResponse::Ok(), &view))
}

async fn update(ctx: Ctx, path: ZonePath, object: Object) -> HandlerResult {
    let zone = ctx.central(GetZone { id: path.zone_id }).await?;
    if zone.progress.is_deleting() {
        return Err(ApiError::bad_request("Can not update a deleting zone"));
    }
    let changes = body::changes(&object, &zone)?;
    let zone = ctx.central(UpdateZone { id: zone.id, changes }).await?;
    let mut response = HttpResponse::build(accepted_if_pending(&zone, StatusCode::OK));
    Ok(json(&mut response, &ZoneView::of(&zone, &ctx.base)))
}

async fn delete(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let zone = ctx.central(DeleteZone { id: path.zone_id }).await?;
    Ok(json(&mut HttpResponse::Accepted(), &ZoneView::of(&zone, &ctx.base)))
}

async fn nameservers(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let found = ctx.central(GetZoneNameservers { id: path.zone_id }).await?;
    let nameservers =
        found.iter().map(|ns| Nameserver { hostname: ns.hostname.as_str(), priority: ns.priority }).collect();
    Ok(json(&mut HttpResponse::Ok(), &Nameservers { nameservers }))
}

#[derive(Serialize, JsonSchema)]
struct Nameservers<'a> {
    nameservers: Vec<Nameserver<'a>>,
}

#[derive(Serialize, JsonSchema)]
struct Nameserver<'a> {
    #[schemars(example = "ns1.example.org.")]
    hostname: &'a str,
    priority: u16,
}

fn accepted_if_pending(zone: &Zone, otherwise: StatusCode) -> StatusCode {
    if zone.progress.status == Status::Pending { StatusCode::ACCEPTED } else { otherwise }
}
