//! Reverses one change of a zone, and keeps the later ones.
//!
//! Invariant: a change is undone only while all its recordsets are as it left them, apart from verification strings
//! that were added at the apex.

use std::collections::{HashMap, HashSet};

use super::{Content, Current, Plan, comparable, error, have_same_data, is_users};
use crate::dns::name::Name;
use crate::dns::record_type::RecordType;
use crate::dns::zonefile::Finding;
use crate::suggestion::suggest;
use crate::zone::activity::Change;
use crate::zone::check::Remark;
use crate::zone::delta::RrSet;
use crate::zone::edit_id::EditId;
use crate::zone::history::{Author, DescriptionChange, SetChange, TtlChange};
use crate::zone::ownership::{Editor, Manager, Operation, Verdict};
use crate::zone::recordset::Recordset;

/// A request to undo a change.
#[derive(Debug)]
pub struct Undo {
    pub change: Change,
    /// The id of the user who asks.
    pub caller: Option<String>,
    /// Set if the change was chosen by its edit, and that edit is undone in this zone already.
    pub undone_by: Option<Author>,
    /// The edit that has undone that undo in this zone, if any.
    pub redone_in: Option<EditId>,
}

impl Undo {
    /// The names whose recordsets [`Self::plan`] reads.
    pub fn names(&self, apex: &Name) -> HashSet<Name> {
        self.change.sets.iter().map(|set| &set.name).chain([apex]).cloned().collect()
    }

    pub fn plan<'a>(&self, current: &'a Current) -> Result<Plan<'a>, Finding> {
        let name_of = |author: &Author| author.user.clone().unwrap_or_else(|| "an unnamed user".to_owned());
        if let Some(author) = &self.undone_by {
            let mut plan = Plan { unchanged: self.change.sets.len(), ..Plan::default() };
            plan.warnings.add(None, self.why_not_repeated(current, &name_of(author)));
            return Ok(plan);
        }
        let mut plan = reverse(current, &self.change)?;
        let author = &self.change.author;
        if plan.changes_anything() && author.user != self.caller {
            plan.warnings.add(None, format!("this undoes a change by another author, {}", name_of(author)));
        }
        if plan.changes_anything() && author.edit().is_some_and(EditId::is_undo) {
            plan.warnings.add(None, "this undoes an undo, and so makes the earlier change again");
        }
        Ok(plan)
    }

    /// A repeated undo changes nothing even if the edit's records are back, because they were restored on purpose.
    fn why_not_repeated(&self, current: &Current, undone_by: &str) -> String {
        let is_back =
            reverse(current, &self.change).map_or(self.redone_in.is_some(), |plan| plan.changes_anything());
        if !is_back {
            return format!("this edit was undone already, by {undone_by}");
        }
        let command = match self.redone_in {
            Some(edit) => suggest("ordain zone undo --edit {}", &[&edit]),
            None => suggest(
                "ordain zone undo {} --change {}",
                &[&current.zone.id, &self.change.position.generation],
            ),
        };
        format!("this edit was undone by {undone_by}, but was then made again; to undo that, run `{command}`")
    }
}

fn reverse<'a>(current: &'a Current, change: &Change) -> Result<Plan<'a>, Finding> {
    let number = change.position.generation;
    let refusal = |why: &str| error(format!("change {number} cannot be undone, because {why}"));
    if !change.is_undoable() {
        return Err(refusal("it changed no records that users manage"));
    }
    let sets: HashMap<_, _> = current.sets.iter().map(|set| ((set.name.key(), set.kind), set)).collect();
    let stored = |changed: &SetChange| sets.get(&(changed.name.key(), changed.kind)).copied();
    let of_users = |changed: &SetChange| stored(changed).filter(|set| is_users(set, &current.zone));
    let zone_ttl = change.zone_ttl.filter(|ttl| ttl.old != current.zone.ttl);
    let changes = change.sets_of_users();
    if zone_ttl.is_none() && changes.iter().all(|changed| is_as_before(of_users(changed), changed)) {
        return Ok(Plan { unchanged: changes.len(), ..Plan::default() });
    }
    if zone_ttl.is_some_and(|ttl| ttl.new != current.zone.ttl) {
        return Err(refusal("the zone's TTL has changed since; undo the later change first"));
    }
    let owner = Editor::for_project(None, &current.zone);
    let zone_ttl = zone_ttl.and_then(|ttl| TtlChange::between(ttl.new, ttl.old));
    let mut plan = Plan { undoes: Some(number), zone_ttl, ..Plan::default() };
    for changed in changes {
        let SetChange { name, kind, before, description, .. } = changed;
        // The addresses of an alias go with the ALIAS, which the same undo deletes.
        if let Some(set) =
            stored(changed).filter(|set| matches!(Manager::of(set), Manager::Pool | Manager::Other))
            && let Verdict::Refuse(why) = owner.decide(set, Operation::Create { has_records: true })
        {
            return Err(refusal(&format!("the service manages {name} {kind} now: {}", why.explanation())));
        }
        let old = of_users(changed);
        if !is_as_left(old, changed) {
            return Err(refusal(&format!(
                "{name} {kind} has changed since; undo the later change first, or edit the records by hand"
            )));
        }
        let restored_description =
            description.clone().map(|text| DescriptionChange { old: text.new, new: text.old });
        let mut new =
            before.clone().map(|set| Content { restored_description, ..Content::of(set.ttl, set.records) });
        if let Some(old) = old {
            for text in split_off_later(old, changed).1 {
                new.get_or_insert_with(|| Content::of(old.ttl, Vec::new())).records.push(text);
            }
        }
        if new.is_none() && old.is_some_and(|set| may_replace_managed(current, set)) {
            let message =
                format!("{name} {kind} is deleted; if it replaced a managed recordset, that returns");
            plan.remark(Remark::ManagedReturns, message);
        }
        plan.put(name, *kind, old, new);
    }
    Ok(plan.sorted())
}

/// Whether a recordset delegates a hosted child zone, or has the addresses of one of the zone's name servers.
fn may_replace_managed(current: &Current, set: &Recordset) -> bool {
    match set.kind {
        RecordType::Ns => current.children.contains(&set.name),
        RecordType::A | RecordType::Aaaa => {
            let apex =
                current.sets.iter().filter(|one| one.kind == RecordType::Ns && one.name == set.zone_name);
            apex.flat_map(|one| &one.records).any(|server| server.eq_ignore_ascii_case(set.name.as_str()))
        }
        _ => false,
    }
}

fn is_as_before(set: Option<&Recordset>, changed: &SetChange) -> bool {
    // The recordset that the change created is still there, even if it has lost its records since.
    let is_left_over = changed.before.is_none() && set.is_some_and(|set| set.records.is_empty());
    let described = set.zip(changed.description.as_ref()).filter(|_| changed.before.is_some());
    // The change may have altered only the spelling or the order of the records.
    let is_spelt_as_left = set.zip(changed.after.as_ref()).is_some_and(|(set, after)| {
        set.records == after.records
            && changed.before.as_ref().is_some_and(|before| before.records != after.records)
    });
    !is_left_over
        && !is_spelt_as_left
        && is_in_state(set, changed, changed.before.as_ref())
        && described.is_none_or(|(set, text)| set.description == text.old)
}

fn is_as_left(set: Option<&Recordset>, changed: &SetChange) -> bool {
    let described = set.zip(changed.description.as_ref());
    is_in_state(set, changed, changed.after.as_ref())
        && described.is_none_or(|(set, text)| set.description == text.new)
}

/// A recordset without records counts as a missing one, because entries of 0.7.0 do not tell the two apart.
fn is_in_state(set: Option<&Recordset>, changed: &SetChange, state: Option<&RrSet>) -> bool {
    let Some(set) = set else { return state.is_none() };
    let (records, _) = split_off_later(set, changed);
    state.map_or(records.is_empty(), |state| {
        set.ttl == state.ttl && have_same_data(set.kind, &records, &state.records)
    })
}

/// Returns the records that concern a change, and the verification strings that were added at the apex since. A value
/// with a `v=` tag is none of those, because it may be a later version of one that the change wrote.
fn split_off_later(set: &Recordset, changed: &SetChange) -> (Vec<String>, Vec<String>) {
    if set.kind != RecordType::Txt || set.name != set.zone_name {
        return (set.records.clone(), Vec::new());
    }
    let known = changed.before.iter().chain(&changed.after).flat_map(|side| &side.records);
    let known: HashSet<_> = known.map(|text| comparable(set.kind, text)).collect();
    let has_tag = |text: &str| matches!(text.trim_start_matches('"').get(..2), Some("v=" | "V="));
    set.records.iter().cloned().partition(|text| has_tag(text) || known.contains(&comparable(set.kind, text)))
}
