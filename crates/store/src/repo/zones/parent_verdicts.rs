//! The last answer of each zone's parent.

use std::collections::BTreeMap;

use ordain_domain::dns::name::Name;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::parent::{LastVerdict, Problem, State};

use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::Query;
use crate::value::{Value, args};

/// Maximum ids per statement.
const BATCH_SIZE: usize = 512;

pub async fn get_all(tx: &mut dyn Tx, zones: &[ZoneId]) -> Result<BTreeMap<ZoneId, LastVerdict>, StoreError> {
    let mut found = BTreeMap::new();
    for zones in zones.chunks(BATCH_SIZE) {
        let mut query = Query::new(
            "SELECT zone_id, state, problem, was_here, checked_at FROM parent_verdicts WHERE zone_id IN ",
        );
        query.bind_set(zones.iter().copied().map(Value::from).collect());
        for mut row in tx.rows(query.sql, query.args).await? {
            let last = LastVerdict {
                state: row.text("state")?,
                problem: row.text_opt("problem")?,
                was_here: row.bool("was_here")?,
                checked_at: row.time("checked_at")?,
            };
            found.insert(row.id("zone_id")?, last);
        }
    }
    Ok(found)
}

/// Replaces a zone's verdict. If that has a problem, [`with_warning`] returns the zone until `warn_until`.
pub async fn put(
    tx: &mut dyn Tx,
    zone: ZoneId,
    last: &LastVerdict,
    warn_until: Option<Timestamp>,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO parent_verdicts (zone_id, state, problem, was_here, checked_at, warn_until) \
               VALUES ($1, $2, $3, $4, $5, $6) ON CONFLICT (zone_id) DO UPDATE SET state = excluded.state, \
               problem = excluded.problem, was_here = excluded.was_here, checked_at = excluded.checked_at, \
               warn_until = excluded.warn_until";
    let warn_until = warn_until.filter(|_| last.problem.is_some());
    let row =
        args![zone, last.state.as_str(), last.problem.as_deref(), last.was_here, last.checked_at, warn_until];
    tx.run(sql, row).await.map(drop)
}

pub async fn delete(tx: &mut dyn Tx, zone: ZoneId) -> Result<(), StoreError> {
    tx.run("DELETE FROM parent_verdicts WHERE zone_id = $1", args![zone]).await.map(drop)
}

/// The names of up to `limit` served zones that have one of these problems. It reads no row of a healthy zone.
pub async fn with_warning(
    tx: &mut dyn Tx,
    problems: &[Problem],
    now: Timestamp,
    limit: usize,
) -> Result<Vec<Name>, StoreError> {
    // CROSS JOIN makes SQLite start from the verdicts.
    let mut query = Query::new(
        "SELECT z.name FROM parent_verdicts v CROSS JOIN zones z WHERE z.id = v.zone_id \
         AND z.deleted || '' = '0' AND z.action <> 'DELETE' AND v.problem IN ",
    );
    query.bind_list(problems.iter().copied().map(Problem::as_str));
    query.push(" AND v.warn_until > ").bind(now).push(&format!(" LIMIT {limit}"));
    tx.rows(query.sql, query.args).await?.into_iter().map(|mut row| row.name("name")).collect()
}

/// Whether the last check has found the zone delegated here, at least in part. `None` before the first check.
pub async fn is_delegated_here(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<bool>, StoreError> {
    let here = [State::Here, State::PartlyHere].map(State::as_str);
    Ok(get_all(tx, &[zone]).await?.get(&zone).map(|last| here.contains(&last.state.as_str())))
}

/// The closest zone that contains `name` and was last found delegated here. It may be deleted, but not purged.
pub async fn delegated_around(tx: &mut dyn Tx, name: &Name) -> Result<Option<Name>, StoreError> {
    let keys = name.ancestors().map(|above| above.key()).chain([name.key()]);
    // CROSS JOIN makes SQLite start from the zones.
    let mut query = Query::new(
        "SELECT z.name FROM zones z CROSS JOIN parent_verdicts v WHERE v.zone_id = z.id AND z.name_key IN ",
    );
    query.bind_set(keys.map(Value::from).collect());
    query.push(" AND v.state IN ").bind_list([State::Here, State::PartlyHere].map(State::as_str));
    query.push(" ORDER BY length(z.name_key) DESC LIMIT 1");
    tx.row(query.sql, query.args).await?.map(|mut row| row.name("name")).transpose()
}
