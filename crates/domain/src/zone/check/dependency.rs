//! Lists the names on whose answers a record depends.

use super::text_of;
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;
use crate::zone::mention::{Mention, Role, mentions};

/// The names of one record that are listed. An SPF policy with more has too many lookups anyway.
const MAX_DEPENDENCIES: usize = 16;
/// The label of the record that announces an MTA-STS policy (RFC 8461, section 3.1).
const MTA_STS: &str = "_mta-sts";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Dependency {
    pub(crate) role: Role,
    pub(crate) name: Name,
}

impl Dependency {
    /// Whether this is an SPF term `a:` or `mx:` for another name than `owner`. The bare terms come from templates, and
    /// often match nothing in a healthy zone.
    pub(super) fn is_named_sender(&self, owner: &Name) -> bool {
        matches!(self.role, Role::Sender | Role::MailSenders) && self.name != *owner
    }
}

/// The names in the data of a record at `owner`, and those that its type or its owner implies.
pub(crate) fn dependencies(owner: &Name, data: &RData) -> Vec<Dependency> {
    let own = |role| Dependency { role, name: owner.clone() };
    match data.record_type() {
        RecordType::A | RecordType::Aaaa => return vec![own(Role::OtherFamily)],
        RecordType::DS => return vec![own(Role::Secured)],
        // Receivers do not read this type.
        RecordType::Spf => return Vec::new(),
        _ => {}
    }
    let named = mentions(data).into_iter().filter_map(|(role, value)| match (role, value) {
        (Role::Service | Role::Sender | Role::MailSenders, Mention::Host(name)) if name.is_root() => {
            Some(own(role))
        }
        // The name in an SPF term with a macro differs from one message to the next.
        (_, Mention::Host(name))
            if role != Role::Value && !name.is_root() && !name.as_str().contains('%') =>
        {
            Some(Dependency { role, name })
        }
        _ => None,
    });
    let mut found: Vec<Dependency> = named.take(MAX_DEPENDENCIES).collect();
    if matches!(data, RData::Ns(_)) {
        found.push(own(Role::Delegation));
    }
    if let Some(domain) = mta_sts_domain(owner, data) {
        let host = Name::parse(&format!("mta-sts.{domain}")).ok();
        found.push(Dependency { role: Role::MailPolicy, name: domain });
        found.extend(host.map(|name| Dependency { role: Role::Service, name }));
    }
    found
}

/// The owners whose records may depend on `name` without having it in their data.
pub(super) fn implying_owners(name: &Name) -> Vec<Name> {
    let below = Name::parse(&format!("{MTA_STS}.{name}")).ok();
    let beside = Name::parse(&format!("_{name}")).ok().filter(is_mta_sts);
    std::iter::once(name.clone()).chain(below).chain(beside).collect()
}

fn is_mta_sts(owner: &Name) -> bool {
    owner.labels().next().is_some_and(|label| label.eq_ignore_ascii_case(MTA_STS))
}

/// The domain for which a record announces an MTA-STS policy. A provider that hosts the policy asks for a CNAME.
fn mta_sts_domain(owner: &Name, data: &RData) -> Option<Name> {
    let announces =
        || matches!(data, RData::Cname(_)) || text_of(data).is_some_and(|text| text.starts_with("v=STSv1"));
    if is_mta_sts(owner) && announces() { owner.parent() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dns::zonefile::read_stored;

    #[test]
    fn each_record_lists_what_it_depends_on() {
        #[rustfmt::skip]
        let cases = [
            ("o.test.", "A", "192.0.2.1", "OtherFamily o.test."),
            ("o.test.", "CNAME", "a.test.", "Canonical a.test."),
            ("o.test.", "MX", "1 a.test.", "Host a.test."),
            ("o.test.", "MX", "0 .", ""),
            ("o.test.", "SRV", "1 2 3 a.test.", "Host a.test."),
            ("o.test.", "NS", "a.test.", "Host a.test., Delegation o.test."),
            ("o.test.", "ALIAS", "a.test.", "Target a.test."),
            ("o.test.", "DS", "1 13 1 0123456789abcdef0123456789abcdef01234567", "Secured o.test."),
            ("o.test.", "DNAME", "a.test.", ""),
            ("o.test.", "PTR", "a.test.", ""),
            ("o.test.", "HTTPS", "1 . ipv4hint=192.0.2.1", "Service o.test."),
            ("o.test.", "SVCB", "0 a.test.", "Service a.test."),
            ("o.test.", "HTTPS", "0 .", ""),
            ("o.test.", "TXT", r#""v=spf1 +A mx/24 ip4:192.0.2.1 -all""#, "Sender o.test., MailSenders o.test."),
            ("o.test.", "TXT", r#""v=spf1 a:a.test/24 ?mx:b.test""#, "Sender a.test., MailSenders b.test."),
            ("o.test.", "TXT", r#""v=spf1 include:a.te" "st redirect=b.test.""#, "Policy a.test., Policy b.test."),
            ("o.test.", "TXT", r#""v=spf1 include:%{i}.a.test exists:b.test exp=c.test""#, ""),
            ("o.test.", "TXT", "include:a.test", ""),
            ("o.test.", "SPF", r#""v=spf1 include:a.test""#, ""),
            ("_mta-sts.o.test.", "TXT", r#""v=STSv1; id=1""#, "MailPolicy o.test., Service mta-sts.o.test."),
            ("_mta-sts.o.test.", "CNAME", "a.test.", "Canonical a.test., MailPolicy o.test., Service mta-sts.o.test."),
            ("_mta-sts.o.test.", "TXT", "other", ""),
        ];
        for (owner, kind, text, expected) in cases {
            let owner = Name::parse(owner).unwrap();
            let data = read_stored(RecordType::from_uppercase(kind).unwrap(), text).unwrap();
            let found = dependencies(&owner, &data);
            let shown = Vec::from_iter(found.iter().map(|one| format!("{:?} {}", one.role, one.name)));
            assert_eq!(shown.join(", "), expected, "{kind} {text}");
            // A search finds a dependent record only by its text or by its owner.
            for Dependency { name, .. } in &found {
                let is_in_text = text.replace("\" \"", "").contains(name.as_str().trim_end_matches('.'));
                assert!(is_in_text || implying_owners(name).contains(&owner), "{kind} {text}");
            }
        }
    }
}
