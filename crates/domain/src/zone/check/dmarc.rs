//! Reads a DMARC policy as a receiver does (RFC 7489, sections 6.3 and 6.6.3), and says why it would not work.

use super::spf::Flaw;
use super::warning::quoted;
use super::{Code, tags};

const POLICIES: [&str; 3] = ["none", "quarantine", "reject"];
/// `np` is from RFC 9091.
const POLICY_TAGS: [&str; 3] = ["p", "sp", "np"];

/// Whether receivers take the text for a policy.
pub(super) fn is_policy(text: &str) -> bool {
    text.split(';').next().is_some_and(|first| tags::find(first, "v") == Some("DMARC1"))
}

/// The first flaw of a text that is meant as a policy.
pub(super) fn flaw(text: &str) -> Option<Flaw> {
    let (harm, correction) = mistake(text)?;
    Some((Code::InvalidDmarc, harm, correction))
}

fn mistake(text: &str) -> Option<(String, &'static str)> {
    if !is_policy(text) {
        let harm = "the text does not start with v=DMARC1 and a semicolon, so receivers ignore the policy";
        return Some((harm.to_owned(), "write it as in v=DMARC1; p=none"));
    }
    // Unlike in DKIM, case does not matter after the version, and receivers skip an empty part.
    let text = text.to_ascii_lowercase();
    let tags = match tags::parse(text.split(';').filter(|part| !part.trim().is_empty())) {
        Ok(tags) => tags,
        Err((what, correction)) => {
            return Some((format!("{what}, so receivers ignore it or the whole DMARC policy"), correction));
        }
    };
    // Without `p`, a record that asks for reports counts as p=none. That is meant unless it names a policy elsewhere.
    let only_reports = tags.get("rua").is_some_and(|addresses| !addresses.is_empty())
        && tags.iter().all(|(name, value)| POLICY_TAGS.contains(name) || !POLICIES.contains(value));
    tags.iter().find_map(|(name, value)| wrong_value(name, value)).or_else(|| {
        let harm = "the DMARC record has no tag p, so receivers enforce no policy";
        (!tags.contains_key("p") && !only_reports)
            .then(|| (harm.to_owned(), "write p=none, p=quarantine or p=reject after v=DMARC1;"))
    })
}

fn wrong_value(name: &str, value: &str) -> Option<(String, &'static str)> {
    let ignored = |correction| {
        let harm =
            format!("{} is no value for {name}, so receivers ignore it or the whole policy", quoted(value));
        Some((harm, correction))
    };
    match name {
        _ if POLICY_TAGS.contains(&name) && !POLICIES.contains(&value) => Some((
            format!("{} is no DMARC policy, so receivers enforce none", quoted(value)),
            "write none, quarantine or reject, and a semicolon before the next tag",
        )),
        "rua" | "ruf" => {
            let wrong = value.split(',').map(str::trim).find(|uri| !uri.is_empty() && !is_mailto(uri))?;
            Some((
                format!("{} in {name} is no mailto: address, so it gets no reports", quoted(wrong)),
                "write each address as mailto:name@domain, with commas between them",
            ))
        }
        "adkim" | "aspf" if !matches!(value, "r" | "s") => ignored("write r for relaxed, or s for strict"),
        "pct" if !value.parse::<u8>().is_ok_and(|share| share <= 100) => {
            ignored("write a number from 0 to 100")
        }
        _ => None,
    }
}

/// Receivers send reports only by mail. A size limit such as `!10m` may follow the address.
fn is_mailto(uri: &str) -> bool {
    let address = uri.strip_prefix("mailto:").and_then(|address| address.split_once('@'));
    address.is_some_and(|(local, domain)| {
        let is_plain = |part: &str| !part.is_empty() && !part.contains([' ', ':', '@', '<', '>', '[', ']']);
        is_plain(local) && is_plain(domain) && domain.contains('.')
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn working_policies_have_no_flaw() {
        for text in [
            "v=DMARC1;p=reject",
            "v=DMARC1; P=Quarantine; sp=none; np=reject; pct=25; adkim=s; aspf=r; fo=0:1:d; rf=afrf; ri=86400;",
            "v=DMARC1; p=none; rua=mailto:a+b@a.example!10m, MAILTO:c@b.example; ruf=mailto:d@a.example",
            "v=DMARC1; p=none;; ruf=; unknown=1",
            "v=DMARC1; rua=mailto:a@a.example",
        ] {
            assert_eq!(flaw(text), None, "{text}");
        }
    }

    #[test]
    fn each_mistake_is_named_with_its_correction() {
        for (text, what, remedy) in [
            ("v=dmarc1; p=none", "does not start with v=DMARC1", "v=DMARC1; p=none"),
            ("v=DMARC1; p=none; rua=dmarc@example.org", "'dmarc@example.org' in rua", "mailto:name@domain"),
            ("v=DMARC1; p=none; ruf=mailto:a@a.example,b@a.example", "'b@a.example' in ruf", "mailto:"),
            ("v=DMARC1; p=none; rua=mailto:a@a.example mailto:b@a.example", "no reports", "commas"),
            ("v=DMARC1; p=none; rua=mailto:mailto:a@a.example", "no reports", "mailto:"),
            ("v=DMARC1; policy=reject", "no tag p", "p=reject"),
            ("v=DMARC1; policy=reject; rua=mailto:a@a.example", "no tag p", "p=reject"),
            ("v=DMARC1", "no tag p", "p=none"),
            ("v=DMARC1; p:reject", "'p:reject' is no tag", "name=value"),
            ("v=DMARC1; p=none; p=reject", "'p' is repeated", "only one"),
            ("v=DMARC1; p=reject; sp=block", "'block' is no DMARC policy", "quarantine"),
            ("v=DMARC1; p=reject; pct=10%", "'10%' is no value for pct", "0 to 100"),
            ("v=DMARC1; p=reject; aspf=strict", "no value for aspf", "s for strict"),
        ] {
            let (code, harm, correction) = flaw(text).expect(text);
            assert_eq!(code, Code::InvalidDmarc);
            assert!(harm.contains(what) && correction.contains(remedy), "{text}: {harm}; {correction}");
        }
    }
}
