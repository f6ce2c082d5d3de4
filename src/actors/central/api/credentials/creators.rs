//! Messages that create tokens and update keys, and that record and return who made them.

use ordain_domain::auth::api_token::ApiToken;
use ordain_domain::auth::creator::Creator;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::tsig_key::TsigSecret;
use ordain_domain::ids::{StaticTokenId, UpdateKeyId, ZoneId};
use ordain_domain::page::{NamedSortKey, Page, PageRequest};
use ordain_domain::zone::update::key::{Grant, UpdateKey};
use serde::{Deserialize, Serialize};

use super::Central;
use super::tokens::{CreateToken, IssueSignInToken};
use crate::rpcs;
use crate::transport::Open;

rpcs! { @visibility pub(crate), Central;
    "create_token_by"          CreateTokenBy         => Open<NewToken>,               once;
    "issue_sign_in_token_to"   IssueSignInTokenTo    => Open<ApiToken>,               once;
    "find_token_creators"      FindTokenCreators     => Open<Vec<TokenCreator>>,      repeatable;
    "create_update_key_by"     CreateUpdateKeyBy     => Open<NewUpdateKey>,           once, key = zone_id;
    "find_update_key_creators" FindUpdateKeyCreators => Open<Vec<(UpdateKeyId, Creator)>>, repeatable;
    "find_all_update_keys"     FindAllUpdateKeys     => Open<Page<ListedUpdateKey>>,  repeatable;
    "find_kept_update_keys"    FindKeptUpdateKeys    => Open<Page<ListedUpdateKey>>,  repeatable;
}

/// Creates a token, and returns it with the name of its creator.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CreateTokenBy {
    pub token: CreateToken,
    /// The caller's name in Keystone. Central looks up the name of a user who has signed in.
    pub user_name: Option<String>,
}

/// The reply to [`CreateTokenBy`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NewToken {
    pub token: ApiToken,
    pub creator_name: Option<String>,
}

/// Creates a sign-in token that records its user's name. Only services may send it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct IssueSignInTokenTo {
    pub token: IssueSignInToken,
    pub user_name: Option<String>,
}

/// Returns the creator's name for those of these tokens that have one and that the caller can see.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindTokenCreators {
    /// The tokens of one page of a list.
    pub ids: Vec<StaticTokenId>,
}

/// An item of the reply to [`FindTokenCreators`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TokenCreator {
    pub token_id: StaticTokenId,
    pub name: String,
}

/// Creates an update key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CreateUpdateKeyBy {
    pub zone_id: ZoneId,
    pub name: String,
    pub grant: Grant,
    /// The key whose secret the new one gets. `None` makes a random secret.
    pub same_as: Option<UpdateKeyId>,
    /// As in [`CreateTokenBy`].
    pub user_name: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct NewUpdateKey {
    pub key: UpdateKey,
    /// `None` for the secret of another key.
    pub secret: Option<TsigSecret>,
    pub creator: Creator,
}

/// Returns the creators of those of these keys that belong to the zone.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindUpdateKeyCreators {
    pub zone_id: ZoneId,
    /// The keys of one page of a list.
    pub ids: Vec<UpdateKeyId>,
}

/// Lists the keys of all zones that the caller's project owns.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindAllUpdateKeys {
    pub page: PageRequest<NamedSortKey>,
}

/// Like [`FindAllUpdateKeys`], with the keys that an undelete would bring back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct FindKeptUpdateKeys {
    pub page: PageRequest<NamedSortKey>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ListedUpdateKey {
    pub key: UpdateKey,
    pub zone_name: Name,
    pub creator: Creator,
}
