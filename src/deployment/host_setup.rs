//! What `ordain init --cluster` and `--join` ask of the database, the broker and the running hosts.
//!
//! Invariant: only [`create_deployment`] changes anything, and only in a database that no deployment has used.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_runtime::clock::Clock;
use ordain_store::driver::postgres_url;
use ordain_store::key_check::{self, Role};
use ordain_store::repo::admin::deployment;
use ordain_store::rights::ServerVersion;
use ordain_store::{Store, StoreError};

use super::comparison::own_user;
use super::services::raft_refusals::refusal;
use super::{cluster, doctor, open_store, pool_history, pools, status, stored_pools};
use crate::actors::worker::backends::Backends;

/// The file of certificates against which a PostgreSQL URL verifies its server.
#[must_use]
pub fn database_ca_file(url: &str) -> Option<PathBuf> {
    postgres_url::ca_file(url)
}

/// Returns a PostgreSQL URL with `file` as its `sslrootcert`.
#[must_use]
pub fn with_database_ca_file(url: &str, file: &Path) -> String {
    postgres_url::with_ca_file(url, file)
}

/// Gives an unused database the schema and a new id. The join files of an earlier attempt then stop working.
///
/// # Errors
/// If the database is unavailable or in use.
pub async fn create_deployment(settings: &Settings) -> anyhow::Result<Store> {
    let (store, schema) = connect(settings).await.context("nothing was changed")?;
    let mut is_used = store.read(|tx| Box::pin(deployment::is_used(tx, schema.is_some()))).await?;
    if schema == Some(Store::latest_version()) {
        // An interrupted run can be repeated.
        is_used &= !store.read(|tx| Box::pin(deployment::has_only_a_pool(tx))).await?;
    }
    let location = own_user(settings).location;
    if is_used && schema.is_none() {
        bail!(
            "nothing was changed: {location} is in use, with another program's tables; create an empty database"
        );
    }
    ensure!(
        !is_used,
        "nothing was changed: {location} is in use by a deployment. A new cluster needs an empty database. To add or \
         rebuild a host, use `ordain init --join`"
    );
    store
        .migrate()
        .await
        .with_context(|| format!("cannot create the tables; the user must own {location}"))?;
    store.transact(|tx| Box::pin(deployment::detach(tx))).await?;
    Ok(store)
}

/// Returns the id of the deployment whose database is configured.
///
/// # Errors
/// If the database is unavailable, is empty, or has the schema of another release.
pub async fn deployment_id(settings: &Settings) -> anyhow::Result<String> {
    let (store, schema) = connect(settings).await?;
    let is_empty =
        || format!("{} is empty, so it is not the cluster's database", own_user(settings).location);
    schema.with_context(is_empty)?;
    // The error's own advice, to migrate, would upgrade the schema under the running hosts.
    match store.expect_schema().await {
        Err(StoreError::Behind { .. } | StoreError::Ahead { .. }) => {
            bail!("the cluster runs another release than this one; install the cluster's release here")
        }
        checked => checked?,
    }
    let (id, _) = store.read(|tx| Box::pin(deployment::beacon(tx))).await?;
    id.with_context(is_empty)
}

/// Checks that the database of `copy` is a current copy of that of `original`.
///
/// # Errors
/// If it is not, or a database is unavailable.
pub async fn expect_copy(original: &Settings, copy: &Settings) -> anyhow::Result<()> {
    let (store, schema) = connect(copy).await?;
    let location = own_user(copy).location;
    ensure!(schema.is_some(), "{location} is empty; stop the server, and run `ordain db copy` first");
    store.expect_schema().await?;
    let (copied_id, copied_heartbeat) = store.read(|tx| Box::pin(deployment::beacon(tx))).await?;
    let (id, heartbeat) = status::open(original).await?.read(|tx| Box::pin(deployment::beacon(tx))).await?;
    let remedy = "stop the server, and run `ordain db copy` into an empty database";
    ensure!(id.is_some(), "this server has never run; remove its files, and leave out --convert");
    ensure!(id == copied_id, "{location} is not a copy of this server's database; {remedy}");
    ensure!(heartbeat <= copied_heartbeat, "the server has run since it was copied to {location}; {remedy}");
    Ok(())
}

/// Says what the deployment has changed since these settings and their pool file were current.
///
/// # Errors
/// If the database is unavailable, or a configured file is invalid.
pub async fn why_stale(settings: &Settings) -> anyhow::Result<Option<String>> {
    let (store, _) = connect(settings).await?;
    if let Some(disagreement) = key_check::recheck(&store, Role::Writer).await? {
        return Ok(Some(disagreement.finding().problem));
    }
    let ignores_files = stored_pools::ignores_files(&store).await?;
    let specs = pools::specs(settings, &Backends::standard(Clock::system()))?.filter(|_| !ignores_files);
    for spec in specs.unwrap_or_default() {
        let applied = store.read(|tx| Box::pin(deployment::definitions(tx, &spec.name))).await?;
        let digest = pool_history::digest(&spec);
        // The definition in force comes first. One that is not listed is new, and waits for its host to start.
        if applied.iter().position(|one| one.digest == digest).is_some_and(|place| place > 0) {
            return Ok(Some(format!("the pool {} has changed since", spec.name)));
        }
    }
    let network = cluster::network(settings).await?;
    for peer in cluster::peers(&settings.coordinator.raft) {
        if let Some(reason) = refusal(&network, &peer).await {
            return Ok(Some(format!("Raft refuses the connection to {reason}")));
        }
    }
    Ok(None)
}

/// Checks the login and the permissions at each URL of the broker, if the transport has one.
///
/// # Errors
/// The first problem, with its remedy.
#[inline(never)] // See `Deployment::launch_boxed`.
pub fn check_broker(settings: &Settings) -> LocalBoxFuture<'_, anyhow::Result<()>> {
    Box::pin(async move {
        match doctor::broker_login_findings(settings).await.first() {
            Some(finding) => bail!("cannot use the broker {finding}"),
            None => Ok(()),
        }
    })
}

/// Returns the database with its schema version.
async fn connect(settings: &Settings) -> anyhow::Result<(Store, Option<u32>)> {
    // Opening the default database would create a SQLite file.
    ensure!(
        settings.has_raft_and_postgres(),
        "neither the configuration nor its file `environment` names PostgreSQL and Raft"
    );
    let failed = || format!("cannot use the database {}", own_user(settings).location);
    let store = open_store(settings).await.with_context(failed)?;
    let schema = store.schema_version().await.with_context(failed)?;
    if let Some((problem, fix)) = ServerVersion::of(&store).await.with_context(failed)?.refusal() {
        bail!("{}: {problem}; {fix}", failed());
    }
    Ok((store, schema))
}
