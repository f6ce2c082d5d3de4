//! Sets up a cluster of equal hosts. Each runs all services in one process, on one PostgreSQL database and with Raft.
//!
//! Invariants:
//! - The hosts' configurations differ only in the host's name, its listen addresses and its certificates.
//! - On a host that is set up, both `--cluster` and `--join` only finish what is left: the start, and the vote.

mod commands;
mod first;
mod host_config;
mod host_token;
mod hosts;
mod join;
mod join_file;
mod pool;
mod raft;

use std::net::SocketAddr;
use std::path::Path;

use anyhow::{Context as _, ensure};
use ordain_config::files::pool_file::PoolSpec;
use ordain_config::{CoordinatorKind, Settings};

pub(in crate::cli) use self::commands::HostCommand;
pub(super) use self::hosts::{Hosts, PrivateAddress};
use super::join_code::JoinCode;
use super::name_server::NameServer;
use super::pool_editor::PoolEditor;
use super::{Init, listeners, summary, systemd};
use crate::cli::config_file::ConfigFile;
use crate::cli::{database_name, print_stdout, read, run_in_system, warn};

const UNCHANGED: &str = "nothing was changed";

pub(super) fn run(init: &Init) -> anyhow::Result<()> {
    crate::cli::secret_output::print(match &init.join {
        Some(file) => join::run(init, file)?,
        None => first::run(init)?,
    })?;
    let settings = settings_of(&init.config)?;
    if !settings.backup.external {
        let is_scheduled = init.has_backup_timer() && systemd::enable_backups();
        print_stdout(if is_scheduled { summary::CLUSTER_BACKUPS } else { summary::NO_BACKUPS })?;
    }
    let is_running = !init.start && run_in_system(raft::is_running(&settings))?;
    if !is_running {
        init.start_or_say_how()?;
    }
    if is_running || init.start {
        let voting = run_in_system(raft::become_voter(&settings));
        print_stdout(
            voting.context("this host runs, but does not vote; correct the cause and repeat this command")?,
        )?;
    }
    Ok(())
}

/// The settings with which the service runs.
fn settings_of(config: &Path) -> anyhow::Result<Settings> {
    ConfigFile::read_with_environment(config)?.settings()
}

/// The settings of a cluster's host, or of a single server.
pub(super) fn settings_of_any_site(config: &Path) -> anyhow::Result<Settings> {
    settings_after(config, &read(config)?).with_context(|| config.display().to_string())
}

/// The settings that the service would have if the file `config` had this text.
pub(super) fn settings_after(config: &Path, text: &str) -> anyhow::Result<Settings> {
    let mut file = ConfigFile::parse(text)?;
    if Hosts::file_beside(config).exists() {
        file = file.with_environment_beside(config)?;
    }
    file.settings()
}

/// Fails on a cluster whose hosts have pool files, because a command would change only this host's.
pub(super) fn expect_one_pool(config: &Path, pool: &PoolEditor) -> anyhow::Result<()> {
    ensure!(
        pool.file().is_none() || !Hosts::file_beside(config).exists(),
        "{UNCHANGED}: each host of this cluster has a pool file of its own. Upgrade all hosts, and then run `ordain pool \
         use-database` once, while the database is up"
    );
    Ok(())
}

/// The pool for a cluster that has lost its database. There is none if this is no cluster, or a pool file provides it.
pub(in crate::cli) fn replacement_pools(
    config: Option<&Path>,
    settings: &Settings,
) -> anyhow::Result<Vec<PoolSpec>> {
    match config {
        Some(config) if settings.pools_file.is_none() && Hosts::file_beside(config).exists() => {
            Ok(vec![pool::of_hosts(&Hosts::read_beside(config)?, dns_port(settings)?)?])
        }
        _ => Ok(Vec::new()),
    }
}

/// Where an edge reaches each host. Returns `None` if this is no cluster.
pub(super) fn masters_of_edge(
    config: &Path,
    settings: &Settings,
    edge: &NameServer,
    code: &JoinCode,
) -> anyhow::Result<Option<Vec<SocketAddr>>> {
    if !Hosts::file_beside(config).exists() {
        return Ok(None);
    }
    let hosts = Hosts::read_beside(config)?.all;
    let name = edge.host();
    let given = code.primary.ip();
    ensure!(
        hosts.iter().all(|host| host.name() != name),
        "{name} is a host of the cluster; set the edge up again with another name in --ns"
    );
    ensure!(
        code.takes_any_master,
        "an earlier release has set {name} up for only one master; set it up again with this one"
    );
    // The host that the edge was given may have left or moved since.
    let is_private =
        hosts.iter().any(|host| host.raft.ip() == given && !host.server.addresses.contains(&given));
    let port = dns_port(settings)?;
    let addresses = hosts.iter().filter_map(|host| host.address_like(given, is_private));
    let masters = Vec::from_iter(addresses.map(|ip| SocketAddr::new(ip, port)));
    ensure!(
        !masters.is_empty(),
        "{name} was set up with --secondary-of {given}, but no host has an address of that IP version"
    );
    if hosts.iter().all(|host| !host.addresses().contains(&given)) {
        warn(format_args!(
            "{given} is no host of this cluster; remove it from [mdns] allow_transfer on {name}"
        ));
    }
    Ok(Some(masters))
}

/// The port on which all hosts answer DNS.
fn dns_port(settings: &Settings) -> anyhow::Result<u16> {
    Ok(settings.mdns.listen.first().context("[mdns] listen has no address")?.port())
}

fn is_set_up(config: &Path) -> anyhow::Result<bool> {
    if !config.exists() || !Hosts::file_beside(config).exists() {
        return Ok(false);
    }
    Ok(settings_of(config)?.coordinator.kind == CoordinatorKind::Raft)
}

fn already_set_up(config: &Path) -> anyhow::Result<String> {
    let settings = settings_of(config)?;
    Ok(format!(
        "This host is already set up, as {} on {}.\nIts settings stay as they are; to change them, edit {}.\n\n",
        settings.node.host,
        database_name::of(&settings.database.url),
        config.display()
    ))
}

fn check_listeners(settings: &Settings) -> anyhow::Result<()> {
    let mut tcp = Vec::new();
    tcp.extend(settings.api.listen.iter().map(|at| ("--api", *at)));
    tcp.extend(settings.health.listen.iter().map(|at| ("--health", *at)));
    tcp.extend(settings.coordinator.raft.listen.map(|at| ("--peer", at)));
    listeners::check(&settings.mdns.listen, &tcp)?;
    if settings.api.tls.is_none() && settings.api.listen.iter().any(|at| !at.ip().is_loopback()) {
        warn(summary::UNENCRYPTED);
    }
    Ok(())
}
