//! The zone journal: the before and after state of every accepted record change.
//!
//! Invariants:
//! - Entries of one generation keep their insertion order.
//! - Unpublished entries are never trimmed.
//! - Trimming also deletes the versions that depend on the trimmed entries.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::ZoneId;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::delta::{JournalEntry, RrSet};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::history::{Author, SetChange, TtlChange, Unserved};
use ordain_domain::zone::ownership::FormerSet;

use crate::driver::Tx;
use crate::error::StoreError;
use crate::journal_growth;
use crate::repo::recordsets::RecordsetKey;
use crate::repo::versions::{self, GENERATION};
use crate::row::Row;
use crate::sql::{Query, statement_chunks};
use crate::value::{Value, args, json};

const INSERT: &str = "INSERT INTO zone_journal (zone_id, generation, seq, name, kind, before_ttl, before_records, \
     after_ttl, after_records, at, request_id, user_id, project_id, managed, former_set, unserved) VALUES";

/// The type of an entry that is about the zone itself. It has no records, so transfers skip it.
pub const MARKER: RecordType = RecordType::Other(0);

/// Whether an entry's recordset was managed. Entries of earlier releases do not say, but the service's have no author.
pub(in crate::repo) const IS_MANAGED: &str = "COALESCE(managed, user_id IS NULL AND project_id IS NULL)";

/// About the bytes that an entry takes in memory. Neither database reads a long text to find its length.
pub(super) const ENTRY_BYTES: &str = "(200 + octet_length(name) + COALESCE(octet_length(before_records), 0) \
                                      + COALESCE(octet_length(after_records), 0) \
                                      + COALESCE(octet_length(unserved), 0))";

/// Keeps the statement of [`append_each`] short enough for the cache of prepared statements.
const MAX_APPENDED_ROWS: usize = 32;

/// A page of the journal ends with the generation that reaches this many bytes.
pub(super) const PAGE_BYTES: u64 = 8 << 20;

/// The columns for [`set_change`].
pub(super) const WHOLE: &str =
    "generation, name, kind, before_ttl, before_records, after_ttl, after_records, former_set, unserved";

/// Like [`WHOLE`], with an empty list in place of each side's records.
pub(super) const WITHOUT_RECORDS: &str = "generation, name, kind, before_ttl, after_ttl, former_set, unserved, \
    CASE WHEN before_records IS NOT NULL THEN '[]' END AS before_records, \
    CASE WHEN after_records IS NOT NULL THEN '[]' END AS after_records";

/// The entries that are listed for a change which is too large to load.
pub(super) const SHORTENED_ENTRIES: u64 = 100;

/// A journal entry to insert, for a generation that has no stored entry yet.
#[derive(Debug)]
pub struct Line {
    pub zone: ZoneId,
    pub entry: JournalEntry,
    pub at: Timestamp,
    pub author: Author,
}

/// What an entry says besides the served data.
#[derive(Debug)]
pub struct Marks {
    pub managed: bool,
    pub former: Option<FormerSet>,
    pub unserved: Unserved,
}

/// Appends entries with a deferred insert. The caller must have locked the zones. The entries of one generation must be
/// adjacent.
pub async fn add(tx: &mut dyn Tx, lines: &[Line]) -> Result<(), StoreError> {
    add_marked(tx, &lines.iter().map(|line| (line, None)).collect::<Vec<_>>()).await
}

/// Like [`add`]. Each entry has its marks, if they are known.
pub async fn add_marked(tx: &mut dyn Tx, lines: &[(&Line, Option<&Marks>)]) -> Result<(), StoreError> {
    let generation = |line: &Line| (line.zone, line.entry.generation);
    let mut rows = Vec::with_capacity(lines.len());
    for lines in lines.chunk_by(|(a, _), (b, _)| generation(a) == generation(b)) {
        for ((Line { zone, entry, at, author }, marks), seq) in lines.iter().zip(0..) {
            rows.push(values(*zone, entry, seq, *at, author, *marks)?);
        }
    }
    tx.insert_later(INSERT.into(), rows).await
}

/// Appends entries authored by the service itself.
pub async fn append(
    tx: &mut dyn Tx,
    zone: ZoneId,
    entries: &[JournalEntry],
    at: Timestamp,
) -> Result<(), StoreError> {
    append_by(tx, zone, entries, at, &Author::default()).await
}

/// Appends entries by the given author.
pub async fn append_by(
    tx: &mut dyn Tx,
    zone: ZoneId,
    entries: &[JournalEntry],
    at: Timestamp,
    author: &Author,
) -> Result<(), StoreError> {
    if let [entry] = entries {
        return append_each(tx, &[(zone, entry)], at, author).await;
    }
    let Some(oldest) = entries.iter().map(|e| e.generation).min() else { return Ok(()) };
    let sql =
        "SELECT COALESCE(MAX(seq) + 1, 0) AS n FROM zone_journal WHERE zone_id = $1 AND generation >= $2";
    let first = tx.count(sql, args![zone, oldest]).await?;
    let rows = entries.iter().zip(first..).map(|(entry, seq)| values(zone, entry, seq, at, author, None));
    let rows = rows.collect::<Result<Vec<_>, _>>()?;
    // On SQLite this reuses one short statement. A statement with thousands of rows is slow to prepare.
    tx.insert_later(INSERT.into(), rows).await
}

/// Appends one entry to each of these zones, with deferred inserts.
pub(in crate::repo) async fn append_each(
    tx: &mut dyn Tx,
    entries: &[(ZoneId, &JournalEntry)],
    at: Timestamp,
    author: &Author,
) -> Result<(), StoreError> {
    const ROW: &str = "($1, $2, \
        $3 + (SELECT COALESCE(MAX(j.seq) + 1, 0) FROM zone_journal j WHERE j.zone_id = $1 AND j.generation = $2), \
        $4, $5, $6, $7, $8, $9, $10, $11, $12, $13, $14, $15, $16)";
    for entries in statement_chunks(entries, MAX_APPENDED_ROWS) {
        let mut query = Query::new(INSERT);
        for (index, (zone, entry)) in entries.iter().enumerate() {
            let row = Query { sql: ROW.to_owned(), args: values(*zone, entry, 0, at, author, None)? };
            query.push(if index == 0 { " " } else { ", " }).append(&row);
        }
        tx.defer(query.sql, query.args).await?;
    }
    Ok(())
}

fn values(
    zone: ZoneId,
    entry: &JournalEntry,
    seq: u64,
    at: Timestamp,
    author: &Author,
    marks: Option<&Marks>,
) -> Result<Vec<Value>, StoreError> {
    let ttl = |set: &Option<RrSet>| set.as_ref().and_then(|s| s.ttl);
    let records = |set: &Option<RrSet>| set.as_ref().map(|s| json(&s.records)).transpose();
    let texts = entry.before.iter().chain(&entry.after).flat_map(|set| &set.records);
    // As `ENTRY_BYTES` has it, apart from escapes. In JSON, a record has two quotes and a comma.
    let record_bytes: usize = texts.map(|text| text.len() + 3).sum();
    let unserved = marks.map(|marks| &marks.unserved).filter(|unserved| **unserved != Unserved::default());
    let unserved = unserved.map(json).transpose()?;
    let unserved_bytes = unserved.as_ref().map_or(0, String::len);
    journal_growth::add_entry(200 + entry.name.as_str().len() + record_bytes + unserved_bytes);
    Ok(args![
        zone,
        entry.generation,
        seq,
        entry.name.as_str(),
        entry.kind,
        ttl(&entry.before),
        records(&entry.before)?,
        ttl(&entry.after),
        records(&entry.after)?,
        at,
        author.request.as_deref(),
        author.user.as_deref(),
        author.project.as_ref(),
        marks.map(|marks| marks.managed),
        marks.and_then(|marks| marks.former.as_ref()).map(json).transpose()?,
        unserved,
    ])
}

/// Returns up to `limit` entries with `after < generation <= upto`, oldest first.
pub async fn between(
    tx: &mut dyn Tx,
    zone: ZoneId,
    after: Generation,
    upto: Generation,
    limit: u64,
) -> Result<Vec<JournalEntry>, StoreError> {
    let sql = "SELECT generation, name, kind, before_ttl, before_records, after_ttl, after_records FROM zone_journal \
               WHERE zone_id = $1 AND generation > $2 AND generation <= $3 ORDER BY generation, seq LIMIT $4";
    tx.rows(sql, args![zone, after, upto, limit]).await?.into_iter().map(entry).collect()
}

/// What users have changed in some generations, oldest first.
#[derive(Debug, Default)]
pub struct UserChanges {
    /// Each with what the recordset was besides its data, if it was deleted.
    pub sets: Vec<(SetChange, Option<FormerSet>)>,
    /// The first change of the zone's TTL.
    pub zone_ttl: Option<TtlChange>,
}

/// Reads `after < generation <= upto`, without the entries of managed recordsets and of the SOA record.
pub async fn user_changes(
    tx: &mut dyn Tx,
    zone: ZoneId,
    after: Generation,
    upto: Generation,
) -> Result<UserChanges, StoreError> {
    let sql = format!(
        "SELECT {WHOLE} FROM zone_journal WHERE zone_id = $1 AND generation > $2 AND generation <= $3 \
         AND kind <> 'SOA' AND NOT {IS_MANAGED} ORDER BY generation, seq"
    );
    let mut found = UserChanges::default();
    for row in tx.rows(sql, args![zone, after, upto]).await? {
        let (entry, unserved, former) = parts(row)?;
        found.zone_ttl = found.zone_ttl.or(unserved.zone_ttl);
        if entry.kind != MARKER {
            let description = former.as_ref().and_then(|set| set.description.clone());
            found.sets.push((SetChange::of(entry, unserved, description), former));
        }
    }
    Ok(found)
}

/// Whether the journal has every change after `generation`. It is trimmed from its start.
pub async fn reaches_back_to(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generation: Generation,
) -> Result<bool, StoreError> {
    let next = (generation.number().saturating_add(1), 0);
    let has_next = oldest(tx, zone).await?.is_some_and(|oldest| oldest <= next);
    Ok(has_next || versions::reach_back_to(tx, zone, generation).await?)
}

/// The generation of a zone's oldest entry, and its position in that generation.
pub async fn oldest(tx: &mut dyn Tx, zone: ZoneId) -> Result<Option<(u64, u64)>, StoreError> {
    let sql = "SELECT generation, seq FROM zone_journal WHERE zone_id = $1 ORDER BY generation, seq LIMIT 1";
    let read = |mut row: Row| Ok((row.number("generation")?, row.number("seq")?));
    tx.row(sql, args![zone]).await?.map(read).transpose()
}

/// The names of up to `limit` entries after generation `after`.
pub async fn names_since(
    tx: &mut dyn Tx,
    zone: ZoneId,
    after: Generation,
    limit: usize,
) -> Result<Vec<Name>, StoreError> {
    let sql = "SELECT name FROM zone_journal WHERE zone_id = $1 AND generation > $2 LIMIT $3";
    tx.rows(sql, args![zone, after, limit]).await?.into_iter().map(|mut row| row.name("name")).collect()
}

/// Returns the generation that ends the page after `after`: at [`PAGE_BYTES`] or `limit` entries. `None` at the end.
pub async fn page_end(
    tx: &mut dyn Tx,
    zone: ZoneId,
    after: Generation,
    limit: u64,
) -> Result<Option<Generation>, StoreError> {
    let sql = format!(
        "SELECT generation, CAST({ENTRY_BYTES} AS BIGINT) AS bytes FROM zone_journal \
         WHERE zone_id = $1 AND generation > $2 ORDER BY generation, seq LIMIT $3"
    );
    Ok(first_page(tx.rows(sql, args![zone, after, limit]).await?)?.pop())
}

/// Returns the `generation` of each row, up to the one with which their `bytes` reach [`PAGE_BYTES`].
pub(super) fn first_page(rows: Vec<Row>) -> Result<Vec<Generation>, StoreError> {
    let (mut generations, mut bytes) = (Vec::new(), 0);
    for mut row in rows {
        generations.push(row.generation("generation")?);
        bytes += row.number::<u64>("bytes")?;
        if bytes >= PAGE_BYTES {
            break;
        }
    }
    Ok(generations)
}

/// Returns all entries after generation `after`, oldest first.
pub async fn since(
    tx: &mut dyn Tx,
    zone: ZoneId,
    after: Generation,
) -> Result<Vec<JournalEntry>, StoreError> {
    between(tx, zone, after, Generation::new(u64::MAX), u64::MAX).await
}

/// Returns the state at `generation` of up to `limit` recordsets that changed since, ordered by name and type. `after`
/// is an exclusive and `upto` an inclusive bound.
pub(in crate::repo) async fn undo(
    tx: &mut dyn Tx,
    zone: ZoneId,
    generation: Generation,
    after: Option<&RecordsetKey>,
    upto: Option<&RecordsetKey>,
    limit: u32,
) -> Result<Vec<(Name, RecordType, Option<RrSet>)>, StoreError> {
    let mut query = Query::new(
        "SELECT l.name, l.kind, l.before_ttl, l.before_records FROM (SELECT j.name, j.kind, j.before_ttl, \
         j.before_records, ROW_NUMBER() OVER (PARTITION BY lower(j.name), j.kind ORDER BY j.generation, j.seq) AS turn \
         FROM zone_journal j WHERE j.zone_id = ",
    );
    query.bind(zone).push(" AND j.generation > ").bind(generation);
    for (key, comparison) in [(after, " > ("), (upto, " <= (")] {
        if let Some(key) = key {
            query.push(" AND (lower(j.name), j.kind)").push(comparison).bind(key.name_key.as_str());
            query.push(", ").bind(key.kind.as_str()).push(")");
        }
    }
    query.push(") l WHERE l.turn = 1 ORDER BY lower(l.name), l.kind LIMIT ").bind(limit);
    let rows = tx.rows(query.sql, query.args).await?;
    let read = |mut row: Row| {
        Ok((row.name("name")?, row.record_type("kind")?, side(&mut row, "before_ttl", "before_records")?))
    };
    rows.into_iter().map(read).collect()
}

pub(in crate::repo) fn entry(mut row: Row) -> Result<JournalEntry, StoreError> {
    Ok(JournalEntry {
        generation: row.generation("generation")?,
        name: row.name("name")?,
        kind: row.record_type("kind")?,
        before: side(&mut row, "before_ttl", "before_records")?,
        after: side(&mut row, "after_ttl", "after_records")?,
    })
}

/// Reads the columns [`WHOLE`].
pub(super) fn set_change(row: Row) -> Result<(Generation, SetChange), StoreError> {
    let (entry, unserved, former) = parts(row)?;
    Ok((entry.generation, SetChange::of(entry, unserved, former.and_then(|set| set.description))))
}

/// Reads the column `unserved`.
pub(super) fn unserved(row: &mut Row) -> Result<Unserved, StoreError> {
    if row.is_null("unserved")? { Ok(Unserved::default()) } else { row.json("unserved") }
}

fn parts(mut row: Row) -> Result<(JournalEntry, Unserved, Option<FormerSet>), StoreError> {
    let former = if row.is_null("former_set")? { None } else { Some(row.json("former_set")?) };
    let unserved = unserved(&mut row)?;
    Ok((entry(row)?, unserved, former))
}

fn side(row: &mut Row, ttl: &str, records: &str) -> Result<Option<RrSet>, StoreError> {
    let ttl = row.ttl_opt(ttl)?;
    let Some(text) = row.text_opt(records)? else { return Ok(None) };
    let records = serde_json::from_str(&text).map_err(|e| StoreError::corrupt(records, &e))?;
    Ok(Some(RrSet { ttl, records }))
}

/// Maximum entries deleted per statement.
pub(super) const MAX_TRIM_ENTRIES: u64 = 10_000;

/// Deletes published entries up to and including `upto`, and the versions that depend on them. At most 10 000 entries
/// are deleted per call; [`trimmable`] finds the rest again.
pub async fn trim(tx: &mut dyn Tx, zone: ZoneId, upto: Generation) -> Result<(), StoreError> {
    let published = "(SELECT z.published_generation FROM zones z WHERE z.id = $1)";
    let versions = format!(
        "DELETE FROM zone_versions WHERE zone_id = $1 AND {GENERATION} >= 0 AND {GENERATION} < $2 AND {GENERATION} < {published}"
    );
    tx.run(versions, args![zone, upto]).await?;
    for table in ["dnssec_journal", "dnssec_events"] {
        let sql = format!(
            "DELETE FROM {table} WHERE zone_id = $1 AND generation <= $2 AND generation <= {published}"
        );
        tx.defer(sql, args![zone, upto]).await?;
    }
    let lines = format!(
        "DELETE FROM zone_journal WHERE zone_id = $1 AND (generation, seq) IN (SELECT j.generation, j.seq \
         FROM zone_journal j WHERE j.zone_id = $1 AND j.generation <= $2 AND j.generation <= {published} \
         ORDER BY j.generation, j.seq LIMIT $3)"
    );
    tx.run(lines, args![zone, upto, MAX_TRIM_ENTRIES]).await?;
    Ok(())
}

/// Returns up to `limit` zones with published entries older than `before`, each with the generation to [`trim`] to.
/// Only the oldest entries are scanned, so repeat after trimming until the result is empty.
pub async fn trimmable(
    tx: &mut dyn Tx,
    before: Timestamp,
    limit: u32,
) -> Result<Vec<(ZoneId, Generation)>, StoreError> {
    let sql = "SELECT o.zone_id, MAX(o.generation) AS upto FROM (SELECT j.zone_id, j.generation FROM zone_journal j \
               JOIN zones z ON z.id = j.zone_id WHERE j.at < $1 AND j.generation <= z.published_generation \
               ORDER BY j.at LIMIT 10000) o GROUP BY o.zone_id LIMIT $2";
    let rows = tx.rows(sql, args![before, limit]).await?;
    rows.into_iter().map(|mut row| Ok((row.id("zone_id")?, row.generation("upto")?))).collect()
}
