//! Middleware for `/v2`, `/admin` and `/api`. In order: request id, cross-site guard, body limit, authentication, rate
//! limit, request flags, maintenance mode, trailing slashes, the project's permit, the handler, and error rendering.
//!
//! Invariants:
//! - Every response has `X-Openstack-Request-Id`, matching the id in error bodies and logs.
//! - No body is read, and no message sent, before the request has its project's permit. A large response keeps it
//!   until it is sent.
//! - Handlers receive a complete context and need only resource-specific checks.

use std::net::IpAddr;
use std::time::Duration;

use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{ServiceRequest, ServiceResponse};
use actix_web::http::Method;
use actix_web::http::header::{CONTENT_LENGTH, HeaderName, HeaderValue};
use actix_web::middleware::Next;
use actix_web::{HttpMessage, HttpRequest, HttpResponse, web};
use tokio::time::{Instant, timeout_at};

use super::observe::Observation;
use super::sending::hold_until_sent;
use super::slashes::set_path;
use crate::actors::central::api::outbox::EmitFault;
use crate::domain::ids::RequestId;
use crate::domain::page::FEW_ITEMS;
use crate::http::Api;
use crate::http::auth::{AUTH_TOKEN, Caller};
use crate::http::console;
use crate::http::context::Prepared;
use crate::http::error::ApiError;
use crate::http::extract::query::Query;
use crate::http::extract::{flags, paging};
use crate::sync::fair_limit::{FairLimit, Permit};
use crate::transport::{Cx, Fault, FaultCode, TraceParent};

/// Tracing target of the access log.
const ACCESS_LOG: &str = "ordain::access";
/// Timeout for handing a fault notification to central.
const NOTIFY_TIMEOUT: Duration = Duration::from_secs(1);
/// The pages of more than [`FEW_ITEMS`] that one project gets at a time. Each can take megabytes, and is serialised on a
/// thread that other projects' requests share.
const MAX_LARGE_PAGES: usize = 4;
const REQUEST_ID: HeaderName = HeaderName::from_static("x-openstack-request-id");

/// What differs between the APIs behind the pipeline. A scope other than Designate's has its own as application data.
#[derive(Clone, Copy)]
pub(in crate::http) struct Protocol {
    pub(in crate::http) token_header: &'static str,
    pub(in crate::http) respond: fn(&ApiError, Option<RequestId>) -> HttpResponse,
}

impl Protocol {
    fn of(request: &ServiceRequest) -> Self {
        let designate = Self { token_header: AUTH_TOKEN, respond: ApiError::respond };
        request.app_data::<Self>().copied().unwrap_or(designate)
    }
}

pub(crate) async fn run(
    mut request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let id = RequestId::random();
    let protocol = Protocol::of(&request);
    let api = request.app_data::<web::Data<Api>>().cloned();
    let in_flight = api.as_ref().map(|api| api.counters.request());
    let (begin, mut logged_caller) = (Instant::now(), None);
    let observation = api.as_ref().map(|api| Observation::start(&api.telemetry, &request));
    let trace = observation.as_ref().and_then(Observation::trace);
    let mut response = match prepare(&mut request, id, trace, &mut logged_caller).await {
        Ok(Step::Answer(response)) => request.into_response(response),
        Ok(Step::Serve(prepared, permits)) => {
            let fault_context = api.as_ref().filter(|api| api.settings.tell_faults).map(|api| {
                let url = format!("{}{}", api.link_base(request.request()), request.uri());
                (api.clone(), prepared.cx.clone(), url)
            });
            request.extensions_mut().insert(prepared);
            let response = next.call(request).await?.map_into_boxed_body();
            if let (Some((api, cx, url)), Some(error)) = (fault_context, response.response().error()) {
                let (status, exception) = (response.status().as_u16(), error.to_string());
                notify_fault(&api, &cx, EmitFault { url, status, exception }).await;
            }
            render(response, id, protocol).map_body(|_, body| hold_until_sent(body, permits))
        }
        Err(error) => request.into_response((protocol.respond)(&error, Some(id))),
    };
    if let Ok(value) = HeaderValue::try_from(id.to_string()) {
        response.headers_mut().insert(REQUEST_ID, value);
    }
    let (served, status) = (response.request(), response.status().as_u16());
    if api.as_ref().is_some_and(|api| api.settings.access_log)
        && tracing::enabled!(target: ACCESS_LOG, tracing::Level::INFO)
    {
        let client = client(served).map(tracing::field::display);
        let (method, path) = (served.method(), served.path());
        let LoggedCaller { user, project } = logged_caller.unwrap_or_default();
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

/// Emits a fault notification for a failed request, best effort.
async fn notify_fault(api: &Api, cx: &Cx, fault: EmitFault) {
    if let Err(error) = api.central.cast(&cx.detached(NOTIFY_TIMEOUT), fault).await {
        tracing::info!(%error, "failed to emit API fault notification");
    }
}

/// The permit of a request, and that of a large page.
type Permits = (Permit, Option<Permit>);

enum Step {
    Answer(HttpResponse),
    Serve(Prepared, Permits),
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
    console::guard::check(&api, request.head())?;
    let length = request.headers().get(CONTENT_LENGTH).and_then(|value| value.to_str().ok());
    let max_bytes = api.settings.body_limit(request.path()) as u64;
    if length.and_then(|digits| digits.parse::<u64>().ok()).is_some_and(|length| length > max_bytes) {
        return Err(ApiError::BodyTooLarge);
    }
    let mut query = Query::parse(request.query_string());
    let Caller { identity: mut caller, catalogue, token } =
        api.authenticate(request.head(), Protocol::of(request).token_header).await?;
    let project = caller.project.as_ref().map(|project| project.as_str().to_owned());
    *logged_caller = api.settings.access_log.then(|| LoggedCaller { user: caller.user.clone(), project });
    if let Some(Err(wait)) = api.limiter.as_ref().map(|limiter| limiter.take(&caller)) {
        return Err(ApiError::RateLimited(wait.as_secs() + 1));
    }
    let applied = flags::apply(&mut caller, request.headers(), &mut query, &api.policy).await;
    let hide_counts = applied.map_err(|refused| match api.auth.is_by_token() && refused.is("forbidden") {
        true => ApiError::FlagDenied,
        false => refused,
    })?;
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
    let is_large_page = query
        .get("limit")
        .is_some_and(|text| paging::limit(Some(text), &api.settings).is_ok_and(|items| items > FEW_ITEMS));
    let permits = project_permits(&api.requests, &cx, request.method() == Method::GET, is_large_page).await?;
    Ok(Step::Serve(Prepared { cx, query, hide_counts, catalogue, token }, permits))
}

/// Waits until the caller's project may run one more request. Its reads, its large pages and its writes count apart, so
/// that writes to a locked zone, or slow uploads, do not stop its reads.
async fn project_permits(
    limit: &FairLimit,
    cx: &Cx,
    is_read: bool,
    is_large_page: bool,
) -> Result<Permits, Fault> {
    let too_many = || {
        Fault::new(FaultCode::Other(429), "too_many_requests")
            .with_message("The project has too many requests in progress; retry later")
    };
    let (project, is_large_page) = (&cx.caller.project, is_read && is_large_page);
    let request =
        limit.acquire(&(project, is_read, is_large_page), cx.deadline).await.map_err(|_| too_many())?;
    if !is_large_page {
        return Ok((request, None));
    }
    let page = timeout_at(cx.deadline, limit.take(project, MAX_LARGE_PAGES)).await.map_err(|_| too_many())?;
    Ok((request, Some(page)))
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
    let rendered = match error.as_error::<ApiError>() {
        Some(error) => respond(error, Some(id)),
        None if response.status().is_client_error() => {
            respond(&ApiError::bad_request(error.to_string()), Some(id))
        }
        None => respond(&Fault::internal("unknown", error.to_string()).into(), Some(id)),
    };
    response.into_response(rendered)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sync::fair_limit::Limits;

    #[tokio::test(start_paused = true)]
    async fn large_pages_wait_only_for_each_other() {
        let limit = FairLimit::new(Limits::NONE);
        let read = async |is_large| {
            project_permits(&limit, &Cx::system(Duration::from_secs(1)), true, is_large).await
        };
        let mut held = Vec::new();
        for _ in 0..MAX_LARGE_PAGES {
            held.push(read(true).await.unwrap());
        }
        assert!(read(true).await.is_err() && read(false).await.is_ok());
        held.pop();
        assert!(read(true).await.is_ok());
    }
}
