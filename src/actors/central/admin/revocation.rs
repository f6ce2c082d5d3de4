//! Revokes API tokens, and ends the keys that were made with them.
//!
//! Invariants:
//! - A token and its keys end in one transaction, whatever projects and zones the keys are in.
//! - A caller learns only the number of those keys that it could not list.

use ordain_domain::auth::made_key::{KeyFate, KeyKind, MadeKey};
use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::ids::StaticTokenId;
use ordain_store::repo::admin::api_tokens;
use ordain_store::repo::admin::token_keys::{self, Maker};

use super::tokens::not_found;
use crate::actors::central::CentralService;
use crate::actors::central::api::tokens::{DeleteToken, DeleteTokenKeepingKeys, FindTokenKeys, TokenKeys};
use crate::actors::central::notifications::{Event, resource};
use crate::transport::{Cx, Fault, Handle, Open};

const MAX_LISTED_KEYS: usize = 1000;

impl Handle<DeleteToken> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteToken) -> Result<(), Fault> {
        self.revoke_token(cx, m.id, KeyFate::End).await
    }
}

impl Handle<DeleteTokenKeepingKeys> for CentralService {
    async fn handle(&self, cx: &Cx, m: DeleteTokenKeepingKeys) -> Result<(), Fault> {
        self.revoke_token(cx, m.id, KeyFate::Keep).await
    }
}

impl Handle<FindTokenKeys> for CentralService {
    async fn handle(&self, cx: &Cx, m: FindTokenKeys) -> Result<Open<TokenKeys>, Fault> {
        let token = &self.store.read(|tx| Box::pin(self.allowed_token(tx, cx, Rule::GetToken, m.id))).await?;
        let sees_update_keys = self.may(cx, Rule::FindUpdateKeys)?;
        let sees_all_projects = self.may(cx, Rule::AllTenants)?;
        let sees_tsig_keys = self.is_allowed(cx, Rule::FindTsigkeys, &Target::default())?;
        let default_pool = self.config.default_pool_id;
        let all =
            self.store.read(|tx| Box::pin(token_keys::find(tx, Maker::Api(token), default_pool))).await?;
        let is_visible = |key: &&MadeKey| match key.kind {
            KeyKind::Update => sees_update_keys && (sees_all_projects || key.project_id == cx.caller.project),
            KeyKind::Tsig => sees_tsig_keys,
        };
        let keys = Vec::from_iter(all.iter().filter(is_visible).take(MAX_LISTED_KEYS).cloned());
        Ok(Open(TokenKeys { unlisted: (all.len() - keys.len()) as u64, keys }))
    }
}

impl CentralService {
    async fn revoke_token(&self, cx: &Cx, id: StaticTokenId, fate: KeyFate<'_>) -> Result<(), Fault> {
        self.once::<DeleteToken, _, _>(cx, |tx| {
            Box::pin(async move {
                let token = self.allowed_token(tx, cx, Rule::DeleteToken, id).await?;
                if !api_tokens::delete(tx, token.id).await? {
                    return Err(not_found().into());
                }
                let ended =
                    token_keys::settle(tx, Maker::Api(&token), fate, self.config.default_pool_id).await?;
                let mut events = vec![Event::of("dns.token.delete", resource::token(&token))];
                events.extend(Event::of_ended_keys(&ended));
                for event in events {
                    self.emit(tx, cx, event, self.clock.now()).await?;
                }
                Ok(())
            })
        })
        .await
    }
}
