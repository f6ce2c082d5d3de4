//! Parses broker URLs: AMQP's own form, and oslo.messaging's `rabbit://USER:PASSWORD@HOST:PORT,USER:PASSWORD@HOST/VHOST`.
//!
//! Invariant: an error never quotes the URL, which contains passwords.

use std::net::Ipv6Addr;

use lapin::uri::{AMQPAuthority, AMQPScheme, AMQPUri, AMQPUserInfo};
use percent_encoding::percent_decode_str;

const FORM: &str = "expected a URL such as \"amqp://user:password@host:5672/%2f\"";
const ENCODING: &str = "write / ? and % in a password as %2f %3f and %25";
const AMQP_PORT: u16 = 5672;
const AMQPS_PORT: u16 = 5671;

/// Returns one URI per host.
pub(crate) fn parse(text: &str) -> Result<Vec<AMQPUri>, String> {
    let (scheme, rest) = text.trim().split_once("://").ok_or(FORM)?;
    let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
    let (authority, path) = rest.split_once('/').unwrap_or((rest, ""));
    if !authority.contains('@') && authority.contains(':') && path.contains('@') {
        return Err(format!("{FORM}; {ENCODING}"));
    }
    let scheme = scheme.to_ascii_lowercase();
    let is_oslo = matches!(scheme.as_str(), "rabbit" | "kombu");
    let mut uri = match scheme.as_str() {
        "amqp" | "amqps" => format!("{scheme}://host/?{query}")
            .parse()
            .map_err(|_| format!("a parameter after ? is invalid; {ENCODING}"))?,
        _ if is_oslo => AMQPUri { scheme: oslo_scheme(query)?, ..AMQPUri::default() },
        _ => return Err(String::from(FORM)),
    };
    // No broker has a virtual host with an empty name, so a trailing slash means the default one.
    uri.vhost = if path.is_empty() { String::from("/") } else { decode(path)? };
    // oslo.messaging keeps the plain port with TLS.
    let port = if scheme == "amqps" { AMQPS_PORT } else { AMQP_PORT };
    let hosts = if is_oslo { authority.split(',').collect() } else { split_hosts(authority) };
    let hosts: Vec<&str> = match hosts.as_slice() {
        [_] => hosts,
        _ => hosts.into_iter().map(str::trim).filter(|host| !host.is_empty()).collect(),
    };
    let with_login = hosts.iter().filter(|host| host.contains('@')).count();
    if !is_oslo && with_login != 0 && with_login != hosts.len() {
        return Err(String::from("each host of a list needs its own user:password@"));
    }
    let one = |(index, host): (usize, &&str)| {
        let authority = parse_host(host, port).map_err(|problem| format!("host {}: {problem}", index + 1))?;
        Ok(AMQPUri { authority, ..uri.clone() })
    };
    hosts.iter().enumerate().map(one).collect()
}

/// Splits at the commas that are not part of a password.
fn split_hosts(mut authority: &str) -> Vec<&str> {
    let mut hosts = Vec::new();
    loop {
        let login = authority.find('@').unwrap_or(0);
        let comma = authority.match_indices(',').map(|(at, _)| at).find(|at| *at >= login);
        let (host, rest) = authority.split_at(comma.unwrap_or(authority.len()));
        hosts.push(host);
        match rest.strip_prefix(',') {
            Some(rest) => authority = rest,
            None => return hosts,
        }
    }
}

fn parse_host(text: &str, default_port: u16) -> Result<AMQPAuthority, String> {
    let (login, address) = text.rsplit_once('@').unwrap_or(("", text));
    let mut userinfo = AMQPUserInfo::default();
    let (user, password) = login.split_once(':').unwrap_or((login, ""));
    for (field, given) in [(&mut userinfo.username, user), (&mut userinfo.password, password)] {
        if !given.is_empty() {
            *field = decode(given)?;
        }
    }
    let (host, port) = match address.strip_prefix('[') {
        Some(literal) => {
            let literal = literal.split_once(']').filter(|(address, _)| address.parse::<Ipv6Addr>().is_ok());
            let (host, port) = literal.ok_or("the brackets do not enclose an IPv6 address")?;
            (host, port.strip_prefix(':').unwrap_or(port))
        }
        None if address.matches(':').count() > 1 => {
            return Err(String::from("an IPv6 address needs brackets"));
        }
        None => address.split_once(':').unwrap_or((address, "")),
    };
    if !host.chars().all(|c| c.is_ascii_alphanumeric() || "-_.:".contains(c)) {
        return Err(String::from("the host name has an invalid character"));
    }
    let port = match port {
        "" => default_port,
        port => port.parse().map_err(|_| format!("the port is not a number up to 65535; {ENCODING}"))?,
    };
    let host = if host.is_empty() { "localhost" } else { host };
    Ok(AMQPAuthority { userinfo, host: host.to_owned(), port })
}

/// Reads the `ssl` parameter. The others have keys of their own.
fn oslo_scheme(query: &str) -> Result<AMQPScheme, String> {
    let mut scheme = AMQPScheme::AMQP;
    for (key, value) in query.split('&').filter_map(|pair| pair.split_once('=')) {
        match (key, value) {
            (_, "") => {}
            ("ssl", value) => {
                let tls = super::ini::boolean(value).ok_or("the parameter ssl must be true or false")?;
                scheme = if tls { AMQPScheme::AMQPS } else { AMQPScheme::AMQP };
            }
            _ => {
                return Err(String::from(
                    "a rabbit:// URL takes only the parameter ssl; set the others in [transport.amqp]",
                ));
            }
        }
    }
    Ok(scheme)
}

/// Percent-decodes a part of a URL.
pub fn decode(text: &str) -> Result<String, String> {
    let decoded = percent_decode_str(text).decode_utf8();
    decoded.map(String::from).map_err(|_| format!("a percent escape is not UTF-8; {ENCODING}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parts(text: &str) -> Vec<String> {
        let show = |AMQPUri { scheme, authority: AMQPAuthority { userinfo, host, port }, vhost, .. }| {
            format!("{scheme:?} {} {} {host} {port} {vhost}", userinfo.username, userinfo.password)
        };
        parse(text).unwrap().into_iter().map(show).collect()
    }

    #[test]
    fn reads_host_lists_and_ipv6_literals() {
        let expected = ["AMQP a p+w@ mq1 5673 dns", "AMQP b x,y 2001:db8::7 5672 dns"];
        for scheme in ["amqp", "rabbit"] {
            assert_eq!(parts(&format!("{scheme}://a:p+w@@mq1:5673,b:x%2Cy@[2001:db8::7]/dns")), expected);
        }
        assert_eq!(
            parts("amqps://mq1,mq2"),
            ["AMQPS guest guest mq1 5671 /", "AMQPS guest guest mq2 5671 /"]
        );
        assert_eq!(parts("rabbit://a:b@mq/?ssl=1&ssl_ca_file="), ["AMQPS a b mq 5672 /"]);
        assert_eq!(parts("rabbit://"), ["AMQP guest guest localhost 5672 /"]);
    }

    #[test]
    fn keeps_commas_in_passwords_and_amqp_parameters() {
        assert_eq!(parts("amqp://a:1,2@mq/v"), ["AMQP a 1,2 mq 5672 v"]);
        assert_eq!(parse("amqp://mq/v?frame_max=8192").unwrap()[0].query.frame_max, Some(8192));
    }

    #[test]
    fn every_spelling_of_the_default_virtual_host_is_the_same() {
        for path in ["", "/", "//", "/%2f", "/%2F"] {
            assert_eq!(parts(&format!("amqp://a:b@mq{path}")), ["AMQP a b mq 5672 /"], "{path}");
        }
    }

    #[test]
    fn errors_name_the_cause_but_not_the_password() {
        for (url, cause) in [
            ("amqp://a:hush@2001:db8::7/", "needs brackets"),
            ("amqp://a:hush@mq1,mq2/", "its own user"),
            ("amqp://a:12/hush@mq/", "%2f"),
            ("rabbit://a:hush@mq1,a:hush@mq2:x/", "host 2: the port"),
            ("rabbit://a:hush@mq/?ssl_ca_file=/ca", "[transport.amqp]"),
            ("kafka://a:hush@mq/", "expected a URL"),
        ] {
            let error = parse(url).unwrap_err();
            assert!(error.contains(cause) && !error.contains("hush"), "{url}: {error}");
        }
    }
}
