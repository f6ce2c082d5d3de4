//! The `/v2` resources, one module each.
//!
//! An unknown path returns 404 and an unsupported method 405, both only after the pipeline has run.
//!
//! # Adding an endpoint
//!
//! TLDs are the smallest complete resource; follow their files.
//!
//! | Step | Where |
//! |---|---|
//! | Type, id and policy rules | `crates/domain/src/tenancy/tld.rs`, `crates/domain/src/ids.rs`, `crates/domain/src/auth/policy/rules.rs` |
//! | A new migration for each engine | `migrations/sqlite/`, `migrations/postgres/`, listed in `crates/store/src/migration_files.rs` |
//! | SQL, with a case in `tests/suites/store` | `crates/store/src/repo/admin/tlds.rs` |
//! | Messages in an `rpcs!` table | `src/actors/central/api/admin/tlds.rs`; its folder's `mod.rs` declares it, and `api/mod.rs` re-exports it and names it in `tables!` |
//! | Handlers, errors and notifications | `src/actors/central/admin/tlds.rs`, `refusals.rs`, `notifications/` |
//! | Fields, response and routes | `src/http/v2/tlds.rs`, `src/http/v2/mod.rs` |
//! | Tests | `tests/api/`, and each operation in `tests/in_process/policy_matrix/table.txt` and `benches/measure/neighbours/inputs.rs` |
//!
//! Write each handler out, as in `impl Handle<CreateTld> for CentralService`, so that a search finds it.
//!
//! A new operation is closed to tokens with rules. To open one, add it to the three lists
//! (`src/actors/central/api/token_gate.rs`) and to `WITHIN_RULES` in `tests/api/tokens/routes.rs`.
//!
//! An operation gets its project's share (`docs/reference/limits.md`) of requests and reads without further code.
//! Limit any other costly work with a `FairLimit`.
//!
//! A request body is a `FieldSet` with one row per writable field:
//!
//! ```text
//! field("name").required().max(MAX_TEXT).set(|to, input| put(&mut to.name, input.string())),
//! ```
//!
//! The row gives the field's access, its limits and its parser. The header of `src/http/extract/fields.rs` says how
//! the rows become an OpenAPI schema.
//!
//! For an OpenAPI example, add a line with the `operation` and its `request` to `src/http/openapi/examples.json`. The
//! test `tokens::examples` records the response.
//!
//! A top-level resource with the five usual operations implements `Resource` from `src/http/v2/crud.rs`. Any other
//! writes its own, as `shares.rs` does.
//!
//! Then run the tests with `ORDAIN_BLESS=1` to update the golden files (message layouts, operations, schema names,
//! examples, policy matrix), and review their diff.
//!
//! A change to an existing message needs a new schema number (`docs/internals/architecture.md`).

mod activity;
mod blacklists;
mod changes;
mod changesets;
mod collection;
mod crud;
mod deposits;
mod exports;
mod floating_ips;
mod grant;
mod imports;
mod inherited;
mod limits;
pub(super) mod plans;
mod pools;
mod query_counts;
mod quota_usage;
mod quotas;
mod recordsets;
mod service_statuses;
mod shares;
mod status;
mod tlds;
mod tokens;
mod transfer_accepts;
mod transfer_requests;
mod tsigkeys;
mod warnings;
mod zone_dependents;
mod zones;

use actix_web::dev::HttpServiceFactory;
use actix_web::http::Method;
use actix_web::middleware::from_fn;
use actix_web::{HttpRequest, HttpResponse, web};
pub(super) use exports::zone_file;
pub(super) use quotas::{View as QuotasView, project as project_in_path};
pub(super) use recordsets::zone_filter;
pub(super) use tokens::RuleView;
pub(super) use zones::body::MAX_MASTERS;

use super::context::Ctx;
use super::error::ApiError;
use super::middleware::pipeline;
use super::routes::Routes;
use crate::transport::{Fault, FaultCode};

pub(super) type HandlerResult = Result<HttpResponse, ApiError>;

/// Whether the request overrides the check of the parent's DS records.
pub(super) fn is_forced(ctx: &Ctx) -> Result<bool, ApiError> {
    plans::flag(&ctx.query, "force", false)
}

pub(super) fn routes() -> Routes {
    let mut routes = Routes::with_prefix("/v2");
    limits::routes(&mut routes);
    service_statuses::routes(&mut routes);
    status::routes(&mut routes);
    query_counts::routes(&mut routes);
    super::console::session::routes(&mut routes);
    tlds::routes(&mut routes);
    blacklists::routes(&mut routes);
    tsigkeys::routes(&mut routes);
    tokens::routes(&mut routes);
    quotas::routes(&mut routes);
    quota_usage::routes(&mut routes);
    pools::routes(&mut routes);
    deposits::routes(&mut routes);
    floating_ips::routes(&mut routes);
    // Registered before `/zones/{zone_id}`, so that these segments are not parsed as malformed ids.
    routes.at("/zones/tasks", no_such_path);
    routes.at("/zones/tasks/recordsets", no_such_path);
    routes.at("/zones/nameservers", no_subresource);
    for path in ["/zones/recordsets", "/zones/shares"] {
        routes.at(path, no_subresource).refuse(Method::POST, no_such_path);
    }
    routes
        .at("/zones//{rest:.*}", method_not_allowed)
        .refuse(Method::GET, id_is_empty)
        .refuse(Method::POST, id_is_empty);
    // Patterns are tried in order, and recordsets get the most requests.
    recordsets::routes(&mut routes);
    transfer_requests::routes(&mut routes);
    transfer_accepts::routes(&mut routes);
    imports::routes(&mut routes);
    plans::routes(&mut routes);
    exports::routes(&mut routes);
    zones::tasks::routes(&mut routes);
    changesets::routes(&mut routes);
    changes::routes(&mut routes);
    activity::routes(&mut routes);
    shares::routes(&mut routes);
    zones::update_keys::routes(&mut routes);
    zones::routes(&mut routes);
    routes
}

/// Builds the actix scope for [`routes`], wrapped in the request pipeline.
pub(super) fn scope() -> impl HttpServiceFactory {
    web::scope("/v2")
        .wrap(from_fn(pipeline::run))
        .configure(|config| routes().register_grouped(|| web::to(no_such_path), config))
}

pub(super) async fn no_such_path() -> HandlerResult {
    Err(ApiError::no_such_path())
}

pub(super) async fn method_not_allowed() -> HandlerResult {
    Err(ApiError::method_not_allowed())
}

/// 404 for GET, 405 for other methods.
async fn get_not_found(request: HttpRequest) -> HandlerResult {
    Err(match *request.method() {
        Method::GET => ApiError::no_such_path(),
        _ => ApiError::method_not_allowed(),
    })
}

/// 404 for a path that lacks its id.
async fn id_is_missing() -> HandlerResult {
    Err(Fault::new(FaultCode::NotFound, "not_found").into())
}

/// 400 for `/zones//…`, which clients send when their zone id is empty.
async fn id_is_empty() -> HandlerResult {
    Err(Fault::invalid("invalid_uuid", "Invalid UUID zone_id: ").into())
}

/// 404 for GET, PATCH and DELETE, 405 for other methods.
async fn no_subresource(request: HttpRequest) -> HandlerResult {
    Err(match *request.method() {
        Method::GET | Method::PATCH | Method::DELETE => ApiError::no_such_path(),
        _ => ApiError::method_not_allowed(),
    })
}
