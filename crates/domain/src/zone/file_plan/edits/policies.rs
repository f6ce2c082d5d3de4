//! Joins SPF policies, and says what the result lacks.

use std::collections::HashSet;

use crate::dns::rdata::RData;
use crate::dns::zonefile::excerpt;
use crate::zone::check::spf;

/// Adds the senders of other SPF policies to a policy.
pub(super) fn joined(mut policy: RData, others: &[Vec<String>]) -> RData {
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

/// What the policy with the terms `result` has not taken from the `given` ones, if anything.
pub(super) fn not_taken(result: &[String], given: &[Vec<String>]) -> Option<String> {
    let spelling = |term: &String| term.trim_start_matches('+').trim_end_matches('.').to_ascii_lowercase();
    let kept = senders(result);
    if !kept.is_empty() && given.iter().all(|terms| senders(terms).is_empty()) {
        return Some(format!(
            "keeps its SPF terms '{}', although the given policy allows no sender",
            excerpt(&result.join(" "))
        ));
    }
    let present: HashSet<String> = result.iter().chain(&kept).map(spelling).collect();
    let is_missing =
        |term: &String| !present.contains(term) && !present.contains(&term.replace("redirect=", "include:"));
    let mut missing = Vec::from_iter(given.iter().flatten().map(spelling).filter(is_missing));
    missing.dedup();
    (!missing.is_empty())
        .then(|| format!("does not take '{}' from the given SPF policy", excerpt(&missing.join(" "))))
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
