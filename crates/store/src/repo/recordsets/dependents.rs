//! Finds the recordsets that may depend on what a write has changed, and what the changed ones were before.
//!
//! Triggers keep the names in the data of users' records in `record_targets`, so a search reads only the recordsets
//! that name a changed name.
//!
//! Invariant: a search that leaves anything out says so.

use std::collections::{HashMap, HashSet};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::zone::Zone;
use ordain_domain::zone::check::Stored;
use ordain_domain::zone::check::changes::{MAX_CHANGES, Reach};
use ordain_domain::zone::generation::Generation;

use super::checked::stored;
use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::repo::list::range::lookup;
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

/// Maximum names per statement.
const BATCH_SIZE: usize = 512;
/// The recordsets that one search reads.
const MAX_CANDIDATES: usize = 50_000;
/// The records of a larger recordset are read by a statement of their own, so that their sum can be bounded.
const SMALL_BYTES: usize = 1024;
/// The bytes of the larger recordsets that one search reads, and of the earlier records of one write.
const MAX_BYTES: usize = 16 << 20;
/// The size up to which the earlier records of a recordset are read.
const MAX_EARLIER_BYTES: usize = 64 << 10;

#[derive(Debug)]
pub struct Candidate {
    pub zone_id: ZoneId,
    pub set: Stored,
    pub description: Option<String>,
}

/// The recordsets that may be within a [`Reach`], by name and type.
#[derive(Debug, Default)]
pub struct Candidates {
    pub found: Vec<Candidate>,
    pub is_incomplete: bool,
    seen: HashSet<RecordsetId>,
    large_bytes: usize,
}

/// Searches `zone`, and with `crosses_zones` the other primary zones of its project and pool. The recordsets below the
/// cuts of `reach` are not looked for.
pub async fn search(
    tx: &mut dyn Tx,
    zone: &Zone,
    reach: &Reach,
    crosses_zones: bool,
) -> Result<Candidates, StoreError> {
    let mut queries = Vec::new();
    let dialect = tx.dialect();
    let naming = |targets: Query| naming(dialect, &targets, zone, &reach.kinds, crosses_zones);
    if !reach.kinds.is_empty() {
        for names in Vec::from_iter(&reach.names).chunks(BATCH_SIZE) {
            let mut targets = Query::new("target IN ");
            targets.bind_set(names.iter().map(|name| Value::from(target_key(name))).collect());
            queries.push(naming(targets));
        }
        for top in &reach.subtrees {
            let start = target_key(top);
            // The slash is the character after the dot.
            let end = format!("{}/", start.trim_end_matches('.'));
            let mut targets = Query::new("target > ");
            targets.bind(start).push(" AND target < ").bind(end);
            queries.push(naming(targets));
        }
    }
    for owners in reach.owners.chunks(BATCH_SIZE) {
        let mut query = Query::new(&select());
        query.recordsets_at(dialect, zone.id, owners.iter().map(Name::key)).push(" WHERE NOT r.managed");
        queries.push(query);
    }
    // The index lacks managed recordsets, of which only this one can lose its targets.
    if reach.kinds.contains(&RecordType::Ns) {
        let mut query = in_zone(zone.id);
        query.and_equal("r.name_key", zone.name.key()).and_equal("r.kind", RecordType::Ns);
        queries.push(query);
    }
    let mut candidates = Candidates::default();
    for query in queries {
        if candidates.is_incomplete {
            break;
        }
        candidates.read(tx, query).await?;
    }
    candidates
        .found
        .sort_by(|one, other| (&one.set.name, one.set.kind).cmp(&(&other.set.name, other.set.kind)));
    Ok(candidates)
}

/// A name as `record_targets` has it.
fn target_key(name: &Name) -> String {
    Vec::from_iter(name.key().trim_end_matches('.').rsplit('.')).join(".") + "."
}

fn select() -> String {
    format!(
        "SELECT r.id, r.zone_id, r.name, r.kind, r.description, CAST(octet_length(r.records) AS BIGINT) AS bytes, \
         CASE WHEN octet_length(r.records) <= {SMALL_BYTES} THEN r.records ELSE '[]' END AS records FROM "
    )
}

fn in_zone(zone: ZoneId) -> Query {
    let mut query = Query::new(&select());
    query.push("recordsets r WHERE r.zone_id = ").bind(zone);
    query
}

/// The recordsets of the types `kinds` that have one of the `targets`.
fn naming(
    dialect: Dialect,
    targets: &Query,
    zone: &Zone,
    kinds: &[RecordType],
    crosses_zones: bool,
) -> Query {
    let mut query = Query::new(&select());
    query.push("(SELECT zone_id, recordset_id FROM record_targets WHERE ").append(targets);
    if !crosses_zones {
        query.and_equal("zone_id", zone.id);
    }
    query.push(") t").push(&lookup(dialect, "zones", "z", "t.zone_id"));
    query.push(&lookup(dialect, "recordsets", "r", "t.recordset_id"));
    query.push(" WHERE r.kind IN ").bind_list(kinds.iter().copied());
    query.push(" AND (z.id = ").bind(zone.id);
    query.push(" OR z.deleted = '0' AND z.kind = 'PRIMARY' AND z.action <> 'DELETE'");
    query.and_equal("z.project_id", zone.project_id.as_ref()).and_equal("z.pool_id", zone.pool_id).push(")");
    query
}

impl Candidates {
    async fn read(&mut self, tx: &mut dyn Tx, mut query: Query) -> Result<(), StoreError> {
        query.push(" LIMIT ").bind(MAX_CANDIDATES + 1);
        let rows = tx.rows(query.sql, query.args).await?;
        self.is_incomplete |= rows.len() > MAX_CANDIDATES;
        for mut row in rows {
            let id: RecordsetId = row.id("id")?;
            if !self.seen.insert(id) {
                continue;
            }
            let bytes: usize = row.number("bytes")?;
            let is_large = bytes > SMALL_BYTES;
            self.large_bytes += if is_large { bytes } else { 0 };
            if self.found.len() == MAX_CANDIDATES || self.large_bytes > MAX_BYTES {
                self.is_incomplete = true;
                break;
            }
            let mut candidate = candidate(row)?;
            if is_large
                && let Some(mut row) =
                    tx.row("SELECT records FROM recordsets WHERE id = $1", args![id]).await?
            {
                candidate.set.records = row.json("records")?;
            }
            self.found.push(candidate);
        }
        Ok(())
    }
}

fn candidate(mut row: Row) -> Result<Candidate, StoreError> {
    Ok(Candidate {
        zone_id: row.id("zone_id")?,
        description: row.text_opt("description")?,
        set: stored(row)?,
    })
}

/// The records that the recordsets at `names` had before the generation `written_in`, if that has changed them. Without
/// a generation, these are the stored ones. They are `None` if they are too large.
pub async fn earlier(
    tx: &mut dyn Tx,
    zone: ZoneId,
    written_in: Option<Generation>,
    names: &[Name],
) -> Result<HashMap<(Name, RecordType), Option<Vec<String>>>, StoreError> {
    let mut found = HashMap::new();
    let mut bytes = 0;
    for names in names.chunks(BATCH_SIZE) {
        let mut query = Query::new("SELECT name, kind, CASE WHEN octet_length(records) <= ");
        query.push(&if bytes < MAX_BYTES { MAX_EARLIER_BYTES } else { 0 }.to_string());
        query.push(" THEN records END AS records FROM ");
        if let Some(generation) = written_in {
            query.push(
                "(SELECT name, lower(name) AS name_key, kind, COALESCE(before_records, '[]') AS records ",
            );
            query.push("FROM zone_journal WHERE zone_id = ").bind(zone).and_equal("generation", generation);
            // An ALIAS has up to three entries.
            query.push(" ORDER BY seq LIMIT ").bind(3 * MAX_CHANGES).push(") j WHERE name_key IN ");
            query.bind_set(names.iter().map(|name| Value::from(name.key())).collect());
        } else {
            query.recordsets_at(tx.dialect(), zone, names.iter().map(Name::key));
        }
        for mut row in tx.rows(query.sql, query.args).await? {
            let key = (row.name("name")?, row.record_type("kind")?);
            let records: Option<Vec<String>> =
                if row.is_null("records")? { None } else { Some(row.json("records")?) };
            bytes += records.iter().flatten().map(String::len).sum::<usize>();
            found.entry(key).or_insert(records);
        }
    }
    Ok(found)
}
