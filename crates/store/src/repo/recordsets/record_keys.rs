//! Looks up the `data` filter in `record_keys`, in every case of its ASCII letters.
//!
//! The table is ordered by the bytes of each record as it was written. So a lookup extends a prefix one character at a
//! time, in both cases, and follows those prefixes that some key has.
//!
//! Invariants: each prefix that is followed yields a row, so a LIMIT bounds the work however many spellings are stored.

use crate::driver::Dialect;
use crate::sql::Query;

/// The characters of a record that `record_keys` holds.
const KEY_LENGTH: usize = 100;

/// Returns a query for the `recordset_id` of each key that may match `data`. Its result can also contain NULLs. Returns
/// `None` if `data` begins with a wildcard, because the keys are found by their prefix.
pub(super) fn matching(dialect: Dialect, data: &str) -> Option<Query> {
    let literal = data.split_once('*').map_or(data, |(prefix, _)| prefix);
    let key: String = literal.chars().take(KEY_LENGTH).collect();
    let is_prefix = data.contains('*');
    if is_prefix && key.is_empty() {
        return None;
    }
    // The key of an SOA record ends with its first space.
    let soa_key = key.split_once(' ').map(|(first, _)| format!("{first} "));
    if key.bytes().any(|byte| byte.is_ascii_alphabetic()) {
        return Some(in_any_case(dialect, &key, is_prefix, soa_key.as_deref()));
    }
    let select = "SELECT k.recordset_id FROM record_keys k WHERE TRUE";
    let mut query = Query::new(select);
    match is_prefix {
        true => query.and_starts("k.data", &key),
        false => query.push(" AND k.data = ").bind(key.as_str()),
    };
    if let Some(soa_key) = soa_key {
        query.push(" UNION ALL ").push(select).push(" AND k.data = ").bind(soa_key);
    }
    Some(query)
}

fn in_any_case(dialect: Dialect, key: &str, is_prefix: bool, soa_key: Option<&str>) -> Query {
    let mut query = Query::default();
    let mut text = |text: String| format!("CAST({} AS TEXT)", query.argument(text));
    let (lower, upper) = (text(key.to_ascii_lowercase()), text(key.to_ascii_uppercase()));
    // No key that begins with a prefix sorts after the prefix with this ending.
    let ending = text(char::MAX.to_string().repeat(if is_prefix { KEY_LENGTH } else { 0 }));
    let soa_key = text(soa_key.unwrap_or(key).to_owned());
    let at = "length(p.data) + 1";
    let longer = format!("(p.data || substr(c.spelling, {at}, 1))");
    let prefixes = format!(
        "WITH RECURSIVE p (data) AS (SELECT CAST('' AS TEXT) UNION ALL SELECT {longer} \
         FROM p CROSS JOIN (SELECT {lower} AS spelling UNION ALL SELECT {upper}) c \
         WHERE length(p.data) < length({lower}) \
         AND (c.spelling = {lower} OR substr(c.spelling, {at}, 1) <> substr({lower}, {at}, 1)) \
         AND substr((SELECT k.data FROM record_keys k WHERE k.data >= {longer} ORDER BY k.data LIMIT 1), 1, {at}) \
         = {longer})"
    );
    let in_range = format!(
        "k.data BETWEEN p.data AND CASE length(p.data) WHEN length({lower}) THEN p.data || {ending} \
         WHEN length({soa_key}) THEN p.data END"
    );
    let keys = match dialect {
        Dialect::Sqlite => format!("record_keys k ON {in_range}"),
        // The order rules out a bitmap scan, which would read the whole range before its first row.
        Dialect::Postgres => format!(
            "LATERAL (SELECT k.recordset_id FROM record_keys k WHERE {in_range} ORDER BY k.data OFFSET 0) k ON TRUE"
        ),
    };
    query.push(&format!("{prefixes} SELECT k.recordset_id FROM p LEFT JOIN {keys}"));
    query
}
