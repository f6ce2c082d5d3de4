//! Keystone as a token source.

use async_trait::async_trait;
use ordain_domain::auth::credentials::Verified;
use ordain_remote::keystone::Keystone;

use super::cache::{SourceUnavailable, TokenSource};

#[async_trait]
impl TokenSource for Keystone {
    async fn validate(
        &self,
        token: &str,
        allow_expired: bool,
    ) -> Result<Option<Verified>, SourceUnavailable> {
        self.validate(token, allow_expired).await.map_err(|error| {
            tracing::warn!(%error, "failed to validate token with keystone");
            SourceUnavailable(None)
        })
    }
}
