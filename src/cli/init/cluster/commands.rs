//! `ordain cluster join-file`, `add-host` and `remove-host`.
//!
//! Invariant: a host enters the NS records only once it runs, so that resolvers never get a server that lacks the zones.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail, ensure};
use clap::{Args, Subcommand};
use ordain::internal::deployment::{host_setup, open_store};
use ordain_config::Settings;
use ordain_domain::auth::made_key::KeyFate;
use ordain_domain::dns::name::Name;

use super::first::MIN_HOSTS;
use super::hosts::{Host, Hosts, PrivateAddress};
use super::join_file::JoinFile;
use super::{UNCHANGED, dns_port, host_token, pool, raft, settings_of};
use crate::cli::config_file::ConfigFile;
use crate::cli::init::name_server::{self, NameServer};
use crate::cli::init::pool_editor::PoolEditor;
use crate::cli::init::{absolute, files};
use crate::cli::{default_files, print_stdout, read, run_in_system, warn};

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum HostCommand {
    /// Write a current join file for `ordain init --join`, to rebuild a lost host or to add hosts.
    JoinFile {
        /// The file to write, or - for standard output. It holds the database's password and the secrets keys.
        file: PathBuf,
        /// Also list this new host; repeatable.
        #[arg(long, value_name = "NAME=ADDRESSES")]
        add: Vec<NameServer>,
        /// The private address of a new host; repeatable.
        #[arg(long = "peer", value_name = "NAME=ADDRESS[:PORT]")]
        peers: Vec<PrivateAddress>,
        #[command(flatten)]
        location: Location,
    },
    /// Add hosts that have joined to this host's files, and to the pool's NS records. Run it on every host.
    AddHost {
        /// The names and public addresses.
        #[arg(required = true, value_name = "NAME=ADDRESSES")]
        servers: Vec<NameServer>,
        /// The private address of one of them; repeatable.
        #[arg(long = "peer", value_name = "NAME=ADDRESS[:PORT]")]
        peers: Vec<PrivateAddress>,
        #[command(flatten)]
        location: Location,
    },
    /// Take hosts out of this host's files and the pool's NS records, and revoke their admin tokens with the keys that
    /// those made. Run it on every host.
    RemoveHost {
        /// The full names.
        #[arg(required = true, value_name = "NAME", value_parser = name_server::host_name)]
        names: Vec<Name>,
        /// Let the update keys and TSIG keys that were made with those tokens go on working.
        #[arg(long)]
        keep_keys: bool,
        #[command(flatten)]
        location: Location,
    },
}

#[derive(Debug, Args)]
pub(in crate::cli) struct Location {
    /// The configuration that `ordain init` wrote.
    #[arg(long, env = "ORDAIN_CONFIG", value_name = "FILE", default_value_os_t = default_files::of_init())]
    config: PathBuf,
}

impl HostCommand {
    pub(in crate::cli) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::JoinFile { file, add, peers, location } => {
                HostFiles::read(&location)?.write_join_file(&file, Hosts::new(&add, &peers)?)
            }
            Self::AddHost { servers, peers, location } => {
                HostFiles::read(&location)?.add(Hosts::new(&servers, &peers)?)
            }
            Self::RemoveHost { names, keep_keys, location } => {
                HostFiles::read(&location)?.remove(&names, KeyFate::keep_if(keep_keys))
            }
        }
    }
}

/// The files of this host that name the cluster's hosts, and the pool.
struct HostFiles {
    config_path: PathBuf,
    config: ConfigFile,
    /// Those of the service, which its environment may complete.
    settings: Settings,
    pool: PoolEditor,
    hosts: Hosts,
}

impl HostFiles {
    fn read(location: &Location) -> anyhow::Result<Self> {
        let config_path = absolute(&location.config)?;
        let hosts = Hosts::read_beside(&config_path)?;
        let config = ConfigFile::parse(&read(&config_path)?)?;
        let settings = settings_of(&config_path)?;
        Ok(Self { pool: PoolEditor::open(&settings)?, config_path, config, settings, hosts })
    }

    fn write_join_file(&self, file: &Path, added: Hosts) -> anyhow::Result<()> {
        let settings = &self.settings;
        let deployment = run_in_system(host_setup::deployment_id(settings))?;
        if let Some(reason) = run_in_system(host_setup::why_stale(settings))? {
            bail!("this host's files are stale: {reason}; run this command on another host");
        }
        let text = JoinFile::collect(&self.config_path, deployment, added)?.to_text()?;
        if file == Path::new("-") {
            return crate::cli::secret_output::print(text);
        }
        let is_replaceable = !file.exists() || file.is_file() && read(file)?.contains("\"ordain_join_file\"");
        ensure!(is_replaceable, "{} exists, and is not a join file", file.display());
        files::write_private(&absolute(file)?, &text)?;
        print_stdout(format_args!("Wrote {}. It holds secrets, so delete it after use.\n", file.display()))
    }

    fn add(mut self, mut added: Hosts) -> anyhow::Result<()> {
        let settings = &self.settings;
        let mut hosts = self.hosts.clone();
        // The pool must not depend on the order in which each host was given the names.
        added.all.sort_by(|one, other| one.name().cmp(other.name()));
        for given in added.all {
            // A host that is listed already needs no --peer.
            let host = hosts.all.iter().find(|known| known.server == given.server).cloned().unwrap_or(given);
            hosts.add(host.clone())?;
            let answering = run_in_system(raft::name_at(settings, &host.raft.to_string()))?;
            ensure!(
                answering.as_deref() == Some(host.name()),
                "{UNCHANGED}: {} does not answer at {}; start it with `ordain init --join`, or give its private \
                 address with --peer",
                host.name(),
                host.raft
            );
            pool::add_host(&mut self.pool, &host, dns_port(settings)?, &[])
                .with_context(|| format!("cannot edit {}", self.pool.place()))?;
        }
        self.write(&hosts)
    }

    fn remove(mut self, names: &[Name], keys: KeyFate<'_>) -> anyhow::Result<()> {
        let mut hosts = self.hosts.clone();
        hosts.all.retain(|host| !names.contains(&host.server.name));
        ensure!(!hosts.all.is_empty(), "{UNCHANGED}: no host would be left");
        for name in names {
            let Some(host) = self.hosts.all.iter().find(|host| host.server.name == *name) else {
                warn(format_args!("{name} is not a host of this cluster, or was removed already"));
                continue;
            };
            pool::remove_host(&mut self.pool, host, dns_port(&self.settings)?)
                .with_context(|| format!("cannot edit {}", self.pool.place()))?;
        }
        for host in self.hosts.all.iter().filter(|host| names.contains(&host.server.name)) {
            self.revoke_token(host, keys)?;
        }
        if hosts.all.len() < MIN_HOSTS {
            print_stdout(format_args!(
                "Fewer than {MIN_HOSTS} hosts are left, so the loss of one would leave no majority.\n"
            ))?;
        }
        self.write(&hosts)
    }

    fn revoke_token(&self, host: &Host, keys: KeyFate<'_>) -> anyhow::Result<()> {
        let name = host.name();
        match run_in_system(async {
            host_token::revoke(&open_store(&self.settings).await?, &self.settings, host, &self.hosts, keys)
                .await
        }) {
            Ok(revoked) if revoked.is_empty() => return Ok(()),
            Ok(revoked) => print_stdout(host_token::describe(&revoked, host))?,
            Err(error) => {
                warn(format_args!("revoke the admin token of {name} with `ordain token revoke`: {error:#}"));
            }
        }
        print_stdout(format_args!(
            "Once {name} has stopped, erase its configuration's folder, which has the database's password and the \
             secrets keys.\nIts address records stay until you delete them.\n"
        ))
    }

    fn write(mut self, hosts: &Hosts) -> anyhow::Result<()> {
        self.config.change_hosts(&self.hosts, hosts)?;
        if self.pool.is_changed() {
            self.pool.save(&self.settings)?;
            print_stdout(format_args!("Changed {}.\n", self.pool.place()))?;
        }
        // The list of hosts is last, so that an interrupted run can be repeated.
        for (path, text) in [
            (&self.config_path, self.config.text()),
            (&Hosts::file_beside(&self.config_path), hosts.to_text()?),
        ] {
            if read(path)? != text {
                files::write_like(path, &text, path)?;
                print_stdout(format_args!("Changed {}.\n", path.display()))?;
            }
        }
        print_stdout("Restart Ordain on this host. Then do the same on each other host, one at a time.\n")
    }
}
