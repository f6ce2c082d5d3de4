//! Opens the TCP connections of an HTTP client, directly or through the proxy that the environment names.
//!
//! Invariants:
//! - A proxy variable that cannot be used is an error, never a direct connection.
//! - No error or `Debug` output contains a proxy's password.

use std::io;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};

use futures_util::future::{BoxFuture, poll_fn};
use hyper::Uri;
use hyper::rt::{Read, ReadBufCursor, Write};
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::legacy::connect::{Connected, Connection, HttpConnector};
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tower_service::Service;

use super::http::{HttpError, failed};

/// The proxy variables, with the meaning that Python's `requests` gives them. The default uses no proxy.
#[derive(Debug, Clone, Default)]
pub struct Proxies {
    http: Option<Variable>,
    https: Option<Variable>,
    no_proxy: String,
}

#[derive(Debug, Clone)]
struct Variable {
    name: &'static str,
    /// `None` unless the value is the URL of an HTTP proxy.
    proxy: Option<Intercept>,
}

impl Proxies {
    pub fn from_environment() -> Self {
        Self::read(|name| std::env::var(name).ok())
    }

    fn read(variable: impl Fn(&str) -> Option<String>) -> Self {
        // A variable in lower case wins even if it is empty.
        let value = |name: &str| {
            variable(name).or_else(|| variable(&name.to_uppercase())).filter(|value| !value.is_empty())
        };
        let proxy = |name: &'static str| {
            let parsed =
                Matcher::builder().all(value(name)?).build_lossy().intercept(&Uri::from_static("http://any"));
            Some(Variable { name, proxy: parsed.filter(|proxy| proxy.uri().scheme_str() == Some("http")) })
        };
        Self {
            http: proxy("http_proxy").or_else(|| proxy("all_proxy")),
            https: proxy("https_proxy").or_else(|| proxy("all_proxy")),
            no_proxy: value("no_proxy").unwrap_or_default(),
        }
    }

    /// Returns the proxy for a URL, if it has one.
    pub(super) fn of(&self, url: &Uri) -> Result<Option<&Intercept>, HttpError> {
        let variable = if is_https(url) { &self.https } else { &self.http };
        let Some(Variable { name, proxy }) = variable.as_ref().filter(|_| !self.exempts(url)) else {
            return Ok(None);
        };
        let reason = || format!("invalid {name}: expected http://[user:password@]host:port");
        proxy.as_ref().map(Some).ok_or_else(|| HttpError::Failed { reason: reason() })
    }

    fn exempts(&self, url: &Uri) -> bool {
        // The matcher knows no `host:port`, and applies `*` only to names.
        let port = url.port_u16().map(|port| format!(":{port}")).unwrap_or_default();
        let entries: Vec<&str> = self
            .no_proxy
            .split(',')
            .map(str::trim)
            .map(|entry| entry.strip_suffix(&port).unwrap_or(entry))
            .collect();
        entries.contains(&"*")
            || Matcher::builder().all("any").no(entries.join(",")).build_lossy().intercept(url).is_none()
    }
}

pub(super) fn is_https(url: &Uri) -> bool {
    url.scheme_str() == Some("https")
}

#[derive(Debug, Clone)]
pub(super) struct Connector {
    pub(super) tcp: HttpConnector,
    pub(super) proxies: Arc<Proxies>,
}

impl Service<Uri> for Connector {
    type Response = Stream;
    type Error = HttpError;
    type Future = BoxFuture<'static, Result<Stream, HttpError>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), HttpError>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, url: Uri) -> Self::Future {
        let (tcp, proxy) = (self.tcp.clone(), self.proxies.of(&url).map(Option::<&Intercept>::cloned));
        Box::pin(async move {
            let Some(proxy) = proxy? else {
                return Ok(Stream { io: connect(tcp, url).await?, is_forwarded: false });
            };
            let (address, is_forwarded) = (proxy.uri().clone(), !is_https(&url));
            let io = if is_forwarded {
                connect(tcp, address).await
            } else {
                let tunnel = proxy
                    .basic_auth()
                    .cloned()
                    .into_iter()
                    .fold(Tunnel::new(address, tcp), Tunnel::with_auth);
                connect(tunnel, url).await
            };
            let io =
                io.map_err(|error| HttpError::Failed { reason: format!("proxy {}: {error}", proxy.uri()) })?;
            Ok(Stream { io, is_forwarded })
        })
    }
}

async fn connect<S>(mut connector: S, url: Uri) -> Result<S::Response, HttpError>
where
    S: Service<Uri, Error: std::error::Error>,
{
    poll_fn(|cx| connector.poll_ready(cx)).await.map_err(|error| failed(&error))?;
    connector.call(url).await.map_err(|error| failed(&error))
}

#[derive(Debug)]
pub(super) struct Stream {
    io: TokioIo<TcpStream>,
    /// The peer is a proxy that reads the requests, so they must have absolute URLs.
    is_forwarded: bool,
}

impl Connection for Stream {
    fn connected(&self) -> Connected {
        self.io.connected().proxy(self.is_forwarded)
    }
}

impl Read for Stream {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buffer: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_read(cx, buffer)
    }
}

impl Write for Stream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.io).poll_write(cx, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.io).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the proxy's host, "direct" or the error.
    fn route(variables: &[(&str, &str)], url: &str) -> String {
        let proxies =
            Proxies::read(|name| variables.iter().find(|set| set.0 == name).map(|set| set.1.to_owned()));
        assert!(!format!("{proxies:?}").contains("hunter2"));
        match proxies.of(&url.parse().unwrap()) {
            Ok(proxy) => proxy.map_or("direct", |proxy| proxy.uri().host().unwrap()).to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn scheme_selects_the_variable() {
        let variables =
            [("https_proxy", "u:hunter2@lower:1"), ("HTTPS_PROXY", "upper:1"), ("ALL_PROXY", "all:1")];
        assert_eq!(route(&variables, "https://api.example"), "lower");
        assert_eq!(route(&variables, "http://api.example"), "all");
        assert_eq!(route(&[("http_proxy", ""), ("HTTP_PROXY", "upper:1")], "http://api.example"), "direct");
        let error = route(&[("https_proxy", "socks5://u:hunter2@proxy:1")], "https://api.example");
        assert_eq!(error, "invalid https_proxy: expected http://[user:password@]host:port");
    }

    #[test]
    fn no_proxy_lists_domains_ports_and_networks() {
        let variables = [("all_proxy", "proxy:1"), ("no_proxy", ".example.net, pdns:8081,192.0.2.0/24")];
        for url in
            ["https://example.net", "https://a.example.net:8443", "http://pdns:8081", "http://192.0.2.7"]
        {
            assert_eq!(route(&variables, url), "direct", "{url}");
        }
        for url in ["https://myexample.net", "http://pdns:8082", "http://198.51.100.7"] {
            assert_eq!(route(&variables, url), "proxy", "{url}");
        }
        assert_eq!(route(&[("all_proxy", "proxy:1"), ("no_proxy", "*")], "http://192.0.2.7"), "direct");
    }
}
