//! Prepares a write transaction for millions of rows.
//!
//! The indexes of zones and recordsets are dropped first and built again at the end, because sorting all keys once is
//! much faster than inserting them at random places.
//!
//! Invariants:
//! - Both happen in the caller's transaction, so the schema is complete after a commit and after a rollback.
//! - Unique indexes, foreign keys and triggers stay in force. So does `zones_feed`, which each insert of a zone reads.

use super::driver::{Dialect, Tx};
use super::error::StoreError;
use super::value::args;

/// In the order of creation, by which SQLite's planner breaks ties.
const SQLITE_INDEXES: &str = "SELECT '\"' || replace(m.name, '\"', '\"\"') || '\"' AS name, m.sql AS definition \
    FROM sqlite_master m JOIN pragma_index_list(m.tbl_name) i ON i.name = m.name \
    WHERE m.type = 'index' AND m.tbl_name IN ('zones', 'recordsets') AND NOT i.\"unique\" \
    AND m.name <> 'zones_feed' ORDER BY m.rowid";
/// Only indexes that this role may drop, and that their definition restores completely.
const POSTGRES_INDEXES: &str = "SELECT c.oid::regclass::text AS name, pg_get_indexdef(c.oid) AS definition \
    FROM pg_index i JOIN pg_class c ON c.oid = i.indexrelid \
    WHERE i.indrelid IN (to_regclass('zones'), to_regclass('recordsets')) AND NOT i.indisunique \
    AND NOT i.indisexclusion AND c.reltablespace = 0 AND pg_has_role(c.relowner, 'USAGE') \
    AND has_schema_privilege(c.relnamespace, 'CREATE') AND c.relname <> 'zones_feed' ORDER BY c.oid";

/// A bulk load in progress. [`Self::end`] must precede the commit.
#[must_use]
#[derive(Debug)]
pub struct BulkLoad {
    /// The statements that create the dropped indexes.
    indexes: Vec<String>,
}

impl BulkLoad {
    pub async fn begin(tx: &mut dyn Tx) -> Result<Self, StoreError> {
        let setting = match tx.dialect() {
            // 128 MiB, for the indexes on random ids.
            Dialect::Sqlite => "PRAGMA cache_size = -131072",
            // Foreign key checks are planned once, while the tables are still empty.
            Dialect::Postgres => "SET LOCAL enable_seqscan = off",
        };
        tx.run(setting, args![]).await?;
        Ok(Self { indexes: Vec::new() })
    }

    /// Call this after any deletes, whose cascades need the indexes. On PostgreSQL, it blocks readers of zones and
    /// recordsets until the transaction ends.
    pub async fn drop_indexes(&mut self, tx: &mut dyn Tx) -> Result<(), StoreError> {
        let list = match tx.dialect() {
            Dialect::Sqlite => SQLITE_INDEXES,
            Dialect::Postgres => POSTGRES_INDEXES,
        };
        for mut index in tx.rows(list, args![]).await? {
            tx.run(format!("DROP INDEX {}", index.text("name")?), args![]).await?;
            self.indexes.push(index.text("definition")?);
        }
        Ok(())
    }

    /// Builds the indexes, and gives the planner statistics about the new rows.
    pub async fn end(self, tx: &mut dyn Tx) -> Result<(), StoreError> {
        if tx.dialect() == Dialect::Sqlite {
            // A sort that exceeds the cache size then continues in a temporary file.
            tx.run("PRAGMA temp_store = FILE", args![]).await?;
        }
        for definition in self.indexes {
            tx.run(definition, args![]).await?;
        }
        if tx.dialect() == Dialect::Postgres {
            let sql = "SELECT quote_ident(tablename) AS name FROM pg_tables WHERE schemaname = current_schema() \
                       AND tableowner = current_user";
            for mut table in tx.rows(sql, args![]).await? {
                tx.run(format!("ANALYZE {}", table.text("name")?), args![]).await?;
            }
        }
        Ok(())
    }
}
