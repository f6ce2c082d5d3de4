//! The commands that search or edit whole zones: `record find`, `record replace`, `zone merge`, `zone undo` and
//! `zone create --like`.

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read as _;
use std::path::PathBuf;

use anyhow::{Context as _, anyhow, ensure};
use clap::Args;
use ordain_client::{Action, ZoneKind};
use ordain_domain::dns::zonefile::decode;
use ordain_domain::zone::edit_id::EditId;
use ordain_domain::zone::file_plan::edits::snippet::Role;
use serde::Deserialize;
use serde_json::{Value, json};

use super::review::{Consent, Review};
use crate::cli::client::api::reply::Reply;
use crate::cli::client::api::resources::{Session, Zone};
use crate::cli::client::many::each;
use crate::cli::client::output::{Column, printable, table, text};
use crate::cli::client::{Changing, Client, Connection, names};
use crate::cli::database_name::print_as;

const MATCH_COLUMNS: [Column; 4] =
    [("ZONE", "zone_name"), ("NAME", "name"), ("TYPE", "type"), ("RECORD", "record")];

#[derive(Debug, Args)]
pub(in crate::cli) struct Find {
    /// An IP address or a full host name, in any spelling.
    value: String,
    /// Only this zone, by name or id; * matches any characters. Repeatable.
    #[arg(long = "zone", value_name = "ZONE")]
    zones: Vec<String>,
    #[command(flatten)]
    api: Connection,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct Replace {
    /// An IP address or a full host name, in any spelling.
    old: String,
    /// An address of the same family, or another host name.
    new: String,
    /// Only this zone, by name or id; * matches any characters. Repeatable.
    #[arg(long = "zone", value_name = "ZONE", default_value = "*")]
    zones: Vec<String>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    options: Changing,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct Merge {
    /// A file with lines of a zone file or a provider's table, whose names are relative to each zone; - is standard input.
    snippet: PathBuf,
    /// What each column holds, such as name,ignore,value.
    #[arg(long, value_name = "ROLES", value_delimiter = ',')]
    columns: Vec<Role>,
    /// Let the snippet's SPF policy and TTLs replace each zone's.
    #[arg(long)]
    replace: bool,
    /// Add the snippet's MX records to each zone's, instead of replacing those.
    #[arg(long)]
    keep_mx: bool,
    /// Each zone's name or id; * matches any characters.
    #[arg(required = true)]
    zones: Vec<String>,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    options: Changing,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct Undo {
    /// Each zone's name or id.
    #[arg(required_unless_present = "edit")]
    zones: Vec<String>,
    /// Undo this edit in all its zones. A merge or a replacement prints its id. Safe to repeat.
    #[arg(long, value_name = "ID", conflicts_with_all = ["zones", "change"])]
    edit: Option<EditId>,
    /// For one zone, a change's number from `ordain zone history`. Defaults to each zone's last change by a user or an
    /// update key, which may be an undo.
    #[arg(long, value_name = "NUMBER")]
    change: Option<u64>,
    /// Undo in the zones of any project. Only for an admin.
    #[arg(long)]
    all_projects: bool,
    #[command(flatten)]
    consent: Consent,
    #[command(flatten)]
    options: Changing,
}

/// The zone of a listed change.
#[derive(Deserialize)]
struct ChangedZone {
    zone_id: String,
    zone_name: String,
    zone_deleted: bool,
}

/// A record that has a value.
#[derive(Clone, Deserialize)]
struct Match {
    zone_id: String,
}

struct Chosen {
    zones: Vec<Reply<Zone>>,
    /// The names of the zones that a pattern matches, but does not select.
    skipped: BTreeSet<String>,
}

impl Find {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        self.api.run(async |client| {
            let mut found = if self.zones.is_empty() {
                search_all(client, &self.value, &client.list::<Zone>("/zones", &[], "zones").await?).await?
            } else {
                search_each(client, &self.value, chosen(client, &self.zones, |_, _| true).await?.zones.iter())
                    .await?
            };
            found.sort_by_cached_key(|one| MATCH_COLUMNS.map(|(_, field)| text(&one.json, field)));
            client.print(&found, || table(&MATCH_COLUMNS, &found))
        })
    }
}

async fn search(client: &Client, value: &str, zone: Option<&str>) -> anyhow::Result<Vec<Reply<Match>>> {
    let filters = [("value", Some(value)), ("zone_id", zone)];
    client.read_beyond(client.listing("/record_matches", &filters, "matches"), usize::MAX).await
}

async fn search_each(
    client: &Client,
    value: &str,
    zones: impl Iterator<Item = &Reply<Zone>>,
) -> anyhow::Result<Vec<Reply<Match>>> {
    let found = each("Searching", zones.collect(), async |zone: &Reply<Zone>| {
        search(client, value, Some(&zone.id)).await
    });
    Ok(found.await?.concat())
}

/// Searches the project's recordsets. That misses what other projects own in a shared zone, so those of `zones` are
/// searched one by one.
async fn search_all(
    client: &Client,
    value: &str,
    zones: &[Reply<Zone>],
) -> anyhow::Result<Vec<Reply<Match>>> {
    let shared = zones.iter().filter(|zone| zone.json.get("shared") == Some(&Value::Bool(true)));
    let ids: BTreeSet<&String> = shared.clone().map(|zone| &zone.id).collect();
    let mut found = search(client, value, None).await?;
    found.retain(|one| !ids.contains(&one.zone_id));
    found.extend(search_each(client, value, shared).await?);
    Ok(found)
}

impl Replace {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        edit_all(
            &self.zones,
            json!({"replace": {"old": self.old, "new": self.new}}),
            self.consent,
            self.options,
        )
    }
}

impl Merge {
    pub(in crate::cli) fn run(self) -> anyhow::Result<()> {
        let mut input = Vec::new();
        let bytes = match self.snippet.as_os_str() == "-" {
            true => std::io::stdin().read_to_end(&mut input).map(|_| input),
            false => std::fs::read(&self.snippet),
        };
        let file = self.snippet.display();
        let snippet = decode(bytes.with_context(|| format!("failed to read {file}"))?)
            .map_err(|error| anyhow!("{file}: {}", error.message))?;
        let mut merge = json!({"snippet": snippet, "replace": self.replace});
        // A server of 0.7.0 refuses these members, even with their defaults.
        if let Some(members) = merge.as_object_mut() {
            members.extend(self.keep_mx.then(|| ("keep_mx".into(), true.into())));
            members.extend((!self.columns.is_empty()).then(|| ("columns".into(), json!(self.columns))));
        }
        edit_all(&self.zones, json!({"merge": merge}), self.consent, self.options)
    }
}

impl Undo {
    pub(in crate::cli) fn run(self) -> anyhow::Result<()> {
        let options = Changing { api: self.options.api.covering(self.all_projects), ..self.options };
        if let Some(id) = self.edit {
            return undo_edit(id, self.consent, options);
        }
        ensure!(
            !self.zones.concat().contains('*'),
            "name each zone, because a pattern would also undo unrelated changes"
        );
        ensure!(
            self.change.is_none() || self.zones.len() == 1,
            "--change takes one zone, because each zone numbers its changes"
        );
        edit_all(&self.zones, json!({"undo": {"generation": self.change}}), self.consent, options)
    }
}

fn undo_edit(id: EditId, consent: Consent, Changing { wait, api }: Changing) -> anyhow::Result<()> {
    let id = id.to_string();
    api.run(async |client| {
        let filters = [("edit_id", Some(id.as_str())), ("limit", Some("max"))];
        let changes = client
            .read_beyond(client.listing::<ChangedZone>("/changes", &filters, "changes"), usize::MAX)
            .await?;
        ensure!(
            !changes.is_empty(),
            "the history of your zones has no edit {id}; an admin can look in all with --all-projects"
        );
        let (deleted, present): (Vec<_>, Vec<_>) = changes.iter().partition(|one| one.zone_deleted);
        for name in BTreeSet::from_iter(deleted.iter().map(|one| printable(&one.zone_name))) {
            crate::cli::warn(format_args!("{name} is skipped, because it is deleted"));
        }
        let ids: BTreeSet<_> = present.iter().map(|one| one.zone_id.clone()).collect();
        for name in of_other_projects(client, &id, &ids).await {
            crate::cli::warn(format_args!(
                "{name} is skipped, because it is another project's; use --all-projects"
            ));
        }
        ensure!(!ids.is_empty(), "all zones of the edit {id} are deleted");
        let mut zones =
            each("Reading", Vec::from_iter(ids), async |zone: String| client.zone(&zone).await).await?;
        zones.sort_by_cached_key(|zone| zone.name.clone());
        let edit = json!({"undo": {"edit_id": id}});
        Review { client, consent, wait, edit, new_zone: None }.run(&zones).await
    })
}

/// The zones of an edit that the caller sees only with `--all-projects`. A caller without that right finds none.
async fn of_other_projects(client: &Client, edit: &str, seen: &BTreeSet<String>) -> BTreeSet<String> {
    let filters = [("edit_id", Some(edit)), ("limit", Some("max")), ("all_projects", Some("true"))];
    let all =
        client.read_beyond(client.listing::<ChangedZone>("/changes", &filters, "changes"), usize::MAX).await;
    let others = all.iter().flatten().filter(|one| !one.zone_deleted && !seen.contains(&one.zone_id));
    others.map(|one| printable(&one.zone_name)).collect()
}

/// Creates the zone that `body` describes, with the records of `source` and by default its TTL.
pub(in crate::cli::client) fn create_like(
    source: &str,
    (url, mut body): (&'static str, Value),
    consent: Consent,
    Changing { wait, api }: Changing,
) -> anyhow::Result<()> {
    api.run(async |client| {
        let source = client.zone(source).await?;
        if let (Some(fields), Some(ttl)) = (body.as_object_mut(), source.json.get("ttl")) {
            fields.entry("ttl").or_insert_with(|| ttl.clone());
        }
        let edit = json!({"copy": {"name": body.get("name")}});
        Review { client, consent, wait, edit, new_zone: Some((url, body)) }.run(&[source]).await
    })
}

fn edit_all(
    zones: &[String],
    edit: Value,
    consent: Consent,
    Changing { wait, api }: Changing,
) -> anyhow::Result<()> {
    let prints_notes = !api.wants_json();
    api.run(async |client| {
        // A replacement changes only the caller's own recordsets, so it is right in every zone.
        let is_merge = edit.get("merge").is_some();
        let session = if is_merge { Some(client.get::<Session>("/session").await?) } else { None };
        let is_meant = |pattern: &str, zone: &Zone| {
            session.as_ref().is_none_or(|session| {
                zone.project_id == session.project_id && (!is_reverse(&zone.name) || is_reverse(pattern))
            })
        };
        let covers_all = zones == ["*"];
        let Chosen { zones, skipped } = chosen(client, zones, is_meant).await?;
        if prints_notes && !skipped.is_empty() {
            let names = Vec::from_iter(skipped).join(", ");
            print_as(
                "note",
                format_args!("shared and reverse zones are skipped unless you name them: {names}"),
            );
        }
        let mut unaffected = BTreeSet::new();
        // If the search fails, the plans say why.
        if let Some(old) = edit.pointer("/replace/old").and_then(Value::as_str).filter(|_| covers_all)
            && let Ok(found) = search_all(client, old, &zones).await
        {
            let matching = BTreeSet::from_iter(found.iter().map(|one| &one.zone_id));
            // One zone is always planned, because only a plan checks the new value.
            let others = zones.iter().skip(usize::from(matching.is_empty()));
            unaffected
                .extend(others.filter(|zone| !matching.contains(&zone.id)).map(|zone| zone.id.as_str()));
        }
        Review { client, consent, wait, edit, new_zone: None }.run_except(&zones, &unaffected).await
    })
}

fn is_reverse(name: &str) -> bool {
    let name = name.trim_end_matches('.').to_ascii_lowercase();
    ["in-addr.arpa", "ip6.arpa", "*.arpa"].iter().any(|end| name.ends_with(end))
}

/// The given zones, each once and by name. A pattern selects only zones whose records can be changed, and for which
/// `is_meant(pattern, zone)` holds.
async fn chosen(
    client: &Client,
    given: &[String],
    is_meant: impl Fn(&str, &Zone) -> bool,
) -> anyhow::Result<Chosen> {
    let mut zones = BTreeMap::new();
    let mut skipped = BTreeSet::new();
    for name in given {
        let found = if name.contains('*') {
            let pattern = names::zone(name)?;
            let filters = [("name", (name != "*").then_some(pattern.as_str()))];
            let mut found = client.list::<Zone>("/zones", &filters, "zones").await?;
            found.retain(|zone| zone.kind == ZoneKind::Primary && zone.action != Action::Delete);
            ensure!(!found.is_empty(), "no primary zone matches {name}");
            skipped.extend(found.extract_if(.., |zone| !is_meant(name, zone)).map(|zone| zone.name.clone()));
            ensure!(!found.is_empty(), "{name} matches only shared or reverse zones; name each of them");
            found
        } else {
            vec![client.zone(name).await?]
        };
        zones.extend(found.into_iter().map(|zone| ((zone.name.clone(), zone.id.clone()), zone)));
    }
    for (name, _) in zones.keys() {
        skipped.remove(name);
    }
    Ok(Chosen { zones: zones.into_values().collect(), skipped })
}
