//! Lets a test see the requests of its own client, and make them fail.

use std::time::Duration;

use super::{Failure, Method, ReceivedRequest, World, WorldError};
use crate::http::Interceptor;
use crate::http::intercept::{Effect, Outcome, Response, Selector};

/// Requests chosen by [`World::intercept_route`], which still need a fault.
#[derive(Debug)]
#[must_use = "it has no effect without respond, respond_with, delay or lose_response"]
#[non_exhaustive]
pub struct Intercept {
    interceptor: Interceptor,
    selector: Selector,
    carries_out: bool,
    delay: Duration,
}

impl Intercept {
    pub(super) fn of_route(
        interceptor: &Interceptor,
        method: Option<Method>,
        pattern: &str,
    ) -> Result<Self, WorldError> {
        let selector = Selector::of_route(method, pattern).map_err(WorldError::new)?;
        Ok(Self { interceptor: interceptor.clone(), selector, carries_out: false, delay: Duration::ZERO })
    }

    /// Chooses only the requests whose caller belongs to this project, so that tests can share a world.
    pub fn project(mut self, project: &str) -> Self {
        self.selector.project = Some(project.to_owned());
        self
    }

    /// Chooses only the requests whose query has this parameter with this decoded value.
    pub fn query(mut self, name: &str, value: &str) -> Self {
        self.selector.query.push((name.to_owned(), value.to_owned()));
        self
    }

    /// Chooses only the requests that have this text in the first 64 KiB of their body.
    pub fn body_contains(mut self, text: &str) -> Self {
        self.selector.body_contains = Some(text.to_owned());
        self
    }

    /// Carries the request out, although [`Self::respond`] or [`Self::respond_with`] answers it. A proxy's 504 is like
    /// that.
    pub const fn carry_out(mut self) -> Self {
        self.carries_out = true;
        self
    }

    /// Lets the client wait this long for the fault's response, or for the closing of the connection.
    pub const fn after(mut self, time: Duration) -> Self {
        self.delay = time;
        self
    }

    /// Limits the fault to the next `count` matching requests. Otherwise it applies to all of them.
    pub fn times(mut self, count: usize) -> Self {
        self.selector.times = Some(count);
        self
    }

    /// Lets `count` matching requests pass first, for example to fail only the second page of a list.
    pub fn skip(mut self, count: usize) -> Self {
        self.selector.skip = count;
        self
    }

    /// Answers with this status and a JSON error of the type `injected_fault`. The request is not carried out,
    /// unless [`Self::carry_out`] says so.
    /// As with a real error, python-designateclient gets 503 or 400 instead of a 4xx status that it takes for success.
    ///
    /// # Panics
    /// If the status does not have three digits.
    #[track_caller]
    pub fn respond(self, status: u16) {
        self.install_response(or_panic(Response::new(status, &[], None)));
    }

    /// Like [`Self::respond`], with your own headers and body, such as `Retry-After` or a proxy's error page.
    ///
    /// # Panics
    /// If the status or a header is invalid.
    #[track_caller]
    pub fn respond_with(self, status: u16, headers: &[(&str, &str)], body: &str) {
        self.install_response(or_panic(Response::new(status, headers, Some(body))));
    }

    /// Carries the request out immediately, and holds its response back for `time`.
    pub fn delay(self, time: Duration) {
        self.after(time).install(Outcome::Pass);
    }

    /// Carries the request out, and then closes the connection without a response.
    pub fn lose_response(self) {
        self.install(Outcome::LoseResponse);
    }

    fn install_response(self, response: Response) {
        let outcome = response.into_outcome(self.carries_out);
        self.install(outcome);
    }

    fn install(self, outcome: Outcome) {
        self.interceptor.add_fault(self.selector, Effect { outcome, delay: self.delay });
    }
}

impl World {
    /// Chooses requests to [`Self::api_url`] that are to fail. In `path`, `*` stands for one segment, and a final `**`
    /// for any number of them. If several faults match a request, the oldest applies. Faults
    /// outlast a restart, and never affect [`Self::api`].
    ///
    /// ```
    /// # use ordain::testing::{Method, World};
    /// # fn test(world: &World) -> Result<(), ordain::testing::Failure> {
    /// world.intercept_route(Method::POST, "/v2/zones/*/recordsets")?.times(2).respond(503);
    /// world.intercept_route(Method::GET, "/**")?.respond_with(429, &[("Retry-After", "1")], "");
    /// # Ok(())
    /// # }
    /// ```
    ///
    /// # Errors
    /// If the method and the path fit no operation of the API, because the test would pass without its fault.
    ///
    /// # Panics
    /// If the world is not in [real time](super::Spec::real_time).
    #[track_caller]
    pub fn intercept_route(&self, method: Method, path: &str) -> Result<Intercept, Failure> {
        Ok(Intercept::of_route(self.interceptor(), Some(method), path)?)
    }

    /// Like [`Self::intercept_route`], for every method.
    ///
    /// # Errors
    /// If the API has no such path.
    ///
    /// # Panics
    /// If the world is not in [real time](super::Spec::real_time).
    #[track_caller]
    pub fn intercept_path(&self, path: &str) -> Result<Intercept, Failure> {
        Ok(Intercept::of_route(self.interceptor(), None, path)?)
    }

    /// Ends the sessions that clients have got at `/identity`, as their expiry after an hour does. Their tokens then get
    /// 401, and a new sign-in with the same credential works.
    ///
    /// # Errors
    /// If no client has ever signed in.
    pub fn end_sessions(&self) -> Result<(), Failure> {
        Ok(self.net.controls.interceptor.end_sessions()?)
    }

    /// Checks that each fault has fired, and as often as its [`Intercept::times`] says.
    ///
    /// # Errors
    /// Names the faults that have fired too few times.
    pub fn check_faults_used(&self) -> Result<(), Failure> {
        Ok(check_faults_used(&self.net.controls.interceptor)?)
    }

    /// Removes all faults of [`Self::intercept_route`].
    pub fn clear_faults(&self) {
        self.net.controls.interceptor.clear_faults();
    }

    /// Lists the requests to [`Self::api_url`] in their order of arrival. Those of [`Self::api`] are not among them.
    ///
    /// # Panics
    /// If the list has reached 100 000 requests or 64 MiB, or the world is not in
    /// [real time](super::Spec::real_time).
    #[must_use]
    #[track_caller]
    pub fn requests(&self) -> Vec<ReceivedRequest> {
        or_panic(self.interceptor().requests())
    }

    /// Empties the list of [`Self::requests`].
    pub fn clear_requests(&self) {
        self.net.controls.interceptor.clear_requests();
    }

    #[track_caller]
    fn interceptor(&self) -> &Interceptor {
        assert!(self.spec.real_time, "intercept_route and requests need a world with Spec::real_time");
        &self.net.controls.interceptor
    }
}

pub(super) fn check_faults_used(interceptor: &Interceptor) -> Result<(), WorldError> {
    let unused = interceptor.unused_faults();
    if unused.is_empty() {
        return Ok(());
    }
    Err(WorldError::new(Vec::from_iter(unused.iter().map(ToString::to_string)).join("; ")))
}

#[track_caller]
#[expect(clippy::panic, reason = "a panic fails the test")]
pub(super) fn or_panic<T>(result: Result<T, String>) -> T {
    match result {
        Ok(value) => value,
        Err(message) => panic!("{message}"),
    }
}
