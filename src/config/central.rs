//! `[central]`: zone defaults, name limits and quotas.
//!
//! Invariants: the SOA refresh range is not empty; a negative quota means unlimited.

use super::parse::reader::Section;
use super::parse::setting::choices;
use crate::domain::dns::hostname::check_email;
use crate::domain::dns::record_type::RecordType;
use crate::domain::ids::{PoolId, ProjectId};
use crate::domain::pool::scheduler::Filter;
use crate::domain::tenancy::quota::{QuotaRules, Quotas};

choices! {
    /// A scheduler filter: one step in selecting the pool of a new zone.
    SchedulerFilter {
        /// Keeps the pools whose attributes match the zone's.
        Attribute = "attribute",
        /// Selects the pool named by the zone's `pool_id` attribute.
        PoolIdAttribute = "pool_id_attribute",
        /// Selects the default pool.
        DefaultPool = "default_pool",
        /// Selects the default pool if no candidate remains.
        Fallback = "fallback",
        /// Selects one candidate at random.
        Random = "random",
        /// Selects the default pool if it is one of several candidates.
        InDoubtDefaultPool = "in_doubt_default_pool",
    } later {}
}

choices! {
    /// The source of project quotas.
    QuotaDriver {
        /// Per-project overrides from the database, then the configured defaults.
        Storage = "storage",
        /// The configured defaults only.
        Noop = "noop",
    } later {}
}

impl SchedulerFilter {
    /// The corresponding domain filter.
    #[must_use]
    pub const fn meant(self) -> Filter {
        match self {
            Self::Attribute => Filter::Attribute,
            Self::PoolIdAttribute => Filter::PoolIdAttribute,
            Self::DefaultPool => Filter::DefaultPool,
            Self::Fallback => Filter::Fallback,
            Self::Random => Filter::Random,
            Self::InDoubtDefaultPool => Filter::InDoubtDefaultPool,
        }
    }
}

/// `[central]`
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CentralConfig {
    /// Contact address of zones created without one, including reverse zones for floating IPs.
    pub managed_resource_email: String,
    /// Project that owns the reverse zones created for floating IP PTR records.
    pub managed_resource_tenant_id: ProjectId,
    /// Minimum TTL in seconds for callers without the `use_low_ttl` permission; 0 means no minimum.
    pub min_ttl: u32,
    /// TTL in seconds of zones created without one.
    pub default_ttl: u32,
    /// SOA timers of new zones, in seconds.
    pub soa: SoaConfig,
    /// Maximum length of a zone name in characters, including the trailing dot.
    pub max_zone_name_len: usize,
    /// Maximum length of a recordset name in characters, including the trailing dot.
    pub max_recordset_name_len: usize,
    /// Maximum items in a change set.
    pub max_changeset_items: usize,
    /// Maximum recordsets that one zone rollback may change.
    pub max_rollback_recordsets: usize,
    /// Record types that can be created.
    pub supported_record_type: Vec<RecordType>,
    /// ID of the default pool for new zones.
    pub default_pool_id: PoolId,
    /// Filters that select the pool of a new zone, applied in the order listed.
    pub scheduler_filters: Vec<SchedulerFilter>,
    /// Maximum journal entries across all zones.
    pub journal_max_lines: u32,
    /// Source of project quotas. storage: per-project overrides of `[central.quotas]` are honored; noop:
    /// `[central.quotas]` applies to all projects.
    pub quota_driver: QuotaDriver,
    /// Default quotas for projects without overrides; -1 means unlimited.
    pub quotas: Quotas,
}

/// `[central.soa]`, all in seconds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SoaConfig {
    /// Lower bound of the SOA REFRESH field in seconds.
    pub refresh_min: u32,
    /// Upper bound of the SOA REFRESH field in seconds.
    pub refresh_max: u32,
    /// SOA RETRY field: seconds a secondary waits before retrying a failed refresh.
    pub retry: u32,
    /// SOA EXPIRE field: seconds a secondary serves the zone without a successful refresh.
    pub expire: u32,
    /// SOA MINIMUM field: seconds a negative answer may be cached.
    pub minimum: u32,
}

impl CentralConfig {
    pub(super) fn read(s: &mut Section<'_>) -> Self {
        let managed_resource_email = s.get(
            "managed_resource_email",
            String::from("hostmaster@example.com"),
            "Contact address of zones created without one, including reverse zones for floating IPs.",
        );
        if let Err(problem) = check_email(&managed_resource_email) {
            s.check("managed_resource_email", false, || problem.to_string());
        }
        let managed_resource_tenant_id = s.get(
            "managed_resource_tenant_id",
            String::from("00000000-0000-0000-0000-000000000000"),
            "Project that owns the reverse zones created for floating IP PTR records.",
        );
        s.check("managed_resource_tenant_id", !managed_resource_tenant_id.is_empty(), || {
            String::from("must not be empty")
        });
        let scheduler_filters = s.get(
            "scheduler_filters",
            vec![SchedulerFilter::DefaultPool],
            "Filters that select the pool of a new zone, applied in the order listed. Available: \
             attribute, pool_id_attribute, default_pool, fallback, random, in_doubt_default_pool.",
        );
        s.check("scheduler_filters", !scheduler_filters.is_empty(), || {
            String::from("needs at least one filter")
        });
        Self {
            managed_resource_email,
            managed_resource_tenant_id: ProjectId::new(managed_resource_tenant_id),
            scheduler_filters,
            journal_max_lines: s.within(
                "journal_max_lines",
                2_000_000u32,
                1..=u32::MAX,
                "Maximum journal entries across all zones. The oldest entries beyond it are removed, even \
                 if they are younger than producer.journal_trim.time_threshold.",
            ),
            quota_driver: s.get(
                "quota_driver",
                QuotaDriver::Storage,
                "Source of project quotas. storage: per-project overrides of [central.quotas] are honored; \
                 noop: [central.quotas] applies to all projects.",
            ),
            min_ttl: s.within(
                "min_ttl",
                0u32,
                0..=MAX_SECONDS,
                "Minimum TTL in seconds for callers without the use_low_ttl permission; 0 means no \
                 minimum.",
            ),
            default_ttl: s.within(
                "default_ttl",
                3600u32,
                1..=MAX_SECONDS,
                "TTL in seconds of zones created without one.",
            ),
            max_zone_name_len: s.within(
                "max_zone_name_len",
                255usize,
                1..=255,
                "Maximum length of a zone name in characters, including the trailing dot.",
            ),
            max_recordset_name_len: s.within(
                "max_recordset_name_len",
                255usize,
                1..=255,
                "Maximum length of a recordset name in characters, including the trailing dot.",
            ),
            max_changeset_items: s.within(
                "max_changeset_items",
                1000usize,
                1..=10_000,
                "Maximum items in a change set. Its body limit is 1 KiB times this value, or \
                 api.max_request_body_size if that is larger.",
            ),
            max_rollback_recordsets: s.within(
                "max_rollback_recordsets",
                20_000usize,
                1..=50_000,
                "Maximum recordsets that one zone rollback may change.",
            ),
            supported_record_type: s.get(
                "supported_record_type",
                RecordType::common().chain([RecordType::UNCOMMON]).collect(),
                "Record types that can be created or imported. OTHER stands for all types that the default \
                 list does not name, such as AFSDB or TYPE65280; these can also be listed one by one.",
            ),
            default_pool_id: s.get(
                "default_pool_id",
                PoolId::DEFAULT,
                "ID of the default pool for new zones.",
            ),
            soa: s.section("soa", "SOA timers of new zones, in seconds.", SoaConfig::read),
            quotas: s.section(
                "quotas",
                "Default quotas for projects without overrides; -1 means unlimited.",
                quotas,
            ),
        }
    }
}

const MAX_SECONDS: u32 = i32::MAX as u32;

impl CentralConfig {
    /// The source of project quotas.
    #[must_use]
    pub const fn quota_rules(&self) -> QuotaRules {
        QuotaRules { defaults: self.quotas, per_project: matches!(self.quota_driver, QuotaDriver::Storage) }
    }
}

impl SoaConfig {
    fn read(s: &mut Section<'_>) -> Self {
        let range = 1..=MAX_SECONDS;
        let soa = Self {
            refresh_min: s.within(
                "refresh_min",
                3500u32,
                range.clone(),
                "Lower bound of the SOA REFRESH field in seconds. Each zone gets a random value between \
                 refresh_min and refresh_max.",
            ),
            refresh_max: s.within(
                "refresh_max",
                3600u32,
                range.clone(),
                "Upper bound of the SOA REFRESH field in seconds.",
            ),
            retry: s.within(
                "retry",
                600u32,
                range.clone(),
                "SOA RETRY field: seconds a secondary waits before retrying a failed refresh.",
            ),
            expire: s.within(
                "expire",
                86_400u32,
                range.clone(),
                "SOA EXPIRE field: seconds a secondary serves the zone without a successful refresh.",
            ),
            minimum: s.within(
                "minimum",
                3600u32,
                range,
                "SOA MINIMUM field: seconds a negative answer may be cached.",
            ),
        };
        s.check("refresh_min", soa.refresh_min <= soa.refresh_max, || {
            format!("must not exceed refresh_max ({}), found {}", soa.refresh_max, soa.refresh_min)
        });
        soa
    }
}

fn quotas(s: &mut Section<'_>) -> Quotas {
    let default = Quotas::default();
    let range = -1..=i64::from(i32::MAX);
    Quotas {
        zones: s.within(
            "zones",
            default.zones,
            range.clone(),
            "Maximum zones per project; -1 means unlimited.",
        ),
        zone_recordsets: s.within(
            "zone_recordsets",
            default.zone_recordsets,
            range.clone(),
            "Maximum recordsets per zone; -1 means unlimited.",
        ),
        zone_records: s.within(
            "zone_records",
            default.zone_records,
            range.clone(),
            "Maximum records per zone; -1 means unlimited.",
        ),
        recordset_records: s.within(
            "recordset_records",
            default.recordset_records,
            range.clone(),
            "Maximum records per recordset; -1 means unlimited.",
        ),
        api_export_size: s.within(
            "api_export_size",
            default.api_export_size,
            range,
            "Maximum recordsets in a zone export; -1 means unlimited.",
        ),
    }
}
