//! `ordain dev --ephemeral`: a server for the tests of other programs.
//!
//! Invariants:
//! - Standard output gets one line of JSON, once the API and every loaded zone answer.
//! - No variable that a test inherits lets the server write to another deployment's database, servers, broker or log.
//! - The server never waits for the reader of its log.

use std::collections::HashMap;
use std::io::Write as _;
use std::net::SocketAddr;
use std::os::fd::AsFd as _;
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::Args;
use nix::poll::{PollFd, PollFlags, PollTimeout, poll};
use ordain::deployment::Services;
use ordain::internal::deployment::ephemeral::{EphemeralOptions, EphemeralServer};
use ordain::internal::deployment::open_store;
use ordain_config::load::Sources;
use ordain_config::{AuthStrategy, Settings, listen_address};
use ordain_domain::auth::static_token::SecretToken;
use serde_json::json;

use super::client::zone_files::seed;
use super::init::database::put_token;
use super::init::from_here;
use super::stop::Signals;

/// The beginnings of the variables that do not apply.
const IGNORED_VARIABLES: [&str; 4] =
    ["ORDAIN__DATABASE__", "ORDAIN__TRANSPORT__", "ORDAIN__COORDINATOR__", "ORDAIN__API__TLS_"];
/// The beginnings of the variables that reach outside the process, and so apply only with [`OWN_PREFIX`].
const OUTSIDE_VARIABLES: [&str; 6] = [
    "ORDAIN__POOLS__",
    "ORDAIN__SINK__",
    "ORDAIN__NOTIFICATIONS__",
    "ORDAIN__LOG__FILE",
    "ORDAIN__LOG__DIR",
    "ORDAIN__TRACES__",
];
/// In place of `ORDAIN__`, it marks a variable that is meant for an ephemeral server.
const OWN_PREFIX: &str = "ORDAIN_EPHEMERAL__";
/// The name and the project of the token.
const TOKEN_OWNER: &str = "test";
/// The project of a caller that names none, without authentication.
const NOAUTH_PROJECT: &str = "noauth-project";
const PARENT_CHECK_INTERVAL: Duration = Duration::from_millis(100);

#[derive(Debug, Args)]
pub(super) struct Ephemeral {
    /// For tests: keep no data, take free ports, print one line of JSON when ready, and stop immediately on a signal.
    #[arg(long = "ephemeral", conflicts_with = "data_dir")]
    pub(super) is_ephemeral: bool,
    /// With --ephemeral, import this zone file before reporting ready. Repeatable.
    #[arg(long, value_name = "FILE", requires = "is_ephemeral", conflicts_with = "data_dir")]
    zone_file: Vec<PathBuf>,
    /// With --ephemeral, let zone files include and link to the files below this folder too.
    #[arg(long, value_name = "DIR", requires = "is_ephemeral", conflicts_with = "data_dir")]
    include_root: Option<PathBuf>,
    /// With --ephemeral, stop when the process that started this one ends, or when standard output is closed.
    #[arg(long, requires = "is_ephemeral", conflicts_with = "data_dir")]
    exit_with_parent: bool,
    /// With --ephemeral, refuse requests without a token. The JSON has an admin's token.
    #[arg(long, requires = "is_ephemeral", conflicts_with = "data_dir")]
    require_token: bool,
    /// With --require-token, use this text as the token, so that a container's clients can know it.
    #[arg(long, requires = "require_token", value_parser = chosen_token)]
    token: Option<SecretToken>,
    /// With --require-token, serve the controls on this address and port. They then need the token.
    #[arg(long, value_name = "ADDR", requires = "require_token", value_parser = listen_address)]
    control: Option<SocketAddr>,
    /// With --ephemeral, serve the zones from this many fake name servers, which the controls can make lag or fail.
    #[arg(long, value_name = "COUNT", requires = "is_ephemeral", conflicts_with = "data_dir")]
    #[arg(value_parser = clap::value_parser!(u8).range(0..=13))]
    nameservers: Option<u8>,
}

fn chosen_token(text: &str) -> Result<SecretToken, &'static str> {
    SecretToken::chosen(text).ok_or("give up to 256 ASCII characters without spaces, and no token of the API")
}

fn begins_with(variable: &str, beginnings: &[&str]) -> bool {
    beginnings.iter().any(|start| variable.to_ascii_uppercase().starts_with(start))
}

/// Returns the variables that apply, and the names of those that do not.
fn choose_variables(all: HashMap<String, String>) -> (HashMap<String, String>, Vec<String>) {
    let mut inherited = HashMap::new();
    let mut own = Vec::new();
    let mut ignored = Vec::new();
    for (name, value) in all {
        let meant = name.strip_prefix(OWN_PREFIX).map(|key| format!("ORDAIN__{key}"));
        if begins_with(meant.as_ref().unwrap_or(&name), &IGNORED_VARIABLES)
            || begins_with(&name, &OUTSIDE_VARIABLES)
        {
            ignored.push(name);
        } else if let Some(meant) = meant {
            own.push((meant, value));
        } else {
            inherited.insert(name, value);
        }
    }
    inherited.extend(own);
    (inherited, ignored)
}

impl Ephemeral {
    pub(super) fn sources(&self, folder: &Path) -> Sources {
        let mut sources = Sources::dev(folder);
        for (key, value) in &mut sources.presets {
            if key.ends_with(".listen") {
                *value = String::from("127.0.0.1:0");
            }
        }
        sources.presets.push(("api.powerdns", String::from("true")));
        sources.environment = choose_variables(sources.environment).0;
        if self.require_token {
            sources.environment.insert("ORDAIN__AUTH__STRATEGY".into(), "token".into());
        }
        sources
    }

    /// Does not drain at the end, because the data is deleted anyway.
    pub(super) fn run(&self, settings: &Settings, services: Services, folder: &Path) -> anyhow::Result<()> {
        let parent = parent_id();
        let _logging = super::logging::start_for_child(settings, "ordain")?;
        for name in choose_variables(Sources::of_process(None).environment).1 {
            let remedy = begins_with(&name, &OUTSIDE_VARIABLES)
                .then(|| format!(", unless it begins with {OWN_PREFIX}"));
            tracing::warn!("an ephemeral server ignores {name}{}", remedy.unwrap_or_default());
        }
        let nameservers = self.nameservers.unwrap_or(0);
        ensure!(
            nameservers == 0 || settings.pools_file.is_none(),
            "--nameservers cannot be combined with a pool file"
        );
        let secret = (settings.auth.strategy == AuthStrategy::Token)
            .then(|| self.token.clone().unwrap_or_else(|| SecretToken::of(rand::random())));
        let options = EphemeralOptions { control: self.control.zip(secret.clone()), nameservers };
        super::run_in_system(async {
            let mut signals = Signals::new()?;
            let serve = async {
                let mut server = EphemeralServer::start(settings.clone(), services, options, folder).await?;
                self.prepare(settings, &server, secret.as_ref()).await?;
                server.serve().await;
                Ok(())
            };
            tokio::select! {
                ended = serve => ended,
                () = signals.stop() => Ok(()),
                () = until_ended(parent), if self.exit_with_parent => Ok(()),
            }
        })
    }

    /// Creates the token, imports the zone files, and prints the line of JSON.
    async fn prepare(
        &self,
        settings: &Settings,
        server: &EphemeralServer,
        secret: Option<&SecretToken>,
    ) -> anyhow::Result<()> {
        let deployment = server.deployment().context("the server has stopped")?;
        let api = from_here(deployment.api_address().context("the API has no listen address")?);
        let dns = from_here(deployment.dns_address().context("the name server has no listen address")?);
        if let Some(secret) = secret {
            put_token(&open_store(settings).await?, TOKEN_OWNER, TOKEN_OWNER, secret).await?;
        }
        let url = format!("http://{api}");
        let token = secret.map(SecretToken::reveal);
        for file in &self.zone_file {
            let imported = seed::import(&url, token, file, self.include_root.as_deref()).await;
            imported.with_context(|| format!("failed to import {}", file.display()))?;
        }
        server.save_seed().await.map_err(anyhow::Error::msg)?;
        server.clear_requests();
        let nameservers = server.nameservers().iter().map(|at| json!({"host": at.host, "port": at.port}));
        let ready = json!({
            "api_url": url,
            "auth_url": format!("{url}/identity/v3"),
            "control_url": format!("http://{}", from_here(server.control_address())),
            "dns_host": dns.ip(),
            "dns_port": dns.port(),
            "nameservers": Vec::from_iter(nameservers),
            "project": if token.is_some() { TOKEN_OWNER } else { NOAUTH_PROJECT },
            "token": token,
        });
        if self.exit_with_parent {
            // A parent that ended before this process could note its id shows only by its closed pipe.
            return writeln!(std::io::stdout(), "{ready}").context("the parent process has ended");
        }
        super::print_stdout(format_args!("{ready}\n"))
    }
}

/// A process whose parent has ended gets another one. Behind a shell or `npm exec`, only the pipe shows the end of the
/// test runner.
async fn until_ended(parent: u32) {
    while parent_id() == parent && !is_output_closed() {
        tokio::time::sleep(PARENT_CHECK_INTERVAL).await;
    }
    let cause =
        if parent_id() == parent { "standard output was closed" } else { "the parent process has ended" };
    tracing::warn!("stopping, as --exit-with-parent asks, because {cause}");
}

fn is_output_closed() -> bool {
    let output = std::io::stdout();
    let mut polled = [PollFd::new(output.as_fd(), PollFlags::POLLOUT)];
    let is_closed = |events: PollFlags| events.intersects(PollFlags::POLLERR | PollFlags::POLLHUP);
    poll(&mut polled, PollTimeout::ZERO).is_ok() && polled.iter().filter_map(PollFd::revents).any(is_closed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn inherited_variables_do_not_reach_outside() {
        for (given, applied) in [
            ("ORDAIN__CENTRAL__QUOTAS__ZONES", Some("ORDAIN__CENTRAL__QUOTAS__ZONES")),
            ("ORDAIN__POOLS__FILE", None),
            ("ordain__sink__url", None),
            ("ORDAIN__NOTIFICATIONS__URL", None),
            ("ORDAIN__LOG__FILE", None),
            ("ORDAIN_EPHEMERAL__POOLS__FILE", Some("ORDAIN__POOLS__FILE")),
            ("ORDAIN_EPHEMERAL__DATABASE__URL", None),
        ] {
            let (chosen, ignored) = choose_variables([(given.to_owned(), String::new())].into());
            assert_eq!(
                (chosen.keys().next().map(String::as_str), ignored.is_empty()),
                (applied, applied.is_some())
            );
        }
    }
}
