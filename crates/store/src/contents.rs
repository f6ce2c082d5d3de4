//! Reads what a restore can lose or bring back from a SQLite file of any schema version, without migrating it.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;

use ordain_domain::ids::ZoneId;
use rusqlite::{Connection, OpenFlags, Row};
use uuid::Uuid;

use super::sqlite_file::{Unused, has_table, other};

/// The tables whose rows give access, each with its name for people and the expression that names a row.
const ACCESS_TABLES: [(&str, &str, &str); 4] = [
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
    pub fn of_file(file: &Path) -> io::Result<Self> {
        let connection = Connection::open_with_flags(file, OpenFlags::SQLITE_OPEN_READ_ONLY);
        connection.and_then(|connection| Self::read(&connection)).map_err(|error| other(&error))
    }

    /// `None` if the database is missing or cannot be read.
    pub fn of_unused(database: &Unused) -> Option<Self> {
        Self::read(database.connection.as_ref()?).ok()
    }

    fn read(connection: &Connection) -> rusqlite::Result<Self> {
        let mut contents = Self::default();
        let each = |table: &str, sql: &str, visit: &mut dyn FnMut(Uuid, &Row<'_>) -> rusqlite::Result<()>| {
            // An earlier schema version lacks some tables.
            if table == "zones" || has_table(connection, table)? {
                let mut statement = connection.prepare(sql)?;
                let mut rows = statement.query([])?;
                while let Some(row) = rows.next()? {
                    visit(Uuid::from_bytes(row.get(0)?), row)?;
                }
            }
            Ok::<_, rusqlite::Error>(())
        };
        let sql = "SELECT id, name, generation FROM zones WHERE deleted = '0' AND action <> 'DELETE' AND kind <> 'CATALOG'";
        each("zones", sql, &mut |id, row| {
            let zone = StoredZone { name: row.get(1)?, generation: row.get(2)?, is_held: false };
            contents.zones.insert(id.into(), zone);
            Ok(())
        })?;
        each("key_holds", "SELECT zone_id FROM key_holds WHERE NOT is_confirmed", &mut |id, _| {
            contents.zones.entry(id.into()).and_modify(|zone| zone.is_held = true);
            Ok(())
        })?;
        for (table, kind, name) in ACCESS_TABLES {
            let names = contents.access.entry(kind).or_default();
            each(table, &format!("SELECT id, {name} FROM {table}"), &mut |id, row| {
                let name: Option<String> = row.get(1)?;
                names.insert(id, name.unwrap_or_else(|| id.to_string()));
                Ok(())
            })?;
        }
        Ok(contents)
    }
}
