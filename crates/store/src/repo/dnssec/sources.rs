//! Reads the recordsets that a signed version covers.

use std::collections::BTreeMap;

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dnssec::canonical::position;
use ordain_domain::dnssec::signer::Source;
use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;

use super::owners::LOOKUP_BATCH;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::row::Row;
use crate::sql::Query;
use crate::value::args;

const SELECT: &str = "SELECT name_key, kind, ttl, records FROM ";
const PAGE_SIZE: usize = 4096;

/// Names by their position in canonical order.
pub type Sources = BTreeMap<String, Source>;

/// Up to `limit` names that changed since the published version, each with whether a delegation or DNAME came or went.
pub async fn changed(tx: &mut dyn Tx, zone: &Zone, limit: u64) -> Result<Vec<(Name, bool)>, StoreError> {
    let sql = "SELECT name, kind, (before_records IS NULL) <> (after_records IS NULL) AS flips FROM zone_journal \
               WHERE zone_id = $1 AND generation > $2 LIMIT $3";
    let read = |mut row: Row| {
        let (name, kind) = (row.name("name")?, row.record_type("kind")?);
        let is_cut = kind == RecordType::DNAME || (kind == RecordType::Ns && name != zone.name);
        Ok((name, is_cut && row.bool("flips")?))
    };
    tx.rows(sql, args![zone.id, zone.progress.published, limit]).await?.into_iter().map(read).collect()
}

/// Adds a row of [`SELECT`], and returns its name and type as stored.
fn add(sources: &mut Sources, zone: &Zone, mut row: Row) -> Result<(Name, RecordType), StoreError> {
    let (name, kind) = (row.name("name_key")?, row.record_type("kind")?);
    let (ttl, records): (_, Vec<String>) = (row.ttl_opt("ttl")?.unwrap_or(zone.ttl), row.json("records")?);
    if !records.is_empty() && kind != RecordType::ALIAS && name.is_within(&zone.name) {
        let new = || Source { name: name.clone(), sets: Vec::new() };
        sources.entry(position(&name, &zone.name)).or_insert_with(new).sets.push((kind, ttl, records));
    }
    Ok((name, kind))
}

/// The given names and their ancestors in the zone, with the recordsets of the newest generation.
pub async fn at(tx: &mut dyn Tx, zone: &Zone, names: Vec<Name>) -> Result<Sources, StoreError> {
    let mut sources = Sources::new();
    for name in names {
        for name in
            std::iter::successors(Some(name), Name::parent).take_while(|name| name.is_within(&zone.name))
        {
            if sources.insert(position(&name, &zone.name), Source { name, sets: Vec::new() }).is_some() {
                break;
            }
        }
    }
    let keys: Vec<String> = sources.values().map(|source| source.name.key()).collect();
    for keys in keys.chunks(LOOKUP_BATCH) {
        let mut query = Query::new(SELECT);
        query.recordsets_at(tx.dialect(), zone.id, keys.iter().cloned());
        for row in tx.rows(query.sql, query.args).await? {
            add(&mut sources, zone, row)?;
        }
    }
    Ok(sources)
}

/// All names of the newest generation that have recordsets.
pub async fn all(tx: &mut dyn Tx, zone: &Zone) -> Result<Sources, StoreError> {
    let (mut sources, mut after) = (Sources::new(), None::<(Name, RecordType)>);
    loop {
        let mut query = Query::new(SELECT);
        query.push("recordsets WHERE zone_id = ").bind(zone.id);
        if let Some((name, kind)) = after.take() {
            query.push(" AND (name_key, kind) > (").bind(name.key()).push(", ").bind(kind).push(")");
        }
        query.push(" ORDER BY name_key, kind LIMIT ").bind(PAGE_SIZE);
        let rows = tx.rows(query.sql, query.args).await?;
        let is_last = rows.len() < PAGE_SIZE;
        for row in rows {
            after = Some(add(&mut sources, zone, row)?);
        }
        if is_last {
            return Ok(sources);
        }
    }
}

/// Up to 100 direct children for which a zone has no NS records.
pub async fn undelegated(tx: &mut dyn Tx, zone: ZoneId) -> Result<Vec<Name>, StoreError> {
    let sql = "SELECT c.name FROM zones c WHERE c.parent_id = $1 AND c.deleted = '0' AND c.action <> 'DELETE' \
               AND NOT EXISTS (SELECT 1 FROM recordsets r WHERE r.zone_id = $1 AND r.name_key = c.name_key \
               AND r.kind = 'NS' AND r.records <> '[]') LIMIT 100";
    tx.rows(sql, args![zone]).await?.into_iter().map(|mut row| row.name("name")).collect()
}
