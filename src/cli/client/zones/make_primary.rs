//! `ordain zone make-primary`.

use clap::Args;
use hyper::Method;
use serde::Deserialize;
use serde_json::json;

use super::keys::ForeignKeys;
use super::zone_list::COLUMNS;
use crate::cli::client::Changing;
use crate::cli::client::api::reply::Reply;
use crate::cli::client::api::resources::{HasPath as _, Zone};
use crate::cli::client::output::{printable, table};

#[derive(Debug, Args)]
pub(in crate::cli) struct MakePrimaryRequest {
    /// The zone's name or id.
    zone: String,
    #[command(flatten)]
    foreign: ForeignKeys,
    /// Go on although the zone loses keys that resolvers or its parent may need.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    options: Changing,
}

#[derive(Debug, Deserialize)]
struct MadePrimary {
    zone: Reply<Zone>,
    warnings: Vec<String>,
}

impl MakePrimaryRequest {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        let Self { zone, foreign, force, options } = self;
        let keys = foreign.members()?;
        let body = if keys.is_empty() { json!({}) } else { json!({ "dnssec": keys }) };
        let query = if force { "?force=true" } else { "" };
        options.api.run(async |client| {
            let path = client.zone(&zone).await?.path();
            let task = format!("{path}/tasks/make_primary{query}");
            let made = client.call::<MadePrimary>(Method::POST, &task, Some(body)).await?;
            made.warnings.iter().for_each(|text| crate::cli::warn(printable(text)));
            let active = if options.wait { Some(client.until_propagated(&path).await?) } else { None };
            let zone = active.as_ref().unwrap_or(&made.zone);
            client.print(zone, || table(&COLUMNS, std::slice::from_ref(zone)))
        })
    }
}
