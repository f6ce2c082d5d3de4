//! Decides the steps of adding a zone to one target, or of removing it.

use super::Target;
use super::ownership::{Adoption, adopted_sources};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PushAction {
    /// Add the zone, unless it is cached as pushed.
    Ensure,
    /// Like `Ensure`, but asks the target in any case.
    Verify,
    /// Like `Ensure`, for a zone that the target should not have yet.
    Create,
    /// Like `Create`, for a zone that the target may have had before.
    Recreate,
    Remove {
        /// Also delete the zone files.
        hard: bool,
        /// The zone is known to have propagated. If not, one of its name with an old primary's address is left alone.
        was_served: bool,
    },
}

#[derive(Debug, Clone, Copy)]
pub struct PushPlan {
    pub adoption: Adoption,
    /// The server is first asked for the zone, because a driver does not tell a zone that it adds from one it adopts.
    pub polls_first: bool,
    /// The worker reports to central if the server had the zone.
    pub expects_absence: bool,
    /// The worker reports to central if the server lacked the zone.
    pub reports_absence: bool,
    /// If the server's copy of the zone has a newer serial, the worker leaves that copy alone. This is set where the
    /// command could discard the copy: a removal does, and NSD does when a zone gets another pattern.
    pub spares_newer_copy: bool,
}

/// Only a driver that `sends_commands` can tell whether the server had the zone.
pub fn plan(action: PushAction, target: &Target, sends_commands: bool) -> PushPlan {
    let expects_absence = sends_commands && matches!(action, PushAction::Create | PushAction::Recreate);
    let is_unserved = matches!(action, PushAction::Remove { was_served: false, .. });
    PushPlan {
        adoption: if is_unserved { Adoption::OwnOnly } else { Adoption::Listed },
        polls_first: expects_absence && adopted_sources(target).next().is_some(),
        expects_absence,
        reports_absence: sends_commands && matches!(action, PushAction::Ensure | PushAction::Recreate),
        spares_newer_copy: is_unserved || target.driver == "nsd4" && action != PushAction::Create,
    }
}

#[cfg(test)]
mod tests {
    use super::PushAction::*;
    use super::*;
    use crate::ids::TargetId;
    use crate::pool::ownership::ADOPT_OPTION;

    #[test]
    fn action_and_target_decide_the_steps() {
        for (action, driver, adopted, expected) in [
            (Create, "bind9", "", "expects"),
            (Create, "bind9", "any", "polls expects"),
            (Recreate, "bind9", "any", "polls expects reports"),
            (Recreate, "native", "any", ""),
            (Ensure, "bind9", "any", "reports"),
            (Verify, "bind9", "any", ""),
            (Create, "nsd4", "", "expects"),
            (Ensure, "nsd4", "", "reports spares"),
            (Remove { hard: false, was_served: true }, "bind9", "any", ""),
            (Remove { hard: false, was_served: false }, "bind9", "any", "own spares"),
        ] {
            let target = Target {
                id: TargetId::random(),
                driver: driver.to_owned(),
                description: None,
                masters: Vec::new(),
                options: [(ADOPT_OPTION.to_owned(), adopted.to_owned())].into(),
                tsigkey_id: None,
            };
            let found = plan(action, &target, driver != "native");
            let steps = [
                (found.adoption == Adoption::OwnOnly).then_some("own"),
                found.polls_first.then_some("polls"),
                found.expects_absence.then_some("expects"),
                found.reports_absence.then_some("reports"),
                found.spares_newer_copy.then_some("spares"),
            ];
            assert_eq!(
                steps.into_iter().flatten().collect::<Vec<_>>().join(" "),
                expected,
                "{action:?} {driver}"
            );
        }
    }
}
