//! May this caller do that?
//!
//! Invariants: rows of other projects are invisible, to admins too, unless the caller asked for all projects; a rule
//! is only asked once the object is visible.

use super::remote;
use crate::actors::central::{CentralService, refusals};
use crate::domain::auth::policy::{Decision, Rule, Target};
use crate::domain::ids::ProjectId;
use crate::domain::page::Scope;
use crate::domain::zone::Zone;
use crate::domain::zone::recordset::Recordset;
use crate::store::repo::recordsets::Located;
use crate::transport::{Cx, Fault};

/// Whose rows the caller sees.
pub(crate) fn scope(cx: &Cx) -> Scope {
    if cx.caller.system || cx.caller.flags.all_projects {
        Scope::AllProjects
    } else {
        Scope::Project(cx.caller.project.clone())
    }
}

/// True if the caller sees the zones of this owner without any being shared.
pub(crate) fn is_at_home(cx: &Cx, owner: Option<&ProjectId>) -> bool {
    cx.caller.flags.all_projects || owner == cx.caller.project.as_ref()
}

impl CentralService {
    /// Refuses unless `rule` lets the caller do it to `target`.
    pub(crate) fn allow(&self, cx: &Cx, rule: Rule, target: &Target<'_>) -> Result<(), Fault> {
        match self.verdict(cx, rule, target)? {
            Decision::Allowed => Ok(()),
            Decision::Forbidden => Err(refusals::forbidden()),
            Decision::WrongScope => Err(refusals::wrong_scope()),
        }
    }

    /// True if `rule` lets the caller do it to `target`.
    pub(crate) fn lets(&self, cx: &Cx, rule: Rule, target: &Target<'_>) -> Result<bool, Fault> {
        Ok(self.verdict(cx, rule, target)? == Decision::Allowed)
    }

    /// True if `rule` lets the caller do it, whatever it is done to.
    pub(crate) fn may(&self, cx: &Cx, rule: Rule) -> Result<bool, Fault> {
        self.lets(cx, rule, &Target::owned_by(cx.caller.project.as_ref()))
    }

    /// What `rule` says; an error if somebody has to be asked before, who is asked outside of any transaction.
    fn verdict(&self, cx: &Cx, rule: Rule, target: &Target<'_>) -> Result<Decision, Fault> {
        self.policy.judge(rule, &cx.caller, target).map_err(|question| remote::needs(&question))
    }

    /// As [`Self::allow`], the target being a zone.
    pub(crate) fn allow_zone(&self, cx: &Cx, rule: Rule, zone: &Zone) -> Result<(), Fault> {
        let id = zone.id.to_string();
        self.allow(cx, rule, &zone_target(cx, zone, &id))
    }

    /// As [`Self::allow`], the target being a recordset in a zone.
    pub(crate) fn allow_recordset(
        &self,
        cx: &Cx,
        rule: Rule,
        zone: &Zone,
        recordset: &Recordset,
    ) -> Result<(), Fault> {
        self.allow_within(cx, rule, zone_target(cx, zone, &zone.id.to_string()), recordset)
    }

    /// As [`Self::allow_recordset`], for a caller who [`is_at_home`] in its zone.
    pub(crate) fn allow_at_home(&self, cx: &Cx, rule: Rule, found: &Located) -> Result<(), Fault> {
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
        zone_shared: zone.shared && !is_at_home(cx, zone.project_id.as_ref()),
        ..Target::owned_by(zone.project_id.as_ref())
    }
}
