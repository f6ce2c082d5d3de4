//! Handler for [`crate::actors::central::api::static_tokens`].

use ordain_domain::auth::static_token::StaticToken;
use ordain_store::repo::admin::static_tokens;

use super::tokens::log_expired;
use crate::actors::central::api::static_tokens::FindStaticToken;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault, Handle};

impl Handle<FindStaticToken> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindStaticToken) -> Result<Option<StaticToken>, Fault> {
        if !cx.caller.system {
            return Err(refusals::forbidden());
        }
        let now = self.clock.now();
        let found = self.store.read(|tx| Box::pin(static_tokens::any_by_hash(tx, &m.hash))).await?;
        let Some(token) = found else { return Ok(None) };
        if let Some(end) = token.expires_at.filter(|end| *end <= now) {
            log_expired(token.id, &token.name, token.project.as_ref(), end);
            return Ok(None);
        }
        Ok(Some(token))
    }
}
