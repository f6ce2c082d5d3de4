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
use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::import::Rules;
use ordain_domain::ids::ZoneId;
use ordain_net::http::encoded;
use serde_json::{Map, Value, json};

use super::files;
use super::local::{LocalZone, Reading, Remarks, file_name};
use super::shared_warnings::SharedWarnings;
use super::source::{Source, SourceOptions};
use super::together::{DryRun, Together};
use crate::cli::client::api::refusal::Refusal;
use crate::cli::client::api::resources::{Applied, AppliedChange};
use crate::cli::client::edits::plan::Plan;
use crate::cli::client::many::Interrupt;
use crate::cli::client::output::{items, printable, table, text};
use crate::cli::client::{Changing, Client, names, path, print_note};

/// The exit code of `--exit-code` if a zone differed. The codes 1 and 2 already mean failure and wrong usage.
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
    /// Zone files, or with --from the names of zones. A file that does not name its zone is named by its file name,
    /// such as example.org.zone.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// The zone's name or id, for a single file.
    #[arg(long, visible_alias = "name", value_name = "ZONE")]
    zone: Option<String>,
    #[command(flatten)]
    source: SourceOptions,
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
        let query = request.query()?;
        let source = &request.source.open()?;
        let subjects = source.subjects(&request.files, &request.reading);
        let (mut results, mut statuses) = (Vec::new(), Vec::new());
        api.run(async |client| {
            let shared = (subjects.len() > 1 && !client.json).then(SharedWarnings::default);
            let together = Run::new(client, &request, source, &query).rehearse(&subjects).await;
            let Together { transient, mut conflicts } = together.unwrap_or_default();
            let interrupt = Interrupt::listen(subjects.len())?;
            let mut run = Run { wait, shared, transient, interrupt, ..Run::new(client, &request, source, &query) };
            for (index, file) in subjects.iter().enumerate() {
                source.show_progress(client, index, &subjects);
                let mut plan = Value::Null;
                let outcome = run.apply(file, conflicts.remove(&index).unwrap_or_default(), &mut plan).await;
                let (status, message) =
                    outcome.unwrap_or_else(|error| (ERROR, crate::cli::format_error_chain(&error)));
                statuses.push(status);
                let (file, zone) = (file.to_string_lossy(), plan.get("zone_name"));
                results.push(
                    json!({"file": file, "zone": zone, "status": status, "message": message, "plan": plan, "warnings": std::mem::take(&mut run.warnings)}),
                );
            }
            run.shared.iter().for_each(SharedWarnings::print);
            let mut columns = match source {
                Source::Files => vec![("FILE", "file"), ("ZONE", "zone")],
                Source::Server(..) => vec![("ZONE", "file")],
            };
            columns.extend([("STATUS", "status"), ("MESSAGE", "message")]);
            client.print(&results, || table(&columns, &results))
        })?;
        let count = |status| statuses.iter().filter(|one| **one == status).count();
        let noun = if matches!(source, Source::Files) { "files" } else { "zones" };
        ensure!(count(ERROR) == 0, "{} of {} {noun} failed", count(ERROR), results.len());
        let has_differences = count(UNCHANGED) < results.len();
        Ok(if exit_code && has_differences { EXIT_DIFFERENCES.into() } else { ExitCode::SUCCESS })
    }
}

impl Request {
    fn rules(&self) -> Rules {
        Rules { is_partial: self.no_delete, ..Rules::default() }
    }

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
    source: &'a Source,
    query: &'a str,
    wait: bool,
    interrupt: Interrupt,
    /// A silent dry run, in which no warning fails a file.
    is_rehearsal: bool,
    /// The warnings that a later file settles.
    transient: HashSet<String>,
    /// The file of each zone so far, by the zone's name.
    seen: HashMap<String, PathBuf>,
    /// The warnings about the file that is being applied.
    warnings: Vec<String>,
    /// With several files, their warnings are printed at the end.
    shared: Option<SharedWarnings>,
}

impl<'a> Run<'a> {
    fn new(client: &'a Client, request: &'a Request, source: &'a Source, query: &'a str) -> Self {
        Self {
            client,
            request,
            source,
            query,
            wait: false,
            interrupt: Interrupt::default(),
            is_rehearsal: false,
            transient: HashSet::new(),
            seen: HashMap::new(),
            warnings: Vec::new(),
            shared: None,
        }
    }

    /// With `--fail-on-warnings`, judges several files together. `None` if one of them fails by itself, which the run
    /// that follows reports.
    async fn rehearse(mut self, paths: &[PathBuf]) -> Option<Together> {
        let request = self.request;
        // A pipe can be read only once.
        let are_files = matches!(self.source, Source::Files) && paths.iter().all(|path| path.is_file());
        if paths.len() < 2 || !are_files || !request.reading.fails(1) {
            return None;
        }
        self.is_rehearsal = true;
        self.shared = Some(SharedWarnings::default());
        let mut files = Vec::new();
        let mut runs = Vec::new();
        for path in paths {
            let local = LocalZone::read(path, None, &request.reading).ok()?;
            // A file that has a warning is not sent.
            if !local.check(request.rules(), |_| true).1.warnings.is_empty() {
                return None;
            }
            files.push(local.recordsets(&request.rules())?);
            let mut plan = Value::Null;
            self.apply(path, Vec::new(), &mut plan).await.ok()?;
            runs.push(DryRun { plan, warnings: std::mem::take(&mut self.warnings) });
        }
        Some(Together::judge(&files, &runs, &request.reading))
    }

    /// Returns the status and the message of a file. Stores the plan in `plan_json` as soon as it is known, so that
    /// `--json` shows it also if a later step fails. `conflicts` are its warnings about the other files.
    async fn apply(
        &mut self,
        file: &Path,
        conflicts: Vec<String>,
        plan_json: &mut Value,
    ) -> anyhow::Result<(&'static str, String)> {
        self.interrupt.check()?;
        let Request { dry_run, force, .. } = *self.request;
        let dry_run = dry_run || self.is_rehearsal;
        let local =
            self.source.read(self.client, file, self.zone_name().await?, &self.request.reading).await?;
        let rules = self.request.rules();
        local.admit(rules.clone(), &mut self.warnings)?;
        let mut url = format!("/zones/tasks/plan?{}&file_name={}", self.query, encoded(&file_name(file)));
        if let Some(name) = local.name.as_ref().filter(|_| self.request.zone.is_none()) {
            write!(url, "&name={}", encoded(name.as_str()))?;
        }
        let plan = self
            .client
            .upload_zone_file::<Plan>(&url, local.content())
            .await
            .map_err(explain_missing_route)?;
        plan_json.clone_from(&plan.json);
        let name = plan.zone_name.as_deref().unwrap_or_default();
        if let Some(other) = self.seen.get(&name.to_ascii_lowercase()).filter(|_| !name.is_empty()) {
            bail!("{} is for the same zone", other.display());
        }
        self.seen.insert(name.to_ascii_lowercase(), file.to_owned());
        let mut remarks = local.remarks_in(plan.findings(), rules.clone());
        remarks.warnings.extend(conflicts);
        self.warnings.clone_from(&remarks.warnings);
        if let Some(shared) = &mut self.shared {
            shared.add(file, &std::mem::take(&mut remarks.warnings));
        }
        self.show(&plan.describe(file, &remarks))?;
        if let Some((first, more)) = remarks.errors.split_first() {
            bail!(
                "{first}{}",
                if more.is_empty() { String::new() } else { format!(" (and {} more)", more.len()) }
            );
        }
        self.ensure_no_warnings("nothing was changed")?;
        let Some(id) = &plan.zone_id else {
            if dry_run {
                return Ok(("PLANNED", format!("a new zone: {}", plan.summary.describe())));
            }
            return Ok(("CREATED", self.create_zone(&local, name, rules).await?));
        };
        let zone = path("/zones", id);
        let mut written = Vec::new();
        if let Some(body) = plan.changeset.clone() {
            ensure!(
                force || !plan.mass_deletion,
                "the plan deletes {} recordsets, a large part of the zone; check that the file is complete, then use \
                 --ignore, --no-delete or --force",
                plan.summary.delete
            );
            written = self.send_changeset(&zone, body, &plan, &local, dry_run).await?;
        }
        // The command also waits if nothing differed, because the change of an earlier run may not have reached the
        // name servers yet.
        if self.wait {
            self.interrupt.ends(self.client.until_served(&zone, Some(written.as_slice()))).await?;
        }
        let status = match (plan.changeset.is_none(), dry_run) {
            (true, _) => UNCHANGED,
            (false, true) => "PLANNED",
            (false, false) => "APPLIED",
        };
        Ok((status, plan.summary.describe()))
    }

    /// Imports the file of a zone that does not exist yet, and returns the message.
    async fn create_zone(
        &mut self,
        local: &LocalZone<'_>,
        name: &str,
        rules: Rules,
    ) -> anyhow::Result<String> {
        let task = files::import(self.client, local, Some(name), &Map::new(), false).await?;
        self.show_further(local, local.remarks_in(task.findings(), rules).warnings);
        ensure!(task.is_complete(), "{}", local.localized(task.message()));
        let hidden = files::hidden_in_parent(self.client, &task, &self.request.reading).await;
        self.show_further(local, hidden);
        self.ensure_no_warnings("the zone was created")?;
        if self.wait {
            files::until_imported(self.client, &task, &self.interrupt).await?;
        }
        Ok(if self.client.json { task.message().to_owned() } else { files::imported(&task) })
    }

    /// Sends the change set of a plan to the zone at the path `zone`, and prints its notes and warnings.
    async fn send_changeset(
        &mut self,
        zone: &str,
        mut body: Map<String, Value>,
        plan: &Plan,
        local: &LocalZone<'_>,
        dry_run: bool,
    ) -> anyhow::Result<Vec<AppliedChange>> {
        // Only the server knows some warnings, so a dry run must find them before anything is changed.
        let checks_first = self.request.reading.fails(1) && !dry_run;
        let (mut written, mut notes) = (Vec::new(), Vec::new());
        for dry_run in checks_first.then_some(true).into_iter().chain([dry_run]) {
            body.insert("dry_run".into(), dry_run.into());
            let sent = self
                .client
                .call::<Applied>(Method::POST, &format!("{zone}/changesets"), Some(body.clone().into()))
                .await;
            let done = sent.map_err(|error| locate(error, plan, local))?;
            written.clone_from(&done.changes);
            for note in done.notes.iter().filter(|_| !self.is_rehearsal) {
                if self.request.reading.shows(&note.message) && !notes.contains(&note.message) {
                    notes.push(note.message.clone());
                    print_note(note);
                }
            }
            let warnings = done.warnings.iter().map(|warning| warning.message.clone());
            let warnings = warnings.filter(|text| self.request.reading.shows(text)).collect();
            self.show_further(local, warnings);
            self.ensure_no_warnings(if dry_run { "nothing was changed" } else { "the zone was changed" })?;
        }
        Ok(written)
    }

    /// The name of the zone that `--zone` gives.
    async fn zone_name(&self) -> anyhow::Result<Option<Name>> {
        let Some(zone) = &self.request.zone else { return Ok(None) };
        Ok(Some(Name::parse(&match zone.parse::<ZoneId>() {
            Ok(_) => self.client.zone(zone).await?.name.clone(),
            Err(_) => names::zone(zone)?,
        })?))
    }

    /// Prints those warnings of an import or a change set that have not been printed yet. The plan lacks the warnings
    /// that depend on the pool or on records outside the file.
    fn show_further(&mut self, local: &LocalZone<'_>, mut warnings: Vec<String>) {
        let without_line = self.warnings.iter().filter_map(|text| Some(text.split_once(": ")?.1));
        let shown: HashSet<&str> = self.warnings.iter().map(String::as_str).chain(without_line).collect();
        warnings.retain(|text| !shown.contains(text.as_str()) && !self.transient.contains(text));
        let further = Remarks { errors: Vec::new(), warnings };
        if let Some(shared) = &mut self.shared {
            shared.add(local.path, &further.warnings);
        } else if !self.client.json {
            local.print(&further);
        }
        self.warnings.extend(further.warnings);
    }

    fn ensure_no_warnings(&self, state: &str) -> anyhow::Result<()> {
        let count = self.warnings.len();
        ensure!(
            self.is_rehearsal || !self.request.reading.fails(count),
            "failed because of --fail-on-warnings, and {state}; warnings: {count}"
        );
        Ok(())
    }

    fn show(&self, lines: &[String]) -> anyhow::Result<()> {
        if self.client.json || self.is_rehearsal || lines.is_empty() {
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
        true => error.context("the server cannot compare zone files; that needs Ordain"),
        false => error,
    }
}

/// Restates the errors of a change set's items with their recordsets and lines.
fn locate(error: anyhow::Error, plan: &Plan, local: &LocalZone<'_>) -> anyhow::Error {
    let Some(refusal) = error.downcast_ref::<Refusal>().filter(|refusal| !refusal.details().is_empty())
    else {
        return error;
    };
    let located = |detail: &Value| {
        let index = |at: usize| usize::try_from(items(detail, "path").get(at).and_then(Value::as_u64)?).ok();
        let message = text(detail, "message");
        let Some(difference) = index(1).and_then(|at| plan.differences.get(at)) else {
            return message;
        };
        let line = difference.lines.get(index(3).unwrap_or(0));
        let subject = format!("{} {} {}", difference.op, difference.name, difference.kind);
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
