//! The commands that are clients of the REST API.
//!
//! The crate `ordain-client` sends, repeats, pages and waits. This module adds the options and the output.
//!
//! Invariant: a zone name selects exactly one zone, except where a command for many zones takes a pattern.

pub(super) mod access;
mod api;
pub(super) mod edits;
mod many;
pub(super) mod names;
pub(super) mod output;
pub(super) mod quota;
pub(super) mod records;
pub(super) mod status;
pub(super) mod zone_files;
pub(super) mod zones;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use clap::Args;
use futures::{StreamExt as _, TryStreamExt as _};
use ordain_client::{Builder, List, Method, Propagation, Request, StatusCode};
use ordain_domain::ids::ZoneId;
use ordain_domain::suggestion::suggest_in_scope;
use ordain_net::http::encoded;
use serde::de::DeserializeOwned;
use serde_json::Value;

use self::api::reply::{Reply, Unread};
use self::api::resources::{Applied, HasPath as _, Zone};
use self::output::{Column, printable, table};

/// Whose resources a command works on.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
enum Projects {
    #[default]
    Own,
    Other(String),
    All,
}

/// Where the API is, and how to print its answers.
#[derive(Debug, Args)]
#[command(next_help_heading = "API options")]
pub(super) struct Connection {
    /// The API's address. Defaults to this host's server if that has TLS, or else to `http://127.0.0.1:9001`.
    #[arg(long, env = "ORDAIN_URL")]
    url: Option<String>,
    /// A token from `ordain token create` or from Keystone.
    #[arg(long, env = "ORDAIN_TOKEN", hide_env_values = true)]
    token: Option<String>,
    /// A file that holds the token, in place of --token.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// PEM certificates to trust instead of the system's: authorities, or the server's self-signed certificate.
    #[arg(long, env = "ORDAIN_CA_FILE", value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Time limit for each request and each wait.
    #[arg(long, default_value_t = 300, value_name = "SECONDS", value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,
    /// Print the API's JSON instead of a table.
    #[arg(long)]
    json: bool,
    #[arg(skip)]
    projects: Projects,
}

/// The options of a command that changes a zone.
#[derive(Debug, Args)]
pub(super) struct Changing {
    /// Return only when the name servers have the change.
    #[arg(long)]
    wait: bool,
    #[command(flatten)]
    api: Connection,
}

fn read_token(path: &Path) -> anyhow::Result<String> {
    let text = super::read_text(path)?;
    let token = text.trim();
    ensure!(!token.is_empty(), "the token file {} is empty", path.display());
    Ok(token.to_owned())
}

impl Connection {
    /// Makes the requests act on all projects if `all_projects` is set, and otherwise on the token's project.
    fn covering(self, all_projects: bool) -> Self {
        Self { projects: if all_projects { Projects::All } else { Projects::Own }, ..self }
    }

    fn run(self, command: impl AsyncFnOnce(&Client) -> anyhow::Result<()>) -> anyhow::Result<()> {
        super::run_in_system(command(&self.client()?))
    }

    /// The options that take another command to the same server and projects. They never include the token itself.
    fn scope(&self) -> Vec<String> {
        let file = |path: &PathBuf| path.display().to_string();
        let unless_in = |variable: &str, value: Option<String>| {
            value.filter(|value| std::env::var(variable).ok().as_ref() != Some(value))
        };
        let options = [
            ("--url", unless_in("ORDAIN_URL", self.url.clone())),
            ("--ca-file", unless_in("ORDAIN_CA_FILE", self.ca_file.as_ref().map(file))),
            ("--token-file", self.token_file.as_ref().map(file)),
        ];
        let given = options.into_iter().filter_map(|(name, value)| Some([name.to_owned(), value?]));
        let covers_all = self.projects == Projects::All;
        given.flatten().chain(covers_all.then(|| "--all-projects".to_owned())).collect()
    }

    fn client(self) -> anyhow::Result<Client> {
        self.client_with(|options| options)
    }

    fn client_with(self, adjust: impl FnOnce(Builder) -> Builder) -> anyhow::Result<Client> {
        let scope = self.scope();
        let is_url_given = self.url.is_some();
        let local = if is_url_given { None } else { api::address::of_local_tls_server() };
        let (url, ca_file) = match local {
            Some((url, certificate)) => (url, Some(certificate)),
            None => (self.url.unwrap_or_else(|| api::address::DEFAULT_URL.to_owned()), self.ca_file),
        };
        ensure!(
            url.starts_with("http://") || url.starts_with("https://"),
            "--url must start with http:// or https://"
        );
        let token = self.token_file.as_deref().map(read_token).transpose()?.or(self.token);
        let timeout = Duration::from_secs(self.timeout.into());
        let options = ordain_client::Client::builder(&url).token(token.unwrap_or_default()).timeout(timeout);
        let api = adjust(ca_file.into_iter().fold(options, Builder::ca_file)).build()?;
        let api = match &self.projects {
            Projects::Own => api,
            Projects::Other(project) => api.for_project(project)?,
            Projects::All => api.for_all_projects(),
        };
        Ok(Client { api, is_url_given, json: self.json, scope })
    }
}

/// The API's client, with errors that are worded for a command. The paths that its methods take are relative to `/v2`.
#[derive(Clone)]
struct Client {
    api: ordain_client::Client,
    is_url_given: bool,
    json: bool,
    scope: Vec<String>,
}

impl Client {
    /// A client that acts as another project, which needs the admin role.
    fn acting_as(&self, project: &str) -> anyhow::Result<Self> {
        Ok(Self { api: self.api.for_project(project)?, ..self.clone() })
    }

    /// A command for the user to run next, with the scope of this one.
    fn suggest(&self, template: &'static str, values: &[&dyn std::fmt::Display]) -> String {
        suggest_in_scope(template, values, &self.scope)
    }

    fn explain<T>(&self, result: ordain_client::Result<T>) -> anyhow::Result<T> {
        result.map_err(|error| api::refusal::explain(error, self.is_url_given))
    }

    async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> anyhow::Result<Reply<T>> {
        let is_write = api::refusal::is_write(&method, path, body.as_ref());
        let request = body.iter().try_fold(Request::new(method, in_v2(path)), Request::json)?;
        self.send(&request, is_write).await
    }

    async fn send<T: DeserializeOwned>(&self, request: &Request, is_write: bool) -> anyhow::Result<T> {
        let result = self.api.call(request).await;
        if is_write && result.as_ref().is_err_and(ordain_client::Error::may_have_happened) {
            return self.explain(result).context("the change may have been made");
        }
        self.explain(result)
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Reply<T>> {
        self.call(Method::GET, path, None).await
    }

    /// Like [`Self::get`], but returns `None` if the resource or its route does not exist.
    async fn get_if_found<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Option<Reply<T>>> {
        match self.api.call(&Request::get(in_v2(path))).await {
            Err(error) if error.api().is_some_and(|refusal| refusal.status == StatusCode::NOT_FOUND) => {
                Ok(None)
            }
            found => self.explain(found).map(Some),
        }
    }

    async fn delete(&self, path: &str) -> anyhow::Result<()> {
        self.call::<Unread>(Method::DELETE, path, None).await.map(drop)
    }

    async fn upload_zone_file<T: DeserializeOwned>(
        &self,
        path: &str,
        file: Vec<u8>,
    ) -> anyhow::Result<Reply<T>> {
        let request = Request::new(Method::POST, in_v2(path)).zone_file(file);
        self.send(&request, api::refusal::is_write(&Method::POST, path, None)).await
    }

    /// Reads all pages of a list. `key` names its items.
    async fn list<T: DeserializeOwned + Send + 'static>(
        &self,
        path: &str,
        filters: &[(&str, Option<&str>)],
        key: &'static str,
    ) -> anyhow::Result<Vec<Reply<T>>> {
        self.read_beyond(self.listing(path, filters, key).largest_pages(), usize::MAX).await
    }

    /// A list that is not read yet, with the route's default size of pages.
    fn listing<T: DeserializeOwned + Send + 'static>(
        &self,
        path: &str,
        filters: &[(&str, Option<&str>)],
        key: &'static str,
    ) -> List<Reply<T>> {
        let given = filters.iter().filter_map(|(name, value)| Some((name, (*value)?)));
        given.fold(self.api.list(in_v2(path), key), |list, (name, value)| list.with(name, value))
    }

    /// Reads one item more than `enough`, which shows that the list goes on.
    async fn read_beyond<T: DeserializeOwned + Send + 'static>(
        &self,
        list: List<T>,
        enough: usize,
    ) -> anyhow::Result<Vec<T>> {
        self.explain(list.take(enough.saturating_add(1)).try_collect().await)
    }

    /// Finds a zone by its id, its name or, for a reverse zone, its network.
    async fn zone(&self, name: &str) -> anyhow::Result<Reply<Zone>> {
        if let Ok(id) = name.parse::<ZoneId>() {
            return self.get(&format!("/zones/{id}")).await;
        }
        let name = names::zone(name)?;
        let mut found = self.list::<Zone>("/zones", &[("name", Some(&name))], "zones").await?;
        found.retain(|zone| zone.name.eq_ignore_ascii_case(&name));
        ensure!(found.len() < 2, "{} zones are named {name}; use an id from `ordain zone list`", found.len());
        found.pop().with_context(|| format!("there is no zone {name}"))
    }

    /// Polls a zone or a task while its status is PENDING. Returns `None` if it is gone.
    async fn poll<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Option<Reply<T>>> {
        self.explain(self.api.poll(&in_v2(path)).await)
    }

    /// Reads the state of a zone on its name servers. A failure gives `None` and does not fail the command, because the
    /// token may lack the right to read that state.
    async fn propagation(&self, zone_id: &str) -> Option<Propagation> {
        self.api.propagation(zone_id).await.ok()
    }

    /// Waits until the name servers have the changes so far of the zone at this path, and returns the zone. It is
    /// PENDING if it has later changes.
    async fn until_propagated(&self, zone: &str) -> anyhow::Result<Reply<Zone>> {
        self.explain(self.api.poll_zone(&in_v2(zone)).await)
    }

    /// Posts a change set or a rollback to `action` of a zone, and prints what changed.
    async fn change(&self, zone: &Zone, action: &str, body: Value, wait: bool) -> anyhow::Result<()> {
        let done = self.call(Method::POST, &format!("{}/{action}", zone.path()), Some(body)).await?;
        self.print_changes(zone, &done, wait).await
    }

    /// Prints the result of a change set, after the name servers have it if `wait` is set.
    async fn print_changes(&self, zone: &Zone, done: &Reply<Applied>, wait: bool) -> anyhow::Result<()> {
        const COLUMNS: [Column; 5] = [
            ("RESULT", "result"),
            ("NAME", "recordset/name"),
            ("TYPE", "recordset/type"),
            ("TTL", "recordset/ttl"),
            ("RECORDS", "recordset/records"),
        ];
        done.notes.iter().for_each(print_note);
        for warning in &done.warnings {
            crate::cli::warn(printable(&warning.message));
        }
        if wait {
            self.until_served(&zone.path(), Some(done.changes.as_slice())).await?;
        }
        let zone_ttl =
            done.zone_ttl.as_ref().map(|ttl| edits::plan::ttl_line(ttl) + "\n").unwrap_or_default();
        self.print(done, || table(&COLUMNS, output::items(&done.json, "changes")) + &zone_ttl)
    }

    fn print(&self, json: &impl serde::Serialize, plain: impl FnOnce() -> String) -> anyhow::Result<()> {
        super::print_stdout(if self.json { output::pretty_json(json)? } else { plain() })
    }

    fn print_secret(
        &self,
        json: &impl serde::Serialize,
        plain: impl FnOnce() -> String,
    ) -> anyhow::Result<()> {
        super::secret_output::protect();
        self.print(json, plain)
    }
}

fn in_v2(path: &str) -> String {
    format!("/v2{path}")
}

/// The path of a resource in its collection.
fn path(collection: &str, id: &str) -> String {
    format!("{collection}/{}", encoded(id))
}

/// A reason as the end of a message, with a colon before it. Empty if there is none.
fn because(reason: Option<&str>) -> String {
    reason
        .filter(|reason| !reason.is_empty())
        .map(|reason| format!(": {}", printable(reason)))
        .unwrap_or_default()
}

/// Prints a line on standard error.
fn note(line: impl std::fmt::Display) {
    drop(writeln!(std::io::stderr(), "{line}"));
}

fn print_note(remark: &api::resources::Warning) {
    note(format_args!("ordain: note: {}", printable(&remark.message)));
}

/// Asks a question on the terminal. Only a yes confirms.
fn is_confirmed(question: &str) -> anyhow::Result<bool> {
    write!(std::io::stderr(), "{question} [y/N] ").context("failed to write to the terminal")?;
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer).context("failed to read the answer")?;
    Ok(["y", "yes"].contains(&answer.trim().to_ascii_lowercase().as_str()))
}

fn absolute(name: &str) -> String {
    format!("{}.", name.strip_suffix('.').unwrap_or(name))
}
