//! `ordain zone delegation`.

use anyhow::ensure;
use clap::Args;
use ordain_client::Action;
use serde::Deserialize;
use serde_json::json;

use crate::cli::client::api::reply::Reply;
use crate::cli::client::api::resources::{HasPath as _, Zone};
use crate::cli::client::output::printable;
use crate::cli::client::{Client, Connection, note};
use crate::cli::{format_error_chain, print_stdout};

#[derive(Debug, Args)]
pub(in crate::cli) struct DelegationRequest {
    /// The names or ids of the zones.
    #[arg(value_name = "ZONE", required_unless_present = "all")]
    zones: Vec<String>,
    /// Check all zones of the token's project.
    #[arg(long, conflicts_with = "zones")]
    all: bool,
    /// Look in all projects.
    #[arg(long)]
    all_projects: bool,
    #[command(flatten)]
    api: Connection,
}

#[derive(Debug, Deserialize)]
struct Verdict {
    state: String,
    summary: String,
    faults: Vec<String>,
    notes: Vec<String>,
}

impl DelegationRequest {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        self.api.covering(self.all_projects).run(async |client| {
            let mut zones = Vec::new();
            if self.all {
                zones = client.list::<Zone>("/zones", &[("sort_key", Some("name"))], "zones").await?;
                zones.retain(|zone| zone.action != Action::Delete);
            }
            for name in &self.zones {
                zones.push(client.zone(name).await?);
            }
            check(client, &zones).await
        })
    }
}

/// Prints each result as it comes, or all of them as JSON.
async fn check(client: &Client, zones: &[Reply<Zone>]) -> anyhow::Result<()> {
    let (mut results, mut faulty, mut unknown) = (Vec::new(), 0, 0);
    for zone in zones {
        let verdict = match client.get::<Verdict>(&format!("{}/delegation", zone.path())).await {
            Ok(verdict) => verdict,
            Err(error) if zones.len() == 1 => return Err(error),
            Err(error) => {
                note(printable(&format!("{}: {}", zone.name, format_error_chain(&error))));
                unknown += 1;
                continue;
            }
        };
        ensure!(verdict.state != "off", "{}", printable(&verdict.summary));
        faulty += usize::from(!verdict.faults.is_empty());
        unknown += usize::from(verdict.state == "unknown");
        if !client.json {
            let faults = verdict.faults.iter().map(|text| format!("  fault: {text}"));
            let notes = verdict.notes.iter().map(|text| format!("  note: {text}"));
            for line in [format!("{}: {}", zone.name, verdict.summary)].into_iter().chain(faults).chain(notes)
            {
                print_stdout(printable(&line) + "\n")?;
            }
        }
        results.push(json!({"zone": zone.name, "delegation": verdict}));
    }
    client.print(&results, String::new)?;
    ensure!(faulty + unknown == 0, "zones: {}, with faults: {faulty}, not checked: {unknown}", zones.len());
    Ok(())
}
