//! Handler for [`crate::actors::central::api::static_tokens`].

use crate::actors::central::api::static_tokens::FindStaticToken;
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::static_token::StaticToken;
use crate::store::repo::admin::static_tokens;
use crate::transport::{Cx, Fault, Handle};

impl Handle<FindStaticToken> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindStaticToken) -> Result<Option<StaticToken>, Fault> {
        if !cx.caller.system {
            return Err(refusals::forbidden());
        }
        let (hash, now) = (&m.hash, self.clock.now());
        let found = self.store.read(|tx| Box::pin(static_tokens::by_hash(tx, hash, now))).await?;
        Ok(found)
    }
}
