//! `ordain pool remove-server`: takes a server that `ordain pool add-server` has added out of the pool.
//!
//! Invariant: the server is not contacted, because it may be gone.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use clap::Args;
use ordain_domain::dns::name::Name;

use super::pool_editor::PoolEditor;
use super::{PACKAGE_CONFIG, absolute, cluster, edit, files, name_server, remove, systemd};
use crate::cli::{print_stdout, read};

#[derive(Debug, Args)]
pub(in crate::cli) struct RemoveServer {
    /// The server's full name.
    #[arg(value_parser = name_server::host_name)]
    name: Name,
    /// The configuration that `ordain init` wrote. With the default and a pool file, ordain.service is restarted.
    #[arg(long, env = "ORDAIN_CONFIG", value_name = "FILE", default_value_os_t = crate::cli::default_files::of_init())]
    config: PathBuf,
}

impl RemoveServer {
    pub(in crate::cli) fn run(self) -> anyhow::Result<()> {
        let config_file = absolute(&self.config)?;
        let config = cluster::settings_of_any_site(&config_file)?;
        let name = &self.name;
        let host = name_server::host_of(name);
        let mut pool = PoolEditor::open(&config)?;
        cluster::expect_one_pool(&config_file, &pool)?;
        let before = pool.spec()?;
        ensure!(
            remove::target_of(&before, name).is_some(),
            "{host} is not a server that `ordain pool add-server` has added, or was removed already; for a host of a \
             cluster, use `ordain cluster remove-host`"
        );
        let place = pool.place();
        let cannot_edit = || format!("cannot remove {host} from {place}");
        let retired = remove::server(&mut pool, name).with_context(cannot_edit)?;
        pool.remove(host, |spec| {
            spec.ns_records.iter_mut().for_each(|all| all.retain(|ns| ns.hostname != *name));
        })
        .with_context(cannot_edit)?;
        let new_config = match pool.file() {
            Some(_) => edit::allow_transfer(&read(&config_file)?, &[], &retired)?,
            None => None,
        };

        pool.save(&config)?;
        if let Some(text) = new_config {
            files::write_like(&config_file, &text, &config_file)?;
        }
        print_stdout(format_args!("Removed {host} from {place}.\n"))?;
        if pool.file().is_some() {
            let certificate = config_file.with_file_name(format!("{host}.pem"));
            if certificate.exists() {
                std::fs::remove_file(&certificate)
                    .with_context(|| format!("failed to delete {}", certificate.display()))?;
            }
            if config_file == Path::new(PACKAGE_CONFIG) {
                systemd::run(&["try-restart"])?;
            } else {
                print_stdout("Restart this server.\n")?;
            }
        }
        print_stdout(format_args!(
            "Stop Ordain on {host}: it gets no more changes, so the registrar must no longer list it. Delete its \
             address records once the NS records' TTL has passed.\n"
        ))
    }
}
