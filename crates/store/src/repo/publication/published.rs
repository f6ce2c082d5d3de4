//! Reads the published version of a zone, ignoring later changes.
//!
//! The table `recordsets` holds a zone's newest generation. If that is 7 and generation 5 is published, a reader takes
//! the rows and undoes the journal entries of generations 6 and 7. [`open`] and [`next_page`] read a whole zone in that
//! way, [`since`] reads only the changes after an earlier version, and [`small`] reads many small zones together.
//!
//! Invariants:
//! - Journal entries after the published generation are undone, using the oldest before-image of each recordset.
//! - The signatures of a signed zone follow its recordsets, as further RRsets.
//! - An ALIAS recordset is never part of a published version, nor of the changes between versions.
//! - A primary zone is read without the recordsets that a DNAME conflict hides, for which name servers would refuse it.
//! - All pages of a transfer must be read in the transaction that opened it.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dnssec::owner::Owner;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::zone::ZoneKind;
use ordain_domain::zone::delta::{JournalEntry, RrSet};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::occlusion::Cuts;

use crate::driver::{Dialect, Tx};
use crate::error::StoreError;
use crate::repo::dnssec::owners;
use crate::repo::occlusion::HAS_DNAME;
use crate::repo::recordsets::RecordsetKey;
use crate::repo::{BoundQuery, journal, occlusion};
use crate::row::Row;
use crate::sql::Query;
use crate::value::{Value, args};

/// A zone's published metadata, without its records.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishedZone {
    pub id: ZoneId,
    pub pool_id: PoolId,
    pub name: Name,
    pub kind: ZoneKind,
    /// The published default TTL.
    pub ttl: Ttl,
    pub serial: Serial,
    /// The generation published under `serial`.
    pub generation: Generation,
    /// The zone must not be served: it is being deleted, has never been transferred from its masters, has expired, or
    /// was undeleted and is not signed yet.
    pub withheld: bool,
    /// The zone is withheld only until the next transfer from its masters, or until it is signed.
    pub missing: bool,
}

/// A published RRset.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublishedSet {
    pub name: Name,
    pub kind: RecordType,
    /// The recordset's TTL, or else the zone's default.
    pub ttl: Ttl,
    /// RDATA in presentation format. Never empty.
    pub records: Vec<String>,
}

/// Cursor of an outgoing zone transfer.
#[derive(Debug)]
pub struct Transfer {
    pub zone: PublishedZone,
    /// The SOA RRset, if the zone has one yet. It is not included in pages.
    pub soa: Option<PublishedSet>,
    /// The published state of recordsets that have changed since.
    undo: HashMap<RecordsetKey, (Name, Option<RrSet>)>,
    /// Decides which recordsets are left out.
    pub cuts: Cuts,
    /// The key of the last row of `recordsets` that was read.
    after: Option<RecordsetKey>,
    /// All rows of `recordsets` were read. Deleted recordsets and signatures follow.
    rows_done: bool,
    /// The place of the last signed name that was returned.
    after_signed: Option<String>,
}

/// SQL condition for a `zones` row that must not be served: the zone is being deleted, has no published version, or is
/// a secondary zone that never arrived or has expired.
pub(in crate::repo) const WITHHELD: &str = "(action = 'DELETE' OR published_generation = 0 \
     OR (kind = 'SECONDARY' AND (transferred_at IS NULL \
     OR EXISTS (SELECT 1 FROM zone_refreshes w WHERE w.zone_id = zones.id AND w.expired))))";

pub(in crate::repo) fn columns() -> String {
    format!(
        "id, pool_id, name, kind, published_ttl, serial, published_generation, action <> 'DELETE' AS stays, \
         {WITHHELD} AS withheld"
    )
}

/// Returns the published zones for each name, at most one per pool, oldest first.
pub async fn find_all(tx: &mut dyn Tx, names: &[Name]) -> Result<Vec<Vec<PublishedZone>>, StoreError> {
    if names.is_empty() {
        return Ok(Vec::new());
    }
    let mut query =
        Query::new(&format!("SELECT {} FROM zones WHERE deleted = '0' AND name_key IN ", columns()));
    query.bind_set(names.iter().map(|name| name.key().into()).collect()).push(" ORDER BY created_at, id");
    let mut found: HashMap<String, Vec<PublishedZone>> = HashMap::with_capacity(names.len());
    for row in tx.rows(query.sql, query.args).await? {
        let zone = read_zone(row)?;
        found.entry(zone.name.key()).or_default().push(zone);
    }
    Ok(names.iter().map(|name| found.get(&name.key()).cloned().unwrap_or_default()).collect())
}

/// Returns those of `names` that no zone of any pool has.
pub async fn names_without_zone(tx: &mut dyn Tx, names: &[Name]) -> Result<Vec<Name>, StoreError> {
    let found = find_all(tx, names).await?;
    Ok(names.iter().zip(found).filter(|(_, zones)| zones.is_empty()).map(|(name, _)| name.clone()).collect())
}

/// Like [`find_all`], for one name.
pub async fn find(tx: &mut dyn Tx, name: &Name) -> Result<Vec<PublishedZone>, StoreError> {
    Ok(find_all(tx, std::slice::from_ref(name)).await?.pop().unwrap_or_default())
}

pub async fn published_zone(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<PublishedZone>, StoreError> {
    let sql = format!("SELECT {} FROM zones WHERE deleted = '0' AND id = $1", columns());
    tx.row(sql, args![id]).await?.map(read_zone).transpose()
}

/// Like [`published_zone`], for many zones.
pub async fn by_ids(
    tx: &mut dyn Tx,
    ids: &BTreeSet<ZoneId>,
) -> Result<HashMap<ZoneId, PublishedZone>, StoreError> {
    if ids.is_empty() {
        return Ok(HashMap::new());
    }
    let mut query = Query::new(&format!("SELECT {} FROM zones WHERE deleted = '0' AND id IN ", columns()));
    query.bind_set(ids.iter().copied().map(Value::from).collect());
    let rows = tx.rows(query.sql, query.args).await?;
    rows.into_iter().map(|row| read_zone(row).map(|zone| (zone.id, zone))).collect()
}

pub(in crate::repo) fn read_zone(mut row: Row) -> Result<PublishedZone, StoreError> {
    let withheld = row.bool("withheld")?;
    Ok(PublishedZone {
        id: row.id("id")?,
        pool_id: row.id("pool_id")?,
        name: row.name("name")?,
        kind: row.parsed("kind", ZoneKind::from_text)?,
        ttl: row.ttl("published_ttl")?,
        serial: Serial::new(row.number("serial")?),
        generation: row.generation("published_generation")?,
        withheld,
        missing: withheld && row.bool("stays")?,
    })
}

/// Starts a transfer of the zone's published version.
pub async fn open(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<Transfer>, StoreError> {
    let Some(zone) = published_zone(tx, id).await? else { return Ok(None) };
    let mut undo = HashMap::new();
    for change in journal::since(tx, id, zone.generation).await? {
        let set_key = RecordsetKey { name_key: change.name.key(), kind: change.kind.stored_name() };
        undo.entry(set_key).or_insert((change.name, change.before));
    }
    let cuts = match zone.kind {
        ZoneKind::Primary => occlusion::all_cuts(tx, id, &zone.name, &undo).await?,
        _ => Cuts::default(),
    };
    let mut transfer = Transfer { undo, cuts, ..Transfer::new(zone) };
    let sql =
        "SELECT name, kind, ttl, records FROM recordsets WHERE zone_id = $1 AND name_key = $2 AND kind = $3";
    let args = args![id, transfer.zone.name.key(), RecordType::Soa];
    let row = tx.row(sql, args).await?;
    transfer.soa = transfer.published_soa(row)?;
    Ok(Some(transfer))
}

/// The published changes to a zone since a given version.
#[derive(Debug, Clone)]
pub struct Renewal {
    pub zone: PublishedZone,
    pub soa: Option<PublishedSet>,
    /// The journal entries, oldest first for each RRset. `None` if they are unavailable, exceed the limit or affect
    /// hidden recordsets.
    pub lines: Option<Vec<JournalEntry>>,
}

/// Returns the changes since the given serial and generation, as at most `limit` journal entries.
pub async fn since(
    tx: &mut dyn Tx,
    id: ZoneId,
    (serial, generation): (Serial, Generation),
    limit: u64,
) -> Result<Option<Renewal>, StoreError> {
    let (sql, args) = since_query(id, serial, generation, limit);
    let rows = tx.rows(sql, args).await?;
    read_renewal(tx, rows, generation, limit, Cost::Any).await
}

/// Like [`since`] for several zones, in the same order. A zone with a DNAME gets no entries, because the search for
/// hidden recordsets could keep the others waiting. Each zone is read by one statement, so this needs no snapshot.
pub async fn since_all(
    tx: &mut dyn Tx,
    known: &[(ZoneId, Serial, Generation)],
    limit: u64,
) -> Result<Vec<Option<Renewal>>, StoreError> {
    tx.expect_one();
    // PostgreSQL would plan the statement each time, and most changes have few entries. SQLite would run it inline.
    if tx.dialect() == Dialect::Postgres {
        tx.expect_few();
    }
    let queries = known.iter().map(|&(id, serial, generation)| since_query(id, serial, generation, limit));
    let queries = queries.collect();
    let results = tx.query_merged(queries).await?;
    let mut renewals = Vec::with_capacity(known.len());
    for (&(_, _, generation), rows) in known.iter().zip(results) {
        renewals.push(read_renewal(tx, rows, generation, limit, Cost::NoFurtherQuery).await?);
    }
    Ok(renewals)
}

/// What [`read_renewal`] may spend on finding out whether the changes affect hidden recordsets.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Cost {
    Any,
    NoFurtherQuery,
}

/// Builds one statement for a zone's row, its SOA, and the changes of its recordsets and signatures. The column `part`
/// tells them apart. The zone's row has the `generation` that was published under `serial`.
fn since_query(id: ZoneId, serial: Serial, generation: Generation, limit: u64) -> BoundQuery {
    // The concatenation hides the partial indexes, which a generic plan could read in full.
    let sql = format!(
        "SELECT 'zone' AS part, {}, {HAS_DNAME} AS has_dname, (SELECT o.generation FROM zone_versions o \
         WHERE o.zone_id = $1 AND o.serial = $2 AND o.generation >= 0) AS generation, CAST(NULL AS BIGINT) AS seq, \
         CAST(NULL AS BIGINT) AS ttl, NULL AS records, CAST(NULL AS BIGINT) AS before_ttl, NULL AS before_records, \
         CAST(NULL AS BIGINT) AS after_ttl, NULL AS after_records, CAST(NULL AS BYTEA) AS before_sets, \
         CAST(NULL AS BYTEA) AS after_sets FROM zones WHERE id = $1 AND deleted || '' = '0' \
         UNION ALL SELECT 'soa', NULL, NULL, name, kind, NULL, NULL, NULL, NULL, NULL, NULL, NULL, NULL, \
         ttl, records, NULL, NULL, NULL, NULL, NULL, NULL FROM recordsets \
         WHERE zone_id = $1 AND kind = 'SOA' AND name_key = (SELECT z.name_key FROM zones z WHERE z.id = $1) \
         UNION ALL SELECT 'entry', NULL, NULL, name, kind, NULL, NULL, NULL, NULL, NULL, NULL, generation, seq, \
         NULL, NULL, before_ttl, before_records, after_ttl, after_records, NULL, NULL \
         FROM (SELECT * FROM zone_journal WHERE zone_id = $1 AND generation > $3 ORDER BY generation, seq LIMIT $4) AS j \
         UNION ALL SELECT 'signatures', NULL, NULL, name, NULL, NULL, NULL, NULL, NULL, NULL, NULL, generation, NULL, \
         NULL, NULL, NULL, NULL, NULL, NULL, before_sets, after_sets \
         FROM (SELECT * FROM dnssec_journal WHERE zone_id = $1 AND generation > $3 ORDER BY generation LIMIT $4) AS s \
         ORDER BY generation, seq",
        columns()
    );
    (sql.into(), args![id, serial, generation, limit.saturating_add(1)])
}

/// Decodes the rows of [`since_query`].
async fn read_renewal(
    tx: &mut dyn Tx,
    rows: Vec<Row>,
    generation: Generation,
    limit: u64,
    cost: Cost,
) -> Result<Option<Renewal>, StoreError> {
    let mut zone_row = None;
    let mut soa_row = None;
    let mut entries = Vec::new();
    let mut signature_rows = Vec::new();
    for mut row in rows {
        match row.text("part")?.as_str() {
            "zone" => zone_row = Some(row),
            "soa" => soa_row = Some(row),
            "entry" => entries.push(journal::entry(row)?),
            _ => signature_rows.push(row),
        }
    }
    let Some(mut zone_row) = zone_row else { return Ok(None) };
    let has_dname = zone_row.bool("has_dname")?;
    let journal_reaches_back =
        !zone_row.is_null("generation")? && zone_row.generation("generation")? == generation;
    let zone = read_zone(zone_row)?;
    // Each part asks for one row more than the limit, so a truncated result exceeds the limit.
    let is_within_limit =
        u64::try_from(entries.len() + signature_rows.len()).is_ok_and(|count| count <= limit);
    let is_complete = journal_reaches_back && is_within_limit;
    let (mut published, unpublished): (Vec<_>, Vec<_>) = entries
        .into_iter()
        .filter(|change| change.kind != RecordType::ALIAS)
        .partition(|change| change.generation <= zone.generation);

    let changes_dname = published.iter().chain(&unpublished).any(|change| change.kind == RecordType::DNAME);
    let may_hide_recordsets = zone.kind == ZoneKind::Primary && (has_dname || changes_dname);
    let affects_hidden = if is_complete && may_hide_recordsets {
        match cost {
            Cost::Any => occlusion::affects_hidden(tx, zone.id, &zone.name, &published, &unpublished).await?,
            Cost::NoFurtherQuery => true,
        }
    } else {
        false
    };
    if is_within_limit {
        for row in signature_rows {
            published.extend(owners::entries(row)?);
        }
    }
    // The stored SOA is the published one only if no unpublished entry changes it.
    let is_soa_published = !unpublished.iter().any(|change| change.kind == RecordType::Soa);
    let are_entries_usable = is_complete && is_soa_published && !affects_hidden;
    let mut transfer = Transfer::new(zone);
    let soa = transfer.published_soa(soa_row)?;
    Ok(Some(Renewal { zone: transfer.zone, soa, lines: are_entries_usable.then_some(published) }))
}

/// Returns about `limit` more RRsets, excluding the SOA. An empty page ends the transfer.
pub async fn next_page(
    tx: &mut dyn Tx,
    transfer: &mut Transfer,
    limit: u32,
) -> Result<Vec<PublishedSet>, StoreError> {
    while !transfer.rows_done {
        let mut query = Query::new("SELECT name, kind, ttl, records FROM recordsets WHERE zone_id = ");
        query.bind(transfer.zone.id);
        if let Some(set_key) = &transfer.after {
            query.push(" AND (name_key, kind) > (").bind(set_key.name_key.as_str());
            query.push(", ").bind(set_key.kind.as_str()).push(")");
        }
        query.push(" ORDER BY name_key, kind LIMIT ").bind(limit);
        let rows = tx.rows(query.sql, query.args).await?;
        transfer.rows_done = rows.len() < usize::try_from(limit).unwrap_or(usize::MAX);
        let mut sets = Vec::with_capacity(rows.len());
        for row in rows {
            let (set_key, set) = transfer.as_published(row)?;
            transfer.after = Some(set_key);
            sets.extend(set);
        }
        sets.retain(|set| set.kind != RecordType::Soa && !transfer.cuts.hides(&set.name, set.kind));
        if !sets.is_empty() {
            return Ok(sets);
        }
    }
    let mut sets = transfer.removed_since()?;
    sets.retain(|set| !transfer.cuts.hides(&set.name, set.kind));
    while sets.is_empty() {
        let page = owners::page(tx, transfer.zone.id, transfer.after_signed.as_deref(), limit).await?;
        let Some((last, _)) = page.last() else { break };
        transfer.after_signed = Some(last.clone());
        sets.extend(page.iter().flat_map(|(_, owner)| signed_sets(owner)));
    }
    Ok(sets)
}

fn signed_sets(owner: &Owner) -> impl Iterator<Item = PublishedSet> {
    owner.served().map(|(kind, ttl, records)| PublishedSet { name: owner.name.clone(), kind, ttl, records })
}

/// Loads several small zones at once, including their SOA. Only returns zones that are served, have no unpublished
/// changes and have at most `max_sets` recordsets, up to a total of `4 * max_sets`. The caller must transfer the others
/// individually.
pub async fn small(
    tx: &mut dyn Tx,
    ids: &[ZoneId],
    max_sets: u32,
) -> Result<Vec<(PublishedZone, Vec<PublishedSet>)>, StoreError> {
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let mut query = Query::new(&format!(
        "SELECT {} FROM zones WHERE deleted = '0' AND NOT {WITHHELD} \
         AND generation = published_generation AND recordset_count <= ",
        columns()
    ));
    query.bind(max_sets).push(" AND id IN ").bind_set(ids.iter().copied().map(Value::from).collect());
    let zones: Vec<_> =
        tx.rows(query.sql, query.args).await?.into_iter().map(read_zone).collect::<Result<_, _>>()?;
    let mut found = with_recordsets(tx, zones, max_sets.saturating_mul(4)).await?;
    for (zone, sets) in found.values_mut() {
        if zone.kind == ZoneKind::Primary {
            remove_hidden(&zone.name, sets);
        }
    }
    add_signatures(tx, &mut found).await?;
    Ok(found.into_values().collect())
}

type LoadedZones = BTreeMap<ZoneId, (PublishedZone, Vec<PublishedSet>)>;

/// Reads at most `max_total` recordsets of `zones`, and returns the zones that were read completely.
async fn with_recordsets(
    tx: &mut dyn Tx,
    zones: Vec<PublishedZone>,
    max_total: u32,
) -> Result<LoadedZones, StoreError> {
    let mut query = Query::new("SELECT zone_id, name, kind, ttl, records FROM recordsets WHERE zone_id IN ");
    query.bind_set(zones.iter().map(|zone| zone.id.into()).collect());
    query.push(" ORDER BY zone_id LIMIT ").bind(max_total);
    let rows = if zones.is_empty() { Vec::new() } else { tx.rows(query.sql, query.args).await? };
    let is_truncated = rows.len() >= usize::try_from(max_total).unwrap_or(usize::MAX);
    let mut found: LoadedZones = zones.into_iter().map(|zone| (zone.id, (zone, Vec::new()))).collect();
    let mut last = None;
    for mut row in rows {
        let id: ZoneId = row.id("zone_id")?;
        last = Some(id);
        let Some((zone, sets)) = found.get_mut(&id) else { continue };
        let name = row.name("name")?;
        let kind = row.record_type("kind")?;
        let stored = RrSet { ttl: row.ttl_opt("ttl")?, records: row.json("records")? };
        sets.extend(zone.published_set(name, kind, stored));
    }
    if is_truncated {
        // The last zone may be incomplete, and later ones are missing.
        found.retain(|id, _| last.is_some_and(|last| *id < last));
    }
    Ok(found)
}

/// Removes the recordsets that a DNAME conflict hides. `sets` must be the whole zone.
fn remove_hidden(apex: &Name, sets: &mut Vec<PublishedSet>) {
    let mut cuts = Cuts::default();
    for set in sets.iter() {
        cuts.insert(apex, &set.name, set.kind);
    }
    sets.retain(|set| !cuts.hides(&set.name, set.kind));
}

async fn add_signatures(tx: &mut dyn Tx, found: &mut LoadedZones) -> Result<(), StoreError> {
    let mut query =
        Query::new("SELECT zone_id, place, name, has_data, sets FROM dnssec_owners WHERE zone_id IN ");
    query.bind_set(found.keys().copied().map(Value::from).collect());
    for mut row in tx.rows(query.sql, query.args).await? {
        if let Some((_, sets)) = found.get_mut(&row.id("zone_id")?) {
            let (_, owner) = owners::read(row)?;
            sets.extend(signed_sets(&owner));
        }
    }
    Ok(())
}

impl PublishedZone {
    fn published_set(&self, name: Name, kind: RecordType, set: RrSet) -> Option<PublishedSet> {
        let RrSet { ttl, records } = set;
        if records.is_empty() || kind == RecordType::ALIAS {
            return None;
        }
        Some(PublishedSet { name, kind, ttl: ttl.unwrap_or(self.ttl), records })
    }
}

impl Transfer {
    fn new(zone: PublishedZone) -> Self {
        Self {
            zone,
            soa: None,
            undo: HashMap::new(),
            cuts: Cuts::default(),
            after: None,
            rows_done: false,
            after_signed: None,
        }
    }

    fn published_soa(&mut self, row: Option<Row>) -> Result<Option<PublishedSet>, StoreError> {
        let Some(row) = row else { return Ok(None) };
        let (_, soa) = self.as_published(row)?;
        Ok(soa)
    }

    /// Returns a row's key and its published state, which is `None` if it did not exist then.
    fn as_published(&mut self, mut row: Row) -> Result<(RecordsetKey, Option<PublishedSet>), StoreError> {
        let name = row.name("name")?;
        let set_key = RecordsetKey { name_key: name.key(), kind: row.text("kind")? };
        let kind = set_key.kind.parse().map_err(|e| StoreError::corrupt("kind", &e))?;
        let stored = RrSet { ttl: row.ttl_opt("ttl")?, records: row.json("records")? };
        let published = match self.undo.remove(&set_key) {
            Some((_, before)) => before,
            None => Some(stored),
        };
        let set = published.and_then(|set| self.zone.published_set(name, kind, set));
        Ok((set_key, set))
    }

    /// Returns the published RRsets whose rows have since been deleted.
    fn removed_since(&mut self) -> Result<Vec<PublishedSet>, StoreError> {
        let mut sets = Vec::new();
        for (set_key, (name, before)) in std::mem::take(&mut self.undo) {
            let kind = set_key.kind.parse().map_err(|e| StoreError::corrupt("kind", &e))?;
            sets.extend(before.and_then(|before| self.zone.published_set(name, kind, before)));
        }
        Ok(sets)
    }
}
