//! `ordain zone set`.

use std::path::PathBuf;

use anyhow::ensure;
use clap::{ArgGroup, Args};
use hyper::Method;
use ordain_client::ZoneKind;
use serde_json::{Map, Value, json};

use super::{masters, own_ttls};
use crate::cli::client::access::tsig_file::TsigFile;
use crate::cli::client::api::resources::{HasPath as _, Zone};
use crate::cli::client::output::fields;
use crate::cli::client::{Changing, names};

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("fields").required(true).multiple(true))]
pub(in crate::cli) struct SetRequest {
    /// The zone's name or id.
    zone: String,
    /// The TTL of the recordsets that have none of their own, in seconds or as in 1h.
    #[arg(long, group = "fields", value_parser = names::seconds)]
    ttl: Option<u32>,
    /// Also remove the recordsets' own TTLs, such as those from an import, so that they follow --ttl.
    #[arg(long, requires = "ttl")]
    all_records: bool,
    /// The contact in the SOA record.
    #[arg(long, group = "fields")]
    email: Option<String>,
    /// A free-form description. An empty one removes it.
    #[arg(long, group = "fields")]
    description: Option<String>,
    /// Replace the masters of a secondary zone; repeatable.
    #[arg(long = "master", group = "fields", value_name = "HOST[:PORT]", conflicts_with_all = ["email", "ttl"])]
    masters: Vec<String>,
    /// A file in BIND's format with the TSIG key that the masters require. Needs the admin role.
    #[arg(long, group = "fields", value_name = "FILE", conflicts_with_all = ["email", "ttl"])]
    tsig_key: Option<PathBuf>,
    #[command(flatten)]
    options: Changing,
}

impl SetRequest {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        let Self { zone, ttl, all_records, email, description, masters, tsig_key, options } = self;
        let key = tsig_key.map(|file| TsigFile::read(&file, None)).transpose()?;
        let needs_secondary = key.is_some() || !masters.is_empty();
        let given = [
            ("ttl", ttl.map(Value::from)),
            ("email", email.as_deref().map(names::email).transpose()?.map(Value::from)),
            ("description", description.map(|text| json!(Some(text).filter(|text| !text.is_empty())))),
            ("masters", (!masters.is_empty()).then(|| masters.into())),
        ];
        let body: Map<_, _> =
            given.into_iter().filter_map(|(name, value)| Some((name.to_owned(), value?))).collect();
        options.api.run(async |client| {
            let mut zone = client.zone(&zone).await?;
            ensure!(
                !needs_secondary || zone.kind == ZoneKind::Secondary,
                "--master and --tsig-key need a secondary zone"
            );
            if let Some(key) = &key {
                masters::use_key(client, &zone, key).await?;
            }
            if !body.is_empty() {
                zone = client.call::<Zone>(Method::PATCH, &zone.path(), Some(body.into())).await?;
            }
            if all_records {
                own_ttls::clear(client, &zone).await?;
            } else if ttl.is_some() && !client.json {
                own_ttls::report(client, &zone).await;
            }
            if options.wait {
                zone = client.until_propagated(&zone.path()).await?;
            }
            client.print(&zone, || fields(&zone.json))
        })
    }
}
