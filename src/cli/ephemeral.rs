//! `ordain dev --ephemeral`: a server for the tests of other programs.
//!
//! Invariants:
//! - Standard output gets one line of JSON, once the API and every loaded zone answer.
//! - No variable of the environment can connect the server to another deployment's database or services.
//! - The server never waits for the reader of its log.

use std::io::Write as _;
use std::os::unix::process::parent_id;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use ordain::deployment::Services;
use ordain::internal::deployment::ephemeral::EphemeralServer;
use ordain::internal::deployment::open_store;
use ordain_config::load::Sources;
use ordain_config::{AuthStrategy, Settings};
use ordain_domain::auth::static_token::SecretToken;
use serde_json::json;

use super::client::zone_files::seed;
use super::init::database::put_token;
use super::init::from_here;
use super::stop::Signals;

/// The beginnings of the variables that do not apply.
const IGNORED_VARIABLES: [&str; 4] =
    ["ORDAIN__DATABASE__", "ORDAIN__TRANSPORT__", "ORDAIN__COORDINATOR__", "ORDAIN__API__TLS_"];
/// The name and the project of the token.
const TOKEN_OWNER: &str = "test";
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
    /// With --ephemeral, stop when the process that started this one ends.
    #[arg(long, requires = "is_ephemeral", conflicts_with = "data_dir")]
    exit_with_parent: bool,
    /// With --ephemeral, refuse requests without a token. The JSON has an admin's token.
    #[arg(long, requires = "is_ephemeral", conflicts_with = "data_dir")]
    require_token: bool,
}

impl Ephemeral {
    pub(super) fn sources(&self, folder: &Path) -> Sources {
        let mut sources = Sources::dev(folder);
        for (key, value) in &mut sources.presets {
            if key.ends_with(".listen") {
                *value = String::from("127.0.0.1:0");
            }
        }
        sources.environment.retain(|name, _| {
            !IGNORED_VARIABLES.iter().any(|start| name.to_ascii_uppercase().starts_with(start))
        });
        if self.require_token {
            sources.environment.insert("ORDAIN__AUTH__STRATEGY".into(), "token".into());
        }
        sources
    }

    /// Does not drain at the end, because the data is deleted anyway.
    pub(super) fn run(&self, settings: &Settings, services: Services, folder: &Path) -> anyhow::Result<()> {
        let parent = parent_id();
        let _logging = super::logging::start_for_child(settings, "ordain")?;
        super::run_in_system(async {
            let mut signals = Signals::new()?;
            let serve = async {
                let mut server = EphemeralServer::start(settings.clone(), services, folder).await?;
                self.prepare(settings, &server).await?;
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
    async fn prepare(&self, settings: &Settings, server: &EphemeralServer) -> anyhow::Result<()> {
        let deployment = server.deployment().context("the server has stopped")?;
        let api = from_here(deployment.api_address().context("the API has no listen address")?);
        let dns = from_here(deployment.dns_address().context("the name server has no listen address")?);
        let secret = (settings.auth.strategy == AuthStrategy::Token).then(|| SecretToken::of(rand::random()));
        if let Some(secret) = &secret {
            put_token(&open_store(settings).await?, TOKEN_OWNER, TOKEN_OWNER, secret).await?;
        }
        let url = format!("http://{api}");
        let token = secret.as_ref().map(SecretToken::reveal);
        for file in &self.zone_file {
            let imported = seed::import(&url, token, file, self.include_root.as_deref()).await;
            imported.with_context(|| format!("failed to import {}", file.display()))?;
        }
        server.save_seed().await.map_err(anyhow::Error::msg)?;
        let ready = json!({
            "api_url": url,
            "auth_url": format!("{url}/identity/v3"),
            "control_url": format!("http://{}", server.control_address()),
            "dns_host": dns.ip(),
            "dns_port": dns.port(),
            "token": token,
        });
        if self.exit_with_parent {
            // A parent that ended before this process could note its id shows only by its closed pipe.
            return writeln!(std::io::stdout(), "{ready}").context("the parent process has ended");
        }
        super::print_stdout(format_args!("{ready}\n"))
    }
}

/// A process whose parent has ended gets another one.
async fn until_ended(parent: u32) {
    while parent_id() == parent {
        tokio::time::sleep(PARENT_CHECK_INTERVAL).await;
    }
}
