//! `GET /v2/session`: who the caller is, and what a user interface needs to know. No policy rule applies.

use std::collections::BTreeMap;

use actix_web::{HttpRequest, HttpResponse};
use futures::future::join_all;
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::{Decision, Target};
use ordain_domain::auth::static_token::{SecretToken, TokenHash};
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_domain::zone::{Zone, ZoneKind};
use schemars::JsonSchema;
use serde::Serialize;

use crate::actors::central::api::tokens::AuthenticateToken;
use crate::actors::central::api::zones::GetZone;
use crate::http::auth::AUTH_TOKEN;
use crate::http::auth::noauth::header;
use crate::http::context::Ctx;
use crate::http::error::{ApiError, json};
use crate::http::openapi::{Operation, Parameter};
use crate::http::routes::Routes;
use crate::http::v2::{HandlerResult, RuleView, method_not_allowed, zone_filter};
use crate::transport::Cx;

/// The reported policy rules whose target is the caller's project.
const ON_PROJECT: &[Rule] = &[
    Rule::FindZones,
    Rule::FindRecordsets,
    Rule::CreateZone,
    Rule::CreateZoneImport,
    Rule::ZoneExport,
    Rule::FindTokens,
    Rule::CreateToken,
    Rule::DeleteToken,
    Rule::GetQuotas,
    Rule::SetQuota,
    Rule::FindPools,
    Rule::FindServiceStatuses,
];
/// The reported policy rules whose target is a zone.
const ON_ZONE: &[Rule] = &[
    Rule::UpdateZone,
    Rule::UpdateZoneSoa,
    Rule::UpdateZoneNs,
    Rule::DeleteZone,
    Rule::UndeleteZone,
    Rule::XfrZone,
    Rule::ShareZone,
    Rule::CreateZoneExport,
    Rule::FindZoneChanges,
    Rule::RollbackZone,
    Rule::GetZoneDnssec,
    Rule::UpdateZoneDnssec,
    Rule::FindUpdateKeys,
    Rule::CreateUpdateKey,
    Rule::DeleteUpdateKey,
];
/// Those that a token's rules can deny in one zone and allow in another.
const ON_RECORDSETS: &[Rule] =
    &[Rule::CreateRecordset, Rule::UpdateRecordset, Rule::DeleteRecordset, Rule::CreateChangeset];

#[derive(Serialize, JsonSchema)]
struct Session<'a> {
    user_id: Option<&'a str>,
    project_id: Option<&'a ProjectId>,
    roles: Vec<String>,
    /// The id of the caller's token, if `/v2/tokens` has it.
    token_id: Option<StaticTokenId>,
    /// The rules of the caller's token. Null if it has none.
    rules: Option<Vec<RuleView>>,
    /// Whether the caller passes each of the policy rules that a user interface needs, by the rule's name.
    permissions: BTreeMap<&'static str, bool>,
    /// Whether policy lets the caller see the zones of all projects.
    is_admin: bool,
    /// The address for dynamic updates, if the web console is on and mdns listens on a specific address.
    update_host: Option<String>,
    /// The port for dynamic updates, if the web console is on.
    update_port: Option<u16>,
}

pub(crate) fn routes(routes: &mut Routes) {
    routes.at("/session", method_not_allowed).get(show, || {
        Operation::new("getSession", "Shows the caller's user, project, roles and permissions")
            .within_rules()
            .answers::<Session<'_>>(200)
            .with(Parameter::Condition("zone_id", "Returns the permissions for this zone."))
            .fails(&[400, 404])
    });
}

async fn show(ctx: Ctx, request: HttpRequest) -> HandlerResult {
    let (caller, console) = (&ctx.cx.caller, &ctx.api.console);
    let mdns = console.bound_mdns.get().copied().or(console.mdns).filter(|_| console.is_enabled);
    let zone = match zone_filter(ctx.query.get("zone_id"))? {
        Some(id) => Some(ctx.central(GetZone { id }).await?),
        None => None,
    };
    let session = Session {
        user_id: caller.user.as_deref(),
        project_id: caller.project.as_ref(),
        roles: caller.role_names(),
        token_id: token_id(&ctx, &request).await?,
        rules: caller.rules().as_deref().map(RuleView::list),
        permissions: permissions(&ctx, zone.as_ref()).await,
        is_admin: ctx.may(Rule::AllTenants).await?,
        update_host: mdns.filter(|at| !at.ip().is_unspecified()).map(|at| at.ip().to_string()),
        update_port: mdns.map(|at| at.port()),
    };
    Ok(json(&mut HttpResponse::Ok(), &session))
}

/// The identity of a sign-in token lacks the id, so central looks that one up.
async fn token_id(ctx: &Ctx, request: &HttpRequest) -> Result<Option<StaticTokenId>, ApiError> {
    if let Some(id) = ctx.cx.caller.token_id() {
        return Ok(id.parse().ok());
    }
    let secret = header(request.headers(), AUTH_TOKEN).unwrap_or_default();
    if !ctx.api.auth.accepts_api_tokens() || !SecretToken::is_for_api(secret.trim()) {
        return Ok(None);
    }
    let message = AuthenticateToken { hash: TokenHash::of(secret.trim()) };
    let found = ctx.api.central.call(&Cx::system(ctx.cx.remaining()), message).await?;
    Ok(found.map(|token| token.id))
}

/// Evaluates the reported rules for `zone`, or for a primary zone of the caller's project.
async fn permissions(ctx: &Ctx, zone: Option<&Zone>) -> BTreeMap<&'static str, bool> {
    let (caller, id) = (&*ctx.cx.caller, zone.map(|zone| zone.id.to_string()));
    let own = Target::owned_by(caller.project.as_ref());
    let owner = zone.map_or(caller.project.as_ref(), |zone| zone.project_id.as_ref());
    let in_zone = Target {
        zone_id: id.as_deref(),
        zone_name: zone.map(|zone| zone.name.as_str()),
        zone_type: Some(zone.map_or(ZoneKind::Primary, |zone| zone.kind).as_str()),
        zone_shared: !caller.flags.all_projects && owner != caller.project.as_ref(),
        recordset_project_id: own.project_id,
        ..Target::owned_by(owner)
    };
    let zones = zone.map(|zone| vec![zone.id]).or_else(|| caller.rule_zones());
    let may_write = zones.is_none_or(|all| all.iter().any(|id| caller.write_access(*id).covers_anything()));
    let is_possible = |rule: Rule| match rule {
        Rule::CreateToken => ctx.api.auth.accepts_api_tokens(),
        rule => may_write || !ON_RECORDSETS.contains(&rule),
    };
    let rules: Vec<Rule> = [ON_PROJECT, ON_ZONE, ON_RECORDSETS].concat();
    let target = |rule: &Rule| if ON_PROJECT.contains(rule) { &own } else { &in_zone };
    let pending: Vec<_> =
        rules.iter().map(|rule| ctx.api.policy.decide(*rule, caller, target(rule))).collect();
    let decisions = join_all(pending).await;
    let mut permissions = BTreeMap::new();
    for (rule, decision) in rules.into_iter().zip(decisions) {
        // If a policy server fails, the control is offered, and the request itself gets the verdict.
        let is_denied = matches!(decision, Ok(Decision::Forbidden | Decision::WrongScope));
        permissions.insert(rule.name(), !is_denied && is_possible(rule));
    }
    permissions
}
