//! `ordain token` over the API.

use std::collections::{HashMap, HashSet};

use anyhow::{Context as _, ensure};
use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use hyper::Method;
use ordain_client::{IssuedToken, TokenRule};
use ordain_domain::dns::name::Name;
use ordain_domain::ids::StaticTokenId;
use ordain_domain::zone::update::key::Grant;
use ordain_runtime::clock::Clock;
use serde::Deserialize;
use serde_json::{Value, json};

use super::clouds::Cloud;
use super::creator::Credential;
use super::made_keys::TokenKeys;
use super::{creator, given_access};
use crate::cli::client::api::reply::{Reply, nullable};
use crate::cli::client::api::resources::{Session, Zone};
use crate::cli::client::output::{Column, fields, printable, table, text};
use crate::cli::client::{Client, Connection, Projects, names, path};

const COLUMNS: [Column; 9] = [
    ("NAME", "name"),
    ("PROJECT", "project_id"),
    ("ROLES", "roles"),
    ("ZONES", "zones"),
    ("CREATED BY", "created_by"),
    ("CREATOR'S NAME", "created_by_name"),
    ("EXPIRES", "expires_at"),
    ("LAST USED", "last_used_at"),
    ("ID", "id"),
];

const WHOLE_NAME: &str = "a pattern covers the whole name, with its final dot";

/// What narrows a new token.
#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(in crate::cli) struct Restrictions {
    /// Limit the token to this zone, by name or id. Repeatable.
    #[arg(long = "zone", value_name = "ZONE")]
    zones: Vec<String>,
    /// Patterns for the full names that the token may change in those zones, with their final dot; * matches any
    /// characters. Each zone gets those that can match in it. Defaults to all.
    #[arg(long, value_name = "PATTERN,...", value_delimiter = ',', requires = "zones")]
    names: Option<Vec<String>>,
    /// The record types that the token may change in those zones. Defaults to all.
    #[arg(long, value_name = "TYPE,...", value_delimiter = ',', requires = "zones")]
    types: Option<Vec<String>>,
    /// Let the token change nothing in those zones.
    #[arg(long, requires = "zones", conflicts_with_all = ["names", "types"])]
    read_only: bool,
    /// The addresses that the token may be used from. Defaults to all.
    #[arg(long, value_name = "CIDR,...", value_delimiter = ',')]
    networks: Option<Vec<String>>,
}

/// Which tokens a command covers.
#[derive(Debug, Default, PartialEq, Eq, Args)]
pub(in crate::cli) struct Selection {
    /// Only the tokens that the user with this id or name made.
    #[arg(long, value_name = "USER", value_parser = NonEmptyStringValueParser::new())]
    created_by: Option<String>,
    /// The tokens of users who have signed in to the console, instead of the others.
    #[arg(long)]
    sign_ins: bool,
    /// The tokens of all projects. Needs the admin role.
    #[arg(long)]
    all_projects: bool,
}

type Token = Reply<Credential<TokenDetails>>;

#[derive(Debug, Clone, Deserialize)]
struct TokenDetails {
    /// Null if the token covers all zones of its project.
    #[serde(deserialize_with = "nullable")]
    rules: Option<Vec<TokenRule>>,
    /// In UTC. Null if the token does not expire.
    #[serde(deserialize_with = "nullable")]
    expires_at: Option<String>,
    /// In UTC. Missing for a token that needs no renewal.
    renew_at: Option<String>,
}

impl TokenDetails {
    fn is_expired(&self) -> bool {
        is_past(self.expires_at.as_deref())
    }
}

/// By this host's clock.
fn is_past(time: Option<&str>) -> bool {
    let time = time.and_then(|text| format!("{text}Z").parse::<jiff::Timestamp>().ok());
    time.is_some_and(|time| time.as_microsecond() <= Clock::system().now().micros())
}

impl Connection {
    /// Whether an option asks for what only the API provides.
    pub(in crate::cli) const fn wants_json(&self) -> bool {
        self.json
    }

    /// Creates a token from the API's fields in `body`, and prints its secret or a `clouds.yaml` with it.
    pub(in crate::cli) fn create_token(
        mut self,
        project: Option<String>,
        mut body: serde_json::Map<String, Value>,
        restrictions: Restrictions,
        clouds_yaml: bool,
    ) -> anyhow::Result<()> {
        let Restrictions { zones, names, types, read_only, networks } = restrictions;
        let types = if read_only { Some(Vec::new()) } else { types };
        let types = types.map(|all| Vec::from_iter(all.iter().map(|kind| kind.to_uppercase())));
        self.projects = project.map_or(Projects::Own, Projects::Other);
        let ca_file = self.ca_file.clone();
        self.run(async |client| {
            let cloud =
                if clouds_yaml { Some(Cloud::discover(client, ca_file.as_deref()).await?) } else { None };
            let (mut rules, mut apexes) = (Vec::new(), Vec::new());
            for zone in &zones {
                let zone = client.zone(zone).await?;
                let apex = Name::parse(&zone.name)?;
                let own = names.as_deref().map(|all| patterns_in(all, &apex)).transpose()?;
                rules.push(json!({"zone_id": zone.id, "names": own, "types": types}));
                apexes.push(apex);
            }
            for pattern in names.iter().flatten() {
                ensure!(
                    apexes.iter().any(|apex| Grant::pattern_fits(pattern, apex)),
                    "'{pattern}' in --names matches no name in the given zones; {WHOLE_NAME}{}",
                    example(Some(pattern), apexes.first())
                );
            }
            body.insert("rules".into(), json!((!zones.is_empty()).then_some(rules)));
            body.insert("networks".into(), json!(networks));
            let token = client.call::<IssuedToken>(Method::POST, "/tokens", Some(body.into())).await?;
            for warning in &token.warnings {
                crate::cli::warn(printable(warning));
            }
            client.print_secret(&token, || match &cloud {
                Some(cloud) => cloud.yaml(&token.secret),
                None => format!("{}\n", printable(&token.secret)),
            })
        })
    }

    pub(in crate::cli) fn list_tokens(self, selection: &Selection) -> anyhow::Result<()> {
        self.covering(selection.all_projects).run(async |client| {
            let tokens = selection.list(client).await?;
            client.print(&tokens, || token_table(&tokens))
        })
    }

    pub(in crate::cli) fn show_token(self, name: &str, selection: &Selection) -> anyhow::Result<()> {
        self.covering(selection.all_projects).run(async |client| {
            let token = selection.find(client, name).await?;
            let mut shown = token.json.clone();
            let shown_rules = shown.get_mut("rules").and_then(Value::as_array_mut).into_iter().flatten();
            for (shown_rule, rule) in shown_rules.zip(token.details.rules.iter().flatten()) {
                *shown_rule = describe(client, rule).await?.into();
            }
            client.print(&token, || fields(&shown))
        })
    }

    /// Revokes the named token, or else all that one user made, which it then prints.
    pub(in crate::cli) fn revoke_tokens(
        self,
        name: Option<&str>,
        selection: &Selection,
        keep_keys: bool,
    ) -> anyhow::Result<()> {
        self.covering(selection.all_projects).run(async |client| {
            let mut tokens = match (name, &selection.created_by) {
                (Some(name), _) => vec![selection.find(client, name).await?],
                (None, Some(user)) => creator::of_one_user(&selection.of_all_users(client).await?, user)?,
                (None, None) => Vec::new(),
            };
            if let (None, Some(user)) = (name, &selection.created_by)
                && let Ok(token) = Selection::default().find(client, user).await
            {
                crate::cli::warn(format_args!(
                    "--created-by does not select the token {} itself; `{}` does",
                    printable(user),
                    client.suggest("ordain token revoke {}", &[&token.id])
                ));
            }
            ensure!(!tokens.is_empty(), "there is no token that this user made");
            // Keys and shares are read first, because the caller may revoke its own token.
            let mut keys = HashMap::new();
            for token in tokens.iter().filter(|_| !keep_keys) {
                keys.insert(token.id.clone(), TokenKeys::of(client, &token.id).await);
            }
            // A token with rules can neither share nor offer a zone.
            let unlimited = tokens.iter().filter(|token| token.details.rules.is_none());
            let projects = Vec::from_iter(unlimited.map(|token| token.project_id.clone()));
            let projects = Vec::from_iter(projects.iter().map(String::as_str));
            let survivors = given_access::warnings(client, &projects).await;
            if tokens.len() > 1 {
                // The caller's own token goes last, because every request after its revocation is refused.
                let session = client.get::<Session>("/session").await?;
                tokens.sort_by_key(|token| session.token_id.as_ref() == Some(&token.id));
            }
            let plain = |done: &[Token]| if name.is_some() { String::new() } else { token_table(done) };
            let query = if keep_keys { "?keep_keys=true" } else { "" };
            let report = |token: &Credential<TokenDetails>| match keys.get(&token.id) {
                Some(Ok(keys)) => keys.report(),
                Some(Err(error)) => crate::cli::warn(format_args!(
                    "the keys of {} could not be listed, and a server up to release 0.7.0 leaves them: {error}",
                    printable(&token.name)
                )),
                None => {}
            };
            creator::revoke(client, &tokens, |token| path("/tokens", &token.id) + query, report, plain).await?;
            let survivors = given_access::remaining(client, &projects, survivors).await;
            survivors.iter().for_each(|warning| crate::cli::warn(printable(warning)));
            Ok(())
        })
    }
}

impl Selection {
    async fn list(&self, client: &Client) -> anyhow::Result<Vec<Token>> {
        let tokens = self.of_all_users(client).await?;
        Ok(match &self.created_by {
            Some(user) => creator::of_any_user(tokens, user),
            None => tokens,
        })
    }

    async fn of_all_users(&self, client: &Client) -> anyhow::Result<Vec<Token>> {
        client.list("/tokens", &[("kind", self.sign_ins.then_some("sign_in"))], "tokens").await
    }

    /// Finds a token by its name or id. After a renewal, the name means the new token once the old one has expired.
    async fn find(&self, client: &Client, name: &str) -> anyhow::Result<Token> {
        let id = name.parse::<StaticTokenId>().ok().map(|id| id.to_string());
        let mut found = self.list(client).await?;
        found.retain(|token| token.name == name || id.as_ref() == Some(&token.id));
        let valid = found.iter().filter(|token| !token.details.is_expired());
        let projects: HashSet<String> = valid.map(|token| token.project_id.clone()).collect();
        found.retain(|token| !token.details.is_expired() || !projects.contains(&token.project_id));
        ensure!(
            found.len() < 2,
            "{} tokens are named {name}; use an id from `ordain token list`",
            found.len()
        );
        found.pop().with_context(|| format!("the API has no token {name}; a static token needs --config"))
    }
}

/// The patterns that can match in a zone. Fails if there are none, because a rule without patterns covers all names.
fn patterns_in<'a>(all: &'a [String], apex: &Name) -> anyhow::Result<Vec<&'a String>> {
    let own: Vec<_> = all.iter().filter(|pattern| Grant::pattern_fits(pattern, apex)).collect();
    ensure!(
        !own.is_empty(),
        "no pattern in --names matches a name in {apex}; {WHOLE_NAME}{}",
        example(all.first(), Some(apex))
    );
    Ok(own)
}

/// Shows how a short pattern is written in full. The command completes none itself, because a pattern grants access.
fn example(pattern: Option<&String>, apex: Option<&Name>) -> String {
    let Some((pattern, apex)) = pattern.zip(apex) else { return String::new() };
    match names::owner(pattern, None, apex.as_str()) {
        Ok(full) if Grant::pattern_fits(&full, apex) => format!(", as in '{}'", printable(&full)),
        _ => String::new(),
    }
}

fn token_table(tokens: &[Token]) -> String {
    table(&COLUMNS, &Vec::from_iter(tokens.iter().map(table_row)))
}

/// Marks a token that has expired or soon will, and adds the field `zones`: the number of zones that the token's rules name, or `all`.
fn table_row(token: &Token) -> Value {
    let zones = match &token.details.rules {
        Some(rules) => rules.iter().map(|rule| &rule.zone_id).collect::<HashSet<_>>().len().to_string(),
        None => String::from("all"),
    };
    let mut row = token.json.as_object().cloned().unwrap_or_default();
    row.insert("zones".into(), zones.into());
    if token.details.is_expired() || is_past(token.details.renew_at.as_deref()) {
        let mark = if token.details.is_expired() { "expired" } else { "soon" };
        row.insert("expires_at".into(), format!("{}({mark})", text(&token.json, "expires_at")).into());
    }
    row.into()
}

/// A rule in words, with its zone's name.
async fn describe(client: &Client, rule: &TokenRule) -> anyhow::Result<String> {
    let zone = match client.get_if_found::<Zone>(&path("/zones", &rule.zone_id)).await? {
        Some(zone) => zone.name.clone(),
        None => format!("{}, which is gone", rule.zone_id),
    };
    let names = rule.names.as_ref().map_or_else(|| String::from("all names"), |names| names.join(", "));
    Ok(match &rule.types {
        Some(types) if types.is_empty() => format!("{zone} (read only)"),
        Some(types) => format!("{zone} ({} at {names})", types.join(", ")),
        None => format!("{zone} (all types at {names})"),
    })
}
