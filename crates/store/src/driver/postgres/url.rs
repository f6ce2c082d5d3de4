//! Parses PostgreSQL connection URLs, and changes their parameters.
//!
//! Invariants: parameters behave as in libpq, except that `verify-ca` also checks the host name and that
//! `target_session_attrs` defaults to `read-write`. Errors never include a value, which may be a password.

use std::io;
use std::os::unix::ffi::OsStrExt as _;
use std::path::{Path, PathBuf};

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use tokio_postgres::Config;
use tokio_postgres::config::{Host, SslMode, SslNegotiation, TargetSessionAttrs};

use super::passfile;

const DEFAULT_PORT: u16 = 5432;
const ESCAPED_IN_PATHS: &AsciiSet = &NON_ALPHANUMERIC.remove(b'/').remove(b'.').remove(b'-').remove(b'_');

/// Which server certificates are accepted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Trust {
    NoTls,
    /// Encrypt without verification.
    AnyCertificate,
    /// Verify against the system's root certificates.
    System,
    /// Verify against the CA certificates in this file.
    File(PathBuf),
}

/// A parsed connection URL.
pub(super) struct Target {
    /// One configuration per host, in the order of the URL. Never empty.
    pub(super) hosts: Vec<Config>,
    pub(super) trust: Trust,
    /// The client's certificate and key files.
    pub(super) identity: Option<(PathBuf, PathBuf)>,
    /// A standby is used if no host is the primary.
    pub(super) accepts_standby: bool,
}

/// The parameters that tokio-postgres does not know, or knows with fewer values.
#[derive(Default)]
struct Own {
    sslmode: Option<String>,
    sslrootcert: Option<String>,
    sslcert: Option<String>,
    sslkey: Option<String>,
    passfile: Option<String>,
    session: Option<String>,
}

impl Target {
    /// Parses a URL and reads its password file. The error says what is wrong with the URL.
    pub(super) fn parse(url: &str) -> Result<Self, String> {
        Self::parse_with(url, |file| std::fs::read_to_string(file))
    }

    fn parse_with(url: &str, read_file: fn(&str) -> io::Result<String>) -> Result<Self, String> {
        let (base, query) = split(url);
        let (mut own, mut location, mut options) = (Own::default(), Vec::new(), Vec::new());
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            // After an unescaped `@` and `?` in a password, the name is a part of that password.
            let shown = if query.contains('@') { "a parameter" } else { name };
            let text =
                || decoded(value).map(Some).ok_or_else(|| format!("{shown} is not percent-encoded UTF-8"));
            match (name, value.to_ascii_lowercase().as_str()) {
                ("sslmode", _) => own.sslmode = text()?,
                ("sslrootcert", _) => own.sslrootcert = text()?,
                ("sslcert", _) => own.sslcert = text()?,
                ("sslkey", _) => own.sslkey = text()?,
                ("passfile", _) => own.passfile = text()?,
                ("target_session_attrs", _) => own.session = text()?,
                ("keepalives_count", _) => options.push(format!("keepalives_retries={value}")),
                ("fallback_application_name", _) => options.insert(0, format!("application_name={value}")),
                ("gssencmode", "disable" | "prefer")
                | ("client_encoding", "utf8" | "utf-8" | "auto")
                | ("sslcompression" | "sslsni", "0" | "1") => {}
                ("gssencmode", _) => {
                    return Err("gssencmode must be disable or prefer: GSSAPI is not supported".into());
                }
                ("client_encoding", _) => return Err("client_encoding must be UTF8".into()),
                ("host" | "hostaddr" | "port", _) => location.push(parameter.to_owned()),
                _ if parse("postgresql://", &[parameter.to_owned()]).is_some() => {
                    options.push(parameter.to_owned());
                }
                _ => return Err(format!("{shown} is not supported or has an invalid value")),
            }
        }
        let whole = parse(base, &[location, options.clone()].concat());
        let whole = whole.ok_or("expected postgresql://USER:PASSWORD@HOST:PORT/DATABASE")?;
        let mut common = parse("postgresql://", &options).ok_or("a parameter is invalid")?;
        let (ssl_mode, trust) = own.trust()?;
        if common.get_ssl_negotiation() == SslNegotiation::Direct && ssl_mode != SslMode::Require {
            return Err("sslnegotiation=direct needs sslmode=require, verify-ca or verify-full".into());
        }
        let (session, accepts_standby) = own.session()?;
        common.ssl_mode(ssl_mode).target_session_attrs(session);
        let identity = match (own.sslcert, own.sslkey) {
            (Some(cert), Some(key)) => Some((cert.into(), key.into())),
            (None, None) => None,
            _ => return Err("sslcert and sslkey must be set together".into()),
        };
        let read = |file: String| read_file(&file).map_err(|error| format!("passfile {file}: {error}"));
        let passwords = own.passfile.map(read).transpose()?.unwrap_or_default();
        Ok(Self { hosts: split_hosts(&whole, &common, &passwords)?, trust, identity, accepts_standby })
    }
}

impl Own {
    fn trust(&self) -> Result<(SslMode, Trust), &'static str> {
        Ok(match (self.sslmode.as_deref(), self.sslrootcert.as_deref()) {
            (None | Some("verify-full"), Some("system")) | (Some("verify-ca" | "verify-full"), None) => {
                (SslMode::Require, Trust::System)
            }
            (_, Some("system")) => return Err("sslrootcert=system requires sslmode=verify-full"),
            (Some("disable"), _) => (SslMode::Disable, Trust::NoTls),
            (None | Some("allow" | "prefer"), _) => (SslMode::Prefer, Trust::AnyCertificate),
            (Some("require"), None) => (SslMode::Require, Trust::AnyCertificate),
            (Some("require" | "verify-ca" | "verify-full"), Some(file)) => {
                (SslMode::Require, Trust::File(file.into()))
            }
            _ => return Err("sslmode must be disable, allow, prefer, require, verify-ca or verify-full"),
        })
    }

    fn session(&self) -> Result<(TargetSessionAttrs, bool), &'static str> {
        Ok(match self.session.as_deref() {
            None | Some("read-write" | "primary") => (TargetSessionAttrs::ReadWrite, false),
            Some("any") => (TargetSessionAttrs::ReadWrite, true),
            Some("read-only" | "standby") => (TargetSessionAttrs::ReadOnly, false),
            _ => return Err("target_session_attrs must be read-write, primary, any, read-only or standby"),
        })
    }
}

/// Splits a URL before its parameters.
fn split(url: &str) -> (&str, &str) {
    // tokio-postgres takes everything before the first `@` as user and password, even a `?`.
    let credentials = url.find('@').unwrap_or(0);
    let mark = url.match_indices('?').map(|(at, _)| at).find(|at| *at >= credentials);
    let (base, query) = url.split_at(mark.unwrap_or(url.len()));
    (base, query.trim_start_matches('?'))
}

/// The file of certificates against which the server is verified. An invalid URL has none.
pub fn ca_file(url: &str) -> Option<PathBuf> {
    // The URL may be that of another host, whose password file is not here.
    match Target::parse_with(url, |_| Ok(String::new())).ok()?.trust {
        Trust::File(file) => Some(file),
        Trust::NoTls | Trust::AnyCertificate | Trust::System => None,
    }
}

/// Returns the URL with `file` as its only `sslrootcert`.
pub fn with_ca_file(url: &str, file: &Path) -> String {
    let (base, query) = split(url);
    let own = format!("sslrootcert={}", percent_encode(file.as_os_str().as_bytes(), ESCAPED_IN_PATHS));
    let others = query.split('&').filter(|one| !one.is_empty() && !one.starts_with("sslrootcert="));
    format!("{base}?{}", Vec::from_iter(others.chain([own.as_str()])).join("&"))
}

/// Returns the URL with `target_session_attrs=any` as its default.
pub fn accepting_standby(url: &str) -> String {
    let (base, query) = split(url);
    // Of two parameters with one name, the later one counts.
    format!("{base}?target_session_attrs=any&{query}")
}

fn parse(base: &str, parameters: &[String]) -> Option<Config> {
    let join = if parameters.is_empty() { "" } else { "?" };
    format!("{base}{join}{}", parameters.join("&").replace('@', "%40")).parse().ok()
}

/// Adds each host of `whole`, with its port and credentials, to a copy of `common`.
fn split_hosts(whole: &Config, common: &Config, passwords: &str) -> Result<Vec<Config>, &'static str> {
    let (hosts, addresses, ports) = (whole.get_hosts(), whole.get_hostaddrs(), whole.get_ports());
    if hosts.is_empty() {
        return Err("the host is missing");
    }
    if addresses.is_empty() && hosts.iter().any(|host| matches!(host, Host::Tcp(name) if name.contains('@')))
    {
        return Err("an @ in the user or the password must be written as %40");
    }
    if (ports.len() > 1 && ports.len() != hosts.len())
        || (!addresses.is_empty() && addresses.len() != hosts.len())
    {
        return Err("the numbers of hosts, ports and hostaddr values do not match");
    }
    let one = |(at, host): (usize, &Host)| {
        let mut config = common.clone();
        let port = ports.get(at).or(ports.first()).copied().unwrap_or(DEFAULT_PORT);
        let name = match host {
            Host::Tcp(name) => {
                config.host(name);
                name
            }
            Host::Unix(path) => {
                config.host_path(path);
                "localhost"
            }
        };
        config.port(port);
        if let Some(address) = addresses.get(at) {
            config.hostaddr(*address);
        }
        if let Some(user) = whole.get_user() {
            config.user(user);
        }
        if let Some(database) = whole.get_dbname() {
            config.dbname(database);
        }
        let user = whole.get_user().unwrap_or_default();
        let listed =
            || passfile::find(passwords, [name, &port.to_string(), whole.get_dbname().unwrap_or(user), user]);
        let password = whole.get_password().map(<[u8]>::to_vec).or_else(|| listed().map(String::into_bytes));
        if let Some(password) = password {
            config.password(password);
        }
        config
    };
    Ok(hosts.iter().enumerate().map(one).collect())
}

/// Decodes percent escapes such as `%2F`. Returns `None` for an incomplete escape.
fn decoded(text: &str) -> Option<String> {
    let is_escape = |rest: &str| {
        rest.get(..2).is_some_and(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()))
    };
    let decoded = percent_decode_str(text).decode_utf8().ok()?;
    text.split('%').skip(1).all(is_escape).then(|| decoded.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn trust(query: &str) -> Result<Trust, String> {
        Target::parse(&format!("postgresql://u:p@db.example:5433/ordain{query}")).map(|t| t.trust)
    }

    #[test]
    fn sslmode_selects_trust_roots() {
        let file = Trust::File("/etc/ca file.pem".into());
        assert_eq!(trust(""), Ok(Trust::AnyCertificate));
        assert_eq!(trust("?sslmode=disable"), Ok(Trust::NoTls));
        assert_eq!(trust("?connect_timeout=3&sslmode=require"), Ok(Trust::AnyCertificate));
        assert_eq!(trust("?sslmode=verify-full"), Ok(Trust::System));
        assert_eq!(trust("?sslmode=require&sslrootcert=/etc/ca%20file.pem"), Ok(file.clone()));
        assert_eq!(trust("?sslrootcert=%2fetc/ca%20file.pem&sslmode=verify-ca"), Ok(file));
        assert_eq!(trust("?sslrootcert=system"), Ok(Trust::System));
        assert!(trust("?sslmode=maybe").unwrap_err().starts_with("sslmode must be"));
        assert!(trust("?sslmode=verify-ca&sslrootcert=%f").unwrap_err().starts_with("sslrootcert is not"));
    }

    #[test]
    fn ca_file_is_the_one_that_a_connection_uses() {
        for (rest, expected) in [
            ("h/db?sslmode=verify-full&sslrootcert=/etc/ca.pem", Some("/etc/ca.pem")),
            ("h/db?sslrootcert=%2Fetc%2Fmy%20ca.pem&sslmode=require", Some("/etc/my ca.pem")),
            ("h/db?sslmode=verify-ca&sslrootcert=ca.pem&passfile=/missing", Some("ca.pem")),
            ("h/db?sslrootcert=/first&sslmode=verify-ca&sslrootcert=/last", Some("/last")),
            ("u:p?sslrootcert=x@h/db?sslmode=require&sslrootcert=/ca", Some("/ca")),
            ("u:p&sslrootcert=x@h/db?sslmode=require", None),
            ("h/db?sslmode=disable&sslrootcert=unused.pem", None),
            ("h/db?sslrootcert=system", None),
            ("h/db", None),
        ] {
            let url = format!("postgresql://{rest}");
            assert_eq!(ca_file(&url), expected.map(PathBuf::from), "{url}");
            if expected.is_some() {
                let other = Path::new("/a&b/100% c@?.pem");
                assert_eq!(ca_file(&with_ca_file(&url, other)).as_deref(), Some(other), "{url}");
            }
        }
        assert_eq!(
            with_ca_file("postgresql://u:p?@h/db?sslrootcert=old&sslmode=require", Path::new("/my ca.pem")),
            "postgresql://u:p?@h/db?sslmode=require&sslrootcert=/my%20ca.pem"
        );
    }

    #[test]
    fn standby_is_accepted_unless_the_url_has_chosen() {
        for (rest, accepts_standby) in [
            ("h/db", true),
            ("h/db?sslmode=disable", true),
            ("u:p?x@h/db", true),
            ("h/db?target_session_attrs=primary", false),
        ] {
            let target = Target::parse(&accepting_standby(&format!("postgresql://{rest}"))).unwrap();
            assert_eq!(target.accepts_standby, accepts_standby, "{rest}");
            assert_eq!(target.hosts[0].get_dbname(), Some("db"), "{rest}");
        }
    }

    #[test]
    fn other_parameters_are_passed_through() {
        let target = Target::parse(
            "postgres://u@/db?sslmode=disable&host=/run/postgresql&options=-csearch_path%3Dx&application_name=n",
        );
        let config = &target.unwrap().hosts[0];
        assert_eq!(config.get_options(), Some("-csearch_path=x"));
        assert_eq!((config.get_application_name(), config.get_dbname()), (Some("n"), Some("db")));
    }

    #[test]
    fn each_host_gets_its_port_and_the_common_parameters() {
        let libpq = "target_session_attrs=primary&gssencmode=disable&keepalives_count=4&client_encoding=UTF8";
        let target = Target::parse(&format!("postgresql://u:p?%40@a:1,[::1]:2,c/db?{libpq}")).unwrap();
        let places: Vec<_> =
            target.hosts.iter().map(|one| (one.get_hosts().to_vec(), one.get_ports()[0])).collect();
        let tcp = |name: &str| vec![Host::Tcp(name.into())];
        assert_eq!(places, [(tcp("a"), 1), (tcp("::1"), 2), (tcp("c"), 5432)]);
        for host in &target.hosts {
            assert_eq!((host.get_user(), host.get_password()), (Some("u"), Some(&b"p?@"[..])));
            assert_eq!((host.get_dbname(), host.get_keepalives_retries()), (Some("db"), Some(4)));
            assert_eq!(host.get_target_session_attrs(), TargetSessionAttrs::ReadWrite);
        }
    }

    #[test]
    fn errors_name_the_parameter_but_no_secret() {
        for (url, cause) in [
            ("postgresql:///db", "the host is missing"),
            ("postgresql://h/db?colour=red", "colour is not supported"),
            ("postgresql://h/db?connect_timeout=soon", "connect_timeout is not supported or has an invalid"),
            ("postgresql://h:port/db", "expected postgresql://"),
            ("postgresql://h/db?sslcert=/c.pem", "sslcert and sslkey"),
            ("postgresql://h/db?sslnegotiation=direct", "sslnegotiation=direct needs sslmode=require"),
            ("postgresql://h/db?gssencmode=require", "gssencmode must be"),
            ("postgresql://h/db?passfile=/missing", "passfile /missing: "),
            ("postgresql://u:s@e?cret@h/db", "a parameter is not supported"),
            ("postgresql://u:se@cret@192.0.2.1/db", "an @ in the user or the password must be written"),
        ] {
            let error = Target::parse(url).err().unwrap();
            assert!(error.starts_with(cause), "{url}: {error}");
        }
    }
}
