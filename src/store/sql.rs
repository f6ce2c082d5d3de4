//! Statements put together from parts.
//!
//! Invariants: values only ever enter as arguments; what is pushed as text is written in this program.

use std::fmt::Write as _;

use super::driver::Dialect;
use super::value::Value;

/// Most arguments of one statement: SQLite's limit, the lower one.
const MOST_ARGS: usize = 32_000;

/// A statement, or a part of one, with its arguments.
#[derive(Debug, Clone, Default)]
pub(crate) struct Query {
    pub(crate) sql: String,
    pub(crate) args: Vec<Value>,
}

impl Query {
    pub(crate) fn new(sql: &str) -> Self {
        Self { sql: sql.to_owned(), args: Vec::new() }
    }

    /// Appends text.
    pub(crate) fn push(&mut self, sql: &str) -> &mut Self {
        self.sql.push_str(sql);
        self
    }

    /// Appends a new argument.
    pub(crate) fn bind(&mut self, value: impl Into<Value>) -> &mut Self {
        self.args.push(value.into());
        let _never_fails = write!(self.sql, "${}", self.args.len());
        self
    }

    /// Takes in a new argument; what stands for it in the text.
    pub(crate) fn argument(&mut self, value: impl Into<Value>) -> String {
        self.args.push(value.into());
        format!("${}", self.args.len())
    }

    /// Appends `($n, $n+1 …)`, or what nothing is in: PostgreSQL takes no empty list.
    pub(crate) fn bind_list(&mut self, values: impl IntoIterator<Item: Into<Value>>) -> &mut Self {
        let mut before = "(";
        for value in values {
            self.push(before).bind(value);
            before = ", ";
        }
        self.push(if before == "(" { "(NULL)" } else { ")" })
    }

    /// As [`Self::bind_list`], of which the order does not matter, nor how often a value is there: some are there again, so that
    /// there are few different statements.
    pub(crate) fn bind_set(&mut self, mut values: Vec<Value>) -> &mut Self {
        if let Some(last) = values.last().cloned() {
            values.resize(values.len().next_power_of_two(), last);
        }
        self.bind_list(values)
    }

    /// Appends ` AND column equals text`, where `*` in the text stands for any run of characters.
    pub(crate) fn and_text(&mut self, dialect: Dialect, column: &str, text: Option<&str>) -> &mut Self {
        let Some(text) = text else { return self };
        self.push(" AND ").push(column);
        if text.contains('*') {
            self.push(dialect.matches()).bind(dialect.pattern(text))
        } else {
            self.push(" = ").bind(text)
        }
    }

    /// As [`Self::and_text`], for a column of numbers compared with decimal text.
    pub(crate) fn and_decimal(&mut self, dialect: Dialect, column: &str, text: Option<&str>) -> &mut Self {
        match text.map(str::parse::<i64>) {
            Some(Ok(number)) => self.push(" AND ").push(column).push(" = ").bind(number),
            _ => self.and_text(dialect, &format!("CAST({column} AS TEXT)"), text),
        }
    }

    /// Appends ` AND column is a name like text`, without case, by a range of the key if the text starts plainly.
    pub(crate) fn and_name(&mut self, dialect: Dialect, column: &str, text: Option<&str>) -> &mut Self {
        let Some(text) = text else { return self };
        let key = text.to_ascii_lowercase();
        if let Some((start, _)) = key.split_once('*')
            && !start.is_empty()
        {
            self.and_starts(column, start);
        }
        self.and_text(dialect, column, Some(&key))
    }

    /// Appends ` AND column starts with text`, as a range that an index can serve.
    pub(crate) fn and_starts(&mut self, column: &str, start: &str) -> &mut Self {
        self.push(" AND ").push(column).push(" >= ").bind(start);
        if let Some(end) = successor(start) {
            self.push(" AND ").push(column).push(" < ").bind(end);
        }
        self
    }
}

/// The least text that is greater than every text starting with `start`.
fn successor(start: &str) -> Option<String> {
    let mut chars: Vec<char> = start.chars().collect();
    while let Some(last) = chars.pop() {
        let next = (u32::from(last) + 1..=u32::from(char::MAX)).find_map(char::from_u32);
        if let Some(next) = next {
            chars.push(next);
            return Some(chars.into_iter().collect());
        }
    }
    None
}

/// The text of an INSERT up to VALUES.
pub(crate) fn insert_into(table: &str, columns: &[&str]) -> String {
    format!("INSERT INTO {table} ({}) VALUES", columns.join(", "))
}

/// Statements that insert many rows of as many values each: `insert` is the text up to VALUES.
pub(crate) fn insert_many(insert: &str, rows: impl IntoIterator<Item = Vec<Value>>) -> Vec<Query> {
    let mut rows: Vec<Vec<Value>> = rows.into_iter().collect();
    let most = MOST_ARGS / rows.first().map_or(1, Vec::len).max(1);
    let statement = |rows: &mut [Vec<Value>]| {
        let mut query = Query::new(insert);
        for (at, row) in rows.iter_mut().enumerate() {
            query.push(if at == 0 { " " } else { ", " }).bind_list(std::mem::take(row));
        }
        query
    };
    let (mut rest, mut statements) = (rows.as_mut_slice(), Vec::new());
    while !rest.is_empty() {
        let (piece, others) = rest.split_at_mut(piece(rest.len(), most));
        statements.push(statement(piece));
        rest = others;
    }
    statements
}

/// How many of so many things go into the next statement, `most` at most: always a power of two, so that there are few different
/// statements, and a database that keeps them prepared finds them again.
const fn piece(count: usize, most: usize) -> usize {
    let count = if count < most { count } else { most };
    match count.checked_ilog2() {
        Some(log) => 1 << log,
        None => count,
    }
}

/// The pieces that go into one statement each.
pub(crate) fn pieces<T>(mut rest: &[T], most: usize) -> impl Iterator<Item = &[T]> {
    std::iter::from_fn(move || {
        let (some, others) = rest.split_at(piece(rest.len(), most));
        rest = others;
        (!some.is_empty()).then_some(some)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_ends_after_everything_that_starts_with_its_start() {
        assert_eq!(successor(".gro.").as_deref(), Some(".gro/"));
        assert_eq!(successor("a\u{10ffff}").as_deref(), Some("b"));
        assert_eq!(successor("a\u{d7ff}").as_deref(), Some("a\u{e000}"));
        assert_eq!(successor("\u{10ffff}"), None);
    }

    #[test]
    fn many_rows_are_few_statements_within_the_limit_of_arguments() {
        let rows = (0..20_000).map(|n| vec![Value::Int(n), Value::Null]);
        let statements = insert_many("INSERT INTO t (a, b) VALUES", rows);
        let rows: Vec<usize> = statements.iter().map(|s| s.args.len() / 2).collect();
        assert_eq!(rows, [8192, 8192, 2048, 1024, 512, 32]);
        assert!(statements[1].sql.starts_with("INSERT INTO t (a, b) VALUES ($1, $2), ($3, $4)"));
        assert!(insert_many("INSERT INTO t (a) VALUES", []).is_empty());
    }

    #[test]
    fn pieces_are_all_there_is_in_order() {
        let all: Vec<u8> = (0..23).collect();
        let found: Vec<&[u8]> = pieces(&all, 8).collect();
        assert_eq!(found.iter().map(|piece| piece.len()).collect::<Vec<_>>(), [8, 8, 4, 2, 1]);
        assert_eq!(found.concat(), all);
        assert!(pieces::<u8>(&[], 8).next().is_none());
    }

    #[test]
    fn sets_of_different_sizes_are_one_statement() {
        let text = |count: i64| {
            let mut query = Query::default();
            query.bind_set((0..count).map(Value::Int).collect());
            query
        };
        assert_eq!((text(5).sql, text(5).args.last()), (text(8).sql, Some(&Value::Int(4))));
        assert_eq!((text(1).sql.as_str(), text(0).sql.as_str()), ("($1)", "(NULL)"));
    }
}
