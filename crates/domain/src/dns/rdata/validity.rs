//! The rules of DNS for record data beyond its syntax, and each type's syntax in words, for error messages.
//!
//! Name servers refuse a whole zone for one record that breaks these rules, so primary zones never store one.

use super::substitution::is_substitution;
use super::{Flaw, RData, RDataError, SvcKey, layout};
use crate::dns::record_type::RecordType;

impl RData {
    /// Checks that name servers load this data.
    ///
    /// # Errors
    /// Returns the rule that it breaks.
    pub fn check_loadable(&self) -> Result<(), String> {
        let rule = match self {
            Self::Sshfp(data)
                if !matches!(
                    (data.fingerprint_type, data.fingerprint.len()),
                    (1, 20) | (2, 32) | (0 | 3.., _)
                ) =>
            {
                "a SHA-1 fingerprint has 40 hexadecimal digits, and a SHA-256 fingerprint 64"
            }
            Self::Tlsa(data) if data.association.is_empty() => "the certificate data is missing",
            Self::Cert(data) if data.certificate.is_empty() => "the certificate is missing",
            Self::Naptr(data) if !is_substitution(&data.regexp) => {
                "the expression must be empty or !pattern!replacement! with a POSIX pattern (RFC 3402)"
            }
            Self::Svcb(data) | Self::Https(data)
                if data.params().any(|(key, value)| key == SvcKey::DOHPATH && !has_dns_variable(value)) =>
            {
                "dohpath must contain the variable dns, as in /dns-query{?dns} (RFC 9461)"
            }
            Self::Other(data) => {
                let rtype = data.record_type();
                let printed = layout::of(rtype).map(|parts| layout::print(parts, data.octets()));
                return printed.transpose().map(drop).map_err(|flaw| RDataError { rtype, flaw }.explain());
            }
            _ => return Ok(()),
        };
        Err(rule.to_owned())
    }
}

/// Returns true if a URI template (RFC 6570) has the variable `dns`.
fn has_dns_variable(template: &[u8]) -> bool {
    let template = String::from_utf8_lossy(template);
    let expressions = template.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0));
    expressions
        .flat_map(|list| list.trim_start_matches(['+', '#', '.', '/', ';', '?', '&']).split(','))
        .any(|variable| variable.split([':', '*']).next() == Some("dns"))
}

impl RDataError {
    /// The flaw, followed by the syntax of the type.
    #[must_use]
    pub fn explain(&self) -> String {
        let is_text = matches!(self.rtype, RecordType::Txt | RecordType::Spf);
        match (self.flaw, syntax(self.rtype)) {
            (Flaw::TooLong, _) if is_text => format!(
                "a string holds at most 255 octets and a record {}; split longer text into several quoted strings, \
                 as in \"first part\" \"second part\"",
                super::MAX_RDATA
            ),
            (flaw, Some(syntax)) => format!("{flaw}; expected {syntax}"),
            (flaw, None) if layout::of(self.rtype).is_some() => flaw.to_string(),
            (_, None) => "expected \\# <number of octets> <hexadecimal digits> (RFC 3597)".to_owned(),
        }
    }
}

fn syntax(rtype: RecordType) -> Option<&'static str> {
    Some(match rtype.mnemonic()? {
        "A" => "an IPv4 address: four numbers from 0 to 255 without leading zeros",
        "AAAA" => "an IPv6 address",
        "CAA" => "<flags 0-255> <tag of letters and digits> \"<value>\"",
        "CERT" => "<type> <key tag> <algorithm> <base64>",
        "ALIAS" | "CNAME" | "DNAME" | "NS" | "PTR" => "one domain name",
        "DHCID" | "OPENPGPKEY" => "base64",
        "DS" => {
            "<key tag> <algorithm> <digest type> <digest>, with 40, 64 or 96 digits for digest type 1, 2 or 4"
        }
        "HINFO" => "\"<cpu>\" \"<operating system>\"",
        "HTTPS" | "SVCB" => "<priority> <target> [<key>=<value> ...], as in 1 . alpn=h2 port=443 (RFC 9460)",
        "LOC" => {
            "<d> [<m> [<s>]] N|S <d> [<m> [<s>]] E|W <altitude>m [<size>m [<precision>m [<precision>m]]]"
        }
        "MX" => "<preference 0-65535> <host>",
        "NAPTR" => "<order> <preference> \"<flags>\" \"<services>\" \"<expression>\" <replacement>",
        "RP" => "<mailbox as a domain name> <name of a TXT record, or .>",
        "SMIMEA" | "TLSA" => "<usage> <selector> <matching type> <hexadecimal data>",
        "SOA" => "<server> <mailbox> <serial> <refresh> <retry> <expire> <minimum>",
        "SPF" | "TXT" => "one word, or strings in double quotes",
        "SRV" => "<priority> <weight> <port> <host>, with numbers from 0 to 65535",
        "SSHFP" => "<algorithm> <fingerprint type> <hexadecimal fingerprint>",
        "URI" => "<priority> <weight> \"<URI>\"",
        _ => return None,
    })
}
