//! Serves `/openapi.json`, generated from the same route table as the API.
//!
//! Invariants:
//! - No authentication is required.
//! - The document is built once. It depends only on the binary, the configuration and the request's base URL.

mod document;
mod example;
mod names;
mod operation;
mod parameters;
mod schemas;

use std::sync::OnceLock;

use actix_web::http::Method;
use actix_web::http::header::{
    CACHE_CONTROL, CONTENT_TYPE, ETAG, EntityTag, HeaderValue, IF_NONE_MATCH, VARY,
};
use actix_web::{HttpRequest, HttpResponse, web};
use data_encoding::HEXLOWER;
use serde_json::{Value, json};
use sha2::{Digest, Sha256};

pub(super) use document::DocOptions;
pub(super) use operation::{Body, Count, Operation};
pub(super) use parameters::Parameter;
pub(super) use schemas::{
    ActionSchema, AnyId, EffectSchema, HealthSchema, Hosts, NewChangesetSchema, RecordTypeSchema,
    StatusSchema, StepSchema, TaskStatusSchema, TransferStatusSchema, TsigAlgorithmSchema, TsigScopeSchema,
    ZoneKindSchema, link_properties,
};

use super::Api;
use super::root::not_allowed;
use super::routes::Routes;

const CACHE: HeaderValue = HeaderValue::from_static("public, max-age=300");
const VARY_HEADERS: HeaderValue = HeaderValue::from_static(
    "Host, Forwarded, X-Forwarded-Proto, X-Forwarded-Host, X-Forwarded-Port, X-Forwarded-Prefix",
);

/// The lazily built document.
#[derive(Debug, Default)]
pub(super) struct Document {
    parsed: OnceLock<Value>,
    /// The serialized document, without `servers`.
    serialized: OnceLock<String>,
}

impl Document {
    /// Returns the document without `servers`, building it on first use.
    pub(super) fn get(&self, tables: impl FnOnce() -> Vec<Routes>, doc_options: DocOptions) -> &Value {
        self.parsed.get_or_init(|| document::document(&tables(), doc_options))
    }

    fn text(&self, base: &str, tables: impl FnOnce() -> Vec<Routes>, doc_options: DocOptions) -> String {
        let serialized = self.serialized.get_or_init(|| self.get(tables, doc_options).to_string());
        let servers = json!([{"url": base}]);
        // The document is a non-empty JSON object, so `servers` can be spliced in after the brace.
        format!("{{\"servers\":{servers},{}", serialized.strip_prefix('{').unwrap_or(serialized))
    }
}

pub(super) fn routes(routes: &mut Routes) {
    routes
        .at("/openapi.json", serve)
        .described(Method::GET, || {
            Operation::new("getOpenApi", "Returns this OpenAPI document")
                .answers::<schemas::OpenApiDocument>(200)
                .done(304)
        })
        .described(Method::HEAD, || {
            Operation::new("headOpenApi", "Checks whether this document has changed").done(200).done(304)
        });
}

async fn serve(request: HttpRequest, api: web::Data<Api>) -> HttpResponse {
    if ![Method::GET, Method::HEAD].contains(request.method()) {
        return not_allowed("GET, HEAD");
    }
    let base = api.link_base(&request);
    let text = api.document.text(&base, || api.tables(), api.doc_options());
    let digest = HEXLOWER.encode(Sha256::digest(&text).get(..16).unwrap_or_default());
    let tag = EntityTag::new_strong(digest).to_string();
    let known = request.headers().get(IF_NONE_MATCH).and_then(|value| value.to_str().ok());
    let known = known.is_some_and(|known| known.split(',').any(|one| one.trim() == "*" || one.trim() == tag));
    let mut response = match known {
        true => HttpResponse::NotModified(),
        false => HttpResponse::Ok(),
    };
    response
        .insert_header((CACHE_CONTROL, CACHE))
        .insert_header((VARY, VARY_HEADERS))
        .insert_header((ETAG, tag));
    if known {
        return response.finish();
    }
    response.insert_header((CONTENT_TYPE, HeaderValue::from_static("application/json"))).body(text)
}
