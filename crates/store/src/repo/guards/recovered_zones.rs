//! What has become of the versions of zones that a gap has taken from the database.
//!
//! Invariant: only a person, or a newer version from the same gap, ends an entry that has a saved version.

use std::collections::HashMap;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recovery::{Outcome, Recovered, Served, Stored};

use super::recovery::{GAP, Gap, read_gap};
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::{versions, zones};
use crate::row::Row;
use crate::value::args;

/// The entries that keep their zone from being published. An index and `serial_checks` have this condition too.
const HOLDS: &str = "outcome IN ('failed', 'unsaved') AND NOT is_dismissed";
/// The user that the history shows for a recovery.
pub const USER: &str = "recovery";
/// The outcomes of which a person must dispose.
const UNDECIDED: &str = "('saved', 'failed', 'unsaved')";

/// A saved version, with the gap and the host that it is from.
#[derive(Debug)]
pub struct Saved {
    pub gap: Gap,
    pub host: String,
    pub served: Served,
    /// A version that was found later has been applied.
    pub is_superseded: bool,
}

/// What name servers have shown of a name before.
#[derive(Debug, Clone, Copy, Default)]
pub struct Sightings {
    /// The version with the serial in question is saved, or a person has disposed of it.
    pub is_settled: bool,
    /// That version could not be saved.
    pub is_unsaved: bool,
    pub has_any: bool,
    /// The saved versions that wait for a person.
    pub open: usize,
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
pub async fn has_newer_namesake(tx: &mut dyn Tx, gap: &Gap, served: &Served) -> Result<bool, StoreError> {
    let same_name = zones::by_name(tx, &served.name).await?;
    let Some(other) = same_name.iter().find(|zone| zone.pool_id == served.pool_id && zone.id != served.id)
    else {
        return Ok(false);
    };
    // A zone's serials continue above those of a deleted zone of its name, so they order the versions of two hosts.
    let sql =
        "SELECT serial FROM recovered_zones WHERE kept_mark = $1 AND zone_id = $2 AND outcome = 'applied'";
    let is_newer = match tx.row(sql, args![gap.kept_mark, other.id]).await? {
        Some(mut row) => Serial::new(row.number("serial")?).is_at_least(served.serial),
        None => other.created_at >= gap.noticed_at,
    };
    Ok(is_newer || is_edited(tx, gap, other.id).await?)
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

/// The recordsets that users have written since the version was lost.
pub async fn changed_since(
    tx: &mut dyn Tx,
    gap: &Gap,
    served: &Served,
) -> Result<Vec<(Name, RecordType)>, StoreError> {
    let sql = "SELECT DISTINCT name, kind FROM zone_journal WHERE zone_id = $1 AND (at >= $2 OR generation > $3) \
               AND managed IS NOT TRUE AND COALESCE(user_id, '') <> $4";
    let rows = tx.rows(sql, args![served.id, gap.noticed_at, served.found_at, USER]).await?;
    rows.into_iter().map(|mut row| Ok((row.name("name")?, row.record_type("kind")?))).collect()
}

/// The generation of a version that has been dealt with. A saved one counts only if it is dismissed or newer, because
/// this host may be able to apply what another could only save.
pub async fn earlier(tx: &mut dyn Tx, gap: &Gap, served: &Served) -> Result<Option<Generation>, StoreError> {
    let sql = "SELECT generation FROM recovered_zones WHERE kept_mark = $1 AND zone_id = $2 \
               AND (outcome NOT IN ('saved', 'failed') OR is_dismissed OR generation > $3)";
    let row = tx.row(sql, args![gap.kept_mark, served.id, served.generation]).await?;
    row.map(|mut row| row.generation("generation")).transpose()
}

/// Records what has been done with a version. It is stored if the outcome asks for that.
pub async fn put(
    tx: &mut dyn Tx,
    gap: &Gap,
    host: &str,
    served: &Served,
    outcome: Outcome,
    reason: Option<&str>,
) -> Result<(), StoreError> {
    let saved = outcome.has_version().then(|| serde_json::to_string(served)).transpose();
    let saved = saved.map_err(|error| StoreError::corrupt("saved", &error))?;
    // A second host that finds the records in place must not hide what the first has applied.
    let sql = "INSERT INTO recovered_zones (kept_mark, zone_id, name, generation, host, outcome, reason, saved, \
               is_dismissed, serial, pool_id) VALUES ($1, $2, $3, $4, $5, $6, $7, $8, FALSE, $9, $10) \
               ON CONFLICT (kept_mark, zone_id) \
               DO UPDATE SET generation = excluded.generation, host = excluded.host, reason = excluded.reason, \
               outcome = CASE WHEN excluded.outcome = 'renewed' AND recovered_zones.outcome = 'applied' \
               THEN 'applied' ELSE excluded.outcome END, saved = excluded.saved, is_dismissed = FALSE, \
               serial = excluded.serial \
               WHERE recovered_zones.generation <= excluded.generation";
    let Served { id, name, generation, serial, pool_id, .. } = served;
    let args = args![
        gap.kept_mark,
        *id,
        name.as_str(),
        *generation,
        host,
        outcome.as_str(),
        reason,
        saved,
        *serial,
        *pool_id
    ];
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

/// Selects the open entries. An entry is open until it is dismissed or, for a returned zone, until the zone is deleted.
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
         AND r.outcome = $1 ORDER BY g.noticed_at DESC, r.name LIMIT $2"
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

/// The open saved versions of the zones of this name that were found at `since` or later, the last one first.
pub async fn saved(tx: &mut dyn Tx, name: &Name, since: Timestamp) -> Result<Vec<Saved>, StoreError> {
    let sql = format!(
        "SELECT r.saved, r.host, {GAP}, (SELECT 1 FROM recovered_zones a JOIN database_gaps h ON h.kept_mark = a.kept_mark \
         WHERE LOWER(a.name) = LOWER(r.name) AND a.pool_id = r.pool_id AND a.outcome = 'applied' \
         AND h.noticed_at > g.noticed_at LIMIT 1) IS NOT NULL AS is_superseded \
         {OPEN} AND r.saved IS NOT NULL AND LOWER(r.name) = LOWER($1) AND g.noticed_at >= $2 \
         ORDER BY g.noticed_at DESC, g.kept_mark"
    );
    let read = |mut row: Row| {
        let (gap, served) = (read_gap(&mut row)?, row.json::<Served>("saved")?);
        Ok(Saved {
            // What users have written counts from the loss, and not from when the version was saved.
            gap: Gap { noticed_at: served.lost_at.unwrap_or(gap.noticed_at), ..gap },
            host: row.text("host")?,
            served,
            is_superseded: row.bool("is_superseded")?,
        })
    };
    tx.rows(sql, args![name.as_str(), since]).await?.into_iter().map(read).collect()
}

/// Reads the entries that name servers have caused for a name, and those of a host that has had the same serial.
pub async fn sightings(
    tx: &mut dyn Tx,
    pool: PoolId,
    name: &Name,
    serial: Serial,
) -> Result<Sightings, StoreError> {
    let sql = "SELECT serial, outcome, is_dismissed FROM recovered_zones \
               WHERE LOWER(name) = LOWER($1) AND pool_id = $2 AND (kept_mark < 0 OR serial = $3)";
    let mut found = Sightings::default();
    for mut row in tx.rows(sql, args![name.as_str(), pool, serial]).await? {
        let outcome = row.text("outcome")?;
        let is_open = !row.bool("is_dismissed")?;
        if Serial::new(row.number("serial")?) == serial {
            let is_unsaved = is_open && outcome == Outcome::Unsaved.as_str();
            found.is_unsaved |= is_unsaved;
            found.is_settled |= !is_unsaved;
        }
        found.has_any = true;
        found.open += usize::from(is_open && outcome == Outcome::Saved.as_str());
    }
    Ok(found)
}

/// The serials of the zones of a name that were deleted, and are not purged yet.
pub async fn serials_of_deleted(tx: &mut dyn Tx, name: &Name) -> Result<Vec<Serial>, StoreError> {
    let sql = "SELECT serial FROM zones WHERE name_key = $1 AND deleted <> '0' UNION ALL \
               SELECT serial FROM zones WHERE name_key = $1 AND deleted = '0' AND action = 'DELETE'";
    let rows = tx.rows(sql, args![name.key()]).await?;
    rows.into_iter().map(|mut row| Ok(Serial::new(row.number("serial")?))).collect()
}

/// Returns why an entry keeps a zone from being published, if one does.
pub async fn hold(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<(Outcome, String)>, StoreError> {
    let sql = format!(
        "SELECT outcome, reason FROM recovered_zones WHERE zone_id = $1 AND {HOLDS} ORDER BY outcome LIMIT 1"
    );
    let read = |mut row: Row| {
        let outcome =
            row.parsed("outcome", |text| Outcome::ALL.into_iter().find(|one| one.as_str() == text))?;
        Ok((outcome, row.text_opt("reason")?.unwrap_or_default()))
    };
    tx.row(sql, args![zone]).await?.map(read).transpose()
}

/// Deletes the entries of a zone's versions that could not be saved.
pub async fn forget_unsaved(tx: &mut dyn Tx, pool: PoolId, name: &Name) -> Result<(), StoreError> {
    let sql = "DELETE FROM recovered_zones WHERE LOWER(name) = LOWER($1) AND pool_id = $2 \
               AND outcome = 'unsaved' AND NOT is_dismissed";
    tx.run(sql, args![name.as_str(), pool]).await.map(drop)
}

/// Which entries to dismiss.
#[derive(Debug, Clone, Copy)]
pub enum Dismissed<'a> {
    /// Those that only report what was done.
    Reports,
    Named(&'a Name),
    /// That of one zone in the gap with this `kept_mark`.
    One(i64, ZoneId),
    All,
}

/// Ends entries, deletes their saved versions, and has the zones that they have held published. Returns their number.
pub async fn dismiss(tx: &mut dyn Tx, which: Dismissed<'_>) -> Result<u64, StoreError> {
    let (condition, args) = match which {
        Dismissed::Reports => (format!("outcome NOT IN {UNDECIDED}"), args![]),
        Dismissed::Named(name) => (String::from("LOWER(name) = LOWER($1)"), args![name.as_str()]),
        Dismissed::One(gap, zone) => (String::from("kept_mark = $1 AND zone_id = $2"), args![gap, zone]),
        Dismissed::All => (String::from("TRUE"), args![]),
    };
    let retry = format!(
        "UPDATE zones SET attempts = 0, next_attempt_at = 0 \
         WHERE id IN (SELECT zone_id FROM recovered_zones WHERE {HOLDS} AND {condition})"
    );
    tx.run(retry, args.clone()).await?;
    let sql = format!(
        "UPDATE recovered_zones SET is_dismissed = TRUE, saved = NULL \
         WHERE NOT is_dismissed AND outcome <> 'renewed' AND {condition}"
    );
    tx.run(sql, args).await
}
