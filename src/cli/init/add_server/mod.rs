//! `ordain pool add-server`: adds a secondary server to the pool of the first one, or as an edge to that of a cluster.
//!
//! Invariants: nothing changes unless the new server answers and accepts its token. Running the command again with
//! the same code changes no pool, and completes a run that was interrupted. No zone is deleted from the new server.

mod copies;
mod entries;
mod prepare;

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use ordain::internal::deployment::open_store;
use ordain_config::Settings;
use ordain_config::files::pool_file::PoolSpec;
use ordain_domain::dns::host_port::HostPort;

use self::copies::{await_zones, renew_copies, report_unknown_zones};
use self::entries::Entries;
use self::prepare::{create_children, probe};
use super::join_code::JoinCode;
use super::name_server::{LocalAddresses, NameServer};
use super::pool_editor::PoolEditor;
use super::{PACKAGE_CONFIG, absolute, cluster, edit, files, own_records, prompt, remove, summary, systemd};
use crate::cli::{print_stdout, read, run_in_system};

const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Args)]
pub(in crate::cli) struct AddServer {
    /// The configuration that `ordain init` wrote. With the default and a pool file, ordain.service is reloaded or
    /// restarted. The command then waits until the new server has every zone, as it does on a cluster.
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
        let settings = cluster::settings_of_any_site(&config_file)?;
        let config = &settings;
        let mut pool = PoolEditor::open(config)?;
        cluster::expect_one_pool(&config_file, &pool)?;
        let code = JoinCode::decode(&prompt("Join code of the new server: ")?)?;
        let server: NameServer =
            code.server.parse().map_err(|problem| anyhow!("invalid join code: {problem}"))?;
        let before = pool.spec()?;
        let masters = match cluster::masters_of_edge(&config_file, &settings, &server, &code)? {
            Some(hosts) => hosts,
            None => vec![own_address(code.primary, &config.mdns.listen, &before)?],
        };
        let certificate = config_file.with_file_name(format!("{}.pem", server.host()));
        let entries = Entries {
            server: &server,
            code: &code,
            masters: &masters,
            certificate: &certificate,
            replaces: self.replace,
        };
        let old_token =
            remove::target_of(&before, &server.name).and_then(|target| target.options.get("auth_token"));
        let old_token = old_token.filter(|token| **token != code.token).map(String::as_str);

        let retired = entries.add_to(&mut pool)?;
        let mut new_config = None;
        if pool.file().is_some() {
            new_config = edit::allow_transfer(&read(&config_file)?, &code.sources, &retired)
                .with_context(|| format!("cannot add {} to {}", server.host(), config_file.display()))?;
            let is_free = certificate.symlink_metadata().is_err() || read(&certificate)? == code.certificate;
            ensure!(
                is_free || self.replace,
                "{} holds another certificate; pass --replace if its server is gone",
                certificate.display()
            );
        }
        let has_copies = run_in_system(probe(&server, &code)).context("nothing was changed")?;
        if pool.is_changed() {
            run_in_system(create_children(config, &server, &code, &masters))
                .context("the pool was not changed")?;
        }

        // In this order, the files are usable after each step.
        if let Some(file) = pool.file() {
            files::write_like(&certificate, &code.certificate, file)?;
        } else {
            // The pool may have changed during the requests to the server.
            pool = PoolEditor::open(config)?;
            entries.add_to(&mut pool)?;
        }
        if let Some(text) = &new_config {
            files::write_like(&config_file, text, &config_file)?;
            print_stdout(format_args!("Added {} to {}.\n", server.host(), config_file.display()))?;
        }
        if pool.is_changed() {
            pool.save(config)?;
            print_stdout(format_args!("Added {} to {}.\n", server.host(), pool.place()))?;
        }
        let is_packaged = config_file == Path::new(PACKAGE_CONFIG);
        if is_packaged && pool.file().is_some() {
            // After an interrupted run, the service may have an older configuration than the file.
            let needs_restart = new_config.is_some() || !pool.is_changed();
            systemd::run(&[if needs_restart { "restart" } else { "reload-or-restart" }])?;
        }
        let dns = host_port(code.dns);
        let problems = if is_packaged || pool.file().is_none() {
            let limit = Duration::from_secs(self.timeout.into());
            crate::cli::database_name::print(&config.database.url);
            run_in_system(async {
                let store = open_store(config).await?;
                await_zones(&store, config, &server, &dns, old_token, has_copies, limit).await?;
                if has_copies { report_unknown_zones(store, config).await } else { Ok(0) }
            })?
        } else {
            advise_restart(config, &server, &dns, has_copies, pool.is_changed())?
        };
        print_stdout(format_args!(
            "At the registrar, add this name server:\n{}",
            summary::registrar_line(&server)
        ))?;
        own_records::expect_current(&config_file, &settings, &[pool.spec()?])?;
        ensure!(
            problems == 0,
            "{} is in the pool, but may give wrong answers until the problems above are solved",
            server.host()
        );
        Ok(())
    }
}

/// Ends the command if it does not control the service: says whether a restart is needed, or else renews the new
/// server's copies. Returns the number of problems with those.
fn advise_restart(
    config: &Settings,
    server: &NameServer,
    dns: &HostPort,
    has_copies: bool,
    is_pool_changed: bool,
) -> anyhow::Result<u64> {
    let host = server.host();
    if !has_copies {
        print_stdout(format_args!(
            "Restart this server. {host} then gets every zone, and after that its NS records.\n"
        ))?;
        return Ok(0);
    }
    run_in_system(async {
        let store = open_store(config).await?;
        if is_pool_changed || !renew_copies(&store, config, server, dns).await? {
            print_stdout(format_args!(
                "{host} already has zones, which may be outdated. Restart this server, and then run this \
                 command again to replace them.\n"
            ))?;
            return Ok(0);
        }
        report_unknown_zones(store, config).await
    })
}

/// Returns the address that the new server transfers from. A server of release 0.6.0 accepts only the IP address
/// that it was `given`.
fn own_address(given: SocketAddr, listeners: &[SocketAddr], pool: &PoolSpec) -> anyhow::Result<SocketAddr> {
    let address = given.ip().to_string();
    let mut masters = pool.targets.iter().flatten().flat_map(|target| &target.masters);
    let is_local = LocalAddresses::read()?.has(given.ip());
    ensure!(
        is_local || remove::addresses(pool).contains(&given.ip()) || masters.any(|at| at.host == address),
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
