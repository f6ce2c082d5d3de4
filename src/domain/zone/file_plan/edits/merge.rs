//! Merges a provider's records into a zone.
//!
//! | The snippet has | At that name |
//! |---|---|
//! | CNAME | everything else goes |
//! | A, AAAA or ALIAS | all three are replaced, and a CNAME goes; no other type may remove a CNAME |
//! | TXT or CAA | it is added; a text replaces one with the same `v=` tag, and SPF policies are joined |
//! | another type | that type is replaced |
//!
//! Invariant: a recordset that exists keeps its TTL, and an SPF policy keeps its `all` or `redirect=`.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::{Content, Current, Plan, comparable, error, have_same_data, protection, snippet};
use crate::domain::dns::name::Name;
use crate::domain::dns::rdata::RData;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::zonefile::{Finding, ZoneRecord, read_stored, to_text};
use crate::domain::ids::ProjectId;
use crate::domain::zone::alias;
use crate::domain::zone::check::{spf, text_of};
use crate::domain::zone::mention::distinct;
use crate::domain::zone::recordset::Recordset;

/// `text` has lines of a zone file, with names relative to the zone.
pub(crate) fn merge<'a>(
    current: &'a Current,
    project: Option<&ProjectId>,
    text: &str,
) -> Result<Plan<'a>, Finding> {
    let snippet = snippet::read(text, &current.zone.name)?;
    let (mut plan, mut stored) = (Plan::default(), HashMap::new());
    // The addresses of an ALIAS go with it.
    for set in current.sets.iter().filter(|set| !alias::is_derived(set)) {
        let Some(kinds) = snippet.get(&set.name) else { continue };
        if kinds.contains_key(&set.kind.number()) {
            stored.insert((&set.name, set.kind), set);
        } else if kinds.keys().any(|new| displaces(RecordType::from_number(*new), set.kind)) {
            plan.warnings.add(
                None,
                format!("{} {} is deleted, because the snippet has another type there", set.name, set.kind),
            );
            plan.put(&set.name, set.kind, Some(set), None);
        } else if set.kind == RecordType::Cname {
            let line = kinds.values().flatten().map(|record| record.line).min();
            let message = format!("{} has a CNAME, which cannot share its name; delete that first", set.name);
            return Err(Finding { line, message });
        }
    }
    for given in snippet.values().flat_map(BTreeMap::values) {
        let Some(ZoneRecord { name, ttl, data, line }) = given.first() else { continue };
        let kind = data.record_type();
        let old = stored.get(&(name, kind)).copied();
        let records = merged(kind, old, given)
            .map_err(|why| Finding { line: Some(*line), message: format!("{name} {kind}: {why}") })?;
        if old.is_some_and(|old| have_same_data(kind, &old.records, &records)) {
            plan.unchanged += 1;
        } else {
            if let Some(loss) = loss(current, kind, old, &records) {
                plan.warnings.add(None, format!("{name} {kind} {loss}"));
            }
            plan.put(name, kind, old, Some(Content::of(old.map_or(*ttl, |old| old.ttl), records)));
        }
    }
    for set in plan.differences.iter().filter_map(|difference| difference.old) {
        if let Some(why) = protection(current, project, set) {
            return Err(error(format!("{} {} cannot be changed, because {why}", set.name, set.kind)));
        }
    }
    Ok(plan.sorted())
}

/// What may stop working when a recordset gets these records.
fn loss(
    current: &Current,
    kind: RecordType,
    old: Option<&Recordset>,
    records: &[String],
) -> Option<&'static str> {
    let Some(old) = old else {
        return (kind == RecordType::Caa)
            .then_some("is new, so only the authorities that it names may issue certificates");
    };
    let kept: HashSet<RData> = data_of(old.kind, records).collect();
    let mut removed = data_of(old.kind, &old.records).filter(|data| !kept.contains(data));
    if old.kind == RecordType::Mx {
        return (removed.next().is_some() && spf_has_bare_mx(current, &old.name))
            .then_some("changes, so the SPF term mx no longer lets a removed mail server send");
    }
    removed
        .any(|data| version_tag(&data).is_some() && spf::terms_of(&data).is_none())
        .then_some("loses its present policy or key, because the snippet has one with the same v= tag")
}

/// Whether the SPF policy of a name refers to that name's own MX records.
fn spf_has_bare_mx(current: &Current, name: &Name) -> bool {
    let texts = current.sets.iter().filter(|set| set.kind == RecordType::Txt && set.name == *name);
    let policies =
        texts.flat_map(|set| data_of(set.kind, &set.records)).filter_map(|data| spf::terms_of(&data));
    policies.flatten().any(|term| spf::mechanism(&term).split('/').next() == Some("mx"))
}

fn data_of(kind: RecordType, records: &[String]) -> impl Iterator<Item = RData> {
    records.iter().filter_map(move |text| read_stored(kind, text).ok())
}

/// Whether a new recordset removes one of another type at its name.
fn displaces(new: RecordType, old: RecordType) -> bool {
    let gives_addresses = |kind| matches!(kind, RecordType::A | RecordType::Aaaa | RecordType::ALIAS);
    new == RecordType::Cname || gives_addresses(new) && (old == RecordType::Cname || gives_addresses(old))
}

/// The records of one name and type after the merge.
fn merged(
    kind: RecordType,
    old: Option<&Recordset>,
    given: &[ZoneRecord],
) -> Result<Vec<String>, &'static str> {
    let held = old.map(|old| old.records.as_slice()).unwrap_or_default();
    let mut new: Vec<RData> = given.iter().map(|record| record.data.clone()).collect();
    let given_policies: Vec<_> = new.iter().filter_map(spf::terms_of).collect();
    if !given_policies.is_empty() {
        let is_policy = |data: &RData| spf::terms_of(data).is_some();
        let mut policies: Vec<_> = data_of(kind, held).filter(is_policy).collect();
        if policies.len() > 1 {
            return Err(
                "the zone has several SPF policies there, so receivers use none; remove all but one first",
            );
        }
        policies.extend(new.extract_if(.., |data| is_policy(data)));
        new.extend(policies.into_iter().next().map(|first| joined(first, &given_policies)));
    }
    let is_added = matches!(kind, RecordType::Txt | RecordType::Spf | RecordType::Caa);
    let tags: HashSet<String> = new.iter().filter_map(version_tag).collect();
    let stays = |text: &&String| match read_stored(kind, text) {
        Ok(data) => {
            new.contains(&data) || is_added && version_tag(&data).is_none_or(|tag| !tags.contains(&tag))
        }
        Err(_) => is_added,
    };
    let records = held.iter().filter(stays).cloned().chain(new.iter().map(to_text));
    Ok(distinct(records.collect(), |text| comparable(kind, text)))
}

/// The `dmarc1` of a text that starts with `v=DMARC1;`.
fn version_tag(data: &RData) -> Option<String> {
    let text = text_of(data)?.to_ascii_lowercase();
    let value = text.strip_prefix('v')?.trim_start().strip_prefix('=')?.trim_start();
    value.split([';', ' ']).next().map(str::to_owned)
}

/// Adds the senders of other SPF policies to a policy.
fn joined(mut policy: RData, others: &[Vec<String>]) -> RData {
    let mut terms = spf::terms_of(&policy).unwrap_or_default();
    let mut known: HashSet<String> = senders(&terms).iter().map(|term| spf::mechanism(term)).collect();
    let added: Vec<_> = others
        .iter()
        .flat_map(|other| senders(other))
        .filter(|term| known.insert(spf::mechanism(term)))
        .collect();
    if let RData::Txt(text) | RData::Spf(text) = &mut policy
        && !added.is_empty()
    {
        let after_mechanisms = terms.iter().rposition(|term| !is_modifier(term)).map_or(0, |last| last + 1);
        let end = terms.iter().position(|term| is_all(term)).unwrap_or(after_mechanisms);
        terms.splice(end..end, added);
        *text = spf::policy(&terms);
    }
    policy
}

/// The mechanisms before `all`. A `redirect=`, which counts only without `all`, becomes an `include:`.
fn senders(terms: &[String]) -> Vec<String> {
    let has_all = terms.iter().any(|term| is_all(term));
    let sender = |term: &String| match term.split_once('=') {
        Some((name, domain)) if name.eq_ignore_ascii_case("redirect") && !has_all => {
            Some(format!("include:{domain}"))
        }
        _ => (!is_modifier(term)).then(|| term.clone()),
    };
    terms.iter().take_while(|term| !is_all(term)).filter_map(sender).collect()
}

fn is_all(term: &str) -> bool {
    spf::mechanism(term) == "all"
}

fn is_modifier(term: &str) -> bool {
    term.split_once('=').is_some_and(|(name, _)| !name.contains(':'))
}
