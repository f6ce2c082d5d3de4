//! The route table: paths, methods, handlers and their OpenAPI descriptions.
//!
//! Invariants:
//! - The router and the OpenAPI document are built from the same table, so they list the same operations.
//! - The first entry that matches a request's path handles it.
//! - A token with rules reaches only the handlers of operations that are marked `within_rules`.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use actix_web::dev::Payload;
use actix_web::guard::fn_guard;
use actix_web::http::Method;
use actix_web::{FromRequest, Handler, HttpMessage as _, HttpRequest, HttpResponse, Responder, Route, web};
use futures::future::LocalBoxFuture;
use ordain_domain::auth::restrictions::BEYOND_RULES;
use percent_encoding::percent_decode_str;

use super::context::Prepared;
use super::error::ApiError;
use super::openapi::Operation;
use crate::transport::Fault;

/// Builds an operation's OpenAPI description.
pub(super) type Describe = fn() -> Operation;

/// The path pattern of the route that a request matched, as its application data.
pub(super) struct RoutePattern(pub(super) Arc<str>);

/// The `Allow` header of the route that a request matched, as its application data. The pipeline serves `OPTIONS`.
pub(super) struct AllowedMethods(pub(super) String);

/// The routes under one path prefix.
pub(super) struct Routes {
    prefix: &'static str,
    entries: Vec<RouteEntry>,
}

/// Groups paths by first segment and number of segments.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct PathGroup {
    first: String,
    segments: usize,
}

impl PathGroup {
    fn of(path: &str) -> Self {
        let mut segments = path.split('/').skip(1);
        Self { first: segments.next().unwrap_or_default().to_owned(), segments: 1 + segments.count() }
    }

    /// Whether a request path belongs to this group, after skipping `prefix_len` segments. The path may be
    /// percent-encoded.
    fn contains(&self, path: &str, prefix_len: usize) -> bool {
        let mut segments = path.split('/').skip(1 + prefix_len);
        let first = segments.next().unwrap_or_default();
        percent_decode_str(first).eq(self.first.bytes()) && 1 + segments.count() == self.segments
    }
}

/// Whether a request path, after skipping `prefix_len` segments, matches a pattern that ends in a tail wildcard.
fn matches_tail(tail: &str, path: &str, prefix_len: usize) -> bool {
    let (mut expected, mut segments) =
        (tail.split('/').skip(1).peekable(), path.split('/').skip(1 + prefix_len));
    while let Some(part) = expected.next() {
        let Some(segment) = segments.next() else { return false };
        let is_match = match part.starts_with('{') {
            // The tail wildcard also matches an empty remainder.
            true => expected.peek().is_none() || !segment.is_empty(),
            false => percent_decode_str(segment).eq(part.bytes()),
        };
        if !is_match {
            return false;
        }
    }
    true
}

/// One path and its handlers.
pub(super) struct RouteEntry {
    path: String,
    routes: Vec<Route>,
    otherwise: Option<Route>,
    operations: Vec<(Method, Describe)>,
    /// The methods of the operations that have no description.
    undocumented: Vec<Method>,
}

impl Routes {
    pub(super) const fn with_prefix(prefix: &'static str) -> Self {
        Self { prefix, entries: Vec::new() }
    }

    /// Adds a path. `otherwise` handles the methods that have no handler of their own.
    pub(super) fn at<F, A>(&mut self, path: impl Into<String>, otherwise: F) -> &mut RouteEntry
    where
        F: Handler<A>,
        A: FromRequest + 'static,
        F::Output: Responder + 'static,
    {
        let otherwise = Some(route(web::route(), otherwise, false));
        let entry = RouteEntry {
            path: path.into(),
            routes: Vec::new(),
            otherwise,
            operations: Vec::new(),
            undocumented: Vec::new(),
        };
        self.entries.push(entry);
        let last = self.entries.len() - 1;
        #[expect(clippy::indexing_slicing, reason = "the entry was pushed two lines above")]
        &mut self.entries[last]
    }

    /// Returns the method, absolute path and description of every operation.
    pub(super) fn operations(&self) -> impl Iterator<Item = (&Method, String, Operation)> {
        self.entries.iter().flat_map(move |entry| {
            let path = format!("{}{}", self.prefix, entry.path);
            entry.operations.iter().map(move |(method, describe)| (method, path.clone(), describe()))
        })
    }

    /// Returns the method and the absolute path of every operation, also of those without a description.
    pub(super) fn methods(&self) -> impl Iterator<Item = (&Method, String)> {
        self.entries.iter().flat_map(move |entry| {
            let methods = entry.operations.iter().map(|(method, _)| method).chain(&entry.undocumented);
            methods.map(move |method| (method, format!("{}{}", self.prefix, entry.path)))
        })
    }

    /// Registers the routes in guarded groups. actix tries patterns sequentially, so the guards let it skip most of a
    /// long table. Tail-wildcard patterns go first, which is safe because they overlap no other route. `otherwise`
    /// handles unmatched paths.
    pub(super) fn register_grouped(self, otherwise: fn() -> Route, config: &mut web::ServiceConfig) {
        let Self { prefix, entries } = self;
        let prefix_len = prefix.split('/').skip(1).count();
        let (tail, fixed): (Vec<_>, Vec<_>) = entries.into_iter().partition(RouteEntry::has_tail);
        for entry in tail {
            let path = entry.path.clone();
            let is_match =
                fn_guard(move |request| matches_tail(&path, request.head().uri.path(), prefix_len));
            let scope = web::scope("").guard(is_match).default_service(otherwise());
            config.service(scope.configure(|config| Self { prefix, entries: vec![entry] }.register(config)));
        }
        let mut sorted = BTreeMap::<PathGroup, Vec<RouteEntry>>::new();
        for entry in fixed {
            sorted.entry(PathGroup::of(&entry.path)).or_default().push(entry);
        }
        // Reverse order puts `zones`, which gets most requests, first.
        for (group, entries) in sorted.into_iter().rev() {
            let in_group = fn_guard(move |request| group.contains(request.head().uri.path(), prefix_len));
            let scope = web::scope("").guard(in_group).default_service(otherwise());
            config.service(scope.configure(|config| Self { prefix, entries }.register(config)));
        }
        config.default_service(otherwise());
    }

    /// Registers the routes in table order.
    pub(super) fn register(self, config: &mut web::ServiceConfig) {
        for RouteEntry { path, routes, otherwise, operations, undocumented } in self.entries {
            let methods = operations.iter().map(|(method, _)| method).chain(&undocumented);
            let allowed = Vec::from_iter(methods.map(Method::as_str).chain(["OPTIONS"])).join(", ");
            let pattern = RoutePattern(format!("{}{}", self.prefix, path.replace(":.*}", "}")).into());
            let mut resource = web::resource(path).app_data(pattern).app_data(AllowedMethods(allowed));
            for route in routes {
                resource = resource.route(route);
            }
            if let Some(otherwise) = otherwise {
                resource = resource.default_service(otherwise);
            }
            config.service(resource);
        }
    }
}

/// A handler with its extractors, as one type.
type Erased = Rc<dyn Fn(HttpRequest, Payload) -> LocalBoxFuture<'static, HttpResponse>>;

/// Attaches `handler` to a route. actix generates a whole service for each type of handler, so it only gets [`Erased`].
fn route<F, A>(route: Route, handler: F, is_within_rules: bool) -> Route
where
    F: Handler<A>,
    A: FromRequest + 'static,
    F::Output: Responder + 'static,
{
    let erased: Erased = Rc::new(move |request, mut payload| {
        let handler = handler.clone();
        Box::pin(async move {
            match A::from_request(&request, &mut payload).await {
                Ok(arguments) => handler.call(arguments).await.respond_to(&request).map_into_boxed_body(),
                Err(error) => HttpResponse::from_error(error),
            }
        })
    });
    attach(route, erased, is_within_rules)
}

fn attach(route: Route, handler: Erased, is_within_rules: bool) -> Route {
    route.to(move |request: HttpRequest, payload: web::Payload| -> LocalBoxFuture<'static, HttpResponse> {
        if !is_within_rules && has_rules(&request) {
            let refusal = ApiError::from(Fault::forbidden("forbidden", BEYOND_RULES));
            return Box::pin(std::future::ready(HttpResponse::from_error(refusal)));
        }
        handler(request, payload.into_inner())
    })
}

fn has_rules(request: &HttpRequest) -> bool {
    request.extensions().get::<Prepared>().is_some_and(|prepared| prepared.cx.caller.has_rules())
}

macro_rules! methods {
    ($($(#[$doc:meta])* $name:ident $method:ident;)+) => {$(
        $(#[$doc])*
        pub(super) fn $name<F, A>(&mut self, handler: F, describe: Describe) -> &mut Self
        where
            F: Handler<A>,
            A: FromRequest + 'static,
            F::Output: Responder + 'static,
        {
            self.routes.push(route(web::$name(), handler, describe().is_within_rules));
            self.described(Method::$method, describe)
        }
    )+};
}

impl RouteEntry {
    fn has_tail(&self) -> bool {
        self.path.ends_with(":.*}")
    }

    methods! {
        get GET;
        post POST;
        put PUT;
        patch PATCH;
        delete DELETE;
    }

    /// Documents a method without adding a handler, for paths whose fallback handler serves it.
    pub(super) fn described(&mut self, method: Method, describe: Describe) -> &mut Self {
        self.operations.push((method, describe));
        self
    }

    /// Adds an undocumented handler that rejects `method` with a specific error.
    pub(super) fn refuse<F, A>(&mut self, method: Method, handler: F) -> &mut Self
    where
        F: Handler<A>,
        A: FromRequest + 'static,
        F::Output: Responder + 'static,
    {
        self.routes.push(route(web::method(method), handler, false));
        self
    }

    /// Adds a handler that the OpenAPI document does not list.
    pub(super) fn undocumented<F, A>(
        &mut self,
        method: Method,
        handler: F,
        is_within_rules: bool,
    ) -> &mut Self
    where
        F: Handler<A>,
        A: FromRequest + 'static,
        F::Output: Responder + 'static,
    {
        self.undocumented.push(method.clone());
        self.routes.push(route(web::method(method), handler, is_within_rules));
        self
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use actix_web::{App, test};

    use super::*;

    async fn pattern(request: HttpRequest) -> String {
        request.match_pattern().unwrap_or_default()
    }

    fn table() -> Routes {
        let mut routes = Routes::with_prefix("/v2");
        for path in [
            "/limits",
            "/limits/{rest:.*}",
            "/tlds/{id}",
            "/zones/tasks",
            "/zones/{word:shares|recordsets}",
            "/zones//{rest:.*}",
            "/zones/tasks/{task}",
            "/zones",
            "/zones/{id}",
            "/zones/{id}/nameservers/{rest:.*}",
            "/zones/{id}/{rest}",
        ] {
            routes.at(path, pattern);
        }
        routes
    }

    /// Asserts that grouped and sequential registration route each path alike, and returns the distinct responses.
    async fn answers(table: fn() -> Routes, paths: Vec<String>) -> BTreeSet<web::Bytes> {
        let otherwise = || web::to(async || "nothing");
        let plain = web::scope("/v2").configure(|config| table().register(config));
        let plain = plain.default_service(otherwise());
        let sorted = web::scope("/v2").configure(|config| table().register_grouped(otherwise, config));
        let outside = || App::new().default_service(web::to(async || "outside"));
        let plain = test::init_service(outside().service(plain)).await;
        let sorted = test::init_service(outside().service(sorted)).await;
        let mut answers = BTreeSet::new();
        for path in paths {
            let get = || test::TestRequest::get().uri(&path).to_request();
            let (plain, sorted) =
                (test::call_service(&plain, get()).await, test::call_service(&sorted, get()).await);
            assert_eq!(plain.status(), sorted.status(), "{path}");
            let (plain, sorted) = (test::read_body(plain).await, test::read_body(sorted).await);
            assert_eq!(plain, sorted, "{path}");
            answers.insert(plain);
        }
        answers
    }

    #[actix_web::test]
    async fn grouped_routing_matches_sequential_routing() {
        let segments =
            ["zones", "limits", "tlds", "tasks", "shares", "nameservers", "", "1", "a%2Fb", "%7Aones"];
        let mut paths = vec!["/v2".to_owned(), "/v2/".to_owned()];
        for one in segments {
            paths.push(format!("/v2/{one}"));
            for two in segments {
                paths.push(format!("/v2/{one}/{two}"));
                for three in segments {
                    paths.push(format!("/v2/{one}/{two}/{three}"));
                    paths.push(format!("/v2/{one}/{two}/{three}/1/2"));
                }
            }
        }
        let answers = answers(table, paths).await;
        assert_eq!(answers.len(), table().entries.len() + 1, "every entry and the fallback");
    }

    /// A request's method and path, without its query and the names of its placeholders.
    fn shape(request: &str) -> String {
        let segments = request.split('?').next().unwrap().split('/');
        Vec::from_iter(segments.map(|segment| if segment.starts_with('{') { "{}" } else { segment }))
            .join("/")
    }

    #[actix_web::test]
    async fn neighbours_benchmark_has_inputs_for_exactly_the_operations() {
        use ordain_config::AdminExtension::{Quotas, Reports, Zones};

        use crate::http::{ApiSettings, identity, metrics, powerdns, root};

        let settings =
            ApiSettings { admin_extensions: vec![Quotas, Reports, Zones], ..ApiSettings::default() };
        let mut operations = BTreeSet::new();
        for table in root::tables(&settings).into_iter().chain([
            identity::routes(),
            metrics::routes(),
            powerdns::routes(),
        ]) {
            for entry in &table.entries {
                let methods = entry.operations.iter().map(|(method, _)| method).chain(&entry.undocumented);
                operations
                    .extend(methods.map(|method| shape(&format!("{method} {}{}", table.prefix, entry.path))));
            }
        }
        let file = "benches/measure/neighbours/inputs.rs";
        let text = std::fs::read_to_string(format!("{}/{file}", env!("CARGO_MANIFEST_DIR"))).unwrap();
        let (_, table) = text.split_once("fn all()").unwrap();
        let entries = table
            .lines()
            .map(str::trim)
            .filter(|line| line.starts_with("input(") || line.starts_with("plain("));
        let mut inputs: BTreeSet<_> = entries.map(|line| shape(line.split('"').nth(1).unwrap())).collect();
        assert!(inputs.remove("UPDATE"), "{file} has no dynamic update");
        let (missing, unknown): (Vec<_>, Vec<_>) =
            (operations.difference(&inputs).collect(), inputs.difference(&operations).collect());
        assert!(
            missing.is_empty() && unknown.is_empty(),
            "{file} lacks {missing:?}, and has unknown {unknown:?}"
        );
    }

    /// The real `/v2` paths, each returning its matched pattern.
    fn api_table() -> Routes {
        let mut routes = Routes::with_prefix("/v2");
        for entry in crate::http::v2::routes().entries {
            routes.at(entry.path, pattern);
        }
        routes
    }

    #[actix_web::test]
    async fn grouped_routing_matches_sequential_routing_for_v2() {
        let mut paths = Vec::new();
        for entry in api_table().entries {
            for segment in ["1", "tasks", "shares", "nameservers", ""] {
                let segments =
                    entry.path.split('/').map(|part| if part.starts_with('{') { segment } else { part });
                let path = format!("/v2{}", segments.collect::<Vec<_>>().join("/"));
                paths.extend(["", "/1", "/nameservers/1"].map(|more| format!("{path}{more}")));
            }
        }
        assert!(answers(api_table, paths).await.len() > 40);
    }
}
