//! `ordain token`: manages tokens over the API, or static tokens in the database.
//!
//! Invariants:
//! - A command line that names a configuration, or a project to create a token for, means the database unless it also
//!   has an option that only the API serves.
//! - `create` makes a new SQLite file only for a configuration that is meant to have one.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use anyhow::ensure;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches, Subcommand};
use hyper::Uri;
use ordain::internal::actors::central::pools::apply::Notices;
use ordain::internal::deployment::{open_store, policy};
use ordain_config::{AuthStrategy, DatabaseUrl, Settings};
use ordain_domain::auth::made_key::KeyFate;
use ordain_domain::auth::static_token::{SecretToken, StaticToken, TokenHash};
use ordain_domain::auth::{renewal, roles};
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::{static_tokens, token_keys};
use ordain_store::{Store, StoreError};
use serde_json::json;

use super::client::Connection;
use super::client::access::made_keys;
use super::client::access::token::{Restrictions, Selection};
use super::{Configured, default_files};

const SECONDS_PER_DAY: u64 = 86_400;
const STATIC_NOTE: &str = "this is a static token, which the API and the console do not show; `ordain token list` and \
                           `revoke` see it with --config. To create a token over the API, add --url";

#[derive(Debug, Subcommand)]
pub(super) enum TokenCommand {
    /// Create a token and print it. It is shown only once; clients send it as X-Auth-Token.
    Create(Box<Wanted>),
    /// List tokens. Static ones take one line each: name, user, project, roles, creation time, expiry time and,
    /// if that has passed, the word expired.
    List {
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        at: Location,
    },
    /// Show a token that was made through the API, with its rules.
    Show {
        /// Name or id of the token.
        name: String,
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        api: Connection,
    },
    /// Revoke a token, or all that one user made, and delete the keys that were made with it. Takes effect within seconds.
    Revoke {
        /// Name of the token or, over the API, its id.
        #[arg(required_unless_present = "created_by")]
        name: Option<String>,
        /// Let the update keys and TSIG keys that were made with the token go on working.
        #[arg(long)]
        keep_keys: bool,
        #[command(flatten)]
        selection: Selection,
        #[command(flatten)]
        at: Location,
    },
}

/// Properties of the new token.
#[derive(Debug, Args)]
pub(super) struct Wanted {
    /// Unique name of the token. It renews a token of this name that has less than a third of its lifetime left, and
    /// then inherits that token's limits and lifetime.
    name: String,
    /// Project that the token is scoped to. A static token needs one. Over the API it defaults to yours, and another
    /// needs the admin role.
    #[arg(long, value_name = "ID")]
    project: Option<String>,
    /// Roles that the token grants; admin implies member, and member reader. Defaults to member for a static token,
    /// and over the API to your roles without admin.
    #[arg(long, value_name = "NAMES", value_delimiter = ',')]
    roles: Option<Vec<String>>,
    /// User id of a static token's holder. Defaults to the token name.
    #[arg(long, value_name = "ID", requires = "project")]
    user: Option<String>,
    /// Lifetime in days. By default the token never expires.
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u16).range(1..))]
    days: Option<u16>,
    /// Print a clouds.yaml with the token, for OpenStack's clients. The token is created over the API.
    #[arg(long, conflicts_with = "json")]
    clouds_yaml: bool,
    #[command(flatten)]
    restrictions: Restrictions,
    #[command(flatten)]
    at: Location,
}

/// The database or the API.
#[derive(Debug, Args)]
pub(super) struct Location {
    // First, because the other two remove their values from the matches.
    #[command(flatten)]
    named: Named,
    #[command(flatten)]
    from: Configured,
    #[command(flatten)]
    api: Connection,
}

/// How the database and the API were named, which a derived parser would lose. It adds no options.
#[derive(Debug)]
struct Named {
    database: Option<ValueSource>,
    api: Option<ValueSource>,
}

impl Args for Named {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}

impl FromArgMatches for Named {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let source = |ids: &[&str]| {
            let given = ids.iter().filter_map(|id| matches.value_source(id));
            given.filter(|source| *source != ValueSource::DefaultValue).max()
        };
        let is_configured = default_files::has_key_variables() || default_files::of_image().is_some();
        let file = source(&["config", "data_dir", "config-file", "config-dir"]);
        Ok(Self {
            database: file.or(is_configured.then_some(ValueSource::EnvVariable)),
            api: source(&["url", "token", "token_file"]),
        })
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Location {
    /// Whether the command goes to the API. Options decide before variables, and the database wins a tie of those.
    fn is_api(&self, has_api_option: bool) -> anyhow::Result<bool> {
        let Named { database, api } = self.named;
        let needs_api = has_api_option || self.api.wants_json() || api == Some(ValueSource::CommandLine);
        ensure!(
            !(needs_api && database == Some(ValueSource::CommandLine)),
            "a configuration selects static tokens, which need --project when they are created and take no API \
             options, zones, networks or filters; to use the API, leave it out"
        );
        Ok(needs_api || (api.is_some() && database.is_none()))
    }

    /// Fails if a static token would go into a new SQLite file that the caller has not asked for. No server would know it.
    fn expect_database(&self, config: &Settings) -> anyhow::Result<()> {
        let DatabaseUrl::SqliteFile(path) = &config.database.url else { return Ok(()) };
        let is_configured = self.from.own_file().is_some()
            || config.database.url != Settings::default().database.url
            || config.auth.strategy == AuthStrategy::Token;
        let has_url = default_files::variable("ORDAIN_URL").is_some();
        ensure!(
            default_files::may_exist(path)
                || may_create_database(self.named.database, is_configured, has_url),
            "--project makes a static token, but this host has no database at {}. To create the token over the API, \
             add --url; to create that database, name the server's configuration with --config",
            path.display()
        );
        if !default_files::may_exist(path) {
            eprintln!("ordain: there is no database at {}, so this creates a new one", path.display());
        }
        Ok(())
    }

    /// Fails if `ORDAIN_URL` names a test's server, while the configuration that no option has chosen is of another one.
    fn expect_one_server(&self, config: &Settings) -> anyhow::Result<()> {
        let url = std::env::var("ORDAIN_URL").unwrap_or_default();
        ensure!(
            self.named.database == Some(ValueSource::CommandLine)
                || !is_other_local_server(&url, &config.api.listen),
            "ORDAIN_URL names another server than this host's configuration; choose one with --url or --config"
        );
        Ok(())
    }

    /// Whether variables name both the database and the API, so that `create` can have used either.
    fn names_both(&self) -> bool {
        [self.named.database, self.named.api] == [Some(ValueSource::EnvVariable); 2]
    }

    /// Lists the tokens of one store, because the formats differ. Unless an option chose the store, a note names the other.
    fn list(self, selection: &Selection) -> anyhow::Result<()> {
        let has_filter = *selection != Selection::default();
        let is_chosen = has_filter
            || self.api.wants_json()
            || self.named.database.max(self.named.api) == Some(ValueSource::CommandLine);
        let omitted = if self.is_api(has_filter)? {
            self.api.list_tokens(selection)?;
            "static tokens are not listed; they need --config"
        } else {
            list(&self.from)?;
            "tokens that were made through the API are not listed; they need --url and a token"
        };
        if !is_chosen {
            super::database_name::print_as("note", omitted);
        }
        Ok(())
    }

    /// If both stores are named, a static token takes precedence over an API token of the same name.
    fn revoke(self, name: Option<&str>, selection: &Selection, keep_keys: bool) -> anyhow::Result<()> {
        if !self.is_api(*selection != Selection::default())?
            && let Some(name) = name
        {
            let config = self.from.load()?;
            self.expect_one_server(&config)?;
            if revoke(name, config, keep_keys)? {
                return Ok(());
            }
            ensure!(
                self.names_both(),
                "there is no token named {name}; one that was made through the API needs --token"
            );
        }
        self.api.revoke_tokens(name, selection, keep_keys)
    }
}

/// `named` is how the caller has given a configuration. `is_configured` is true if the command has found a file, or if
/// variables choose the database or turn on tokens.
const fn may_create_database(named: Option<ValueSource>, is_configured: bool, has_url: bool) -> bool {
    match named {
        Some(ValueSource::CommandLine) => true,
        Some(_) => is_configured,
        // A file alone does not show that the server is on this host, which may only be the client of another.
        None => is_configured && !has_url,
    }
}

/// True for plain HTTP to a port of loopback on which the configured API does not listen. Any other URL may be a proxy's.
fn is_other_local_server(url: &str, listen: &[SocketAddr]) -> bool {
    let Ok(url) = url.parse::<Uri>() else { return false };
    let host = url.host().unwrap_or_default().trim_matches(['[', ']']);
    let is_loopback = host == "localhost" || host.parse().is_ok_and(|address: IpAddr| address.is_loopback());
    let is_other = |port| listen.iter().all(|own| ![port, 0].contains(&own.port()));
    is_loopback && url.scheme_str() == Some("http") && url.port_u16().is_some_and(is_other)
}

impl TokenCommand {
    pub(super) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Create(args) => create(*args),
            Self::List { selection, at } => at.list(&selection),
            Self::Show { name, selection, api } => api.show_token(&name, &selection),
            Self::Revoke { name, keep_keys, selection, at } => {
                at.revoke(name.as_deref(), &selection, keep_keys)
            }
        }
    }
}

fn create(wanted: Wanted) -> anyhow::Result<()> {
    let Wanted { name, project, roles, user, days, clouds_yaml, restrictions, mut at } = wanted;
    let now = Clock::system().now();
    let expires_at = days.map(|days| now.plus(Duration::from_secs(u64::from(days) * SECONDS_PER_DAY)));
    // ORDAIN_TOKEN is often set in the shell in which an operator makes a static token.
    at.named.api = at.named.api.filter(|source| *source == ValueSource::CommandLine);
    if at.is_api(clouds_yaml || project.is_none() || restrictions != Restrictions::default())? {
        ensure!(user.is_none(), "only a static token takes --user");
        let fields = [
            ("name", json!(name)),
            ("roles", json!(roles)),
            ("expires_at", json!(expires_at.map(format_time))),
        ];
        let body = fields.into_iter().map(|(field, value)| (field.to_owned(), value)).collect();
        return at.api.create_token(project, body, restrictions, clouds_yaml);
    }
    let has_own_roles = roles.is_some();
    let roles = roles::with_implied(&roles.unwrap_or_else(|| vec![String::from("member")]));
    let printable = |text: &str| !text.is_empty() && !text.contains(|c: char| c.is_control() || c == ',');
    let texts = [Some(&name), project.as_ref(), user.as_ref()].into_iter().flatten().chain(&roles);
    for text in texts {
        ensure!(printable(text), "{text:?} is empty or contains commas or control characters");
    }
    let config = at.from.load()?;
    at.expect_database(&config)?;
    at.expect_one_server(&config)?;
    match policy::load(&config) {
        Ok(policy) => policy.role_warnings(&roles).iter().for_each(super::warn),
        Err(error) => super::warn(format_args!("the roles were not compared with the policy: {error}")),
    }
    let is_implied = at.named.database != Some(ValueSource::CommandLine);
    super::run_in_system(async move {
        let store = open_store(&config).await?;
        super::prepare(&config, &store).await?;
        let secret = SecretToken::of(rand::random());
        let (id, project) = (StaticTokenId::random(), project.map(ProjectId::new));
        let token = StaticToken { id, name, user, project, roles, created_at: now, expires_at };
        let earlier = store.read(|tx| Box::pin(static_tokens::all(tx))).await?;
        let token = &renewal::of_static(&earlier, token, has_own_roles)?;
        let hash = &TokenHash::of(secret.reveal());
        let inserted = store.transact(|tx| Box::pin(static_tokens::insert_or_renew(tx, token, hash))).await;
        if inserted.as_ref().is_err_and(|error: &StoreError| error.is_unique(static_tokens::NAME_TAKEN)) {
            anyhow::bail!(
                "a token named {} already exists; one that expires can be renewed for its project in the last third of \
                 its lifetime",
                token.name
            );
        }
        inserted?;
        if is_implied {
            super::database_name::print_as("note", STATIC_NOTE);
        }
        super::secret_output::print(format_args!("{}\n", secret.reveal()))
    })
}

fn list(from: &Configured) -> anyhow::Result<()> {
    let config = from.load()?;
    super::run_in_system(async move {
        let store = super::inspect::open(&config).await?;
        let now = Clock::system().now();
        for token in store.read(|tx| Box::pin(static_tokens::all(tx))).await? {
            let user = token.user.as_deref().unwrap_or(&token.name);
            let project = token.project.as_ref().map_or("-", ProjectId::as_str);
            let (created, expires) =
                (format_time(token.created_at), token.expires_at.map_or("never".into(), format_time));
            let (name, roles) = (&token.name, token.roles.join(","));
            let mark = if token.expires_at.is_some_and(|end| end <= now) { "\texpired" } else { "" };
            super::print_stdout(format_args!(
                "{name}\t{user}\t{project}\t{roles}\t{created}\t{expires}{mark}\n"
            ))?;
        }
        Ok(())
    })
}

/// Returns whether the static token existed.
fn revoke(name: &str, config: Settings, keep_keys: bool) -> anyhow::Result<bool> {
    super::run_in_system(async move {
        let store = super::inspect::open(&config).await?;
        let survivors = store.read(|tx| Box::pin(static_tokens::tokens_made_with(tx, name))).await?;
        let token = store.read(|tx| Box::pin(static_tokens::named_or_renewed(tx, name))).await?;
        let removed = revoke_static(&store, &config, name, KeyFate::keep_if(keep_keys)).await?;
        let project = token.as_ref().and_then(|token| token.project.as_ref());
        let zones = store.read(|tx| Box::pin(static_tokens::zones_shared_or_offered(tx, project))).await?;
        for what in survivors {
            super::warn(format_args!("{} still works; this token's user made it", what.escape_debug()));
        }
        for zone in zones {
            super::warn(format_args!(
                "{zone} is still shared or offered; check its shares and transfer requests"
            ));
        }
        Ok(removed)
    })
}

/// Revokes a static token, prints what became of its keys, and returns whether it existed.
pub(super) async fn revoke_static(
    store: &Store,
    config: &Settings,
    name: &str,
    fate: KeyFate<'_>,
) -> anyhow::Result<bool> {
    let notices = &Notices::new(&config.notifications, &config.node.host);
    let revoked = store.transact(|tx| {
        Box::pin(async move {
            let ended = token_keys::revoke_static(tx, name, fate, config.central.default_pool_id).await?;
            if let Some(ended) = &ended {
                notices.emit_keys_ended(tx, ended, Clock::system().now()).await?;
            }
            Ok::<_, StoreError>(ended)
        })
    });
    let Some(ended) = revoked.await? else { return Ok(false) };
    made_keys::report(&ended.keys);
    Ok(true)
}

fn format_time(time: Timestamp) -> String {
    jiff::Timestamp::from_second(time.seconds()).map_or_else(|_| String::from("-"), |time| time.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn database_is_created_only_for_a_configuration_that_is_meant() {
        let option = Some(ValueSource::CommandLine);
        let variable = Some(ValueSource::EnvVariable);
        for (case, named, is_configured, has_url, expected) in [
            ("nothing", None, false, false, false),
            ("only a URL", None, false, true, false),
            ("this host's file", None, true, false, true),
            ("this host's file and a URL", None, true, true, false),
            ("a variable for the log", variable, false, false, false),
            ("the container image and a URL", variable, true, true, true),
            ("an option and a URL", option, false, true, true),
        ] {
            assert_eq!(may_create_database(named, is_configured, has_url), expected, "{case}");
        }
    }
}
