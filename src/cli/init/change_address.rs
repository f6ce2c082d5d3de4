//! `ordain pool change-address`: follows the first server, or a cluster's host, to a new address, in the files of one
//! server. A pool in the database changes at the first run.
//!
//! Invariants: no file changes unless all are valid afterwards. Running the command again completes a run that was
//! interrupted.

use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::Args;
use ordain::internal::deployment::read_pools;

use super::cluster::{self, Hosts};
use super::name_server::{self, LocalAddresses};
use super::{PACKAGE_CONFIG, absolute, files, own_records, pool_editor, systemd};
use crate::cli::{pool, print_stdout, read, run_in_system};

#[derive(Debug, Args)]
pub(in crate::cli) struct ChangeAddress {
    /// The address of the first server, or of a cluster's host, until now.
    old: IpAddr,
    /// Its new address, of the same IP version.
    #[arg(value_parser = name_server::address)]
    new: IpAddr,
    /// The configuration that `ordain init` wrote. With the default, ordain.service is restarted if it runs.
    #[arg(long, env = "ORDAIN_CONFIG", value_name = "FILE", default_value_os_t = crate::cli::default_files::of_init())]
    config: PathBuf,
}

impl ChangeAddress {
    pub(in crate::cli) fn run(self) -> anyhow::Result<()> {
        let (old, new, config_file) = (self.old, self.new, absolute(&self.config)?);
        ensure!(
            old != new && old.is_ipv4() == new.is_ipv4(),
            "give two different addresses of one IP version"
        );
        let config_text = read(&config_file)?;
        let settings = cluster::settings_of_any_site(&config_file)?;
        let config = &settings;
        // The database may have moved with the host.
        let moved = cluster::settings_after(&config_file, &replaced(&config_text, old, new))
            .context("nothing was changed")?;
        let (reachable, pool_file) = match pool_editor::file_of(config) {
            Err(_) if moved.database.url != config.database.url => (&moved, pool_editor::file_of(&moved)?),
            found => (&settings, found?),
        };
        let pool_text = pool_file.map_or_else(|| run_in_system(pool::generate(reachable)), read)?;
        let pool_place =
            pool_file.map_or_else(|| String::from("the pool"), |file| file.display().to_string());

        let has = |text: &str, ip: IpAddr| words(text).any(|(word, _)| address_in(word) == Some(ip));
        let targets: Vec<_> =
            read_pools(&pool_text)?.into_iter().flat_map(|pool| pool.targets.unwrap_or_default()).collect();
        let is_secondary = config_file.with_file_name("join-code").exists();
        let is_second_servers = |ip: IpAddr| {
            let mut endpoints = targets.iter().filter_map(|target| target.options.get("endpoint"));
            endpoints.any(|url| has(url, ip)) || is_secondary && has(&pool_text, ip)
        };
        ensure!(
            !is_second_servers(old),
            "{old} belongs to a second server, whose certificate names it; set that server up again, and join it \
             with `ordain pool add-server --replace`"
        );
        ensure!(
            !is_second_servers(new),
            "{new} belongs to a second server; give the first server's new address"
        );
        ensure!(
            [old, new].into_iter().any(|ip| has(&config_text, ip) || has(&pool_text, ip)),
            "neither {} nor {pool_place} has {old}",
            config_file.display()
        );
        ensure!(
            !config.mdns.listen.iter().any(|at| at.ip() == old) || LocalAddresses::read()?.has(new),
            "the server listens on {old}, and this host does not have {new} yet; nothing was changed"
        );
        let mut edits = Vec::new();
        let hosts_file = Hosts::file_beside(&config_file);
        let is_in_cluster = hosts_file.exists();
        if is_in_cluster {
            let hosts = read(&hosts_file)?;
            ensure!(
                !(has(&hosts, old) && has(&hosts, new)),
                "{new} already belongs to a host of the cluster"
            );
            let new_hosts = replaced(&hosts, old, new);
            edits.push((hosts_file.as_path(), hosts, new_hosts));
        }
        let (new_config, new_pools) = (replaced(&config_text, old, new), replaced(&pool_text, old, new));
        let specs = read_pools(&new_pools).context("nothing was changed")?;

        if pool_file.is_none() && new_pools != pool_text {
            run_in_system(pool::apply_specs(reachable, None, &specs, false, false))?;
            print_stdout(format_args!("Replaced {old} by {new} in the pool.\n"))?;
        }
        edits.push((&config_file, config_text, new_config));
        edits.extend(pool_file.map(|file| (file, pool_text, new_pools)));
        for (file, before, after) in edits {
            if before != after {
                files::write_like(file, &after, file)?;
                print_stdout(format_args!("Replaced {old} by {new} in {}.\n", file.display()))?;
            }
        }
        if config_file == Path::new(PACKAGE_CONFIG) {
            systemd::run(&["try-restart"])?;
        } else {
            print_stdout("Restart this server.\n")?;
        }
        if is_in_cluster {
            print_stdout(
                "Do the same on each other host. If the host at that address has kept its disk, and its Raft address has\n\
                 changed, then run `ordain cluster add ADDRESS:PORT` once.\n",
            )?;
        } else if !is_secondary {
            print_stdout("Make a new backup once the server runs: earlier ones have the old address.\n")?;
        }
        own_records::expect_current(&config_file, &moved, &specs)
    }
}

/// Splits a text into words that may be addresses, each with the separator after it.
fn words(text: &str) -> impl Iterator<Item = (&str, &str)> {
    let is_separator = |c: char| !c.is_alphanumeric() && !".:_-".contains(c);
    text.split_inclusive(is_separator)
        .map(move |piece| piece.split_at(piece.trim_end_matches(is_separator).len()))
}

/// An IPv6 address with a port has brackets, which are separators.
fn address_in(word: &str) -> Option<IpAddr> {
    word.parse::<IpAddr>().ok().or_else(|| word.parse::<SocketAddr>().ok().map(|at| at.ip()))
}

fn replaced(text: &str, old: IpAddr, new: IpAddr) -> String {
    let replace = |(word, separator): (&str, &str)| match word.parse::<SocketAddr>() {
        _ if address_in(word) != Some(old) => [word, separator].concat(),
        Ok(at) => SocketAddr::new(new, at.port()).to_string() + separator,
        Err(_) => new.to_string() + separator,
    };
    words(text).map(replace).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_addresses_are_replaced() {
        let replace = |text, old: &str, new: &str| replaced(text, old.parse().unwrap(), new.parse().unwrap());
        assert_eq!(
            replace("é \"192.0.2.5:53\", 192.0.2.5/32 192.0.2.53 192.0.2.5", "192.0.2.5", "192.0.2.9"),
            "é \"192.0.2.9:53\", 192.0.2.9/32 192.0.2.53 192.0.2.9"
        );
        assert_eq!(
            replace("[2001:DB8:0::5]:53 2001:db8::5/128 2001:db8::5:53\n", "2001:db8::5", "2001:db8::9"),
            "[2001:db8::9]:53 2001:db8::9/128 2001:db8::5:53\n"
        );
    }
}
