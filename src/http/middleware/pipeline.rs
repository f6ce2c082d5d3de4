//! Middleware for `/v2`, `/admin` and `/api`. In order: request id, cross-site guard, body limit, authentication, rate
//! limit, request flags, maintenance mode, trailing slashes, the project's permits, the handler, and error rendering.
//!
//! Invariants:
//! - Every response has `X-Openstack-Request-Id`, matching the id in error bodies and logs.
//! - No body is read, and no message sent, before the request has its project's permits. A large response keeps
//!   them until it is sent.
//! - Handlers receive a complete context and need only resource-specific checks.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use actix_web::body::{BodySize, BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::header::{ALLOW, CONTENT_LENGTH, HeaderValue, USER_AGENT};
use actix_web::http::{ConnectionType, Method, StatusCode, Version};
use actix_web::middleware::Next;
use actix_web::{HttpMessage, HttpRequest, HttpResponse, ResponseError as _, web};
use ordain_domain::ids::RequestId;
use ordain_domain::suggestion::printable;
use ordain_domain::zone::edit_id::EditId;
use tokio::time::Instant;

use super::connections::{Connection, OverNetwork};
use super::kind::Kind;
use super::observe::Observation;
use super::sending::hold_until_sent;
use super::slashes::set_path;
use super::slot::{Arrival, Slot};
use crate::actors::central::api::outbox::EmitFault;
use crate::http::Api;
use crate::http::auth::{AUTH_TOKEN, Caller};
use crate::http::console;
use crate::http::console::guard::Source;
use crate::http::context::Prepared;
use crate::http::error::{ApiError, REQUEST_ID};
use crate::http::extract::query::Query;
use crate::http::extract::{flags, paging};
use crate::http::routes::AllowedMethods;
use crate::transport::{Cx, Fault, TraceParent};

/// Tracing target of the access log.
pub(in crate::http) const ACCESS_LOG: &str = "ordain::access";
/// Timeout for handing a fault notification to central.
const NOTIFY_TIMEOUT: Duration = Duration::from_secs(1);

/// What differs between the APIs behind the pipeline. A scope other than Designate's has its own as application data.
#[derive(Clone, Copy)]
pub(in crate::http) struct Protocol {
    pub(in crate::http) token_header: &'static str,
    pub(in crate::http) respond: fn(&ApiError, Option<RequestId>) -> HttpResponse,
}

impl Protocol {
    fn of(request: &ServiceRequest) -> Self {
        let respond =
            if is_designateclient(request) { respond_to_designateclient } else { ApiError::respond };
        let designate = Self { token_header: AUTH_TOKEN, respond };
        request.app_data::<Self>().copied().unwrap_or(designate)
    }
}

pub(crate) async fn run(
    mut request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let id = edit_of(&request).map_or_else(RequestId::random, EditId::new_request);
    let protocol = Protocol::of(&request);
    let api = request.app_data::<web::Data<Api>>().cloned();
    let in_flight = api.as_ref().map(|api| api.counters.request());
    let (begin, mut logged_caller) = (Instant::now(), None);
    let observation = api.as_ref().map(|api| Observation::start(&api.telemetry, &request));
    let trace = observation.as_ref().and_then(Observation::trace);
    let mut response = match prepare(&mut request, id, trace, &mut logged_caller).await {
        Ok(Step::Answer(response)) => request.into_response(response),
        Ok(Step::Serve(prepared)) => {
            let fault_context = api.as_ref().filter(|api| api.settings.tell_faults).map(|api| {
                let url = format!("{}{}", api.link_base(request.request()), request.uri());
                (api.clone(), prepared.cx.clone(), url)
            });
            let slot = Arc::clone(&prepared.slot);
            request.extensions_mut().insert(prepared);
            // For the extractors of the body, which run after the handler's context has been taken out.
            request.extensions_mut().insert(Arc::downgrade(&slot));
            let response = next.call(request).await?.map_into_boxed_body();
            slot.end_handler();
            if let (Some((api, cx, url)), Some(error)) = (fault_context, response.response().error()) {
                let (status, exception) = (response.status().as_u16(), error.to_string());
                notify_fault(&api, &cx, EmitFault { url, status, exception }).await;
            }
            render(response, id, protocol).map_body(|_, body| hold_until_sent(body, slot))
        }
        Err(error) => request.into_response((protocol.respond)(&error, Some(id))),
    };
    if let Ok(value) = HeaderValue::try_from(id.to_string()) {
        response.headers_mut().insert(REQUEST_ID, value);
    }
    avoid_chunks_for_http_1_0(&mut response);
    let (served, status) = (response.request(), response.status().as_u16());
    if api.as_ref().is_some_and(|api| api.settings.access_log)
        && tracing::enabled!(target: ACCESS_LOG, tracing::Level::INFO)
    {
        let client = client(served).map(tracing::field::display);
        let (method, path) = (served.method(), served.path());
        let LoggedCaller { user, project } = logged_caller.unwrap_or_default();
        let user = user.as_deref().map(printable);
        let micros = u64::try_from(begin.elapsed().as_micros()).unwrap_or(u64::MAX);
        tracing::info!(
            target: ACCESS_LOG,
            request = %id, request_id = %id, client, user, project, %method, path, status, micros,
            "request answered"
        );
    }
    if let Some(observation) = observation {
        observation.finish(&response, id, begin);
    }
    if let Some(request) = in_flight {
        request.answered();
    }
    Ok(response)
}

/// The edit that a change set belongs to. The handler refuses a malformed id.
fn edit_of(request: &ServiceRequest) -> Option<EditId> {
    if !request.path().trim_end_matches('/').ends_with("/changesets") {
        return None;
    }
    Query::parse(request.query_string()).get("edit_id")?.parse().ok()
}

/// HTTP/1.0 has no chunks, so a body of unknown length ends with the connection (RFC 9112, section 6.1).
fn avoid_chunks_for_http_1_0(response: &mut ServiceResponse<BoxBody>) {
    if response.request().version() == Version::HTTP_10
        && response.response().body().size() == BodySize::Stream
    {
        let head = response.response_mut().head_mut();
        head.no_chunking(true);
        head.set_connection_type(ConnectionType::Close);
    }
}

/// Emits a fault notification for a failed request, best effort.
async fn notify_fault(api: &Api, cx: &Cx, fault: EmitFault) {
    if let Err(error) = api.central.cast(&cx.detached(NOTIFY_TIMEOUT), fault).await {
        tracing::info!(%error, "failed to emit API fault notification");
    }
}

enum Step {
    Answer(HttpResponse),
    Serve(Prepared),
}

/// The caller, as shown in the access log.
#[derive(Default)]
struct LoggedCaller {
    user: Option<String>,
    project: Option<String>,
}

async fn prepare(
    request: &mut ServiceRequest,
    id: RequestId,
    trace: Option<TraceParent>,
    logged_caller: &mut Option<LoggedCaller>,
) -> Result<Step, ApiError> {
    let Some(api) = request.app_data::<web::Data<Api>>().cloned() else {
        return Err(Fault::internal("unknown", "no application state").into());
    };
    if request.method() == Method::OPTIONS {
        return Ok(Step::Answer(HttpResponse::Ok().finish()));
    }
    console::guard::check(&api, request.head(), || source(request))?;
    let length = request.headers().get(CONTENT_LENGTH).and_then(|value| value.to_str().ok());
    let length = length.and_then(|digits| digits.parse::<u64>().ok());
    let max_bytes = api.settings.body_limit(request.path()) as u64;
    if length.is_some_and(|length| length > max_bytes) {
        return Err(ApiError::BodyTooLarge);
    }
    let mut query = Query::parse(request.query_string());
    let Caller { identity: mut caller, catalogue, token } =
        api.authenticate(request.head(), Protocol::of(request).token_header).await?;
    super::intercept::note_caller(request, &caller);
    let project = caller.project.as_ref().map(|project| project.as_str().to_owned());
    *logged_caller = api.settings.access_log.then(|| LoggedCaller { user: caller.user.clone(), project });
    let items = query.get("limit").and_then(|text| paging::limit(Some(text), &api.settings).ok());
    let kind = Kind::of(request.method(), request.match_info().as_str(), items.unwrap_or(0));
    if let Some(limiter) = &api.limiter {
        let taken = if kind == Kind::Revocation {
            limiter.take_for_revocation(&caller)
        } else {
            limiter.take(&caller)
        };
        taken.map_err(|wait| ApiError::RateLimited(wait.as_secs() + 1))?;
    }
    let hide_counts = flags::apply(&mut caller, request.headers(), &mut query, &api.policy).await?;
    if api.settings.maintenance && !caller.has_role(&api.settings.maintenance_role) {
        return Err(ApiError::Maintenance);
    }
    let overrides = [Method::GET, Method::POST].contains(request.method())
        && query.get("_method").is_some_and(|method| !method.eq_ignore_ascii_case(request.method().as_str()));
    if overrides {
        return Err(ApiError::method_not_allowed());
    }
    strip_slashes(request);
    let mut cx = Cx::new(caller, api.settings.call_timeout).with_request(id);
    if let Some(trace) = trace {
        cx = cx.with_trace(trace);
    }
    let may_have_body =
        [Method::POST, Method::PUT, Method::PATCH].contains(request.method()) && length != Some(0);
    let arrival = Arrival { kind, may_have_body, connection: request.conn_data().cloned() };
    let slot = Arc::new(Slot::acquire(&api.shares, &cx, arrival).await?);
    Ok(Step::Serve(Prepared { cx, query, hide_counts, catalogue, token, slot }))
}

fn source(request: &ServiceRequest) -> Source {
    match request.conn_data::<Arc<Connection>>() {
        Some(connection) if connection.is_of_other_service() => Source::OtherService,
        _ if request.conn_data::<OverNetwork>().is_some() => Source::Connection,
        _ => Source::OwnProcess,
    }
}

pub(super) fn is_designateclient(request: &ServiceRequest) -> bool {
    let agent = request.headers().get(USER_AGENT).and_then(|agent| agent.to_str().ok());
    agent.is_some_and(|agent| agent.contains("python-designateclient"))
}

/// python-designateclient takes every 4xx status that it does not know for success, so it gets one that it knows.
pub(super) fn status_for_designateclient(status: StatusCode) -> StatusCode {
    match status.as_u16() {
        0..=401 | 403 | 404 | 409 | 413 | 500.. => status,
        408 | 429 => StatusCode::SERVICE_UNAVAILABLE,
        _ => StatusCode::BAD_REQUEST,
    }
}

fn respond_to_designateclient(error: &ApiError, request: Option<RequestId>) -> HttpResponse {
    let status = status_for_designateclient(error.status_code());
    if status == error.status_code() {
        error.respond(request)
    } else {
        error.respond_with(request, status, None)
    }
}

/// Returns the client's address, taking trusted proxies into account.
fn client(request: &HttpRequest) -> Option<IpAddr> {
    let api = request.app_data::<web::Data<Api>>()?;
    api.origin(request.head()).client
}

/// Removes trailing slashes from the path before routing.
fn strip_slashes(request: &mut ServiceRequest) {
    let path = request.path();
    let stripped = path.trim_end_matches('/');
    if stripped.len() < path.len() && !stripped.is_empty() {
        let stripped = stripped.to_owned();
        set_path(request, stripped);
    }
}

/// Renders the body of a handler's error, with the request id.
fn render(
    response: ServiceResponse<BoxBody>,
    id: RequestId,
    Protocol { respond, .. }: Protocol,
) -> ServiceResponse<BoxBody> {
    let Some(error) = response.response().error() else { return response };
    let mut rendered = match error.as_error::<ApiError>() {
        Some(error) => respond(error, Some(id)),
        None if response.status().is_client_error() => {
            respond(&ApiError::bad_request(error.to_string()), Some(id))
        }
        None => respond(&Fault::internal("unknown", error.to_string()).into(), Some(id)),
    };
    if rendered.status() == StatusCode::METHOD_NOT_ALLOWED
        && let Some(AllowedMethods(methods)) = response.request().app_data()
        && let Ok(methods) = HeaderValue::from_str(methods)
    {
        rendered.headers_mut().insert(ALLOW, methods);
    }
    response.into_response(rendered)
}
