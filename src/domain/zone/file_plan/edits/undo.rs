//! Reverses one change of a zone, and keeps the later ones.
//!
//! Invariant: a change is undone only while all its recordsets are as it left them.

use std::collections::HashMap;

use super::{Content, Current, Plan, error, have_same_data, is_users};
use crate::domain::dns::zonefile::Finding;
use crate::domain::zone::activity::Change;
use crate::domain::zone::delta::RrSet;
use crate::domain::zone::history::ChangedSet;

pub(crate) fn undo<'a>(current: &'a Current, change: &Change) -> Result<Plan<'a>, Finding> {
    let number = change.position.generation;
    if !change.is_undoable() {
        return Err(error(format!(
            "change {number} cannot be undone, because it changed no records that users manage"
        )));
    }
    let sets = current.sets.iter().filter(|set| is_users(set, &current.zone));
    let sets: HashMap<_, _> = sets.map(|set| ((set.name.key(), set.kind), set)).collect();
    let stored = |changed: &ChangedSet| sets.get(&(changed.name.key(), changed.kind)).copied();
    // For the journal, a recordset without records does not exist.
    let is_now = |changed: &ChangedSet, state: Option<&RrSet>| match (
        stored(changed).filter(|set| !set.records.is_empty()),
        state,
    ) {
        (Some(set), Some(state)) => {
            set.ttl == state.ttl && have_same_data(set.kind, &set.records, &state.records)
        }
        (set, state) => set.is_none() && state.is_none(),
    };
    if change.sets.iter().all(|changed| is_now(changed, changed.before.as_ref())) {
        return Ok(Plan { unchanged: change.sets.len(), ..Plan::default() });
    }
    let mut plan = Plan::default();
    for changed in &change.sets {
        let ChangedSet { name, kind, before, after } = changed;
        if !is_now(changed, after.as_ref()) {
            return Err(error(format!(
                "change {number} cannot be undone, because {name} {kind} has changed since"
            )));
        }
        plan.put(name, *kind, stored(changed), before.clone().map(|set| Content::of(set.ttl, set.records)));
    }
    Ok(plan.sorted())
}
