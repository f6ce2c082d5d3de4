//! The policy in force, and the servers that its rules ask (`http:` and `https:` checks).
//!
//! Invariants: only the word `True` lets anybody do anything; a server that says nothing has not said no, so whoever needs its
//! answer is told that there is none; an answer counts for `REMEMBERED`; questions under way, answers kept and time are bounded;
//! a server that is silent is let alone for `REST`, so that those who need it hold nobody else up.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use hyper::Method;
use hyper::header::{CONTENT_TYPE, HeaderValue};
use parking_lot::Mutex;
use tokio::runtime::Handle;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use super::http::{Ask, HttpClient, HttpError, TrustError, encoded};
use crate::config::{PolicyConfig, QuestionForm};
use crate::domain::auth::identity::Identity;
use crate::domain::auth::policy::{Decision, PolicyInForce, Question, Rule, Target};

/// How long an answer counts: longer than everything that is done under it.
const REMEMBERED: Duration = Duration::from_secs(10);
/// How long a server that was silent is not asked again.
const REST: Duration = Duration::from_secs(1);
/// Answers kept at once.
const MOST_ANSWERS: usize = 10_000;
/// Questions under way at once.
const AT_ONCE: usize = 64;
/// Questions that one decision may take.
const MOST_QUESTIONS: usize = 16;

/// Decides by the policy in force; cheap to clone.
#[derive(Debug, Clone)]
pub struct Referee {
    policy: PolicyInForce,
    servers: Option<Arc<Servers>>,
}

#[derive(Debug)]
struct Servers {
    /// Made with the first question, unless a file has to be looked at before.
    client: OnceLock<Option<HttpClient>>,
    timeout: Duration,
    form: QuestionForm,
    runtime: Handle,
    turns: Semaphore,
    answers: Mutex<HashMap<Question, (bool, Instant)>>,
    /// The server that was silent last, and until when it is let alone.
    silent: Mutex<Option<(String, Instant)>>,
}

/// A server that a rule asks does not say.
#[derive(Debug, thiserror::Error)]
pub enum NoAnswer {
    /// It cannot be asked.
    #[error("the policy server at {url} does not answer: {cause}")]
    Silent {
        /// Where it should be.
        url: String,
        /// How it fails.
        cause: HttpError,
    },
    /// It was asked in vain a moment ago.
    #[error("the policy server at {url} did not answer a moment ago")]
    Resting {
        /// Where it should be.
        url: String,
    },
    /// It answers, but with an error.
    #[error("the policy server at {url} answers {status}")]
    Failing {
        /// Where it is.
        url: String,
        /// The status.
        status: u16,
    },
    /// There is nobody here who asks, or no end of questions.
    #[error("a policy rule needs more answers than can be had")]
    Open,
}

impl From<PolicyInForce> for Referee {
    /// One who asks nobody.
    fn from(policy: PolicyInForce) -> Self {
        Self { policy, servers: None }
    }
}

impl Referee {
    /// One whose questions run on `runtime`.
    ///
    /// # Errors
    /// If the file of authorities cannot be used.
    pub fn new(policy: PolicyInForce, config: &PolicyConfig, runtime: Handle) -> Result<Self, TrustError> {
        let timeout = config.remote_timeout;
        let servers = Servers {
            client: match &config.remote_ca_file {
                Some(file) => OnceLock::from(Some(HttpClient::new(Some(file), timeout)?)),
                None => OnceLock::new(),
            },
            timeout,
            form: config.remote_content_type,
            runtime,
            turns: Semaphore::new(AT_ONCE),
            answers: Mutex::default(),
            silent: Mutex::default(),
        };
        Ok(Self { policy, servers: Some(Arc::new(servers)) })
    }

    /// True if there are rules that ask others.
    #[must_use]
    pub fn asks_others(&self) -> bool {
        self.policy.load().asks_others()
    }

    /// What `rule` says, as far as it is known.
    ///
    /// # Errors
    /// What is to be [asked](Self::ask) before.
    pub fn judge(
        &self,
        rule: Rule,
        caller: &Identity,
        target: &Target<'_>,
    ) -> Result<Decision, Box<Question>> {
        self.policy.load().judge(rule, caller, target, &|question| self.servers.as_ref()?.recall(question))
    }

    /// What `rule` says, whoever has to be asked.
    ///
    /// # Errors
    /// If one of them does not say.
    pub async fn decide(
        &self,
        rule: Rule,
        caller: &Identity,
        target: &Target<'_>,
    ) -> Result<Decision, NoAnswer> {
        for _ in 0..MOST_QUESTIONS {
            match self.judge(rule, caller, target) {
                Ok(decision) => return Ok(decision),
                Err(question) => self.ask(*question).await?,
            }
        }
        Err(NoAnswer::Open)
    }

    /// Has a question answered, for whoever decides next.
    ///
    /// # Errors
    /// If the server does not say.
    pub async fn ask(&self, question: Question) -> Result<(), NoAnswer> {
        let servers = self.servers.clone().ok_or(NoAnswer::Open)?;
        let runtime = servers.runtime.clone();
        runtime.spawn(async move { servers.ask(question).await }).await.unwrap_or(Err(NoAnswer::Open))
    }
}

impl Servers {
    fn recall(&self, question: &Question) -> Option<bool> {
        let answers = self.answers.lock();
        answers.get(question).filter(|(_, until)| Instant::now() < *until).map(|(answer, _)| *answer)
    }

    async fn ask(&self, question: Question) -> Result<(), NoAnswer> {
        let _turn = self.turns.acquire().await.map_err(|_| NoAnswer::Open)?;
        // Somebody else may have asked meanwhile.
        if self.recall(&question).is_some() {
            return Ok(());
        }
        let url = question.url.clone();
        if self
            .silent
            .lock()
            .as_ref()
            .is_some_and(|(who, until)| *who == origin(&url) && Instant::now() < *until)
        {
            return Err(NoAnswer::Resting { url });
        }
        let (kind, body) = written(&question, self.form);
        let headers = vec![(CONTENT_TYPE, HeaderValue::from_static(kind))];
        let ask = Ask { method: Method::POST, url: url.clone(), headers, body: Some(body) };
        let client = self.client.get_or_init(|| HttpClient::new(None, self.timeout).ok());
        let answer = match client.as_ref().ok_or(NoAnswer::Open)?.send(ask).await {
            Ok(answer) if answer.status.is_success() => answer.body,
            Ok(answer) => return Err(NoAnswer::Failing { url, status: answer.status.as_u16() }),
            Err(cause) => {
                *self.silent.lock() = Some((origin(&url).to_owned(), Instant::now() + REST));
                return Err(NoAnswer::Silent { url, cause });
            }
        };
        let is_yes = answer.trim_ascii().strip_prefix(b"\"").unwrap_or(answer.trim_ascii());
        let is_yes = is_yes.strip_suffix(b"\"").unwrap_or(is_yes) == b"True";
        let (now, mut answers) = (Instant::now(), self.answers.lock());
        if answers.len() >= MOST_ANSWERS {
            answers.retain(|_, (_, until)| now < *until);
        }
        if answers.len() >= MOST_ANSWERS {
            answers.clear();
        }
        answers.insert(question, (is_yes, now + REMEMBERED));
        Ok(())
    }
}

/// Scheme, host and port of a URL.
fn origin(url: &str) -> &str {
    let host = url.find("://").map_or(0, |at| at + 3);
    let end = url.get(host..).and_then(|rest| rest.find('/'));
    end.and_then(|end| url.get(..host + end)).unwrap_or(url)
}

/// The question as servers of such rules read it.
fn written(question: &Question, form: QuestionForm) -> (&'static str, Bytes) {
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
