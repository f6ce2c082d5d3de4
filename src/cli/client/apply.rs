//! `ordain zone apply`: makes zones equal to their files. The API computes each plan.
//!
//! Invariants:
//! - A zone changes in one change set or not at all, and is never deleted.
//! - A failure of one file does not stop the others.

use std::collections::{HashMap, HashSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{anyhow, bail, ensure};
use clap::Args;
use hyper::{Method, StatusCode};
use ordain::domain::dns::name::Name;
use ordain::domain::dns::zonefile::import::Rules;
use ordain::domain::ids::ZoneId;
use ordain::remote::http::encoded;
use serde_json::{Map, Value, json};

use super::local::{LocalZone, Reading, Remarks, file_name, without_parts};
use super::output::{items, printable, table, text};
use super::refusal::Refusal;
use super::{Changing, Client, files, names};

/// 1 and 2 mean failure and wrong usage.
const EXIT_DIFFERENCES: u8 = 3;
const UNCHANGED: &str = "UNCHANGED";
const ERROR: &str = "ERROR";

#[derive(Debug, Args)]
pub(in crate::cli) struct Apply {
    #[command(flatten)]
    request: Request,
    /// Exit with 3 if any zone differed from its file.
    #[arg(long)]
    exit_code: bool,
    #[command(flatten)]
    options: Changing,
}

#[derive(Debug, Args)]
struct Request {
    /// Zone files. One that does not name its zone is named by its file name, such as example.org.zone.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// The zone's name or id, for a single file.
    #[arg(long, visible_alias = "name", value_name = "ZONE")]
    zone: Option<String>,
    /// Print the plan and have the server check it, but change nothing.
    #[arg(long, conflicts_with = "wait")]
    dry_run: bool,
    /// Leave these recordsets alone, as in '_acme-challenge.*:TXT'. * matches any characters. Repeatable.
    #[arg(long, value_name = "PATTERN[:TYPE]")]
    ignore: Vec<String>,
    /// Only create and replace recordsets.
    #[arg(long)]
    no_delete: bool,
    /// In a shared zone, also change the recordsets of other projects.
    #[arg(long)]
    other_projects: bool,
    /// Apply a plan that deletes more than 30 % of a zone's recordsets.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    reading: Reading,
}

impl Apply {
    pub(in crate::cli) fn run(self) -> anyhow::Result<ExitCode> {
        let Self { request, exit_code, options: Changing { wait, api } } = self;
        let (query, mut results) = (request.query()?, Vec::new());
        api.run(async |client| {
            let mut run = Run { client, request: &request, query, wait, seen: HashMap::new(), warnings: Vec::new() };
            for file in &without_parts(&request.files, &request.reading) {
                let mut plan = Value::Null;
                let outcome = run.apply(file, &mut plan).await;
                let (status, message) =
                    outcome.unwrap_or_else(|error| (ERROR, crate::cli::format_error_chain(&error)));
                let (file, zone) = (file.to_string_lossy(), plan.get("zone_name"));
                results.push(
                    json!({"file": file, "zone": zone, "status": status, "message": message, "plan": plan, "warnings": std::mem::take(&mut run.warnings)}),
                );
            }
            let columns = [("FILE", "file"), ("ZONE", "zone"), ("STATUS", "status"), ("MESSAGE", "message")];
            client.print(&results, || table(&columns, &results))
        })?;
        let count = |status| results.iter().filter(|result| text(result, "status") == status).count();
        ensure!(count(ERROR) == 0, "{} of {} files failed", count(ERROR), results.len());
        let has_differences = count(UNCHANGED) < results.len();
        Ok(if exit_code && has_differences { EXIT_DIFFERENCES.into() } else { ExitCode::SUCCESS })
    }
}

impl Request {
    /// The parameters of a plan that are the same for all files.
    fn query(&self) -> anyhow::Result<String> {
        ensure!(self.zone.is_none() || self.files.len() == 1, "--zone needs exactly one file");
        ensure!(
            self.ignore.iter().all(|pattern| !pattern.is_empty() && !pattern.contains(char::is_whitespace)),
            "--ignore takes one pattern without spaces; repeat it for more"
        );
        let mut query = format!(
            "delete={}&other_projects={}&ignore={}",
            !self.no_delete,
            self.other_projects,
            encoded(&self.ignore.join(" "))
        );
        if let Some(zone) = &self.zone {
            match zone.parse::<ZoneId>() {
                Ok(id) => write!(query, "&zone_id={id}")?,
                Err(_) => write!(query, "&name={}", encoded(&names::zone(zone)?))?,
            }
        }
        Ok(query)
    }
}

struct Run<'a> {
    client: &'a Client,
    request: &'a Request,
    query: String,
    wait: bool,
    /// The file of each zone so far, by the zone's name.
    seen: HashMap<String, PathBuf>,
    /// Those of the current file.
    warnings: Vec<String>,
}

impl Run<'_> {
    /// Returns the status and the message of a file. Stores the plan as soon as it is known.
    async fn apply(&mut self, file: &Path, plan: &mut Value) -> anyhow::Result<(&'static str, String)> {
        let Request { dry_run, force, .. } = *self.request;
        let local = LocalZone::read(file, self.zone_name().await?, &self.request.reading)?;
        let mut rules = Rules::default();
        rules.is_partial = self.request.no_delete;
        local.admit(rules.clone(), &mut self.warnings)?;
        let mut url = format!("/zones/tasks/plan?{}&file_name={}", self.query, encoded(&file_name(file)));
        if let Some(name) = local.name.as_ref().filter(|_| self.request.zone.is_none()) {
            write!(url, "&name={}", encoded(name.as_str()))?;
        }
        *plan = self.client.upload_zone_file(&url, local.content()).await.map_err(explain_missing_route)?;
        let plan = &*plan;
        let (name, id) = (text(plan, "zone_name"), text(plan, "zone_id"));
        if let Some(other) = self.seen.get(&name.to_ascii_lowercase()).filter(|_| !name.is_empty()) {
            bail!("{} is for the same zone", other.display());
        }
        self.seen.insert(name.to_ascii_lowercase(), file.to_owned());
        let remarks = local.remarks_in(plan, rules.clone());
        self.show(&describe(file, plan, &remarks))?;
        self.warnings = remarks.warnings;
        if let Some((first, more)) = remarks.errors.split_first() {
            bail!(
                "{first}{}",
                if more.is_empty() { String::new() } else { format!(" (and {} more)", more.len()) }
            );
        }
        self.ensure_no_warnings("nothing was changed")?;
        if id.is_empty() {
            if dry_run {
                return Ok(("PLANNED", format!("a new zone: {}", summary(plan))));
            }
            let task = files::import(self.client, &local, Some(&name), &Map::new()).await?;
            self.show_further(&local, local.remarks_in(&task, rules).warnings);
            ensure!(text(&task, "status") == "COMPLETE", "{}", local.localized(&text(&task, "message")));
            self.ensure_no_warnings("the zone was created")?;
            if self.wait {
                files::until_imported(self.client, &task).await?;
            }
            return Ok((
                "CREATED",
                if self.client.json { text(&task, "message") } else { files::imported(&task) },
            ));
        }
        let zone = format!("/zones/{}", encoded(&id));
        let body = plan.get("changeset").and_then(Value::as_object).cloned();
        let is_unchanged = body.is_none();
        let mut done = Value::Null;
        if let Some(mut body) = body {
            ensure!(
                force || text(plan, "mass_deletion") != "true",
                "the plan deletes {} recordsets, a large part of the zone; check that the file is complete, then use \
                 --ignore, --no-delete or --force",
                text(plan, "summary/delete")
            );
            // Only the server knows some warnings, so a dry run must find them before anything is changed.
            let checks_first = self.request.reading.fails(1) && !dry_run;
            for dry_run in checks_first.then_some(true).into_iter().chain([dry_run]) {
                body.insert("dry_run".into(), dry_run.into());
                let sent = self
                    .client
                    .call(Method::POST, &format!("{zone}/changesets"), Some(body.clone().into()))
                    .await;
                done = sent.map_err(|error| locate(error, plan, &local))?;
                let warnings = items(&done, "warnings").iter().map(|warning| text(warning, "message"));
                let warnings = warnings.filter(|text| self.request.reading.shows(text)).collect();
                self.show_further(&local, warnings);
                self.ensure_no_warnings(if dry_run {
                    "nothing was changed"
                } else {
                    "the zone was changed"
                })?;
            }
        }
        // A repeated run must not succeed while the change of the first has not arrived.
        if self.wait {
            self.client.until_served(&zone, Some(&done)).await?;
        }
        let status = match (is_unchanged, dry_run) {
            (true, _) => UNCHANGED,
            (false, true) => "PLANNED",
            (false, false) => "APPLIED",
        };
        Ok((status, summary(plan)))
    }

    /// The name of the zone that `--zone` gives.
    async fn zone_name(&self) -> anyhow::Result<Option<Name>> {
        let Some(zone) = &self.request.zone else { return Ok(None) };
        Ok(Some(Name::parse(&match zone.parse::<ZoneId>() {
            Ok(_) => text(&self.client.zone(zone).await?, "name"),
            Err(_) => names::zone(zone)?,
        })?))
    }

    /// Prints the warnings that the plan did not have, because they depend on the pool or on records outside the file.
    fn show_further(&mut self, local: &LocalZone<'_>, mut warnings: Vec<String>) {
        let without_line = self.warnings.iter().filter_map(|text| Some(text.split_once(": ")?.1));
        let shown: HashSet<&str> = self.warnings.iter().map(String::as_str).chain(without_line).collect();
        warnings.retain(|text| !shown.contains(text.as_str()));
        let further = Remarks { errors: Vec::new(), warnings };
        if !self.client.json {
            local.print(&further);
        }
        self.warnings.extend(further.warnings);
    }

    fn ensure_no_warnings(&self, state: &str) -> anyhow::Result<()> {
        let count = self.warnings.len();
        ensure!(
            !self.request.reading.fails(count),
            "failed because of --fail-on-warnings, and {state}; warnings: {count}"
        );
        Ok(())
    }

    fn show(&self, lines: &[String]) -> anyhow::Result<()> {
        if self.client.json || lines.is_empty() {
            return Ok(());
        }
        crate::cli::print_stdout(lines.iter().map(|line| printable(line) + "\n").collect::<String>() + "\n")
    }
}

fn explain_missing_route(error: anyhow::Error) -> anyhow::Error {
    let is_missing = |refusal: &Refusal| {
        refusal.status == StatusCode::METHOD_NOT_ALLOWED || text(&refusal.body, "type") == "not_found"
    };
    match error.downcast_ref().is_some_and(is_missing) {
        true => error.context("the server cannot compare zone files; it needs Ordain after release 0.2.0"),
        false => error,
    }
}

/// Restates the errors of a change set's items with their recordsets and lines.
fn locate(error: anyhow::Error, plan: &Value, local: &LocalZone<'_>) -> anyhow::Error {
    let Some(refusal) = error.downcast_ref::<Refusal>().filter(|refusal| !refusal.details().is_empty())
    else {
        return error;
    };
    let located = |detail: &Value| {
        let index = |at| usize::try_from(items(detail, "path").get(at).and_then(Value::as_u64)?).ok();
        let message = text(detail, "message");
        let Some(difference) = index(1).and_then(|at| items(plan, "differences").get(at)) else {
            return message;
        };
        let line = items(difference, "lines").get(index(3).unwrap_or(0));
        let subject =
            format!("{} {} {}", text(difference, "op"), text(difference, "name"), text(difference, "type"));
        let place = line.map(|line| format!("line {line}: ")).unwrap_or_default();
        local.localized(&format!("{place}cannot {subject}: {message}"))
    };
    let mut parts: Vec<String> = refusal.details().iter().map(located).collect();
    if refusal.is_conflict() {
        parts.push("another writer changed the zone meanwhile, so run the command again".into());
    } else if refusal.details().iter().any(|detail| text(detail, "validator_value") == "403") {
        parts.push("use --ignore for the recordsets that this token may not change".into());
    }
    anyhow!("nothing was changed: {}", parts.join("; "))
}

/// The numbers of recordsets.
fn summary(plan: &Value) -> String {
    let counts = [
        ("delete", "deleted"),
        ("replace", "replaced"),
        ("create", "created"),
        ("unchanged", "unchanged"),
        ("left_alone", "left alone"),
    ];
    let counts = counts.into_iter().map(|(member, word)| (text(plan, &format!("summary/{member}")), word));
    let counts = counts.filter(|(count, _)| count != "0").map(|(count, word)| format!("{count} {word}"));
    counts.collect::<Vec<_>>().join(", ")
}

/// A plan as lines of a diff, followed by its findings. Empty if there is nothing to say.
fn describe(file: &Path, plan: &Value, remarks: &Remarks) -> Vec<String> {
    let mut lines = Vec::new();
    for difference in items(plan, "differences") {
        let (name, kind) = (text(difference, "name"), text(difference, "type"));
        let side = |side: &str| -> Vec<String> {
            let ttl = text(difference, &format!("{side}/ttl"));
            let records = items(difference, &format!("{side}/records")).iter().filter_map(Value::as_str);
            records.map(|data| format!("{name} {ttl} {kind} {data}")).collect()
        };
        let (old, new) = (side("old"), side("new"));
        if old.is_empty() && new.is_empty() {
            lines.push(format!("- {name} {kind}, which has no records"));
        }
        lines.extend(old.iter().filter(|record| !new.contains(record)).map(|record| format!("- {record}")));
        lines.extend(
            new.iter().map(|record| format!("{} {record}", if old.contains(record) { ' ' } else { '+' })),
        );
    }
    lines.extend(remarks.lines());
    if !lines.is_empty() {
        lines.insert(0, format!("{}: {}", file.display(), text(plan, "zone_name")).trim_end().to_owned());
    }
    lines
}
