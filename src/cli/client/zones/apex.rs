//! `ordain zone soa` and `ordain zone ns`: the SOA timers and the NS records of a zone.

use std::fmt::Write as _;

use clap::Args;
use hyper::Method;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value, json};

use crate::cli::client::api::reply::Reply;
use crate::cli::client::api::resources::HasPath as _;
use crate::cli::client::output::{Column, printable, table, text};
use crate::cli::client::{Changing, Client, absolute, names};

const TIMER_COLUMNS: [Column; 4] =
    [("TIMER", "timer"), ("SECONDS", "seconds"), ("MIN", "min"), ("MAX", "max")];
const NS_COLUMNS: [Column; 3] = [("NAME SERVER", "name"), ("FROM", "from"), ("GLUE", "glue")];

#[derive(Debug, Args)]
pub(in crate::cli) struct SoaRequest {
    /// The zone's name or id.
    zone: String,
    /// Seconds between a secondary's checks of the serial.
    #[arg(long, value_name = "SECONDS", value_parser = names::seconds)]
    refresh: Option<u32>,
    /// Seconds before a failed check is repeated.
    #[arg(long, value_name = "SECONDS", value_parser = names::seconds)]
    retry: Option<u32>,
    /// Seconds for which a secondary serves the zone without a successful check.
    #[arg(long, value_name = "SECONDS", value_parser = names::seconds)]
    expire: Option<u32>,
    /// Seconds for which resolvers cache that a name or type does not exist.
    #[arg(long, visible_alias = "negative-ttl", value_name = "SECONDS", value_parser = names::seconds)]
    minimum: Option<u32>,
    #[command(flatten)]
    options: Changing,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct NsRequest {
    /// The zone's name or id.
    zone: String,
    /// Add this name server, such as a secondary at another provider; repeatable.
    #[arg(long, value_name = "HOST")]
    add: Vec<String>,
    /// Remove a name server that was added; repeatable.
    #[arg(long, value_name = "HOST")]
    remove: Vec<String>,
    #[command(flatten)]
    options: Changing,
}

#[derive(Debug, Deserialize)]
struct Soa {
    minimum: u32,
    negative_ttl: u32,
}

#[derive(Debug, Deserialize)]
struct Ns {
    records: Vec<String>,
    pool: Vec<String>,
    /// `--add` and `--remove` write this list back, so a missing one would remove the zone's other outside servers.
    extra: Vec<String>,
    glue: Vec<Glue>,
    warnings: Vec<String>,
}

#[derive(Debug, Deserialize)]
struct Glue {
    name: String,
    addresses: Vec<String>,
}

impl SoaRequest {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        let Self { zone, refresh, retry, expire, minimum, options } = self;
        let timers = [("refresh", refresh), ("retry", retry), ("expire", expire), ("minimum", minimum)];
        let given = timers.iter().filter_map(|&(name, seconds)| Some((name.to_owned(), json!(seconds?))));
        let body: Map<String, Value> = given.collect();
        options.api.run(async |client| {
            let zone = client.zone(&zone).await?.path();
            let change = (!body.is_empty()).then_some((Method::PATCH, Value::Object(body)));
            let soa = request::<Soa>(client, &zone, "soa", change, options.wait).await?;
            let rows = timers.map(|(name, _)| {
                let limit = |end: &str| text(&soa.json, &format!("limits/{name}/{end}"));
                json!({"timer": name, "seconds": text(&soa.json, name), "min": limit("min"), "max": limit("max")})
            });
            let ttl = soa.negative_ttl;
            if ttl != soa.minimum {
                crate::cli::warn(format_args!("negative answers are cached for {ttl} s, the zone's TTL"));
            }
            client.print(&soa, || table(&TIMER_COLUMNS, &rows))
        })
    }
}

impl NsRequest {
    pub(in crate::cli::client) fn run(self) -> anyhow::Result<()> {
        let Self { zone, add, remove, options } = self;
        options.api.run(async |client| {
            let zone = client.zone(&zone).await?.path();
            let mut change = None;
            if !(add.is_empty() && remove.is_empty()) {
                let extra = client.get::<Ns>(&format!("{zone}/ns")).await?.extra.clone();
                change = Some((Method::PUT, json!({"extra": edited(extra, &add, &remove)?})));
            }
            let ns = request::<Ns>(client, &zone, "ns", change, options.wait).await?;
            client.print(&ns, || describe(&ns))
        })
    }
}

/// Reads a resource of a zone, or sends it a change.
async fn request<T: DeserializeOwned>(
    client: &Client,
    zone: &str,
    resource: &str,
    change: Option<(Method, Value)>,
    wait: bool,
) -> anyhow::Result<Reply<T>> {
    let (method, body) = change.map_or((Method::GET, None), |(method, body)| (method, Some(body)));
    let answer = client.call(method, &format!("{zone}/{resource}"), body).await?;
    if wait {
        client.until_propagated(zone).await?;
    }
    Ok(answer)
}

fn edited(mut extra: Vec<String>, add: &[String], remove: &[String]) -> anyhow::Result<Vec<String>> {
    for host in remove.iter().map(|host| absolute(host)) {
        let before = extra.len();
        extra.retain(|known| !known.eq_ignore_ascii_case(&host));
        anyhow::ensure!(
            extra.len() < before,
            "{host} is not among the name servers that were added to the zone"
        );
    }
    for host in add.iter().map(|host| absolute(host)) {
        if !extra.iter().any(|known| known.eq_ignore_ascii_case(&host)) {
            extra.push(host);
        }
    }
    Ok(extra)
}

/// One line for each NS record, followed by the warnings.
fn describe(ns: &Ns) -> String {
    let row = |name: &String| {
        let is_in = |hosts: &[String]| hosts.iter().any(|host| host.eq_ignore_ascii_case(name));
        let glue = ns.glue.iter().find(|glue| glue.name.eq_ignore_ascii_case(name));
        let from = is_in(&ns.pool).then_some("pool").or(is_in(&ns.extra).then_some("extra"));
        json!({"name": name, "from": from, "glue": glue.map(|glue| &glue.addresses)})
    };
    let rows: Vec<Value> = ns.records.iter().map(row).collect();
    let mut out = table(&NS_COLUMNS, &rows);
    for warning in &ns.warnings {
        let _ = writeln!(out, "warning: {}", printable(warning));
    }
    out
}
