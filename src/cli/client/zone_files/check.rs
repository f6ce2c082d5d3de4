//! `ordain zone check`: prints the errors and the warnings of zone files, or the warnings of hosted zones.
//!
//! Invariant: files are checked without a server and without a database.

use std::collections::HashSet;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, ensure};
use clap::Args;
use ordain_client::ZoneKind;
use ordain_config::designate::Needs;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::zonefile::import::Rules;
use ordain_net::http::encoded;
use serde::Deserialize;
use serde_json::{Value, json};

use super::local::{LocalZone, Reading, Remarks, file_name, without_parts};
use crate::cli::client::api::reply::nullable;
use crate::cli::client::api::resources::{HasPath as _, Warning, Zone};
use crate::cli::client::output::printable;
use crate::cli::client::{Client, Connection, names};
use crate::cli::{Configured, format_error_chain, print_stdout};

#[derive(Debug, Args)]
pub(in crate::cli) struct Check {
    /// Zone files, folders of them, or - for standard input. With --hosted, the names or ids of zones.
    #[arg(value_name = "FILE", required_unless_present = "hosted")]
    subjects: Vec<PathBuf>,
    /// Check zones on the server: those that are named, or else all.
    #[arg(long, conflicts_with_all = ["name", "quotas", "include_root"])]
    hosted: bool,
    /// The zone's name, for a single file that has only relative names.
    #[arg(long, value_name = "NAME", value_parser = zone_name)]
    name: Option<Name>,
    /// Also apply the configured default quotas. A project may have others.
    #[arg(long)]
    quotas: bool,
    #[command(flatten)]
    reading: Reading,
    #[command(flatten)]
    from: Configured,
    #[command(flatten)]
    api: Connection,
}

/// One page of a hosted zone's warnings.
#[derive(Debug, Deserialize)]
struct WarningsPage {
    warnings: Vec<Warning>,
    /// Requests the next page. Null on the last one.
    #[serde(deserialize_with = "nullable")]
    marker: Option<String>,
}

/// Prints each result as it comes, or all of them as JSON.
struct Printer<'a> {
    reading: &'a Reading,
    is_json: bool,
    /// Lines start with their file, because there may be several.
    names_subjects: bool,
    results: Vec<Value>,
    has_failed: bool,
}

impl Printer<'_> {
    fn add(&mut self, subject: &str, remarks: &Remarks, verdict: &str) -> anyhow::Result<()> {
        let Remarks { errors, warnings } = remarks;
        self.has_failed |= !errors.is_empty() || self.reading.fails(warnings.len());
        if self.is_json {
            self.results.push(json!({"subject": subject, "errors": errors, "warnings": warnings}));
            return Ok(());
        }
        let prefix = if self.names_subjects { format!("{}: ", printable(subject)) } else { String::new() };
        let lines: String = remarks.lines().map(|line| format!("{prefix}{line}\n")).collect();
        print_stdout(format_args!(
            "{lines}{}errors: {}, warnings: {}\n",
            printable(verdict),
            errors.len(),
            warnings.len()
        ))
    }
}

impl Check {
    pub(in crate::cli) fn run(mut self) -> anyhow::Result<ExitCode> {
        // Any user may check a file, also one who may not read the server's configuration.
        if !self.quotas {
            self.from.ignore_init_file();
        }
        let names_subjects = !self.hosted && !matches!(self.subjects.as_slice(), [file] if !file.is_dir());
        let mut printer = Printer {
            reading: &self.reading,
            is_json: self.api.json,
            names_subjects,
            results: Vec::new(),
            has_failed: false,
        };
        if self.hosted {
            self.api.run(async |client| hosted(client, &self.subjects, &mut printer).await)?;
        } else {
            ensure!(self.name.is_none() || !names_subjects, "--name needs exactly one file");
            self.files(&mut printer)?;
        }
        if printer.is_json {
            print_stdout(crate::cli::client::output::pretty_json(&printer.results)?)?;
        }
        Ok(if printer.has_failed { ExitCode::FAILURE } else { ExitCode::SUCCESS })
    }

    fn files(&self, printer: &mut Printer<'_>) -> anyhow::Result<()> {
        let settings = self.from.settings(Needs::NOTHING)?;
        let (central, mut rules) = (settings.central, Rules::default());
        rules.supported = central.supported_record_type;
        (rules.min_ttl, rules.max_name_len) = (central.min_ttl, central.max_recordset_name_len);
        if self.quotas {
            rules.quotas = central.quotas;
        }
        for subject in &without_parts(&self.subjects, &self.reading) {
            let files =
                if subject.is_dir() { zone_files(subject, &self.reading)? } else { vec![subject.clone()] };
            for file in files {
                let (verdict, remarks) = match LocalZone::read(&file, self.name.clone(), &self.reading) {
                    Ok(local) => local.with_soa().check(rules.clone(), |name| central.zones.lists(name)),
                    Err(error) if !printer.names_subjects => return Err(error),
                    Err(error) => {
                        (None, Remarks { errors: vec![format_error_chain(&error)], warnings: Vec::new() })
                    }
                };
                let verdict = match verdict {
                    Some((zone, size)) => format!(
                        "{zone} can be imported; recordsets: {}, records: {}, ",
                        size.sets, size.records
                    ),
                    None => format!("{} cannot be imported; ", file.display()),
                };
                printer.add(&file.to_string_lossy(), &remarks, &verdict)?;
            }
        }
        Ok(())
    }
}

/// The files below a folder that have an SOA record or end in `.zone`, apart from hidden and included ones.
fn zone_files(folder: &Path, reading: &Reading) -> anyhow::Result<Vec<PathBuf>> {
    let (mut folders, mut files, mut included) = (vec![folder.to_owned()], Vec::new(), HashSet::new());
    while let Some(folder) = folders.pop() {
        for entry in
            std::fs::read_dir(&folder).with_context(|| format!("failed to read {}", folder.display()))?
        {
            let (entry, is_hidden) = (entry?, |path: &Path| file_name(path).starts_with('.'));
            let path = entry.path();
            if entry.file_type()?.is_dir() && !is_hidden(&path) {
                folders.push(path);
            } else if path.is_file() && !is_hidden(&path) {
                let local = LocalZone::read(&path, None, reading);
                included.extend(local.iter().flat_map(LocalZone::included).cloned());
                // A file that cannot be read, or whose $INCLUDE fails, is kept so that the check reports its error.
                if local.as_ref().map_or(true, LocalZone::has_soa)
                    || path.extension().is_some_and(|end| end == "zone")
                {
                    files.push(path.clone());
                }
            }
        }
    }
    files.retain(|file| !file.canonicalize().is_ok_and(|file| included.contains(&file)));
    ensure!(
        !files.is_empty(),
        "{} has no zone file: none has an SOA record or ends in .zone",
        folder.display()
    );
    files.sort();
    Ok(files)
}

async fn hosted(client: &Client, wanted: &[PathBuf], printer: &mut Printer<'_>) -> anyhow::Result<()> {
    let mut zones = Vec::new();
    if wanted.is_empty() {
        zones = client
            .list::<Zone>("/zones", &[("sort_key", Some("name")), ("type", Some("PRIMARY"))], "zones")
            .await?;
    }
    for name in wanted {
        let zone = client.zone(&name.to_string_lossy()).await?;
        ensure!(zone.kind == ZoneKind::Primary, "{} is not a primary zone", zone.name);
        zones.push(zone);
    }
    for zone in &zones {
        let (first, mut remarks) = (format!("{}/warnings", zone.path()), Remarks::default());
        let mut next = Some(first.clone());
        while let Some(url) = next {
            let page = client.get::<WarningsPage>(&url).await?;
            let messages = page.warnings.iter().map(|warning| warning.message.clone());
            remarks.warnings.extend(messages.filter(|message| printer.reading.shows(message)));
            next = page.marker.as_deref().map(|marker| format!("{first}?marker={}", encoded(marker)));
        }
        let name = &zone.name;
        printer.add(name, &remarks, &format!("{name} was checked; "))?;
    }
    Ok(())
}

fn zone_name(text: &str) -> Result<Name, String> {
    names::new_zone(text).map_err(|error| format_error_chain(&error))
}
