//! Reads the options and masters of a pool target for its driver.
//!
//! Invariants: an empty option counts as absent, unknown options are ignored as in Designate, and no error quotes a
//! secret.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use hyper::Uri;
use hyper::header::HeaderValue;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::pool::Target;
pub(super) use ordain_domain::pool::boolean;
use ordain_domain::pool::options::NO_CA_FILE;
use ordain_net::tls::Pem;

use super::BackendError;

const DEFAULT_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, Clone, Copy)]
pub(super) struct Options<'t>(pub(super) &'t Target);

impl<'t> Options<'t> {
    pub(super) fn get(self, name: &str) -> Option<&'t str> {
        self.0.options.get(name).map(String::as_str).filter(|text| !text.is_empty())
    }

    pub(super) fn required(self, name: &str) -> Result<&'t str, BackendError> {
        self.get(name).ok_or_else(|| BackendError::misconfigured(format!("the option {name} is missing")))
    }

    /// The file that one option names, or else the text that another holds.
    pub(super) fn pem(self, file: &str, text: &'static str) -> Option<Pem> {
        let named = self.get(file).filter(|file| *file != NO_CA_FILE).map(|file| Pem::File(file.into()));
        named.or_else(|| Some(Pem::Text(text, self.get(text)?.to_owned())))
    }

    pub(super) fn flag(self, name: &str) -> Result<Option<bool>, BackendError> {
        self.get(name).map(|text| boolean(text).ok_or_else(|| invalid(name, text))).transpose()
    }

    pub(super) fn port(self, name: &str) -> Result<Option<u16>, BackendError> {
        let port = |text: &str| text.parse().ok().filter(|port| *port > 0).ok_or_else(|| invalid(name, text));
        self.get(name).map(port).transpose()
    }

    /// A timeout in seconds: 10 by default, and at most 60, which 0 also selects.
    pub(super) fn timeout(self, name: &str) -> Result<Duration, BackendError> {
        let Some(text) = self.get(name) else { return Ok(DEFAULT_TIMEOUT) };
        match text.parse::<f64>().map(Duration::try_from_secs_f64) {
            Ok(Ok(Duration::ZERO)) => Ok(MAX_TIMEOUT),
            Ok(Ok(limit)) => Ok(limit.min(MAX_TIMEOUT)),
            _ => Err(invalid(name, text)),
        }
    }

    /// A required URL, as its origin and its path without a trailing slash. Without a scheme, it uses HTTPS.
    pub(super) fn url(self, name: &str) -> Result<(String, String), BackendError> {
        let text = self.required(name)?;
        let full = if text.contains("://") { text.to_owned() } else { format!("https://{text}") };
        let url: Uri = full.parse().unwrap_or_default();
        match (url.scheme_str(), url.authority()) {
            (Some(scheme @ ("http" | "https")), Some(host)) if !host.as_str().contains('@') => {
                Ok((format!("{scheme}://{host}"), url.path().trim_end_matches('/').to_owned()))
            }
            _ => Err(BackendError::misconfigured(format!(
                "invalid {name}: expected a host name, or an http:// or https:// URL without a password"
            ))),
        }
    }

    /// A required secret that is sent in an HTTP header.
    pub(super) fn secret_header(self, name: &str) -> Result<HeaderValue, BackendError> {
        secret_header(self.required(name)?)
    }

    /// Options that must be set together or not at all.
    pub(super) fn all_or_none(self, names: [&str; 3]) -> Result<Option<[&'t str; 3]>, BackendError> {
        match names.map(|name| self.get(name)) {
            [None, None, None] => Ok(None),
            [Some(first), Some(second), Some(third)] => Ok(Some([first, second, third])),
            _ => Err(BackendError::misconfigured(format!("set all of {} or none", names.join(", ")))),
        }
    }

    /// The target's masters, of which there must be at least one.
    pub(super) fn masters(self) -> Result<Vec<HostPort>, BackendError> {
        if self.0.masters.is_empty() {
            return Err(BackendError::misconfigured("the target has no masters"));
        }
        Ok(self.0.masters.clone())
    }

    /// Fails if a master uses a port other than 53, which some services cannot transfer from.
    pub(super) fn expect_masters_on_port_53(self) -> Result<(), BackendError> {
        match self.0.masters.iter().find(|master| master.port != HostPort::DNS) {
            Some(master) => Err(BackendError::misconfigured(format!(
                "{} transfers only from port 53, but one master is {master}",
                self.0.driver
            ))),
            None => Ok(()),
        }
    }

    /// Logs that an option with which Designate turns off certificate checks has no effect.
    pub(super) fn warn_if_unverified(self, name: &str, ca_option: &str) {
        if self.get(name).and_then(boolean) == Some(false) {
            tracing::warn!(
                driver = self.0.driver,
                "{name} = false is ignored: certificates are always verified; put the server's in {ca_option}"
            );
        }
    }
}

pub(super) fn invalid(name: &str, value: &str) -> BackendError {
    BackendError::misconfigured(format!("invalid {name}: {value:?}"))
}

pub(super) fn secret_header(text: &str) -> Result<HeaderValue, BackendError> {
    let mut value = HeaderValue::from_str(text)
        .map_err(|_| BackendError::misconfigured("a credential contains a control character"))?;
    value.set_sensitive(true);
    Ok(value)
}

/// Resolves masters to addresses, for servers that accept no host names.
pub(super) async fn addresses(masters: &[HostPort]) -> Result<Vec<SocketAddr>, BackendError> {
    let mut addresses = Vec::new();
    for master in masters {
        match master.host.parse::<IpAddr>() {
            Ok(address) => addresses.push(SocketAddr::new(address, master.port)),
            Err(_) => {
                let found = tokio::net::lookup_host((master.host.as_str(), master.port)).await;
                addresses.extend(found.map_err(|error| {
                    BackendError::unreachable(format!("cannot resolve master {}: {error}", master.host))
                })?);
            }
        }
    }
    Ok(addresses)
}

/// True if both have the same members, in any order.
pub(super) fn same_set<T: PartialEq>(some: &[T], others: &[T]) -> bool {
    some.iter().all(|one| others.contains(one)) && others.iter().all(|other| some.contains(other))
}
