//! Reports the keys that the revocation of a token has ended.

use ordain_domain::auth::made_key::MadeKey;
use serde::Deserialize;

use crate::cli::client::{Client, path};
use crate::cli::{database_name, warn};

#[derive(Debug, Clone, Default, Deserialize)]
pub(super) struct TokenKeys {
    keys: Vec<MadeKey>,
    /// The number of further keys, which the caller may not see.
    unlisted: u64,
}

impl TokenKeys {
    pub(super) async fn of(client: &Client, token_id: &str) -> anyhow::Result<Self> {
        let reply = client.get::<Self>(&format!("{}/keys", path("/tokens", token_id))).await?;
        Ok(Self::clone(&reply))
    }

    pub(super) fn report(&self) {
        report(&self.keys);
        if self.unlisted > 0 {
            let count = self.unlisted;
            database_name::print_as("note", format_args!("the revocation covers further keys: {count}"));
        }
    }
}

/// Prints a line for each key of a revoked token.
pub(in crate::cli) fn report(keys: &[MadeKey]) {
    for key in keys {
        if key.in_use {
            warn(format_args!(
                "{key} still works, because a pool or a secondary zone needs it; give it a new secret with PATCH \
                 /v2/tsigkeys/{}",
                key.id
            ));
        } else {
            database_name::print_as("note", format_args!("deleted {key}"));
        }
    }
}
