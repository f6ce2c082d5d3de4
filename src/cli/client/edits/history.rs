//! `ordain zone history`: the changes of one zone or of all, as diffs that fit a terminal.

use std::num::NonZeroUsize;

use anyhow::ensure;
use clap::Args;
use serde::Deserialize;
use serde_json::Value;

use super::plan::{self, Sides};
use crate::cli::client::api::reply::Reply;
use crate::cli::client::api::resources::{Altered, HasPath as _};
use crate::cli::client::output::{printable, text};
use crate::cli::client::{Connection, names, note};

const DEFAULT_LIMIT_OF_ALL: usize = 50;
const WIDTH: usize = 80;
const CONTINUATION: &str = "      ";

#[derive(Debug, Args)]
pub(in crate::cli) struct History {
    /// The zone's name or id.
    #[arg(required_unless_present = "all")]
    zone: Option<String>,
    /// List what users have changed in all zones, newest first, with the zones' creation and deletion.
    #[arg(long, conflicts_with = "zone")]
    all: bool,
    /// Only changes from this date or time (UTC) on or, for one zone, after this serial.
    #[arg(long, value_name = "SERIAL|TIME")]
    since: Option<String>,
    /// Only changes of the recordsets with this name; * matches any characters. With --all, a name without
    /// a final dot matches all names that begin with those labels.
    #[arg(long)]
    name: Option<String>,
    /// With --all, only the changes by the user with this id, or the token or update key with this name.
    #[arg(long, conflicts_with = "zone")]
    user: Option<String>,
    /// Leave out the changes by update keys, such as those of a DHCP server.
    #[arg(long)]
    no_update_keys: bool,
    /// List only so many of the newest changes. With --all, the default is 50.
    #[arg(long)]
    limit: Option<NonZeroUsize>,
    #[command(flatten)]
    api: Connection,
}

#[derive(Debug, Deserialize)]
struct Change {
    /// Missing if a rollback cannot reach the state before this change, and in the list of all zones.
    previous_serial: Option<u32>,
    /// Present only for a step of DNSSEC.
    dnssec: Option<String>,
    /// Only the list of all zones has it.
    event: Option<String>,
    /// Present only for a part of an edit of many zones.
    edit_id: Option<String>,
    recordsets: Vec<ChangedRecordset>,
    /// Present only if the zone's TTL changes.
    zone_ttl: Option<Altered<u32>>,
    /// Present only if the change is too large to be listed with its records.
    #[serde(default)]
    shortened: bool,
}

#[derive(Debug, Deserialize)]
struct ChangedRecordset {
    name: String,
    #[serde(rename = "type")]
    kind: String,
    #[serde(flatten)]
    sides: Sides,
}

impl History {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        let Self { zone, since, name, user, no_update_keys, limit, api, .. } = self;
        let keys = ("update_keys", no_update_keys.then_some("false"));
        api.run(async |client| {
            if let Some(zone) = zone {
                let zone = client.zone(&zone).await?;
                let name = name.map(|name| names::owner(&name, None, &zone.name)).transpose()?;
                let filters = [("since", since.as_deref()), ("name", name.as_deref()), keys];
                let url = format!("{}/changes", zone.path());
                let Some(limit) = limit.map(NonZeroUsize::get) else {
                    let changes = client.list(&url, &filters, "changes").await?;
                    return client.print(&changes, || describe(&changes));
                };
                let filters = [filters.as_slice(), &[("sort_dir", Some("desc"))]].concat();
                let mut changes = client
                    .read_beyond(client.listing(&url, &filters, "changes").largest_pages(), limit)
                    .await?;
                let has_more = changes.len() > limit;
                changes.truncate(limit);
                changes.reverse();
                client.print(&changes, || describe(&changes))?;
                if has_more {
                    note_limit(limit);
                }
                return Ok(());
            }
            let limit = limit.map_or(DEFAULT_LIMIT_OF_ALL, NonZeroUsize::get);
            let name = name.as_deref().map(in_any_zone).transpose()?;
            let filters = [
                ("since", since.as_deref()),
                ("name", name.as_deref()),
                ("user", user.as_deref()),
                keys,
                ("limit", Some("max")),
            ];
            let mut changes =
                client.read_beyond(client.listing("/changes", &filters, "changes"), limit).await?;
            let has_more = changes.len() > limit;
            changes.truncate(limit);
            client.print(&changes, || describe(&changes))?;
            if has_more {
                note_limit(limit);
            }
            Ok(())
        })
    }
}

fn note_limit(limit: usize) {
    note(format_args!("These are the newest {limit} changes; --limit lists more."));
}

/// The pattern for a name that may be relative to any zone, or full without its final dot.
fn in_any_zone(name: &str) -> anyhow::Result<String> {
    ensure!(name != "@", "with --all, --name needs a full name in place of @");
    let name = names::ascii(name)?;
    Ok(if name.ends_with(['.', '*']) { name } else { format!("{name}.*") })
}

/// When, where and by whom a change was made.
pub(in crate::cli::client) fn headline(change: &Value) -> String {
    let time = text(change, "created_at").trim_end_matches(".000000").replace('T', " ");
    let fields = [("", "zone_name"), ("change ", "generation"), ("serial ", "serial"), ("by ", "user_id")];
    let fields = fields.map(|(label, field)| (label, text(change, field)));
    fields
        .iter()
        .filter(|(_, value)| !value.is_empty())
        .fold(time, |line, (label, value)| format!("{line}  {label}{value}"))
}

fn describe(changes: &[Reply<Change>]) -> String {
    if changes.is_empty() {
        return "No changes.\n".into();
    }
    let start = changes.first().and_then(|change| change.previous_serial);
    let mut lines = Vec::from_iter(start.map(|serial| format!("serial {serial} (before these changes)")));
    for change in changes {
        lines.push(headline(&change.json));
        lines.extend(change.edit_id.iter().map(|id| format!("  edit {id}")));
        lines.extend(change.dnssec.iter().map(|step| format!("  DNSSEC: {step}")));
        match change.event.as_deref() {
            None | Some("records") => {}
            Some("settings") => lines.push("  changed the zone's settings".into()),
            Some(event) => lines.push(format!("  {event} the zone")),
        }
        lines.extend(change.zone_ttl.iter().map(|ttl| format!("  {}", plan::ttl_line(ttl))));
        if change.shortened {
            lines.push("  too large to show; its first recordsets are:".into());
            lines.extend(change.recordsets.iter().map(|set| format!("  {} {}", set.name, set.kind)));
            continue;
        }
        for ChangedRecordset { name, kind, sides } in &change.recordsets {
            lines.extend(sides.diff(name, kind).iter().map(|line| format!("  {line}")));
        }
    }
    lines.iter().map(|line| wrapped(&printable(line))).collect()
}

/// Breaks a line after spaces, and within a word that no line can hold.
fn wrapped(line: &str) -> String {
    let (mut out, mut column) = (String::new(), 0);
    for word in line.split_inclusive(' ') {
        for piece in Vec::from_iter(word.chars()).chunks(WIDTH - CONTINUATION.len()) {
            if column + piece.len() > WIDTH {
                out.extend(["\n", CONTINUATION]);
                column = CONTINUATION.len();
            }
            out.extend(piece);
            column += piece.len();
        }
    }
    out + "\n"
}
