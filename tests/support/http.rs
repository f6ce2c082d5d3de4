//! Blocking HTTP/1.1, with a new connection for each request. A socket address is a [`Client`].

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};

use super::client::{Client, Request};
use super::reply::Reply;
use super::wait::LIMIT;

impl Client for SocketAddr {
    type Sent<T> = T;

    fn exchange<T>(&self, request: Request, then: impl FnOnce(Reply) -> T + 'static) -> T {
        then(try_exchange(*self, &request).unwrap_or_else(|| panic!("no response to {}", request.summary())))
    }
}

/// Sends a request to a server that may be down. Returns `None` unless a complete response arrives.
pub(crate) fn try_request(at: SocketAddr, method: &str, path: &str, body: &str) -> Option<Reply> {
    try_exchange(at, &Request::new(method, path, body.into()))
}

/// The content type is JSON unless the request has another.
pub(crate) fn try_exchange(at: SocketAddr, request: &Request) -> Option<Reply> {
    let Request { method, path, headers, body } = request;
    let mut connection = TcpStream::connect_timeout(&at, LIMIT).ok()?;
    connection.set_read_timeout(Some(LIMIT)).ok()?;
    connection.set_nodelay(true).ok()?;
    let mut head = format!("{method} {path} HTTP/1.1\r\nHost: {at}\r\nConnection: close\r\n");
    if !headers.iter().any(|(name, _)| name.eq_ignore_ascii_case("Content-Type")) {
        head.push_str("Content-Type: application/json\r\n");
    }
    head.extend(headers.iter().map(|(name, value)| format!("{name}: {value}\r\n")));
    let head = format!("{head}Content-Length: {}\r\n\r\n", body.len());
    connection.write_all(&[head.as_bytes(), body].concat()).ok()?;
    let mut response = String::new();
    connection.read_to_string(&mut response).ok()?;
    let (head, body) = response.split_once("\r\n\r\n")?;
    let status = head.split(' ').nth(1)?.parse().ok()?;
    let headers = head.lines().filter_map(|line| line.split_once(':'));
    let headers = headers.map(|(name, value)| (name.to_owned(), value.trim().to_owned())).collect();
    Some(Reply::new(request, status, headers, plain(head, body)?))
}

/// Decodes a body that may use chunked transfer encoding. Returns `None` if the final chunk is missing.
pub(crate) fn plain(head: &str, mut body: &str) -> Option<String> {
    if !head.to_ascii_lowercase().contains("transfer-encoding: chunked") {
        return Some(body.to_owned());
    }
    let mut whole = String::new();
    loop {
        let (size, rest) = body.split_once("\r\n")?;
        let size = usize::from_str_radix(size, 16).ok()?;
        if size == 0 {
            return Some(whole);
        }
        whole.push_str(rest.get(..size)?);
        body = rest.get(size..)?.strip_prefix("\r\n")?;
    }
}
