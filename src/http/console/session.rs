//! `GET /v2/session`: who the caller is, and what a user interface needs to know. No policy rule applies.

use actix_web::HttpResponse;
use schemars::JsonSchema;
use serde::Serialize;

use crate::domain::auth::policy::rules::Rule;
use crate::domain::ids::ProjectId;
use crate::http::context::Ctx;
use crate::http::error::json;
use crate::http::openapi::Operation;
use crate::http::routes::Routes;
use crate::http::v2::{Answer, method_not_allowed};

#[derive(Serialize, JsonSchema)]
struct Session<'a> {
    user_id: Option<&'a str>,
    project_id: Option<&'a ProjectId>,
    roles: &'a [String],
    /// Whether policy lets the caller see the zones of all projects.
    is_admin: bool,
    /// The address for dynamic updates, if the web console is on and mdns listens on a specific address.
    update_host: Option<String>,
    /// The port for dynamic updates, if the web console is on.
    update_port: Option<u16>,
}

pub(crate) fn routes(routes: &mut Routes) {
    routes.at("/session", method_not_allowed).get(show, || {
        Operation::new("getSession", "Shows the caller's user, project and roles").answers::<Session<'_>>(200)
    });
}

async fn show(ctx: Ctx) -> Answer {
    let (caller, console) = (&ctx.cx.caller, &ctx.api.console);
    let mdns = console.mdns.filter(|_| console.config.enabled);
    let session = Session {
        user_id: caller.user.as_deref(),
        project_id: caller.project.as_ref(),
        roles: &caller.roles,
        is_admin: ctx.may(Rule::AllTenants).await?,
        update_host: mdns.filter(|at| !at.ip().is_unspecified()).map(|at| at.ip().to_string()),
        update_port: mdns.map(|at| at.port()),
    };
    Ok(json(&mut HttpResponse::Ok(), &session))
}
