//! Sends one HTTP request, query or dynamic update of any size, on a connection of its own.

use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream, UdpSocket};
use std::sync::Arc;

use hickory_proto::rr::RecordType;
use ordain::internal::dns::tsig::{Key, SignedBy};
use ordain_domain::dns::tsig_key::TsigAlgorithm;
use ordain_runtime::clock::Clock;

use crate::floods::query;
use crate::support::wait::LIMIT;

fn connect(to: SocketAddr) -> TcpStream {
    let connection = TcpStream::connect(to).unwrap();
    connection.set_read_timeout(Some(LIMIT)).unwrap();
    connection.set_write_timeout(Some(LIMIT)).unwrap();
    connection.set_nodelay(true).unwrap();
    connection
}

/// Sends `request`, a method and a path. A body is a zone file unless it is a JSON object. Returns the status and body.
/// The status is 0 if the connection ends without a response.
pub(super) fn http(api: SocketAddr, token: &str, request: &str, body: &[u8]) -> (u16, String) {
    let media = if body.is_empty() || body.starts_with(b"{") { "application/json" } else { "text/dns" };
    let header = if request.contains(" /api") { "X-API-Key" } else { "X-Auth-Token" };
    let head = format!(
        "{request} HTTP/1.1\r\nHost: {api}\r\nConnection: close\r\n{header}: {token}\r\nContent-Type: {media}\r\n\
         Content-Length: {}\r\n\r\n",
        body.len()
    );
    let (mut connection, mut response) = (connect(api), Vec::new());
    // The server may respond and close the connection before it has read the whole body.
    drop(connection.write_all(head.as_bytes()).and_then(|()| connection.write_all(body)));
    drop(connection.read_to_end(&mut response));
    let response = String::from_utf8_lossy(&response);
    let (head, body) = response.split_once("\r\n\r\n").unwrap_or_default();
    (head.split(' ').nth(1).map_or(0, |status| status.parse().unwrap()), body.to_owned())
}

/// Asks for a zone's SOA record over UDP, without a retry.
pub(super) fn soa_query(dns: SocketAddr, zone: &str) -> Result<(), String> {
    let (socket, mut response) = (UdpSocket::bind("127.0.0.1:0").unwrap(), [0; 1232]);
    socket.set_read_timeout(Some(LIMIT)).unwrap();
    socket.send_to(&query(zone, RecordType::SOA), dns).unwrap();
    socket.recv(&mut response).map_err(|error| format!("no response to an SOA query: {error}"))?;
    match (response[3] & 0xf, response[7]) {
        (0, 1..) => Ok(()),
        (code, answers) => Err(format!("an SOA query got the response code {code} and {answers} answers")),
    }
}

/// Signs an update and sends it over TCP. Returns the response code.
pub(super) fn update(dns: SocketAddr, key_name: &str, secret: &str, mut message: Vec<u8>) -> u16 {
    let key = Key::new(key_name, TsigAlgorithm::HmacSha256, secret).unwrap();
    drop(SignedBy::new(Arc::new(key), Clock::system()).sign(&mut message, 0));
    let length = u16::try_from(message.len()).unwrap().to_be_bytes();
    let (mut connection, mut start) = (connect(dns), [0; 6]);
    connection.write_all(&[&length[..], &message].concat()).unwrap();
    connection.read_exact(&mut start).unwrap();
    u16::from(start[5] & 0xf)
}
