//! SQL conditions on shard ranges.
//!
//! Invariants: an empty list of ranges matches no rows.

use std::ops::RangeInclusive;

use ordain_domain::service::periodic::shard::Shard;

use crate::sql::Query;

/// Appends a condition that `column` is in one of the ranges.
pub(super) fn and_in(query: &mut Query, column: &str, ranges: &[RangeInclusive<Shard>]) {
    query.push(" AND (FALSE");
    for range in ranges {
        query.push(" OR ").push(column).push(" BETWEEN ").bind(*range.start());
        query.push(" AND ").bind(*range.end());
    }
    query.push(")");
}
