//! `/healthcheck`: readiness, traffic and liveness probes, in the text and JSON formats of oslo.middleware.
//!
//! ```text
//! /healthcheck          readiness: all dependencies are available, and the traffic check passes
//! /healthcheck/traffic  for load balancers: not withdrawn (as during shutdown) and not disabled by file
//! /healthcheck/dns      for anycast and DNS balancers: the name server answers, and the traffic check passes
//! /healthcheck/live     liveness: the process responds
//! ```
//!
//! Invariants:
//! - A probe reads only in-memory state and checks for one file.
//! - Unless `detailed` is set, a response reveals only the names of unavailable dependencies.

use std::path::PathBuf;

use actix_web::http::{Method, StatusCode};
use actix_web::{HttpRequest, HttpResponse, web};
use ordain_domain::service::problems::own_host::DnsState;
use ordain_runtime::health::{Health, Report};
use schemars::JsonSchema;
use serde::Serialize;

use super::error::json;
use super::extract::accept::{JSON, TEXT, accepts};
use super::openapi::Operation;
use super::root::not_allowed;
use super::routes::Routes;

/// State and options of the `/healthcheck` endpoints.
#[derive(Debug, Clone, Default)]
pub struct HealthCheck {
    /// The health of this process.
    pub health: Health,
    /// Include failure details in responses.
    pub detailed: bool,
    /// While this file exists, the readiness and traffic checks fail.
    pub disable_by_file: Option<PathBuf>,
}

/// The result of one check.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "HealthCheck")]
struct CheckResult {
    #[serde(rename = "class")]
    part: &'static str,
    details: String,
    reason: String,
    #[serde(skip)]
    is_healthy: bool,
}

#[derive(Serialize)]
struct HealthBody<T> {
    detailed: bool,
    reasons: T,
    #[serde(skip_serializing_if = "Option::is_none")]
    dns: Option<DnsState>,
}

pub(super) fn configure(config: &mut web::ServiceConfig) {
    let mut table = Routes::with_prefix("");
    routes(&mut table);
    table.register(config);
}

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/healthcheck", ready)
        .described(Method::GET, || get_probe("getHealth", "Checks that all dependencies are available"))
        .described(Method::HEAD, || head_probe("headHealth", "Checks readiness, without a body"));
    routes
        .at("/healthcheck/traffic", traffic)
        .described(Method::GET, || get_probe("getTrafficHealth", "Checks that the process accepts traffic"))
        .described(Method::HEAD, || head_probe("headTrafficHealth", "Checks for traffic, without a body"));
    routes
        .at("/healthcheck/dns", dns)
        .described(Method::GET, || get_probe("getDnsHealth", "Checks that the process answers DNS queries"))
        .described(Method::HEAD, || head_probe("headDnsHealth", "Checks DNS, without a body"));
    routes
        .at("/healthcheck/live", live)
        .described(Method::GET, || get_probe("getLiveHealth", "Checks that the process responds"))
        .described(Method::HEAD, || head_probe("headLiveHealth", "Checks liveness, without a body"));
}

fn get_probe(id: &'static str, summary: &'static str) -> Operation {
    let statuses = [200, 503];
    statuses.into_iter().fold(Operation::new(id, summary), |operation, status| {
        operation.text(status, "text/plain").or::<Reasons>(status)
    })
}

fn head_probe(id: &'static str, summary: &'static str) -> Operation {
    Operation::new(id, summary).done(204).done(503)
}

/// Health check result.
#[derive(JsonSchema)]
#[schemars(rename = "Health")]
#[expect(dead_code, reason = "only its schema is used")]
struct Reasons {
    detailed: bool,
    /// "OK" or the failure reasons. In detailed mode, one object per check.
    reasons: Vec<Reason>,
    /// Only in detailed mode, if the process has a name server with data.
    #[serde(skip_serializing_if = "Option::is_none")]
    dns: Option<DnsState>,
}

#[derive(JsonSchema)]
#[schemars(untagged, inline)]
#[expect(dead_code, reason = "only its schema is used")]
enum Reason {
    Short(String),
    Long(CheckResult),
}

async fn ready(request: HttpRequest, check: web::Data<HealthCheck>) -> HttpResponse {
    let mut results = check.traffic_checks().await;
    let Report { parts, .. } = check.health.report();
    results.extend(parts.into_iter().map(|(part, failure)| CheckResult {
        part,
        is_healthy: failure.is_none(),
        reason: String::from(if failure.is_none() { "OK" } else { "MISSING" }),
        details: failure.unwrap_or_default(),
    }));
    check.answer(&request, results)
}

async fn traffic(request: HttpRequest, check: web::Data<HealthCheck>) -> HttpResponse {
    let results = check.traffic_checks().await;
    check.answer(&request, results)
}

async fn dns(request: HttpRequest, check: web::Data<HealthCheck>) -> HttpResponse {
    let mut results = check.traffic_checks().await;
    let is_healthy = check.health.serves_zones();
    let reason = String::from(if is_healthy { "OK" } else { "NO DNS" });
    results.push(CheckResult { part: "dns", details: String::new(), reason, is_healthy });
    check.answer(&request, results)
}

async fn live(request: HttpRequest, check: web::Data<HealthCheck>) -> HttpResponse {
    check.answer(&request, Vec::new())
}

impl HealthCheck {
    /// Runs the checks that decide whether the process should receive traffic.
    async fn traffic_checks(&self) -> Vec<CheckResult> {
        let disabled = match &self.disable_by_file {
            Some(file) => tokio::fs::try_exists(file).await.unwrap_or(false),
            None => false,
        };
        let result = |part, reason: &str, is_healthy: bool| CheckResult {
            part,
            reason: String::from(if is_healthy { "OK" } else { reason }),
            details: String::new(),
            is_healthy,
        };
        vec![
            result("disable_by_file", "DISABLED BY FILE", !disabled),
            result("withdrawal", "WITHDRAWN", !self.health.is_withdrawn()),
        ]
    }

    fn answer(&self, request: &HttpRequest, results: Vec<CheckResult>) -> HttpResponse {
        let is_healthy = results.iter().all(|result| result.is_healthy);
        let status = if is_healthy { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
        let mut response = HttpResponse::build(status);
        let text = accepts(request.headers(), &[TEXT]) || !accepts(request.headers(), &[JSON]);
        match *request.method() {
            Method::HEAD if is_healthy => HttpResponse::NoContent().finish(),
            Method::HEAD => response.finish(),
            Method::GET if text => {
                response.content_type("text/plain; charset=UTF-8").body(self.reasons(&results).join("\n"))
            }
            Method::GET if self.detailed => {
                json(&mut response, &HealthBody { detailed: true, reasons: results, dns: self.health.dns() })
            }
            Method::GET => json(
                &mut response,
                &HealthBody { detailed: false, reasons: self.reasons(&results), dns: None },
            ),
            _ => not_allowed("GET, HEAD"),
        }
    }

    /// Returns the failure reasons, or just "OK".
    fn reasons(&self, results: &[CheckResult]) -> Vec<String> {
        let failures: Vec<_> = results
            .iter()
            .filter(|result| !result.is_healthy)
            .map(|CheckResult { part, details, reason, .. }| match (self.detailed, reason.as_str()) {
                (true, "MISSING") => format!("{part}: {details}"),
                (false, "MISSING") => format!("{part} is missing"),
                (_, reason) => reason.to_owned(),
            })
            .collect();
        if failures.is_empty() { vec![String::from("OK")] } else { failures }
    }
}
