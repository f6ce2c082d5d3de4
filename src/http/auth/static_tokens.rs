//! Token source for static tokens, whose hashes are stored in central.

use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use ordain_domain::auth::credentials::Verified;
use ordain_domain::auth::identity::Identity;
use ordain_domain::auth::static_token::TokenHash;

use super::cache::{SourceUnavailable, TokenSource};
use crate::actors::central::api::Central;
use crate::actors::central::api::static_tokens::FindStaticToken;
use crate::transport::{Cx, ServiceRef};

#[derive(Debug)]
pub(super) struct StaticTokens {
    pub(super) central: ServiceRef<Central>,
    pub(super) timeout: Duration,
}

#[async_trait]
impl TokenSource for StaticTokens {
    async fn validate(&self, token: &str, _: bool) -> Result<Option<Verified>, SourceUnavailable> {
        let message = FindStaticToken { hash: TokenHash::of(token) };
        let found = self.central.call(&Cx::system(self.timeout), message).await.map_err(|fault| {
            tracing::warn!(%fault, "failed to look up static token in central");
            SourceUnavailable(Some(fault))
        })?;
        Ok(found.map(|token| Verified {
            identity: Identity {
                user: Some(token.user.unwrap_or(token.name)),
                project: token.project,
                roles: token.roles,
                ..Identity::default()
            },
            expires_at: token.expires_at,
            issued_at: token.created_at,
            audit_ids: vec![token.id.to_string()],
            catalogue: Arc::default(),
            access_rules: None,
        }))
    }
}
