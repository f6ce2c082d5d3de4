//! A database driver that signals each commit that may give a suspended task work.
//!
//! Invariant: a statement counts as a change unless it is known not to be one.

use std::borrow::Cow;
use std::sync::Arc;

use futures::future::BoxFuture;
use ordain_store::driver::Kept;
use ordain_store::{Dialect, Driver, Mode, Row, StoreError, Tx, Value, Vault};
use tokio::sync::watch;

/// Even an idle deployment writes to these tables every few seconds.
const ROUTINE_TABLES: [&str; 4] = ["service_statuses", "fences", "inbox", "alarms"];

type Outcome<'a, T> = BoxFuture<'a, Result<T, StoreError>>;

#[derive(Debug)]
pub(super) struct WatchedDriver {
    pub(super) inner: Arc<dyn Driver>,
    pub(super) changed: watch::Sender<()>,
}

struct WatchedTx {
    inner: Box<dyn Tx>,
    changed: watch::Sender<()>,
    has_changes: bool,
}

fn is_change(sql: &str) -> bool {
    let target = ["INSERT INTO ", "UPDATE ", "DELETE FROM "].iter().find_map(|verb| sql.strip_prefix(verb));
    match target.and_then(|rest| rest.split(' ').next()) {
        Some(table) => !ROUTINE_TABLES.contains(&table),
        None => !sql.starts_with("SELECT "),
    }
}

impl Driver for WatchedDriver {
    fn begin(&self, mode: Mode) -> Outcome<'_, Box<dyn Tx>> {
        if mode == Mode::Read {
            return self.inner.begin(mode);
        }
        Box::pin(async move {
            let inner = self.inner.begin(mode).await?;
            Ok(Box::new(WatchedTx { inner, changed: self.changed.clone(), has_changes: false })
                as Box<dyn Tx>)
        })
    }

    fn migrate(&self, token: Option<u64>) -> Outcome<'_, ()> {
        self.inner.migrate(token)
    }

    fn is_remote(&self) -> bool {
        self.inner.is_remote()
    }

    fn expect_writable(&self) -> Result<(), StoreError> {
        self.inner.expect_writable()
    }

    fn wait_for_syncs(&self) -> BoxFuture<'_, ()> {
        self.inner.wait_for_syncs()
    }

    fn schema_version(&self) -> Outcome<'_, Option<u32>> {
        self.inner.schema_version()
    }
}

impl WatchedTx {
    fn signal(&self) {
        if self.has_changes {
            self.changed.send_replace(());
        }
    }
}

impl Tx for WatchedTx {
    fn dialect(&self) -> Dialect {
        self.inner.dialect()
    }

    fn entrust(&mut self, vault: Vault) {
        self.inner.entrust(vault);
    }

    fn vault(&self) -> &Vault {
        self.inner.vault()
    }

    fn expect_one(&mut self) {
        self.inner.expect_one();
    }

    fn expect_few(&mut self) {
        self.inner.expect_few();
    }

    fn query(&mut self, sql: Cow<'static, str>, args: Vec<Value>) -> Outcome<'_, Vec<Row>> {
        self.has_changes |= is_change(&sql);
        self.inner.query(sql, args)
    }

    fn execute(&mut self, sql: Cow<'static, str>, args: Vec<Value>) -> Outcome<'_, u64> {
        Box::pin(async move {
            let may_change = is_change(&sql);
            let rows = self.inner.execute(sql, args).await?;
            self.has_changes |= may_change && rows > 0;
            Ok(rows)
        })
    }

    fn query_all(&mut self, queries: Vec<(Cow<'static, str>, Vec<Value>)>) -> Outcome<'_, Vec<Vec<Row>>> {
        self.has_changes |= queries.iter().any(|(sql, _)| is_change(sql));
        self.inner.query_all(queries)
    }

    fn insert_all(
        &mut self,
        table: &'static str,
        columns: &'static [&'static str],
        rows: Vec<Vec<Value>>,
    ) -> Outcome<'_, ()> {
        self.has_changes = true;
        self.inner.insert_all(table, columns, rows)
    }

    fn insert_later(&mut self, insert: Cow<'static, str>, rows: Vec<Vec<Value>>) -> Outcome<'_, ()> {
        self.has_changes |= is_change(&insert);
        self.inner.insert_later(insert, rows)
    }

    fn doomed(&self) -> Option<&StoreError> {
        self.inner.doomed()
    }

    fn doom(&mut self, why: StoreError) {
        self.inner.doom(why);
    }

    fn commit(self: Box<Self>) -> Outcome<'static, ()> {
        self.signal();
        self.inner.commit()
    }

    fn commit_soon(self: Box<Self>) -> Outcome<'static, Kept> {
        self.signal();
        self.inner.commit_soon()
    }

    fn rollback(self: Box<Self>) -> BoxFuture<'static, ()> {
        self.inner.rollback()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_reads_and_routine_writes_are_no_changes() {
        for (sql, expected) in [
            ("SELECT id FROM zones", false),
            ("INSERT INTO fences (resource, token) VALUES ($1, $2)", false),
            ("UPDATE service_statuses SET status = 'DOWN'", false),
            ("DELETE FROM inbox", false),
            ("UPDATE zones SET ttl = 1 RETURNING id", true),
            ("DELETE FROM zones WHERE id IN (SELECT id FROM inbox)", true),
            ("WITH old AS (SELECT 1) DELETE FROM zones", true),
        ] {
            assert_eq!(is_change(sql), expected, "{sql}");
        }
    }
}
