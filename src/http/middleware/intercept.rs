//! Records the requests to the API of a test world or an ephemeral server, and injects the faults that a test asks for.
//!
//! Invariants:
//! - No setting gives an API an interceptor.
//! - It sees only requests that arrive on a socket, so never those of a world's own client.
//! - A request is listed before its client can see any response.

use std::fmt;
use std::net::Shutdown;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use actix_web::body::{BoxBody, MessageBody};
use actix_web::dev::{Payload, ServiceRequest, ServiceResponse};
use actix_web::error::ErrorInternalServerError;
use actix_web::http::header::HeaderMap;
use actix_web::http::{Method, StatusCode};
use actix_web::middleware::Next;
use actix_web::{HttpMessage as _, HttpResponse, web};
use bytes::Bytes;
use futures::{StreamExt as _, TryStreamExt as _};
use ordain_domain::auth::identity::Identity;
use ordain_domain::ids::RequestId;
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use parking_lot::Mutex;
use serde_json::json;

use super::connections::Connection;
use super::path_pattern::matches;
use super::pipeline::{is_designateclient, status_for_designateclient};
use crate::http::Api;
use crate::http::error::REQUEST_ID;

const MESSAGE: &str = "A test made this request fail, with an injected fault";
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

/// The faults and the received requests of one deployment. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Interceptor(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    rules: Vec<Rule>,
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

#[derive(Debug)]
struct Rule {
    selector: Selector,
    effect: Effect,
    has_fired: bool,
}

/// The requests that get a fault.
#[derive(Debug, Clone)]
pub(crate) struct Selector {
    pub(crate) method: Method,
    pub(crate) pattern: String,
    /// How many matching requests pass first.
    pub(crate) skip: usize,
    pub(crate) times: usize,
}

#[derive(Debug, Clone)]
pub(crate) enum Effect {
    /// Without a body, the response is that of [`injected_error`].
    Respond(StatusCode, HeaderMap, Option<Bytes>),
    Delay(Duration),
    LoseResponse,
}

impl Effect {
    /// Answers with a JSON error of the type `injected_fault`, unless there is a `body`.
    pub(crate) fn respond(status: u16, headers: &[(&str, &str)], body: Option<&str>) -> Result<Self, String> {
        let code = StatusCode::from_u16(status).map_err(|_| "an HTTP status has three digits")?;
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            let parsed = name.parse().map_err(|_| format!("invalid header name {name:?}"))?;
            map.append(parsed, value.parse().map_err(|_| format!("invalid header value for {name}"))?);
        }
        Ok(Self::Respond(code, map, body.map(|body| Bytes::from(body.to_owned()))))
    }
}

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
    pub(crate) fn add_fault(&self, selector: Selector, effect: Effect) {
        self.0.lock().rules.push(Rule { selector, effect, has_fired: false });
    }

    pub(crate) fn count_faults(&self) -> usize {
        self.0.lock().rules.len()
    }

    /// The faults that no request has met.
    pub(crate) fn unused_faults(&self) -> Vec<Selector> {
        let state = self.0.lock();
        state.rules.iter().filter(|rule| !rule.has_fired).map(|rule| rule.selector.clone()).collect()
    }

    pub(crate) fn clear_faults(&self) {
        self.0.lock().rules.clear();
    }

    /// Fails instead of returning an incomplete list.
    pub(crate) fn requests(&self) -> Result<Vec<ReceivedRequest>, String> {
        let state = self.0.lock();
        if state.is_full() {
            return Err(format!(
                "recording has stopped after {MAX_REQUESTS} requests or {} MiB; clear the list earlier",
                MAX_RECORDED_BYTES >> 20
            ));
        }
        Ok(state.requests.iter().map(|request| request.lock().clone()).collect())
    }

    pub(crate) fn clear_requests(&self) {
        let mut state = self.0.lock();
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
        let mut state = self.0.lock();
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

    /// Returns the oldest fault that matches and does not skip this request, and counts its use.
    fn take_effect(&self, method: &Method, path: &str) -> Option<Effect> {
        let rules = &mut self.0.lock().rules;
        rules.retain(|rule| rule.selector.times > 0 || !rule.has_fired);
        for Rule { selector, effect, has_fired } in rules {
            if selector.times == 0 || selector.method != method || !matches(&selector.pattern, path) {
                continue;
            }
            if selector.skip > 0 {
                selector.skip -= 1;
                continue;
            }
            selector.times -= 1;
            *has_fired = true;
            return Some(effect.clone());
        }
        None
    }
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
    let api = request.app_data::<web::Data<Api>>();
    let Some(interceptor) = api.and_then(|api| api.interceptor.get().cloned()) else {
        return Ok(next.call(request).await?.map_into_boxed_body());
    };
    let entry = interceptor.record(&mut request);
    let effect = interceptor.take_effect(request.method(), request.path());
    let response = match &effect {
        Some(Effect::Respond(status, headers, body)) => {
            let mut response = match body {
                Some(body) => HttpResponse::with_body(*status, body.clone()).map_into_boxed_body(),
                None => injected_error(&request, *status),
            };
            for name in headers.keys() {
                response.headers_mut().remove(name);
            }
            for (name, value) in headers {
                response.headers_mut().append(name.clone(), value.clone());
            }
            // Reading the body records it, and keeps the connection usable.
            let mut payload = request.take_payload();
            while let Some(Ok(_)) = payload.next().await {}
            request.into_response(response)
        }
        _ => next.call(request).await?.map_into_boxed_body(),
    };
    match effect {
        Some(Effect::Delay(time)) => tokio::time::sleep(time).await,
        Some(Effect::LoseResponse) => {
            let connection = response.request().conn_data::<Arc<Connection>>();
            connection.ok_or_else(|| ErrorInternalServerError(MESSAGE))?.socket.shutdown(Shutdown::Both)?;
            return Ok(response);
        }
        Some(Effect::Respond(..)) | None => {}
    }
    entry.lock().status = Some(response.status().as_u16());
    Ok(response)
}

#[cfg(test)]
mod tests {
    use actix_web::test::TestRequest;

    use super::*;

    #[tokio::test]
    async fn recording_stops_at_its_limit_in_bytes_until_the_list_is_cleared() {
        let interceptor = Interceptor::default();
        let body = Bytes::from(vec![b'x'; 100_000]);
        let send = async || {
            let mut request = TestRequest::post().set_payload(body.clone()).to_srv_request();
            interceptor.record(&mut request);
            request.take_payload().count().await
        };
        for _ in 0..3000 {
            send().await;
        }
        assert!(interceptor.0.lock().requests.len() <= MAX_RECORDED_BYTES / MAX_RECORDED_BODY);
        assert!(interceptor.requests().unwrap_err().contains("64 MiB"));
        interceptor.clear_requests();
        send().await;
        assert_eq!(interceptor.requests().unwrap()[0].body.len(), MAX_RECORDED_BODY);
    }
}
