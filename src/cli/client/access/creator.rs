//! Selects tokens and update keys by their creator, and revokes them.
//!
//! Invariants:
//! - A user's name is first resolved to an id, and credentials are selected by that id, because names are not unique
//!   and users may choose them.
//! - One command revokes the credentials of one user, and prints each.

use std::collections::BTreeSet;

use anyhow::{Context as _, ensure};
use serde::Deserialize;

use crate::cli::client::Client;
use crate::cli::client::api::refusal::Refusal;
use crate::cli::client::api::reply::Reply;
use crate::cli::client::output::{printable, text};

/// The errors for a credential that is gone already.
const GONE: [&str; 3] = ["token_not_found", "update_key_not_found", "zone_not_found"];

/// A token or an update key. `T` has the fields that only that kind of credential has.
///
/// A credential without a creator is selected for no user, so a missing field never leads to a revocation.
#[derive(Debug, Clone, Deserialize)]
pub(in crate::cli::client) struct Credential<T> {
    pub(in crate::cli::client) id: String,
    pub(in crate::cli::client) name: String,
    pub(in crate::cli::client) project_id: String,
    created_by: Option<String>,
    created_by_name: Option<String>,
    /// The creator of the token that made an update key.
    token_created_by: Option<String>,
    #[serde(flatten)]
    pub(in crate::cli::client) details: T,
}

impl<T> Credential<T> {
    /// The id of the user behind the credential, also if that user's token made it. Empty if it is not known.
    fn user(&self) -> &str {
        let behind_token = self.token_created_by.as_deref().filter(|id| !id.is_empty());
        behind_token.or(self.created_by.as_deref()).unwrap_or_default()
    }

    /// True if the user with this id made the credential, directly or with a token. `id` may also be a [`token_user`].
    fn is_made_by(&self, id: &str) -> bool {
        self.created_by.as_deref().unwrap_or_default() == id || self.user() == id
    }
}

/// The user id under which the API token of this name acts.
fn token_user(name: &str) -> String {
    format!("token:{name}")
}

/// The ids of the users who have this name and made one of the items. A user whose id is also `name` is left out.
fn users_named<T>(items: &[Reply<Credential<T>>], name: &str) -> BTreeSet<String> {
    let wanted = Some(name.to_lowercase());
    let named = items.iter().filter(|item| item.created_by_name.as_deref().map(str::to_lowercase) == wanted);
    named.map(|item| item.user().to_owned()).filter(|id| id != name).collect()
}

/// The items of every user who has this id or name, and of the token with this name.
pub(in crate::cli::client) fn of_any_user<T>(
    mut items: Vec<Reply<Credential<T>>>,
    user: &str,
) -> Vec<Reply<Credential<T>>> {
    let named = users_named(&items, user);
    items.retain(|item| {
        item.is_made_by(user) || item.is_made_by(&token_user(user)) || named.contains(item.user())
    });
    items
}

/// The items of the user with this id, or else of the only user with this name, or else of the token with this name.
pub(in crate::cli::client) fn of_one_user<T: Clone>(
    items: &[Reply<Credential<T>>],
    user: &str,
) -> anyhow::Result<Vec<Reply<Credential<T>>>> {
    let found_by_id = made_by(items, user);
    let ids_with_name = users_named(items, user);
    let token = token_user(user);
    let is_token_name = items.iter().any(|item| item.is_made_by(&token));
    if is_token_name {
        if found_by_id.is_empty() && ids_with_name.is_empty() {
            return of_one_user(items, &token);
        }
        crate::cli::warn(format_args!(
            "{user} is also the name of a token; for what that made, give {token}"
        ));
    }
    let ids = Vec::from_iter(ids_with_name.iter().map(|id| printable(id))).join(", ");
    if found_by_id.is_empty() {
        let Some(id) = ids_with_name.first() else { return Ok(Vec::new()) };
        ensure!(
            ids_with_name.len() == 1,
            "{} users are named {user}, so nothing was revoked; give one's id: {ids}",
            ids_with_name.len()
        );
        return Ok(made_by(items, id));
    }
    ensure_one_creator(&found_by_id, user)?;
    if !ids_with_name.is_empty() {
        crate::cli::warn(format_args!(
            "{user} is also the name of other users, whose credentials stay: {ids}"
        ));
    }
    Ok(found_by_id)
}

fn made_by<T: Clone>(items: &[Reply<Credential<T>>], id: &str) -> Vec<Reply<Credential<T>>> {
    items.iter().filter(|item| item.is_made_by(id)).cloned().collect()
}

/// Fails if the id `user`, which made all `items`, may stand for several creators.
///
/// That happens with an id such as `token:ci`. Each project can have a token named `ci`, and another user can take the
/// name once that token is revoked.
fn ensure_one_creator<T>(items: &[Reply<Credential<T>>], user: &str) -> anyhow::Result<()> {
    let made_with_token = items.iter().filter(|item| item.user() != user);
    let projects: BTreeSet<_> = made_with_token.map(|item| item.project_id.as_str()).collect();
    ensure!(
        projects.len() < 2,
        "{user} has made keys in {} projects, and may be another token in each; give a zone",
        projects.len()
    );
    let users: BTreeSet<_> = items.iter().map(|item| printable(item.user())).collect();
    ensure!(
        users.len() < 2,
        "{} users have had a token named {user}, so nothing was revoked; give one's id: {}",
        users.len(),
        Vec::from_iter(users.iter().map(String::as_str)).join(", ")
    );
    Ok(())
}

/// Deletes the items in order, and stops at the first failure. The items that are gone by then are printed in any case.
pub(in crate::cli::client) async fn revoke<T: Clone>(
    client: &Client,
    items: &[Reply<Credential<T>>],
    path: impl Fn(&Credential<T>) -> String,
    on_deleted: impl Fn(&Credential<T>),
    plain: impl FnOnce(&[Reply<Credential<T>>]) -> String,
) -> anyhow::Result<()> {
    let mut revoked = Vec::new();
    let mut outcome = Ok(());
    for item in items {
        if let Err(error) = client.delete(&path(item)).await
            && !is_already_gone(&error)
        {
            outcome = Err(error);
            break;
        }
        on_deleted(item);
        revoked.push(item.clone());
    }
    if revoked.is_empty() {
        return outcome;
    }
    client.print(&revoked, || plain(&revoked))?;
    outcome.with_context(|| format!("revoked only {} of {}", revoked.len(), items.len()))
}

fn is_already_gone(error: &anyhow::Error) -> bool {
    let Some(refusal) = error.downcast_ref::<Refusal>() else { return false };
    GONE.contains(&text(&refusal.body, "type").as_str())
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Adds the required fields that the selection does not depend on.
    fn credential(mut item: Value) -> Reply<Credential<()>> {
        item["name"] = json!("key");
        item.as_object_mut().unwrap().entry("project_id").or_insert_with(|| json!("p0"));
        serde_json::from_value(item).unwrap()
    }

    #[test]
    fn one_user_is_chosen_by_id_before_name() {
        let items = [
            json!({"id": "a", "created_by": "u1", "created_by_name": "Ada"}),
            json!({"id": "b", "created_by": "u1", "created_by_name": null}),
            json!({"id": "c", "created_by": "token:ci", "token_created_by": "u1", "project_id": "p1"}),
            json!({"id": "d", "created_by": "token:ci", "token_created_by": "u2", "project_id": "p2"}),
            json!({"id": "e", "created_by": "u2", "created_by_name": "bob"}),
            json!({"id": "f", "created_by": "u3", "created_by_name": "bob"}),
            json!({"id": "g", "created_by": "u4", "created_by_name": "u1"}),
            json!({"id": "h", "created_by": null}),
            json!({"id": "i", "created_by": "token:reused", "token_created_by": "u5", "project_id": "p1"}),
            json!({"id": "j", "created_by": "token:reused", "token_created_by": "u6", "project_id": "p1"}),
            json!({"id": "k", "created_by": "u7", "created_by_name": "Özlem"}),
            json!({"id": "l", "created_by": "token:eve", "token_created_by": "u8"}),
        ]
        .map(credential);
        let ids =
            |found: Vec<Reply<Credential<()>>>| String::from_iter(found.iter().map(|item| item.id.as_str()));
        let one = |user| of_one_user(&items, user).map(ids).map_err(|error| error.to_string());
        for (user, expected) in
            [("ada", "abc"), ("u1", "abc"), ("u2", "de"), ("a*", ""), ("özlem", "k"), ("eve", "l")]
        {
            assert_eq!(one(user).unwrap(), expected, "{user}");
        }
        assert!(one("bob").unwrap_err().ends_with("u2, u3"));
        assert!(one("token:ci").unwrap_err().contains("in 2 projects"));
        assert!(one("ci").unwrap_err().contains("in 2 projects"));
        assert_eq!(ids(of_any_user(items.to_vec(), "eve")), "l");
        assert!(one("token:reused").unwrap_err().ends_with("u5, u6"));
        assert_eq!(ids(of_any_user(items.to_vec(), "bob")), "def");
    }
}
