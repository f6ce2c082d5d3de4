//! `ordain zone import` and `ordain zone export`.
//!
//! Invariant: an export replaces a file only once it is complete.

use std::collections::HashSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, ensure};
use bytes::Bytes;
use hyper::{Method, StatusCode};
use ordain::domain::dns::name::Name;
use ordain::domain::dns::zonefile::decode;
use ordain::domain::dns::zonefile::import::Rules;
use ordain::remote::http::encoded;
use serde_json::{Map, Value, json};

use super::local::{LocalZone, Reading, Remarks, without_parts};
use super::output::{printable, table, text};
use super::refusal::Refusal;
use super::{Client, path};

const IMPORTS: &str = "/zones/tasks/imports";
const EXPORTS: &str = "/zones/tasks/exports";

pub(super) async fn import_all(
    client: &Client,
    files: &[PathBuf],
    name: Option<&Name>,
    dnssec: &Map<String, Value>,
    reading: &Reading,
    wait: bool,
) -> anyhow::Result<()> {
    let mut rules = Rules::default();
    rules.is_signed = !dnssec.is_empty();
    let (files, mut results) = (without_parts(files, reading), Vec::new());
    for file in &files {
        let mut refused = Remarks::default();
        let import = async {
            let local = LocalZone::read(file, name.cloned(), reading)?.with_soa();
            local.admit(rules.clone(), &mut refused.warnings)?;
            let task = import(client, &local, local.name.as_ref().map(Name::as_str), dnssec).await?;
            let remarks = local.remarks_in(&task, rules.clone());
            if !client.json {
                local.print(&remarks);
            }
            let waited = if wait { until_imported(client, &task).await } else { Ok(()) };
            if let Err(error) = waited {
                return Ok((String::from("ERROR"), crate::cli::format_error_chain(&error), remarks, task));
            } else if reading.fails(remarks.warnings.len()) && text(&task, "status") == "COMPLETE" {
                let message =
                    String::from("the zone was created, but has warnings that only the server could find");
                return Ok((String::from("ERROR"), message, remarks, task));
            }
            let message = match text(&task, "status").as_str() {
                "COMPLETE" if !client.json => imported(&task),
                _ => local.localized(&text(&task, "message")),
            };
            anyhow::Ok((text(&task, "status"), message, remarks, task))
        };
        let outcome = import.await;
        let (status, message, Remarks { errors, warnings }, task) = outcome.unwrap_or_else(|error| {
            (String::from("ERROR"), crate::cli::format_error_chain(&error), refused, Value::Null)
        });
        results.push(json!({
            "file": file.to_string_lossy(), "status": status, "message": message, "errors": errors, "warnings": warnings,
            "task": task,
        }));
    }
    client.print(&results, || {
        table(&[("FILE", "file"), ("STATUS", "status"), ("MESSAGE", "message")], &results)
    })?;
    let failed = results.iter().filter(|result| text(result, "status") != "COMPLETE").count();
    ensure!(failed == 0, "{failed} of {} imports failed", files.len());
    Ok(())
}

/// The message of a complete import without its first warning, which is printed with the others.
pub(super) fn imported(task: &Value) -> String {
    text(task, "message").rsplit("; ").next().unwrap_or_default().to_owned()
}

/// Returns the finished task. `name` is absolute.
pub(super) async fn import(
    client: &Client,
    local: &LocalZone<'_>,
    name: Option<&str>,
    dnssec: &Map<String, Value>,
) -> anyhow::Result<Value> {
    let query = name.map(|name| format!("?name={}", encoded(name))).unwrap_or_default();
    let url = format!("{IMPORTS}{query}");
    let task = if dnssec.is_empty() {
        client.upload_zone_file(&url, local.content()).await?
    } else {
        let text = decode(local.content()).map_err(|finding| anyhow::anyhow!(finding.message))?;
        client.call(Method::POST, &url, Some(json!({"zonefile": text, "dnssec": dnssec}))).await?
    };
    client.poll(&path(IMPORTS, &task)).await?.context("the import was cancelled")
}

/// Waits until the zone of a finished import is served, if it has made one.
pub(super) async fn until_imported(client: &Client, task: &Value) -> anyhow::Result<()> {
    match text(task, "status") == "COMPLETE" {
        true => client
            .until_served(&format!("/zones/{}", encoded(&text(task, "zone_id"))), None)
            .await
            .context("the zone was created, but is not served in full"),
        false => Ok(()),
    }
}

pub(super) async fn export(client: &Client, zone: &str) -> anyhow::Result<()> {
    let file = download(client, &client.zone(zone).await?).await?;
    match std::io::stdout().write_all(&file) {
        Err(error) if error.kind() == std::io::ErrorKind::BrokenPipe => Ok(()),
        written => written.context("failed to write to standard output"),
    }
}

/// Writes each primary zone to a file of its own. Goes on after a failure.
pub(super) async fn export_all(client: &Client, folder: &Path) -> anyhow::Result<()> {
    // The oldest first, so that a zone keeps its file when another of its name is created.
    let zones = client.list("/zones", &[], ("zones", "id")).await?;
    std::fs::create_dir_all(folder).with_context(|| format!("failed to create {}", folder.display()))?;
    let (mut results, mut taken) = (Vec::new(), HashSet::new());
    for zone in &zones {
        let name = text(zone, "name");
        let mut file = None;
        let (status, message) = if text(zone, "type") != "PRIMARY" {
            ("SKIPPED", String::from("not a primary zone"))
        } else if text(zone, "action") == "DELETE" {
            ("SKIPPED", String::from("being deleted"))
        } else {
            let mut stem = name.to_ascii_lowercase();
            if !taken.insert(safe_name(&stem)) {
                stem += &format!("{}.", text(zone, "id"));
            }
            let target = folder.join(format!("{}zone", safe_name(&stem)));
            file = Some(target.to_string_lossy().into_owned());
            match download(client, zone).await.and_then(|content| replace(&target, &content)) {
                Ok(()) => ("COMPLETE", String::new()),
                Err(error) => ("ERROR", crate::cli::format_error_chain(&error)),
            }
        };
        results.push(json!({"zone": name, "file": file, "status": status, "message": message}));
    }
    results.sort_by_key(|result| text(result, "zone"));
    let columns = [("ZONE", "zone"), ("FILE", "file"), ("STATUS", "status"), ("MESSAGE", "message")];
    client.print(&results, || table(&columns, &results))?;
    let failed = results.iter().filter(|result| text(result, "status") == "ERROR").count();
    ensure!(failed == 0, "{failed} of {} exports failed", zones.len());
    Ok(())
}

/// The name of an RFC 2317 zone has a slash.
fn safe_name(name: &str) -> String {
    name.replace(|c: char| !c.is_ascii_alphanumeric() && c != '.' && c != '-', "_")
}

fn replace(file: &Path, content: &[u8]) -> anyhow::Result<()> {
    // A hidden name, which `DIR/*` does not match.
    let partial = file.with_file_name(format!(".ordain-export-{}", std::process::id()));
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

async fn download(client: &Client, zone: &Value) -> anyhow::Result<Bytes> {
    let start = format!("{}/tasks/export", path("/zones", zone));
    let path = path(EXPORTS, &client.call(Method::POST, &start, None).await.map_err(explain_forbidden)?);
    let file = async {
        let task = client.poll(&path).await?.context("the export was cancelled")?;
        ensure!(
            text(&task, "status") == "COMPLETE",
            "the export failed: {}",
            printable(&text(&task, "message"))
        );
        client.download_zone_file(&format!("{path}/export")).await
    };
    let file = file.await;
    if let Err(error) = client.call(Method::DELETE, &path, None).await {
        crate::cli::warn(format_args!("failed to delete the export task: {error}"));
    }
    file
}
