//! The indexes that serve recordset lists. Migrations V0001, V0016 and V0019 define them.
//!
//! Invariants: a recordset that is not ACTIVE belongs to a zone that is not ACTIVE.

use ordain_domain::ids::ZoneId;
use ordain_domain::page::{RecordsetFilter, RecordsetSortKey, Scope};

use super::super::list::range::{Candidates, Part, RECORDSETS_BY_ZONE_AND_NAME, Range, ZONES_BY_ID, lookup};
use super::super::zones::{LISTED, NOT_ACTIVE};
use super::record_keys;
use crate::driver::Dialect;
use crate::sql::{Query, exact_type, is_exact, name_has_prefix};

/// Always true. The type index requires it, which keeps other statements from using it.
const FOR_LISTS: &str = " AND r.name <> ''";

/// The recordsets of a zone or of a scope's projects.
#[derive(Debug, Clone, Copy)]
pub(super) struct Indexes<'a> {
    pub(super) dialect: Dialect,
    pub(super) zone: Option<ZoneId>,
    /// Applies if there is no zone.
    pub(super) scope: &'a Scope,
}

impl Indexes<'_> {
    fn whole(&self, index: &str) -> Range {
        Range::new(self.dialect, "recordsets", "r", index)
    }

    /// The recordsets in the index for all projects, or in the one that begins with the project or the zone.
    fn range(&self, of_all: &str, of_project: &str, of_zone: &str) -> Range {
        match (self.zone, self.scope) {
            (Some(zone), _) => self.whole(of_zone).within("zone_id", zone.into()),
            (None, Scope::AllProjects) => self.whole(of_all),
            (None, scope) => self.whole(of_project).owned_by(scope),
        }
    }

    fn by_creation(&self) -> Range {
        self.range("recordsets_created", "recordsets_project", "recordsets_zone_created")
    }

    fn by_name(&self) -> Range {
        self.range("recordsets_name", "recordsets_project_name", RECORDSETS_BY_ZONE_AND_NAME)
    }

    /// Only the recordsets of one zone are indexed by type.
    fn by_type(&self) -> Option<Range> {
        let range = self.whole("recordsets_zone_kind").within("zone_id", self.zone?.into());
        Some(range.and(|query| query.push(FOR_LISTS)))
    }

    pub(super) fn all(&self) -> Candidates {
        Candidates::of(&self.by_creation(), &["r.created_at"])
    }

    /// The recordsets whose name is `key`.
    pub(super) fn named(&self, key: &str) -> Candidates {
        Candidates::of(&self.by_name().and(|query| query.and_equal("r.name_key", key)), &["r.name_key"])
    }

    /// The index ranges that the filter selects.
    pub(super) fn narrower(&self, filter: &RecordsetFilter) -> Vec<Vec<Candidates>> {
        let mut found = Vec::new();
        if let Some(name) = filter.name.as_deref().filter(|name| name_has_prefix(name)) {
            let range = self.by_name().and(|query| query.and_name_range("r.name_key", name));
            found.push(Candidates::of(&range, &["r.name_key"]));
        }
        found.extend(filter.data.as_deref().and_then(|data| self.with_data(data)));
        if let Some((range, kind)) = self.by_type().zip(filter.kind.as_deref().and_then(exact_type)) {
            let range = range.and(|query| query.and_equal("r.kind", kind));
            found.push(Candidates::of(&range, &["r.kind", "r.id"]));
        }
        if filter.status.as_deref().is_some_and(|status| status != "ACTIVE" && is_exact(status)) {
            found.push(self.unpropagated());
        }
        found.into_iter().map(|candidates| vec![candidates]).collect()
    }

    /// Like [`Self::narrower`], for the recordsets of several zones.
    pub(super) fn narrower_of_zones(zones: &[Self], filter: &RecordsetFilter) -> Vec<Vec<Candidates>> {
        // Each zone yields the same kinds of range in the same order.
        let without_data = RecordsetFilter { data: None, ..filter.clone() };
        let mut found: Vec<Vec<Candidates>> = Vec::new();
        for ranges in zones.iter().map(|zone| zone.narrower(&without_data)) {
            found.resize_with(ranges.len(), Vec::new);
            found.iter_mut().zip(ranges).for_each(|(all, own)| all.extend(own));
        }
        // The index of record data covers all zones.
        let by_data = zones.first().zip(filter.data.as_deref()).and_then(|(any, data)| any.with_data(data));
        found.extend(by_data.map(|candidates| vec![candidates]));
        found
    }

    /// The recordsets of the zones that are not ACTIVE, which include all recordsets that are not.
    pub(super) fn unpropagated(&self) -> Candidates {
        let zones = match self.zone {
            Some(zone) => {
                let range = Range::new(self.dialect, "zones", "z", ZONES_BY_ID);
                range
                    .and(|query| query.push(" AND z.id = ").bind(zone).push(NOT_ACTIVE))
                    .select("z.*", &["z.id"])
            }
            None => {
                let range = Range::new(self.dialect, "zones", "z", "zones_status");
                range.and(|query| query.push(LISTED).push(NOT_ACTIVE)).select("z.*", &["z.status"])
            }
        };
        let sets = match self.dialect {
            Dialect::Sqlite => {
                " CROSS JOIN recordsets r INDEXED BY recordsets_zone_created ON r.zone_id = z.id"
            }
            Dialect::Postgres => {
                " CROSS JOIN LATERAL (SELECT * FROM recordsets r WHERE r.zone_id = ANY (ARRAY[z.id]) \
                 ORDER BY r.zone_id, r.created_at) r"
            }
        };
        Candidates::selected("r", |columns| {
            let mut query = Query::new(&format!("SELECT {columns} FROM ("));
            query.append(&zones).push(") z").push(sets);
            query
        })
    }

    /// The recordsets that may have a record that matches `data`, or `None` if it begins with a wildcard.
    fn with_data(&self, data: &str) -> Option<Candidates> {
        let entries = record_keys::matching(self.dialect, data)?;
        let mut rows = Query::new("SELECT r.* FROM (SELECT DISTINCT e.recordset_id FROM (");
        rows.append(&entries).push(") e) k").push(&lookup(self.dialect, "recordsets", "r", "k.recordset_id"));
        Some(Candidates { rows, entries })
    }

    /// The recordsets in the order of `key`, or `None` if they must be sorted.
    pub(super) fn part(&self, key: RecordsetSortKey) -> Option<Part> {
        match key {
            RecordsetSortKey::CreatedAt => Some(Part::Sorted(self.by_creation(), "r.created_at")),
            RecordsetSortKey::Name => Some(Part::Grouped(self.by_name(), "r.name_key")),
            RecordsetSortKey::Type => self.by_type().map(|range| Part::Sorted(range, "r.kind")),
            _ => None,
        }
    }
}
