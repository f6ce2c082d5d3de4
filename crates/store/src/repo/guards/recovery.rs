//! The database's mark, the gaps that restores have left in it, and what was recovered of each gap.
//!
//! Invariants:
//! - The mark rises with each published version and each fact of the ledger, and falls only if the database goes back.
//! - A gap is recorded before the mark rises again, so a host can tell at any later time that its mark was lost.

use std::collections::HashMap;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::edit_id::EditId;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recovery::{Outcome, Recovered, Served, Stored};

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::repo::{versions, zones};
use crate::row::Row;
use crate::value::args;

const MARK: &str = "(SELECT COALESCE(MAX(mark), 0) FROM (SELECT MAX(feed_at) AS mark FROM zones \
    UNION ALL SELECT MAX(position) FROM ledger UNION ALL SELECT lowest FROM database_mark) marks)";

/// The columns that [`read_gap`] decodes.
const GAP: &str = "g.kept_mark, g.next_mark, g.noticed_at, g.is_deliberate, g.is_recovered, g.edit_id";
/// While the feed is ahead of the clock it counts by one, and other hosts may have read a little further.
const MIN_GAP: i64 = 1_000_000;

/// The marks between `kept_mark` and `next_mark`, which the database has lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gap {
    pub kept_mark: i64,
    next_mark: i64,
    pub noticed_at: Timestamp,
    /// A person has asked to go back, so no zone is recovered.
    pub is_deliberate: bool,
    /// A host has gone through its whole local copy.
    pub is_recovered: bool,
    pub edit: EditId,
}

/// SQL that is true if the database has everything up to the mark `read`, which is a number or a parameter.
pub(crate) fn has_mark(read: &str) -> String {
    format!(
        "({MARK} >= {read} AND NOT EXISTS (SELECT 1 FROM database_gaps WHERE kept_mark < {read} AND next_mark > {read}))"
    )
}

/// Returns the database's mark, and whether the database has everything up to `read`. A standby may always lag, so it
/// gives `None`.
pub async fn compare(tx: &mut dyn Tx, read: i64) -> Result<Option<(i64, bool)>, StoreError> {
    let on_primary = if tx.dialect() == Dialect::Postgres { " WHERE NOT pg_is_in_recovery()" } else { "" };
    let sql = format!("SELECT {MARK} AS mark, {} AS has_mark{on_primary}", has_mark("$1"));
    tx.row(sql, args![read]).await?.map(|mut row| Ok((row.int("mark")?, row.bool("has_mark")?))).transpose()
}

/// Makes other transactions that record a gap wait.
pub async fn lock(tx: &mut dyn Tx) -> Result<(), StoreError> {
    let sql = "INSERT INTO database_mark (id, lowest, goes_back) VALUES (1, 0, FALSE) \
               ON CONFLICT (id) DO UPDATE SET lowest = database_mark.lowest";
    tx.run(sql, args![]).await.map(drop)
}

/// Says that the next gap of this database is on purpose.
pub async fn go_back(tx: &mut dyn Tx) -> Result<(), StoreError> {
    lock(tx).await?;
    tx.run("UPDATE database_mark SET goes_back = TRUE", args![]).await.map(drop)
}

/// Lets the hosts use this server although they have used a later timeline.
pub async fn accept_former_primary(tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
    lock(tx).await?;
    tx.run("UPDATE database_mark SET accepted_at = $1", args![now]).await.map(drop)
}

/// Records that the database has lost all marks after its own, up to the present and at least up to `read`.
pub async fn record_gap(tx: &mut dyn Tx, read: i64, now: Timestamp) -> Result<(), StoreError> {
    lock(tx).await?;
    let kept = compare(tx, read).await?.map_or(0, |(mark, _)| mark);
    // A position in the change feed is never below the time of its change.
    let next = now.micros().max(kept.max(read).saturating_add(MIN_GAP));
    let sql = "INSERT INTO database_gaps (kept_mark, next_mark, noticed_at, is_deliberate, is_recovered, edit_id) \
               VALUES ($1, $2, $3, (SELECT goes_back FROM database_mark), FALSE, $4)";
    tx.run(sql, args![kept, next, now, EditId::random().to_string()]).await?;
    tx.run("UPDATE database_mark SET lowest = $1, goes_back = FALSE", args![next]).await?;
    // The feed counts on from its greatest position, and would stay below the mark on a host with a slower clock.
    let sql = "UPDATE zones SET feed_at = $1 WHERE id = (SELECT id FROM zones ORDER BY feed_at DESC LIMIT 1)";
    tx.run(sql, args![next]).await.map(drop)
}

/// The gap in which a mark lies.
pub async fn gap_of(tx: &mut dyn Tx, mark: i64) -> Result<Option<Gap>, StoreError> {
    let sql = format!("SELECT {GAP} FROM database_gaps g WHERE kept_mark < $1 AND next_mark > $1");
    tx.row(sql, args![mark]).await?.map(|mut row| read_gap(&mut row)).transpose()
}

fn read_gap(row: &mut Row) -> Result<Gap, StoreError> {
    Ok(Gap {
        kept_mark: row.int("kept_mark")?,
        next_mark: row.int("next_mark")?,
        noticed_at: row.time("noticed_at")?,
        is_deliberate: row.bool("is_deliberate")?,
        is_recovered: row.bool("is_recovered")?,
        edit: row.text("edit_id")?.parse().map_err(|error: &str| StoreError::corrupt("edit_id", error))?,
    })
}

pub async fn finish(tx: &mut dyn Tx, gap: &Gap) -> Result<(), StoreError> {
    tx.run("UPDATE database_gaps SET is_recovered = TRUE WHERE kept_mark = $1", args![gap.kept_mark])
        .await
        .map(drop)
}

/// How the database has the zone of which a host has this version.
pub async fn stored(tx: &mut dyn Tx, gap: &Gap, served: &Served) -> Result<Stored, StoreError> {
    let sql = "SELECT serial, published_generation, feed_at, deleted <> '0' OR action = 'DELETE' AS is_deleted \
               FROM zones WHERE id = $1";
    let Some(mut row) = tx.row(sql, args![served.id]).await? else {
        return Ok(if has_newer_namesake(tx, gap, served).await? { Stored::Edited } else { Stored::Absent });
    };
    // Recording the gap has lifted the zone that was changed last.
    let position = row.int("feed_at")?;
    let is_untouched = position <= gap.kept_mark || position == gap.next_mark;
    let is_deleted = row.bool("is_deleted")?;
    let has_serial = Serial::new(row.number("serial")?).is_at_least(served.serial);
    let has_generation = row.generation("published_generation")? >= served.generation;
    let is_current = match is_untouched {
        // Only its master gives a secondary zone its serials.
        _ if served.is_secondary && !is_deleted => has_serial,
        // A dump from before an earlier restore can have a higher generation, but not a later serial.
        true => has_generation && has_serial,
        false => has_version(tx, served.id, served.serial, served.generation).await?,
    };
    Ok(if is_current {
        Stored::Current
    } else if is_deleted && !is_untouched {
        Stored::Deleted
    } else if is_edited(tx, gap, served.id).await? || has_newer_namesake(tx, gap, served).await? {
        Stored::Edited
    } else if is_untouched {
        Stored::Older
    } else {
        Stored::Republished
    })
}

/// True if another zone has the name in that pool, and was created or changed since the gap was noticed.
async fn has_newer_namesake(tx: &mut dyn Tx, gap: &Gap, served: &Served) -> Result<bool, StoreError> {
    let same_name = zones::by_name(tx, &served.name).await?;
    match same_name.iter().find(|zone| zone.pool_id == served.pool_id && zone.id != served.id) {
        Some(other) => Ok(other.created_at >= gap.noticed_at || is_edited(tx, gap, other.id).await?),
        None => Ok(false),
    }
}

async fn has_version(
    tx: &mut dyn Tx,
    zone: ZoneId,
    serial: Serial,
    generation: Generation,
) -> Result<bool, StoreError> {
    Ok(versions::find_any(tx, zone, serial).await? == Some(generation))
}

/// True if a request other than the gap's recovery has changed the zone since the gap was noticed.
async fn is_edited(tx: &mut dyn Tx, gap: &Gap, zone: ZoneId) -> Result<bool, StoreError> {
    let sql =
        "SELECT 1 AS n FROM zone_journal WHERE zone_id = $1 AND at >= $2 AND request_id NOT LIKE $3 LIMIT 1";
    Ok(tx.row(sql, args![zone, gap.noticed_at, format!("{}%", gap.edit.request_prefix())]).await?.is_some())
}

/// The generation of a version that has been dealt with. A saved one counts only if it is dismissed or newer, because
/// this host may be able to apply what another could only save.
pub async fn earlier(tx: &mut dyn Tx, gap: &Gap, served: &Served) -> Result<Option<Generation>, StoreError> {
    let sql = "SELECT generation FROM recovered_zones WHERE kept_mark = $1 AND zone_id = $2 \
               AND (outcome <> 'saved' OR is_dismissed OR generation > $3)";
    let row = tx.row(sql, args![gap.kept_mark, served.id, served.generation]).await?;
    row.map(|mut row| row.generation("generation")).transpose()
}

/// Records what has been done with a version. With a `reason`, the version is saved.
pub async fn put(
    tx: &mut dyn Tx,
    gap: &Gap,
    host: &str,
    served: &Served,
    outcome: Outcome,
    reason: Option<&str>,
) -> Result<(), StoreError> {
    let saved = reason.map(|_| serde_json::to_string(served)).transpose();
    let saved = saved.map_err(|error| StoreError::corrupt("saved", &error))?;
    // A second host that finds the records in place must not hide what the first has applied.
    let sql = "INSERT INTO recovered_zones (kept_mark, zone_id, name, generation, host, outcome, reason, saved, \
               is_dismissed) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, FALSE) ON CONFLICT (kept_mark, zone_id) \
               DO UPDATE SET generation = excluded.generation, host = excluded.host, reason = excluded.reason, \
               outcome = CASE WHEN excluded.outcome = 'renewed' AND recovered_zones.outcome = 'applied' \
               THEN 'applied' ELSE excluded.outcome END, saved = excluded.saved, is_dismissed = FALSE \
               WHERE recovered_zones.generation <= excluded.generation";
    let Served { id, name, generation, .. } = served;
    let args = args![gap.kept_mark, *id, name.as_str(), *generation, host, outcome.as_str(), reason, saved];
    tx.run(sql, args).await.map(drop)
}

/// Lists a zone that a host's copy lacks, if it was created before `known_until` and the host must have known it.
pub async fn put_returned(
    tx: &mut dyn Tx,
    gap: &Gap,
    host: &str,
    zone: ZoneId,
    known_until: Timestamp,
) -> Result<(), StoreError> {
    let sql = "INSERT INTO recovered_zones (kept_mark, zone_id, name, generation, host, outcome, is_dismissed) \
               SELECT CAST($1 AS BIGINT), id, name, 0, CAST($2 AS TEXT), 'returned', FALSE FROM zones \
               WHERE id = $3 AND created_at < $4 AND deleted = '0' AND kind <> 'CATALOG' \
               ON CONFLICT (kept_mark, zone_id) DO NOTHING";
    tx.run(sql, args![gap.kept_mark, host, zone, known_until]).await.map(drop)
}

/// The recovered zones whose records are not published yet.
pub async fn unpublished(tx: &mut dyn Tx, gap: &Gap) -> Result<Vec<ZoneId>, StoreError> {
    let sql = "SELECT z.id FROM recovered_zones r JOIN zones z ON z.id = r.zone_id WHERE r.kept_mark = $1 \
               AND r.outcome IN ('applied', 'renewed') AND z.published_generation < z.generation AND z.deleted = '0' \
               ORDER BY length(z.name_key) DESC";
    tx.rows(sql, args![gap.kept_mark]).await?.into_iter().map(|mut row| row.id("id")).collect()
}

/// The entries that nobody has dismissed. That of a returned zone also ends when the zone is deleted.
const OPEN: &str = "FROM recovered_zones r JOIN database_gaps g ON g.kept_mark = r.kept_mark WHERE NOT r.is_dismissed \
    AND (r.outcome <> 'returned' OR EXISTS (SELECT 1 FROM zones z WHERE z.id = r.zone_id AND z.deleted = '0'))";

/// Counts the open entries by their stored outcome.
pub async fn count_open(tx: &mut dyn Tx) -> Result<HashMap<String, u64>, StoreError> {
    let rows = tx.rows(format!("SELECT r.outcome, COUNT(*) AS n {OPEN} GROUP BY r.outcome"), args![]).await?;
    rows.into_iter().map(|mut row| Ok((row.text("outcome")?, row.number("n")?))).collect()
}

/// Up to `limit` open entries with this outcome, those of the latest gap first.
pub async fn open(tx: &mut dyn Tx, outcome: Outcome, limit: u32) -> Result<Vec<Recovered>, StoreError> {
    let sql = format!(
        "SELECT r.name, r.host, r.reason, {GAP} {OPEN} \
         AND r.outcome = $1 ORDER BY g.kept_mark DESC, r.name LIMIT $2"
    );
    let read = |mut row: Row| {
        let edit = read_gap(&mut row)?.edit;
        Ok(Recovered {
            name: row.name("name")?,
            host: row.text("host")?,
            outcome,
            reason: row.text_opt("reason")?,
            edit,
        })
    };
    tx.rows(sql, args![outcome.as_str(), limit]).await?.into_iter().map(read).collect()
}

/// The newest open saved version of a zone of this name, with its gap and its host.
pub async fn saved(tx: &mut dyn Tx, name: &Name) -> Result<Option<(Gap, String, Served)>, StoreError> {
    let sql = format!(
        "SELECT r.saved, r.host, {GAP} {OPEN} \
         AND r.outcome = 'saved' AND LOWER(r.name) = LOWER($1) ORDER BY g.kept_mark DESC LIMIT 1"
    );
    let read = |mut row: Row| Ok((read_gap(&mut row)?, row.text("host")?, row.json("saved")?));
    tx.row(sql, args![name.as_str()]).await?.map(read).transpose()
}

/// Dismisses the entries of a zone. Without a name, dismisses all that have no saved version. Returns their number.
pub async fn dismiss(tx: &mut dyn Tx, name: Option<&Name>) -> Result<u64, StoreError> {
    let update = "UPDATE recovered_zones SET is_dismissed = TRUE, saved = NULL WHERE NOT is_dismissed \
                  AND outcome <> 'renewed' AND";
    match name {
        Some(name) => tx.run(format!("{update} LOWER(name) = LOWER($1)"), args![name.as_str()]).await,
        None => tx.run(format!("{update} outcome <> 'saved'"), args![]).await,
    }
}
