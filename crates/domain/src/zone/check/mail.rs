//! Checks the texts that mail servers read: SPF, DMARC and DKIM. Other texts are checked only for private keys and
//! for what copying leaves in them.

use icu_properties::CodePointSetData;
use icu_properties::props::DefaultIgnorableCodePoint;

use super::spf::{self, Flaw};
use super::targets::has_label;
use super::{Code, Set, Site, Warning, dkim, dmarc, private_key, tags};
use crate::dns::name::Name;
use crate::dns::rdata::RData;
use crate::dns::record_type::RecordType;

/// The strings of a TXT or SPF record, joined as receivers join them.
pub(crate) fn text_of(data: &RData) -> Option<String> {
    let (RData::Txt(text) | RData::Spf(text)) = data else { return None };
    Some(String::from_utf8_lossy(&text.strings().concat()).into_owned())
}

/// The `dmarc1` of a text that starts with `v=DMARC1;`.
pub(crate) fn version_tag(data: &RData) -> Option<String> {
    let text = text_of(data)?.to_ascii_lowercase();
    let value = text.strip_prefix('v')?.trim_start().strip_prefix('=')?.trim_start();
    value.split([';', ' ']).next().map(str::to_owned)
}

pub fn is_spf_policy(data: &RData) -> bool {
    text_of(data).is_some_and(|text| spf::terms(&text).is_some())
}

pub(super) fn is_dkim_name(owner: &Name) -> bool {
    has_label(owner, "_domainkey")
}

/// Policies and reports have other names: `_domainkey` itself, and those such as `_adsp._domainkey`.
fn is_selector(owner: &Name) -> bool {
    is_dkim_name(owner) && owner.labels().next().is_some_and(|label| !label.starts_with('_'))
}

/// The tag `v=` is optional in a key, so the name and the tags `p=` and `k=` decide too.
pub(crate) fn is_dkim_key(owner: &Name, text: &str) -> bool {
    let start = text.trim_start_matches(|c: char| !c.is_ascii_alphanumeric());
    let has_version = start.get(.."v=DKIM1".len()).is_some_and(|tag| tag.eq_ignore_ascii_case("v=DKIM1"));
    is_dkim_name(owner) && (has_version || ["p", "k"].into_iter().any(|tag| tags::find(start, tag).is_some()))
}

pub(super) fn check(site: &Site, set: &Set, found: &mut Vec<Warning>) {
    if set.kind != RecordType::Txt {
        return;
    }
    let texts: Vec<String> = set.records.iter().filter_map(text_of).collect();
    // The warning quotes no record, and is the only one: the other records may be further lines of the key.
    if let Some(index) = texts.iter().position(|text| private_key::is_in(text)) {
        let harm = "the text holds a private key, which anyone can read once it is published";
        let correction = "publish only the public key, and replace the pair if this was published";
        found.push(Warning { index, ..set.warning(Code::PrivateKey, harm, correction) });
        return;
    }
    let is_dmarc_name = set.name.labels().next().is_some_and(|label| label.eq_ignore_ascii_case("_dmarc"));
    if texts.iter().filter(|text| spf::terms(text).is_some()).count() > 1 {
        let harm = "there are several SPF policies, so receivers use none";
        found.push(set.warning(Code::TwoSpfPolicies, harm, "merge them into one record"));
    }
    if is_dmarc_name && texts.iter().filter(|text| dmarc::is_policy(text)).count() > 1 {
        let harm = "there are several DMARC policies, so receivers use none";
        found.push(set.warning(Code::TwoDmarcPolicies, harm, "keep only one record"));
    }
    if texts.iter().filter(|text| is_dkim_key(&set.name, text)).count() > 1 {
        let harm = "the selector has several DKIM keys, so signatures fail at random";
        found.push(set.warning(Code::TwoDkimKeys, harm, "keep only the key that signs"));
    }
    let is_loose_end = |text: &String| matches!(text.as_str(), "-all" | "~all" | "?all");
    let is_split = texts.iter().any(is_loose_end);
    let lacks_key = is_selector(&set.name) && !texts.iter().any(|text| is_dkim_key(&set.name, text));
    for (index, (data, text)) in set.records.iter().zip(&texts).enumerate() {
        let start = text.trim_start_matches(|c: char| !c.is_ascii_alphanumeric());
        let flaw = if spf::after_version(start).is_some() {
            odd_character(text, start)
                .or_else(|| split_policy(text, is_split))
                .or_else(|| spf::flaw(text, &set.name))
        } else if is_dmarc_name
            && (text.to_ascii_uppercase().contains("DMARC1") || tags::find(text, "p").is_some())
        {
            odd_character(text, start).or_else(|| dmarc::flaw(text))
        } else if is_dkim_key(&set.name, text) {
            odd_character(text, start).or_else(|| dkim::flaw(text))
        } else {
            // A DMARC policy gets a warning only at the apex. At any other name, it may be the target of a CNAME at
            // _dmarc.
            let harm = "receivers look for a DMARC policy only under _dmarc";
            (set.name == site.apex && dmarc::is_policy(text))
                .then(|| (Code::MisplacedDmarc, harm.to_owned(), "move it there"))
                .or_else(|| leftover(text))
                .or_else(|| invisible_character(text))
                .or_else(|| fragment(&set.name, text).filter(|_| !is_split))
                .or_else(|| no_key(text).filter(|_| lacks_key))
        };
        found
            .extend(flaw.map(|(code, harm, correction)| set.warning(code, harm, correction).at(index, data)));
    }
}

/// SPF terms or a DKIM key without the rest of their record, which is how some instructions show them.
fn fragment(owner: &Name, text: &str) -> Option<Flaw> {
    let starts = ["include:", "ip4:", "ip6:", "spf1 ", "v=spf 1", "v= spf1", "v = spf1"];
    if starts.into_iter().any(|start| text.starts_with(start)) {
        let harm = "the text lacks v=spf1, so receivers ignore its senders";
        return Some((Code::InvalidSpf, harm.to_owned(), "put them in the name's one SPF policy"));
    }
    let harm = "the DKIM key has no tag p, so signatures fail";
    (is_dkim_name(owner) && dkim::is_bare_key(text))
        .then(|| (Code::InvalidDkim, harm.to_owned(), "write v=DKIM1; p= and the whole key as one record"))
}

/// The flaw of a text at a selector that has no key. The exception is the mark that external-dns puts beside its records.
fn no_key(text: &str) -> Option<Flaw> {
    let harm = "the text is no DKIM key, so signatures fail";
    (!text.contains("heritage="))
        .then(|| (Code::InvalidDkim, harm.to_owned(), "use the provider's value that has the tag p="))
}

/// An invisible character or a curly quote at either end, with which a verification string no longer matches.
fn leftover(text: &str) -> Option<Flaw> {
    let is_leftover = |c: &char| {
        c.is_whitespace()
            || matches!(c, '\u{200b}'..='\u{200f}' | '\u{2018}'..='\u{201f}' | '\u{2060}' | '\u{feff}')
    };
    let odd = text.chars().take(1).chain(text.chars().next_back()).find(is_leftover)?;
    let what = match odd {
        ' ' => String::from("a space"),
        '\u{2018}'..='\u{201f}' => String::from("a curly quote"),
        other => format!("the invisible character U+{:04X}", u32::from(other)),
    };
    Some((
        Code::CopyingLeftover,
        format!("the text begins or ends with {what}, so a comparison fails"),
        "remove it",
    ))
}

/// An invisible character or an unusual space in a text that looks like ASCII. Other scripts and emoji need them.
fn invisible_character(text: &str) -> Option<Flaw> {
    let ignorable = CodePointSetData::new::<DefaultIgnorableCodePoint>();
    let mut others = text.chars().filter(|c| !c.is_ascii());
    let first = others.clone().next()?;
    others.all(|c| c.is_whitespace() || ignorable.contains(c)).then(|| {
        let harm =
            format!("the text has the invisible character U+{:04X}, so a comparison fails", u32::from(first));
        (Code::CopyingLeftover, harm, "type it again as plain text")
    })
}

/// `start` is the text from its first letter on.
fn odd_character(text: &str, start: &str) -> Option<Flaw> {
    let leading = text.chars().next().filter(|_| start.len() < text.len());
    let odd = text.chars().find(|c| !c.is_ascii() || matches!(c, '"' | '\\'));
    // Only SPF allows no space before the version.
    let odd = odd.or(leading.filter(|c| *c != ' ' || spf::after_version(start).is_some()))?;
    let what = match odd {
        '\u{2018}'..='\u{201f}' => String::from("a curly quote"),
        '"' | '\'' => String::from("a quote that is part of it"),
        '\\' => String::from("a backslash that is part of it"),
        ' ' => String::from("a space at its start"),
        '\u{a0}' => String::from("a no-break space"),
        other => format!("the character U+{:04X}", u32::from(other)),
    };
    Some((
        Code::OddCharacters,
        format!("the text has {what}, so receivers discard it"),
        "type it again as plain text",
    ))
}

/// A policy whose words have become records of their own, as when a shell splits it.
fn split_policy(text: &str, is_split: bool) -> Option<Flaw> {
    let harm = "the words of the SPF policy are separate records, so receivers see an empty one";
    (is_split && spf::terms(text) == Some(""))
        .then(|| (Code::InvalidSpf, harm.to_owned(), "give the whole policy as one value"))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The warnings for a TXT recordset, whose texts are separated by ` | `.
    fn warnings(label: &str, texts: &str) -> Vec<Warning> {
        let site = Site::new(Name::parse("example.org.").unwrap(), None);
        let name = Name::parse(&format!("{label}.example.org.")).unwrap();
        let records = Vec::from_iter(texts.split(" | ").map(|text| format!("\"{text}\"")));
        let mut found = Vec::new();
        check(&site, &Set::read(name, RecordType::Txt, &records), &mut found);
        found
    }

    #[test]
    fn each_text_gets_the_check_of_its_kind() {
        for (label, texts, expected) in [
            ("a", "v=spf1 -all mx", "ignored_spf_term"),
            ("_dmarc", "v=DMARC1; p:reject", "invalid_dmarc"),
            ("s._domainkey", "v=dkim1 p=AQEB", "invalid_dkim"),
            ("s._domainkey", "k=rsa p=AQEB", "invalid_dkim"),
            ("_domainkey", "t=y; o=~", ""),
            ("s._domainkey", "Find this record in the control panel", "invalid_dkim"),
            ("s._domainkey", "v=DKIM1; p= | revoked in May", ""),
            ("cname-s._domainkey", "heritage=external-dns,external-dns/owner=a", ""),
            ("_adsp._domainkey", "dkim=all", ""),
            ("_report._domainkey", "ra=reports", ""),
            ("a", "v=spf 1 mx -all", "invalid_spf"),
            ("a", "spf1 mx -all", "invalid_spf"),
            ("a", "site-verification=ab\u{200b}cd", "copying_leftover"),
            ("a", "site-veri\u{ad}fication=abcd", "copying_leftover"),
            ("a", "code:\u{a0}abcd", "copying_leftover"),
            ("a", "\u{202a}abcd\u{202c}", "copying_leftover"),
            ("a", "two words", ""),
            ("a", "\u{645}\u{6cc}\u{200c}\u{631}\u{648}\u{645}", ""),
        ] {
            let codes = Vec::from_iter(warnings(label, texts).into_iter().map(|warning| warning.code));
            assert_eq!(codes.join(" "), expected, "{texts}");
        }
    }

    #[test]
    fn private_key_is_reported_and_never_quoted() {
        let line = "wcHB".repeat(16);
        for (label, texts) in [
            ("s._domainkey", format!("v=DKIM1; k=rsa; p=MIIEowIBAAKCAQEA{line}")),
            ("s._domainkey", format!("{line} | -----BEGIN PRIVATE KEY----- | {line}wcHB")),
            ("a", format!("proof | MIIEvQIBADANBgkqhkiG9w0BAQEFAASC{line}")),
        ] {
            let found = Vec::from_iter(warnings(label, &texts).iter().map(Warning::to_string));
            let expected = format!(
                "{label}.example.org. TXT: the text holds a private key, which anyone can read once it is \
                 published; publish only the public key, and replace the pair if this was published [private_key]"
            );
            assert_eq!(found, [expected]);
        }
    }
}
