//! `/v2/zones/{zone_id}/tasks/…`: zone actions that create no task resource (abandon, xfr and pool move).

use actix_web::HttpResponse;
use actix_web::http::Method;
use ordain_domain::ids::PoolId;
use schemars::JsonSchema;
use serde_json::Value;

use super::body;
use crate::actors::central::api::zones::{AbandonZone, GetZone, MoveZone, XfrZone};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Object;
use crate::http::extract::path_id::ZonePath;
use crate::http::openapi::{Body, Operation, Parameter};
use crate::http::routes::Routes;
use crate::http::v2::{HandlerResult, id_is_missing, method_not_allowed, no_such_path};

pub(crate) fn routes(routes: &mut Routes) {
    routes.at("/zones/{zone_id}/tasks/abandon", method_not_allowed).post(abandon, || {
        Operation::new("abandonZone", "Deletes a zone without removing it from the name servers")
            .done(204)
            .with(Parameter::DeleteShares)
    });
    routes.at("/zones/{zone_id}/tasks/xfr", method_not_allowed).post(xfr, || {
        Operation::new("transferZone", "Transfers a secondary zone from its masters, whatever their serial")
            .answers::<String>(202)
    });
    routes.at("/zones/{zone_id}/tasks/pool_move", method_not_allowed).post(pool_move, || {
        Operation::new("moveZone", "Moves a zone to another pool")
            .takes(Body::of::<Destination>())
            .answers::<String>(202)
            .fails(&[409])
    });
    for task in ["export", "xfr", "pool_move"] {
        routes.at(format!("/zones/tasks/{task}"), method_not_allowed).refuse(Method::POST, id_is_missing);
    }
    routes
        .at("/zones/tasks/abandon", method_not_allowed)
        .refuse(Method::GET, no_such_path)
        .refuse(Method::POST, id_is_missing);
    routes.at("/zones/tasks/{word}", no_such_path);
}

/// The destination of a pool move.
#[derive(JsonSchema)]
#[schemars(rename = "ZoneMove", deny_unknown_fields)]
#[expect(dead_code, reason = "only its schema is used")]
struct Destination {
    /// The target pool. If omitted, the scheduler selects one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pool_id: Option<PoolId>,
}

async fn abandon(ctx: Ctx, path: ZonePath) -> HandlerResult {
    ctx.central(AbandonZone { id: path.zone_id }).await?;
    Ok(HttpResponse::NoContent().finish())
}

async fn xfr(ctx: Ctx, path: ZonePath) -> HandlerResult {
    ctx.central(XfrZone { id: path.zone_id }).await?;
    Ok(json(&mut HttpResponse::Accepted(), &Value::String(String::new())))
}

async fn pool_move(ctx: Ctx, path: ZonePath, object: Object) -> HandlerResult {
    let zone = ctx.central(GetZone { id: path.zone_id }).await?;
    if zone.progress.is_deleting() {
        return Err(ApiError::bad_request("Can not update a deleting zone"));
    }
    let pool_id: Option<PoolId> = body::destination(&object, &zone)?;
    ctx.central(MoveZone { id: zone.id, pool_id }).await?;
    Ok(json(&mut HttpResponse::Accepted(), &Value::String(String::new())))
}
