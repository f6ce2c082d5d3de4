//! `ordain pool add-server`: adds a secondary server to the pool of the first one.
//!
//! Invariants: no file changes unless the new server answers and accepts its token. Running the command again with
//! the same code changes no file, and completes a run that was interrupted. No zone is deleted from the new server.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use clap::Args;
use hyper::{Method, StatusCode};
use ordain::actors::central::pools::recheck;
use ordain::clock::Clock;
use ordain::config::Config;
use ordain::deployment::verify::Verifier;
use ordain::deployment::{Dependencies, open_store};
use ordain::dns::client::{PollAnswer, SocketExchange, poll_serial};
use ordain::domain::dns::host_port::HostPort;
use ordain::domain::dns::name::Name;
use ordain::domain::ids::PoolId;
use ordain::domain::pool::Pool;
use ordain::domain::zone::status::Status;
use ordain::domain::zone::{Zone, ZoneKind};
use ordain::remote::http::{HttpClient, HttpRequest, Token};
use ordain::store::repo::{pool_work, pools, zones};
use ordain::store::{Store, StoreError, Tx};
use tokio::time::{Instant, sleep};

use super::join_code::JoinCode;
use super::name_server::{LocalAddresses, NameServer};
use super::{PACKAGE_CONFIG, absolute, edit, files, own_records, prompt, remove, summary, systemd};
use crate::cli::{print_stdout, read, run_in_system, warn};

const PROBE_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(250);
const PAGE_SIZE: u32 = 500;
const NOT_APPLIED: &str = "the service has not applied the pool file";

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
        let config = edit::parse_config(&config_text)?.config;
        let pool_file = config.pools_file.clone().context("the configuration has no [pools] file")?;
        let pool_text = read(&pool_file)?;
        let code = JoinCode::decode(&prompt("Join code of the second server: ")?)?;
        let server: NameServer =
            code.server.parse().map_err(|problem| anyhow!("invalid join code: {problem}"))?;
        expect_own_address(code.primary, &pool_text)?;

        let certificate = config_file.with_file_name(format!("{}.pem", server.host()));
        let cannot_edit = |file: &Path| format!("cannot add {} to {}", server.host(), file.display());
        remove::expect_other_than_first(&pool_text, &server).with_context(|| cannot_edit(&pool_file))?;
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
                await_zones(&store, &config, &server, &dns, has_copies, limit).await?;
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

/// The new server transfers only from the address that it was given.
fn expect_own_address(primary: SocketAddr, pool_text: &str) -> anyhow::Result<()> {
    let address = primary.ip().to_string();
    ensure!(
        LocalAddresses::read()?.has(primary.ip())
            || pool_text.split([' ', '"', '\n']).any(|word| word == address),
        "the second server was set up with --secondary-of {address}, which is not an address of this server"
    );
    Ok(())
}

fn api_client(code: &JoinCode) -> anyhow::Result<(HttpClient, Token)> {
    let certificate = tempfile::NamedTempFile::new()?;
    std::fs::write(&certificate, &code.certificate)?;
    let token = Token::new(&code.token).context("the join code has an invalid token")?;
    Ok((HttpClient::new(Some(certificate.path()), PROBE_TIMEOUT)?, token))
}

/// Checks that the new server's API accepts the token, and that its name server answers. Returns true if the server
/// already has copies of zones.
async fn probe(server: &NameServer, code: &JoinCode) -> anyhow::Result<bool> {
    let (host, api) = (server.host(), code.api);
    let (client, token) = api_client(code)?;
    let request = HttpRequest {
        url: format!("https://{api}/v2/zones?type=SECONDARY&limit=1"),
        headers: vec![token.header()],
        ..HttpRequest::default()
    };
    let response = client.send(request).await;
    let response = response.with_context(|| {
        format!("cannot reach the API of {host} at {api}; start it, and open that TCP port")
    })?;
    ensure!(
        response.status.is_success(),
        "the API of {host} answers the join code's token with {}",
        response.status
    );
    let list: serde_json::Value = serde_json::from_slice(&response.body)
        .with_context(|| format!("the API of {host} does not answer with a list of zones"))?;
    let dns = host_port(code.dns);
    match poll_serial(&SocketExchange::default(), &dns, &server.name, false, PROBE_TIMEOUT).await {
        PollAnswer::NoAnswer(error) => {
            bail!("{host} does not answer DNS at {dns}; open that port for UDP and TCP: {error}")
        }
        _ => Ok(list.pointer("/zones/0").is_some()),
    }
}

/// Creates the zones that have a hosted parent on the new server, before the pool adds the others in any order. A
/// server that has only the parent denies the child's names, and resolvers cache that. A zone that awaits its transfer
/// gives SERVFAIL, so they ask another server.
async fn create_children(config: &Config, server: &NameServer, code: &JoinCode) -> anyhow::Result<()> {
    let (host, pool) = (server.host(), config.central.default_pool_id);
    let stored = async {
        let store = open_store(config).await?;
        anyhow::Ok(store.read(|tx| Box::pin(live_zones(tx, pool))).await?)
    };
    let zones = stored.await.unwrap_or_else(|error| {
        warn(format_args!("{host} may get zones before their child zones, which were not read: {error:#}"));
        Vec::new()
    });
    let hosted: BTreeSet<String> = zones.iter().map(|zone| zone.name.key()).collect();
    let mut children: Vec<&Name> = zones.iter().map(|zone| &zone.name).collect();
    children.retain(|name| {
        std::iter::successors(name.parent(), Name::parent).any(|above| hosted.contains(&above.key()))
    });
    children.sort_by_key(|name| Reverse(name.label_count()));

    let ((client, token), master) = (api_client(code)?, host_port(code.primary).to_string());
    for name in &children {
        let body = serde_json::json!({ "name": name.as_str(), "type": "SECONDARY", "masters": [&master] });
        let request = HttpRequest {
            method: Method::POST,
            url: format!("https://{}/v2/zones", code.api),
            headers: vec![token.header()],
            body: Some(body.to_string().into()),
        };
        let response = client.send(request).await;
        let status = response.with_context(|| format!("failed to create {name} on {host}"))?.status;
        // A conflict means that the server has the zone. After any other refusal, the pool tries again and reports why.
        if !status.is_success() && status != StatusCode::CONFLICT {
            warn(format_args!("{host} answers the creation of {name} with {status}"));
        }
    }
    // The name server learns of a new zone only at its next read of the database.
    let (exchange, dns, deadline) =
        (SocketExchange::default(), host_port(code.dns), Instant::now() + PROBE_TIMEOUT);
    for name in children {
        while Instant::now() < deadline
            && matches!(poll_serial(&exchange, &dns, name, false, PROBE_TIMEOUT).await, PollAnswer::NoZone(_))
        {
            sleep(POLL_INTERVAL).await;
        }
    }
    Ok(())
}

/// Has every zone transferred whole, because an old copy may have other records under the same serial. Returns false,
/// and does nothing, until the pool has the server: only then do the new serials pass those of its copies.
async fn renew_copies(
    store: &Store,
    config: &Config,
    server: &NameServer,
    dns: &HostPort,
) -> anyhow::Result<bool> {
    let Some(pool) = store.read(|tx| Box::pin(pool_with(tx, config, dns))).await? else { return Ok(false) };
    recheck::retransfer(store, pool.id, Clock::system().now()).await?;
    print_stdout(format_args!("{} already has zones, so every zone is transferred again.\n", server.host()))?;
    Ok(true)
}

/// Prints the zones that the pool's servers have and the database lacks. Such a zone hides names of its parent. Returns
/// the number of problems.
async fn report_unknown_zones(store: Store, config: &Config) -> anyhow::Result<u64> {
    let pool = config.central.default_pool_id;
    let verifier = Verifier::new(store, config, Dependencies::real(), pool).await?;
    let verifier = verifier.with_context(|| format!("there is no pool {pool}"))?;
    let print = |line: &str| drop(print_stdout(format_args!("{line}\n")));
    let problems = verifier.find_unknown_zones(false, &print).await?;
    if problems > 0 {
        print(
            "Import the zones that you still need. `ordain pool verify --remove-unknown` removes the others.",
        );
    }
    Ok(problems)
}

async fn await_zones(
    store: &Store,
    config: &Config,
    server: &NameServer,
    dns: &HostPort,
    mut has_old_copies: bool,
    limit: Duration,
) -> anyhow::Result<()> {
    let (deadline, host) = (Instant::now() + limit, server.host());
    loop {
        has_old_copies = has_old_copies && !renew_copies(store, config, server, dns).await?;
        let served = if has_old_copies {
            Err(String::from(NOT_APPLIED))
        } else {
            served_zones(store, config, dns).await?
        };
        match served {
            Ok(1) => return print_stdout(format_args!("{host} serves the zone.\n")),
            Ok(count) => return print_stdout(format_args!("{host} serves all {count} zones.\n")),
            Err(reason) if Instant::now() >= deadline => bail!(
                "{host} is in the pool, but {reason}. Ordain keeps trying; see `ordain zone show` and the logs of both \
                 servers, and check that {host} can reach this server's DNS port over TCP"
            ),
            Err(_) => sleep(POLL_INTERVAL).await,
        }
    }
}

/// The number of the default pool's zones if the server has the current version of each, or else what is missing.
async fn served_zones(
    store: &Store,
    config: &Config,
    server: &HostPort,
) -> anyhow::Result<Result<usize, String>> {
    let Some(zones) = store.read(|tx| Box::pin(zones_of_pool(tx, config, server))).await? else {
        return Ok(Err(String::from(NOT_APPLIED)));
    };
    let exchange = SocketExchange::default();
    for zone in &zones {
        if zone.progress.status != Status::Active {
            return Ok(Err(format!("the zone {} is {}", zone.name, zone.progress.status.as_str())));
        }
        match poll_serial(&exchange, server, &zone.name, false, PROBE_TIMEOUT).await {
            PollAnswer::Serial(serial) if !zone.serial.is_newer_than(serial) => {}
            _ => return Ok(Err(format!("it does not serve the current version of {}", zone.name))),
        }
    }
    Ok(Ok(zones.len()))
}

/// Returns the default pool if it has the server.
async fn pool_with(tx: &mut dyn Tx, config: &Config, server: &HostPort) -> Result<Option<Pool>, StoreError> {
    let pool = pools::get(tx, config.central.default_pool_id).await?;
    Ok(pool.filter(|pool| pool.targets.iter().any(|target| target.notify_at() == *server)))
}

/// Returns `None` until the pool has the server, and its zones have the pool's NS set.
async fn zones_of_pool(
    tx: &mut dyn Tx,
    config: &Config,
    server: &HostPort,
) -> Result<Option<Vec<Zone>>, StoreError> {
    let Some(pool) = pool_with(tx, config, server).await? else { return Ok(None) };
    if pool_work::is_unfinished(tx, pool.id, pool.version).await? {
        return Ok(None);
    }
    live_zones(tx, pool.id).await.map(Some)
}

/// The zones that a pool's servers must serve.
async fn live_zones(tx: &mut dyn Tx, pool: PoolId) -> Result<Vec<Zone>, StoreError> {
    let (mut found, mut after) = (Vec::new(), None);
    loop {
        let ids = zones::in_pool(tx, pool, after, PAGE_SIZE).await?;
        let Some(last) = ids.last() else { return Ok(found) };
        after = Some(*last);
        let page = zones::get_all(tx, &ids).await?.into_iter();
        found.extend(page.filter(|zone| zone.kind != ZoneKind::Catalog && !zone.progress.is_deleting()));
    }
}

fn host_port(at: SocketAddr) -> HostPort {
    HostPort::new(at.ip().to_string(), at.port())
}
