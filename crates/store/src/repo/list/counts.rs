//! The numbers of zones and recordsets per project and type, which triggers keep in `list_counts`.

use std::collections::BTreeMap;

use ordain_domain::ids::ProjectId;
use ordain_domain::page::Scope;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::Query;

/// The value of the column `scope` for a project's rows.
pub(in crate::repo) fn project_scope(project: &ProjectId) -> String {
    format!("={}", project.as_str())
}

/// Numbers of rows by stored type.
#[derive(Debug, Default)]
pub(in crate::repo) struct Counts(BTreeMap<String, u64>);

impl Counts {
    /// Counts the rows of `table` that `scope` owns.
    pub(in crate::repo) async fn of(tx: &mut dyn Tx, table: &str, scope: &Scope) -> Result<Self, StoreError> {
        let scope = match scope {
            Scope::AllProjects => String::from("*"),
            Scope::Project(None) => String::new(),
            Scope::Project(Some(project)) => project_scope(project),
        };
        let mut query =
            Query::new("SELECT kind, CAST(SUM(n) AS BIGINT) AS n FROM list_counts WHERE scope = ");
        query.bind(scope).push(" AND source = ").bind(table).push(" GROUP BY kind HAVING SUM(n) > 0");
        Self::read(tx, query).await
    }

    /// Runs a query that returns `kind` and `n`.
    pub(in crate::repo) async fn read(tx: &mut dyn Tx, query: Query) -> Result<Self, StoreError> {
        let rows = tx.rows(query.sql, query.args).await?;
        let counts = rows.into_iter().map(|mut row| Ok((row.text("kind")?, row.number("n")?)));
        counts.collect::<Result<_, _>>().map(Self)
    }

    /// The number of rows of all types.
    pub(in crate::repo) fn total(&self) -> u64 {
        self.matching(|_| true)
    }

    /// The number of rows whose type is wanted.
    pub(in crate::repo) fn matching(&self, is_wanted: impl Fn(&str) -> bool) -> u64 {
        self.0.iter().filter(|(kind, _)| is_wanted(kind)).map(|(_, count)| count).sum()
    }
}
