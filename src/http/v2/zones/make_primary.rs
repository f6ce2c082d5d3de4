//! `/v2/zones/{zone_id}/tasks/make_primary`: turns a secondary zone into a primary one.

use actix_web::HttpResponse;
use ordain_domain::dnssec::move_in::Choices;
use schemars::JsonSchema;
use serde::Serialize;

use super::dnssec_body;
use super::view::ZoneView;
use crate::actors::central::api::make_primary::MakeZonePrimary;
use crate::http::context::Ctx;
use crate::http::error::json;
use crate::http::extract::body::{MaybeObject, Object};
use crate::http::extract::fields::{FieldSet, field};
use crate::http::extract::path_id::ZonePath;
use crate::http::extract::value::{bad_value, plain};
use crate::http::openapi::{Body, Operation, Parameter};
use crate::http::routes::Routes;
use crate::http::v2::imports::OrderDnssec;
use crate::http::v2::{HandlerResult, is_forced, method_not_allowed};

const FIELDS: FieldSet<Option<Choices>> = FieldSet {
    resource: "make_primary",
    read_only: &[],
    fields: &[field("dnssec").set(|to, input| {
        let members = input.value.as_object().ok_or_else(|| bad_value("dnssec must be an object"))?;
        *to = dnssec_body::of_import(&Object::of(members))?;
        Ok(())
    })],
};

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/zones/{zone_id}/tasks/make_primary", method_not_allowed).post(make_primary, || {
        Operation::new("makeZonePrimary", "Makes a secondary zone primary, with the keys of its master")
            .takes(Body::of::<Order>().optional())
            .with(Parameter::Force)
            .answers::<View<'_>>(202)
            .fails(&[409, 413])
    });
}

/// How the zone is signed once it is primary.
#[derive(JsonSchema)]
#[schemars(rename = "NewPrimaryZone", deny_unknown_fields)]
#[expect(dead_code, reason = "only its schema is used")]
struct Order {
    #[serde(skip_serializing_if = "Option::is_none")]
    dnssec: Option<OrderDnssec>,
}

/// A zone that has become primary.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "PrimaryZoneResult")]
struct View<'a> {
    zone: ZoneView<'a>,
    /// What has changed besides the zone's type, and mistakes in its records.
    warnings: &'a [String],
}

async fn make_primary(ctx: Ctx, path: ZonePath, MaybeObject(object): MaybeObject) -> HandlerResult {
    let signing = FIELDS.read(&object).map_err(plain)?;
    let request = MakeZonePrimary { zone_id: path.zone_id, signing, force: is_forced(&ctx)? };
    let made = ctx.central(request).await?.into_inner();
    let view = View { zone: ZoneView::of(&made.zone, &ctx.base), warnings: &made.warnings };
    Ok(json(&mut HttpResponse::Accepted(), &view))
}
