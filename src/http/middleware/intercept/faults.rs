//! The faults that a test has asked for, and which request meets which.

use std::fmt;
use std::time::Duration;

use actix_web::http::header::HeaderMap;
use actix_web::http::{Method, StatusCode};
use bytes::Bytes;

use crate::http::middleware::path_pattern::{check_route, matches};

/// The requests that get a fault.
#[derive(Debug, Clone)]
pub(crate) struct Selector {
    /// `None` stands for every method.
    pub(crate) method: Option<Method>,
    pub(crate) pattern: String,
    /// The caller's own project.
    pub(crate) project: Option<String>,
    /// Decoded parameters that the query must all have.
    pub(crate) query: Vec<(String, String)>,
    pub(crate) body_contains: Option<String>,
    /// How many matching requests pass first.
    pub(crate) skip: usize,
    /// `None` stands for all.
    pub(crate) times: Option<usize>,
}

impl Selector {
    /// Chooses all requests of a route. Fails if the API has none that fits.
    pub(crate) fn of_route(method: Option<Method>, pattern: &str) -> Result<Self, String> {
        check_route(method.as_ref(), pattern)?;
        let pattern = pattern.to_owned();
        Ok(Self {
            method,
            pattern,
            project: None,
            query: Vec::new(),
            body_contains: None,
            skip: 0,
            times: None,
        })
    }

    fn has_route(&self, method: &Method, path: &str) -> bool {
        self.method.as_ref().is_none_or(|own| own == method) && matches(&self.pattern, path)
    }

    fn chooses(&self, request: &Arrival<'_>) -> bool {
        let has_parameter = |(name, value): &(String, String)| {
            form_urlencoded::parse(request.query.as_bytes())
                .any(|given| given.0 == *name && given.1 == *value)
        };
        self.has_route(request.method, request.path)
            && self.project.as_deref().is_none_or(|project| request.project == Some(project))
            && self.query.iter().all(has_parameter)
            && self.body_contains.as_ref().is_none_or(|text| request.body.contains(text))
    }
}

/// What happens to a request. The default is nothing.
#[derive(Debug, Clone, Default)]
pub(crate) struct Effect {
    pub(crate) outcome: Outcome,
    /// The client sees the outcome this late.
    pub(crate) delay: Duration,
}

#[derive(Debug, Clone, Default)]
pub(crate) enum Outcome {
    #[default]
    Pass,
    /// The request is not carried out.
    Respond(Response),
    CarryOutAndRespond(Response),
    LoseResponse,
}

/// A response in place of the API's.
#[derive(Debug, Clone)]
pub(crate) struct Response {
    pub(super) status: StatusCode,
    pub(super) headers: HeaderMap,
    /// The default is a JSON error of the type `injected_fault`.
    pub(super) body: Option<Bytes>,
}

impl Response {
    pub(crate) fn new(status: u16, headers: &[(&str, &str)], body: Option<&str>) -> Result<Self, String> {
        let status = StatusCode::from_u16(status).map_err(|_| "an HTTP status has three digits")?;
        let mut map = HeaderMap::new();
        for (name, value) in headers {
            let parsed = name.parse().map_err(|_| format!("invalid header name {name:?}"))?;
            map.append(parsed, value.parse().map_err(|_| format!("invalid header value for {name}"))?);
        }
        Ok(Self { status, headers: map, body: body.map(|body| Bytes::from(body.to_owned())) })
    }

    pub(crate) const fn into_outcome(self, carries_out: bool) -> Outcome {
        if carries_out { Outcome::CarryOutAndRespond(self) } else { Outcome::Respond(self) }
    }
}

/// What a selector looks at.
#[derive(Debug)]
pub(super) struct Arrival<'a> {
    pub(super) method: &'a Method,
    pub(super) path: &'a str,
    pub(super) query: &'a str,
    pub(super) project: Option<&'a str>,
    pub(super) body: &'a str,
}

/// The parts of an [`Arrival`] that take work to find out.
#[derive(Debug)]
pub(super) struct Needs {
    pub(super) project: bool,
    pub(super) body: bool,
}

/// A fault that has never fired, or less often than its selector's `times`.
#[derive(Debug)]
pub(crate) struct UnusedFault {
    pub(crate) selector: Selector,
    pub(crate) fired: usize,
}

impl fmt::Display for UnusedFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Selector { method, pattern, project, query, body_contains, times, .. } = &self.selector;
        write!(f, "the fault for {} {pattern} ", method.as_ref().map_or("any method on", Method::as_str))?;
        project.iter().try_for_each(|project| write!(f, "from the project {project:?} "))?;
        query.iter().try_for_each(|(name, value)| write!(f, "with {name}={value:?} "))?;
        body_contains.iter().try_for_each(|text| write!(f, "with {text:?} in the body "))?;
        match times.filter(|_| self.fired > 0) {
            Some(times) => write!(f, "has fired only {} of {times} times", self.fired),
            None => f.write_str("has never fired"),
        }
    }
}

/// Enough to show a test's mistake.
const MAX_REMEMBERED: usize = 16;

#[derive(Debug, Default)]
pub(super) struct Faults {
    /// Those in force, oldest first.
    rules: Vec<Rule>,
    /// Those that were cleared before they had fired. A test would otherwise pass without meeting them.
    never_fired: Vec<Rule>,
}

#[derive(Debug)]
struct Rule {
    selector: Selector,
    effect: Effect,
    fired: usize,
}

impl Rule {
    fn is_spent(&self) -> bool {
        self.selector.times == Some(self.fired)
    }
}

impl Faults {
    pub(super) fn add(&mut self, selector: Selector, effect: Effect) {
        self.rules.push(Rule { selector, effect, fired: 0 });
    }

    pub(super) fn clear(&mut self) {
        self.never_fired.extend(self.rules.drain(..).filter(|rule| rule.fired == 0));
        self.never_fired.truncate(MAX_REMEMBERED);
    }

    pub(super) const fn count(&self) -> usize {
        self.rules.len()
    }

    pub(super) fn unused(&self) -> Vec<UnusedFault> {
        let all = self.never_fired.iter().chain(&self.rules);
        let unused = all.filter(|rule| rule.fired < rule.selector.times.unwrap_or(0).max(1));
        unused.map(|rule| UnusedFault { selector: rule.selector.clone(), fired: rule.fired }).collect()
    }

    pub(super) fn needs(&self, method: &Method, path: &str) -> Needs {
        let selectors =
            self.rules.iter().map(|rule| &rule.selector).filter(|selector| selector.has_route(method, path));
        Needs {
            project: selectors.clone().any(|selector| selector.project.is_some()),
            body: selectors.clone().any(|selector| selector.body_contains.is_some()),
        }
    }

    /// Returns the oldest fault that chooses this request and does not skip it, and counts its use.
    pub(super) fn take_effect(&mut self, request: &Arrival<'_>) -> Option<Effect> {
        self.rules.retain(|rule| rule.fired == 0 || !rule.is_spent());
        for rule in self.rules.iter_mut().filter(|rule| !rule.is_spent() && rule.selector.chooses(request)) {
            if rule.selector.skip > 0 {
                rule.selector.skip -= 1;
                continue;
            }
            rule.fired += 1;
            return Some(rule.effect.clone());
        }
        None
    }
}
