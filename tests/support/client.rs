//! The one client of the tests, in process and over HTTP.
//!
//! ```text
//! api.patch(&soa, json!({"retry": 1})).await.is(400).says("retry must be");  // in process
//! server.patch(&soa, json!({"retry": 1})).is(400).says("retry must be");     // a real process
//! ```

use std::borrow::Borrow;
use std::panic::Location;

use futures::future::LocalBoxFuture;
use ordain::internal::http::LocalApi;
use ordain::testing::ApiClient;
use serde_json::Value;

use super::reply::Reply;

/// The result of a request in process, which the test awaits.
pub(crate) type Pending<T> = LocalBoxFuture<'static, T>;

pub(crate) struct Request {
    pub(crate) method: String,
    pub(crate) path: String,
    pub(crate) headers: Vec<(String, String)>,
    pub(crate) body: Vec<u8>,
}

/// Sends requests. Each method fails the test if no response arrives.
pub(crate) trait Client {
    /// `T` for a client that blocks, and otherwise [`Pending`].
    type Sent<T>;

    fn exchange<T>(&self, request: Request, then: impl FnOnce(Reply) -> T + 'static) -> Self::Sent<T>;

    /// Sends any headers and bytes.
    fn request_raw(
        &self,
        method: &str,
        path: &str,
        headers: &[(&str, &str)],
        body: impl AsRef<[u8]>,
    ) -> Self::Sent<Reply> {
        self.exchange(Request::new(method, path, body.as_ref().to_vec()).with(headers), |reply| reply)
    }

    /// Sends a JSON body, or none. Without a body, only a request over HTTP has a content type.
    fn request(&self, method: &str, path: &str, body: Option<&Value>) -> Self::Sent<Reply> {
        match body {
            Some(body) => self.upload(method, path, "application/json", body.to_string()),
            None => self.request_raw(method, path, &[], ""),
        }
    }

    fn upload(&self, method: &str, path: &str, media: &str, body: impl AsRef<[u8]>) -> Self::Sent<Reply> {
        self.request_raw(method, path, &[("Content-Type", media)], body)
    }

    fn get(&self, path: &str) -> Self::Sent<Reply> {
        self.request("GET", path, None)
    }

    /// The body of a GET that must return 200.
    #[track_caller]
    fn read(&self, path: &str) -> Self::Sent<Value> {
        let caller = Location::caller();
        self.exchange(Request::new("GET", path, Vec::new()), move |reply| {
            assert!(reply.status == 200, "{caller}: expected 200: {reply:?}");
            reply.body
        })
    }

    fn post(&self, path: &str, body: impl Borrow<Value>) -> Self::Sent<Reply> {
        self.request("POST", path, Some(body.borrow()))
    }

    /// A POST without a body.
    fn post_empty(&self, path: &str) -> Self::Sent<Reply> {
        self.request("POST", path, None)
    }

    fn put(&self, path: &str, body: impl Borrow<Value>) -> Self::Sent<Reply> {
        self.request("PUT", path, Some(body.borrow()))
    }

    fn patch(&self, path: &str, body: impl Borrow<Value>) -> Self::Sent<Reply> {
        self.request("PATCH", path, Some(body.borrow()))
    }

    fn delete(&self, path: &str) -> Self::Sent<Reply> {
        self.request("DELETE", path, None)
    }
}

/// Derives clients from a client.
pub(crate) trait Scope: Client + Clone {
    fn with_headers(&self, headers: &[(&str, &str)]) -> Scoped<Self> {
        Scoped { client: self.clone(), prefix: String::new(), headers: owned(headers) }
    }

    fn with_token(&self, token: &str) -> Scoped<Self> {
        self.with_headers(&[("X-Auth-Token", token)])
    }

    /// Acts for a project with these comma-separated roles, where the API has no authentication.
    fn acting_as(&self, project: &str, roles: &str) -> Scoped<Self> {
        self.with_headers(&[("X-Auth-Project-ID", project), ("X-Roles", roles)])
    }

    /// Takes paths below the zone with this id, such as `/recordsets`.
    fn in_zone(&self, id: &str) -> Scoped<Self> {
        Scoped { prefix: format!("/v2/zones/{id}"), ..self.with_headers(&[]) }
    }
}

impl<C: Client + Clone> Scope for C {}

/// A client that adds a path prefix and headers to each request.
#[derive(Debug, Clone)]
pub(crate) struct Scoped<C> {
    client: C,
    prefix: String,
    headers: Vec<(String, String)>,
}

impl<C: Client> Client for Scoped<C> {
    type Sent<T> = C::Sent<T>;

    fn exchange<T>(&self, mut request: Request, then: impl FnOnce(Reply) -> T + 'static) -> C::Sent<T> {
        request.path.insert_str(0, &self.prefix);
        request.headers = [self.headers.clone(), request.headers].concat();
        self.client.exchange(request, then)
    }
}

/// Also validates each response against the OpenAPI document.
impl Client for ApiClient {
    type Sent<T> = Pending<T>;

    fn exchange<T>(&self, request: Request, then: impl FnOnce(Reply) -> T + 'static) -> Pending<T> {
        let api = self.clone();
        Box::pin(async move {
            let (method, body) = (request.method.parse().unwrap(), request.body.clone());
            then(Reply::local(&request, api.raw(method, &request.path, &request.headers(), body).await))
        })
    }
}

impl Client for LocalApi {
    type Sent<T> = Pending<T>;

    fn exchange<T>(&self, request: Request, then: impl FnOnce(Reply) -> T + 'static) -> Pending<T> {
        let api = self.clone();
        Box::pin(async move {
            let (method, body) = (request.method.parse().unwrap(), request.body.clone());
            then(Reply::local(&request, api.send(method, &request.path, &request.headers(), body).await))
        })
    }
}

impl Request {
    pub(crate) fn new(method: &str, path: &str, body: Vec<u8>) -> Self {
        Self { method: method.to_owned(), path: path.to_owned(), headers: Vec::new(), body }
    }

    /// Puts these headers before the others.
    pub(crate) fn with(self, headers: &[(&str, &str)]) -> Self {
        Self { headers: [owned(headers), self.headers].concat(), ..self }
    }

    fn headers(&self) -> Vec<(&str, &str)> {
        self.headers.iter().map(|(name, value)| (name.as_str(), value.as_str())).collect()
    }

    /// The request with the start of its body, for failure messages.
    pub(crate) fn summary(&self) -> String {
        let start = &self.body[..self.body.len().min(1000)];
        format!("{} {} {:?} {}", self.method, self.path, self.headers, String::from_utf8_lossy(start))
    }
}

fn owned(headers: &[(&str, &str)]) -> Vec<(String, String)> {
    headers.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect()
}
