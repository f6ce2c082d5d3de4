//! `/v2/quotas`: project quotas. Responses always contain the full set of effective limits.

use actix_web::{HttpRequest, HttpResponse};
use ordain_domain::ids::ProjectId;
use ordain_domain::tenancy::quota::{Quotas, Resource};
use percent_encoding::percent_decode_str;
use schemars::JsonSchema;
use serde::Serialize;

use super::{HandlerResult, method_not_allowed};
use crate::actors::central::api::quotas::{GetProjectQuotas, ResetQuotas, SetQuotas};
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::extract::body::Object;
use crate::http::extract::fields::{Field, FieldSet, field};
use crate::http::openapi::{Body, Operation};
use crate::http::routes::Routes;
use crate::transport::Fault;

/// The limits in a body. Unknown fields are reported before invalid values.
type Limits = Vec<Result<(Resource, i64), ApiError>>;

const FIELDS: FieldSet<Limits> = FieldSet {
    resource: "quota",
    read_only: &[],
    fields: &[
        limit("zones"),
        limit("zone_recordsets"),
        limit("zone_records"),
        limit("recordset_records"),
        limit("api_export_size"),
    ],
};

/// Declares the field of one resource. -1 means unlimited.
const fn limit(name: &'static str) -> Field<Limits> {
    field(name).range(-1, 2_147_483_647).set(|to, input| {
        let resource = Resource::ALL.into_iter().find(|resource| resource.as_str() == input.spec.name);
        to.extend(resource.map(|resource| Ok((resource, input.integer()?))));
        Ok(())
    })
}

pub(super) fn routes(routes: &mut Routes) {
    routes.at("/quotas", method_not_allowed).get(show_own, || {
        Operation::new("getOwnQuotas", "Shows the quotas of the caller's project").answers::<View>(200)
    });
    routes
        .at("/quotas/{project_id}", method_not_allowed)
        .get(show, || Operation::new("getQuotas", "Shows a project's quotas").answers::<View>(200))
        .patch(set, || {
            Operation::new("setQuotas", "Sets a project's quotas")
                .takes(Body::changes::<View>(FIELDS.specs()))
                .answers::<View>(200)
        })
        .delete(reset, || {
            Operation::new("resetQuotas", "Resets a project's quotas to the defaults").done(204)
        });
}

async fn show_own(ctx: Ctx) -> HandlerResult {
    let project = own_project(&ctx)?;
    let quotas = ctx.central(GetProjectQuotas { project }).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&quotas)))
}

async fn show(ctx: Ctx, request: HttpRequest) -> HandlerResult {
    let quotas = ctx.central(GetProjectQuotas { project: project(&request)? }).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&quotas)))
}

async fn set(ctx: Ctx, request: HttpRequest, object: Object) -> HandlerResult {
    let project = project(&request)?;
    let limits = FIELDS.read(&object)?.into_iter().collect::<Result<_, _>>()?;
    if ctx.api.settings.verify_quota_projects {
        ctx.expect_project(&project).await?;
    }
    let quotas = ctx.central(SetQuotas { project, limits }).await?;
    Ok(json(&mut HttpResponse::Ok(), &View::of(&quotas)))
}

async fn reset(ctx: Ctx, request: HttpRequest) -> HandlerResult {
    ctx.central(ResetQuotas { project: project(&request)? }).await?;
    Ok(HttpResponse::NoContent().finish())
}

pub(super) fn own_project(ctx: &Ctx) -> Result<ProjectId, ApiError> {
    let project = ctx.cx.caller.project.clone();
    project.ok_or_else(|| Fault::unauthorized("missing_project_id", "A project ID is required").into())
}

/// Returns the project id in the path. Any string without NUL is accepted.
pub(crate) fn project(request: &HttpRequest) -> Result<ProjectId, ApiError> {
    // The router has decoded everything except `%2F`, `%2B` and `%25`.
    let text = percent_decode_str(request.match_info().query("project_id")).decode_utf8_lossy();
    if text.contains('\0') {
        return Err(ApiError::bad_request("A project ID must not contain a NUL character"));
    }
    Ok(ProjectId::new(text))
}

/// A project's quotas. -1 means unlimited.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "Quotas")]
pub(crate) struct View {
    #[schemars(example = 100)]
    zones: i64,
    #[schemars(example = 100)]
    zone_recordsets: i64,
    #[schemars(example = 100)]
    zone_records: i64,
    #[schemars(example = 100)]
    recordset_records: i64,
    #[schemars(example = 100)]
    api_export_size: i64,
}

impl View {
    pub(crate) const fn of(quotas: &Quotas) -> Self {
        Self {
            zones: quotas.zones,
            zone_recordsets: quotas.zone_recordsets,
            zone_records: quotas.zone_records,
            recordset_records: quotas.recordset_records,
            api_export_size: quotas.api_export_size,
        }
    }
}
