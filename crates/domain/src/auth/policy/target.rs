//! The target of a policy check and its attributes.
//!
//! Invariants: a target borrows its data and is built without allocating; an unset attribute equals only `None`.

use std::borrow::Cow;

use crate::ids::ProjectId;

/// The object of a policy check.
#[derive(Debug, Clone, Copy, Default)]
pub struct Target<'a> {
    /// The owner (`project_id`, `tenant_id`).
    pub project_id: Option<&'a str>,
    pub zone_id: Option<&'a str>,
    pub zone_name: Option<&'a str>,
    /// `PRIMARY`, `SECONDARY` or `CATALOG`.
    pub zone_type: Option<&'a str>,
    /// True if the zone is shared with the caller's project.
    pub zone_shared: bool,
    pub recordset_id: Option<&'a str>,
    pub recordset_name: Option<&'a str>,
    /// The project that created the recordset.
    pub recordset_project_id: Option<&'a str>,
    /// The recipient of a transfer or share (`target_project_id`, `target_tenant_id`).
    pub target_project_id: Option<&'a str>,
    /// The id of an admin resource (`tld_id`, `tsigkey_id`, `blacklist_id`, `pool_id`, `service_id`).
    pub resource_id: Option<&'a str>,
}

impl<'a> Target<'a> {
    /// Creates a target with only the owner set.
    #[must_use]
    pub fn owned_by(project: Option<&'a ProjectId>) -> Self {
        Self { project_id: project.map(ProjectId::as_str), ..Self::default() }
    }

    /// Sets the attribute named `key`, or returns `None` if targets have no such attribute. `zone_shared` is set by the
    /// value "true".
    pub fn set(&mut self, key: &str, value: &'a str) -> Option<()> {
        match Attribute::from_name(key)? {
            Attribute::ProjectId => self.project_id = Some(value),
            Attribute::ZoneId => self.zone_id = Some(value),
            Attribute::ZoneName => self.zone_name = Some(value),
            Attribute::ZoneType => self.zone_type = Some(value),
            Attribute::ZoneShared => self.zone_shared = value.eq_ignore_ascii_case("true"),
            Attribute::RecordsetId => self.recordset_id = Some(value),
            Attribute::RecordsetName => self.recordset_name = Some(value),
            Attribute::RecordsetProjectId => self.recordset_project_id = Some(value),
            Attribute::TargetProjectId => self.target_project_id = Some(value),
            Attribute::ResourceId => self.resource_id = Some(value),
            Attribute::AllTenants => return None,
        }
        Some(())
    }
}

/// An attribute that rules can reference as `%(key)s`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(missing_docs, reason = "variants are named after the fields of `Target`")]
pub enum Attribute {
    ProjectId,
    ZoneId,
    ZoneName,
    ZoneType,
    ZoneShared,
    RecordsetId,
    RecordsetName,
    RecordsetProjectId,
    TargetProjectId,
    ResourceId,
    /// The caller's all-projects flag.
    AllTenants,
}

impl Attribute {
    /// Looks up an attribute by its name in the rule language.
    #[must_use]
    pub(crate) fn from_name(name: &str) -> Option<Self> {
        Some(match name {
            "project_id" | "tenant_id" => Self::ProjectId,
            "zone_id" => Self::ZoneId,
            "zone_name" => Self::ZoneName,
            "zone_type" => Self::ZoneType,
            "zone_shared" => Self::ZoneShared,
            "recordset_id" => Self::RecordsetId,
            "recordset_name" => Self::RecordsetName,
            "recordset_project_id" => Self::RecordsetProjectId,
            "target_project_id" | "target_tenant_id" => Self::TargetProjectId,
            "tld_id" | "tsigkey_id" | "blacklist_id" | "pool_id" | "service_id" => Self::ResourceId,
            "all_tenants" | "all_projects" => Self::AllTenants,
            _ => return None,
        })
    }

    /// Returns the attribute's value, if set. `AllTenants` belongs to the caller and is always `None` here.
    #[must_use]
    pub fn of<'a>(self, target: &Target<'a>) -> Option<&'a str> {
        match self {
            Self::ProjectId => target.project_id,
            Self::ZoneId => target.zone_id,
            Self::ZoneName => target.zone_name,
            Self::ZoneType => target.zone_type,
            Self::ZoneShared => Some(bool_literal(target.zone_shared)),
            Self::RecordsetId => target.recordset_id,
            Self::RecordsetName => target.recordset_name,
            Self::RecordsetProjectId => target.recordset_project_id,
            Self::TargetProjectId => target.target_project_id,
            Self::ResourceId => target.resource_id,
            Self::AllTenants => None,
        }
    }

    /// Whether the attribute is a domain name.
    pub(super) const fn is_name(self) -> bool {
        matches!(self, Self::ZoneName | Self::RecordsetName)
    }

    /// The value that rules and policy servers see. Names are in lower case, because the caller chooses their case.
    pub(super) fn normalized<'a>(self, target: &Target<'a>) -> Option<Cow<'a, str>> {
        let text = self.of(target)?;
        Some(if self.is_name() { Cow::Owned(text.to_ascii_lowercase()) } else { Cow::Borrowed(text) })
    }
}

/// Returns the rule language's literal for a boolean.
pub(super) const fn bool_literal(value: bool) -> &'static str {
    if value { "True" } else { "False" }
}
