//! Finds the records that seem to be meant for another domain, for a subdomain, or for only one domain.

use super::ignored::Objection;
use super::row::Completed;
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::zone::check::{ends_in_common_tld, is_dkim_key, named_host, text_of};

const GENERIC_TLDS: [&str; 3] = ["com", "net", "org"];

/// Whether the labels before the zone's name look like a whole domain.
pub(super) fn has_other_domain(name: &Name, zone: &Name) -> bool {
    let labels = Vec::from_iter(name.labels().take(name.label_count().saturating_sub(zone.label_count())));
    let [hosts @ .., domain, tld] = labels.as_slice() else { return false };
    let is_country = tld.len() == 2 && tld.chars().all(|c| c.is_ascii_alphabetic());
    let is_own_tld = zone.labels().last().is_some_and(|own| own.eq_ignore_ascii_case(tld));
    // Names such as `email.mg` and `s._domainkey.mg` are ordinary, although they end like a country's domain.
    ends_in_common_tld(name, zone)
        || is_country && !domain.starts_with('_') && (is_own_tld || !hosts.is_empty())
}

/// The customer's domain in the target of a DKIM selector, as in `s1.example.com.keys.example`, unless it is the zone's.
pub(super) fn other_domain_of_key(name: &Name, data: &RData, zone: &Name) -> Option<String> {
    let target = named_host(data).filter(|_| name.key().contains("._domainkey."))?;
    let (inner, own) = (words_before_provider(&target), words_of(zone.as_str()));
    // A country's TLD right after the selector is more likely a region.
    let is_tld = |at: usize, word: &String| {
        GENERIC_TLDS.contains(&word.as_str()) || at > 0 && own.last() == Some(word)
    };
    let pairs =
        inner.windows(2).enumerate().filter(|(at, pair)| pair.last().is_some_and(|word| is_tld(*at, word)));
    let domains = Vec::from_iter(pairs.map(|(_, pair)| pair));
    // Some providers drop a domain's own hyphens.
    let is_own = domains.iter().any(|pair| own.concat().contains(&pair.concat()));
    domains.first().filter(|_| !is_own).map(|pair| pair.join("."))
}

/// Why a record that suits this zone is wrong for the other zones that get the same text.
pub(super) fn why_not_shared(record: &Completed, zone: &Name) -> Option<String> {
    let Completed { name, data, fields, .. } = record;
    let kind = data.record_type();
    // A revoked key is empty.
    let has_key = |text: &String| {
        is_dkim_key(name, text)
            && text.split_once("p=").is_some_and(|(_, key)| key.starts_with(char::is_alphanumeric))
    };
    if text_of(data).as_ref().is_some_and(has_key) {
        return Some(format!(
            "{name} {kind} gets the same DKIM key as the other zones, but providers issue one for each domain"
        ));
    }
    let target =
        named_host(data).filter(|target| !target.is_within(zone) && !fields.value.contains("{zone"))?;
    let own = words_of(zone.as_str());
    let names_zone =
        own.len() > 1 && words_before_provider(&target).windows(own.len()).any(|words| words == own);
    let advice = "write {zone} or {zone-with-hyphens} for the domain";
    names_zone.then(|| format!("{name} {kind} points to {target}, which the other zones get too; {advice}"))
}

/// Checks a row with an empty name, which some tables use to repeat the name of the row `above`.
pub(super) fn check_empty_name(record: &Completed, above: &Completed) -> Option<Objection> {
    let kind = above.data.record_type();
    let is_host = kind != RecordType::Cname && !above.name.labels().any(|label| label.starts_with('_'));
    // Mail and proofs of ownership are rarely for `www`.
    let is_for_zone = above.name.as_str().starts_with("www.")
        && matches!(kind, RecordType::A | RecordType::Aaaa)
        && matches!(record.data.record_type(), RecordType::Mx | RecordType::Txt);
    if !is_host || is_for_zone || above.name == record.name || above.data == record.data {
        return None;
    }
    let doubt = format!("the empty name may mean the zone or {}", above.name);
    Some(if kind == record.data.record_type() {
        Objection::Refusal(format!("{doubt}; write @ or that name"))
    } else {
        Objection::Warning(format!("{doubt}, and is read as the zone"))
    })
}

/// The subdomain whose mail a record sets up.
pub(super) fn mail_subdomain(record: &Completed, zone: &Name) -> Option<String> {
    let name = record.name.as_str();
    let is_policy = text_of(&record.data).is_some_and(|text| text.starts_with("v=spf1"));
    let is_mail = (record.data.record_type() == RecordType::Mx || is_policy) && !name.starts_with('_');
    let of_key = name.split_once("._domainkey.").map(|(_, domain)| domain);
    let domain = of_key.or_else(|| name.strip_prefix("_dmarc.")).or(is_mail.then_some(name))?;
    (!domain.eq_ignore_ascii_case(zone.as_str())).then(|| domain.to_owned())
}

/// The words of a target before its last two labels.
fn words_before_provider(target: &Name) -> Vec<String> {
    target.labels().take(target.label_count().saturating_sub(2)).flat_map(words_of).collect()
}

/// Providers write a customer's domain with dots or with hyphens.
fn words_of(name: &str) -> Vec<String> {
    name.split(['.', '-']).filter(|word| !word.is_empty()).map(str::to_ascii_lowercase).collect()
}
