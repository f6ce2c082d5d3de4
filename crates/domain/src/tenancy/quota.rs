//! Project quotas. A value above its limit is rejected; a negative limit means unlimited.

use serde::{Deserialize, Serialize};

use crate::dns::name::Name;
use crate::ids::ZoneId;

/// The effective limits of a project, with defaults applied.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quotas {
    /// Zones per project.
    pub zones: i64,
    /// Recordsets per zone.
    pub zone_recordsets: i64,
    /// Unmanaged records per zone.
    pub zone_records: i64,
    /// Records per recordset.
    pub recordset_records: i64,
    /// Recordsets per zone export.
    pub api_export_size: i64,
}

/// What a project uses of its quotas. For a limit on each zone, that is its largest zone, if it has any.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Usage {
    pub zones: u64,
    pub recordsets: Option<ZoneUsage>,
    pub records: Option<ZoneUsage>,
    pub export: Option<ZoneUsage>,
}

/// What one zone uses of one quota.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ZoneUsage {
    pub id: ZoneId,
    pub name: Name,
    pub used: u64,
}

/// The end of every quota error.
pub const HOW_TO_RAISE: &str = "An administrator can raise a project's quota with `ordain quota set`, or the default in [central.quotas].";

/// The quota configuration of a deployment.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct QuotaRules {
    /// The limits of projects without overrides.
    pub defaults: Quotas,
    /// True if per-project overrides are honored.
    pub per_project: bool,
}

impl QuotaRules {
    pub const UNLIMITED: Self = Self {
        defaults: Quotas {
            zones: -1,
            zone_recordsets: -1,
            zone_records: -1,
            recordset_records: -1,
            api_export_size: -1,
        },
        per_project: false,
    };
}

/// A resource that has a quota.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Resource {
    /// Zones per project.
    Zones,
    /// Recordsets per zone.
    ZoneRecordsets,
    /// Unmanaged records per zone.
    ZoneRecords,
    /// Records per recordset.
    RecordsetRecords,
    /// Recordsets per zone export.
    ApiExportSize,
}

impl Resource {
    pub const ALL: [Self; 5] =
        [Self::Zones, Self::ZoneRecordsets, Self::ZoneRecords, Self::RecordsetRecords, Self::ApiExportSize];

    /// The name used in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Zones => "zones",
            Self::ZoneRecordsets => "zone_recordsets",
            Self::ZoneRecords => "zone_records",
            Self::RecordsetRecords => "recordset_records",
            Self::ApiExportSize => "api_export_size",
        }
    }

    const fn unit(self) -> &'static str {
        match self {
            Self::Zones => "zones per project",
            Self::ZoneRecordsets => "recordsets per zone",
            Self::ZoneRecords => "records per zone",
            Self::RecordsetRecords => "records per recordset",
            Self::ApiExportSize => "recordsets per export",
        }
    }
}

impl Default for Quotas {
    fn default() -> Self {
        Self {
            zones: 10,
            zone_recordsets: 500,
            zone_records: 500,
            recordset_records: 20,
            api_export_size: 1000,
        }
    }
}

impl Quotas {
    #[must_use]
    pub const fn limit(&self, resource: Resource) -> i64 {
        match resource {
            Resource::Zones => self.zones,
            Resource::ZoneRecordsets => self.zone_recordsets,
            Resource::ZoneRecords => self.zone_records,
            Resource::RecordsetRecords => self.recordset_records,
            Resource::ApiExportSize => self.api_export_size,
        }
    }

    pub const fn set(&mut self, resource: Resource, limit: i64) {
        match resource {
            Resource::Zones => self.zones = limit,
            Resource::ZoneRecordsets => self.zone_recordsets = limit,
            Resource::ZoneRecords => self.zone_records = limit,
            Resource::RecordsetRecords => self.recordset_records = limit,
            Resource::ApiExportSize => self.api_export_size = limit,
        }
    }

    /// Sentences that state the limits of these resources, and how to raise them.
    pub fn advice(&self, resources: &[Resource]) -> String {
        let limits: Vec<_> =
            resources.iter().map(|one| format!("{} {}", self.limit(*one), one.unit())).collect();
        format!("The limit is {}. {HOW_TO_RAISE}", limits.join(" and "))
    }

    /// Returns the resources whose requested total exceeds their limit, shortest name first.
    #[must_use]
    pub fn exceeded(&self, wanted: &[(Resource, u64)]) -> Vec<Resource> {
        let over = |&(resource, value): &(Resource, u64)| {
            let limit = self.limit(resource);
            limit >= 0 && i64::try_from(value).map_or(true, |value| value > limit)
        };
        let mut names: Vec<_> = wanted.iter().filter(|w| over(w)).map(|w| w.0).collect();
        names.sort_by_key(|r| r.as_str().len());
        names
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn limit_is_inclusive() {
        let quotas = Quotas { zones: 2, zone_records: -1, recordset_records: 0, ..Quotas::default() };
        assert!(quotas.exceeded(&[(Resource::Zones, 2), (Resource::ZoneRecords, u64::MAX)]).is_empty());
        let over = quotas.exceeded(&[(Resource::RecordsetRecords, 1), (Resource::Zones, 3)]);
        assert_eq!(over, [Resource::Zones, Resource::RecordsetRecords]);
    }
}
