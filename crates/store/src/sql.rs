//! A small SQL builder.
//!
//! Invariants: values are always bound as arguments. SQL text never comes from user input.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use ordain_domain::dns::name_pattern::split_at_wildcards;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::page::Scope;
use ordain_domain::zone::generation::Generation;

use super::driver::Dialect;
use super::value::Value;

/// Maximum arguments per statement, set by SQLite, whose limit is the lower one.
const MAX_ARGS: usize = 32_000;
/// Maximum different letters outside ASCII whose case one filter ignores. Each costs a function call per row.
const MAX_FOLDED_LETTERS: usize = 40;

/// A SQL statement or fragment with its arguments.
#[derive(Debug, Clone, Default)]
pub(crate) struct Query {
    pub(crate) sql: String,
    pub(crate) args: Vec<Value>,
}

impl Query {
    pub(crate) fn new(sql: &str) -> Self {
        Self { sql: sql.to_owned(), args: Vec::new() }
    }

    /// Appends raw SQL.
    pub(crate) fn push(&mut self, sql: &str) -> &mut Self {
        self.sql.push_str(sql);
        self
    }

    /// Appends another fragment and renumbers its placeholders. Its SQL must have no other `$`.
    pub(crate) fn append(&mut self, other: &Self) -> &mut Self {
        let mut pieces = other.sql.split('$');
        self.sql.push_str(pieces.next().unwrap_or_default());
        for piece in pieces {
            let (number, rest) = piece.split_at(piece.bytes().take_while(u8::is_ascii_digit).count());
            let number = number.parse::<usize>().unwrap_or_default() + self.args.len();
            let _never_fails = write!(self.sql, "${number}{rest}");
        }
        self.args.extend_from_slice(&other.args);
        self
    }

    /// Binds a value and appends its placeholder.
    pub(crate) fn bind(&mut self, value: impl Into<Value>) -> &mut Self {
        self.args.push(value.into());
        let _never_fails = write!(self.sql, "${}", self.args.len());
        self
    }

    /// Binds a value and returns its placeholder without appending it.
    pub(crate) fn argument(&mut self, value: impl Into<Value>) -> String {
        self.args.push(value.into());
        format!("${}", self.args.len())
    }

    /// Appends `($n, $n+1, …)`. An empty list becomes `(NULL)`, because PostgreSQL rejects `()`.
    pub(crate) fn bind_list(&mut self, values: impl IntoIterator<Item: Into<Value>>) -> &mut Self {
        let mut before = "(";
        for value in values {
            self.push(before).bind(value);
            before = ", ";
        }
        self.push(if before == "(" { "(NULL)" } else { ")" })
    }

    /// Like [`Self::bind_list`] for an `IN` set. Pads it to a power of two by repeating the last value, which limits
    /// the number of distinct prepared statements.
    pub(crate) fn bind_set(&mut self, mut values: Vec<Value>) -> &mut Self {
        if let Some(last) = values.last().cloned() {
            values.resize(values.len().next_power_of_two(), last);
        }
        self.bind_list(values)
    }

    /// Appends the table `r`, which has a zone's recordsets at these name keys. Its work does not grow with the zone.
    pub(crate) fn recordsets_at(
        &mut self,
        dialect: Dialect,
        zone: ZoneId,
        keys: impl IntoIterator<Item = String>,
    ) -> &mut Self {
        let keys = Vec::from_iter(BTreeSet::from_iter(keys).into_iter().map(Value::from));
        self.rows_at(dialect, zone, ("recordsets", "name_key", "text"), keys).push(" r")
    }

    /// Appends the table `j`, which has a zone's journal entries of these distinct generations. Its work does not grow
    /// with the journal.
    pub(crate) fn journal_at(
        &mut self,
        dialect: Dialect,
        zone: ZoneId,
        generations: &[Generation],
    ) -> &mut Self {
        let keys = Vec::from_iter(generations.iter().copied().map(Value::from));
        self.rows_at(dialect, zone, ("zone_journal", "generation", "bigint"), keys).push(" j")
    }

    /// For a list after `IN`, PostgreSQL's generic plan assumes a zone of average size, and reads all of a large one. So
    /// it is made to look each key up.
    fn rows_at(
        &mut self,
        dialect: Dialect,
        zone: ZoneId,
        (table, column, key_type): (&str, &str, &str),
        mut keys: Vec<Value>,
    ) -> &mut Self {
        let zone = self.argument(zone);
        let in_zone = format!("SELECT * FROM {table} WHERE zone_id = {zone} AND {column}");
        if dialect == Dialect::Sqlite || keys.len() <= 1 {
            return self.push(&format!("({in_zone} IN ")).bind_set(keys).push(")");
        }
        // The padding limits the number of distinct prepared statements.
        keys.resize(keys.len().next_power_of_two(), Value::Null);
        let keys = Vec::from_iter(keys.into_iter().map(|key| self.argument(key))).join(", ");
        self.push(&format!(
            "unnest(ARRAY[{keys}]::{key_type}[]) k (key) CROSS JOIN LATERAL ({in_zone} = k.key OFFSET 0)"
        ))
    }

    /// Appends ` AND column = text`, or a pattern match if `text` contains the wildcard `*`.
    pub(crate) fn and_text(&mut self, dialect: Dialect, column: &str, text: Option<&str>) -> &mut Self {
        let Some(text) = text else { return self };
        self.push(" AND ").push(column);
        if text.contains('*') {
            self.push(dialect.matches()).bind(dialect.pattern(text))
        } else {
            self.push(" = ").bind(text)
        }
    }

    /// Like [`Self::and_text`], ignoring the case of ASCII letters. No index serves it.
    pub(crate) fn and_ascii_caseless(
        &mut self,
        dialect: Dialect,
        column: &str,
        text: Option<&str>,
    ) -> &mut Self {
        self.and_text(
            dialect,
            &ascii_lowercase(dialect, column),
            text.map(str::to_ascii_lowercase).as_deref(),
        )
    }

    /// Like [`Self::and_ascii_caseless`], for the letters of any script. SQLite cannot convert those, so the ones that
    /// occur in `text` are replaced one by one.
    pub(crate) fn and_caseless(&mut self, dialect: Dialect, column: &str, text: Option<&str>) -> &mut Self {
        let Some(text) = text else { return self };
        let letters: BTreeSet<_> = text.chars().filter_map(non_ascii_cases).collect();
        let (mut column, mut text) = (ascii_lowercase(dialect, column), text.to_ascii_lowercase());
        for (upper, lower) in letters.into_iter().take(MAX_FOLDED_LETTERS) {
            text = text.replace(upper.as_str(), &lower);
            column = format!("replace({column}, {}, {})", self.argument(upper), self.argument(lower));
        }
        self.and_text(dialect, &column, Some(&text))
    }

    /// Like [`Self::and_text`], for a numeric column and decimal text.
    pub(crate) fn and_decimal(&mut self, dialect: Dialect, column: &str, text: Option<&str>) -> &mut Self {
        match text.map(str::parse::<i64>) {
            Some(Ok(number)) => self.push(" AND ").push(column).push(" = ").bind(number),
            _ => self.and_text(dialect, &format!("CAST({column} AS TEXT)"), text),
        }
    }

    /// Like [`Self::and_text`], for a lowercase name key. `\*` is a literal star. Adds an index range if the pattern
    /// has a literal prefix.
    pub(crate) fn and_name(&mut self, dialect: Dialect, column: &str, text: Option<&str>) -> &mut Self {
        let Some(text) = text else { return self };
        let literals = split_at_wildcards(&text.to_ascii_lowercase());
        match literals.as_slice() {
            [name] => return self.push(" AND ").push(column).push(" = ").bind(name.as_str()),
            [start, ..] if !start.is_empty() => self.and_starts(column, start),
            _ => self,
        };
        self.push(" AND ").push(column).push(dialect.matches()).bind(dialect.pattern_around(&literals))
    }

    /// Appends the index range of the names that begin as the pattern does. See [`name_has_prefix`].
    pub(crate) fn and_name_range(&mut self, column: &str, pattern: &str) -> &mut Self {
        match split_at_wildcards(&pattern.to_ascii_lowercase()).as_slice() {
            [name] => self.and_equal(column, name.as_str()),
            [start, ..] => self.and_starts(column, start),
            [] => self,
        }
    }

    /// Appends the condition that `column` is the scope's project.
    pub(crate) fn and_owned(&mut self, column: &str, scope: &Scope) -> &mut Self {
        match scope {
            Scope::AllProjects => self,
            Scope::Project(None) => self.push(&format!(" AND {column} IS NULL")),
            Scope::Project(Some(project)) => self.push(&format!(" AND {column} = ")).bind(project),
        }
    }

    /// Appends an equality as two inequalities, so that PostgreSQL keeps the column in ORDER BY.
    pub(crate) fn and_equal(&mut self, column: &str, value: impl Into<Value>) -> &mut Self {
        let value = self.argument(value);
        self.push(&format!(" AND {column} >= {value} AND {column} <= {value}"))
    }

    /// Like [`Self::and_text`], for a record type. The column holds `TYPE43` where the API shows `DS`.
    pub(crate) fn and_type(&mut self, dialect: Dialect, column: &str, text: Option<&str>) -> &mut Self {
        if !text.is_some_and(|text| text.contains('*')) {
            return self.and_text(dialect, column, text.and_then(exact_type).as_deref());
        }
        let case = |kind: RecordType| format!(" WHEN '{}' THEN '{kind}'", kind.stored_name());
        let cases: String = RecordType::others_with_mnemonic().map(case).collect();
        self.and_text(dialect, &format!("CASE {column}{cases} ELSE {column} END"), text)
    }

    /// Appends a prefix match, expressed as a range so that it can use an index.
    pub(crate) fn and_starts(&mut self, column: &str, start: &str) -> &mut Self {
        self.push(" AND ").push(column).push(" >= ").bind(start);
        if let Some(end) = successor(start) {
            self.push(" AND ").push(column).push(" < ").bind(end);
        }
        self
    }
}

/// The SQL for `column` with its ASCII letters in lower case, whatever the locale of the database.
fn ascii_lowercase(dialect: Dialect, column: &str) -> String {
    match dialect {
        Dialect::Sqlite => format!("lower({column})"),
        Dialect::Postgres => format!("lower({column} COLLATE \"C\")"),
    }
}

/// The upper and the lower case of a letter, if it has both and neither is ASCII.
fn non_ascii_cases(letter: char) -> Option<(String, String)> {
    let (upper, lower) = (letter.to_uppercase().to_string(), letter.to_lowercase().to_string());
    (upper != lower && !upper.is_ascii() && !lower.is_ascii()).then_some((upper, lower))
}

/// True if a filter has no wildcard.
pub(crate) fn is_exact(text: &str) -> bool {
    !text.contains('*')
}

/// True if a name filter does not begin with a wildcard.
pub(crate) fn name_has_prefix(pattern: &str) -> bool {
    !pattern.starts_with('*')
}

/// The stored form of a record type filter, or `None` if it has a wildcard.
pub(crate) fn exact_type(text: &str) -> Option<String> {
    let stored = || RecordType::from_uppercase(text).map_or_else(|| text.to_owned(), RecordType::stored_name);
    is_exact(text).then(stored)
}

/// Returns the smallest string greater than every string with the prefix `start`.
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

/// Returns `INSERT INTO table (columns) VALUES`.
pub(crate) fn insert_into(table: &str, columns: &[&str]) -> String {
    format!("INSERT INTO {table} ({}) VALUES", columns.join(", "))
}

/// Builds multi-row INSERT statements for rows of equal length. `insert` is the SQL up to and including `VALUES`.
pub(crate) fn insert_many(insert: &str, rows: impl IntoIterator<Item = Vec<Value>>) -> Vec<Query> {
    let mut rows: Vec<Vec<Value>> = rows.into_iter().collect();
    let max_len = MAX_ARGS / rows.first().map_or(1, Vec::len).max(1);
    let statement = |rows: &mut [Vec<Value>]| {
        let mut query = Query::new(insert);
        for (at, row) in rows.iter_mut().enumerate() {
            query.push(if at == 0 { " " } else { ", " }).bind_list(std::mem::take(row));
        }
        query
    };
    let (mut rest, mut statements) = (rows.as_mut_slice(), Vec::new());
    while !rest.is_empty() {
        let (chunk, others) = rest.split_at_mut(chunk_len(rest.len(), max_len));
        statements.push(statement(chunk));
        rest = others;
    }
    statements
}

/// Returns the largest power of two that exceeds neither `count` nor `max`. Using few distinct sizes keeps the prepared
/// statement cache effective.
const fn chunk_len(count: usize, max_len: usize) -> usize {
    let count = if count < max_len { count } else { max_len };
    match count.checked_ilog2() {
        Some(log) => 1 << log,
        None => count,
    }
}

/// Splits a slice into power-of-two chunks of at most `max` items, one per statement.
pub(crate) fn statement_chunks<T>(mut rest: &[T], max_len: usize) -> impl Iterator<Item = &[T]> {
    std::iter::from_fn(move || {
        let (some, others) = rest.split_at(chunk_len(rest.len(), max_len));
        rest = others;
        (!some.is_empty()).then_some(some)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn successor_bounds_all_strings_with_prefix() {
        assert_eq!(successor(".gro.").as_deref(), Some(".gro/"));
        assert_eq!(successor("a\u{10ffff}").as_deref(), Some("b"));
        assert_eq!(successor("a\u{d7ff}").as_deref(), Some("a\u{e000}"));
        assert_eq!(successor("\u{10ffff}"), None);
    }

    #[test]
    fn append_renumbers_placeholders() {
        let (mut query, mut other) = (Query::new("a = "), Query::new(" AND b = "));
        other.bind("x").and_equal("c", 7_i64);
        query.bind(1_i64).append(&other).append(&Query::new(" AND d"));
        assert_eq!(query.sql, "a = $1 AND b = $2 AND c >= $3 AND c <= $3 AND d");
        assert_eq!(query.args, [Value::Int(1), Value::from("x"), Value::Int(7)]);
    }

    #[test]
    fn insert_many_respects_argument_limit() {
        let rows = (0..20_000).map(|n| vec![Value::Int(n), Value::Null]);
        let statements = insert_many("INSERT INTO t (a, b) VALUES", rows);
        let rows: Vec<usize> = statements.iter().map(|s| s.args.len() / 2).collect();
        assert_eq!(rows, [8192, 8192, 2048, 1024, 512, 32]);
        assert!(statements[1].sql.starts_with("INSERT INTO t (a, b) VALUES ($1, $2), ($3, $4)"));
        assert!(insert_many("INSERT INTO t (a) VALUES", []).is_empty());
    }

    #[test]
    fn chunks_cover_input_in_order() {
        let all: Vec<u8> = (0..23).collect();
        let found: Vec<&[u8]> = statement_chunks(&all, 8).collect();
        assert_eq!(found.iter().map(|chunk_len| chunk_len.len()).collect::<Vec<_>>(), [8, 8, 4, 2, 1]);
        assert_eq!(found.concat(), all);
        assert!(statement_chunks::<u8>(&[], 8).next().is_none());
    }

    #[test]
    fn bind_set_pads_to_power_of_two() {
        let text = |count: i64| {
            let mut query = Query::default();
            query.bind_set((0..count).map(Value::Int).collect());
            query
        };
        assert_eq!((text(5).sql, text(5).args.last()), (text(8).sql, Some(&Value::Int(4))));
        assert_eq!((text(1).sql.as_str(), text(0).sql.as_str()), ("($1)", "(NULL)"));
    }
}
