//! The per-request context passed to handlers.
//!
//! The pipeline builds it and the handler extracts it once. Extraction also checks the `Accept` header.

use std::future::{Ready, ready};
use std::sync::Arc;

use actix_web::dev::Payload;
use actix_web::http::Method;
use actix_web::{FromRequest, HttpMessage, HttpRequest, web};
use futures::FutureExt as _;
use ordain_domain::auth::credentials::Catalogue;
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::{Decision, Target};
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_domain::service::instances::conditions;
use ordain_domain::service::problems::fault_kinds;
use ordain_net::http::Token;
use ordain_runtime::sync::fair_limit::Permit;
use tokio::time::Instant;

use super::Api;
use super::auth::Presented;
use super::error::ApiError;
use super::extract::accept::{DNS, JSON, JSON_PATCH, Media, TEXT, accepts};
use super::extract::query::Query;
use super::middleware::connections::Connection;
use super::middleware::kind::Kind;
use super::middleware::slot::Slot;
use crate::actors::central::api::Central;
use crate::transport::{Cx, Fault, FaultCode, Message, Service};

/// The pipeline's results, stored in the request extensions until the handler extracts them.
pub(super) struct Prepared {
    pub(super) cx: Cx,
    pub(super) query: Query,
    pub(super) hide_counts: bool,
    pub(super) catalogue: Arc<Catalogue>,
    pub(super) token: Presented,
    pub(super) slot: Arc<Slot>,
}

/// Context extractor for handlers that return JSON.
pub(super) struct Ctx {
    pub(super) api: web::Data<Api>,
    /// Caller identity, deadline and request id.
    pub(super) cx: Cx,
    /// The query, with flag parameters such as `all_projects` removed.
    pub(super) query: Query,
    /// Omit `total_count` from recordset lists.
    pub(super) hide_counts: bool,
    /// The service catalogue from the caller's token.
    pub(super) catalogue: Arc<Catalogue>,
    /// The token to forward to other OpenStack services.
    pub(super) token: Option<Token>,
    /// The id of the caller's token, if that is one of Ordain's own.
    own_token: Option<StaticTokenId>,
    /// Base URL for links.
    pub(super) base: String,
    pub(super) version: actix_web::http::Version,
    /// The client's connection, if the request came over one.
    pub(super) connection: Option<Arc<Connection>>,
    pub(super) slot: Arc<Slot>,
}

impl Api {
    /// If central has not answered and this process knows why, returns a 503 that names the failing part.
    pub(super) fn with_cause(&self, fault: Fault) -> Fault {
        let lacks = |condition| self.health.health.has_failed(condition);
        let (kind, message) = match fault.code {
            FaultCode::Unreachable if lacks(conditions::DEPLOYMENT) => (
                fault_kinds::HELD_BACK,
                "The server refuses to serve, because its database is a copy or the wrong one",
            ),
            FaultCode::Unreachable if lacks(conditions::SECRETS) => (
                fault_kinds::HELD_BACK,
                "The server refuses to serve until its secrets key fits its database",
            ),
            FaultCode::Unreachable if lacks(conditions::DATABASE) => {
                (fault_kinds::DATABASE_UNAVAILABLE, "The database is unavailable")
            }
            // The request that makes the broker block its connection gets no answer.
            FaultCode::Unreachable | FaultCode::Timeout if lacks(conditions::BROKER) => {
                (fault_kinds::BROKER_BLOCKED, "the broker is blocking publishers, or does not answer")
            }
            FaultCode::Timeout if self.health.health.is_missing(Central::NAME) => {
                ("unreachable", "central is unreachable")
            }
            _ => return fault,
        };
        Fault { maybe_done: fault.maybe_done, ..Fault::unavailable(kind, message) }
    }
}

impl Ctx {
    /// Sends an RPC to central on behalf of the caller. It waits while central has no room for it.
    pub(super) async fn central<M: Message<To = Central>>(&self, message: M) -> Result<M::Reply, ApiError> {
        self.call(&self.cx, message).await
    }

    async fn call<M: Message<To = Central>>(&self, cx: &Cx, message: M) -> Result<M::Reply, ApiError> {
        let begun = self.api.backlog.begin(cx, M::NAME).map(Ok);
        let mut call = self.slot.wait_in_backlog(cx.deadline, begun).await?;
        loop {
            let outcome = tokio::select! {
                biased;
                outcome = self.api.central.call(cx, message.clone()) => outcome,
                never = call.leave_once_accepted() => match never {},
            };
            let fault = match outcome {
                Ok(reply) => return Ok(reply),
                // The write is committed and only its reply was too long, so a 4xx status would be wrong.
                Err(fault) if !M::REPEATABLE && fault.maybe_done && fault.kind == "message_too_long" => {
                    Fault::internal("unknown", "the reply to a write is too long").and_maybe_done()
                }
                Err(fault) => self.api.with_cause(fault),
            };
            // A write that is sent just before its deadline would have an unknown outcome.
            let latest = cx.deadline.checked_sub(super::backlog::MIN_TIME_LEFT).unwrap_or(cx.deadline);
            self.slot.wait_in_backlog(latest, call.retry_after(fault)).await?;
        }
    }

    /// Like [`Self::central`], for a call that follows a long upload.
    pub(super) async fn central_with_new_deadline<M: Message<To = Central>>(
        &self,
        message: M,
    ) -> Result<M::Reply, ApiError> {
        let cx = self.cx.detached(self.api.settings.call_timeout);
        self.call(&cx, message).await
    }

    /// Rejects non-admin callers. Call this before any lookup.
    pub(super) async fn require_admin(&self) -> Result<(), ApiError> {
        let caller = &self.cx.caller;
        let target = Target::owned_by(caller.project.as_ref());
        match self.api.policy.decide(Rule::Admin, caller, &target).await? {
            Decision::Allowed => Ok(()),
            Decision::Forbidden => Err(ApiError::forbidden()),
            // The operation's own policy rule reports a wrong scope.
            Decision::WrongScope => Ok(()),
        }
    }

    /// Whether `rule` allows the caller to act within its own project.
    pub(super) async fn may(&self, rule: Rule) -> Result<bool, ApiError> {
        let caller = &self.cx.caller;
        let target = Target::owned_by(caller.project.as_ref());
        Ok(self.api.policy.decide(rule, caller, &target).await? == Decision::Allowed)
    }

    /// Waits until the caller's project may hold one more large body in memory. The returned permit is one
    /// of those that all projects share. Until its response is sent, the request counts only against its own project.
    pub(super) async fn large_body_permit(&self) -> Result<Permit, ApiError> {
        let deadline = Instant::now() + self.api.settings.call_timeout;
        self.slot.count_as(Kind::LargeBody, deadline).await?;
        let permit = async {
            let permit = self.api.large_bodies.acquire(&self.cx.caller.project, deadline).await;
            permit.map_err(|_| {
                Fault::unavailable("overloaded", "too many zone files are being read or compared")
            })
        };
        Ok(self.slot.wait(deadline, permit).await?)
    }

    /// Fails unless the caller may create a token or a key, which would outlast its Keystone token. Returns the
    /// caller's name in Keystone.
    pub(super) async fn check_delegation(&self) -> Result<Option<String>, ApiError> {
        self.api.auth.check_delegation(self.token.as_ref()).await
    }

    /// Names the caller's token in the calls that follow, so that a key or an offer that they create ends with that token.
    pub(super) fn present_token(&mut self) {
        if let Some(id) = self.own_token {
            self.cx.caller = Arc::new(self.cx.caller.presenting(id));
        }
    }

    /// Fails if the identity service reports that the project does not exist.
    pub(super) async fn expect_project(&self, project: &ProjectId) -> Result<(), ApiError> {
        match self.api.auth.may_have_project(self.token.as_ref(), project).await {
            true => Ok(()),
            false => Err(Fault::invalid("invalid_project", "The project does not exist").into()),
        }
    }

    fn from_prepared(request: &HttpRequest, offers: &[Media]) -> Result<Self, ApiError> {
        let prepared = request.extensions_mut().remove::<Prepared>();
        let api = request.app_data::<web::Data<Api>>();
        let (Some(Prepared { cx, query, hide_counts, catalogue, token, slot }), Some(api)) = (prepared, api)
        else {
            return Err(Fault::internal("unknown", "request bypassed the pipeline").into());
        };
        if !accepts(request.headers(), offers) {
            let offers = Vec::from_iter(offers.iter().map(|(kind, subtype)| format!("{kind}/{subtype}")));
            return Err(ApiError::NotAcceptable(offers.join(" or ")));
        }
        Ok(Self {
            base: api.link_base(request),
            api: api.clone(),
            version: request.version(),
            connection: request.conn_data().cloned(),
            cx,
            query,
            hide_counts,
            catalogue,
            token: token.keystone,
            own_token: token.own,
            slot,
        })
    }
}

impl FromRequest for Ctx {
    type Error = ApiError;
    type Future = Ready<Result<Self, ApiError>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        // Only PATCH and `pool_move` requests may accept the JSON Patch media type.
        let patches = request.method() == Method::PATCH || request.path().ends_with("/pool_move");
        ready(Self::from_prepared(request, if patches { &[JSON, JSON_PATCH] } else { &[JSON] }))
    }
}

/// Context extractor for handlers that return JSON or plain text.
pub(super) struct AnyCtx(pub(super) Ctx);

impl FromRequest for AnyCtx {
    type Error = ApiError;
    type Future = Ready<Result<Self, ApiError>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(Ctx::from_prepared(request, &[JSON, TEXT]).map(Self))
    }
}

/// Context extractor for handlers that return only a zone file.
pub(super) struct DnsCtx(pub(super) Ctx);

impl FromRequest for DnsCtx {
    type Error = ApiError;
    type Future = Ready<Result<Self, ApiError>>;

    fn from_request(request: &HttpRequest, _: &mut Payload) -> Self::Future {
        ready(Ctx::from_prepared(request, &[DNS]).map(Self))
    }
}
