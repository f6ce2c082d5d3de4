//! `ordain record`: lists and changes recordsets over the API.

use std::io::{self, Write as _};

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::edit::{Edit, Target};
use crate::cli::client::api::refusal::is_conflict;
use crate::cli::client::api::reply::Reply;
use crate::cli::client::api::resources::{self, HasPath as _, Zone};
use crate::cli::client::edits::bulk::{Find, Replace};
use crate::cli::client::output::{Column, printable, table};
use crate::cli::client::{Changing, Connection, names};

const COLUMNS: [Column; 5] =
    [("NAME", "name"), ("TYPE", "type"), ("TTL", "ttl"), ("STATUS", "status"), ("RECORDS", "records")];

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum RecordCommand {
    /// List the recordsets of a zone.
    List {
        /// The zone's name or id.
        zone: String,
        /// Only this name; * matches any characters.
        #[arg(long)]
        name: Option<String>,
        /// Only this record type.
        #[arg(long = "type", value_name = "TYPE")]
        kind: Option<String>,
        #[command(flatten)]
        api: Connection,
    },
    /// List the records of all zones that have an address or a host name, also in SPF terms and SVCB hints.
    Find(Find),
    /// Replace an address or a host name in the records of all zones. Prints the plan, and asks.
    Replace(Replace),
    /// Add records to a recordset, and keep those that it has. Creates it if necessary.
    Add {
        #[command(flatten)]
        set: Recordset,
        /// One argument for each record, such as '10 mail.example.org' or 'v=spf1 mx -all'.
        #[arg(required = true)]
        records: Vec<String>,
        /// TTL for the whole recordset, in seconds or as in 1h. By default it stays as it is.
        #[arg(long, value_parser = names::seconds)]
        ttl: Option<u32>,
        #[command(flatten)]
        options: Changing,
    },
    /// Remove records from a recordset, and keep the others. Deletes it with its last record.
    Remove {
        #[command(flatten)]
        set: Recordset,
        /// One argument for each record.
        #[arg(required = true)]
        records: Vec<String>,
        #[command(flatten)]
        options: Changing,
    },
    /// Create a recordset, or replace all its records, its TTL and its description.
    Set {
        #[command(flatten)]
        set: Recordset,
        /// One argument for each record, such as '10 mail.example.org' or 'v=spf1 mx -all'.
        #[arg(required = true)]
        records: Vec<String>,
        /// TTL, in seconds or as in 1h. Defaults to the zone's.
        #[arg(long, value_parser = names::seconds)]
        ttl: Option<u32>,
        /// A free-form description.
        #[arg(long)]
        description: Option<String>,
        /// Keep the recordset's TTL and description, unless you give new ones.
        #[arg(long)]
        keep: bool,
        /// In the same change, delete the name's A, AAAA, ALIAS or CNAME if it conflicts with a new one of these types.
        #[arg(long)]
        replace: bool,
        #[command(flatten)]
        options: Changing,
    },
    /// Delete a recordset.
    Delete {
        #[command(flatten)]
        set: Recordset,
        #[command(flatten)]
        options: Changing,
    },
}

#[derive(Debug, Args)]
pub(in crate::cli) struct Recordset {
    /// The zone's name or id, or the network of a reverse zone.
    zone: String,
    /// Relative to the zone unless it ends with a dot or the zone's name; @ is the zone itself. In a reverse zone, an
    /// address.
    name: String,
    /// The record type, such as A or MX.
    #[arg(value_name = "TYPE")]
    kind: String,
}

impl RecordCommand {
    pub(in crate::cli) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::List { zone, name, kind, api } => api.run(async |client| {
                let zone = client.zone(&zone).await?;
                let kind = kind.map(|kind| kind.to_uppercase());
                let name = name.map(|name| names::owner(&name, kind.as_deref(), &zone.name)).transpose()?;
                let filters =
                    [("name", name.as_deref()), ("type", kind.as_deref()), ("sort_key", Some("name"))];
                let list = format!("{}/recordsets", zone.path());
                let sets = client.list::<resources::Recordset>(&list, &filters, "recordsets").await?;
                client.print(&sets, || table(&COLUMNS, &sets))?;
                // The note goes to standard error, because scripts parse the table on standard output.
                for note in sets.iter().filter(|_| !client.json).filter_map(|set| alias_note(set)) {
                    drop(writeln!(io::stderr(), "{}", printable(&note)));
                }
                Ok(())
            }),
            Self::Find(find) => find.run(),
            Self::Replace(replace) => replace.run(),
            Self::Add { set, records, ttl, options } => set.edit(&Edit::Add { records, ttl }, options),
            Self::Remove { set, records, options } => set.edit(&Edit::Remove { records }, options),
            Self::Set { set, records, ttl, description, keep, replace: true, options } => {
                set.replace(&records, ttl, description.as_deref(), keep, options)
            }
            Self::Set { set, records, ttl, description, keep, replace: false, options } => {
                set.edit(&Edit::Set { records, ttl, description, keep }, options)
            }
            Self::Delete { set, options } => options.api.run(async |client| {
                let zone = client.zone(&set.zone).await?;
                let Target { name, kind, .. } = set.target(&zone)?;
                let body = json!({"changes": [{"op": "delete", "name": name, "type": kind}]});
                let deleted = client.change(&zone, "changesets", body, options.wait).await;
                deleted.map_err(|error| match is_conflict(&error) {
                    true => anyhow::anyhow!("there is no recordset {}", printable(&format!("{name} {kind}"))),
                    false => error,
                })
            }),
        }
    }
}

impl Recordset {
    fn target<'a>(&self, zone: &'a Zone) -> anyhow::Result<Target<'a>> {
        let kind = self.kind.to_uppercase();
        Ok(Target { zone, name: names::owner(&self.name, Some(&kind), &zone.name)?, kind })
    }

    /// Upserts the recordset. The same change set deletes what [`is_in_the_way`].
    fn replace(
        &self,
        records: &[String],
        ttl: Option<u32>,
        description: Option<&str>,
        keep: bool,
        Changing { wait, api }: Changing,
    ) -> anyhow::Result<()> {
        api.run(async |client| {
            let zone = client.zone(&self.zone).await?;
            let target = self.target(&zone)?;
            let records = target.completed(records)?;
let name = target.name.clone();
let kind = target.kind.clone();
            let list = format!("{}/recordsets", zone.path());
            let mut present = client
                .list::<resources::Recordset>(&list, &[("name", Some(name.as_str()))], "recordsets")
                .await?;
            present.retain(|set| set.name.eq_ignore_ascii_case(&name));
            // The apex can have no CNAME, and the API says so more clearly if nothing is to be deleted.
            present.retain(|set| kind != "CNAME" || !set.name.eq_ignore_ascii_case(&zone.name));
            let has_alias = present.iter().any(|set| set.kind == "ALIAS");
            let conflicting = present.iter().filter(|set| is_in_the_way(set, &kind, has_alias));
            let mut changes: Vec<Value> =
                conflicting.map(|set| json!({"op": "delete", "name": name, "type": set.kind})).collect();
            let displaced = present.iter().find(|set| is_in_the_way(set, &kind, has_alias));
            let old = present.iter().find(|set| set.kind == kind).or(displaced);
            if let Some(old) = old.filter(|old| old.kind == kind) {
                target.expect_spf_policy_stays(&old.records, &records)?;
            }
            let kept = old.filter(|_| keep);
            let ttl = ttl.or(kept.and_then(|old| old.ttl));
            let description = description.or(kept.and_then(|old| old.description.as_deref()));
            changes.push(json!({
                "op": "upsert", "name": name, "type": kind, "records": records, "ttl": ttl, "description": description,
            }));
            client.change(&zone, "changesets", json!({ "changes": changes }), wait).await?;
            if let Some(old) = old {
                warn_of_cleared(&zone, old, ttl, description);
            }
            Ok(())
        })
    }

    fn edit(&self, edit: &Edit, Changing { wait, api }: Changing) -> anyhow::Result<()> {
        api.run(async |client| {
            let zone = client.zone(&self.zone).await?;
            let (mut done, old) = self.target(&zone)?.edit(client, edit).await?;
            let is_set = matches!(edit, Edit::Set { .. });
            // The note goes to standard error, because scripts parse the table on standard output.
            if let Some(old) = &old
                && is_set
                && !client.json
                && done.changes.first().is_some_and(|change| change.result == "updated")
            {
                drop(writeln!(io::stderr(), "replaced: {}", printable(&describe(old))));
            }
            if let (Some(old), Edit::Set { ttl, description, keep: false, .. }) = (&old, edit) {
                warn_of_cleared(&zone, old, *ttl, description.as_deref());
            }
            if let Some(change) = done.json.pointer_mut("/changes/0").and_then(Value::as_object_mut) {
                change.insert("old".into(), old.map(|old| old.json).into());
                if is_set {
                    change.insert("op".into(), "upsert".into());
                }
            }
            client.print_changes(&zone, &done, wait).await
        })
    }
}

/// Warns of what `record set` has cleared, because it was given no `ttl` or no `description`.
fn warn_of_cleared(
    zone: &Reply<Zone>,
    old: &resources::Recordset,
    ttl: Option<u32>,
    description: Option<&str>,
) {
    let warn = |loss: String| {
        crate::cli::warn(printable(&format!("{} {}: {loss}; --keep prevents that", old.name, old.kind)));
    };
    if let (None, Some(own), Some(default)) = (ttl, old.ttl, zone.json.get("ttl").and_then(Value::as_u64))
        && u64::from(own) < default
    {
        warn(format!("the TTL rose from {own} to the zone's {default}"));
    }
    if let (None, Some(text)) = (description, old.description.as_deref().filter(|text| !text.is_empty())) {
        warn(format!("the description '{text}' was dropped"));
    }
}

/// Whether a recordset and one of type `new` are conflicting ways to give a name its addresses.
fn is_in_the_way(set: &resources::Recordset, new: &str, has_alias: bool) -> bool {
    match (set.kind.as_str(), new) {
        // The addresses of an ALIAS go with it.
        ("A" | "AAAA", _) if has_alias => false,
        ("CNAME", "A" | "AAAA" | "ALIAS")
        | ("A" | "AAAA", "ALIAS" | "CNAME")
        | ("ALIAS", "A" | "AAAA" | "CNAME") => true,
        _ => false,
    }
}

/// A line about an ALIAS that does not have its target's addresses.
pub(in crate::cli::client) fn alias_note(set: &resources::Recordset) -> Option<String> {
    let alias = set.alias.as_ref().filter(|alias| alias.state != "resolved")?;
    Some(match alias.error.as_deref().unwrap_or_default() {
        "" => format!("{} ALIAS is {}", set.name, alias.state),
        error => format!("{} ALIAS is {}: {error}", set.name, alias.state),
    })
}

/// A recordset's records, with its TTL and description if it has them.
fn describe(set: &resources::Recordset) -> String {
    let ttl = set.ttl.map(|ttl| ttl.to_string()).unwrap_or_default();
    let extras = [("TTL", ttl.as_str()), ("description:", set.description.as_deref().unwrap_or_default())];
    let extras = extras.into_iter().filter(|(_, value)| !value.is_empty());
    extras.fold(set.records.join(", "), |all, (label, value)| format!("{all} ({label} {value})"))
}
