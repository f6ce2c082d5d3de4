//! `[central]`: zone defaults, name limits and quotas.
//!
//! Invariants: the SOA refresh range is not empty; a negative quota means unlimited.

pub(super) mod alias;
pub(super) mod delegation;
pub(super) mod dnssec;
pub(super) mod neutron;
pub(super) mod searches;
pub(super) mod zones;

use ordain_domain::dns::hostname::check_email;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::{PoolId, ProjectId};
use ordain_domain::pool::scheduler::Filter;
use ordain_domain::tenancy::quota::{QuotaRules, Quotas};
use ordain_domain::zone::changeset::MAX_ITEMS;

use self::searches::SearchConfig;
use self::zones::ZonesConfig;
use crate::parse::reader::Section;
use crate::parse::section::section;
use crate::parse::setting::choices;

const MAX_SECONDS: u32 = i32::MAX as u32;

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
    }
}

choices! {
    /// The source of project quotas.
    QuotaDriver {
        /// Per-project overrides from the database, then the configured defaults.
        Storage = "storage",
        /// The configured defaults only.
        Noop = "noop",
    }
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

section! {
    /// `[central]`
    #[derive(Debug, Clone, PartialEq, Eq)]
    pub struct CentralConfig {
        /// Contact address of zones created without one, including reverse zones for floating IPs.
        pub managed_resource_email: String = custom(read_email);
        /// Project that owns the reverse zones created for floating IP PTR records.
        pub managed_resource_tenant_id: ProjectId =
            get(ProjectId::new("00000000-0000-0000-0000-000000000000"));
        check("managed_resource_tenant_id", !managed_resource_tenant_id.as_str().is_empty(),
            "must not be empty");
        /// Filters that select the pool of a new zone, applied in the order listed. Available: attribute,
        /// pool_id_attribute, default_pool, fallback, random, in_doubt_default_pool.
        pub scheduler_filters: Vec<SchedulerFilter> = get(vec![SchedulerFilter::DefaultPool]);
        check("scheduler_filters", !scheduler_filters.is_empty(), "needs at least one filter");
        /// Maximum journal entries across all zones, each counted once per KiB. Beyond it, the projects that hold
        /// more than an equal share lose their oldest entries, even those younger than
        /// producer.journal_trim.time_threshold.
        pub journal_max_lines: u32 = within(2_000_000, 1..=u32::MAX);
        /// Source of project quotas. storage: per-project overrides of [central.quotas] are honored; noop:
        /// [central.quotas] applies to all projects.
        pub quota_driver: QuotaDriver = get(QuotaDriver::Storage);
        /// Minimum TTL in seconds for callers without the use_low_ttl permission; 0 means no minimum.
        pub min_ttl: u32 = within(0, 0..=MAX_SECONDS);
        /// TTL in seconds of zones created without one.
        pub default_ttl: u32 = within(3600, 1..=MAX_SECONDS);
        /// Maximum length of a zone name in characters, including the trailing dot.
        pub max_zone_name_len: usize = within(255, 1..=255);
        /// Maximum length of a recordset name in characters, including the trailing dot.
        pub max_recordset_name_len: usize = within(255, 1..=255);
        /// Maximum items in a change set. With 0, only the zone's quotas limit them, up to 100 000.
        pub max_changeset_items: usize = within(0, 0..=MAX_ITEMS);
        /// Maximum recordsets that one zone rollback may change. 0 means the same as above.
        pub max_rollback_recordsets: usize = within(0, 0..=MAX_ITEMS);
        /// Record types that can be created or imported. OTHER stands for all types that the default list
        /// does not name, such as AFSDB or TYPE65280; these can also be listed one by one.
        pub supported_record_type: Vec<RecordType> =
            get(RecordType::common().chain([RecordType::UNCOMMON]).collect());
        /// ID of the default pool for new zones.
        pub default_pool_id: PoolId = get(PoolId::DEFAULT);
        /// SOA timers of new zones, in seconds.
        pub soa: SoaConfig = subsection(SoaConfig::read);
        /// Default quotas for projects without overrides; -1 means unlimited.
        pub quotas: Quotas = subsection(read_quotas);
        /// Limits of each central on lists that read far more rows than they return.
        pub searches: SearchConfig = subsection(SearchConfig::read);
        /// The names and SOA timers that owners may choose.
        pub zones: ZonesConfig = subsection(ZonesConfig::read);
    }
}

section! {
    /// `[central.soa]`, all in seconds.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub struct SoaConfig {
        /// Lower bound of the SOA REFRESH field in seconds. Each zone gets a random value between refresh_min
        /// and refresh_max.
        pub refresh_min: u32 = within(3500, 1..=MAX_SECONDS);
        /// Upper bound of the SOA REFRESH field in seconds.
        pub refresh_max: u32 = within(3600, 1..=MAX_SECONDS);
        /// SOA RETRY field: seconds a secondary waits before retrying a failed refresh.
        pub retry: u32 = within(600, 1..=MAX_SECONDS);
        /// SOA EXPIRE field: seconds a secondary serves the zone without a successful refresh.
        pub expire: u32 = within(86_400, 1..=MAX_SECONDS);
        /// SOA MINIMUM field: seconds a negative answer may be cached.
        pub minimum: u32 = within(3600, 1..=MAX_SECONDS);
        check("refresh_min", refresh_min <= refresh_max,
            format!("must not exceed refresh_max ({refresh_max}), found {refresh_min}"));
    }
}

impl CentralConfig {
    /// The most items of a change set.
    pub const fn changeset_limit(&self) -> usize {
        if self.max_changeset_items == 0 { MAX_ITEMS } else { self.max_changeset_items }
    }

    /// The most recordsets that a rollback changes.
    pub const fn rollback_limit(&self) -> usize {
        if self.max_rollback_recordsets == 0 { MAX_ITEMS } else { self.max_rollback_recordsets }
    }

    /// The source of project quotas.
    #[must_use]
    pub const fn quota_rules(&self) -> QuotaRules {
        QuotaRules { defaults: self.quotas, per_project: matches!(self.quota_driver, QuotaDriver::Storage) }
    }
}

fn read_email(s: &mut Section<'_>, key: &'static str, about: &'static str) -> String {
    let email = s.get(key, String::from("hostmaster@example.com"), about);
    if let Err(problem) = check_email(&email) {
        s.check(key, false, || problem.to_string());
    }
    email
}

fn read_quotas(s: &mut Section<'_>) -> Quotas {
    let default = Quotas::default();
    let mut quota = |key, default, about| s.within(key, default, -1..=i64::from(i32::MAX), about);
    Quotas {
        zones: quota("zones", default.zones, "Maximum zones per project; -1 means unlimited."),
        zone_recordsets: quota(
            "zone_recordsets",
            default.zone_recordsets,
            "Maximum recordsets per zone; -1 means unlimited.",
        ),
        zone_records: quota(
            "zone_records",
            default.zone_records,
            "Maximum records per zone; -1 means unlimited.",
        ),
        recordset_records: quota(
            "recordset_records",
            default.recordset_records,
            "Maximum records per recordset; -1 means unlimited.",
        ),
        api_export_size: quota(
            "api_export_size",
            default.api_export_size,
            "Maximum recordsets in a zone export; -1 means unlimited.",
        ),
    }
}
