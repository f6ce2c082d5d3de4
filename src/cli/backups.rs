//! `ordain db restore`, `db drill`, `db unpack` and `db detach`.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::{Args, ValueEnum};
use ordain::internal::deployment::backups::{self, KeyChoice, RestoreOptions};
use ordain::internal::deployment::open_store;
use ordain_config::designate::Needs;
use ordain_domain::auth::static_token::TokenHash;
use ordain_domain::suggestion::suggest;

use super::stop::Signals;
use super::{Configured, database_name};

#[derive(Debug, Args)]
pub(super) struct Restore {
    /// A file from `ordain db backup`, or the URL of a PostgreSQL database into which a dump was restored.
    #[arg(value_name = "FILE|URL", env = "ORDAIN_RESTORE", hide_env_values = true)]
    file: PathBuf,
    /// Check the backup and print what would be lost, but change nothing.
    #[arg(long)]
    dry_run: bool,
    /// Which DNSSEC keys a zone gets if the backup lacks those in use.
    #[arg(long, value_name = "KEYS", default_value = "current")]
    dnssec_keys: Keys,
    /// Revoke all tokens, update keys, shares and transfer offers, and the TSIG keys that no server needs.
    #[arg(long)]
    revoke_credentials: bool,
    /// Restore even if `[secrets] keys` does not open all secrets of the backup.
    #[arg(long)]
    ignore_secrets: bool,
    #[command(flatten)]
    from: Configured,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Keys {
    /// Keep those in use, so that the zones stay valid.
    Current,
    /// Lose them. A zone fails validation until its parent's DS records are changed, or for one TTL if only its ZSK
    /// is lost.
    Backup,
}

#[derive(Debug, Args)]
pub(super) struct Drill {
    /// A file from `ordain db backup`, or the URL of a PostgreSQL database into which a dump was restored.
    #[arg(value_name = "FILE|URL", env = "ORDAIN_DRILL", hide_env_values = true)]
    backup: String,
    /// Afterwards, answer DNS queries at this loopback address until stopped.
    #[arg(long, value_name = "IP:PORT")]
    listen: Option<SocketAddr>,
    #[command(flatten)]
    from: Configured,
}

#[derive(Debug, Args)]
pub(super) struct Unpack {
    /// The backup that the upgrade has saved.
    file: PathBuf,
    /// On PostgreSQL, the empty target: postgresql://USER:PASSWORD@HOST/DATABASE.
    #[arg(long, env = "ORDAIN_UNPACK_TO", hide_env_values = true, value_name = "URL")]
    to: Option<String>,
    /// Also if a signed zone loses a key that its parent may name, or revoked credentials return.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    from: Configured,
}

#[derive(Debug, Args)]
pub(super) struct Detach {
    /// Also if the pools still have the other deployment's masters. Both then rewrite the same name servers.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    from: Configured,
}

/// A failure to print shows in the command's result.
fn print(line: &str) {
    drop(super::print_stdout(format_args!("{line}\n")));
}

impl Restore {
    pub(super) fn run(self) -> anyhow::Result<()> {
        let mut config = self.from.load()?;
        let mut options = RestoreOptions::default();
        if let Some(url) = self.file.to_str().filter(|text| text.contains("://")) {
            database_name::print_argument("backup", url);
        }
        super::state_folder::find(&mut config);
        options.dry_run = self.dry_run;
        options.ignores_secrets = self.ignore_secrets;
        options.dnssec_keys = match self.dnssec_keys {
            Keys::Current => KeyChoice::Current,
            Keys::Backup => KeyChoice::Backup,
        };
        options.revokes_credentials = self.revoke_credentials;
        options.expected_token = self.admin_token();
        super::run_in_system(async { Ok(backups::restore(&config, &self.file, options, &print).await?) })
    }

    /// This host's admin token, and the warning for its loss. A rebuilt host has one that earlier backups lack.
    fn admin_token(&self) -> Option<(TokenHash, String)> {
        let config_file = self.from.toml_file()?;
        let token_file = config_file.with_file_name("admin.token");
        let hash = TokenHash::of(std::fs::read_to_string(&token_file).ok()?.trim());
        let command = suggest(
            "ordain token create NAME --project admin --roles admin --config {} > {}",
            &[&config_file.display(), &token_file.display()],
        );
        let cause = if self.revoke_credentials { "the restore revokes" } else { "the backup lacks" };
        let file = token_file.display();
        Some((
            hash,
            format!("warning: {cause} the token in {file}; after the restore, replace it with `{command}`"),
        ))
    }
}

impl Drill {
    pub(super) fn run(self) -> anyhow::Result<()> {
        // This does not call `load`, which would print the name of the configured database although a drill does not
        // open it.
        let mut config = self.from.settings(Needs::DATABASE)?;
        super::state_folder::find(&mut config);
        match self.backup.contains("://") {
            true => database_name::print_argument("backup", &self.backup),
            false => database_name::print_as("backup", &self.backup),
        }
        super::run_in_system(async move {
            // With handlers for the signals, the private copy is deleted also after an interruption.
            let mut signals = Signals::new()?;
            let drill =
                signals.unless_stopped(backups::drill(&config, &self.backup, self.listen, &print)).await;
            let drill = drill.ok_or_else(|| anyhow::anyhow!("the drill was interrupted"))??;
            if drill.problems() == 0 {
                print("the backup is usable");
            }
            if self.listen.is_some() {
                signals.stop().await;
            }
            anyhow::ensure!(drill.problems() == 0, "the backup has problems: {}", drill.problems());
            Ok(())
        })
    }
}

impl Unpack {
    pub(super) fn run(self) -> anyhow::Result<()> {
        let config = self.from.load()?;
        if let Some(url) = &self.to {
            database_name::print_argument("target", url);
        }
        super::run_in_system(async move {
            Ok(backups::unpack(&config, &self.file, self.to.as_deref(), self.force, &print).await?)
        })
    }
}

impl Detach {
    pub(super) fn run(self) -> anyhow::Result<()> {
        let config = self.from.load()?;
        super::run_in_system(async move {
            let store = open_store(&config).await?;
            store.expect_schema().await?;
            backups::detach(&config, &store, self.force).await?;
            super::print_stdout("this database is now a deployment of its own\n")
        })
    }
}
