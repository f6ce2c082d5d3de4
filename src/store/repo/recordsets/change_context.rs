//! All that a change of a zone's recordsets is decided on, in one look.
//!
//! Invariants: the zone is held from the look until the transaction ends, and everything else is as it is under that hold.

use std::collections::{BTreeSet, HashMap};

use super::row;
use crate::domain::dns::name::Name;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::{RecordsetId, ZoneId};
use crate::domain::tenancy::quota::{QuotaRules, Quotas};
use crate::domain::zone::Zone;
use crate::domain::zone::recordset::Recordset;
use crate::store::driver::Tx;
use crate::store::error::StoreError;
use crate::store::repo::admin::quotas;
use crate::store::repo::{Asked, zones};
use crate::store::row::Row;
use crate::store::value::args;

/// What is there.
#[derive(Debug)]
pub struct Ground {
    /// The zone.
    pub zone: Zone,
    /// The recordset to be changed, if there is one of that id.
    pub set: Option<Recordset>,
    /// The types of the recordsets at the name.
    pub kinds: Vec<RecordType>,
    /// The zone has zones below it.
    pub has_children: bool,
    /// The limits of the project that owns the zone, `None` if nobody does.
    pub quotas: Option<Quotas>,
}

/// What is to be changed.
#[derive(Debug, Clone, Copy)]
pub enum Subject<'a> {
    /// A recordset that is to be at this name.
    New(&'a Name),
    /// This recordset.
    Old(RecordsetId),
}

const AROUND: &str = "UNION ALL SELECT 'limit', q.resource, q.hard_limit FROM quotas q \
     WHERE q.project_id = (SELECT z.project_id FROM zones z WHERE z.id = $1) \
     UNION ALL SELECT 'child', '', 1 WHERE EXISTS (SELECT 1 FROM zones c WHERE c.parent_id = $1 AND c.deleted = '0')";

/// Takes hold of a zone and looks at it, at what is at the name, and at the limits; `None` if there is no such zone.
///
/// # Errors
/// If the database fails.
pub async fn ground(
    tx: &mut dyn Tx,
    zone: ZoneId,
    subject: Subject<'_>,
    rules: QuotaRules,
) -> Result<Option<Ground>, StoreError> {
    Ok(grounds(tx, &[(zone, subject)], rules).await?.pop().flatten())
}

/// As [`ground`], for several changes of one zone in one look. Each sees what was there before all of them.
///
/// # Errors
/// If the database fails.
pub async fn grounds(
    tx: &mut dyn Tx,
    changes: &[(ZoneId, Subject<'_>)],
    rules: QuotaRules,
) -> Result<Vec<Option<Ground>>, StoreError> {
    let lock = tx.dialect().for_update();
    look(tx, lock, changes, rules).await
}

/// As [`grounds`], for changes of any zones. Nobody is waited for: of a zone that somebody else holds there is `None`, too.
///
/// # Errors
/// If the database fails.
pub async fn free_grounds(
    tx: &mut dyn Tx,
    changes: &[(ZoneId, Subject<'_>)],
    rules: QuotaRules,
) -> Result<Vec<Option<Ground>>, StoreError> {
    let lock = tx.dialect().for_update_if_free();
    look(tx, lock, changes, rules).await
}

async fn look(
    tx: &mut dyn Tx,
    lock: &str,
    changes: &[(ZoneId, Subject<'_>)],
    rules: QuotaRules,
) -> Result<Vec<Option<Ground>>, StoreError> {
    let ids: BTreeSet<ZoneId> = changes.iter().map(|(zone, _)| *zone).collect();
    let ids: Vec<ZoneId> = ids.into_iter().collect();
    let (mut all, mut counts) = (Vec::new(), Vec::with_capacity(changes.len()));
    all.push(zones::lock_all_query(lock, &ids));
    for (zone, subject) in changes {
        let queries = queries(*zone, *subject);
        counts.push((all.len(), queries.len()));
        all.extend(queries);
    }
    let mut answers = tx.query_all(all).await?;
    let mut answer = |at: usize| answers.get_mut(at).map(std::mem::take).unwrap_or_default().into_iter();
    let held: Result<HashMap<ZoneId, Zone>, _> =
        answer(0).map(|row| zones::read(row).map(|zone| (zone.id, zone))).collect();
    let held = held?;
    let ground = |((zone, _), (at, count)): (&(ZoneId, _), (usize, usize))| {
        let Some(zone) = held.get(zone).cloned() else { return Ok(None) };
        let set = if count > 1 { answer(at + 1).next() } else { None };
        Ground::read(zone, set, answer(at), rules).map(Some)
    };
    changes.iter().zip(counts).map(ground).collect()
}

/// What is around a change, and the set that is to be changed.
fn queries(zone: ZoneId, subject: Subject<'_>) -> Vec<Asked> {
    match subject {
        Subject::New(name) => {
            let sql = format!(
                "SELECT 'kind' AS what, r.kind AS label, 0 AS n FROM recordsets r \
                 WHERE r.zone_id = $1 AND r.name_key = $2 {AROUND}"
            );
            vec![(sql.into(), args![zone, name.key()])]
        }
        Subject::Old(id) => {
            let sql = format!(
                "SELECT 'kind' AS what, r.kind AS label, 0 AS n FROM recordsets r WHERE r.zone_id = $1 \
                 AND r.name_key = (SELECT o.name_key FROM recordsets o WHERE o.id = $2) {AROUND}"
            );
            vec![(sql.into(), args![zone, id]), super::get_query(zone, id)]
        }
    }
}

impl Ground {
    fn read(
        zone: Zone,
        set: Option<Row>,
        around: impl Iterator<Item = Row>,
        rules: QuotaRules,
    ) -> Result<Self, StoreError> {
        let mut ground = Self {
            set: set.map(row::recordset).transpose()?,
            kinds: Vec::new(),
            has_children: false,
            quotas: zone.project_id.is_some().then_some(rules.defaults),
            zone,
        };
        for row in around {
            ground.add(row, rules.per_project)?;
        }
        Ok(ground)
    }

    fn add(&mut self, mut row: Row, per_project: bool) -> Result<(), StoreError> {
        match row.text("what")?.as_str() {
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
