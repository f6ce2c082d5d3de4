//! Reads an SPF policy as a receiver does (RFC 7208, section 12), and says why it would not work.

use std::net::{Ipv4Addr, Ipv6Addr};

use super::warning::quoted;
use super::{Code, text_of};
use crate::dns::name::Name;
use crate::dns::rdata::{RData, Text};

const VERSION: &str = "v=spf1";
/// RFC 7208, section 4.6.4.
pub(super) const MAX_LOOKUPS: usize = 10;
const MECHANISMS: [&str; 8] = ["all", "include", "a", "mx", "ptr", "ip4", "ip6", "exists"];

/// A code, the harm and the correction.
pub(crate) type Flaw = (Code, String, &'static str);

/// The terms after the version, if receivers take the text for a policy.
pub(super) fn terms(text: &str) -> Option<&str> {
    after_version(text).filter(|rest| rest.is_empty() || rest.starts_with(' '))
}

/// The single terms of a record that is a policy.
pub(crate) fn terms_of(data: &RData) -> Option<Vec<String>> {
    Some(terms(&text_of(data)?)?.split(' ').filter(|term| !term.is_empty()).map(str::to_owned).collect())
}

/// The policy with these terms, in as many strings as it needs.
pub(crate) fn policy(terms: &[String]) -> Text {
    Text::from_octets(format!("{VERSION} {}", terms.join(" ")).as_bytes())
}

/// A term in lower case, without its qualifier and a final dot. Of two terms with one mechanism, only the first counts.
pub(crate) fn mechanism(term: &str) -> String {
    term.trim_start_matches(['+', '-', '~', '?']).trim_end_matches('.').to_ascii_lowercase()
}

/// What follows the version, even if no space separates it.
pub(crate) fn after_version(text: &str) -> Option<&str> {
    let (start, rest) = text.split_at_checked(VERSION.len())?;
    start.eq_ignore_ascii_case(VERSION).then_some(rest)
}

/// The domain whose policy an `include:` or a `redirect=` refers to, in lower case and without a final dot.
pub(crate) fn included(term: &str) -> Option<String> {
    let term = mechanism(term);
    term.strip_prefix("include:").or_else(|| term.strip_prefix("redirect=")).map(str::to_owned)
}

/// The terms of a policy that cost a receiver a lookup, if no term matches the sender.
pub(super) fn lookups(text: &str) -> Vec<&str> {
    let terms = read_terms(terms(text).unwrap_or_default()).unwrap_or_default();
    evaluated(&terms).filter(|(_, term)| term.needs_lookup()).map(|(text, _)| text).collect()
}

/// The first flaw of a text at `owner` that starts like a policy.
pub(crate) fn flaw(text: &str, owner: &Name) -> Option<Flaw> {
    let Some(terms) = terms(text) else {
        let harm = "no space follows v=spf1, so receivers do not take it for an SPF policy";
        return Some((Code::InvalidSpf, harm.to_owned(), "put the whole policy in one pair of quotes"));
    };
    match read_terms(terms) {
        Ok(terms) => permanent_error(&terms, owner).or_else(|| wrong_result(&terms)),
        Err(term) => Some((
            Code::InvalidSpf,
            format!("{} is no valid term, so receivers discard the whole SPF policy", quoted(term)),
            "correct it, and mind that strings are joined without a space",
        )),
    }
}

/// Each term with its text, or the first malformed one. Receivers check the syntax of all before they evaluate any.
fn read_terms(terms: &str) -> Result<Vec<(&str, Term)>, &str> {
    let texts = terms.split(' ').filter(|text| !text.is_empty());
    texts.map(|text| Term::read(&text.to_ascii_lowercase()).map(|term| (text, term)).ok_or(text)).collect()
}

/// The terms that receivers act on. They stop at `all`, and follow `redirect=` only in a policy without it.
fn evaluated<'a>(terms: &[(&'a str, Term)]) -> impl Iterator<Item = (&'a str, Term)> {
    let all = terms.iter().position(|(_, term)| *term == Term::All);
    let reached = terms.iter().copied().take(all.map_or(terms.len(), |at| at + 1));
    reached.filter(move |(_, term)| all.is_none() || *term != Term::Redirect)
}

/// A flaw for which receivers return permerror.
fn permanent_error(terms: &[(&str, Term)], owner: &Name) -> Option<Flaw> {
    let is_repeated = |wanted: Term| terms.iter().filter(|(_, term)| *term == wanted).count() > 1;
    if is_repeated(Term::Redirect) {
        let harm = "the SPF policy has redirect= twice, so receivers discard it";
        return Some((Code::InvalidSpf, harm.to_owned(), "use include: for several domains"));
    }
    if is_repeated(Term::Explanation) {
        let harm = "the SPF policy has exp= twice, so receivers discard it";
        return Some((Code::InvalidSpf, harm.to_owned(), "keep only one"));
    }
    let lookups = Vec::from_iter(evaluated(terms).filter(|(_, term)| term.needs_lookup()));
    for (text, _) in &lookups {
        if included(text).is_some_and(|domain| domain + "." == owner.key()) {
            let harm = format!("with {} the SPF policy includes itself, so receivers fail", quoted(text));
            return Some((Code::InvalidSpf, harm, "remove that term"));
        }
        // The grammar allows such a top-level domain, but none exists.
        if text.to_ascii_lowercase().ends_with("-all") {
            let harm = format!("in {}, -all is part of the domain, so its lookup fails", quoted(text));
            return Some((Code::InvalidSpf, harm, "put a space before -all, also at the end of a string"));
        }
    }
    (lookups.len() > MAX_LOOKUPS).then(|| {
        let count = lookups.len();
        let harm = format!(
            "the SPF policy needs at least {count} lookups, and receivers give up after {MAX_LOOKUPS}"
        );
        (Code::SpfLookups, harm, "replace some terms by ip4: and ip6:")
    })
}

/// A flaw of a valid policy, by which it allows other senders than it lists.
fn wrong_result(terms: &[(&str, Term)]) -> Option<Flaw> {
    let passes = |text: &str| !text.starts_with(['-', '~', '?']);
    if evaluated(terms).any(|(text, term)| term == Term::All && passes(text)) {
        let harm = "the SPF policy lets anyone send as this domain";
        return Some((Code::SpfAllowsAll, harm.to_owned(), "end it with ~all or -all"));
    }
    let all = terms.iter().position(|(_, term)| *term == Term::All);
    terms.iter().enumerate().find_map(|(at, (text, term))| {
        let (reason, correction) = match term {
            Term::Lookup | Term::Address if all.is_some_and(|all| all < at) && passes(text) => {
                ("it comes after all", "move all to the end")
            }
            Term::Redirect if all.is_some() => ("the policy has all", "write include: instead, before all"),
            Term::Mistyped => (
                "it is an unknown modifier",
                "write a mechanism with a colon, as in include:, or write redirect=",
            ),
            _ => return None,
        };
        let harm = format!("receivers ignore {} because {reason}, so its senders do not pass", quoted(text));
        Some((Code::IgnoredSpfTerm, harm, correction))
    })
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Term {
    All,
    /// A mechanism that needs a DNS lookup.
    Lookup,
    Address,
    Redirect,
    Explanation,
    /// An unknown modifier that is surely meant to name senders, such as `include=`.
    Mistyped,
    OtherModifier,
}

impl Term {
    const fn needs_lookup(self) -> bool {
        matches!(self, Self::Lookup | Self::Redirect)
    }

    /// `None` if the term, which is in lower case, is malformed.
    fn read(term: &str) -> Option<Self> {
        if !term.bytes().all(|b| b.is_ascii_graphic()) {
            return None;
        }
        let is_name = |name: &str| {
            name.starts_with(|c: char| c.is_ascii_alphabetic())
                && name.bytes().all(|b| b.is_ascii_alphanumeric() || b"-_.".contains(&b))
        };
        if let Some((name, value)) = term.split_once('=').filter(|(name, _)| is_name(name)) {
            return match name {
                "redirect" => is_domain(value).then_some(Self::Redirect),
                "exp" => is_domain(value).then_some(Self::Explanation),
                // The value of `ra` is the local part of an address, which may have dots (RFC 6652).
                _ if MECHANISMS.contains(&name) || name != "ra" && is_domain(value) => Some(Self::Mistyped),
                _ => Some(Self::OtherModifier),
            };
        }
        let mechanism = term.strip_prefix(['+', '-', '~', '?']).unwrap_or(term);
        let (name, rest) =
            mechanism.split_at_checked(mechanism.find([':', '/']).unwrap_or(mechanism.len()))?;
        let argument = rest.strip_prefix(':');
        let (is_valid, read) = match name {
            "all" => (rest.is_empty(), Self::All),
            "include" | "exists" => (is_domain(argument?), Self::Lookup),
            "ptr" => (rest.is_empty() || is_domain(argument?), Self::Lookup),
            "a" | "mx" => {
                let host = without_prefix(without_prefix(rest, "//", 128), "/", 32);
                (host.is_empty() || is_domain(host.strip_prefix(':')?), Self::Lookup)
            }
            "ip4" => (without_prefix(argument?, "/", 32).parse::<Ipv4Addr>().is_ok(), Self::Address),
            "ip6" => (without_prefix(argument?, "/", 128).parse::<Ipv6Addr>().is_ok(), Self::Address),
            _ => return None,
        };
        is_valid.then_some(read)
    }
}

/// Removes a valid prefix length from the end.
fn without_prefix<'a>(text: &'a str, separator: &str, max: u8) -> &'a str {
    // The grammar allows neither a sign nor a leading zero.
    let is_length =
        |length: &str| length.parse::<u8>().is_ok_and(|bits| bits <= max && bits.to_string() == length);
    text.rsplit_once(separator).filter(|(_, length)| is_length(length)).map_or(text, |(before, _)| before)
}

/// A domain ends with a macro, or has several labels of which the last is no number. Brackets mark a placeholder.
fn is_domain(text: &str) -> bool {
    let is_literal = |part: &str| !part.contains(['<', '>', '{', '}', '[', ']']);
    let mut rest = text.strip_suffix('.').unwrap_or(text);
    while let Some((before, after)) = rest.split_once('%') {
        match after_macro(after).filter(|_| is_literal(before)) {
            Some("") => return true,
            Some(after) => rest = after,
            None => return false,
        }
    }
    let is_top_label = |label: &str| {
        label.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-')
            && !label.bytes().all(|b| b.is_ascii_digit())
            && !label.starts_with('-')
            && !label.ends_with('-')
    };
    is_literal(rest)
        && !rest.contains([':', ','])
        && !rest.contains("..")
        && !text.starts_with('.')
        && rest.rsplit_once('.').is_some_and(|(_, last)| is_top_label(last))
}

/// Skips the macro whose `%` precedes `text`. `None` if it is malformed (RFC 7208, section 7.1).
fn after_macro(text: &str) -> Option<&str> {
    let Some(braced) = text.strip_prefix('{') else { return text.strip_prefix(['%', '_', '-']) };
    let (inner, after) = braced.split_once('}')?;
    let transformers = inner.strip_prefix(['s', 'l', 'o', 'd', 'i', 'p', 'h', 'v'])?;
    let reversal = transformers.trim_start_matches(|c: char| c.is_ascii_digit());
    let delimiters = reversal.strip_prefix('r').unwrap_or(reversal);
    delimiters.bytes().all(|b| b".-+,/_=".contains(&b)).then_some(after)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn flaw_of(terms: &str) -> Option<Flaw> {
        flaw(&format!("v=spf1 {terms}"), &Name::parse("example.org.").unwrap())
    }

    #[test]
    fn working_policies_have_no_flaw() {
        for terms in [
            "-all",
            "+a +MX ip4:192.0.2.0/24 ip6:2001:db8::/32 a:a.example/0//64 include:_spf.a.example. ~all",
            "include:%{i}._ip.%{h}._ehlo.%{d}._spf.a.example  exists:%{ir}.%{v}.a.example ?all ",
            "mx redirect=_spf.a.example",
            "redirect=_spf.a.example mx",
            "include:send-all.example include:a.xn--p1ai -all exp=why.%{d} ra=spf.reports rp=10",
            "mx ~all -all",
            "mx -all -ip4:192.0.2.1",
        ] {
            assert_eq!(flaw_of(terms), None, "{terms}");
        }
    }

    #[test]
    fn each_mistake_is_named_with_its_correction() {
        let (ignored, invalid) = (Code::IgnoredSpfTerm, Code::InvalidSpf);
        for (terms, expected, what, remedy) in [
            (
                "-all include:a.mail.example",
                ignored,
                "'include:a.mail.example' because it comes after",
                "the end",
            ),
            ("mx ~all v=spf1 ip4:192.0.2.1 ~all", ignored, "'ip4:192.0.2.1'", "the end"),
            ("redirect=a.mail.example -all", ignored, "the policy has all", "include:"),
            ("-all redirect=example.org", ignored, "the policy has all", "include:"),
            ("include=a.mail.example -all", ignored, "unknown modifier", "colon"),
            ("ip4=192.0.2.1 -all", ignored, "unknown modifier", "colon"),
            ("redirct=a.mail.example", ignored, "unknown modifier", "redirect="),
            ("include:a.mail.example-all", invalid, "-all is part of the domain", "space before -all"),
            ("include:a.mail.example.-all", invalid, "no valid term", "without a space"),
            ("include:a..example -all", invalid, "no valid term", "correct it"),
            ("include:.a.example -all", invalid, "no valid term", "correct it"),
            ("include:a.example,b.example -all", invalid, "no valid term", "correct it"),
            ("ip4:192.0.2.0/024 -all", invalid, "no valid term", "correct it"),
            ("x=y\t-all", invalid, "no valid term", "correct it"),
            ("-all exp=a.example exp=b.example", invalid, "exp= twice", "only one"),
            ("redirect=a.example redirect=b.example", invalid, "redirect= twice", "include:"),
            ("a a a a a a a a a a redirect=a.example", Code::SpfLookups, "at least 11", "ip4:"),
            ("all mx", Code::SpfAllowsAll, "anyone", "-all"),
        ] {
            let (code, harm, correction) = flaw_of(terms).expect(terms);
            assert_eq!(code, expected, "{terms}");
            assert!(harm.contains(what) && correction.contains(remedy), "{terms}: {harm}; {correction}");
        }
    }
}
