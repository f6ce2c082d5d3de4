//! Policy enforcement, including remote `http:` and `https:` checks.
//!
//! Invariants:
//! - Only the response `True` grants access. Under `not`, only `False` does. A server failure is an error, not a
//!   denial.
//! - Results are cached for `CACHE_TTL`, counted from the last query of the request that needed them. Cache size,
//!   requests in flight and request time are bounded.
//! - An unreachable server is skipped for `FAILURE_BACKOFF`, so that its checks do not hold up others.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use hyper::Method;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use ordain_config::{PolicyConfig, QuestionForm};
use ordain_domain::auth::identity::Identity;
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::{Decision, PolicyInForce, Question, RemoteResult, Target};
use ordain_runtime::sync::bounded::Bounded;
use ordain_runtime::sync::spawn::SpawnBoxed as _;
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use ordain_net::http::{HttpClient, HttpError, HttpRequest, TrustError, encoded};

/// Must exceed the duration of any operation that relies on a cached result.
const CACHE_TTL: Duration = Duration::from_secs(10);
/// How long requests to an unreachable server fail fast.
const FAILURE_BACKOFF: Duration = Duration::from_secs(1);
const CACHE_CAPACITY: usize = 10_000;
const MAX_IN_FLIGHT: usize = 64;
/// Maximum number of remote checks for one decision.
const MAX_CHECKS: usize = 16;

/// The policy enforcer. Cheap to clone.
#[derive(Debug, Clone)]
pub struct PolicyEnforcer {
    policy: PolicyInForce,
    remote: Option<Arc<RemoteChecks>>,
}

#[derive(Debug)]
struct RemoteChecks {
    /// Created on first use, or at start-up if a CA file has to be validated.
    client: OnceLock<Option<HttpClient>>,
    timeout: Duration,
    form: QuestionForm,
    runtime: Handle,
    permits: Semaphore,
    cache: Mutex<Bounded<Question, (RemoteResult, Instant)>>,
    /// The origin of the last unreachable server and the end of its backoff.
    backoff: Mutex<Option<(String, Instant)>>,
}

/// A remote policy check failed.
#[derive(Debug, thiserror::Error)]
pub enum NoAnswer {
    /// The server is unreachable or timed out.
    #[error("policy server at {url} is unreachable: {cause}")]
    Silent { url: String, cause: HttpError },
    /// The server failed recently and is in backoff.
    #[error("policy server at {url} failed recently; backing off")]
    Resting { url: String },
    /// The server returned an error status.
    #[error("policy server at {url} returned status {status}")]
    Failing { url: String, status: u16 },
    /// Remote checks are not available, or the rule needs too many of them.
    #[error("failed to complete the remote checks of a policy rule")]
    Open,
}

impl From<PolicyInForce> for PolicyEnforcer {
    /// Creates an enforcer that cannot run remote checks.
    fn from(policy: PolicyInForce) -> Self {
        Self { policy, remote: None }
    }
}

impl PolicyEnforcer {
    /// Creates an enforcer whose remote checks run on `runtime`.
    ///
    /// # Errors
    /// If the CA file cannot be loaded.
    pub fn new(policy: PolicyInForce, config: &PolicyConfig, runtime: Handle) -> Result<Self, TrustError> {
        let timeout = config.remote_timeout;
        let remote = RemoteChecks {
            client: match &config.remote_ca_file {
                Some(file) => OnceLock::from(Some(HttpClient::new(Some(file), timeout)?)),
                None => OnceLock::new(),
            },
            timeout,
            form: config.remote_content_type,
            runtime,
            permits: Semaphore::new(MAX_IN_FLIGHT),
            cache: Mutex::new(Bounded::new(CACHE_CAPACITY)),
            backoff: Mutex::default(),
        };
        Ok(Self { policy, remote: Some(Arc::new(remote)) })
    }

    /// Whether any rule uses a remote check.
    #[must_use]
    pub fn asks_others(&self) -> bool {
        self.policy.load().asks_others()
    }

    /// Returns a warning for each role that no rule can depend on.
    pub fn role_warnings(&self, roles: &[String]) -> Vec<String> {
        self.policy.load().role_warnings(roles)
    }

    /// Evaluates `rule` using only cached remote results.
    ///
    /// # Errors
    /// Returns the remote check to pass to [`Self::ask`] before trying again.
    pub fn judge(
        &self,
        rule: Rule,
        caller: &Identity,
        target: &Target<'_>,
    ) -> Result<Decision, Box<Question>> {
        self.policy.load().judge(rule, caller, target, &|question| self.remote.as_ref()?.cached(question))
    }

    /// Evaluates `rule`, running remote checks as needed.
    ///
    /// # Errors
    /// If a remote check fails.
    pub async fn decide(
        &self,
        rule: Rule,
        caller: &Identity,
        target: &Target<'_>,
    ) -> Result<Decision, NoAnswer> {
        for _ in 0..MAX_CHECKS {
            match self.judge(rule, caller, target) {
                Ok(decision) => return Ok(decision),
                Err(question) => self.ask(*question).await?,
            }
        }
        Err(NoAnswer::Open)
    }

    /// Restarts the lifetime of cached results, for the request that has just waited for them.
    pub fn renew(&self, questions: &[Question]) {
        let Some(remote) = &self.remote else { return };
        let (until, mut cache) = (Instant::now() + CACHE_TTL, remote.cache.lock());
        for question in questions {
            if let Some(&(result, _)) = cache.get(question) {
                cache.put(question.clone(), (result, until));
            }
        }
    }

    /// Runs a remote check and caches its result for later evaluations.
    ///
    /// # Errors
    /// If the server is unreachable or returns an error status.
    pub async fn ask(&self, question: Question) -> Result<(), NoAnswer> {
        let remote = self.remote.clone().ok_or(NoAnswer::Open)?;
        let runtime = remote.runtime.clone();
        runtime.spawn_boxed(async move { remote.ask(question).await }).await.unwrap_or(Err(NoAnswer::Open))
    }
}

impl RemoteChecks {
    fn cached(&self, question: &Question) -> Option<RemoteResult> {
        let cache = self.cache.lock();
        cache.get(question).filter(|(_, until)| Instant::now() < *until).map(|(answer, _)| *answer)
    }

    async fn ask(&self, question: Question) -> Result<(), NoAnswer> {
        let _permit = self.permits.acquire().await.map_err(|_| NoAnswer::Open)?;
        // Another task may have cached the result while this one waited for a permit.
        if self.cached(&question).is_some() {
            return Ok(());
        }
        let url = question.url.clone();
        if self
            .backoff
            .lock()
            .as_ref()
            .is_some_and(|(server, until)| *server == origin(&url) && Instant::now() < *until)
        {
            return Err(NoAnswer::Resting { url });
        }
        let (kind, body) = encode_check(&question, self.form);
        let headers = vec![(CONTENT_TYPE, HeaderValue::from_static(kind))];
        let request = HttpRequest { method: Method::POST, url: url.clone(), headers, body: Some(body) };
        let client = self.client.get_or_init(|| HttpClient::new(None, self.timeout).ok());
        let response = match client.as_ref().ok_or(NoAnswer::Open)?.send(request).await {
            Ok(response) if response.status.is_success() => response.body,
            Ok(response) => return Err(NoAnswer::Failing { url, status: response.status.as_u16() }),
            Err(cause) => {
                *self.backoff.lock() = Some((origin(&url).to_owned(), Instant::now() + FAILURE_BACKOFF));
                return Err(NoAnswer::Silent { url, cause });
            }
        };
        let word = response.trim_ascii().strip_prefix(b"\"").unwrap_or(response.trim_ascii());
        let allowed = match word.strip_suffix(b"\"").unwrap_or(word) {
            b"True" => Some(true),
            word => word.eq_ignore_ascii_case(b"False").then_some(false),
        };
        self.cache.lock().put(question, (allowed, Instant::now() + CACHE_TTL));
        Ok(())
    }
}

/// Returns the scheme, host and port of a URL.
fn origin(url: &str) -> &str {
    let host = url.find("://").map_or(0, |at| at + 3);
    let end = url.get(host..).and_then(|rest| rest.find('/'));
    end.and_then(|end| url.get(..host + end)).unwrap_or(url)
}

/// Encodes a check in oslo.policy's request format. Returns the content type and body.
fn encode_check(question: &Question, form: QuestionForm) -> (&'static str, Bytes) {
    let rule = serde_json::to_string(&question.rule).unwrap_or_default();
    let parts =
        [("rule", rule), ("target", question.target.clone()), ("credentials", question.credentials.clone())];
    match form {
        QuestionForm::Form => {
            let fields = parts.map(|(name, json)| format!("{name}={}", encoded(&json)));
            ("application/x-www-form-urlencoded", Bytes::from(fields.join("&")))
        }
        QuestionForm::Json => {
            let fields = parts.map(|(name, json)| format!("\"{name}\": {json}"));
            ("application/json", Bytes::from(format!("{{{}}}", fields.join(", "))))
        }
    }
}

#[cfg(test)]
mod tests {
    use ordain_config::Settings;
    use ordain_domain::auth::policy::Policy;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn result_outlasts_the_other_queries_of_its_request() {
        let policy = PolicyInForce::new(Policy::defaults().unwrap());
        let enforcer = PolicyEnforcer::new(policy, &Settings::default().policy, Handle::current()).unwrap();
        let remote = enforcer.remote.as_ref().unwrap();
        let [ours, other] = ["ours", "other"].map(|url| Question {
            url: url.to_owned(),
            rule: String::new(),
            target: String::new(),
            credentials: String::new(),
        });
        for question in [&ours, &other] {
            remote.cache.lock().put(question.clone(), (Some(true), Instant::now() + CACHE_TTL));
        }
        tokio::time::advance(2 * CACHE_TTL).await;
        enforcer.renew(std::slice::from_ref(&ours));
        assert_eq!((remote.cached(&ours), remote.cached(&other)), (Some(Some(true)), None));
        tokio::time::advance(CACHE_TTL).await;
        assert_eq!(remote.cached(&ours), None);
    }
}
