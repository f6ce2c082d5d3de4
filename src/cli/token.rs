//! `ordain token`: manages API tokens for the "token" auth strategy.

use std::time::Duration;

use anyhow::Context as _;
use clap::{Args, Subcommand};
use ordain::clock::Clock;
use ordain::deployment::open_store;
use ordain::domain::auth::static_token::{SecretToken, StaticToken, TokenHash};
use ordain::domain::ids::{ProjectId, StaticTokenId};
use ordain::domain::time::Timestamp;
use ordain::store::StoreError;
use ordain::store::repo::admin::static_tokens;

use super::Configured;

const SECONDS_PER_DAY: u64 = 86_400;

#[derive(Debug, Subcommand)]
pub(super) enum TokenCommand {
    /// Create a token and print it. It is shown only once; clients send it as X-Auth-Token.
    Create(Wanted),
    /// List tokens, one per line: name, user, project, roles, creation time, expiry time.
    List(Configured),
    /// Revoke a token. Takes effect within seconds.
    Revoke {
        /// Name of the token.
        name: String,
        #[command(flatten)]
        from: Configured,
    },
}

/// Properties of the new token.
#[derive(Debug, Args)]
pub(super) struct Wanted {
    /// Unique name of the token.
    name: String,
    /// Project that the token is scoped to.
    #[arg(long, value_name = "ID")]
    project: String,
    /// Roles that the token grants.
    #[arg(long, value_name = "NAMES", value_delimiter = ',', default_value = "member,reader")]
    roles: Vec<String>,
    /// User id of the token's holder. Defaults to the token name.
    #[arg(long, value_name = "ID")]
    user: Option<String>,
    /// Lifetime in days. By default the token never expires.
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u16).range(1..))]
    days: Option<u16>,
    #[command(flatten)]
    from: Configured,
}

impl TokenCommand {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Create(args) => create(args),
            Self::List(from) => list(&from),
            Self::Revoke { name, from } => revoke(&name, &from),
        }
    }
}

fn create(Wanted { name, project, roles, user, days, from }: Wanted) -> anyhow::Result<()> {
    let printable = |text: &str| !text.is_empty() && !text.contains(|c: char| c.is_control() || c == ',');
    let texts = [Some(&name), Some(&project), user.as_ref()].into_iter().flatten().chain(&roles);
    for text in texts {
        anyhow::ensure!(printable(text), "{text:?} is empty or contains commas or control characters");
    }
    let config = from.load()?;
    super::run_in_system(async move {
        let store = open_store(&config).await?;
        super::prepare(&config, &store).await?;
        let secret = SecretToken::of(rand::random());
        let now = Clock::system().now();
        let token = StaticToken {
            id: StaticTokenId::random(),
            name,
            user,
            project: Some(ProjectId::new(project)),
            roles,
            created_at: now,
            expires_at: days.map(|days| now.plus(Duration::from_secs(u64::from(days) * SECONDS_PER_DAY))),
        };
        let (token, hash) = (&token, &TokenHash::of(secret.reveal()));
        let inserted = store.transact(|tx| Box::pin(static_tokens::insert(tx, token, hash))).await;
        if inserted.as_ref().is_err_and(|error: &StoreError| error.is_unique(static_tokens::NAME_TAKEN)) {
            anyhow::bail!("a token named {} already exists", token.name);
        }
        inserted?;
        super::print_stdout(format_args!("{}\n", secret.reveal()))
    })
}

fn list(from: &Configured) -> anyhow::Result<()> {
    let config = from.load()?;
    super::run_in_system(async move {
        let store = open_store(&config).await?;
        super::prepare(&config, &store).await?;
        for token in store.read(|tx| Box::pin(static_tokens::all(tx))).await? {
            let user = token.user.as_deref().unwrap_or(&token.name);
            let project = token.project.as_ref().map_or("-", ProjectId::as_str);
            let (created, expires) =
                (format_time(token.created_at), token.expires_at.map_or("never".into(), format_time));
            let (name, roles) = (&token.name, token.roles.join(","));
            super::print_stdout(format_args!("{name}\t{user}\t{project}\t{roles}\t{created}\t{expires}\n"))?;
        }
        Ok(())
    })
}

fn revoke(name: &str, from: &Configured) -> anyhow::Result<()> {
    let config = from.load()?;
    super::run_in_system(async move {
        let store = open_store(&config).await?;
        super::prepare(&config, &store).await?;
        let removed = store.transact(|tx| Box::pin(static_tokens::remove(tx, name))).await?;
        removed.then_some(()).with_context(|| format!("there is no token named {name}"))
    })
}

fn format_time(time: Timestamp) -> String {
    jiff::Timestamp::from_second(time.seconds()).map_or_else(|_| String::from("-"), |time| time.to_string())
}
