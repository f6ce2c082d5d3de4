//! `ordain zone import`.
//!
//! Invariants:
//! - A failure of one zone does not stop the others.
//! - Zones are imported together, except that a zone and one above it keep the order in which they are given.
//! - A zone that the server has refused is sent again if a zone above it was imported later.

use std::collections::HashSet;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use clap::Args;
use clap::builder::PossibleValuesParser;
use indicatif::ProgressBar;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::import::Rules;
use ordain_domain::dnssec::Denial;
use serde_json::{Map, Value, json};

use super::files;
use super::local::{LocalZone, Reading, Remarks};
use super::shared_warnings::SharedWarnings;
use super::source::{Source, SourceOptions};
use crate::cli::client::many::{Interrupt, each_counted, progress};
use crate::cli::client::output::table;
use crate::cli::client::zones::keys::{self, ForeignKeys};
use crate::cli::client::{Changing, Client, names, note};
use crate::cli::format_error_chain;

/// How long a resolver may remember that the first attempt found no parent. Unbound does for five seconds.
const CACHED_FAILURE: Duration = Duration::from_secs(6);
const MAX_BATCH_ZONES: usize = 256;
/// Of the files that are in memory together. A larger file is imported alone.
const MAX_BATCH_BYTES: usize = 1 << 20;

#[derive(Debug, Args)]
pub(in crate::cli) struct Import {
    #[command(flatten)]
    request: Request,
    #[command(flatten)]
    options: Changing,
}

#[derive(Debug, Args)]
struct Request {
    /// Zone files, or with --from the names of zones. A file that does not name its zone is named by its file name,
    /// such as example.org.zone.
    #[arg(required = true)]
    files: Vec<PathBuf>,
    /// The zone's name, for a single file that has only relative names.
    #[arg(long, conflicts_with = "from")]
    name: Option<String>,
    #[command(flatten)]
    source: SourceOptions,
    #[command(flatten)]
    foreign: ForeignKeys,
    /// BIND's key directory. Each zone that has DNSSEC keys there is imported with them.
    #[arg(long, value_name = "DIR", conflicts_with = "keys")]
    key_dir: Option<PathBuf>,
    /// Sign the zone from its first version on, with this denial type. With keys, the default is that of the file.
    #[arg(long, value_parser = PossibleValuesParser::new(Denial::NAMES))]
    denial: Option<String>,
    /// Import a zone even if a DS record may name a key that was not given.
    #[arg(long)]
    force: bool,
    /// Create each zone in the project that its file from a local copy names. Needs the admin role.
    #[arg(long, conflicts_with = "from")]
    keep_projects: bool,
    #[command(flatten)]
    reading: Reading,
}

impl Import {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        let Self { request, options: Changing { wait, api } } = self;
        let is_single = request.files.len() == 1;
        ensure!(request.name.is_none() || is_single, "--name needs exactly one file");
        let name = request.name.as_deref().map(names::new_zone).transpose()?;
        let mut dnssec = request.foreign.members()?;
        ensure!(
            dnssec.is_empty() || is_single,
            "--key and --extra-dnskey need exactly one file; for more, use --key-dir"
        );
        dnssec.extend(request.denial.clone().map(|denial| (String::from("denial"), denial.into())));
        let source = request.source.open()?;
        api.run(async |client| {
            let subjects = source.subjects(&request.files, &request.reading);
            let interrupt = Interrupt::listen(subjects.len())?;
            Run { client, request, source, name, dnssec, wait, interrupt }.import_all(&subjects).await
        })
    }
}

struct Run<'a> {
    client: &'a Client,
    request: Request,
    source: Source,
    name: Option<Name>,
    /// The signing options that are the same for all zones.
    dnssec: Map<String, Value>,
    wait: bool,
    interrupt: Interrupt,
}

/// Zones that have been read, and whose imports do not depend on each other.
#[derive(Default)]
struct Batch<'a> {
    zones: Vec<anyhow::Result<LocalZone<'a>>>,
    names: Vec<Name>,
    bytes: usize,
}

impl Batch<'_> {
    fn takes(&self, name: Option<&Name>, size: usize) -> bool {
        let is_related =
            |name: &Name| self.names.iter().any(|other| other.is_within(name) || name.is_within(other));
        self.zones.len() < MAX_BATCH_ZONES
            && self.bytes + size <= MAX_BATCH_BYTES
            && !name.is_some_and(is_related)
    }
}

struct Imported {
    status: String,
    message: String,
    remarks: Remarks,
    /// Null if the file was not sent.
    task: Value,
}

/// The refused zones whose parent was imported after them. A parent that is already delegated here answers no query
/// for its child's DS records until it is imported.
fn worth_repeating(names: &[Option<Name>], imported: &[Imported]) -> Vec<usize> {
    let (mut later, mut found) = (HashSet::new(), Vec::new());
    for (index, (name, result)) in names.iter().zip(imported).enumerate().rev() {
        let Some(name) = name else { continue };
        if result.status == "COMPLETE" {
            later.insert(name.clone());
        } else if !result.task.is_null() && name.ancestors().any(|above| later.contains(&above)) {
            found.push(index);
        }
    }
    found.sort_by_key(|index| names.get(*index).and_then(Option::as_ref).map(Name::label_count));
    found
}

impl Run<'_> {
    async fn import_all(&self, subjects: &[PathBuf]) -> anyhow::Result<()> {
        let bar = progress("Importing", if self.source.is_files() { subjects.len() } else { 0 })?;
        let mut batch = Batch::default();
        let mut imported = Vec::new();
        let mut names = Vec::new();
        for (index, subject) in subjects.iter().enumerate() {
            self.source.show_progress(self.client, index, subjects);
            let read = self.source.read(self.client, subject, self.name.clone(), &self.request.reading);
            let local = self.interrupt.ends(read).await.map(LocalZone::with_soa);
            let (name, size) = local.as_ref().map_or((None, 0), |local| (local.zone(), local.size()));
            if !batch.takes(name.as_ref(), size) {
                imported.extend(self.import_batch(std::mem::take(&mut batch), &bar).await?);
            }
            names.push(name.clone());
            batch.names.extend(name);
            batch.bytes += size;
            batch.zones.push(local);
        }
        imported.extend(self.import_batch(batch, &bar).await?);
        let mut repeated = worth_repeating(&names, &imported);
        if !repeated.is_empty() {
            bar.suspend(|| {
                note("Trying the refused child zones again, now that their parents are imported.");
            });
            let pause = async {
                tokio::time::sleep(CACHED_FAILURE).await;
                Ok(())
            };
            if self.interrupt.ends(pause).await.is_err() {
                repeated.clear();
            }
        }
        for index in repeated {
            let subject = subjects.get(index).filter(|path| !self.source.is_files() || path.is_file());
            let (Some(subject), Some(result)) = (subject, imported.get_mut(index)) else { continue };
            let read = self.source.read(self.client, subject, self.name.clone(), &self.request.reading);
            let zones = vec![self.interrupt.ends(read).await.map(LocalZone::with_soa)];
            if let Some(again) = self.import_batch(Batch { zones, ..Batch::default() }, &bar).await?.pop() {
                *result = again;
            }
        }
        drop(bar);
        let (mut results, mut shared, mut failed) = (Vec::new(), SharedWarnings::default(), 0);
        for (subject, Imported { status, message, remarks, task }) in subjects.iter().zip(imported) {
            failed += usize::from(status != "COMPLETE");
            // The warnings of a file that was not sent have been printed.
            if !self.client.json && !task.is_null() {
                shared.add(subject, &remarks.warnings);
            }
            results.push(json!({
                "file": subject.to_string_lossy(), "status": status, "message": message, "errors": remarks.errors,
                "warnings": remarks.warnings, "task": task,
            }));
        }
        shared.print();
        let heading = if self.source.is_files() { "FILE" } else { "ZONE" };
        let columns = [(heading, "file"), ("STATUS", "status"), ("MESSAGE", "message")];
        self.client.print(&results, || table(&columns, &results))?;
        ensure!(failed == 0, "{failed} of {} imports failed", subjects.len());
        Ok(())
    }

    async fn import_batch(&self, batch: Batch<'_>, bar: &ProgressBar) -> anyhow::Result<Vec<Imported>> {
        each_counted(bar, batch.zones, async |local: anyhow::Result<LocalZone<'_>>| {
            let (mut remarks, mut task) = (Remarks::default(), Value::Null);
            let outcome = async {
                self.interrupt.check()?;
                self.import(local?, bar, &mut remarks, &mut task).await
            }
            .await;
            let (status, message) =
                outcome.unwrap_or_else(|error| (String::from("ERROR"), format_error_chain(&error)));
            Ok(Imported { status, message, remarks, task })
        })
        .await
    }

    /// Returns the status and the message. Fills `remarks` and `task_json` also if a later step fails.
    async fn import(
        &self,
        local: LocalZone<'_>,
        bar: &ProgressBar,
        remarks: &mut Remarks,
        task_json: &mut Value,
    ) -> anyhow::Result<(String, String)> {
        let (client, reading) = (self.client, &self.request.reading);
        let owner = self.owner_of(&local)?;
        let client = owner.as_ref().unwrap_or(client);
        let (dnssec, mut rules) = (self.signing_of(&local)?, Rules::default());
        rules.is_signed = !dnssec.is_empty();
        bar.suspend(|| local.admit(rules.clone(), &mut remarks.warnings))?;
        let name = local.name.as_ref().map(Name::as_str);
        let task = files::import(client, &local, name, &dnssec, self.request.force).await?;
        task_json.clone_from(&task.json);
        *remarks = local.remarks_in(task.findings(), rules);
        remarks.warnings.extend(files::hidden_in_parent(client, &task, reading).await);
        if !client.json && !remarks.errors.is_empty() {
            bar.suspend(|| local.print(&Remarks { errors: remarks.errors.clone(), warnings: Vec::new() }));
        }
        if self.wait {
            files::until_imported(client, &task, &self.interrupt).await?;
        }
        ensure!(
            !(reading.fails(remarks.warnings.len()) && task.is_complete()),
            "the zone was created, but has warnings that only the server could find"
        );
        let message = match task.is_complete() && !client.json {
            true => files::imported(&task),
            false => local.localized(task.message()),
        };
        Ok((task.status.clone(), message))
    }

    /// The client for the project that the file names. It takes the option, because anyone may have written the file.
    fn owner_of(&self, local: &LocalZone<'_>) -> anyhow::Result<Option<Client>> {
        if !self.request.keep_projects {
            return Ok(None);
        }
        let project = local.project();
        if project.is_none() {
            let file = local.path.display();
            crate::cli::warn(format_args!(
                "{file} names no project, so it is imported into that of the token"
            ));
        }
        project.map(|id| self.client.acting_as(id)).transpose()
    }

    /// The `dnssec` member of a zone's import.
    fn signing_of(&self, local: &LocalZone<'_>) -> anyhow::Result<Map<String, Value>> {
        let mut dnssec = self.dnssec.clone();
        if let Some((folder, zone)) = self.request.key_dir.as_deref().zip(local.zone()) {
            let keys = keys::in_folder(folder, &zone)?;
            // BIND keeps the key files of a zone that it no longer signs.
            let is_served_unsigned =
                || local.is_transferred && local.dnskeys().is_some_and(|all| all.is_empty());
            if !keys.is_empty() && !is_served_unsigned() {
                dnssec.insert("keys".into(), keys.into());
            }
        }
        Ok(dnssec)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refused_zone_before_its_parent_is_repeated() {
        let run = [
            ("a.eu.shop.example.", "ERROR"),
            ("eu.shop.example.", "ERROR"),
            ("other.example.", "ERROR"),
            ("us.shop.example.", "COMPLETE"),
            ("shop.example.", "COMPLETE"),
            ("late.shop.example.", "ERROR"),
        ];
        let result = |status: &str| Imported {
            status: status.to_owned(),
            message: String::new(),
            remarks: Remarks::default(),
            task: json!({}),
        };
        let (names, imported) =
            (run.map(|(name, _)| Name::parse(name).ok()), run.map(|(_, status)| result(status)));
        assert_eq!(worth_repeating(&names, &imported), [1, 0]);
    }
}
