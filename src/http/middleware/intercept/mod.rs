//! Records the requests to the API of a test world or an ephemeral server, and injects the faults that a test asks for.
//!
//! Invariants:
//! - No setting gives an API an interceptor.
//! - It sees only requests that arrive on a socket, so never those of a world's own client.
//! - A request is listed before its client can see any response.

mod faults;
mod sessions;

use std::fmt;
use std::net::Shutdown;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{Payload, ServiceRequest, ServiceResponse};
use actix_web::error::ErrorInternalServerError;
use actix_web::http::header::{HeaderMap, HeaderName, HeaderValue};
use actix_web::http::{Method, StatusCode};
use actix_web::middleware::Next;
use actix_web::{HttpMessage as _, HttpResponse, web};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::{ProjectId, RequestId};
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::{Clock, Shift};
use parking_lot::Mutex;
use serde_json::json;

use self::faults::{Arrival, Faults};
pub(crate) use self::faults::{Effect, Outcome, Response, Selector, UnusedFault};
pub(in crate::http) use self::sessions::Sessions;
use super::connections::Connection;
use super::pipeline::{is_designateclient, status_for_designateclient};
use crate::http::Api;
use crate::http::auth::AUTH_TOKEN;
use crate::http::error::{ApiError, REQUEST_ID};
use crate::http::powerdns::API_KEY;

const MESSAGE: &str = "A test made this request fail, with an injected fault";
/// Marks a request of the test itself, which is neither listed nor intercepted, like those of a world's own client.
const SET_UP_HEADER: &str = "x-ordain-test-set-up";
const MAX_REQUESTS: usize = 100_000;
/// Of the URLs, headers and bodies of all recorded requests.
const MAX_RECORDED_BYTES: usize = 64 << 20;
const MAX_RECORDED_BODY: usize = 64 * 1024;

/// A request that a test world's API has received on its socket.
#[derive(Clone)]
#[non_exhaustive]
#[cfg_attr(not(feature = "testing"), expect(unreachable_pub, reason = "only `testing` exports it"))]
pub struct ReceivedRequest {
    /// The method.
    pub method: Method,
    /// The path, without the query.
    pub path: String,
    /// The query as it was sent, without the `?`.
    pub query: String,
    /// The request's headers.
    pub headers: HeaderMap,
    /// The first 64 KiB of the body. Empty if the API refused the request without reading it.
    pub body: Vec<u8>,
    /// The response's status. `None` if the response was lost, or has not been sent yet.
    pub status: Option<u16>,
    /// When the request arrived, by the system's clock.
    pub time: Timestamp,
    /// The caller's project. `None` if the request was not authenticated, as when a fault has answered it.
    pub project: Option<String>,
    /// The caller's user, if it has one.
    pub user: Option<String>,
}

/// Shows the body as text, because a failed assertion prints requests with `Debug`.
impl fmt::Debug for ReceivedRequest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ReceivedRequest")
            .field("method", &self.method)
            .field("path", &self.path)
            .field("query", &self.query)
            .field("status", &self.status)
            .field("time", &self.time)
            .field("project", &self.project)
            .field("user", &self.user)
            .field("body", &String::from_utf8_lossy(&self.body))
            .field("headers", &self.headers)
            .finish()
    }
}

/// The faults, the sessions and the received requests of one deployment. Clones share them.
#[derive(Debug, Clone)]
pub(crate) struct Interceptor {
    state: Arc<Mutex<State>>,
    sessions: Sessions,
}

#[derive(Debug, Default)]
struct State {
    faults: Faults,
    requests: Vec<Entry>,
    /// The size of `requests`. It is shared with those whose bodies are still arriving.
    bytes: Arc<AtomicUsize>,
}

impl State {
    fn is_full(&self) -> bool {
        self.requests.len() >= MAX_REQUESTS || self.bytes.load(Ordering::Relaxed) >= MAX_RECORDED_BYTES
    }
}

type Entry = Arc<Mutex<ReceivedRequest>>;

/// An error that the request's client reads like one of the API's own.
///
/// `ApiError` does not render it, because that would add `Retry-After`, hide the type of a 500, and log a failure.
fn injected_error(request: &ServiceRequest, status: StatusCode) -> HttpResponse {
    let status = if is_designateclient(request) { status_for_designateclient(status) } else { status };
    let id = RequestId::random().to_string();
    let mut body =
        json!({"code": status.as_u16(), "type": "injected_fault", "message": MESSAGE, "request_id": id});
    if request.path().starts_with("/api/")
        && let Some(members) = body.as_object_mut()
    {
        // The only member that clients of PowerDNS read.
        members.insert("error".to_owned(), MESSAGE.into());
    }
    HttpResponse::build(status).insert_header((REQUEST_ID, id)).json(body)
}

impl Interceptor {
    /// Sessions expire by the system's clock with this shift.
    pub(crate) fn new(shift: Shift) -> Self {
        Self { state: Arc::default(), sessions: Sessions::new(Clock::system().shifted(shift)) }
    }

    pub(crate) fn add_fault(&self, selector: Selector, effect: Effect) {
        self.state.lock().faults.add(selector, effect);
    }

    pub(crate) fn count_faults(&self) -> usize {
        self.state.lock().faults.count()
    }

    pub(crate) fn unused_faults(&self) -> Vec<UnusedFault> {
        self.state.lock().faults.unused()
    }

    pub(crate) fn clear_faults(&self) {
        self.state.lock().faults.clear();
    }

    pub(crate) fn end_sessions(&self) -> Result<(), &'static str> {
        self.sessions.end_all()
    }

    /// Undoes all that a test has done here.
    pub(crate) fn reset(&self) {
        self.state.lock().faults = Faults::default();
        self.clear_requests();
        self.sessions.reset();
    }

    /// Fails instead of returning an incomplete list.
    pub(crate) fn requests(&self) -> Result<Vec<ReceivedRequest>, String> {
        let state = self.state.lock();
        if state.is_full() {
            return Err(format!(
                "recording has stopped after {MAX_REQUESTS} requests or {} MiB; clear the list earlier",
                MAX_RECORDED_BYTES >> 20
            ));
        }
        Ok(state.requests.iter().map(|request| request.lock().clone()).collect())
    }

    pub(crate) fn clear_requests(&self) {
        let mut state = self.state.lock();
        state.requests.clear();
        state.bytes = Arc::default();
    }

    /// Lists the request. Its body is copied as the API reads it, so that the API's limits and timeouts still apply.
    fn record(&self, request: &mut ServiceRequest) -> Entry {
        let entry = Arc::new(Mutex::new(ReceivedRequest {
            method: request.method().clone(),
            path: request.path().to_owned(),
            query: request.query_string().to_owned(),
            headers: request.headers().clone(),
            body: Vec::new(),
            status: None,
            time: Clock::system().now(),
            project: None,
            user: None,
        }));
        let mut state = self.state.lock();
        if state.is_full() {
            return entry;
        }
        let headers = request.headers().iter().map(|(name, value)| name.as_str().len() + value.len());
        let head = request.path().len() + request.query_string().len() + headers.sum::<usize>();
        state.bytes.fetch_add(head, Ordering::Relaxed);
        state.requests.push(Arc::clone(&entry));
        let (copy, bytes) = (Arc::clone(&entry), Arc::clone(&state.bytes));
        drop(state);
        let payload = request.take_payload().inspect_ok(move |chunk| {
            let body = &mut copy.lock().body;
            let room = MAX_RECORDED_BODY - body.len();
            bytes.fetch_add(chunk.len().min(room), Ordering::Relaxed);
            body.extend(chunk.iter().take(room));
        });
        request.set_payload(Payload::Stream { payload: payload.boxed_local() });
        request.extensions_mut().insert(Arc::clone(&entry));
        entry
    }

    /// Gives the API the credential in place of a session's token. Returns false if the session has ended.
    fn resume_session(&self, request: &mut ServiceRequest) -> bool {
        if request.path().starts_with("/identity") {
            // The sign-in reads its token itself, so that it can keep the session's expiry.
            request.extensions_mut().insert(self.sessions.clone());
            return true;
        }
        let token = request.headers().get(AUTH_TOKEN).and_then(|token| token.to_str().ok());
        let Some(session) = token.and_then(|token| self.sessions.resume(token)) else { return true };
        let credential = session.ok().and_then(|session| HeaderValue::try_from(session.credential).ok());
        let Some(credential) = credential else { return false };
        request.headers_mut().insert(HeaderName::from_static(AUTH_TOKEN), credential);
        true
    }

    /// Finds the request's fault. Its caller and its body are read only if a fault for its route asks about them.
    async fn take_effect(&self, api: &Api, request: &mut ServiceRequest) -> Option<Effect> {
        let needs = self.state.lock().faults.needs(request.method(), request.path());
        let body = if needs.body { peek_body(request).await } else { Vec::new() };
        let header = if request.path().starts_with("/api/") { API_KEY } else { AUTH_TOKEN };
        let caller = if needs.project { api.authenticate(request.head(), header).await.ok() } else { None };
        if let Some(caller) = &caller {
            note_caller(request, &caller.identity);
        }
        let project = caller.and_then(|caller| caller.identity.project);
        self.state.lock().faults.take_effect(&Arrival {
            method: request.method(),
            path: request.path(),
            query: request.query_string(),
            project: project.as_ref().map(ProjectId::as_str),
            body: &String::from_utf8_lossy(&body),
        })
    }
}

/// Returns as much of the body as is recorded, and leaves all of it for the API.
async fn peek_body(request: &mut ServiceRequest) -> Vec<u8> {
    let (mut payload, mut chunks, mut start) = (request.take_payload().fuse(), Vec::new(), Vec::new());
    while start.len() < MAX_RECORDED_BODY
        && let Some(chunk) = payload.next().await
    {
        start.extend_from_slice(chunk.as_deref().unwrap_or_default());
        let has_failed = chunk.is_err();
        chunks.push(chunk);
        if has_failed {
            break;
        }
    }
    request.set_payload(Payload::Stream { payload: stream::iter(chunks).chain(payload).boxed_local() });
    start.truncate(MAX_RECORDED_BODY);
    start
}

/// Adds the caller to the request's entry, if it is recorded.
pub(super) fn note_caller(request: &ServiceRequest, caller: &Identity) {
    if let Some(entry) = request.extensions().get::<Entry>() {
        let mut entry = entry.lock();
        entry.project = caller.project.as_ref().map(|project| project.as_str().to_owned());
        entry.user.clone_from(&caller.user);
    }
}

/// Passes the request on, through the interceptor if the API has one.
pub(super) async fn run(
    mut request: ServiceRequest,
    next: Next<impl MessageBody + 'static>,
) -> Result<ServiceResponse<BoxBody>, actix_web::Error> {
    let api = request.app_data::<web::Data<Api>>().filter(|_| !request.headers().contains_key(SET_UP_HEADER));
    let Some((api, interceptor)) =
        api.and_then(|api| api.interceptor.get().map(|one| (api.clone(), one.clone())))
    else {
        return Ok(next.call(request).await?.map_into_boxed_body());
    };
    let entry = interceptor.record(&mut request);
    let has_ended = !interceptor.resume_session(&mut request);
    let Effect { outcome, delay } = interceptor.take_effect(&api, &mut request).await.unwrap_or_default();
    let injected = match &outcome {
        Outcome::Respond(response) | Outcome::CarryOutAndRespond(response) => {
            Some(render(&request, response))
        }
        Outcome::Pass | Outcome::LoseResponse => None,
    };
    let mut response = if has_ended || matches!(outcome, Outcome::Respond(_)) {
        // Reading the body records it, and keeps the connection usable.
        let mut payload = request.take_payload();
        while let Some(Ok(_)) = payload.next().await {}
        request.into_response(session_has_ended())
    } else {
        next.call(request).await?.map_into_boxed_body()
    };
    if let Some(injected) = injected {
        response = response.into_response(injected);
    }
    if !delay.is_zero() {
        tokio::time::sleep(delay).await;
    }
    if matches!(outcome, Outcome::LoseResponse) {
        let connection = response.request().conn_data::<Arc<Connection>>();
        connection.ok_or_else(|| ErrorInternalServerError(MESSAGE))?.socket.shutdown(Shutdown::Both)?;
    } else {
        entry.lock().status = Some(response.status().as_u16());
    }
    Ok(response)
}

fn render(request: &ServiceRequest, Response { status, headers, body }: &Response) -> HttpResponse {
    let mut response = match body {
        Some(body) => HttpResponse::with_body(*status, body.clone()).map_into_boxed_body(),
        None => injected_error(request, *status),
    };
    for name in headers.keys() {
        response.headers_mut().remove(name);
    }
    for (name, value) in headers {
        response.headers_mut().append(name.clone(), value.clone());
    }
    response
}

/// The 401 of an expired token. It does not depend on the authentication, which a test may have left off.
fn session_has_ended() -> HttpResponse {
    ApiError::Unauthorized(HeaderValue::from_static("X-Auth-Token realm=\"ordain\""))
        .respond(Some(RequestId::random()))
}

#[cfg(test)]
mod tests {
    use actix_web::test::TestRequest;
    use bytes::Bytes;

    use super::*;

    #[tokio::test]
    async fn recording_stops_at_its_limit_in_bytes_until_the_list_is_cleared() {
        let interceptor = Interceptor::new(Shift::default());
        let body = Bytes::from(vec![b'x'; 100_000]);
        let send = async || {
            let mut request = TestRequest::post().set_payload(body.clone()).to_srv_request();
            interceptor.record(&mut request);
            request.take_payload().count().await
        };
        for _ in 0..3000 {
            send().await;
        }
        assert!(interceptor.state.lock().requests.len() <= MAX_RECORDED_BYTES / MAX_RECORDED_BODY);
        assert!(interceptor.requests().unwrap_err().contains("64 MiB"));
        interceptor.clear_requests();
        send().await;
        assert_eq!(interceptor.requests().unwrap()[0].body.len(), MAX_RECORDED_BODY);
    }
}
