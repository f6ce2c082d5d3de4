//! The commands that are clients of the REST API.
//!
//! Invariants:
//! - The token is sent only to `--url`: links in responses are not followed.
//! - A zone name selects exactly one zone, except where a command for many zones takes a pattern.

pub(super) mod access;
mod api;
pub(super) mod edits;
pub(super) mod names;
pub(super) mod output;
mod propagation;
pub(super) mod quota;
pub(super) mod records;
pub(super) mod status;
pub(super) mod zone_files;
pub(super) mod zones;

use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use bytes::Bytes;
use clap::Args;
use hyper::header::{ACCEPT, CONTENT_TYPE, HeaderName, HeaderValue};
use hyper::{Method, StatusCode};
use ordain_domain::ids::ZoneId;
use ordain_domain::suggestion::suggest_in_scope;
use ordain_remote::http::{HttpClient, HttpRequest, HttpResponse, ProxyError, Token, encoded};
use serde::de::DeserializeOwned;
use serde_json::Value;
use tokio::time::{Instant, sleep};

use self::api::refusal::Refusal;
use self::api::reply::{Reply, UnexpectedReply, Unread};
use self::api::resources::{Applied, MarkedPage, NameserverStatus, Page, Progress, Zone};
use self::output::{Column, printable, table, text};

const MAX_RESPONSE_BYTES: usize = 1 << 30;
const FIRST_POLL_DELAY: Duration = Duration::from_millis(10);
const MAX_POLL_DELAY: Duration = Duration::from_secs(1);
const ZONE_FILE: HeaderValue = HeaderValue::from_static("text/dns");
const ALL_PROJECTS: (HeaderName, HeaderValue) =
    (HeaderName::from_static("x-auth-all-projects"), HeaderValue::from_static("true"));
const SUDO_PROJECT: HeaderName = HeaderName::from_static("x-auth-sudo-project-id");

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
    /// Sent with every request, to act for another project or for all.
    #[arg(skip)]
    project_header: Option<(HeaderName, HeaderValue)>,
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
        Self { project_header: all_projects.then_some(ALL_PROJECTS), ..self }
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
        let covers_all = self.project_header == Some(ALL_PROJECTS);
        given.flatten().chain(covers_all.then(|| "--all-projects".to_owned())).collect()
    }

    fn client(self) -> anyhow::Result<Client> {
        let scope = self.scope();
        let is_url_given = self.url.is_some();
        let local = if is_url_given { None } else { api::address::of_local_tls_server() };
        let (url, ca_file) = match local {
            Some((url, certificate)) => (url, Some(certificate)),
            None => (self.url.unwrap_or_else(|| api::address::DEFAULT_URL.to_owned()), self.ca_file),
        };
        let base = api::address::base_of(&url);
        ensure!(
            base.starts_with("http://") || base.starts_with("https://"),
            "--url must start with http:// or https://"
        );
        let from_file = self.token_file.as_deref().map(read_token).transpose()?;
        let token = from_file.or(self.token).filter(|token| !token.is_empty());
        let token = token.map(|token| Token::new(token.trim()).context("the token has invalid characters"));
        let timeout = Duration::from_secs(self.timeout.into());
        Ok(Client {
            http: HttpClient::pinning(ca_file.as_deref(), timeout)?.with_response_limit(MAX_RESPONSE_BYTES),
            base: format!("{base}/v2"),
            is_url_given,
            token: token.transpose()?,
            timeout,
            json: self.json,
            project_header: self.project_header,
            scope,
        })
    }
}

/// Sends requests to the API. The paths that its methods take are relative to `/v2`.
#[derive(Clone)]
struct Client {
    http: HttpClient,
    base: String,
    is_url_given: bool,
    token: Option<Token>,
    timeout: Duration,
    json: bool,
    project_header: Option<(HeaderName, HeaderValue)>,
    scope: Vec<String>,
}

impl Client {
    /// A client that acts as another project, which needs the admin role.
    fn acting_as(&self, project: &str) -> anyhow::Result<Self> {
        let id = HeaderValue::try_from(project).context("the project has invalid characters")?;
        Ok(Self { project_header: Some((SUDO_PROJECT, id)), ..self.clone() })
    }

    /// A command for the user to run next, with the scope of this one.
    fn suggest(&self, template: &'static str, values: &[&dyn std::fmt::Display]) -> String {
        suggest_in_scope(template, values, &self.scope)
    }

    /// A request that gets 429 has had no effect, so it is repeated until the timeout.
    async fn send(
        &self,
        method: Method,
        path: &str,
        header: Option<(HeaderName, HeaderValue)>,
        body: Option<Bytes>,
    ) -> anyhow::Result<HttpResponse> {
        let headers: Vec<_> =
            self.token.iter().map(Token::header).chain(self.project_header.clone()).chain(header).collect();
        let url = format!("{}{path}", self.base);
        let deadline = Instant::now() + self.timeout;
        loop {
            let request = HttpRequest {
                method: method.clone(),
                url: url.clone(),
                headers: headers.clone(),
                body: body.clone(),
            };
            let sent = self.http.send(request).await;
            let response =
                sent.map_err(|error| api::address::no_answer(error, &self.base, self.is_url_given))?;
            ProxyError::check(&method, &url, &response)?;
            if response.status != StatusCode::TOO_MANY_REQUESTS || Instant::now() + MAX_POLL_DELAY >= deadline
            {
                return Ok(response);
            }
            sleep(MAX_POLL_DELAY).await;
        }
    }

    async fn call<T: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<Value>,
    ) -> anyhow::Result<Reply<T>> {
        let response =
            self.send(method.clone(), path, None, body.map(|body| body.to_string().into())).await?;
        Ok(Reply::read(&method, path, parse(response)?)?)
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Reply<T>> {
        self.call(Method::GET, path, None).await
    }

    /// Like [`Self::get`], but returns `None` if the resource does not exist.
    async fn get_if_found<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Option<Reply<T>>> {
        let is_not_found = |refusal: &Refusal| refusal.status == StatusCode::NOT_FOUND;
        match self.get(path).await {
            Err(error) if error.downcast_ref().is_some_and(is_not_found) => Ok(None),
            found => found.map(Some),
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
        let response =
            self.send(Method::POST, path, Some((CONTENT_TYPE, ZONE_FILE)), Some(file.into())).await?;
        Ok(Reply::read(&Method::POST, path, parse(response)?)?)
    }

    async fn download_zone_file(&self, path: &str) -> anyhow::Result<Bytes> {
        accepted(self.send(Method::GET, path, Some((ACCEPT, ZONE_FILE)), None).await?)
    }

    /// Reads all pages of a list. `key` names its items, and `marker` the field that pages continue after.
    async fn list<T: DeserializeOwned>(
        &self,
        path: &str,
        filters: &[(&str, Option<&str>)],
        keys: (&'static str, &'static str),
    ) -> anyhow::Result<Vec<Reply<T>>> {
        self.list_first(path, filters, keys, usize::MAX).await
    }

    /// Like [`Self::list`]. Stops once it has more than `enough` items.
    async fn list_first<T: DeserializeOwned>(
        &self,
        path: &str,
        filters: &[(&str, Option<&str>)],
        (key, marker): (&'static str, &'static str),
        enough: usize,
    ) -> anyhow::Result<Vec<Reply<T>>> {
        let filters =
            filters.iter().filter_map(|(name, value)| Some(format!("&{name}={}", encoded((*value)?))));
        let first = format!("{path}?limit=max{}", filters.collect::<String>());
        let missing = |field| UnexpectedReply::missing(&Method::GET, path, field);
        let (mut items, mut next) = (Vec::new(), first.clone());
        loop {
            let page = self.get::<Page>(&next).await?;
            let found = page.json.get(key).and_then(Value::as_array).ok_or_else(|| missing(key))?;
            for item in found {
                items.push(Reply::read(&Method::GET, path, item.clone())?);
            }
            let goes_on = page.links.next.is_some() && items.len() <= enough;
            let Some(last) = found.last().filter(|_| goes_on) else { return Ok(items) };
            let after = text(last, marker);
            if after.is_empty() {
                return Err(missing(marker).into());
            }
            next = format!("{first}&marker={}", encoded(&after));
        }
    }

    /// Like [`Self::list`], for a list whose pages name their own marker. Stops once it has more than `enough` items.
    async fn list_by_marker<T: DeserializeOwned>(
        &self,
        path: &str,
        filters: &[(&str, Option<&str>)],
        key: &'static str,
        enough: usize,
    ) -> anyhow::Result<Vec<Reply<T>>> {
        let (mut items, mut marker) = (Vec::new(), None::<String>);
        loop {
            let query = filters.iter().copied().chain([("marker", marker.as_deref())]);
            let query: Vec<_> =
                query.filter_map(|(name, value)| Some(format!("{name}={}", encoded(value?)))).collect();
            let page = self.get::<MarkedPage>(&format!("{path}?{}", query.join("&"))).await?;
            let found = page.json.get(key).and_then(Value::as_array);
            for item in found.ok_or_else(|| UnexpectedReply::missing(&Method::GET, path, key))? {
                items.push(Reply::read(&Method::GET, path, item.clone())?);
            }
            marker.clone_from(&page.marker);
            if marker.is_none() || items.len() > enough {
                return Ok(items);
            }
        }
    }

    /// Finds a zone by its id, its name or, for a reverse zone, its network.
    async fn zone(&self, name: &str) -> anyhow::Result<Reply<Zone>> {
        if let Ok(id) = name.parse::<ZoneId>() {
            return self.get(&format!("/zones/{id}")).await;
        }
        let name = names::zone(name)?;
        let mut found = self.list::<Zone>("/zones", &[("name", Some(&name))], ("zones", "id")).await?;
        found.retain(|zone| zone.name.eq_ignore_ascii_case(&name));
        ensure!(found.len() < 2, "{} zones are named {name}; use an id from `ordain zone list`", found.len());
        found.pop().with_context(|| format!("there is no zone {name}"))
    }

    /// Polls a zone or a task while its status is PENDING. Returns `None` if it is gone.
    async fn poll<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<Option<Reply<T>>> {
        let (deadline, mut delay) = (Instant::now() + self.timeout, FIRST_POLL_DELAY);
        loop {
            let Some(resource) = self.get_if_found::<Progress>(path).await? else { return Ok(None) };
            if resource.status != "PENDING" {
                return Ok(Some(Reply::read(&Method::GET, path, resource.json)?));
            }
            if Instant::now() >= deadline {
                // A zone has a `status_reason` only in ERROR, so the reason of a PENDING one takes another request.
                let status =
                    if resource.pool_id.is_some() { self.nameserver_status(path).await } else { None };
                bail!(
                    "accepted, but still PENDING after {} s{}",
                    self.timeout.as_secs(),
                    because(status.as_ref().and_then(|status| status.reason.as_deref()))
                );
            }
            sleep(delay).await;
            delay = MAX_POLL_DELAY.min(delay * 2);
        }
    }

    /// Reads the state of the zone at this path on its name servers. A failure gives `None` and does not fail the
    /// command, because the token may lack the right to read that state.
    async fn nameserver_status(&self, zone: &str) -> Option<Reply<NameserverStatus>> {
        self.get(&format!("{zone}/nameservers/status")).await.ok()
    }

    /// Waits until the zone at this path is ACTIVE, and returns it.
    async fn until_active(&self, zone: &str) -> anyhow::Result<Reply<Zone>> {
        let zone = self.poll::<Zone>(zone).await?.context("the zone was deleted in the meantime")?;
        ensure!(
            zone.status == "ACTIVE",
            "accepted, but the zone is {} and has not reached the name servers{}",
            zone.status,
            because(zone.status_reason.as_deref())
        );
        Ok(zone)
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

/// Returns the body of a successful response, or the API's reasons as an error.
fn accepted(response: HttpResponse) -> anyhow::Result<Bytes> {
    if response.status.is_success() {
        return Ok(response.body);
    }
    Err(Refusal { status: response.status, body: serde_json::from_slice(&response.body).unwrap_or_default() }
        .into())
}

fn parse(response: HttpResponse) -> anyhow::Result<Value> {
    let body = accepted(response)?;
    if body.is_empty() {
        Ok(Value::Null)
    } else {
        serde_json::from_slice(&body).context("the answer is not JSON")
    }
}
