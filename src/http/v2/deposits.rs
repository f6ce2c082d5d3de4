//! `/v2/deposits/{id}`: where a first server leaves its ledger with a second server. Only Ordain calls it, so the OpenAPI
//! document does not list it.

use actix_web::http::Method;
use actix_web::{HttpResponse, web};
use serde_json::json;

use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::deposits::{ReadDeposit, WriteDeposit};
use crate::http::context::Ctx;
use crate::http::error::{self, ApiError};
use crate::http::extract::body::Object;
use crate::http::routes::Routes;

const WITHIN_RULES: bool = false;

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/deposits/{deposit_id}", method_not_allowed)
        .undocumented(Method::GET, read, WITHIN_RULES)
        .undocumented(Method::POST, write, WITHIN_RULES);
}

async fn read(ctx: Ctx, id: web::Path<String>) -> HandlerResult {
    let after = ctx.query.get("after").map(String::from);
    let page = ctx.central(ReadDeposit { id: id.into_inner(), after }).await?.into_inner();
    Ok(error::json(&mut HttpResponse::Ok(), &page))
}

async fn write(ctx: Ctx, id: web::Path<String>, body: Object) -> HandlerResult {
    let change = serde_json::from_value(body.into_value())
        .map_err(|_| ApiError::bad_request("the body must have expected_head, head, time and entries"))?;
    let is_stored = ctx.central(WriteDeposit { id: id.into_inner(), change }).await?;
    Ok(error::json(&mut HttpResponse::Ok(), &json!({ "is_stored": is_stored })))
}
