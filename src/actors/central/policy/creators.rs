//! Finds out who makes a token or a key.

use ordain_domain::auth::creator::{Creator, readable_name};
use ordain_domain::auth::identity::Identity;
use ordain_domain::page::Scope;
use ordain_store::Tx;
use ordain_store::repo::admin::api_tokens;
use ordain_store::repo::admin::token_keys::{self, MadeWith};

use crate::actors::central::error::CentralError;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault};

impl CentralService {
    /// The caller as the creator of a credential. `user_name` is its name, if the API knows that.
    pub(crate) async fn creator(&self, cx: &Cx, user_name: Option<&str>) -> Result<Creator, Fault> {
        let name = user_name.and_then(readable_name);
        Ok(self.store.read(|tx| Box::pin(look_up(tx, &cx.caller, name))).await?)
    }
}

/// Locks the token with which the caller makes a key, if it is one of Ordain's own. Call this before locking a zone, because
/// a revocation takes the locks in that order.
pub(crate) async fn lock_token(tx: &mut dyn Tx, cx: &Cx) -> Result<Option<MadeWith>, CentralError> {
    let Some(id) = cx.caller.presented_token() else { return Ok(None) };
    let token = token_keys::lock_token(tx, id.parse().map_err(|_| revoked())?).await?;
    Ok(Some(token.ok_or_else(revoked)?))
}

fn revoked() -> Fault {
    refusals::forbidden().with_message("This token has been revoked")
}

async fn look_up(tx: &mut dyn Tx, caller: &Identity, name: Option<String>) -> Result<Creator, CentralError> {
    let mut creator = Creator { id: caller.user.clone(), name, token_created_by: None };
    let project = caller.original_project.as_ref().or(caller.project.as_ref());
    if let Some(id) = caller.token_id() {
        // The API accepts a revoked token for some seconds, from its cache. Such a token is refused here, because its
        // row is gone, and a credential that it made could not be traced to a user.
        let id = id.parse().map_err(|_| revoked())?;
        creator.token_created_by = api_tokens::get(tx, id).await?.ok_or_else(revoked)?.created_by;
        creator.name =
            api_tokens::creator_names(tx, &Scope::AllProjects, &[id]).await?.pop().map(|(_, name)| name);
    } else if let (None, Some(project), Some(user)) = (&creator.name, project, &caller.user) {
        creator.name = api_tokens::sign_in_name(tx, project, user).await?;
    }
    Ok(creator)
}
