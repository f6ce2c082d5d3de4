//! The identity of the database, by which a restore is noticed.
//!
//! PostgreSQL computes its identity (`current_database_identity` in V0018). SQLite's is a constant, which a backup
//! replaces in its copy.

use ordain_domain::service::guards::database::Timeline;
use ordain_domain::time::Timestamp;

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::repo::BoundQuery;
use crate::row::Row;
use crate::value::args;

const SQLITE: &str = "sqlite";
/// Precedes the last part of PostgreSQL's identity.
const TIMELINE: &str = ", timeline ";
/// The statement that marks a SQLite backup.
pub(crate) const MARK_AS_BACKUP: &str = "INSERT INTO database_identity (id, identity) \
    VALUES (1, 'backup') ON CONFLICT (id) DO UPDATE SET identity = excluded.identity";

/// The stored identity and the actual one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Identity {
    pub stored: Option<String>,
    pub actual: String,
    /// When a restore was last noticed.
    pub restored_at: Option<Timestamp>,
}

impl Identity {
    pub fn is_recorded(&self) -> bool {
        self.stored.as_ref() == Some(&self.actual)
    }

    /// True if the rows come from another database. A copy of a stopped SQLite deployment has lost nothing.
    pub fn is_restored(&self) -> bool {
        self.stored.as_ref().is_some_and(|stored| *stored != self.actual && stored != SQLITE)
    }

    /// When the latest restore or fail-over was noticed, or `now` if one is still to be noticed.
    pub fn latest_restore(&self, now: Timestamp) -> Option<Timestamp> {
        if self.is_restored() { Some(now) } else { self.restored_at }
    }

    /// The present timeline, unless the database is a standby or does not show it. `first` is the process's first one.
    pub fn timeline(&self, first: Option<&Timeline>) -> Option<Timeline> {
        let (database, number) = self.actual.split_once(TIMELINE)?;
        let number = u32::from_str_radix(number, 16).ok()?;
        let has_failed_over = first.is_some_and(|first| first.database == database && first.number < number);
        Some(Timeline { database: database.to_owned(), number, has_failed_over })
    }

    /// True if only PostgreSQL's timeline has changed: a standby was promoted, or recovered to a point in time.
    pub fn is_fail_over(&self) -> bool {
        let stored = self.stored.as_deref().and_then(|stored| stored.split_once(TIMELINE));
        stored
            .zip(self.actual.split_once(TIMELINE))
            .is_some_and(|(old, new)| old.0 == new.0 && old.1 != new.1)
    }
}

pub async fn get(tx: &mut dyn Tx) -> Result<Identity, StoreError> {
    let (sql, args) = query(tx.dialect());
    read(tx.rows(sql, args).await?)
}

/// Builds the query for [`get`]. It has no FROM clause, so further columns can be appended.
pub(in crate::repo) fn query(dialect: Dialect) -> BoundQuery {
    let actual = match dialect {
        Dialect::Sqlite => format!("'{SQLITE}'"),
        Dialect::Postgres => String::from("current_database_identity()"),
    };
    let sql = format!(
        "SELECT {actual} AS actual, (SELECT identity FROM database_identity WHERE id = 1) AS stored, \
         (SELECT restored_at FROM database_identity WHERE id = 1) AS restored_at"
    );
    (sql.into(), args![])
}

pub(in crate::repo) fn read(rows: Vec<Row>) -> Result<Identity, StoreError> {
    let mut row = rows.into_iter().next().ok_or_else(|| StoreError::corrupt("actual", "no row"))?;
    Ok(Identity {
        stored: row.text_opt("stored")?,
        actual: row.text("actual")?,
        restored_at: row.time_opt("restored_at")?,
    })
}

/// Stores the actual identity. Returns false if another transaction has done so.
pub async fn record(tx: &mut dyn Tx, identity: &Identity, now: Timestamp) -> Result<bool, StoreError> {
    let sql = "INSERT INTO database_identity (id, identity, restored_at) VALUES (1, $1, $2) ON CONFLICT (id) \
               DO UPDATE SET identity = excluded.identity, restored_at = excluded.restored_at \
               WHERE database_identity.identity <> excluded.identity";
    Ok(tx.run(sql, args![identity.actual.as_str(), identity.latest_restore(now)]).await? > 0)
}

/// Marks a SQLite database that is left behind, so that its next start counts as a restore.
pub async fn mark_as_backup(tx: &mut dyn Tx) -> Result<(), StoreError> {
    tx.run(MARK_AS_BACKUP, args![]).await.map(drop)
}
