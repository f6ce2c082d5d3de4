//! What a PostgreSQL database allows, by the server's version and by the role's privileges in the system catalogs.

use super::{Store, StoreError};

/// The privileges of the connected role. The tables are those of the owner of the schema history.
#[derive(Debug)]
pub struct Rights {
    pub role: String,
    pub encoding: String,
    /// It may create tables and alter the existing ones.
    pub may_migrate: bool,
    pub unreadable_tables: Vec<String>,
    pub unwritable_tables: Vec<String>,
}

const ROLE: &str = "SELECT current_user::text AS role, current_setting('server_encoding') AS encoding, \
    COALESCE(has_schema_privilege(current_schema(), 'CREATE'), false) AS creates";

const TABLES: &str = "SELECT t.relname::text AS name, pg_has_role(t.relowner, 'USAGE') AS owns, \
    has_table_privilege(t.oid, 'SELECT') AS reads, has_table_privilege(t.oid, 'INSERT') \
    AND has_table_privilege(t.oid, 'UPDATE') AND has_table_privilege(t.oid, 'DELETE') AS writes \
    FROM pg_class t JOIN pg_class h ON h.relnamespace = t.relnamespace AND h.relowner = t.relowner \
    WHERE h.oid = to_regclass('refinery_schema_history') AND t.relkind = 'r' AND t.oid <> h.oid ORDER BY 1";

impl Rights {
    /// Fails on SQLite.
    pub async fn of(store: &Store) -> Result<Self, StoreError> {
        let (role, tables) = store
            .read(|tx| {
                Box::pin(async move {
                    Ok::<_, StoreError>((tx.row(ROLE, Vec::new()).await?, tx.rows(TABLES, Vec::new()).await?))
                })
            })
            .await?;
        let mut role = role.ok_or_else(|| StoreError::corrupt("role", "no row"))?;
        let mut rights = Self {
            role: role.text("role")?,
            encoding: role.text("encoding")?,
            may_migrate: role.bool("creates")?,
            unreadable_tables: Vec::new(),
            unwritable_tables: Vec::new(),
        };
        for mut table in tables {
            let name = table.text("name")?;
            rights.may_migrate &= table.bool("owns")?;
            if !table.bool("reads")? {
                rights.unreadable_tables.push(name);
            } else if !table.bool("writes")? {
                rights.unwritable_tables.push(name);
            }
        }
        Ok(rights)
    }
}

/// Sessions need `client_connection_check_interval`, which earlier versions lack.
const OLDEST_USABLE: i64 = 14;
const OLDEST_TESTED: i64 = 15;

/// A major version, such as 15.
#[derive(Debug, Clone, Copy)]
pub struct ServerVersion(i64);

impl ServerVersion {
    /// Fails on SQLite.
    pub async fn of(store: &Store) -> Result<Self, StoreError> {
        const SQL: &str = "SELECT current_setting('server_version_num')::bigint / 10000 AS major";
        let row = store.read(|tx| Box::pin(tx.row(SQL, Vec::new()))).await?;
        Ok(Self(row.ok_or_else(|| StoreError::corrupt("major", "no row"))?.int("major")?))
    }

    /// The problem and its remedy, if Ordain cannot run on this version.
    pub fn refusal(self) -> Option<(String, String)> {
        (self.0 < OLDEST_USABLE).then(|| {
            let problem = format!("PostgreSQL {} is too old for Ordain", self.0);
            (problem, format!("upgrade it to version {OLDEST_TESTED} or later"))
        })
    }

    /// A remark on a version that is older than those on which Ordain is tested.
    pub fn remark(self) -> Option<String> {
        (self.0 < OLDEST_TESTED).then(|| {
            format!("PostgreSQL {} is not tested; Ordain supports version {OLDEST_TESTED} and later", self.0)
        })
    }
}
