//! The database's mark, and the gaps that restores and pauses have left in it.
//!
//! Invariants:
//! - The mark rises with each published version and each fact of the ledger, and falls only if the database goes back.
//! - A gap is recorded before the mark rises again, so a host can tell at any later time that its mark was lost.

use std::time::Duration;

use ordain_domain::time::Timestamp;
use ordain_domain::zone::edit_id::EditId;

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::repo::identity;
use crate::row::Row;
use crate::value::args;

const MARK: &str = "(SELECT COALESCE(MAX(mark), 0) FROM (SELECT MAX(feed_at) AS mark FROM zones \
    UNION ALL SELECT MAX(position) FROM ledger UNION ALL SELECT lowest FROM database_mark) marks)";

/// The columns that [`read_gap`] decodes.
pub(super) const GAP: &str =
    "g.kept_mark, g.next_mark, g.noticed_at, g.is_deliberate, g.is_recovered, g.edit_id";
/// While the feed is ahead of the clock it counts by one, and other hosts may have read a little further.
const MIN_GAP: i64 = 1_000_000;
/// A host that has been off for more pauses than this cannot tell whether an earlier one has hidden a loss.
const MAX_PAUSES: u32 = 100;

/// The marks between `kept_mark` and `next_mark`, which the database has lost.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Gap {
    pub kept_mark: i64,
    pub(super) next_mark: i64,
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

/// True if this is a standby that lacks what a host has read up to `read`, and nothing has made up for that on its primary.
pub async fn is_older_standby(tx: &mut dyn Tx, read: i64) -> Result<bool, StoreError> {
    let sql = format!("SELECT 1 AS n WHERE pg_is_in_recovery() AND NOT {}", has_mark("$1"));
    if tx.dialect() != Dialect::Postgres || tx.row(sql, args![read]).await?.is_none() {
        return Ok(false);
    }
    Ok(gap_of(tx, read).await?.is_none_or(|gap| !gap.is_deliberate && !gap.is_recovered))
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

/// Lets the hosts use this database although they have used another since.
pub async fn accept(tx: &mut dyn Tx, now: Timestamp) -> Result<(), StoreError> {
    lock(tx).await?;
    tx.run("UPDATE database_mark SET accepted_at = $1", args![now]).await.map(drop)
}

/// Records whether the revocations since the restored backup are unknown.
pub async fn set_lacks_ledger(tx: &mut dyn Tx, lacks: bool) -> Result<(), StoreError> {
    lock(tx).await?;
    tx.run("UPDATE database_mark SET lacks_ledger = $1", args![lacks]).await.map(drop)
}

/// Records that the database has all that a deposit has. One that this database has written itself proves nothing
/// about the time before its restore.
pub async fn confirm_ledger(tx: &mut dyn Tx, written_by: i64, now: Timestamp) -> Result<(), StoreError> {
    if lacks_ledger(tx).await? && written_by < incarnation(tx, now).await? {
        set_lacks_ledger(tx, false).await?;
    }
    Ok(())
}

pub async fn lacks_ledger(tx: &mut dyn Tx) -> Result<bool, StoreError> {
    Ok(tx.row("SELECT 1 AS n FROM database_mark WHERE lacks_ledger", args![]).await?.is_some())
}

/// When this database last took another's place, or 0. Of two databases of a deployment, the later one counts.
pub async fn incarnation(tx: &mut dyn Tx, now: Timestamp) -> Result<i64, StoreError> {
    let restored_at = identity::get(tx).await?.latest_restore(now);
    Ok(restored_at.max(accepted_at(tx).await?).map_or(0, Timestamp::micros))
}

/// Remembers that the database with this incarnation has taken this one's place.
pub async fn set_successor(tx: &mut dyn Tx, incarnation: i64) -> Result<(), StoreError> {
    lock(tx).await?;
    tx.run("UPDATE database_mark SET successor = $1", args![incarnation]).await.map(drop)
}

/// The incarnation of the database that has taken this one's place, unless this one has become later since.
pub async fn successor(tx: &mut dyn Tx, now: Timestamp) -> Result<Option<i64>, StoreError> {
    let Some(mut row) = tx.row("SELECT successor FROM database_mark WHERE successor > 0", args![]).await?
    else {
        return Ok(None);
    };
    let successor = row.int("successor")?;
    Ok((successor > incarnation(tx, now).await?).then_some(successor))
}

/// True if a restore on purpose has written this database, and no start has followed.
pub async fn is_going_back(tx: &mut dyn Tx) -> Result<bool, StoreError> {
    Ok(tx.row("SELECT 1 AS n FROM database_mark WHERE goes_back", args![]).await?.is_some())
}

/// True if a person has accepted this very database after `mark`. A dump carries the word that was given for its original.
pub async fn is_accepted_after(tx: &mut dyn Tx, mark: i64) -> Result<bool, StoreError> {
    let Some(at) = accepted_at(tx).await?.filter(|at| at.micros() > mark) else { return Ok(false) };
    let found = identity::get(tx).await?;
    Ok(!found.is_restored() && found.restored_at <= Some(at))
}

/// When a person has last called [`accept`].
async fn accepted_at(tx: &mut dyn Tx) -> Result<Option<Timestamp>, StoreError> {
    let row = tx.row("SELECT accepted_at FROM database_mark", args![]).await?;
    Ok(row.map(|mut row| row.time_opt("accepted_at")).transpose()?.flatten())
}

/// Records that the database has lost all marks after its own, up to the present and at least up to `read`.
pub async fn record_gap(tx: &mut dyn Tx, read: i64, now: Timestamp) -> Result<(), StoreError> {
    lock(tx).await?;
    insert_gap(tx, read, now, true).await?;
    tx.run("UPDATE database_mark SET goes_back = FALSE", args![]).await.map(drop)
}

/// Records that no mark up to the present is this database's, before it is used again. A snapshot looks like any other
/// pause, and its next change would lift its mark above those that it has lost. Does nothing if a gap has ended within
/// `recent`, because another process may have resumed the work.
pub async fn record_pause(tx: &mut dyn Tx, recent: Duration, now: Timestamp) -> Result<(), StoreError> {
    lock(tx).await?;
    let sql = "SELECT 1 AS n FROM database_gaps WHERE kept_mark >= 0 AND noticed_at > $1 AND noticed_at <= $2 LIMIT 1";
    if tx.row(sql, args![now.minus(recent), now]).await?.is_some() {
        return Ok(());
    }
    insert_gap(tx, 0, now, false).await?;
    let sql = "DELETE FROM database_gaps WHERE NOT is_noticed AND kept_mark >= 0 AND kept_mark < (SELECT kept_mark \
               FROM database_gaps WHERE NOT is_noticed ORDER BY kept_mark DESC LIMIT 1 OFFSET $1)";
    tx.run(sql, args![MAX_PAUSES]).await.map(drop)
}

async fn insert_gap(tx: &mut dyn Tx, read: i64, now: Timestamp, is_noticed: bool) -> Result<(), StoreError> {
    let kept = compare(tx, read).await?.map_or(0, |(mark, _)| mark);
    // A position in the change feed is never below the time of its change.
    let next = now.micros().max(kept.max(read).saturating_add(MIN_GAP));
    let sql = "INSERT INTO database_gaps (kept_mark, next_mark, noticed_at, is_deliberate, is_recovered, edit_id, \
               is_noticed) VALUES ($1, $2, $3, (SELECT goes_back FROM database_mark) AND $5, FALSE, $4, $5)";
    tx.run(sql, args![kept, next, now, EditId::random().to_string(), is_noticed]).await?;
    tx.run("UPDATE database_mark SET lowest = $1", args![next]).await?;
    // The feed counts on from its greatest position, and would stay below the mark on a host with a slower clock.
    let sql = "UPDATE zones SET feed_at = $1 WHERE id = (SELECT id FROM zones ORDER BY feed_at DESC LIMIT 1)";
    tx.run(sql, args![next]).await.map(drop)
}

/// Returns true if `mark` lies in a pause, and no other host has shown yet that this pause has hidden a loss.
pub async fn notice_pause(tx: &mut dyn Tx, mark: i64) -> Result<bool, StoreError> {
    let sql = "UPDATE database_gaps SET is_noticed = TRUE WHERE NOT is_noticed AND kept_mark < $1 AND next_mark > $1";
    Ok(tx.run(sql, args![mark]).await? > 0)
}

/// Adds a gap without marks, for a version of which only a name server knows. The caller holds the [`lock`].
pub async fn record_empty_gap(tx: &mut dyn Tx, now: Timestamp) -> Result<Gap, StoreError> {
    let sql = "SELECT COALESCE(MIN(kept_mark), 0) - 1 AS n FROM database_gaps WHERE kept_mark < 0";
    let mark = tx.row(sql, args![]).await?.ok_or_else(|| StoreError::corrupt("n", "no row"))?.int("n")?;
    let edit = EditId::random();
    let sql = "INSERT INTO database_gaps (kept_mark, next_mark, noticed_at, is_deliberate, is_recovered, edit_id) \
               VALUES ($1, $1, $2, FALSE, FALSE, $3)";
    tx.run(sql, args![mark, now, edit.to_string()]).await?;
    Ok(Gap {
        kept_mark: mark,
        next_mark: mark,
        noticed_at: now,
        is_deliberate: false,
        is_recovered: false,
        edit,
    })
}

/// The last restore or pause.
pub async fn latest_gap(tx: &mut dyn Tx) -> Result<Option<Gap>, StoreError> {
    let sql =
        format!("SELECT {GAP} FROM database_gaps g WHERE kept_mark >= 0 ORDER BY kept_mark DESC LIMIT 1");
    tx.row(sql, args![]).await?.map(|mut row| read_gap(&mut row)).transpose()
}

/// Records that the round of checks which has just begun in every pool is due to this gap.
pub async fn explain_round(tx: &mut dyn Tx, gap: &Gap) -> Result<(), StoreError> {
    let sql = "UPDATE check_rounds SET gap = $1 WHERE round IN (SELECT round FROM pool_checks)";
    tx.run(sql, args![gap.kept_mark]).await.map(drop)
}

/// The gap that has caused a round of checks. A recheck has none, nor has a loss that only a name server has shown.
pub async fn gap_of_round(tx: &mut dyn Tx, round: Option<i64>) -> Result<Option<Gap>, StoreError> {
    let sql = format!(
        "SELECT {GAP} FROM database_gaps g JOIN check_rounds c ON c.gap = g.kept_mark WHERE c.round = $1"
    );
    tx.row(sql, args![round]).await?.map(|mut row| read_gap(&mut row)).transpose()
}

/// The gap in which a mark lies.
pub async fn gap_of(tx: &mut dyn Tx, mark: i64) -> Result<Option<Gap>, StoreError> {
    let sql = format!("SELECT {GAP} FROM database_gaps g WHERE kept_mark < $1 AND next_mark > $1");
    tx.row(sql, args![mark]).await?.map(|mut row| read_gap(&mut row)).transpose()
}

pub(super) fn read_gap(row: &mut Row) -> Result<Gap, StoreError> {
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
