//! Linearizability check for a group.
//!
//! Epochs increase, so there is only one candidate order: by epoch, with each read after the change it observed.
//!
//! Invariant: that order is valid if it respects real-time order, and every read includes all definite members and no
//! definite non-members.
use std::collections::BTreeMap;

use super::{Call, Step};
use crate::Epoch;

/// Sort key of a step in that order.
fn sort_key(step: &Step) -> Option<(Epoch, bool)> {
    match step {
        Step::Join { epoch, .. } => Some((*epoch, false)),
        Step::Read { epoch, .. } => Some((*epoch, true)),
        _ => None,
    }
}

fn is_before(earlier: &Call, later: &Call) -> bool {
    earlier.returned.is_some_and(|returned| returned < later.invoked)
}

/// Whether two calls are consistent, given that `earlier` returned before `later` was invoked.
fn is_possible(earlier: &Call, later: &Call) -> bool {
    if let (Some(one), Some(other)) = (sort_key(&earlier.step), sort_key(&later.step)) {
        // Each change has a unique epoch.
        if one > other || one == other && !other.1 {
            return false;
        }
    }
    match (&earlier.step, &later.step) {
        (Step::Leave { session, .. }, Step::Read { members, .. }) => !members.contains(session),
        (Step::Read { members, .. }, Step::Join { session, .. }) => !members.contains(session),
        _ => true,
    }
}

/// Checks the order. On failure, returns the conflicting calls.
pub(super) fn check<'a>(calls: &[&'a Call]) -> Result<(), Vec<&'a Call>> {
    let mut views = BTreeMap::new();
    for &later in calls {
        for &earlier in calls {
            if is_before(earlier, later) && !is_possible(earlier, later) {
                return Err(vec![earlier, later]);
            }
        }
        match &later.step {
            Step::Read { epoch, members, .. } => {
                let first = views.entry(*epoch).or_insert((later, members));
                if first.1 != members {
                    return Err(vec![first.0, later]);
                }
                for &join in calls {
                    let Step::Join { session, epoch: since, .. } = &join.step else { continue };
                    // A session that had joined by this epoch must be listed, unless it may have started to leave.
                    let left = calls.iter().find(|call| {
                        matches!(&call.step, Step::Leave { session: leaver, .. } if leaver == session)
                            && later.returned.is_none_or(|returned| call.invoked < returned)
                    });
                    let is_in = members.contains(session);
                    if since > epoch && is_in || since <= epoch && !is_in && left.is_none() {
                        return Err(vec![join, later]);
                    }
                }
            }
            Step::Join { .. } | Step::Leave { .. } => {}
            _ => return Err(vec![later]),
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use uuid::Uuid;

    use super::*;
    use crate::{GroupName, Index, SessionId};

    const GROUP: GroupName = GroupName::literal("group");

    fn session(n: u128) -> SessionId {
        SessionId(Uuid::from_u128(n))
    }

    fn epoch(n: u64) -> Epoch {
        Epoch::new(0, Index(n))
    }

    fn join(invoked: u64, returned: u64, ids: u128, at: u64) -> Call {
        let step = Step::Join { group: GROUP, session: session(ids), epoch: epoch(at) };
        Call { invoked, returned: Some(returned), step }
    }

    fn leave(invoked: u64, returned: Option<u64>, ids: u128) -> Call {
        Call { invoked, returned, step: Step::Leave { group: GROUP, session: session(ids) } }
    }

    fn read(invoked: u64, returned: u64, at: u64, ids: &[u128]) -> Call {
        let members = ids.iter().map(|&ids| session(ids)).collect();
        let step = Step::Read { group: GROUP, epoch: epoch(at), members };
        Call { invoked, returned: Some(returned), step }
    }

    fn passes(calls: &[Call]) -> bool {
        super::super::check(calls).is_ok()
    }

    #[test]
    fn read_reflects_completed_changes() {
        assert!(passes(&[join(0, 1, 1, 5), read(2, 3, 5, &[1]), leave(4, Some(5), 1), read(6, 7, 8, &[])]));
        assert!(!passes(&[join(0, 1, 1, 5), read(2, 3, 4, &[])]), "stale");
        assert!(!passes(&[join(0, 1, 1, 5), read(2, 3, 6, &[])]), "a member is missing");
        assert!(!passes(&[join(0, 1, 1, 5), leave(2, Some(3), 1), read(4, 5, 5, &[1])]), "it had left");
        assert!(passes(&[join(0, 1, 1, 5), leave(2, None, 1), read(4, 5, 5, &[1]), read(6, 7, 8, &[])]));
    }

    #[test]
    fn epochs_respect_real_time_order() {
        assert!(!passes(&[join(0, 1, 1, 5), join(2, 3, 2, 4)]));
        assert!(!passes(&[join(0, 1, 1, 5), join(2, 3, 2, 5)]));
        assert!(passes(&[join(0, 3, 1, 5), join(2, 4, 2, 4)]));
        assert!(!passes(&[read(0, 1, 9, &[]), read(2, 3, 8, &[])]));
        assert!(!passes(&[read(0, 1, 9, &[]), read(0, 1, 9, &[7])]), "an epoch has one view");
    }
}
