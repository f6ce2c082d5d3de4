//! `ordain pool add-server`: adds a secondary server to the pool of the first one.
//!
//! Invariants: no file changes unless the new server answers and accepts its token. Running the command again with
//! the same code changes no file, and completes a run that was interrupted. No zone is deleted from the new server.

mod copies;
mod prepare;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use ordain::deployment::open_store;
use ordain::domain::dns::host_port::HostPort;

use self::copies::{await_zones, renew_copies, report_unknown_zones};
use self::prepare::{create_children, probe};
use super::join_code::JoinCode;
use super::name_server::{LocalAddresses, NameServer};
use super::{PACKAGE_CONFIG, absolute, edit, files, own_records, prompt, remove, summary, systemd};
use crate::cli::{print_stdout, read, run_in_system};

const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub(in crate::cli) struct AddServer {
    /// The configuration that `ordain init` wrote. With the default, ordain.service is reloaded or restarted, and the
    /// command waits until the new server has every zone.
    #[arg(long, env = "ORDAIN_CONFIG", value_name = "FILE", default_value_os_t = crate::cli::default_files::of_init())]
    config: PathBuf,
    /// Time limit for that wait.
    #[arg(long, default_value_t = 300, value_name = "SECONDS")]
    timeout: u32,
    /// The server takes the place of the one of its name, which was rebuilt or has another address.
    #[arg(long)]
    replace: bool,
}

impl AddServer {
    pub(in crate::cli) fn run(self) -> anyhow::Result<()> {
        let config_file = absolute(&self.config)?;
        let config_text = read(&config_file)?;
        let config =
            edit::parse_config(&config_text).with_context(|| config_file.display().to_string())?.config;
        let pool_file = config.pools_file.clone().context("the configuration has no [pools] file")?;
        let pool_text = read(&pool_file)?;
        let mut code = JoinCode::decode(&prompt("Join code of the second server: ")?)?;
        let server: NameServer =
            code.server.parse().map_err(|problem| anyhow!("invalid join code: {problem}"))?;
        code.primary = own_address(code.primary, &config.mdns.listen, &pool_text)?;

        let certificate = config_file.with_file_name(format!("{}.pem", server.host()));
        let cannot_edit = |file: &Path| format!("cannot add {} to {}", server.host(), file.display());
        remove::expect_other_than_first(&pool_text, &server).with_context(|| cannot_edit(&pool_file))?;
        let old_token = remove::token_of(&pool_text, &server)?.filter(|token| *token != code.token);
        let (pool_text, retired) = match self.replace {
            true => {
                remove::predecessor(&pool_text, &server, &code).with_context(|| cannot_edit(&pool_file))?
            }
            false => (pool_text, Vec::new()),
        };
        let new_pools = edit::add_to_pool(&pool_text, &server, &code, &certificate)
            .with_context(|| cannot_edit(&pool_file))?;
        let new_config = edit::allow_transfer(&config_text, &code.sources, &retired)
            .with_context(|| cannot_edit(&config_file))?;
        let is_free = certificate.symlink_metadata().is_err() || read(&certificate)? == code.certificate;
        ensure!(
            is_free || self.replace,
            "{} holds another certificate; pass --replace if its server is gone",
            certificate.display()
        );
        let mut has_copies = false;
        run_in_system(async {
            has_copies = probe(&server, &code).await?;
            Ok(())
        })
        .context("nothing was changed")?;
        if new_pools.is_some() {
            run_in_system(create_children(&config, &server, &code)).context("no file was changed")?;
        }

        // In this order, the files are usable after each step.
        files::write_like(&certificate, &code.certificate, &pool_file)?;
        for (file, text) in [(&config_file, &new_config), (&pool_file, &new_pools)] {
            if let Some(text) = text {
                files::write_like(file, text, file)?;
                print_stdout(format_args!("Added {} to {}.\n", server.host(), file.display()))?;
            }
        }
        // After an interrupted run, the service may have an older configuration than the file.
        let needs_restart = new_config.is_some() || new_pools.is_none();
        let (host, dns) = (server.host(), host_port(code.dns));
        let mut problems = 0;
        if config_file == Path::new(PACKAGE_CONFIG) {
            systemd::run(&[if needs_restart { "restart" } else { "reload-or-restart" }])?;
            crate::cli::database_name::print(&config.database.url);
            run_in_system(async {
                let (store, limit) = (open_store(&config).await?, Duration::from_secs(self.timeout.into()));
                await_zones(&store, &config, &server, &dns, old_token.as_deref(), has_copies, limit).await?;
                if has_copies {
                    problems = report_unknown_zones(store, &config).await?;
                }
                Ok(())
            })?;
        } else if has_copies {
            run_in_system(async {
                let store = open_store(&config).await?;
                if new_pools.is_some() || !renew_copies(&store, &config, &server, &dns).await? {
                    return print_stdout(format_args!(
                        "{host} already has zones, which may be outdated. Restart this server, and then run this \
                         command again to replace them.\n"
                    ));
                }
                problems = report_unknown_zones(store, &config).await?;
                Ok(())
            })?;
        } else {
            print_stdout(format_args!("Restart this server. {host} then gets every zone.\n"))?;
        }
        print_stdout(format_args!(
            "At the registrar, add this name server:\n{}",
            summary::registrar_line(&server)
        ))?;
        own_records::expect_current(&config_file, &pool_file)?;
        ensure!(
            problems == 0,
            "{host} is in the pool, but may give wrong answers until the problems above are solved"
        );
        Ok(())
    }
}

/// Returns the address that the new server transfers from. That server accepts only the IP address that it was `given`.
fn own_address(given: SocketAddr, listeners: &[SocketAddr], pool_text: &str) -> anyhow::Result<SocketAddr> {
    let address = given.ip().to_string();
    let is_local = LocalAddresses::read()?.has(given.ip());
    ensure!(
        is_local || pool_text.split([' ', '"', '\n']).any(|word| word == address),
        "the second server was set up with --secondary-of {address}, which is not an address of this server"
    );
    // The join command that `init` prints has the port of that time, which a move from BIND changes. Port 53 and any
    // port on another host's address stay as given, because they may be forwarded to the listener.
    let listeners = listeners.iter().filter(|at| at.ip() == given.ip() || at.ip().is_unspecified());
    let ports = Vec::from_iter(listeners.map(SocketAddr::port));
    let is_outdated = is_local && given.port() != HostPort::DNS && !ports.contains(&given.port());
    let Some(&port) = ports.first().filter(|_| is_outdated) else { return Ok(given) };
    print_stdout(format_args!(
        "This server does not listen on {given}, so the new one transfers from port {port} (`masters` in the pool file).\n"
    ))?;
    Ok(SocketAddr::new(given.ip(), port))
}

pub(super) fn host_port(at: SocketAddr) -> HostPort {
    HostPort::new(at.ip().to_string(), at.port())
}
