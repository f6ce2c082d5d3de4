//! Recognizes the schema of a Designate database, from Yoga to release 23.
//!
//! Every change since Yoga only added something, so one set of queries reads all versions.

use std::collections::{BTreeMap, BTreeSet};

use super::{Source, unreadable};
use crate::cli::migration::MigrationError;
use crate::cli::migration::findings::Findings;

/// Yoga's version, from before Designate used alembic.
const YOGA: i64 = 103;
/// The alembic revisions from Zed to release 23.
const REVISIONS: [&str; 8] = [
    "e5e2199ed76e",
    "b20189fd288e",
    "a005af3aa38e",
    "9099de8ae11c",
    "f828412479ee",
    "d2a4aea32428",
    "b57384b28335",
    "f49c4409c8ba",
];
const COMMON_COLUMNS: &str = "id version created_at updated_at";
/// The other columns of each table in the last of [`REVISIONS`].
const KNOWN_COLUMNS: [(&str, &str); 24] = [
    ("alembic_version", "version_num"),
    ("blacklists", "pattern description"),
    ("migrate_version", "repository_id repository_path"),
    ("pool_also_notifies", "pool_id host port"),
    ("pool_attributes", "pool_id key value"),
    ("pool_nameservers", "pool_id host port tsigkey_id"),
    ("pool_ns_records", "pool_id priority hostname"),
    ("pool_target_masters", "pool_target_id host port"),
    ("pool_target_options", "pool_target_id key value"),
    ("pool_targets", "pool_id type tsigkey_id description"),
    ("pools", "name description tenant_id provisioner"),
    ("quotas", "tenant_id resource hard_limit"),
    (
        "records",
        "data zone_id hash description status tenant_id recordset_id action serial zone_shard managed managed_extra \
         managed_resource_type managed_resource_id managed_resource_region managed_plugin_type managed_plugin_name \
         managed_tenant_id",
    ),
    ("recordsets", "zone_shard tenant_id zone_id name type ttl description reverse_name"),
    ("service_statuses", "service_name hostname heartbeated_at status stats capabilities"),
    ("shared_zones", "zone_id project_id target_project_id"),
    ("tlds", "name description"),
    ("tsigkeys", "name algorithm secret scope resource_id"),
    ("zone_attributes", "zone_id key value"),
    ("zone_masters", "zone_id host port"),
    ("zone_tasks", "tenant_id zone_id task_type message status location"),
    ("zone_transfer_accepts", "zone_id zone_transfer_request_id tenant_id status"),
    ("zone_transfer_requests", "zone_id key description tenant_id target_tenant_id status"),
    (
        "zones",
        "tenant_id name email ttl refresh retry expire minimum parent_zone_id serial deleted deleted_at description \
         status action pool_id reverse_name type transferred_at shard delayed_notify increment_serial",
    ),
];

/// The columns of each table.
#[derive(Debug, Default)]
pub(in crate::cli::migration) struct Schema(BTreeMap<String, BTreeSet<String>>);

impl Schema {
    /// Reads the schema and checks its version.
    pub(super) async fn read(source: &mut Source, findings: &Findings<'_>) -> Result<Self, MigrationError> {
        let sql = "SELECT table_name AS t, column_name AS c FROM information_schema.columns \
                   WHERE table_schema = DATABASE()";
        let mut schema = Self::default();
        for mut row in source.all("information_schema", sql).await? {
            schema.0.entry(row.text("t")?).or_default().insert(row.text("c")?);
        }
        // An upgraded database keeps its old `migrate_version` table.
        if schema.has_table("alembic_version")
            && let Some(mut row) =
                source.all("alembic_version", "SELECT version_num FROM alembic_version").await?.pop()
        {
            let revision = row.text("version_num")?;
            if !REVISIONS.contains(&revision.as_str()) {
                let problem = format!(
                    "the revision {revision} is not one from Zed to Designate 23; unknown columns, which are not \
                     copied: {}",
                    schema.unknown_columns()
                );
                findings.error("schema", problem);
            }
            return Ok(schema);
        }
        let sql = "SELECT version FROM migrate_version WHERE repository_id = 'Designate'";
        if schema.has_table("migrate_version")
            && let Some(mut row) = source.all("migrate_version", sql).await?.pop()
        {
            return match row.int("version")? {
                version if version < YOGA => Err(unreadable(format!(
                    "its schema version {version} is older than Yoga's {YOGA}; upgrade a copy with \
                     `designate-manage database sync` first"
                ))),
                _ => Ok(schema),
            };
        }
        Err(unreadable(
            "it is not a database of Designate: neither alembic_version nor migrate_version has a row",
        ))
    }

    pub(in crate::cli::migration) fn has_table(&self, table: &str) -> bool {
        self.0.contains_key(table)
    }

    /// The select list item for a column that older schemas lack.
    pub(in crate::cli::migration) fn optional(&self, table: &str, column: &str) -> String {
        let exists = self.0.get(table).is_some_and(|columns| columns.contains(column));
        if exists { column.to_owned() } else { format!("NULL AS {column}") }
    }

    fn unknown_columns(&self) -> String {
        let mut unknown = Vec::new();
        for (table, columns) in &self.0 {
            match KNOWN_COLUMNS.iter().find(|(name, _)| name == table) {
                None => unknown.push(format!("{table}.*")),
                Some((_, known)) => {
                    let known: Vec<&str> = known.split(' ').chain(COMMON_COLUMNS.split(' ')).collect();
                    let new = columns.iter().filter(|column| !known.contains(&column.as_str()));
                    unknown.extend(new.map(|column| format!("{table}.{column}")));
                }
            }
        }
        if unknown.is_empty() { String::from("none") } else { unknown.join(", ") }
    }
}
