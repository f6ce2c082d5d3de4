//! `/admin/reports`: counts of zones, records and projects.

use std::collections::BTreeMap;

use actix_web::{HttpRequest, HttpResponse};
use ordain_domain::ids::ProjectId;
use ordain_domain::url;
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Map, Value};

use crate::actors::central::api::reports::{Count, Counted, FindTenants, GetTenant};
use crate::http::context::Ctx;
use crate::http::error::json;
use crate::http::link::{Link, Links};
use crate::http::openapi::{Operation, Parameter};
use crate::http::routes::Routes;
use crate::http::v2::{HandlerResult, method_not_allowed, project_in_path};
use crate::transport::Fault;

const COUNTS: [(&str, Counted); 4] = [
    ("zones", Counted::Zones),
    ("records", Counted::Records),
    ("tenants", Counted::Tenants),
    ("zones_delayed_notify", Counted::ZonesDelayedNotify),
];

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/reports/counts", method_not_allowed).get(counts, || {
        Operation::new("adminCountAll", "Counts zones, records and projects").answers::<Counts>(200)
    });
    routes.at("/reports/counts/{what}", method_not_allowed).get(count, || {
        Operation::new("adminCount", "Shows one count: zones, records, tenants or zones_delayed_notify")
            .answers::<Counts>(200)
    });
    routes.at("/reports/tenants", method_not_allowed).get(tenants, || {
        Operation::new("adminListProjects", "Lists projects that have zones").answers::<Tenants<'_>>(200)
    });
    routes.at("/reports/tenants/{project_id}", method_not_allowed).get(tenant, || {
        Operation::new("adminGetProject", "Shows a project with its zones")
            .answers::<Report<'_>>(200)
            .with(Parameter::Detail)
    });
}

async fn counts(ctx: Ctx) -> HandlerResult {
    let mut all = BTreeMap::new();
    for (name, what) in COUNTS.into_iter().filter(|(_, what)| *what != Counted::ZonesDelayedNotify) {
        all.insert(name.to_owned(), ctx.central(Count { what }).await?);
    }
    Ok(respond(all))
}

async fn count(ctx: Ctx, request: HttpRequest) -> HandlerResult {
    let requested = request.match_info().query("what");
    let Some((name, what)) = COUNTS.into_iter().find(|(name, _)| *name == requested) else {
        let message = format!("Unknown report {requested}");
        return Err(Fault::not_found("report_not_found", message).into());
    };
    let number = ctx.central(Count { what }).await?;
    Ok(respond(BTreeMap::from([(name.to_owned(), number)])))
}

fn respond(counts: BTreeMap<String, u64>) -> HttpResponse {
    json(&mut HttpResponse::Ok(), &Counts { counts: vec![counts] })
}

async fn tenants(ctx: Ctx) -> HandlerResult {
    let found = ctx.central(FindTenants).await?;
    let base = ctx.api.base_uri();
    let tenants = found.iter().map(|(id, zone_count)| Tenant {
        id,
        zone_count: *zone_count,
        links: links(base, Some(id)),
    });
    let list = Tenants { links: links(base, None), metadata: Map::new(), tenants: tenants.collect() };
    Ok(json(&mut HttpResponse::Ok(), &list))
}

async fn tenant(ctx: Ctx, request: HttpRequest) -> HandlerResult {
    let project = project_in_path(&request)?;
    let zones = ctx.central(GetTenant { project: project.clone() }).await?;
    let links = links(ctx.api.base_uri(), Some(&project));
    let zones: Vec<&str> = zones.iter().map(ordain_domain::dns::name::Name::as_str).collect();
    Ok(json(&mut HttpResponse::Ok(), &Report { id: &project, zones_count: zones.len(), zones, links }))
}

/// Counts, keyed by what is counted.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "AdminCounts")]
struct Counts {
    counts: Vec<BTreeMap<String, u64>>,
}

#[derive(Serialize, JsonSchema)]
struct Tenants<'a> {
    links: Links<'a>,
    metadata: Map<String, Value>,
    tenants: Vec<Tenant<'a>>,
}

#[derive(Serialize, JsonSchema)]
struct Tenant<'a> {
    id: &'a ProjectId,
    zone_count: u64,
    links: Links<'a>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "TenantReport")]
struct Report<'a> {
    id: &'a ProjectId,
    zones_count: usize,
    zones: Vec<&'a str>,
    links: Links<'a>,
}

fn links(base: &str, project: Option<&ProjectId>) -> Links<'static> {
    let id = project.map(|project| format!("/{}", url::encode(project.as_str())));
    Links::own(Link::text(format!("{base}/v2/reports/tenants{}", id.unwrap_or_default())))
}
