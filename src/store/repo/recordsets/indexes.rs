//! The indexes that serve recordset lists. Migration V0016 defines most of them.
//!
//! Invariants: a recordset that is not ACTIVE belongs to a zone that is not ACTIVE.

use super::super::list::range::{Candidates, Part, Range, lookup};
use super::super::zones::{LISTED, NOT_ACTIVE};
use crate::domain::ids::ZoneId;
use crate::domain::page::{RecordsetFilter, RecordsetSortKey, Scope};
use crate::store::driver::{Dialect, Tx};
use crate::store::error::StoreError;
use crate::store::sql::{Query, exact_type, is_exact, name_has_prefix};
use crate::store::value::Value;

/// The column of the type indexes that says which of `ttl` and `updated_at` are set. It must match V0016.
const CLASS: &str =
    "(CASE WHEN r.ttl IS NULL THEN 0 ELSE 1 END + CASE WHEN r.updated_at IS NULL THEN 0 ELSE 2 END)";
/// Always true. The type and generation indexes require it, which keeps other statements from using them.
const FOR_LISTS: &str = " AND r.name <> ''";
const ALL_CLASSES: &[u8] = &[0, 1, 2, 3];
const WITHOUT_TTL: &[u8] = &[0, 2];
const NEVER_UPDATED: &[u8] = &[0, 1];
/// With more record types than this, their ranges are not merged.
const MAX_TYPES: usize = 64;
/// Up to this many rows are sorted sooner than the ranges of their types are merged.
const MAX_SORTED: u64 = 200;
/// The characters of a record that `record_keys` holds.
const KEY_LENGTH: usize = 100;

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
        self.range("recordsets_name", "recordsets_project_name", "sqlite_autoindex_recordsets_2")
    }

    fn by_type(&self) -> Range {
        let range = self.range("recordsets_kind", "recordsets_project_kind", "recordsets_zone_kind");
        range.and(|query| query.push(FOR_LISTS))
    }

    fn with_ttl(&self) -> Range {
        let range = self.range("recordsets_ttl", "recordsets_project_ttl", "recordsets_zone_ttl");
        range.and(|query| query.push(" AND r.ttl IS NOT NULL"))
    }

    fn updated(&self) -> Range {
        let range = self.range("recordsets_updated", "recordsets_project_updated", "recordsets_zone_updated");
        range.and(|query| query.push(" AND r.updated_at IS NOT NULL"))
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
        if let Some(kind) = filter.kind.as_deref().and_then(exact_type) {
            let range = self.by_type().and(|query| query.push(" AND r.kind = ").bind(kind));
            found.push(Candidates::of(&range, &[CLASS]));
        }
        if let Some(ttl) = filter.ttl.as_deref().and_then(|ttl| ttl.parse::<i64>().ok()) {
            found.push(Candidates::of(
                &self.with_ttl().and(|query| query.and_equal("r.ttl", ttl)),
                &["r.ttl"],
            ));
        }
        if filter.status.as_deref().is_some_and(|status| status != "ACTIVE" && is_exact(status)) {
            found.push(self.unpropagated());
        }
        found.into_iter().map(|candidates| vec![candidates]).collect()
    }

    /// The recordsets that changed after the generation that their zone has propagated.
    pub(super) fn unpropagated(&self) -> Candidates {
        let zones = match self.zone {
            Some(zone) => {
                let range = Range::new(self.dialect, "zones", "z", "sqlite_autoindex_zones_1");
                range.and(|query| query.push(" AND z.id = ").bind(zone)).select("z.*", &["z.id"])
            }
            None => {
                let range = Range::new(self.dialect, "zones", "z", "zones_status");
                range.and(|query| query.push(LISTED).push(NOT_ACTIVE)).select("z.*", &["z.status"])
            }
        };
        let changed = format!("r.zone_id = z.id AND r.generation > z.propagated_generation{FOR_LISTS}");
        let sets = match self.dialect {
            Dialect::Sqlite => {
                format!(" CROSS JOIN {} ON {changed}", self.whole("recordsets_zone_generation").from)
            }
            Dialect::Postgres => {
                format!(
                    " CROSS JOIN LATERAL (SELECT * FROM recordsets r WHERE {changed} ORDER BY r.generation) r"
                )
            }
        };
        Candidates::selected("r", |columns| {
            let mut query = Query::new(&format!("SELECT {columns} FROM ("));
            query.append(&zones).push(") z").push(&sets);
            query
        })
    }

    /// The recordsets that may have a record that matches `data`, or `None` if it begins with a wildcard.
    fn with_data(&self, data: &str) -> Option<Candidates> {
        let literal = data.split_once('*').map_or(data, |(prefix, _)| prefix);
        let key: String = literal.chars().take(KEY_LENGTH).collect();
        let select = "SELECT k.recordset_id FROM record_keys k WHERE TRUE";
        let mut entries = Query::new(select);
        match data.contains('*') {
            true if key.is_empty() => return None,
            true => entries.and_starts("k.data", &key),
            false => entries.push(" AND k.data = ").bind(key.as_str()),
        };
        // The key of an SOA record ends with its first space.
        if let Some((first, _)) = key.split_once(' ') {
            entries.push(" UNION ALL ").push(select).push(" AND k.data = ").bind(format!("{first} "));
        }
        let mut rows = Query::new("SELECT r.* FROM (SELECT DISTINCT e.recordset_id FROM (");
        rows.append(&entries).push(") e) k").push(&lookup(self.dialect, "recordsets", "r", "k.recordset_id"));
        Some(Candidates { rows, entries })
    }

    /// The `size` recordsets in the order of `key`, or `None` if they must be sorted.
    pub(super) async fn parts(
        &self,
        tx: &mut dyn Tx,
        key: RecordsetSortKey,
        size: u64,
    ) -> Result<Option<Vec<Part>>, StoreError> {
        use RecordsetSortKey::{CreatedAt, Id, Name, TenantId, Ttl, Type, UpdatedAt, ZoneId};
        let sorted = |range, column| Part::Sorted(range, column, "r.id");
        let by_id = |range, key| Part::ById { range, key, class: None };
        let of_projects = || self.whole("recordsets_project_id");
        let direct = |parts: &[Part]| Ok(Some(parts.to_vec()));
        let (rest, classes) = match (key, self.zone, self.scope) {
            (CreatedAt, ..) => return direct(&[sorted(self.by_creation(), "r.created_at")]),
            (Name, ..) => return direct(&[Part::Grouped(self.by_name(), "r.name_key")]),
            (Id, None, Scope::AllProjects) => {
                return direct(&[by_id(self.whole("sqlite_autoindex_recordsets_1"), None)]);
            }
            (Id | TenantId, None, scope @ Scope::Project(_)) => {
                return direct(&[by_id(of_projects().owned_by(scope), None)]);
            }
            (TenantId, None, Scope::AllProjects) => {
                let owned = of_projects().and(|query| query.push(" AND r.project_id IS NOT NULL"));
                let unowned = of_projects().within("project_id", Value::Null);
                return direct(&[by_id(unowned, Some("".into())), sorted(owned, "r.project_id")]);
            }
            (ZoneId, None, Scope::AllProjects) => {
                return direct(&[Part::Grouped(self.whole("recordsets_zone_created"), "r.zone_id")]);
            }
            (ZoneId, None, scope) => {
                return direct(&[sorted(self.whole("recordsets_project_zone").owned_by(scope), "r.zone_id")]);
            }
            (TenantId, Some(_), _) => return Ok(None),
            _ if size <= MAX_SORTED => return Ok(None),
            (Id | ZoneId | Type, ..) => (None, ALL_CLASSES),
            (Ttl, ..) => (Some(sorted(self.with_ttl(), "r.ttl")), WITHOUT_TTL),
            (UpdatedAt, ..) => (Some(sorted(self.updated(), "r.updated_at")), NEVER_UPDATED),
        };
        let types = self.types(tx).await?;
        if types.len() > MAX_TYPES {
            return Ok(None);
        }
        let mut parts = Vec::from_iter(rest);
        for kind in types {
            let range = self.by_type().and(|query| query.push(" AND r.kind = ").bind(kind.as_str()));
            let key = match key {
                Type => Some(Value::Text(kind)),
                Ttl | UpdatedAt => Some(Value::Int(-1)),
                _ => None,
            };
            let part = |class: &u8| Part::ById {
                range: range.clone(),
                key: key.clone(),
                class: Some((CLASS, *class)),
            };
            parts.extend(classes.iter().map(part));
        }
        Ok(Some(parts))
    }

    /// The record types that occur, up to one more than [`MAX_TYPES`]. It reads one index entry for each.
    async fn types(&self, tx: &mut dyn Tx) -> Result<Vec<String>, StoreError> {
        let first = self.by_type().select("r.kind", &["r.kind"]);
        let next =
            self.by_type().and(|query| query.push(" AND r.kind > t.kind")).select("r.kind", &["r.kind"]);
        let mut query = Query::new("WITH RECURSIVE t (kind) AS (SELECT (");
        query.append(&first).push(" LIMIT 1) UNION ALL SELECT (").append(&next);
        query.push(
            " LIMIT 1) FROM t WHERE t.kind IS NOT NULL) SELECT kind FROM t WHERE kind IS NOT NULL LIMIT ",
        );
        query.bind(MAX_TYPES + 1);
        tx.rows(query.sql, query.args).await?.into_iter().map(|mut row| row.text("kind")).collect()
    }
}
