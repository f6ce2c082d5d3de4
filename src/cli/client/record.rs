//! `ordain record`: lists, sets and deletes recordsets over the API.

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::output::{Column, table, text};
use super::{Changing, Connection, path};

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
    /// Create a recordset, or replace its records, TTL and description.
    Set {
        #[command(flatten)]
        set: Recordset,
        /// One argument for each record, such as '10 mail.example.org.'.
        #[arg(required = true)]
        records: Vec<String>,
        /// TTL in seconds. Defaults to the zone's.
        #[arg(long)]
        ttl: Option<u32>,
        /// A free-form description.
        #[arg(long)]
        description: Option<String>,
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
    /// The zone's name or id.
    zone: String,
    /// Relative to the zone unless it ends with a dot; @ is the zone itself.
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
                let (name, kind) =
                    (name.map(|name| owner(&name, &zone)), kind.map(|kind| kind.to_uppercase()));
                let filters =
                    [("name", name.as_deref()), ("type", kind.as_deref()), ("sort_key", Some("name"))];
                let list = format!("{}/recordsets", path("/zones", &zone));
                let sets = client.list(&list, &filters, ("recordsets", "id")).await?;
                client.print(&sets, || table(&COLUMNS, &sets))
            }),
            Self::Set { set, records, ttl, description, options } => set.change(
                json!({"op": "upsert", "records": records, "ttl": ttl, "description": description}),
                options,
            ),
            Self::Delete { set, options } => set.change(json!({"op": "delete"}), options),
        }
    }
}

impl Recordset {
    /// Sends `item` as a change set.
    fn change(self, mut item: Value, Changing { wait, api }: Changing) -> anyhow::Result<()> {
        api.run(async |client| {
            let zone = client.zone(&self.zone).await?;
            if let Some(item) = item.as_object_mut() {
                item.insert("name".into(), owner(&self.name, &zone).into());
                item.insert("type".into(), self.kind.to_uppercase().into());
            }
            client.change(&zone, "changesets", json!({"changes": [item]}), wait).await
        })
    }
}

/// Completes a name as a zone file would.
fn owner(name: &str, zone: &Value) -> String {
    match name {
        "@" => text(zone, "name"),
        _ if name.ends_with('.') => name.to_owned(),
        _ => format!("{name}.{}", text(zone, "name")),
    }
}
