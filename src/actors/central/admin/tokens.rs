//! Handlers for [`crate::actors::central::api::tokens`], and for the token messages of
//! [`crate::actors::central::api::creators`].
//!
//! Invariants:
//! - A token has no role that its creator lacks, and gets rules only for zones that its project can see.
//! - A failure to record a token's use never fails its authentication.

use std::time::Duration;

use ordain_domain::auth::api_token::{ApiToken, TokenRule};
use ordain_domain::auth::creator::readable_name;
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::auth::token_expiry::is_renewable;
use ordain_domain::auth::{renewal, roles};
use ordain_domain::dns::name_pattern::may_match_in;
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_domain::page::{Page, Scope};
use ordain_domain::suggestion::printable;
use ordain_domain::time::Timestamp;
use ordain_store::Tx;
use ordain_store::repo::admin::api_tokens;
use ordain_store::repo::zones;

use crate::actors::central::api::creators::{
    CreateTokenBy, FindTokenCreators, IssueSignInTokenTo, NewToken, TokenCreator,
};
use crate::actors::central::api::tokens::{
    AuthenticateToken, CreateToken, FindTokens, GetToken, RevokeSignInToken,
};
use crate::actors::central::error::CentralError;
use crate::actors::central::notifications::{Event, resource};
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle, Open};

/// A token's last use is written at most this often, so that reads do not become writes.
const USE_RESOLUTION: Duration = Duration::from_secs(300);
/// How long an authentication waits for that write.
const USE_TIMEOUT: Duration = Duration::from_secs(1);
// The names of the stored outcomes. They are not the messages' names, because a retry may reach a central of 0.7.0.
const CREATE_OUTCOME: &str = "create_token";
const SIGN_IN_OUTCOME: &str = "issue_sign_in_token";

impl Handle<CreateTokenBy> for CentralService {
    async fn handle(&self, cx: &Cx, m: CreateTokenBy) -> Result<Open<NewToken>, Fault> {
        let CreateTokenBy { token: m, user_name } = m;
        self.allow(cx, Rule::CreateToken, &Target::owned_by(cx.caller.project.as_ref()))?;
        if m.rules.as_ref().is_some_and(|rules| rules.len() > self.tokens.max_rules) {
            return Err(too_many(&format!("A token can have at most {} rules", self.tokens.max_rules)));
        }
        let project = cx.caller.project.as_ref().ok_or_else(refusals::missing_project)?;
        let (m, max, now) = (&m, self.tokens.max_per_project, self.clock.now());
        let creator = self.creator(cx, user_name.as_deref()).await?;
        let creator_name = creator.name.as_deref();
        let created = self.once_as(cx, CREATE_OUTCOME, |tx| {
            Box::pin(async move {
                zones::lock_tokens(tx, project).await?;
                let old = self.release_name(tx, cx, project, &m.name, now).await?;
                let token = &self.draft_token(cx, m, old.as_ref(), now)?;
                // Inherited rules are not checked, because a rule outlives its zone.
                check_rules(tx, project, m.rules.as_deref().unwrap_or_default()).await?;
                if api_tokens::count(tx, project).await? >= u64::from(max) {
                    let message = format!("A project can have at most {max} tokens, expired ones included");
                    return Err(too_many(&message).into());
                }
                api_tokens::insert(tx, token, &m.hash, creator_name).await.map_err(|error| {
                    if error.is_unique(api_tokens::NAME_TAKEN) {
                        duplicate().into()
                    } else {
                        CentralError::from(error)
                    }
                })?;
                self.emit(tx, cx, Event::of("dns.token.create", resource::token(token)), now).await?;
                Ok(token.clone())
            })
        });
        let created = created.await?;
        Ok(Open(NewToken { token: created, creator_name: creator.name }))
    }
}

/// Checks that the project sees each rule's zone, and that each pattern can match a name in it.
async fn check_rules(tx: &mut dyn Tx, project: &ProjectId, rules: &[TokenRule]) -> Result<(), CentralError> {
    let scope = Scope::Project(Some(project.clone()));
    for TokenRule { zone_id, grant } in rules {
        let zone = zones::get(tx, *zone_id, &scope).await?.filter(|zone| !zone.progress.is_deleting());
        let zone = zone.ok_or_else(|| {
            refusals::zone_not_found().with_message(format!("The project {project} has no zone {zone_id}"))
        })?;
        if let Some(pattern) = grant.names.iter().flatten().find(|name| !may_match_in(name, &zone.name)) {
            return Err(refusals::pattern_outside_zone(pattern, &zone.name).into());
        }
    }
    Ok(())
}

/// The expiry of a token that is created `now`.
fn expiry(
    wanted: Option<Timestamp>,
    max_lifetime: Option<Duration>,
    now: Timestamp,
) -> Result<Option<Timestamp>, Fault> {
    match (wanted, max_lifetime) {
        (Some(end), _) if end <= now => Err(refusals::bad_request("expires_at is in the past")),
        (Some(end), Some(max)) if end > now.plus(max) => Err(refusals::bad_request(&format!(
            "expires_at is beyond the longest lifetime of a token, {} seconds; omit it to get that lifetime",
            max.as_secs()
        ))),
        _ => Ok(wanted.or(max_lifetime.map(|max| now.plus(max)))),
    }
}

impl Handle<FindTokens> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindTokens) -> Result<Page<ApiToken>, Fault> {
        self.allow(cx, Rule::FindTokens, &Target::owned_by(cx.caller.project.as_ref()))?;
        let scope = &scope(cx);
        let found = self.store.read(|tx| Box::pin(api_tokens::find(tx, scope, &m.filter, &m.page)));
        Ok(found.await?)
    }
}

impl Handle<FindTokenCreators> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindTokenCreators) -> Result<Open<Vec<TokenCreator>>, Fault> {
        if !self.may(cx, Rule::FindTokens)? && !self.may(cx, Rule::GetToken)? {
            return Ok(Open(Vec::new()));
        }
        let scope = &scope(cx);
        let found = self.store.read(|tx| Box::pin(api_tokens::creator_names(tx, scope, &m.ids)));
        let names = found.await?;
        Ok(Open(names.into_iter().map(|(token_id, name)| TokenCreator { token_id, name }).collect()))
    }
}

impl Handle<GetToken> for CentralService {
    async fn handle(&self, cx: &Cx, m: GetToken) -> Result<ApiToken, Fault> {
        Ok(self.store.read(|tx| Box::pin(self.allowed_token(tx, cx, Rule::GetToken, m.id))).await?)
    }
}

impl CentralService {
    /// The token that `m` asks for. It takes the limits that `m` leaves out from `old`, which it renews.
    fn draft_token(
        &self,
        cx: &Cx,
        m: &CreateToken,
        old: Option<&ApiToken>,
        now: Timestamp,
    ) -> Result<ApiToken, Fault> {
        let (held, max_lifetime) = (cx.caller.role_names(), self.tokens.max_lifetime);
        let wanted_roles = m.roles.as_deref().or(old.map(|old| old.roles.as_slice()));
        let inherited_end = old
            .and_then(|old| renewal::lifetime(old.created_at, old.expires_at))
            .map(|lifetime| now.plus(max_lifetime.map_or(lifetime, |max| max.min(lifetime))));
        let token = ApiToken {
            id: StaticTokenId::random(),
            is_sign_in: false,
            project_id: cx.caller.project.clone().ok_or_else(refusals::missing_project)?,
            name: m.name.clone(),
            roles: roles::delegated(&held, wanted_roles).map_err(|role| role_not_held(role, &held))?,
            rules: m.rules.clone(),
            networks: m.networks.clone(),
            created_by: cx.caller.user.clone(),
            created_at: now,
            expires_at: expiry(m.expires_at.or(inherited_end), max_lifetime, now)?,
            last_used_at: None,
        };
        match old {
            Some(old) => {
                renewal::of_api(old, token).map_err(|wider| duplicate().with_message(wider.to_string()))
            }
            None => Ok(token),
        }
    }

    /// Frees the name if taking it renews a token, and returns the newest token that had it. An expired token is deleted,
    /// so that renewals do not fill the project's quota.
    async fn release_name(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        project: &ProjectId,
        name: &str,
        now: Timestamp,
    ) -> Result<Option<ApiToken>, CentralError> {
        let earlier = api_tokens::named(tx, project, name).await?;
        if !earlier.iter().all(|old| is_renewable(old.created_at, old.expires_at, now)) {
            return Ok(None);
        }
        for old in &earlier {
            // The history shows a token by its name, so taking the name needs the right to revoke its holder.
            self.allow(cx, Rule::DeleteToken, &Target::owned_by(Some(&old.project_id)))?;
            if old.expires_at.is_some_and(|end| end > now) {
                api_tokens::release_name(tx, old.id).await?;
            } else if api_tokens::delete(tx, old.id).await? {
                self.emit(tx, cx, Event::of("dns.token.delete", resource::token(old)), now).await?;
            }
        }
        Ok(earlier.into_iter().max_by_key(|old| old.created_at))
    }

    /// Returns the token if the caller can see it and `rule` allows the operation.
    pub(super) async fn allowed_token(
        &self,
        tx: &mut dyn Tx,
        cx: &Cx,
        rule: Rule,
        id: StaticTokenId,
    ) -> Result<ApiToken, CentralError> {
        let is_visible = |token: &ApiToken| match scope(cx) {
            Scope::AllProjects => true,
            Scope::Project(project) => project.as_ref() == Some(&token.project_id),
        };
        let token = api_tokens::get(tx, id).await?.filter(is_visible).ok_or_else(not_found)?;
        self.allow(cx, rule, &Target::owned_by(Some(&token.project_id)))?;
        Ok(token)
    }
}

impl Handle<AuthenticateToken> for CentralService {
    async fn handle(&self, cx: &Cx, m: AuthenticateToken) -> Result<Option<ApiToken>, Fault> {
        expect_service(cx)?;
        let now = self.clock.now();
        let found = self.store.read(|tx| Box::pin(api_tokens::by_hash(tx, &m.hash))).await?;
        let Some(token) = found else { return Ok(None) };
        if let Some(end) = token.expires_at.filter(|end| *end <= now) {
            // Every sign-in ends in this way.
            if !token.is_sign_in {
                log_expired(token.id, &token.name, Some(&token.project_id), end);
            }
            return Ok(None);
        }
        if token.last_used_at.is_none_or(|last| now.since(last) >= USE_RESOLUTION) {
            let id = token.id;
            let marked = self.store.transact(|tx| Box::pin(api_tokens::mark_used(tx, id, now)));
            if !matches!(tokio::time::timeout(USE_TIMEOUT, marked).await, Ok(Ok(()))) {
                tracing::info!(token = %id, "failed to record the use of a token; its next lookup tries again");
            }
        }
        Ok(Some(token))
    }
}

impl Handle<IssueSignInTokenTo> for CentralService {
    async fn handle(&self, cx: &Cx, m: IssueSignInTokenTo) -> Result<Open<ApiToken>, Fault> {
        expect_service(cx)?;
        let (user_name, m) = (m.user_name.as_deref().and_then(readable_name), m.token);
        let token = ApiToken {
            id: StaticTokenId::random(),
            is_sign_in: true,
            project_id: m.project,
            name: m.user.clone(),
            roles: roles::with_implied(&m.roles),
            rules: None,
            networks: None,
            created_by: Some(m.user),
            created_at: self.clock.now(),
            expires_at: Some(m.expires_at),
            last_used_at: None,
        };
        let (token, hash, user_name) = (&token, &m.hash, user_name.as_deref());
        self.once_as(cx, SIGN_IN_OUTCOME, |tx| {
            Box::pin(async move {
                api_tokens::insert(tx, token, hash, user_name).await?;
                Ok(token.clone())
            })
        })
        .await
        .map(Open)
    }
}

impl Handle<RevokeSignInToken> for CentralService {
    async fn handle(&self, cx: &Cx, m: RevokeSignInToken) -> Result<bool, Fault> {
        expect_service(cx)?;
        let now = self.clock.now();
        // Anyone can sign out with any text, so only a known token leads to a write.
        let found = self.store.read(|tx| Box::pin(api_tokens::by_hash(tx, &m.hash))).await?;
        let is_valid = |token: &ApiToken| token.expires_at.is_none_or(|end| end > now);
        let Some(token) = found.filter(|token| token.is_sign_in && is_valid(token)) else {
            return Ok(false);
        };
        let id = token.id;
        self.store.transact(|tx| Box::pin(api_tokens::delete(tx, id))).await?;
        Ok(true)
    }
}

/// The client's 401 is the same for every invalid token, so only the log can name an expired one.
pub(super) fn log_expired(id: StaticTokenId, name: &str, project: Option<&ProjectId>, expired_at: Timestamp) {
    let name = printable(name);
    let project = project.map(ProjectId::as_str);
    let expired_at = expired_at.to_text();
    tracing::warn!(token_id = %id, name, project, expired_at, "expired token refused");
}

fn expect_service(cx: &Cx) -> Result<(), Fault> {
    if cx.caller.system { Ok(()) } else { Err(refusals::forbidden()) }
}

pub(super) fn not_found() -> Fault {
    Fault::not_found("token_not_found", "Could not find Token")
}

fn duplicate() -> Fault {
    let message = "The project has a token of this name. One that expires can be renewed under its name in the last \
                   third of its lifetime";
    Fault::conflict("duplicate_token", message)
}

fn too_many(message: &str) -> Fault {
    Fault::too_large("over_quota", message)
}

fn role_not_held(role: &str, held: &[String]) -> Fault {
    let held = roles::with_implied(held).join(", ");
    refusals::forbidden().with_message(format!(
        "A token cannot have the role {role}, because its creator has only these: {held}"
    ))
}
