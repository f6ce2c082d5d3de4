//! What a change takes from the recordsets that it writes. [`super::dependents`] finds the records that depend on those.

use std::collections::{HashMap, HashSet};

use super::changes::{ADDRESS_SOURCES, Edit};
use super::mail::is_spf_policy;
use super::warning::listed;
use super::{Code, Warning, is_dkim_key, named_host, spf, tags, text_of, version_tag};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;

/// Providers give their only mail server at most this preference. A higher one is that of a backup server or of a proof
/// of ownership, which are meant to be added.
const MAX_PRIMARY_PREFERENCE: u16 = 10;

/// A code, the harm and the correction.
type Loss = (Code, String, &'static str);

/// The remarks about the edits of one change.
pub fn of(edits: &[Edit]) -> Vec<Warning> {
    let mut written: HashMap<&Name, Vec<RecordType>> = HashMap::new();
    for Edit { after, .. } in edits.iter().filter(|edit| !edit.after.records.is_empty()) {
        written.entry(&after.name).or_default().push(after.kind);
    }
    let mut found = Vec::new();
    for Edit { before, after } in edits.iter().filter(|edit| edit.before != edit.after.records) {
        let sides = Sides { name: &after.name, old: before, new: &after.records };
        let others = written.get(&after.name).map(Vec::as_slice).unwrap_or_default();
        let displaced = displaced(after.kind, others).filter(|_| after.records.is_empty());
        let losses = match after.kind {
            _ if displaced.is_some() => vec![displaced],
            RecordType::Caa => vec![sides.caa()],
            RecordType::Mx => vec![sides.mail_servers()],
            RecordType::Txt => vec![sides.tagged_text(), sides.spf_senders(), sides.spf_includes()],
            _ => Vec::new(),
        };
        let warning = |(code, harm, correction): Loss| after.warning(code, harm, correction);
        found.extend(after.unsilenced(losses.into_iter().flatten().map(warning).collect()));
    }
    found
}

/// The remark for a deleted recordset at whose name the same change writes the types `written`.
fn displaced(kind: RecordType, written: &[RecordType]) -> Option<Loss> {
    let harm = String::from("it is deleted, because the name gets records of another type");
    if !ADDRESS_SOURCES.contains(&kind) {
        let correction = "move the records to another name if they are needed";
        return written.contains(&RecordType::Cname).then_some((Code::DisplacedData, harm, correction));
    }
    if [RecordType::A, RecordType::ALIAS, RecordType::Cname].iter().any(|kind| written.contains(kind)) {
        return Some((Code::DisplacedAddress, harm, "check that those serve all clients"));
    }
    let harm = String::from("it is deleted, and the name gets only AAAA, so IPv4 clients cannot reach it");
    written.contains(&RecordType::Aaaa).then_some((Code::LostIpv4, harm, "give A records too"))
}

/// The records of one recordset, before and after.
struct Sides<'a> {
    name: &'a Name,
    old: &'a [RData],
    new: &'a [RData],
}

impl Sides<'_> {
    /// Let's Encrypt is by far the commonest authority, and its renewals run unattended, so a refusal shows weeks later.
    fn caa(&self) -> Option<Loss> {
        let by_tag = |records| ["issue", "issuewild"].map(|tag| issuers(records, tag));
        let allows_default = |records| {
            by_tag(records).iter().all(|names| names.is_empty() || names.contains("letsencrypt.org"))
        };
        let harm = String::from("only the authorities that it names may issue certificates");
        if allows_default(self.old) && !allows_default(self.new) {
            return Some((Code::ExcludingCaa, harm, "if you use Let's Encrypt, name letsencrypt.org too"));
        }
        let first = if by_tag(self.new).iter().all(HashSet::is_empty) {
            (
                Code::FirstCaa,
                "it restricts no authority for TLS certificates".into(),
                "add the tag issue to do so",
            )
        } else {
            (Code::FirstCaa, harm, "check that it names all that you use")
        };
        self.old.is_empty().then_some(first)
    }

    /// The remark for a change after which none of the present mail servers is left.
    fn mail_servers(&self) -> Option<Loss> {
        let servers = |records: &[RData]| -> Vec<Name> {
            records.iter().filter_map(named_host).filter(|host| !host.is_root()).collect()
        };
        let old = servers(self.old);
        let new = servers(self.new);
        if old.is_empty() || old.iter().any(|host| new.contains(host)) {
            return None;
        }
        let lost = format!("incoming mail no longer reaches {}", listed(&old));
        let advice = "to keep them, give the present records too, or merge with --keep-mx";
        if new.iter().all(|host| host.key().ends_with(".invalid.")) {
            return Some((
                Code::LostMailServers,
                format!("{lost}, and incoming mail stops"),
                "if the name needs mail, keep them",
            ));
        }
        let last_rank = self.old.iter().filter_map(preference).chain([MAX_PRIMARY_PREFERENCE]).max();
        Some(match self.new {
            [only] if preference(only) > last_rank => (Code::LostMailServers, lost, advice),
            _ => (Code::ReplacedMailServers, lost, "check that the mailboxes have moved"),
        })
    }

    /// The remark for a DKIM key, or a policy other than SPF, that goes.
    fn tagged_text(&self) -> Option<Loss> {
        let kept: HashSet<&RData> = self.new.iter().collect();
        let removed = Vec::from_iter(self.old.iter().filter(|data| !kept.contains(data)));
        let is_key = |data: &RData| text_of(data).is_some_and(|text| is_dkim_key(self.name, &text));
        let is_revoked = |data: &RData| text_of(data).is_some_and(|text| tags::find(&text, "p") == Some(""));
        if removed.iter().any(|data| is_key(data) && !is_revoked(data)) {
            let harm = String::from("it loses its present DKIM key, so mail that is signed with it fails");
            // A deletion and a revocation retire a key on purpose.
            let is_replaced = !self.new.iter().all(is_revoked);
            return is_replaced.then_some((Code::LostDkimKey, harm, "give a new key a new selector"));
        }
        if self.old.iter().any(enforces_dmarc) && !self.new.iter().any(enforces_dmarc) {
            let harm = String::from("DMARC is no longer enforced, so forged mail is delivered");
            return Some((Code::UnenforcedDmarc, harm, "keep p=quarantine or p=reject"));
        }
        let tags: HashSet<String> = self.new.iter().filter_map(version_tag).collect();
        let is_replaced = |data: &&RData| {
            !is_spf_policy(data) && !is_key(data) && version_tag(data).is_some_and(|tag| tags.contains(&tag))
        };
        let harm = String::from("it loses its present policy, because the new one has the same v= tag");
        removed.iter().any(is_replaced).then_some((Code::ReplacedPolicy, harm, "compare the two"))
    }

    fn spf_senders(&self) -> Option<Loss> {
        let old = senders(self.old)?;
        let Some(new) = senders(self.new) else {
            // A text that takes the policy's place was probably meant to be added.
            let harm = String::from("the new texts replace the SPF policy, so the name has none");
            let gains_text = self.new.iter().any(|data| !self.old.contains(data));
            let code = if gains_text { Code::LostSpfSenders } else { Code::FollowsChange };
            let loss = (code, harm, "add it again if the name sends mail");
            return (!self.new.is_empty()).then_some(loss);
        };
        let mut lost = Vec::from_iter(old.difference(&new).map(|term| term.escape_default().to_string()));
        lost.sort();
        let harm = format!("it loses terms of its SPF policy, so mail from {} may be refused", listed(&lost));
        // A sender that has moved is replaced by another term.
        let code = if new.len() < old.len() { Code::LostSpfSenders } else { Code::ReplacedPolicy };
        (!lost.is_empty()).then_some((code, harm, "keep the terms of all servers that still send mail"))
    }

    fn spf_includes(&self) -> Option<Loss> {
        let old = senders(self.old).unwrap_or_default();
        let harm = String::from("it includes another SPF policy, so its total of lookups is unchecked");
        let adds_include = senders(self.new)?.difference(&old).any(|term| term.starts_with("include:"));
        adds_include.then_some((Code::UncountedLookups, harm, "receivers allow 10"))
    }
}

/// The terms of an SPF policy that allow senders. `None` without a policy.
fn senders(records: &[RData]) -> Option<HashSet<String>> {
    let terms = records.iter().filter_map(spf::terms_of).reduce(|all, more| [all, more].concat())?;
    let allowing = terms.iter().filter(|term| !term.starts_with('-'));
    let sender = |term: &String| {
        spf::included(term).map_or_else(|| spf::mechanism(term), |to| format!("include:{to}"))
    };
    Some(allowing.map(sender).filter(|term| term != "all" && !term.starts_with("exp=")).collect())
}

const fn preference(data: &RData) -> Option<u16> {
    if let RData::Mx(server) = data { Some(server.preference) } else { None }
}

/// The authorities in the CAA records with this tag, without their parameters.
fn issuers(records: &[RData], tag: &str) -> HashSet<String> {
    let values = records.iter().filter_map(|data| match data {
        RData::Caa(caa) if caa.tag.eq_ignore_ascii_case(tag) => Some(String::from_utf8_lossy(&caa.value)),
        _ => None,
    });
    values.map(|value| value.split(';').next().unwrap_or_default().trim().to_ascii_lowercase()).collect()
}

fn enforces_dmarc(data: &RData) -> bool {
    let text = text_of(data).unwrap_or_default().to_ascii_lowercase().replace(' ', "");
    text.starts_with("v=dmarc1") && text.split(';').any(|tag| matches!(tag, "p=quarantine" | "p=reject"))
}
