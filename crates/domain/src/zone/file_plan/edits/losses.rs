//! What a merge takes from the recordsets that it changes. The zone checker finds the records that depend on those.

use std::collections::HashSet;

use super::{Difference, data_of, version_tag};
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::zone::check::{Remark, is_dkim_key, named_host, spf, text_of};

/// The remarks about one difference, each with the end of its sentence. `gets_ipv4` says that the snippet has A,
/// ALIAS or CNAME at its name.
pub(super) fn of(difference: &Difference<'_>, gets_ipv4: bool) -> Vec<(Remark, &'static str)> {
    let name = &difference.name;
    let kind = difference.kind;
    let old: HashSet<RData> = difference.old.iter().flat_map(|old| data_of(kind, &old.records)).collect();
    let new: HashSet<RData> = difference.new.iter().flat_map(|new| data_of(kind, &new.records)).collect();
    let removed = Vec::from_iter(old.difference(&new));
    let is_replaced = !removed.is_empty() && !new.is_empty();
    let gives_addresses =
        matches!(kind, RecordType::A | RecordType::Aaaa | RecordType::ALIAS | RecordType::Cname);
    let is_invalid = |data: &RData| named_host(data).is_some_and(|host| host.key().ends_with(".invalid."));
    let loses_key = removed.iter().copied().filter_map(text_of).any(|text| is_dkim_key(name, &text));
    let loses_policy =
        removed.iter().any(|data| version_tag(data).is_some() && spf::terms_of(data).is_none());
    let new_terms = Vec::from_iter(new.difference(&old).filter_map(spf::terms_of).flatten());
    let mechanisms: HashSet<String> = new_terms.iter().map(|term| spf::mechanism(term)).collect();
    let mut old_terms =
        removed.iter().copied().filter_map(spf::terms_of).flatten().map(|term| spf::mechanism(&term));
    let displaced = if gives_addresses { Remark::DisplacedAddress } else { Remark::DisplacedData };
    let is_deleted = difference.new.is_none();
    let (first_caa, caa_effect) = of_first_caa(&new);
    let losses = [
        (is_deleted && gets_ipv4, displaced, "is deleted, because the name gets records of another type"),
        (
            is_deleted && !gets_ipv4,
            Remark::LostIpv4,
            "is deleted, and the name gets only AAAA, so IPv4 clients cannot reach it; give A records too",
        ),
        (kind == RecordType::Caa && old.is_empty() && !new.is_empty(), first_caa, caa_effect),
        (
            kind == RecordType::Mx && is_replaced && new.iter().all(is_invalid),
            Remark::NoMailServer,
            "keeps only a target in .invalid, so incoming mail stops; give the present records too",
        ),
        (
            is_replaced && loses_key,
            Remark::LostDkimKey,
            "loses its present DKIM key, so mail that is signed with it fails",
        ),
        (
            is_replaced && loses_policy && !loses_key,
            if old.iter().any(enforces_dmarc) && !new.iter().any(enforces_dmarc) {
                Remark::UnenforcedDmarc
            } else {
                Remark::ReplacedPolicy
            },
            "loses its present policy, because the new one has the same v= tag",
        ),
        (
            is_replaced && old_terms.any(|term| term != "all" && !mechanisms.contains(&term)),
            Remark::LostSpfTerms,
            "loses terms of its SPF policy, so mail from those senders may be refused",
        ),
        (
            new_terms.iter().any(|term| spf::included(term).is_some()),
            Remark::UncountedLookups,
            "includes other SPF policies, so its total of lookups is unchecked; receivers allow 10",
        ),
    ];
    losses.into_iter().filter_map(|(applies, remark, loss)| applies.then_some((remark, loss))).collect()
}

/// Let's Encrypt is by far the commonest authority, and its renewals run unattended, so a refusal shows weeks later.
fn of_first_caa(records: &HashSet<RData>) -> (Remark, &'static str) {
    let by_tag = ["issue", "issuewild"].map(|tag| issuers(records, tag));
    if by_tag.iter().all(HashSet::is_empty) {
        (Remark::FirstCaa, "is new, and restricts no authority for TLS certificates")
    } else if by_tag.iter().all(|names| names.is_empty() || names.contains("letsencrypt.org")) {
        (Remark::FirstCaa, "is new, so only the authorities that it names may issue certificates")
    } else {
        (
            Remark::ExcludingCaa,
            "is new, so only the authorities that it names may issue certificates; if you use Let's Encrypt, \
             name letsencrypt.org too",
        )
    }
}

/// The authorities in the CAA records with this tag, without their parameters.
fn issuers(records: &HashSet<RData>, tag: &str) -> HashSet<String> {
    let values = records.iter().filter_map(|data| match data {
        RData::Caa(caa) if caa.tag.eq_ignore_ascii_case(tag) => Some(String::from_utf8_lossy(&caa.value)),
        _ => None,
    });
    values.map(|value| value.split(';').next().unwrap_or_default().trim().to_ascii_lowercase()).collect()
}

fn enforces_dmarc(data: &RData) -> bool {
    let text = text_of(data).unwrap_or_default().to_ascii_lowercase().replace(' ', "");
    text.split(';').any(|tag| matches!(tag, "p=quarantine" | "p=reject"))
}
