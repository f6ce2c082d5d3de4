//! Plans one edit for many zones, shows all plans, asks once, and applies them. The API computes each plan.
//!
//! Invariants:
//! - Only a change set that was shown is sent, and it fails if one of its recordsets has changed since.
//! - A zone changes in one change set or not at all. A failure of one zone does not stop the others.
//! - Without a terminal nothing waits for input, and nothing changes without `--yes`.

use std::collections::BTreeSet;
use std::io::{self, IsTerminal as _};
use std::time::Duration;

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use hyper::{Method, StatusCode};
use ordain_domain::dns::zonefile::Finding;
use ordain_domain::zone::edit_id::EditId;
use serde::Serialize;
use serde_json::{Value, json};
use tokio::time::sleep;

use super::plan::Plan;
use super::{alike, history};
use crate::cli::client::api::refusal::Refusal;
use crate::cli::client::api::reply::Reply;
use crate::cli::client::api::resources::{Applied, AppliedChange, HasPath as _, ServerFindings, Zone};
use crate::cli::client::many::{Interrupt, each};
use crate::cli::client::output::{Column, printable, table, text};
use crate::cli::client::{Client, is_confirmed, path};

/// The time before a busy server is asked for a plan again.
const BUSY_DELAY: Duration = Duration::from_secs(1);

const COLUMNS: [Column; 3] = [("ZONE", "zone"), ("STATUS", "status"), ("MESSAGE", "message")];
/// How often a plan is asked for again while the server is busy.
const MAX_RETRIES: usize = 3;

/// What happens after the plan is printed.
#[derive(Debug, Clone, Copy, Args)]
pub(in crate::cli) struct Consent {
    /// Apply the plan without asking.
    #[arg(long)]
    yes: bool,
    /// Print the plan, but change nothing. The server checks it only for a zone that exists.
    #[arg(long, conflicts_with = "wait")]
    pub(in crate::cli::client) dry_run: bool,
    /// Fail and change nothing if any plan has a warning.
    #[arg(long)]
    fail_on_warnings: bool,
}

impl Consent {
    /// Whether the server's verdict on a plan decides anything. Otherwise the change itself brings that verdict.
    const fn needs_dry_run(self) -> bool {
        !self.yes || self.dry_run || self.fail_on_warnings
    }
}

pub(in crate::cli::client) struct Review<'a> {
    pub(in crate::cli::client) client: &'a Client,
    pub(in crate::cli::client) consent: Consent,
    pub(in crate::cli::client) wait: bool,
    /// The body of each request for a plan.
    pub(in crate::cli::client) edit: Value,
    /// The path and the body of the request that creates the zone of a plan that has none.
    pub(in crate::cli::client) new_zone: Option<(&'static str, Value)>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "UPPERCASE")]
enum Status {
    #[default]
    Unchanged,
    Planned,
    Applied,
    Created,
    Error,
}

/// One zone's result so far.
#[derive(Default, Serialize)]
struct Outcome {
    zone: String,
    zone_id: Option<String>,
    /// Set once the server has recorded the change as a part of this edit.
    edit_id: Option<String>,
    status: Status,
    message: String,
    warnings: Vec<String>,
    notes: Vec<String>,
    plan: Option<Reply<Plan>>,
    /// The plan's errors, which `message` joins.
    #[serde(skip)]
    errors: Vec<String>,
    #[serde(skip)]
    written: Vec<AppliedChange>,
}

impl Review<'_> {
    pub(in crate::cli::client) async fn run(&self, zones: &[Reply<Zone>]) -> anyhow::Result<()> {
        self.run_except(zones, &BTreeSet::new()).await
    }

    /// The zones whose ids are in `unaffected` are reported as unchanged, without a plan.
    pub(in crate::cli::client) async fn run_except(
        &self,
        zones: &[Reply<Zone>],
        unaffected: &BTreeSet<&str>,
    ) -> anyhow::Result<()> {
        let mut outcomes = each("Planning", zones.iter().collect(), async |zone: &Reply<Zone>| {
            let mut outcome = Outcome { zone: zone.name.clone(), ..Outcome::default() };
            if unaffected.contains(zone.id.as_str()) {
                return Ok(Outcome { zone_id: Some(zone.id.clone()), ..outcome });
            }
            match self.plan(zone, &mut outcome).await {
                Err(error) if concerns_all_zones(&error) => Err(error),
                result => Ok(outcome.after(result)),
            }
        })
        .await?;
        if zones.len() > 1 {
            for outcome in &mut outcomes {
                outcome.warnings.extend(outcome.plan.iter().flat_map(|plan| plan.warnings_if_shared()));
            }
        }
        self.show_and_ask(&outcomes)?;
        let (id, interrupt) = (self.new_id(), Interrupt::listen(count(&outcomes, Status::Planned))?);
        if !self.consent.dry_run {
            outcomes = each("Applying", outcomes, async |mut outcome: Outcome| {
                let result = self.apply(&mut outcome, id, &interrupt).await;
                Ok(outcome.after(result))
            })
            .await?;
        }
        if !self.consent.needs_dry_run() && !self.client.json {
            crate::cli::print_stdout(folded_remarks(&outcomes))?;
        }
        if self.wait {
            outcomes = each("Waiting", outcomes, async |outcome: Outcome| {
                let is_changed = matches!(outcome.status, Status::Applied | Status::Created);
                let Some(id) = outcome.zone_id.as_ref().filter(|_| is_changed) else {
                    return Ok(outcome);
                };
                let zone = path("/zones", id);
                let result = interrupt.ends(self.client.until_served(&zone, Some(&outcome.written))).await;
                Ok(outcome.after(result.context("applied, but not served yet")))
            })
            .await?;
        }
        let rows = outcomes.iter().map(serde_json::to_value).collect::<Result<Vec<_>, _>>()?;
        self.client.print(&rows, || self.summary(&outcomes, &rows))?;
        let failed = count(&outcomes, Status::Error);
        ensure!(failed == 0, "{failed} of {} zones failed", outcomes.len());
        Ok(())
    }

    /// The id of this run. That of an undo follows from the edit that it undoes, and so is the same in a repeat.
    fn new_id(&self) -> EditId {
        match self.edit.get("undo") {
            Some(undo) => text(undo, "edit_id").parse::<EditId>().unwrap_or_else(|_| EditId::random()).undo(),
            None => EditId::random(),
        }
    }

    /// The table of results, and the command that undoes them. Several unchanged zones are only counted.
    fn summary(&self, outcomes: &[Outcome], rows: &[Value]) -> String {
        let unchanged = count(outcomes, Status::Unchanged);
        let listed =
            outcomes.iter().zip(rows).filter(|(one, _)| unchanged == 1 || one.status != Status::Unchanged);
        let listed: Vec<Value> = listed.map(|(one, row)| one.briefly(row)).collect();
        let mut out = if listed.is_empty() { String::new() } else { table(&COLUMNS, &listed) };
        if unchanged > 1 {
            out += &format!("{unchanged} zones are UNCHANGED.\n");
        }
        if let Some(id) = outcomes.iter().find_map(|one| one.edit_id.as_ref()) {
            out += &format!("To undo this: {}\n", self.client.suggest("ordain zone undo --edit {}", &[id]));
        }
        out
    }

    async fn plan(&self, zone: &Zone, outcome: &mut Outcome) -> anyhow::Result<()> {
        let url = format!("{}/plans", zone.path());
        let mut retries = 0..MAX_RETRIES;
        let plan = loop {
            match self.client.call::<Plan>(Method::POST, &url, Some(self.edit.clone())).await {
                Err(error) if is_busy(&error) && retries.next().is_some() => sleep(BUSY_DELAY).await,
                plan => break outcome.plan.insert(plan?),
            }
        };
        let [errors, warnings] = plan.findings().map(sentences);
        outcome.notes = sentences(plan.notes());
        outcome.zone = plan.zone_name.clone().unwrap_or_default();
        outcome.zone_id.clone_from(&plan.zone_id);
        (outcome.message, outcome.warnings) = (plan.summary.describe(), warnings);
        outcome.errors = errors;
        outcome.errors.extend(plan.advice_on_columns());
        ensure!(outcome.errors.is_empty(), "{}", outcome.errors.join("; "));
        if plan.changeset.is_some() || plan.zone_id.is_none() {
            outcome.status = Status::Planned;
        }
        if !self.consent.needs_dry_run() {
            return Ok(());
        }
        // Only a change set knows the caller's rights, the quotas and the zone checker's warnings.
        self.send(outcome, true, None).await
    }

    fn show_and_ask(&self, outcomes: &[Outcome]) -> anyhow::Result<()> {
        let planned = count(outcomes, Status::Planned);
        let asks = planned > 0 && !self.consent.yes && !self.consent.dry_run;
        let plans = folded_plans(outcomes);
        let remarks = folded_remarks(outcomes);
        if !self.client.json {
            crate::cli::print_stdout(plans)?;
        } else if asks {
            crate::cli::client::note(plans);
        }
        let warnings: usize = outcomes.iter().map(|one| one.warnings.len()).sum();
        let stops = self.consent.fail_on_warnings && warnings > 0;
        // The question and the failure go to standard error, so their reasons do too.
        if asks || stops {
            remarks.lines().for_each(crate::cli::client::note);
        } else if self.consent.needs_dry_run() && !self.client.json {
            crate::cli::print_stdout(remarks)?;
        }
        ensure!(!stops, "nothing was changed, because of {}", counted(warnings, "warning"));
        if asks {
            ensure!(
                io::stdin().is_terminal() && io::stderr().is_terminal(),
                "nothing was changed, because there is no terminal to ask on; use --yes or --dry-run"
            );
            let mut zones = counted(planned, "zone");
            if warnings > 0 {
                zones += &format!(" despite {}", counted(warnings, "warning"));
            }
            let question = match count(outcomes, Status::Error) {
                0 => format!("Apply this to {zones}?"),
                failed => format!("Apply this to {zones}, and skip {failed} with errors?"),
            };
            ensure!(is_confirmed(&question)?, "nothing was changed");
        }
        Ok(())
    }

    async fn apply(&self, outcome: &mut Outcome, id: EditId, interrupt: &Interrupt) -> anyhow::Result<()> {
        if outcome.status != Status::Planned {
            return Ok(());
        }
        interrupt.check()?;
        if outcome.zone_id.is_some() {
            outcome.status = Status::Applied;
            return self.send(outcome, false, Some(id)).await;
        }
        let (url, body) = self.new_zone.clone().context("the plan names no zone")?;
        let zone = self.client.call::<Zone>(Method::POST, url, Some(body)).await?;
        crate::cli::client::zones::zone::print_warnings(self.client, &zone).await;
        (outcome.zone_id, outcome.status) = (Some(zone.id.clone()), Status::Created);
        self.send(outcome, false, None).await.context("the zone was created, but its records were not copied")
    }

    /// Sends the plan's change set, if it has one and its zone exists.
    async fn send(&self, outcome: &mut Outcome, dry_run: bool, edit: Option<EditId>) -> anyhow::Result<()> {
        let (Some(id), Some(plan)) = (&outcome.zone_id, &outcome.plan) else { return Ok(()) };
        let Some(mut body) = plan.changeset.clone() else { return Ok(()) };
        body.insert("dry_run".into(), dry_run.into());
        let query = edit.map(|edit| format!("?edit_id={edit}")).unwrap_or_default();
        let url = format!("{}/changesets{query}", path("/zones", id));
        let sent = self.client.call::<Applied>(Method::POST, &url, Some(body.into())).await;
        let done = sent.map_err(|error| explain(error, plan))?;
        outcome.edit_id.clone_from(&done.edit_id);
        outcome.written.clone_from(&done.changes);
        for note in &done.notes {
            if !outcome.notes.contains(&note.message) {
                outcome.notes.push(note.message.clone());
            }
        }
        for warning in &done.warnings {
            if !outcome.warnings.contains(&warning.message) {
                outcome.warnings.push(warning.message.clone());
                if !dry_run && self.consent.needs_dry_run() {
                    crate::cli::warn(printable(&warning.message));
                }
            }
        }
        Ok(())
    }
}

impl Outcome {
    fn after(self, step: anyhow::Result<()>) -> Self {
        match step {
            Ok(()) => self,
            Err(error) => {
                Self { status: Status::Error, message: crate::cli::format_error_chain(&error), ..self }
            }
        }
    }

    /// The table's cells of this outcome's JSON. The plan's errors are printed above the table.
    fn briefly(&self, row: &Value) -> Value {
        let message = if self.errors.is_empty() { self.message.as_str() } else { "refused, see above" };
        json!({"zone": self.zone, "status": row.get("status"), "message": message})
    }

    /// Each of the plan's errors, or else the one that ended this zone's run.
    fn failures(&self) -> &[String] {
        if self.errors.is_empty() { std::slice::from_ref(&self.message) } else { &self.errors }
    }

    fn diff(&self) -> Vec<String> {
        self.plan.as_ref().map(|plan| plan.diff()).unwrap_or_default()
    }

    fn title(&self) -> String {
        match self.plan.as_ref().and_then(|plan| plan.json.get("undoes")) {
            Some(change) => format!("Undo: {}", history::headline(change)),
            None => self.zone.clone(),
        }
    }
}

/// The plans as diffs. Of the zones that gain and lose the same records, only the first is shown.
fn folded_plans(outcomes: &[Outcome]) -> String {
    let changed =
        |one: &Outcome| Vec::from_iter(one.diff().into_iter().filter(|line| !line.starts_with(' ')));
    let differing = outcomes.iter().filter(|one| !one.diff().is_empty());
    let mut lines = Vec::new();
    for group in alike::groups(differing, |&one| (one.zone.as_str(), changed(one).join("\n"))) {
        let Some((first, others)) = group.split_first() else { continue };
        lines.push(first.title());
        lines.extend(first.diff());
        if !others.is_empty() {
            let names = Vec::from_iter(others.iter().map(|one| one.zone.as_str())).join(", ");
            lines.push(format!("Likewise in {}: {names}", counted(others.len(), "more zone")));
        }
        lines.push(String::new());
    }
    lines.iter().map(|line| printable(line) + "\n").collect()
}

/// The errors, the notes and then the warnings of all zones.
fn folded_remarks(outcomes: &[Outcome]) -> String {
    let failed = outcomes.iter().filter(|one| one.status == Status::Error);
    let errors =
        failed.flat_map(|one| one.failures().iter().map(move |text| (one.zone.as_str(), text.as_str())));
    let warnings = outcomes
        .iter()
        .flat_map(|one| one.warnings.iter().map(move |text| (one.zone.as_str(), text.as_str())));
    let notes =
        outcomes.iter().flat_map(|one| one.notes.iter().map(move |text| (one.zone.as_str(), text.as_str())));
    let mut lines = alike::remarks("error", errors, outcomes.len());
    lines.extend(alike::remarks("note", notes, outcomes.len()));
    lines.extend(alike::remarks("warning", warnings, outcomes.len()));
    lines.iter().map(|line| printable(line) + "\n").collect()
}

fn counted(amount: usize, noun: &str) -> String {
    format!("{amount} {noun}{}", if amount == 1 { "" } else { "s" })
}

fn count(outcomes: &[Outcome], status: Status) -> usize {
    outcomes.iter().filter(|outcome| outcome.status == status).count()
}

fn sentences(ServerFindings { listed, total }: ServerFindings<'_>) -> Vec<String> {
    let sentence = |Finding { line, message }: &Finding| {
        line.map_or_else(|| message.clone(), |line| format!("line {line}: {message}"))
    };
    let rest = (total > listed.len()).then(|| format!("and {} more", total - listed.len()));
    listed.iter().map(sentence).chain(rest).collect()
}

fn is_busy(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Refusal>().is_some_and(|refusal| refusal.status == StatusCode::SERVICE_UNAVAILABLE)
}

/// True for a malformed value, which every zone would report.
fn concerns_all_zones(error: &anyhow::Error) -> bool {
    error.downcast_ref::<Refusal>().is_some_and(|refusal| text(&refusal.body, "type") == "invalid_value")
}

/// Restates the errors of a change set's items with their recordsets.
fn explain(error: anyhow::Error, plan: &Plan) -> anyhow::Error {
    let located = |detail: &Value| {
        let difference = text(detail, "path/1").parse().ok().and_then(|at: usize| plan.differences.get(at));
        let subject = difference.map(|one| format!("{} {}: ", one.name, one.kind)).unwrap_or_default();
        subject + &text(detail, "message")
    };
    match error.downcast_ref::<Refusal>().filter(|refusal| !refusal.details().is_empty()) {
        Some(refusal) if refusal.is_conflict() => {
            anyhow!("another writer changed the zone meanwhile, so run the command again")
        }
        Some(refusal) => anyhow!(Vec::from_iter(refusal.details().iter().map(located)).join("; ")),
        None => error,
    }
}
