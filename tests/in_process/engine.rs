//! SQLite for the tests of lists, and what only SQLite needs of them.

use std::borrow::Cow;
use std::time::Duration;

use ordain_store::{Connections, Store, StoreError, Value};
use rusqlite::config::DbConfig;
use rusqlite::{Connection, StatementStatus, params_from_iter};
use tempfile::TempDir;
use tokio::time::timeout;

use crate::support::migrations;

pub(crate) struct Database {
    pub(crate) store: Store,
    folder: TempDir,
}

impl Database {
    /// A difference in work that means nothing.
    pub(crate) const SLACK: u64 = 2000;

    pub(crate) async fn migrated() -> Self {
        Self::at_version(Store::latest_version()).await
    }

    pub(crate) async fn at_version(version: u32) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("ordain.db");
        migrations::up_to("sqlite", version).run(&mut Connection::open(&path).unwrap()).unwrap();
        Self { store: Store::open(&format!("sqlite:{}", path.display())).await.unwrap(), folder }
    }

    /// Runs the statements and counts the steps of SQLite's virtual machine.
    pub(crate) async fn work(&self, statements: Vec<(Cow<'static, str>, Vec<Value>)>) -> u64 {
        let connection = Connection::open(self.folder.path().join("ordain.db")).unwrap();
        // As the driver does, so that a plan does not depend on the arguments.
        connection.set_db_config(DbConfig::SQLITE_DBCONFIG_ENABLE_QPSG, true).unwrap();
        let steps = |(sql, args): (Cow<'static, str>, Vec<Value>)| {
            let mut statement = connection.prepare(&sql.replace('$', "?")).unwrap();
            statement.query_map(params_from_iter(args), |_| Ok(())).unwrap().for_each(Result::unwrap);
            u64::try_from(statement.get_status(StatementStatus::VmStep)).unwrap()
        };
        statements.into_iter().map(steps).sum()
    }
}

#[tokio::test]
async fn abandoned_read_is_interrupted_and_frees_its_connection() {
    let connections = Connections { readers: 1, ..Connections::default() };
    let store = Store::open_with("sqlite::memory:", connections).await.unwrap();
    let count = async |end: i64| -> Result<i64, StoreError> {
        let sql = "WITH RECURSIVE s (n) AS (SELECT 1 UNION ALL SELECT n + 1 FROM s WHERE n < $1) \
                   SELECT count(*) AS n FROM s";
        store.read(|tx| tx.query(sql.into(), vec![end.into()])).await?.remove(0).int("n")
    };
    // The first wait ends before the statement has started. Left alone, it would outlast the wait for a connection.
    for wait in [0, 1, 50] {
        assert!(timeout(Duration::from_millis(wait), count(1_000_000_000)).await.is_err());
        assert_eq!(count(100_000).await, Ok(100_000));
    }
}
