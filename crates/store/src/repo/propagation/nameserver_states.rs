//! The last SOA poll result of each name server for each zone.
//!
//! Invariants: there is one row per zone and name server, holding the latest result.

use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{NameserverId, ZoneId};
use ordain_domain::pool::threshold::Answer;
use ordain_domain::time::Timestamp;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::sql::{Query, insert_many};
use crate::value::args;

/// The result of one SOA poll.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameserverState {
    pub nameserver_id: NameserverId,
    pub answer: Answer,
    pub seen_at: Timestamp,
}

/// Upserts poll results with deferred statements. Each zone and name server pair may occur only once.
pub async fn put(tx: &mut dyn Tx, states: &[(ZoneId, NameserverState)]) -> Result<(), StoreError> {
    let insert = "INSERT INTO nameserver_states (zone_id, nameserver_id, serial, status, seen_at) VALUES";
    let rows = states.iter().map(|(zone, state)| {
        let (serial, status) = match state.answer {
            Answer::Serial(serial) => (Some(serial), "SERIAL"),
            Answer::NoZone => (None, "NO_ZONE"),
            Answer::Unknown => (None, "UNKNOWN"),
        };
        args![*zone, state.nameserver_id, serial, status, state.seen_at]
    });
    for Query { mut sql, args } in insert_many(insert, rows) {
        sql.push_str(
            " ON CONFLICT (zone_id, nameserver_id) DO UPDATE SET serial = excluded.serial, \
             status = excluded.status, seen_at = excluded.seen_at",
        );
        tx.defer(sql, args).await?;
    }
    Ok(())
}

/// Like [`put`], for the answers about one zone.
pub async fn put_answers(
    tx: &mut dyn Tx,
    zone: ZoneId,
    answers: &[(NameserverId, Answer)],
    seen_at: Timestamp,
) -> Result<(), StoreError> {
    let state = |&(nameserver_id, answer): &_| (zone, NameserverState { nameserver_id, answer, seen_at });
    put(tx, &answers.iter().map(state).collect::<Vec<_>>()).await
}

/// Returns the latest poll results for a zone.
pub async fn of_zone(tx: &mut dyn Tx, zone: ZoneId) -> Result<Vec<NameserverState>, StoreError> {
    let sql = "SELECT nameserver_id, serial, status, seen_at FROM nameserver_states WHERE zone_id = $1 \
               ORDER BY nameserver_id";
    let state = |mut row: crate::Row| {
        let nameserver_id = row.id("nameserver_id")?;
        let serial = row.int_opt("serial")?.map(|n| u32::try_from(n).map(Serial::new)).transpose();
        let serial = serial.map_err(|e| StoreError::corrupt("serial", &e))?;
        let answer = row.parsed("status", |text| match (text, serial) {
            ("SERIAL", Some(serial)) => Some(Answer::Serial(serial)),
            ("NO_ZONE", None) => Some(Answer::NoZone),
            ("UNKNOWN", None) => Some(Answer::Unknown),
            _ => None,
        })?;
        Ok(NameserverState { nameserver_id, answer, seen_at: row.time("seen_at")? })
    };
    tx.rows(sql, args![zone]).await?.into_iter().map(state).collect()
}
