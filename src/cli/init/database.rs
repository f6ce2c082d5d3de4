//! Builds the database of a new server, with its first token, away from the data directory.

use std::fs::Permissions;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use anyhow::Context as _;
use ordain_domain::auth::static_token::{SecretToken, StaticToken, TokenHash};
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_runtime::clock::Clock;
use ordain_store::Store;
use ordain_store::repo::admin::static_tokens;
use tempfile::TempDir;

/// Returns the content of the SQLite file. `name` is that of the token and of the project whose admin it is.
pub(super) fn create(name: &str, secret: &SecretToken) -> anyhow::Result<Vec<u8>> {
    let folder = private_folder()?;
    with_token(&folder.path().join("draft.db"), name, name, secret)
}

pub(super) fn private_folder() -> anyhow::Result<TempDir> {
    let folder = tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir();
    folder.context("failed to create a temporary directory")
}

/// Adds an admin's token to the database `draft` in a private folder, and returns the content of the result.
pub(super) fn with_token(
    draft: &Path,
    name: &str,
    project: &str,
    secret: &SecretToken,
) -> anyhow::Result<Vec<u8>> {
    let whole = draft.with_file_name("whole.db");
    crate::cli::run_in_system(async {
        let store = Store::open(&format!("sqlite:{}", draft.display())).await?;
        store.migrate().await?;
        put_token(&store, name, project, secret).await
    })?;
    // One file, whatever is still in the WAL. `Store::backup` would mark it as restored.
    rusqlite::Connection::open(draft)?.execute("VACUUM INTO ?1", [whole.to_string_lossy()])?;
    std::fs::read(&whole).context("failed to read the new database")
}

/// Stores the token of a project's admin, in place of one of this name that an interrupted run has left.
pub(in crate::cli) async fn put_token(
    store: &Store,
    name: &str,
    project: &str,
    secret: &SecretToken,
) -> anyhow::Result<()> {
    put_token_with_id(store, StaticTokenId::random(), name, project, secret).await
}

pub(super) async fn put_token_with_id(
    store: &Store,
    id: StaticTokenId,
    name: &str,
    project: &str,
    secret: &SecretToken,
) -> anyhow::Result<()> {
    let token = &StaticToken {
        id,
        name: name.to_owned(),
        user: None,
        project: Some(ProjectId::new(project)),
        roles: ["admin", "member", "reader"].map(String::from).to_vec(),
        created_at: Clock::system().now(),
        expires_at: None,
    };
    let hash = &TokenHash::of(secret.reveal());
    let stored = store.transact(|tx| {
        Box::pin(async move {
            static_tokens::remove(tx, name).await?;
            static_tokens::insert(tx, token, hash).await
        })
    });
    Ok(stored.await?)
}
