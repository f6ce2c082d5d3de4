//! Token source for the tokens that were made through the API or by signing in, and the check of their networks.

use std::sync::Arc;
use std::time::Duration;

use actix_web::dev::RequestHead;
use async_trait::async_trait;
use ordain_config::Network;
use ordain_domain::auth::credentials::Verified;
use ordain_domain::auth::identity::Identity;
use ordain_domain::auth::static_token::TokenHash;

use super::cache::{SourceUnavailable, TokenSource};
use crate::actors::central::api::Central;
use crate::actors::central::api::tokens::AuthenticateToken;
use crate::http::Api;
use crate::transport::{Cx, Fault, ServiceRef};

#[derive(Debug)]
pub(super) struct ApiTokens {
    pub(super) central: ServiceRef<Central>,
    pub(super) timeout: Duration,
}

#[async_trait]
impl TokenSource for ApiTokens {
    async fn validate(&self, token: &str, _: bool) -> Result<Option<Verified>, SourceUnavailable> {
        let message = AuthenticateToken { hash: TokenHash::of(token) };
        let found = self.central.call(&Cx::system(self.timeout), message).await.map_err(|fault| {
            tracing::warn!(%fault, "failed to look up API token in central");
            SourceUnavailable(Some(fault))
        })?;
        Ok(found.map(|token| Verified {
            identity: token.identity(),
            expires_at: token.expires_at,
            issued_at: token.created_at,
            audit_ids: vec![token.id.to_string()],
            catalogue: Arc::default(),
            access_rules: None,
        }))
    }
}

/// Refuses a request from outside the networks of the caller's token, and one whose address is unknown.
pub(super) fn check_networks(api: &Api, caller: &Identity, request: &RequestHead) -> Result<(), Fault> {
    if caller.networks().next().is_none() {
        return Ok(());
    }
    let mut networks = caller.networks().filter_map(|network| network.parse::<Network>().ok());
    let is_forwarded =
        ["forwarded", "x-forwarded-for"].iter().any(|name| request.headers().contains_key(*name));
    let is_unlisted_proxy =
        |client| is_forwarded && request.peer_addr.is_some_and(|peer| peer.ip().to_canonical() == client);
    let from = match api.origin(request).client {
        Some(client) if networks.any(|network| network.contains(client)) => return Ok(()),
        Some(client) if is_unlisted_proxy(client) => {
            format!("{client}; if that is a proxy, the operator can add it to trusted_proxies")
        }
        Some(client) => client.to_string(),
        None => String::from("an unknown address: check the Forwarded and X-Forwarded-For headers"),
    };
    Err(Fault::forbidden("forbidden", format!("This token may not be used from {from}")))
}
