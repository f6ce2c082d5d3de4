//! Runs a statement for many keys. The caller writes it for one key.
//!
//! PostgreSQL spends more on receiving and starting a short statement than on its rows, so it gets one statement that
//! reads the arguments from a `VALUES` list. SQLite runs in the process, and gets the statement once for each key.
//!
//! Invariant: the results are those of the separate statements.

use std::borrow::Cow;
use std::fmt::Write as _;

use super::driver::{Dialect, Tx};
use super::error::StoreError;
use super::row::Row;
use super::sql::Query;
use super::value::Value;

/// Keeps a merged statement short enough for the cache of prepared statements.
const MAX_ROWS: usize = 64;
/// A query with more arguments has a list of its own. Merged, it would take longer to prepare than to run.
const MAX_QUERY_ARGS: usize = 8;

impl dyn Tx + '_ {
    /// Like [`Tx::query_all`], but queries with the same text may run as one, in the place of the first.
    /// A query must not use the alias `v`, which names the list of arguments.
    pub async fn query_merged(
        &mut self,
        queries: Vec<(Cow<'static, str>, Vec<Value>)>,
    ) -> Result<Vec<Vec<Row>>, StoreError> {
        if self.dialect() == Dialect::Sqlite {
            return self.query_all(queries).await;
        }
        let mut results: Vec<Vec<Row>> = queries.iter().map(|_| Vec::new()).collect();
        let (places, statements): (Vec<_>, Vec<_>) = merge_queries(queries).into_iter().unzip();
        for (places, rows) in places.into_iter().zip(self.query_all(statements).await?) {
            for mut row in rows {
                let at = if places.len() > 1 { row.number("merged_at")? } else { 0 };
                if let Some(result) = places.get(at).and_then(|place| results.get_mut(*place)) {
                    result.push(row);
                }
            }
        }
        Ok(results)
    }

    /// Like `defer_checked`, for each list of arguments. The first `shared` arguments must be equal in all lists.
    ///
    /// `update` must select one row, after its last ` WHERE `, by the column `id`. That id must be its only UUID argument,
    /// and differ between the lists. No argument may be NULL.
    pub(crate) async fn update_each(
        &mut self,
        update: &'static str,
        shared: usize,
        rows: Vec<Vec<Value>>,
        what: &str,
    ) -> Result<(), StoreError> {
        if self.dialect() == Dialect::Sqlite || rows.len() == 1 {
            for args in rows {
                self.defer_checked(update, args, what).await?;
            }
            return Ok(());
        }
        for rows in rows.chunks(MAX_ROWS) {
            let Query { sql, args } = merge_updates(update, shared, rows);
            self.defer_checked_rows(sql, args, rows.len(), what).await?;
        }
        Ok(())
    }
}

/// The text of a statement, with the positions and the arguments of the queries that have this text.
type Group = (Cow<'static, str>, Vec<usize>, Vec<Vec<Value>>);
/// The positions of some queries, and the one statement that answers them all.
type Merged = (Vec<usize>, (Cow<'static, str>, Vec<Value>));

fn merge_queries(queries: Vec<(Cow<'static, str>, Vec<Value>)>) -> Vec<Merged> {
    let mut groups: Vec<Group> = Vec::new();
    for (place, (sql, args)) in queries.into_iter().enumerate() {
        let can_merge =
            |args: &Vec<Value>| (1..=MAX_QUERY_ARGS).contains(&args.len()) && !args.contains(&Value::Null);
        let group = groups.iter_mut().find(|(other, _, rows)| {
            *other == sql && rows.len() < MAX_ROWS && can_merge(&args) && rows.first().is_some_and(can_merge)
        });
        match group {
            Some((_, places, rows)) => {
                places.push(place);
                rows.push(args);
            }
            None => groups.push((sql, vec![place], vec![args])),
        }
    }
    let merge = |(sql, places, mut rows): Group| {
        if rows.len() == 1 {
            return (places, (sql, rows.pop().unwrap_or_default()));
        }
        let width = rows.first().map_or(0, Vec::len);
        let mut query = Query::new(&format!("SELECT v.column{} AS merged_at, q.* FROM ", width + 1));
        push_values(&mut query, &rows, 0);
        // OFFSET keeps the planner from joining the query with the list, so each key gets the plan of the single query.
        let (inner, count) = (from_columns(&sql, 0), query.argument(rows.len()));
        query.push(&format!(
            ", LATERAL (SELECT * FROM ({inner}) AS one OFFSET 0) AS q WHERE v.column{} < CAST({count} AS BIGINT)",
            width + 1
        ));
        (places, (query.sql.into(), query.args))
    };
    groups.into_iter().map(merge).collect()
}

fn merge_updates(update: &str, shared: usize, rows: &[Vec<Value>]) -> Query {
    let update = from_columns(update, shared);
    let (assignments, condition) = update.rsplit_once(" WHERE ").unwrap_or((&update, "FALSE"));
    let args = rows.first().into_iter().flatten().take(shared).cloned().collect();
    let mut query = Query { sql: format!("{assignments} FROM "), args };
    push_values(&mut query, rows, shared);
    // With the ids as a condition of their own, no plan reads other rows of the table.
    let ids = rows.iter().filter_map(|row| row.iter().find(|value| matches!(value, Value::Uuid(_))));
    query.push(" WHERE ").push(condition).push(" AND id IN ").bind_set(ids.cloned().collect());
    query
}

/// Appends `(VALUES …) AS v`: the arguments after the first `skipped`, and then the row's number. The last row is repeated
/// up to a power of two, which limits the number of distinct prepared statements.
fn push_values(query: &mut Query, rows: &[Vec<Value>], skipped: usize) {
    let padding = rows.last().into_iter().cycle();
    for (at, row) in rows.iter().chain(padding).take(rows.len().next_power_of_two()).enumerate() {
        query.push(if at == 0 { "(VALUES (" } else { ", (" });
        for value in row.iter().skip(skipped) {
            // The first row gives each column its type.
            query.bind(value.clone()).push(if at == 0 { cast(value) } else { "" }).push(", ");
        }
        query.push(&format!("{at})"));
    }
    query.push(") AS v");
}

const fn cast(value: &Value) -> &'static str {
    match value {
        Value::Bool(_) => "::BOOLEAN",
        Value::Int(_) => "::BIGINT",
        Value::Text(_) | Value::Null => "::TEXT",
        Value::Uuid(_) => "::UUID",
        Value::Bytes(_) => "::BYTEA",
    }
}

/// Replaces each placeholder after the first `kept` by its column of `v`. The SQL must have no other `$`.
fn from_columns(sql: &str, kept: usize) -> String {
    let mut pieces = sql.split('$');
    let mut replaced = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let (number, rest) = piece.split_at(piece.bytes().take_while(u8::is_ascii_digit).count());
        let _never_fails = match number.parse::<usize>().unwrap_or_default().saturating_sub(kept) {
            0 => write!(replaced, "${piece}"),
            column => write!(replaced, "v.column{column}{rest}"),
        };
    }
    replaced
}

#[cfg(test)]
mod tests {
    use ordain_domain::ids::ZoneId;

    use super::*;
    use crate::value::args;

    #[test]
    fn updates_read_their_own_arguments_from_a_padded_list() {
        let rows = [1_i64, 2, 3].map(|n| args![7_i64, n, ZoneId::random()]);
        let query = merge_updates("UPDATE t SET at = $1, n = $2 WHERE id = $3", 1, &rows);
        assert_eq!(
            query.sql,
            "UPDATE t SET at = $1, n = v.column1 FROM (VALUES ($2::BIGINT, $3::UUID, 0), ($4, $5, 1), ($6, $7, 2), \
             ($8, $9, 3)) AS v WHERE id = v.column2 AND id IN ($10, $11, $12, $13)"
        );
        assert_eq!((query.args.len(), &query.args[0], &query.args[7]), (13, &Value::Int(7), &Value::Int(3)));
    }

    #[test]
    fn only_queries_with_one_text_and_typed_arguments_are_merged() {
        let queries = [
            ("A $1", args![1_i64]),
            ("B $1", args![2_i64]),
            ("A $1", args![3_i64]),
            ("A $1", vec![Value::Null]),
        ];
        let merged = merge_queries(queries.into_iter().map(|(sql, args)| (sql.into(), args)).collect());
        let places: Vec<_> = merged.iter().map(|(places, _)| places.clone()).collect();
        assert_eq!(places, [vec![0, 2], vec![1], vec![3]]);
        assert!(merged[0].1.0.contains("(A v.column1)") && merged[1].1.0 == "B $1");
    }
}
