//! `ordain quota`: shows and changes a project's quotas over the API.

use anyhow::ensure;
use clap::{Args, Subcommand};
use hyper::Method;
use ordain_domain::tenancy::quota::Resource;
use ordain_net::http::encoded;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::api::resources::Session;
use super::output::table;
use super::{Client, Connection};

const UNLIMITED: i64 = -1;

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum QuotaCommand {
    /// Print a project's quotas, and what it uses of them.
    Show(Project),
    /// Change some of a project's quotas, with immediate effect. Needs the admin role.
    Set {
        #[command(flatten)]
        limits: Limits,
        #[command(flatten)]
        project: Project,
    },
    /// Return a project to the quotas of the server's configuration. Needs the admin role.
    Reset(Project),
}

#[derive(Debug, Args)]
pub(in crate::cli) struct Project {
    /// The project's id. Defaults to the token's project.
    #[arg(long, value_name = "ID")]
    project: Option<String>,
    #[command(flatten)]
    api: Connection,
}

#[derive(Debug, Args)]
#[group(required = true, multiple = true)]
pub(in crate::cli) struct Limits {
    /// Zones in the project. Each limit is a number, or "unlimited".
    #[arg(long, value_name = "LIMIT", value_parser = limit, allow_negative_numbers = true)]
    zones: Option<i64>,
    /// Recordsets in each zone.
    #[arg(long, value_name = "LIMIT", value_parser = limit, allow_negative_numbers = true)]
    zone_recordsets: Option<i64>,
    /// Records in each zone.
    #[arg(long, value_name = "LIMIT", value_parser = limit, allow_negative_numbers = true)]
    zone_records: Option<i64>,
    /// Records in each recordset.
    #[arg(long, value_name = "LIMIT", value_parser = limit, allow_negative_numbers = true)]
    recordset_records: Option<i64>,
    /// Recordsets in a zone that can be exported.
    #[arg(long, value_name = "LIMIT", value_parser = limit, allow_negative_numbers = true)]
    api_export_size: Option<i64>,
}

/// One value for each quota.
#[derive(Debug, Deserialize)]
struct Quotas<T> {
    zones: T,
    zone_recordsets: T,
    zone_records: T,
    recordset_records: T,
    api_export_size: T,
}

impl<T> Quotas<T> {
    const fn of(&self, resource: Resource) -> &T {
        match resource {
            Resource::Zones => &self.zones,
            Resource::ZoneRecordsets => &self.zone_recordsets,
            Resource::ZoneRecords => &self.zone_records,
            Resource::RecordsetRecords => &self.recordset_records,
            Resource::ApiExportSize => &self.api_export_size,
        }
    }
}

#[derive(Debug, Deserialize)]
struct Usage {
    /// Negative if there is no limit.
    limit: i64,
    /// Null if the server does not count it.
    used: Option<u64>,
    /// The zone that uses the most of a quota for each zone.
    zone: Option<LargestZone>,
}

#[derive(Debug, Deserialize)]
struct LargestZone {
    name: String,
}

fn limit(text: &str) -> Result<i64, String> {
    let number = if text == "unlimited" { Some(UNLIMITED) } else { text.parse::<i32>().ok().map(i64::from) };
    number
        .filter(|number| *number >= UNLIMITED)
        .ok_or_else(|| format!("must be 0 to {}, or unlimited", i32::MAX))
}

impl QuotaCommand {
    pub(in crate::cli) fn run(self) -> anyhow::Result<()> {
        match self {
            Self::Show(Project { project, api }) => {
                api.run(async |client| print(client, &selector(client, project).await?).await)
            }
            Self::Set { limits, project: Project { project, api } } => api.run(async |client| {
                let (project, wanted) = (selector(client, project).await?, limits.members());
                let body = Some(wanted.clone().into());
                let path = format!("/quotas/{project}");
                let quotas = client.call::<Quotas<i64>>(Method::PATCH, &path, body).await?;
                let is_stored = |resource: Resource| {
                    let stored = Some(*quotas.of(resource));
                    wanted.get(resource.as_str()).is_none_or(|limit| limit.as_i64() == stored)
                };
                ensure!(
                    Resource::ALL.into_iter().all(is_stored),
                    "the server keeps no quotas for single projects; change [central.quotas] in its configuration"
                );
                print(client, &project).await
            }),
            Self::Reset(Project { project, api }) => api.run(async |client| {
                let project = selector(client, project).await?;
                client.delete(&format!("/quotas/{project}")).await?;
                print(client, &project).await
            }),
        }
    }
}

impl Limits {
    fn members(&self) -> Map<String, Value> {
        let given = [
            (Resource::Zones, self.zones),
            (Resource::ZoneRecordsets, self.zone_recordsets),
            (Resource::ZoneRecords, self.zone_records),
            (Resource::RecordsetRecords, self.recordset_records),
            (Resource::ApiExportSize, self.api_export_size),
        ];
        given
            .into_iter()
            .filter_map(|(resource, limit)| Some((resource.as_str().to_owned(), Value::from(limit?))))
            .collect()
    }
}

/// The end of the URL of a project's quotas: its id, and `all_projects` if it is not the caller's own project. The flag
/// is left out otherwise, because policy refuses it to most callers.
async fn selector(client: &Client, project: Option<String>) -> anyhow::Result<String> {
    let own = client.get::<Session>("/session").await?.project_id.clone().unwrap_or_default();
    let project = project.unwrap_or_else(|| own.clone());
    ensure!(!project.is_empty(), "name a project with --project");
    Ok(format!("{}{}", encoded(&project), if project == own { "" } else { "?all_projects=true" }))
}

async fn print(client: &Client, project: &str) -> anyhow::Result<()> {
    let usage = client.get::<Quotas<Usage>>(&format!("/quota_usage/{project}")).await?;
    let rows = Resource::ALL.map(|resource| {
        let Usage { limit, used, zone } = usage.of(resource);
        let limit = if *limit < 0 { String::from("unlimited") } else { limit.to_string() };
        json!({"quota": resource.as_str(), "limit": limit, "used": used, "zone": zone.as_ref().map(|zone| &zone.name)})
    });
    let columns = [("QUOTA", "quota"), ("LIMIT", "limit"), ("USED", "used"), ("LARGEST ZONE", "zone")];
    client.print(&usage, || table(&columns, &rows))
}
