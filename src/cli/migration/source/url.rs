//! The URL of Designate's database, in SQLAlchemy's syntax.
//!
//! Invariant: neither errors nor `Debug` show the password.

use std::fmt;
use std::str::FromStr;
use std::time::Duration;

use mysql_async::OptsBuilder;
use ordain_config::parse::broker_url::decode;
use ordain_config::parse::ini;

use super::tls::TlsParameters;

const FORM: &str = "expected mysql://USER:PASSWORD@HOST[:PORT]/DATABASE";
const DEFAULT_PORT: u16 = 3306;

/// Where Designate's database is, and how to log in.
#[derive(Clone, Default, PartialEq, Eq)]
pub(crate) struct SourceUrl {
    user: String,
    password: Option<String>,
    host: String,
    port: u16,
    database: String,
    socket: Option<String>,
    pub(super) connect_timeout: Option<Duration>,
    pub(super) tls: TlsParameters,
}

impl fmt::Debug for SourceUrl {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.socket {
            Some(socket) => write!(f, "{} at {socket}", self.database),
            None => write!(f, "{} at {} port {}", self.database, self.host, self.port),
        }
    }
}

impl FromStr for SourceUrl {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (scheme, rest) = text.split_once("://").ok_or(FORM)?;
        if !matches!(scheme.split('+').next(), Some("mysql" | "mariadb")) {
            return Err(format!("{FORM}; only MySQL and MariaDB can be read"));
        }
        // SQLAlchemy ends the password at the first `@`, and allows `/`, `?` and `#` in it.
        let (login, location) = rest.split_once('@').ok_or(FORM)?;
        let (user, password) = login.split_once(':').map_or((login, None), |(user, word)| (user, Some(word)));
        let (location, query) = location.split_once('?').unwrap_or((location, ""));
        if location.contains('@') || query.contains('@') {
            return Err(String::from("write @ in a password or parameter as %40"));
        }
        let (address, database) =
            location.split_once('/').filter(|(_, name)| !name.is_empty()).ok_or(FORM)?;
        let (host, port) = match address.rsplit_once(':').filter(|_| !address.ends_with(']')) {
            Some((host, port)) => (host, port.parse().map_err(|_| format!("{FORM}; the port is invalid"))?),
            None => (address, DEFAULT_PORT),
        };
        let mut url = Self {
            user: decode(user)?,
            password: password.map(decode).transpose()?,
            host: host.trim_matches(['[', ']']).to_owned(),
            port,
            database: decode(database)?,
            ..Self::default()
        };
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            url.set(name, decode(value)?)?;
        }
        if url.tls.certificate.is_some() != url.tls.key.is_some() {
            return Err(String::from("ssl_cert and ssl_key need each other"));
        }
        url.tls.is_disabled |= url.socket.is_some();
        if url.host.is_empty() && url.socket.is_none() { Err(FORM.to_owned()) } else { Ok(url) }
    }
}

impl SourceUrl {
    fn set(&mut self, name: &str, value: String) -> Result<(), String> {
        let flag =
            || ini::boolean(&value).ok_or_else(|| format!("the parameter {name} must be true or false"));
        match name {
            // The connection always uses utf8mb4.
            "charset" | "use_unicode" | "binary_prefix" | "plugin" => {}
            // Meant for Designate's short queries.
            "read_timeout" | "write_timeout" => {}
            "connect_timeout" => {
                let seconds = value.parse::<u32>().ok().filter(|seconds| *seconds > 0);
                let seconds =
                    seconds.ok_or("the parameter connect_timeout must be a positive number of seconds")?;
                self.connect_timeout = Some(Duration::from_secs(seconds.into()));
            }
            "unix_socket" => self.socket = Some(value),
            "ssl" => self.tls.is_asked_for = flag()?,
            "ssl_disabled" => self.tls.is_disabled = flag()?,
            "ssl_verify_cert" => self.tls.verify_certificate = Some(flag()?),
            "ssl_check_hostname" | "ssl_verify_identity" => self.tls.verify_name = Some(flag()?),
            "ssl_ca" => self.tls.ca = Some(value.into()),
            "ssl_cert" => self.tls.certificate = Some(value.into()),
            "ssl_key" => self.tls.key = Some(value.into()),
            // Ignoring one, such as `read_default_file`, could silently turn TLS off.
            _ => {
                return Err(format!(
                    "the parameter {name} is not supported; known: charset, connect_timeout, unix_socket, ssl, \
                     ssl_disabled, ssl_ca, ssl_cert, ssl_key, ssl_verify_cert, ssl_check_hostname"
                ));
            }
        }
        Ok(())
    }

    /// The options without TLS.
    pub(super) fn options(&self) -> OptsBuilder {
        OptsBuilder::default()
            .ip_or_hostname(self.host.as_str())
            .tcp_port(self.port)
            .user(Some(self.user.as_str()))
            .pass(self.password.as_deref())
            .db_name(Some(self.database.as_str()))
            .socket(self.socket.as_deref())
            // Otherwise the client would try the server's socket path on this host.
            .prefer_socket(false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reads_sqlalchemy_urls() {
        let url: SourceUrl =
            "mysql+pymysql://des%69gnate:a/b#c?d%40@db:3307/dns?charset=utf8".parse().unwrap();
        assert_eq!((url.user.as_str(), url.password.as_deref()), ("designate", Some("a/b#c?d@")));
        assert_eq!(format!("{url:?}"), "dns at db port 3307");
        let url: SourceUrl = "mysql://root@[::1]/dns?ssl_ca=%2Fca.pem".parse().unwrap();
        assert_eq!((url.host.as_str(), url.port, url.tls.ca), ("::1", 3306, Some("/ca.pem".into())));
        let url: SourceUrl = "mariadb://root@/dns?unix_socket=/run/m.sock".parse().unwrap();
        assert_eq!(format!("{url:?}"), "dns at /run/m.sock");
    }

    #[test]
    fn errors_name_the_cause_but_not_the_password() {
        for (url, cause) in [
            ("postgresql://u:hunter2@db/dns", "only MySQL and MariaDB"),
            ("mysql://u:hunter2@db", "expected mysql://"),
            ("mysql://u:hunter2@/dns", "expected mysql://"),
            ("mysql://u:hunter2@db:x/dns", "the port is invalid"),
            ("mysql://u:a@b/c?hunter2@db/dns", "%40"),
            ("mysql://u:hunter2@db/dns?read_default_file=/my.cnf", "read_default_file is not supported"),
            ("mysql://u:hunter2@db/dns?connect_timeout=0", "positive number"),
            ("mysql://u:hunter2@db/dns?ssl=maybe", "true or false"),
            ("mysql://u:hunter2@db/dns?ssl_key=/key", "need each other"),
        ] {
            let error = url.parse::<SourceUrl>().unwrap_err();
            assert!(error.contains(cause) && !error.contains("hunter2"), "{url}: {error}");
        }
    }
}
