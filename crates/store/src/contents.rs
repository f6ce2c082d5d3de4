//! Reads what a restore can lose or bring back.

use std::collections::BTreeMap;

use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use uuid::Uuid;

use super::value::args;
use super::{StoreError, Tx};

/// The tables whose rows give access, each with its name for people and the expression that names a row.
const ACCESS_TABLES: [(&str, &str, &str); 5] = [
    ("static_tokens", "static tokens", "name"),
    ("api_tokens", "tokens", "name || ' of project ' || project_id"),
    (
        "update_keys",
        "update keys",
        "name || ' of ' || (SELECT zones.name FROM zones WHERE zones.id = zone_id)",
    ),
    ("tsig_keys", "TSIG keys", "name"),
    (
        "shares",
        "shares",
        "(SELECT zones.name FROM zones WHERE zones.id = zone_id) || ' with ' || target_project_id",
    ),
];

#[derive(Debug, Default)]
pub struct Contents {
    pub zones: BTreeMap<ZoneId, StoredZone>,
    /// For each kind of thing that gives access, the names by id.
    pub access: BTreeMap<&'static str, BTreeMap<Uuid, String>>,
}

#[derive(Debug)]
pub struct StoredZone {
    pub name: String,
    pub generation: i64,
    /// The name servers have other DNSSEC keys than the database.
    pub is_held: bool,
}

impl Contents {
    /// Leaves out the tokens that have expired at `now`.
    pub async fn read(tx: &mut dyn Tx, now: Timestamp) -> Result<Self, StoreError> {
        let mut contents = Self::default();
        let sql = "SELECT id, name, generation, id IN (SELECT zone_id FROM key_holds WHERE NOT is_confirmed) AS is_held \
                   FROM zones WHERE deleted = '0' AND action <> 'DELETE' AND kind <> 'CATALOG'";
        for mut row in tx.rows(sql, args![]).await? {
            let zone = StoredZone {
                name: row.text("name")?,
                generation: row.int("generation")?,
                is_held: row.bool("is_held")?,
            };
            contents.zones.insert(row.id("id")?, zone);
        }
        for (table, kind, name) in ACCESS_TABLES {
            let names = contents.access.entry(kind).or_default();
            let end = if table.ends_with("_tokens") { "expires_at" } else { "CAST(NULL AS BIGINT)" };
            let sql = format!("SELECT id, {name} AS name FROM {table} WHERE COALESCE({end} > $1, TRUE)");
            for mut row in tx.rows(sql, args![now]).await? {
                let id: Uuid = row.id("id")?;
                names.insert(id, row.text_opt("name")?.unwrap_or_else(|| id.to_string()));
            }
        }
        Ok(contents)
    }
}
