//! The tasks that import and export zone files, and `ordain zone export`.
//!
//! Invariant: an export replaces a file only once it is complete.

use std::collections::HashSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use hyper::{Method, StatusCode};
use ordain_client::{Action, ZoneKind};
use ordain_domain::dns::zonefile::{Finding, decode};
use ordain_net::http::encoded;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::local::{LocalZone, Reading};
use crate::cli::client::api::refusal::Refusal;
use crate::cli::client::api::reply::{Reply, nullable};
use crate::cli::client::api::resources::{ServerFindings, Zone};
use crate::cli::client::many::{Interrupt, each};
use crate::cli::client::output::{table, text};
use crate::cli::client::{Client, path};

const IMPORTS: &str = "/zones/tasks/imports";

/// An import that has been started.
#[derive(Debug, Deserialize)]
struct Started {
    id: String,
}

/// An import that has ended, with its findings in the form that a local check has.
#[derive(Debug, Deserialize)]
pub(in crate::cli::client) struct Task {
    pub(in crate::cli::client) status: String,
    #[serde(deserialize_with = "nullable")]
    message: Option<String>,
    /// Null if an import has failed.
    #[serde(deserialize_with = "nullable")]
    zone_id: Option<String>,
    // Designate reports no findings.
    #[serde(default)]
    errors: Vec<Finding>,
    #[serde(default)]
    total_errors: usize,
    #[serde(default)]
    warnings: Vec<Finding>,
    #[serde(default)]
    total_warnings: usize,
}

impl Task {
    pub(in crate::cli::client) fn is_complete(&self) -> bool {
        self.status == "COMPLETE"
    }

    pub(in crate::cli::client) fn message(&self) -> &str {
        self.message.as_deref().unwrap_or_default()
    }

    /// The errors, and then the warnings.
    pub(in crate::cli::client) fn findings(&self) -> [ServerFindings<'_>; 2] {
        [
            ServerFindings { listed: &self.errors, total: self.total_errors },
            ServerFindings { listed: &self.warnings, total: self.total_warnings },
        ]
    }
}

/// The message of a complete import without its first warning, which is printed with the others.
pub(in crate::cli::client) fn imported(task: &Task) -> String {
    task.message().rsplit("; ").next().unwrap_or_default().to_owned()
}

/// Returns the finished task. `name` is absolute.
pub(in crate::cli::client) async fn import(
    client: &Client,
    local: &LocalZone<'_>,
    name: Option<&str>,
    dnssec: &Map<String, Value>,
    force: bool,
) -> anyhow::Result<Reply<Task>> {
    let mut query = Vec::from_iter(name.map(|name| format!("name={}", encoded(name))));
    query.extend(force.then(|| String::from("force=true")));
    let url = if query.is_empty() { IMPORTS.to_owned() } else { format!("{IMPORTS}?{}", query.join("&")) };
    let task: Reply<Started> = if dnssec.is_empty() {
        client.upload_zone_file(&url, local.content()).await?
    } else {
        let text = decode(local.content()).map_err(|finding| anyhow::anyhow!(finding.message))?;
        client.call(Method::POST, &url, Some(json!({"zonefile": text, "dnssec": dnssec}))).await?
    };
    let ended = client.poll(&path(IMPORTS, &task.id)).await;
    ended
        .context("the import was accepted, and may still create the zone")?
        .context("the import was cancelled")
}

/// The warnings about the parent zone's records that the zone of a finished import hides.
pub(super) async fn hidden_in_parent(client: &Client, task: &Task, reading: &Reading) -> Vec<String> {
    let Some(id) = task.zone_id.as_deref() else { return Vec::new() };
    let Some(status) = client.propagation(id).await else { return Vec::new() };
    // The other warnings are about the zone's own records, which the import has checked.
    let is_hidden = |text: &str| text.ends_with("[below_child_zone]") || text.ends_with("[below_delegation]");
    status.warnings.iter().filter(|text| is_hidden(text) && reading.shows(text)).cloned().collect()
}

/// Waits until the zone of a finished import is served, if it has made one.
pub(in crate::cli::client) async fn until_imported(
    client: &Client,
    task: &Task,
    interrupt: &Interrupt,
) -> anyhow::Result<()> {
    if !task.is_complete() {
        return Ok(());
    }
    let id = task.zone_id.as_deref().context("the import is complete, but its zone_id is null")?;
    interrupt
        .ends(client.until_served(&path("/zones", id), None))
        .await
        .context("the zone was created, but is not served in full")
}

pub(in crate::cli::client) async fn export(client: &Client, zone: &str) -> anyhow::Result<()> {
    let zone = client.zone(zone).await?;
    let file = download(client, &zone).await?;
    match std::io::stdout().write_all(&file) {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        written => written.context("failed to write to standard output"),
    }
}

/// Writes each primary zone to a file of its own. Goes on after a failure.
pub(in crate::cli::client) async fn export_all(client: &Client, folder: &Path) -> anyhow::Result<()> {
    // The list begins with the oldest zone. Of several zones with one name, the oldest therefore gets the plain file
    // name, and keeps it from one export to the next.
    let zones = client.list::<Zone>("/zones", &[], "zones").await?;
    std::fs::create_dir_all(folder).with_context(|| format!("failed to create {}", folder.display()))?;
    let mut taken = HashSet::new();
    let targets = zones.iter().map(|zone| {
        let target = if zone.kind != ZoneKind::Primary {
            Err("not a primary zone")
        } else if zone.action == Action::Delete {
            Err("being deleted")
        } else {
            let mut stem = zone.name.to_ascii_lowercase();
            if !taken.insert(safe_name(&stem)) {
                stem += &format!("{}.", zone.id);
            }
            Ok(folder.join(format!("{}zone", safe_name(&stem))))
        };
        (zone, target)
    });
    let mut results = each(
        "Exporting",
        targets.collect(),
        async |(zone, target): (&Reply<Zone>, Result<PathBuf, &str>)| {
            let (status, message) = match &target {
                Err(reason) => ("SKIPPED", (*reason).to_owned()),
                Ok(file) => match save(client, zone, file.clone()).await {
                    Ok(()) => ("COMPLETE", String::new()),
                    Err(error) => ("ERROR", crate::cli::format_error_chain(&error)),
                },
            };
            let file = target.ok().map(|file| file.to_string_lossy().into_owned());
            Ok(json!({"zone": zone.name, "file": file, "status": status, "message": message}))
        },
    )
    .await?;
    let failed = results.iter().filter(|result| text(result, "status") == "ERROR").count();
    results.sort_by_cached_key(|result| text(result, "zone"));
    let columns = [("ZONE", "zone"), ("FILE", "file"), ("STATUS", "status"), ("MESSAGE", "message")];
    client.print(&results, || table(&columns, &results))?;
    ensure!(failed == 0, "{failed} of {} exports failed", zones.len());
    Ok(())
}

/// Replaces the characters of a zone's name that are unsafe in a file name, such as the slash of an RFC 2317 zone.
fn safe_name(name: &str) -> String {
    name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.' && c != '-', "_")
}

async fn save(client: &Client, zone: &Zone, file: PathBuf) -> anyhow::Result<()> {
    let content = download(client, zone).await?;
    // The other zones go on while this one waits for the disk.
    tokio::task::spawn_blocking(move || replace(&file, &content)).await?
}

fn replace(file: &Path, content: &[u8]) -> anyhow::Result<()> {
    // A hidden name, which `DIR/*` does not match.
    let partial = file.with_file_name(format!(".ordain-export-{}", uuid::Uuid::new_v4()));
    let write = || {
        let mut out = std::fs::File::create_new(&partial)?;
        if let Ok(old) = std::fs::metadata(file) {
            out.set_permissions(old.permissions())?;
        }
        out.write_all(content)?;
        out.sync_all()?;
        std::fs::rename(&partial, file)
    };
    write().inspect_err(|_| drop(std::fs::remove_file(&partial))).context("failed to write the file")
}

fn explain_forbidden(error: anyhow::Error) -> anyhow::Error {
    match error.downcast_ref::<Refusal>().is_some_and(|refusal| refusal.status == StatusCode::FORBIDDEN) {
        true => error.context(
            "by default an export needs the role member in the zone's project, and a token without rules; \
             `ordain record list` needs only the role reader",
        ),
        false => error,
    }
}

async fn download(client: &Client, zone: &Zone) -> anyhow::Result<Vec<u8>> {
    let export = client.explain(client.api.start_export(&zone.id).await).map_err(explain_forbidden)?;
    let file = client.api.download_export(&export.id).await;
    if let Err(error) = client.explain(client.api.delete_export(&export.id).await) {
        crate::cli::warn(format_args!("failed to delete the export task: {error}"));
    }
    client.explain(file).map(String::into_bytes)
}
