//! Keystone as a token source.

use async_trait::async_trait;

use super::cache::{SourceUnavailable, TokenSource};
use crate::domain::auth::credentials::Verified;
use crate::remote::keystone::Keystone;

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
