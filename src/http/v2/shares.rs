//! `/v2/zones/{zone_id}/shares`: sharing a zone with other projects.

use actix_web::HttpResponse;
use ordain_domain::ids::{ProjectId, ShareId, ZoneId};
use ordain_domain::page::PlainSortKey;
use ordain_domain::tenancy::share::Share;
use schemars::JsonSchema;
use serde::Serialize;

use super::collection::{BY_TIME, Collection, filter, page_request};
use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::shares::{FindShares, GetShare, ShareZone, UnshareZone};
use crate::http::context::Ctx;
use crate::http::error::json;
use crate::http::extract::body::Object;
use crate::http::extract::fields::{FieldSet, field, put};
use crate::http::extract::path_id::{SharePath, ZonePath};
use crate::http::extract::value::MAX_PROJECT;
use crate::http::link::{Link, Links};
use crate::http::openapi::{Body, Count, Operation, link_properties};
use crate::http::routes::Routes;
use crate::http::timestamp::ApiTime;

const FIELDS: FieldSet<Option<ProjectId>> = FieldSet {
    resource: "shared_zone",
    read_only: &["id", "zone_id", "project_id", "created_at", "updated_at"],
    fields: &[field("target_project_id")
        .required()
        .max(MAX_PROJECT)
        .set(|to, input| put(to, input.text().map(ProjectId::new)))],
};

/// `zone_id` is accepted but ignored, because the path already names the zone.
const FILTERS: [&str; 2] = ["target_project_id", "zone_id"];

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/zones/{zone_id}/shares", method_not_allowed)
        .get(find, || {
            Operation::new("listShares", "Lists a zone's shares")
                .lists::<View<'_>>("shared_zones", Count::Never)
                .sorted(&BY_TIME)
                .filtered(&FILTERS)
        })
        .post(create, || {
            Operation::new("shareZone", "Shares a zone with a project")
                .takes(Body::create::<View<'_>>(FIELDS.specs()))
                .answers::<View<'_>>(201)
                .fails(&[409])
        });
    routes
        .at("/zones/{zone_id}/shares/{zone_share_id}", method_not_allowed)
        .get(show, || Operation::new("getShare", "Shows a zone share").answers::<View<'_>>(200))
        .delete(delete, || Operation::new("unshareZone", "Deletes a zone share").done(204));
}

async fn create(ctx: Ctx, path: ZonePath, object: Object) -> HandlerResult {
    let target = FIELDS.read(&object)?.ok_or_else(|| FIELDS.missing(&object))?;
    ctx.expect_project(&target).await?;
    let share = ctx.central(ShareZone { zone_id: path.zone_id, target }).await?;
    Ok(json(&mut HttpResponse::Created(), &View::of(&share, &ctx.base)))
}

async fn find(ctx: Ctx, path: ZonePath) -> HandlerResult {
    let page = page_request(&ctx, &BY_TIME, PlainSortKey::CreatedAt, &FILTERS)?;
    let (limit, target) = (page.limit, filter(&ctx, "target_project_id"));
    let found = ctx.central(FindShares { zone_id: path.zone_id, target, page }).await?;
    let path = format!("/v2/zones/{}/shares", path.zone_id);
    let list = Collection { collection: "shared_zones", path: &path, counted: false };
    Ok(list.page(&ctx, limit, &found, |share| share.id.uuid(), |share| View::of(share, &ctx.base)))
}

async fn show(ctx: Ctx, path: SharePath) -> HandlerResult {
    let share = ctx.central(GetShare { zone_id: path.zone_id, id: path.zone_share_id }).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&share, &ctx.base)))
}

async fn delete(ctx: Ctx, path: SharePath) -> HandlerResult {
    ctx.central(UnshareZone { zone_id: path.zone_id, id: path.zone_share_id }).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Share")]
struct View<'a> {
    id: ShareId,
    zone_id: ZoneId,
    project_id: &'a ProjectId,
    target_project_id: &'a ProjectId,
    created_at: ApiTime,
    updated_at: Option<ApiTime>,
    #[schemars(extend("properties" = link_properties(&["self", "zone"]), "required" = ["self", "zone"]))]
    links: Links<'a>,
}

impl<'a> View<'a> {
    fn of(share: &'a Share, base: &'a str) -> Self {
        let zone = share.zone_id;
        Self {
            id: share.id,
            zone_id: zone,
            project_id: &share.project_id,
            target_project_id: &share.target_project_id,
            created_at: ApiTime(share.created_at),
            updated_at: share.updated_at.map(ApiTime),
            links: Links::with(
                Link::in_zone(base, zone, "/shares", share.id.uuid()),
                "zone",
                Some(Link::zone(base, zone)),
            ),
        }
    }
}
