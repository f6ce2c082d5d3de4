//! Visibility and policy checks for central's handlers.
//!
//! Invariants: other projects' rows are invisible, even to admins, without the all-projects flag. Visibility is checked
//! before the policy rule.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::{Decision, Target};
use ordain_domain::dns::name::Name;
use ordain_domain::ids::ProjectId;
use ordain_domain::page::Scope;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::recordsets::Located;

use super::remote;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault};

/// The projects whose rows the caller can see.
pub(crate) fn scope(cx: &Cx) -> Scope {
    if cx.caller.system || cx.caller.flags.all_projects {
        Scope::AllProjects
    } else {
        Scope::Project(cx.caller.project.clone())
    }
}

/// Refuses users, whatever their roles.
pub(crate) fn expect_worker(cx: &Cx) -> Result<(), Fault> {
    match cx.caller.system {
        true => Ok(()),
        false => Err(Fault::forbidden("forbidden", "Only workers may send this message")),
    }
}

/// Whether the caller can see `owner`'s zones without a share.
pub(crate) fn has_direct_access(cx: &Cx, owner: Option<&ProjectId>) -> bool {
    cx.caller.flags.all_projects || owner == cx.caller.project.as_ref()
}

impl CentralService {
    /// Fails unless `rule` allows the caller to act on `target`.
    pub(crate) fn allow(&self, cx: &Cx, rule: Rule, target: &Target<'_>) -> Result<(), Fault> {
        match self.evaluate_rule(cx, rule, target)? {
            Decision::Allowed => Ok(()),
            Decision::Forbidden => Err(match cx.caller.restriction_on(rule) {
                Some(restriction) => refusals::forbidden().with_message(restriction),
                None if target.zone_shared => refusals::forbidden_in_share(rule),
                None => refusals::forbidden(),
            }),
            Decision::WrongScope => Err(refusals::wrong_scope()),
        }
    }

    /// Fails unless the caller may run a producer's periodic work. Designate's policy has no rule for that, so the rule
    /// of its one such task, the purge of zones, stands for all.
    pub(crate) fn allow_housekeeping(&self, cx: &Cx) -> Result<(), Fault> {
        self.allow(cx, Rule::PurgeZones, &Target::default())
    }

    /// Whether `rule` allows the caller to act on `target`.
    pub(crate) fn is_allowed(&self, cx: &Cx, rule: Rule, target: &Target<'_>) -> Result<bool, Fault> {
        Ok(self.evaluate_rule(cx, rule, target)? == Decision::Allowed)
    }

    /// Whether `rule` allows the caller to act within its own project.
    pub(crate) fn may(&self, cx: &Cx, rule: Rule) -> Result<bool, Fault> {
        self.is_allowed(cx, rule, &Target::owned_by(cx.caller.project.as_ref()))
    }

    /// Evaluates `rule`. Fails if a policy server must be queried first, which happens outside the transaction.
    fn evaluate_rule(&self, cx: &Cx, rule: Rule, target: &Target<'_>) -> Result<Decision, Fault> {
        self.policy.judge(rule, &cx.caller, target).map_err(|question| remote::pending_query(&question))
    }

    /// Like [`Self::allow`], for a resource that admins manage.
    pub(crate) fn allow_resource(&self, cx: &Cx, rule: Rule, id: &str) -> Result<(), Fault> {
        self.allow(cx, rule, &Target { resource_id: Some(id), ..Target::default() })
    }

    /// Like [`Self::allow`], for a zone.
    pub(crate) fn allow_zone(&self, cx: &Cx, rule: Rule, zone: &Zone) -> Result<(), Fault> {
        let id = zone.id.to_string();
        self.allow(cx, rule, &zone_target(cx, zone, &id))
    }

    /// Like [`Self::is_allowed`], for a zone.
    pub(crate) fn is_allowed_zone(&self, cx: &Cx, rule: Rule, zone: &Zone) -> Result<bool, Fault> {
        self.is_allowed(cx, rule, &zone_target(cx, zone, &zone.id.to_string()))
    }

    /// Like [`Self::allow_zone`], for sharing the zone with `recipient` or offering it. An open offer has none.
    pub(crate) fn allow_for_recipient(
        &self,
        cx: &Cx,
        rule: Rule,
        zone: &Zone,
        recipient: Option<&ProjectId>,
    ) -> Result<(), Fault> {
        let (id, target_project_id) = (zone.id.to_string(), recipient.map(ProjectId::as_str));
        self.allow(cx, rule, &Target { target_project_id, ..zone_target(cx, zone, &id) })
    }

    /// Fails unless the caller may create a recordset of this name in `zone`.
    pub(crate) fn allow_new_recordset(&self, cx: &Cx, zone: &Zone, name: Option<&Name>) -> Result<(), Fault> {
        let id = zone.id.to_string();
        let target = Target { recordset_name: name.map(Name::as_str), ..zone_target(cx, zone, &id) };
        self.allow(cx, Rule::CreateRecordset, &target)
    }

    /// Like [`Self::allow`], for a recordset in `zone`.
    pub(crate) fn allow_recordset(
        &self,
        cx: &Cx,
        rule: Rule,
        zone: &Zone,
        recordset: &Recordset,
    ) -> Result<(), Fault> {
        self.allow_within(cx, rule, zone_target(cx, zone, &zone.id.to_string()), recordset)
    }

    /// Like [`Self::allow_recordset`], without loading the zone. Requires [`has_direct_access`].
    pub(crate) fn allow_direct(&self, cx: &Cx, rule: Rule, found: &Located) -> Result<(), Fault> {
        let id = found.set.zone_id.to_string();
        let zone = Target {
            zone_id: Some(&id),
            zone_name: Some(found.set.zone_name.as_str()),
            zone_type: Some(found.zone_kind.as_str()),
            ..Target::owned_by(found.zone_owner.as_ref())
        };
        self.allow_within(cx, rule, zone, &found.set)
    }

    fn allow_within(
        &self,
        cx: &Cx,
        rule: Rule,
        zone: Target<'_>,
        recordset: &Recordset,
    ) -> Result<(), Fault> {
        let id = recordset.id.to_string();
        let target = Target {
            recordset_id: Some(&id),
            recordset_name: Some(recordset.name.as_str()),
            recordset_project_id: recordset.project_id.as_ref().map(ProjectId::as_str),
            ..zone
        };
        self.allow(cx, rule, &target)
    }
}

fn zone_target<'a>(cx: &Cx, zone: &'a Zone, id: &'a str) -> Target<'a> {
    Target {
        zone_id: Some(id),
        zone_name: Some(zone.name.as_str()),
        zone_type: Some(zone.kind.as_str()),
        zone_shared: zone.shared && !has_direct_access(cx, zone.project_id.as_ref()),
        ..Target::owned_by(zone.project_id.as_ref())
    }
}
