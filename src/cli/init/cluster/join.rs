//! `ordain init --join`: sets up a further host of a cluster, or a lost one again.
//!
//! Invariant: the join file is compared with the database and the running hosts before anything is changed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use ordain::internal::deployment::{check_certificate, host_setup, open_store, read_pools};
use ordain_config::Settings;
use ordain_domain::auth::made_key::KeyFate;
use ordain_domain::auth::static_token::SecretToken;
use ordain_domain::suggestion::suggest;

use super::hosts::{Host, Hosts};
use super::join_file::{JoinFile, RENEW};
use super::{UNCHANGED, check_listeners, host_token, is_set_up, settings_of};
use crate::cli::config_file::ConfigFile;
use crate::cli::init::files::{Access, NewFiles};
use crate::cli::init::name_server::LocalAddresses;
use crate::cli::init::pool_editor::PoolEditor;
use crate::cli::init::{Init, database};
use crate::cli::{read, run_in_system};

/// Returns the text for the operator.
pub(super) fn run(init: &Init, file: &Path) -> anyhow::Result<String> {
    let join = JoinFile::read(file)?;
    let local = LocalAddresses::read()?;
    let own = join.hosts.own(init.own_name.as_ref(), |ip| local.has(ip))?;
    if is_set_up(&init.config)? {
        expect_same_host(&init.config, &join, own)?;
        return super::already_set_up(&init.config);
    }
    let folder = init.config.with_file_name("");
    init.expect_new_server().with_context(|| {
        format!(
            "this host has another server; to replace it, stop it, and move everything out of {} and {}",
            folder.display(),
            init.data_dir.display()
        )
    })?;

    let moved = |text: &str| text.replace(&*join.folder.to_string_lossy(), &folder.to_string_lossy());
    let mut config = ConfigFile::parse(&join.config)?.with_paths(moved)?;
    config.move_to(own, &join.hosts, init)?;
    config.identify_as(own, init)?;
    for (key, path) in config.own_files() {
        ensure!(
            Path::new(path).exists(),
            "each host needs its own {key}; put it at {path}, or name the API's with --tls-cert and --tls-key"
        );
    }
    let mut missing = BTreeMap::new();
    for (path, content) in &join.files {
        let path = PathBuf::from(moved(&path.to_string_lossy()));
        let content = moved(content);
        if needs_creating(&path, &content, &folder, init)? {
            missing.insert(path, content);
        }
    }

    let staging = database::private_folder()?;
    let settings = staged(&config, &missing, staging.path())?;
    run_in_system(check(&settings, &join.deployment)).context(UNCHANGED)?;
    check_listeners(&settings)?;
    check_certificate(&settings)?;
    let is_in_ns_records = has_ns_record(&settings, own)?;

    let token = SecretToken::of(rand::random());
    let token_file = init.config.with_file_name("admin.token");
    let mut files = NewFiles::new(&init.data_dir);
    for (path, content) in missing {
        files.add(path, content, Access::ServiceReads);
    }
    files.add(token_file.clone(), format!("{}\n", token.reveal()), Access::Operator);
    files.add(Hosts::file_beside(&init.config), join.hosts.to_text()?, Access::ServiceReads);
    files.add(init.config.clone(), config.text(), Access::ServiceReads);
    let mut revoked = Vec::new();
    let mut advice = "";
    files.create_after(|| {
        run_in_system(async {
            let store = open_store(&settings).await?;
            // A rebuild renews the host's token, and so ends no keys.
            let name = host_token::new_name(own);
            revoked = host_token::revoke(&store, &settings, own, &join.hosts, KeyFate::PassTo(&name)).await?;
            advice = host_token::advice(&store, &join.hosts).await?;
            host_token::put(&store, &name, own, &token).await
        })
    })?;
    let mut text = format!(
        "{}This host is {}. {} has a new admin token, which works on all hosts.\n",
        files.summary(),
        own.name(),
        token_file.display()
    );
    if !revoked.is_empty() {
        text += &host_token::describe(&revoked, own);
    } else if is_in_ns_records {
        text += advice;
    }
    if !is_in_ns_records {
        text += &how_to_add(own);
    }
    if !init.start {
        text += "If the cluster has run without this host, repeat this command after the start: it makes it a voter.\n";
    }
    Ok(text + "\n")
}

/// Fails unless this host, which is set up, is `own` in the join file's cluster.
fn expect_same_host(config_file: &Path, join: &JoinFile, own: &Host) -> anyhow::Result<()> {
    let settings = settings_of(config_file)?;
    let id = run_in_system(host_setup::deployment_id(&settings))?;
    ensure!(
        id == join.deployment,
        "{UNCHANGED}: this host is set up, and the join file is another cluster's"
    );
    ensure!(settings.node.host == own.name(), "{UNCHANGED}: this host is set up as {}", settings.node.host);
    Ok(())
}

fn has_ns_record(settings: &Settings, own: &Host) -> anyhow::Result<bool> {
    let pool = PoolEditor::open(settings)?;
    let pools = match pool.file() {
        Some(file) => read_pools(&read(file)?)?,
        None => vec![pool.spec()?],
    };
    let mut ns_records = pools.iter().flat_map(|pool| pool.ns_records.iter().flatten());
    Ok(ns_records.any(|ns| ns.hostname == own.server.name))
}

/// The advice for a host that is in no NS record.
fn how_to_add(own: &Host) -> String {
    format!(
        "It is in no NS record yet. Once it runs, run this on each host in turn:\n  \
         {} && systemctl restart ordain\n",
        suggest(
            "ordain cluster add-host {} --peer {}",
            &[&String::from(own.server.clone()), &format!("{}={}", own.name(), own.raft)]
        )
    )
}

/// False for a file that the operator has provided already.
fn needs_creating(path: &Path, content: &str, folder: &Path, init: &Init) -> anyhow::Result<bool> {
    if path.starts_with(folder) {
        return Ok(!read(path).is_ok_and(|present| present == content));
    }
    let is_missing = path.symlink_metadata().is_err();
    ensure!(
        !is_missing || init.outside_files,
        "the cluster needs {}, which is outside the configuration's folder; provide it, or pass --outside-files",
        path.display()
    );
    Ok(is_missing)
}

/// Returns the settings with copies of the `missing` files in `folder`, because the checks need the CA files and the
/// pool file before they exist.
fn staged(
    config: &ConfigFile,
    missing: &BTreeMap<PathBuf, String>,
    folder: &Path,
) -> anyhow::Result<Settings> {
    let mut copies = Vec::new();
    // In reverse order, a path comes before any path that is a prefix of it.
    for (number, (path, content)) in missing.iter().rev().enumerate() {
        let copy = folder.join(number.to_string());
        std::fs::write(&copy, content).context("failed to write a temporary file")?;
        copies.push((path.to_string_lossy().into_owned(), copy.to_string_lossy().into_owned()));
    }
    let moved = |text: &str| {
        copies.iter().fold(text.to_owned(), |text, (path, copy)| text.replace(path.as_str(), copy))
    };
    config.with_paths(moved)?.settings()
}

async fn check(settings: &Settings, deployment: &str) -> anyhow::Result<()> {
    let id = host_setup::deployment_id(settings).await?;
    ensure!(
        id == deployment,
        "the join file is another cluster's: it has the id {}, and its database has {id}; {RENEW}",
        deployment.escape_debug()
    );
    if let Some(reason) = host_setup::why_stale(settings).await? {
        bail!("the join file is stale: {reason}; {RENEW}");
    }
    super::raft::expect_own_address_silent(settings).await?;
    host_setup::check_broker(settings).await
}
