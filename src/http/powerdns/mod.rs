//! `/api`: the part of the PowerDNS HTTP API that DNS tools use. Mounted with `[api] powerdns`.
//!
//! Invariants: requests pass the same pipeline as those of `/v2`, and central decides all that depends on stored data.
//! PowerDNS documents these routes, so they are not in `/openapi.json`.

mod cryptokeys;
mod error;
mod rrsets;
mod view;
mod zone_body;
mod zone_id;
mod zones;

use actix_web::dev::HttpServiceFactory;
use actix_web::http::Method;
use actix_web::middleware::from_fn;
use actix_web::{HttpRequest, HttpResponse, web};
use serde_json::{Value, json};

use super::context::Ctx;
use super::error::json;
use super::middleware::pipeline::{self, Protocol};
use super::routes::Routes;
use super::v2::HandlerResult;
use crate::transport::{Fault, FaultCode};

/// The header in which the clients of PowerDNS send their token.
pub(super) const API_KEY: &str = "x-api-key";

/// The path of the only server.
const SERVER: &str = "/api/v1/servers/localhost";
/// The release of PowerDNS that the tests compare with. Clients parse it, and adapt to it.
const VERSION: &str = "4.7.0";
/// Whether a token with rules may call a route.
const WITHIN_RULES: bool = true;
const BEYOND_RULES: bool = false;

pub(super) fn routes() -> Routes {
    let mut routes = Routes::with_prefix("/api");
    let path = |rest: &str| format!("/v1/servers/localhost{rest}");
    routes.at("", wrong_method).undocumented(Method::GET, versions, WITHIN_RULES);
    routes.at("/v1/servers", wrong_method).undocumented(Method::GET, servers, WITHIN_RULES);
    routes.at(path(""), wrong_method).undocumented(Method::GET, server, WITHIN_RULES);
    routes.at(path("/config"), wrong_method).undocumented(Method::GET, config, WITHIN_RULES);
    routes
        .at(path("/zones"), wrong_method)
        .undocumented(Method::GET, zones::list, WITHIN_RULES)
        .undocumented(Method::POST, zones::create, BEYOND_RULES);
    routes
        .at(path("/zones/{zone_id}"), wrong_method)
        .undocumented(Method::GET, zones::show, WITHIN_RULES)
        .undocumented(Method::PATCH, zones::patch, WITHIN_RULES)
        .undocumented(Method::PUT, zones::update, BEYOND_RULES)
        .undocumented(Method::DELETE, zones::delete, BEYOND_RULES);
    routes.at(path("/zones/{zone_id}/notify"), wrong_method).undocumented(
        Method::PUT,
        zones::notify,
        WITHIN_RULES,
    );
    routes
        .at(path("/zones/{zone_id}/cryptokeys"), wrong_method)
        .undocumented(Method::GET, cryptokeys::list, BEYOND_RULES)
        .undocumented(Method::POST, cryptokeys::create, BEYOND_RULES);
    routes
        .at(path("/zones/{zone_id}/cryptokeys/{key_id}"), wrong_method)
        .undocumented(Method::GET, cryptokeys::show, BEYOND_RULES)
        .undocumented(Method::DELETE, cryptokeys::delete, BEYOND_RULES);
    routes
}

pub(super) fn scope() -> impl HttpServiceFactory + use<> {
    web::scope("/api")
        .app_data(Protocol { token_header: API_KEY, respond: error::respond })
        .wrap(from_fn(pipeline::run))
        .configure(|config| routes().register(config))
        .default_service(web::to(not_implemented))
}

async fn versions(_: Ctx) -> HttpResponse {
    json(&mut HttpResponse::Ok(), &json!([{"url": "/api/v1", "version": 1}]))
}

async fn servers(_: Ctx) -> HttpResponse {
    json(&mut HttpResponse::Ok(), &[server_view()])
}

async fn server(_: Ctx) -> HttpResponse {
    json(&mut HttpResponse::Ok(), &server_view())
}

async fn config(_: Ctx) -> HttpResponse {
    json(&mut HttpResponse::Ok(), &json!([]))
}

fn server_view() -> Value {
    json!({
        "config_url": format!("{SERVER}/config{{/config_setting}}"),
        "daemon_type": "authoritative",
        "id": "localhost",
        "type": "Server",
        "url": SERVER,
        "version": VERSION,
        "zones_url": format!("{SERVER}/zones{{/zone}}"),
    })
}

/// Answers a request for a part of the PowerDNS API that Ordain lacks.
async fn not_implemented(request: HttpRequest) -> HandlerResult {
    let message = format!(
        "Ordain does not implement {} of the PowerDNS API; it serves the zones and recordsets below {SERVER}",
        request.path()
    );
    Err(Fault::not_found("not_found", message).into())
}

async fn wrong_method(request: HttpRequest) -> HandlerResult {
    let message = format!("Ordain does not implement {} on {}", request.method(), request.path());
    Err(Fault::new(FaultCode::Other(405), "method_not_allowed").with_message(message).into())
}
