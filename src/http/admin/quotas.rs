//! `/admin/quotas/{project_id}`: project quotas, wrapped in a `quota` object.
//!
//! Unlike `/v2/quotas`, it rejects negative limits and returns validation errors as a flat list.

use std::collections::BTreeMap;
use std::sync::Arc;

use actix_web::http::StatusCode;
use actix_web::{HttpRequest, HttpResponse};
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::{Decision, Target};
use ordain_domain::tenancy::quota::{Quotas, Resource};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::{Value, json as value};

use crate::actors::central::api::quotas::{GetProjectQuotas, ResetQuotas, SetQuotas};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::error_text;
use crate::http::extract::body::Object;
use crate::http::openapi::{Body, Operation};
use crate::http::routes::Routes;
use crate::http::v2::{HandlerResult, QuotasView, method_not_allowed, project_in_path};

const MAX_QUOTA: i64 = 2_147_483_647;

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/quotas/{project_id}", method_not_allowed)
        .get(show, || Operation::new("adminGetQuotas", "Shows a project's quotas").answers::<Wrapped>(200))
        .patch(set, || {
            Operation::new("adminSetQuotas", "Sets a project's quotas")
                .takes(Body::of::<Changes>())
                .answers::<Wrapped>(200)
        })
        .delete(reset, || {
            Operation::new("adminResetQuotas", "Resets a project's quotas to the defaults").done(204)
        });
}

async fn show(ctx: Ctx, request: HttpRequest) -> HandlerResult {
    ctx.require_admin().await?;
    let project = project_in_path(&request)?;
    let quotas = with_all_projects(ctx).await?.central(GetProjectQuotas { project }).await?;
    Ok(respond(&quotas))
}

async fn set(ctx: Ctx, request: HttpRequest, object: Object) -> HandlerResult {
    let project = project_in_path(&request)?;
    match limits(&object) {
        Ok(limits) => {
            Ok(respond(&with_all_projects(ctx).await?.central(SetQuotas { project, limits }).await?))
        }
        Err(errors) => {
            let message =
                error_text::joined(errors.iter().filter_map(|error| error.get("message")?.as_str()));
            let list = value!({"errors": errors});
            Ok(ApiError::invalid_object(message).respond_with(
                Some(ctx.cx.request),
                StatusCode::BAD_REQUEST,
                Some(&list),
            ))
        }
    }
}

async fn reset(ctx: Ctx, request: HttpRequest) -> HandlerResult {
    ctx.central(ResetQuotas { project: project_in_path(&request)? }).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Sets the all-projects flag if policy allows it. These routes do not require the header.
async fn with_all_projects(mut ctx: Ctx) -> Result<Ctx, ApiError> {
    let caller = &ctx.cx.caller;
    let target = Target::owned_by(caller.project.as_ref());
    if ctx.api.policy.decide(Rule::AllTenants, caller, &target).await? == Decision::Allowed {
        Arc::make_mut(&mut ctx.cx.caller).flags.all_projects = true;
    }
    Ok(ctx)
}

/// Parses the limits in the body, or returns every validation error.
fn limits(object: &Object) -> Result<Vec<(Resource, i64)>, Vec<Value>> {
    let violation = |path: String, message: String, validator: &str| value!({"path": path, "message": message, "validator": validator});
    let Some(quota) = object.members().find(|(name, _)| *name == "quota") else {
        let message = "'quota' is a required property".to_owned();
        return Err(vec![violation(String::new(), message, "required")]);
    };
    let (Value::Object(members), mut errors, mut limits) = (quota.1, Vec::new(), Vec::new()) else {
        return Err(vec![violation("quota".to_owned(), "quota is not an object".to_owned(), "type")]);
    };
    for (name, given) in members {
        let path = format!("quota.{name}");
        let Some(resource) = Resource::ALL.into_iter().find(|resource| resource.as_str() == name) else {
            let message = format!("'{name}' was unexpected");
            errors.push(violation("quota".to_owned(), message, "additionalProperties"));
            continue;
        };
        match given.as_i64() {
            None => errors.push(violation(path, format!("{given} is not of type 'integer'"), "type")),
            Some(limit) if limit < 0 => {
                errors.push(violation(path, format!("{limit} is less than the minimum of 0"), "minimum"));
            }
            Some(limit) if limit > MAX_QUOTA => {
                let message = format!("{limit} is greater than the maximum of {MAX_QUOTA}");
                errors.push(violation(path, message, "maximum"));
            }
            Some(limit) => limits.push((resource, limit)),
        }
    }
    if errors.is_empty() { Ok(limits) } else { Err(errors) }
}

/// Quotas to set. Limits omitted from `quota` are left unchanged.
#[derive(JsonSchema)]
#[schemars(rename = "AdminQuotasChanges")]
#[expect(dead_code, reason = "only its schema is used")]
struct Changes {
    #[schemars(inner(range(min = 0, max = 2147483647)), example = BTreeMap::from([("zones", 100)]))]
    quota: BTreeMap<String, i64>,
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "AdminQuotas")]
struct Wrapped {
    quota: QuotasView,
}

fn respond(quotas: &Quotas) -> HttpResponse {
    json(&mut HttpResponse::Ok(), &Wrapped { quota: QuotasView::of(quotas) })
}
