//! Loads everything needed to validate a recordset change, in one round trip.
//!
//! Invariants: the zone stays locked until the transaction ends, and all other rows are read under that lock.

use std::collections::{BTreeSet, HashMap};

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::tenancy::quota::{QuotaRules, Quotas};
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;

use super::row;
use crate::driver::Tx;
use crate::error::StoreError;
use crate::repo::admin::quotas;
use crate::repo::occlusion::HAS_DNAME;
use crate::repo::{BoundQuery, zones};
use crate::row::Row;
use crate::table::statement;
use crate::value::args;

/// The context of one recordset change.
#[derive(Debug)]
pub struct ChangeContext {
    pub zone: Zone,
    /// The recordset to change, if it exists.
    pub set: Option<Recordset>,
    /// The record types that exist at the owner name.
    pub kinds: Vec<RecordType>,
    /// The zone has child zones.
    pub has_children: bool,
    /// The quotas of the zone's project, or `None` if it has no project.
    pub quotas: Option<Quotas>,
}

/// The target of a change.
#[derive(Debug, Clone, Copy)]
pub enum Subject<'a> {
    /// A new recordset with this name.
    New(&'a Name),
    /// An existing recordset.
    Old(RecordsetId),
}

const ZONE_FACTS: &str = statement!(
    "SELECT 'limit' AS what, q.resource AS label, q.hard_limit AS n FROM quotas q \
     WHERE q.project_id = (SELECT z.project_id FROM zones z WHERE z.id = $1) \
     UNION ALL SELECT 'child', '', 1 WHERE EXISTS (SELECT 1 FROM zones c WHERE c.parent_id = $1 AND c.deleted = '0') \
     UNION ALL SELECT 'dname', '', 1 WHERE ",
    HAS_DNAME
);

/// Locks a zone and loads the context of one change. Returns `None` if the zone does not exist.
pub async fn load_change_context(
    tx: &mut dyn Tx,
    zone: ZoneId,
    subject: Subject<'_>,
    rules: QuotaRules,
) -> Result<Option<ChangeContext>, StoreError> {
    Ok(load_change_contexts(tx, &[(zone, subject)], rules).await?.pop().flatten())
}

/// Like [`load_change_context`], for several changes to one zone. Each context shows the state before any
/// of the changes.
pub(crate) async fn load_change_contexts(
    tx: &mut dyn Tx,
    changes: &[(ZoneId, Subject<'_>)],
    rules: QuotaRules,
) -> Result<Vec<Option<ChangeContext>>, StoreError> {
    let changes: Vec<_> = changes.iter().map(|(zone, subject)| (*zone, Some(*subject))).collect();
    let loaded = load_contexts(tx, &changes, true, rules).await?;
    Ok(loaded.into_iter().map(|found| found.map(|(context, _)| context)).collect())
}

/// Locks zones and loads the context of each change, and whether its zone has a DNAME recordset. Without a subject, a
/// context describes only the zone.
pub async fn load_contexts(
    tx: &mut dyn Tx,
    changes: &[(ZoneId, Option<Subject<'_>>)],
    wait_for_locks: bool,
    rules: QuotaRules,
) -> Result<Vec<Option<(ChangeContext, bool)>>, StoreError> {
    let lock = if wait_for_locks { tx.dialect().for_update() } else { tx.dialect().for_update_if_free() };
    let ids: BTreeSet<ZoneId> = changes.iter().map(|(zone, _)| *zone).collect();
    let ids: Vec<ZoneId> = ids.into_iter().collect();
    let (mut all, mut counts) = (Vec::new(), Vec::with_capacity(changes.len()));
    all.push(zones::lock_all_query(lock, &ids));
    for (zone, subject) in changes {
        let queries = queries(*zone, *subject);
        counts.push((all.len(), queries.len()));
        all.extend(queries);
    }
    let mut results = tx.query_merged(all).await?;
    let mut rows_at = |at: usize| results.get_mut(at).map(std::mem::take).unwrap_or_default().into_iter();
    let locked: Result<HashMap<ZoneId, Zone>, _> =
        rows_at(0).map(|row| zones::read(row).map(|zone| (zone.id, zone))).collect();
    let locked = locked?;
    let ground = |((zone, _), (at, count)): (&(ZoneId, _), (usize, usize))| {
        let Some(zone) = locked.get(zone).cloned() else { return Ok(None) };
        let set = if count > 1 { rows_at(at + 1).next() } else { None };
        ChangeContext::read(zone, set, rows_at(at), rules).map(Some)
    };
    changes.iter().zip(counts).map(ground).collect()
}

/// Builds the queries for a change's context and, if it exists already, its recordset.
fn queries(zone: ZoneId, subject: Option<Subject<'_>>) -> Vec<BoundQuery> {
    const KINDS: &str =
        "UNION ALL SELECT 'kind', r.kind, 0 FROM recordsets r WHERE r.zone_id = $1 AND r.name_key =";
    match subject {
        None => vec![(ZONE_FACTS.into(), args![zone])],
        Some(Subject::New(name)) => {
            vec![(format!("{ZONE_FACTS} {KINDS} $2").into(), args![zone, name.key()])]
        }
        Some(Subject::Old(id)) => {
            let sql = format!("{ZONE_FACTS} {KINDS} (SELECT o.name_key FROM recordsets o WHERE o.id = $2)");
            vec![(sql.into(), args![zone, id]), super::get_query(zone, id)]
        }
    }
}

impl ChangeContext {
    fn read(
        zone: Zone,
        set: Option<Row>,
        related: impl Iterator<Item = Row>,
        rules: QuotaRules,
    ) -> Result<(Self, bool), StoreError> {
        let mut ground = Self {
            set: set.map(row::recordset).transpose()?,
            kinds: Vec::new(),
            has_children: false,
            quotas: zone.project_id.is_some().then_some(rules.defaults),
            zone,
        };
        let mut has_dname = false;
        for mut row in related {
            match row.text("what")?.as_str() {
                "dname" => has_dname = true,
                what => ground.add(what, row, rules.per_project)?,
            }
        }
        Ok((ground, has_dname))
    }

    fn add(&mut self, what: &str, mut row: Row, per_project: bool) -> Result<(), StoreError> {
        match what {
            "kind" => self.kinds.push(row.record_type("label")?),
            "limit" => {
                if let Some(quotas) = self.quotas.as_mut().filter(|_| per_project) {
                    quotas::override_one(quotas, &row.text("label")?, row.int("n")?);
                }
            }
            _ => self.has_children = true,
        }
        Ok(())
    }
}
