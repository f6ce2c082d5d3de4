//! Version discovery at `/` and `/v2`, and the errors for unknown paths. These routes have no authentication.

use actix_web::http::header::{ALLOW, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse, web};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::json;

use super::error::{ApiError, json};
use super::openapi::{self, Operation};
use super::routes::Routes;
use super::settings::ApiSettings;
use super::{Api, admin, console, health, v2};
use crate::transport::Fault;

/// Id, status and release date of each API version.
const VERSIONS: [(&str, &str, &str); 6] = [
    ("v2", "SUPPORTED", "2022-06-29T00:00:00Z"),
    ("v2.0", "SUPPORTED", "2022-06-29T00:00:00Z"),
    ("v2.1", "SUPPORTED", "2023-01-25T00:00:00Z"),
    ("v2.2", "SUPPORTED", "2025-08-25T00:00:00Z"),
    ("v2.3", "SUPPORTED", "2026-04-06T00:00:00Z"),
    ("v2.4", "CURRENT", "2026-04-13T00:00:00Z"),
];
const API_REFERENCE_URL: &str = "https://docs.openstack.org/api-ref/dns";

#[derive(Serialize, JsonSchema)]
struct Versions<'a> {
    versions: [Version<'a>; 6],
}

#[derive(Serialize, JsonSchema)]
struct Version<'a> {
    id: &'static str,
    status: &'static str,
    updated: &'static str,
    links: [Link<'a>; 2],
}

#[derive(Serialize, JsonSchema)]
#[schemars(rename = "VersionLink")]
struct Link<'a> {
    href: &'a str,
    rel: &'static str,
}

pub(super) fn configure(config: &mut web::ServiceConfig) {
    routes().register(config);
    console::configure(config);
}

/// The unauthenticated routes.
pub(super) fn routes() -> Routes {
    let mut routes = Routes::with_prefix("");
    routes
        .at("/", versions)
        .described(Method::GET, || {
            Operation::new("listVersions", "Lists API versions")
                .answers::<Versions<'_>>(200)
                .done(302)
                .fails(&[503])
        })
        .described(Method::HEAD, || {
            Operation::new("headVersions", "Checks that the API responds").done(200).done(302).fails(&[503])
        });
    health::routes(&mut routes);
    openapi::routes(&mut routes);
    console::routes(&mut routes);
    routes
}

/// The version document at `/v2`, where openstacksdk looks for it if its endpoint has that path.
pub(super) fn v2_discovery() -> Routes {
    let mut routes = Routes::with_prefix("");
    routes
        .at("/v2", versions)
        .described(Method::GET, || {
            Operation::new("listV2Versions", "Lists API versions").answers::<Versions<'_>>(200).fails(&[503])
        })
        .described(Method::HEAD, || {
            Operation::new("headV2Versions", "Checks that the API responds").done(200).fails(&[503])
        });
    routes.at("/v2/", versions);
    routes
}

/// Returns all route tables, for the OpenAPI document.
pub(super) fn tables(settings: &ApiSettings) -> Vec<Routes> {
    let mut tables = vec![routes(), v2_discovery(), v2::routes()];
    if !settings.admin_extensions.is_empty() {
        tables.push(admin::routes(&settings.admin_extensions));
    }
    tables
}

async fn versions(request: HttpRequest, api: web::Data<Api>) -> HttpResponse {
    if api.settings.maintenance {
        return ApiError::Maintenance.respond(None);
    }
    if request.method() == Method::OPTIONS {
        return HttpResponse::Ok().finish();
    }
    if ![Method::GET, Method::HEAD].contains(request.method()) {
        return not_allowed("OPTIONS, GET, HEAD");
    }
    if request.path() == "/"
        && let Some(redirect) = api.console.redirect_browser(&request)
    {
        return redirect;
    }
    let own = format!("{}/v2", api.link_base(&request));
    let versions = VERSIONS.map(|(id, status, updated)| Version {
        id,
        status,
        updated,
        links: [Link { href: &own, rel: "self" }, Link { href: API_REFERENCE_URL, rel: "help" }],
    });
    json(&mut HttpResponse::Ok(), &Versions { versions })
}

/// Builds the 405 response of a route outside the pipeline.
pub(super) fn not_allowed(methods: &'static str) -> HttpResponse {
    let mut response = ApiError::method_not_allowed().respond(None);
    response.headers_mut().insert(ALLOW, HeaderValue::from_static(methods));
    response
}

/// Answers a path outside the APIs that are mounted.
pub(super) async fn no_such_api(request: HttpRequest) -> HttpResponse {
    let first = request.path().split('/').nth(1).unwrap_or_default();
    let message = match first {
        "admin" => "The admin API is off; see [api] enable_api_admin and enabled_extensions_admin",
        "api" => "The PowerDNS API is off; set [api] powerdns = true",
        "identity" => "This server uses Keystone, so sign in there",
        _ => "No such path. The DNS API is below /v2, and a proxy must remove any prefix before that",
    };
    // Clients of PowerDNS show only this member.
    let extra = (first == "api").then(|| json!({"error": message}));
    ApiError::from(Fault::not_found("not_found", message)).respond_with(
        None,
        StatusCode::NOT_FOUND,
        extra.as_ref(),
    )
}

/// The 404 page of the console's files and of the health listener.
pub(super) async fn not_found_page() -> HttpResponse {
    HttpResponse::NotFound()
        .content_type("text/html; charset=UTF-8")
        .body("<!DOCTYPE html><title>Not Found</title><h1>404 Not Found</h1>")
}
