//! Warns of records that are imported but not served, because they conflict with a DNAME record.

use std::sync::atomic::{AtomicBool, Ordering};

use super::super::report::Findings;
use super::Rules;
use super::index::{DROPPED, Index};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::zone::occlusion::Cuts;

/// The DNAME records that will be imported, and the delegations beside them. Call it before the index is validated.
pub(super) fn cuts(index: &Index, apex: &Name, rules: &Rules) -> Cuts {
    let owners = |kind| {
        let slots = index.slots.iter().filter(move |slot| slot.has_type(kind));
        slots.filter_map(|slot| Some(index.record(slot)?.0))
    };
    let mut cuts = Cuts::default();
    for name in owners(RecordType::DNAME) {
        if !rules.children.iter().any(|child| name.is_within(child)) {
            cuts.insert(apex, &name, RecordType::DNAME);
        }
    }
    if !cuts.dnames().is_empty() {
        for name in owners(RecordType::Ns) {
            if cuts.dnames().contains(&name) {
                cuts.insert(apex, &name, RecordType::Ns);
            }
        }
    }
    cuts
}

/// Adds a warning for each hidden record of a validated index.
pub(super) fn warn(index: &Index, cuts: &Cuts, warnings: &mut Findings, cancel: &AtomicBool) {
    if cuts.dnames().is_empty() {
        return;
    }
    let imported = index.slots.iter().filter(|slot| slot.key != DROPPED);
    for slot in imported.take_while(|_| !cancel.load(Ordering::Relaxed)) {
        if let Some((name, data)) = index.record(slot)
            && let Some(warning) = cuts.warning(&name, data.record_type())
        {
            warnings.add(Some(slot.line), warning);
        }
    }
}
