//! A minimal keep-alive HTTP client, so that client overhead stays out of the measurements.

use std::net::SocketAddr;
use std::time::Duration;

use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

use crate::steal::Ticks;
use crate::support::wait::LIMIT;

/// One connection, reopened if the server closes it after a response.
#[derive(Debug)]
pub(crate) struct Client {
    api: SocketAddr,
    /// Extra header lines for every request.
    headers: &'static str,
    connection: Option<TcpStream>,
    received: Vec<u8>,
}

impl Client {
    pub(crate) async fn connect(api: SocketAddr) -> Self {
        Self::with_headers(api, "").await
    }

    /// Connects with extra header lines, each terminated by CRLF.
    pub(crate) async fn with_headers(api: SocketAddr, headers: &'static str) -> Self {
        let connection = Some(open(api).await);
        Self { api, headers, connection, received: Vec::new() }
    }

    /// Sends a JSON request and returns the response status and body.
    pub(crate) async fn send(&mut self, method: &str, path: &str, body: &str) -> (u16, Vec<u8>) {
        self.send_as("application/json", method, path, body).await
    }

    /// Sends a request with content type `kind`.
    pub(crate) async fn send_as(
        &mut self,
        kind: &str,
        method: &str,
        path: &str,
        body: &str,
    ) -> (u16, Vec<u8>) {
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: localhost\r\n{}Content-Type: {kind}\r\nContent-Length: {}\r\n\r\n{body}",
            self.headers,
            body.len()
        );
        let mut connection = match self.connection.take() {
            Some(connection) => connection,
            None => open(self.api).await,
        };
        connection.write_all(request.as_bytes()).await.unwrap();
        let (is_last, status, answer) = timeout(LIMIT, self.answer(&mut connection)).await.unwrap();
        if !is_last {
            self.connection = Some(connection);
        }
        (status, answer)
    }

    /// Sends a request and asserts the response status.
    pub(crate) async fn expect(&mut self, status: u16, method: &str, path: &str, body: &str) -> Vec<u8> {
        let (got, answer) = self.send(method, path, body).await;
        assert_eq!(got, status, "{method} {path}: {}", String::from_utf8_lossy(&answer));
        answer
    }

    /// Creates a zone and returns its path.
    pub(crate) async fn create_zone(&mut self, name: &str) -> String {
        let body = format!(r#"{{"name": "{name}", "email": "admin@example.org"}}"#);
        let answer = self.expect(202, "POST", "/v2/zones", &body).await;
        let zone: Value = serde_json::from_slice(&answer).unwrap();
        format!("/v2/zones/{}", zone["id"].as_str().unwrap())
    }

    /// Creates an A recordset.
    pub(crate) async fn create_address(&mut self, zone: &str, name: &str) {
        let body = format!(r#"{{"name": "{name}", "type": "A", "records": ["192.0.2.1"]}}"#);
        self.expect(202, "POST", &format!("{zone}/recordsets"), &body).await;
    }

    /// Reads a response. Returns whether the server closes the connection, the status and the body.
    async fn answer(&mut self, connection: &mut TcpStream) -> (bool, u16, Vec<u8>) {
        let end = loop {
            if let Some(end) = self.received.windows(4).position(|window| window == b"\r\n\r\n") {
                break end + 4;
            }
            self.receive(connection).await;
        };
        let head = String::from_utf8(self.received.drain(..end).collect()).unwrap().to_ascii_lowercase();
        let status = head.split(' ').nth(1).unwrap().parse().unwrap();
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")).unwrap();
        let length: usize = length.parse().unwrap();
        while self.received.len() < length {
            self.receive(connection).await;
        }
        (head.contains("\r\nconnection: close\r\n"), status, self.received.drain(..length).collect())
    }

    async fn receive(&mut self, connection: &mut TcpStream) {
        assert!(connection.read_buf(&mut self.received).await.unwrap() > 0, "connection closed");
    }
}

async fn open(api: SocketAddr) -> TcpStream {
    let connection = TcpStream::connect(api).await.unwrap();
    connection.set_nodelay(true).unwrap();
    connection
}

/// Result of a load run.
#[derive(Debug, Clone, Default)]
pub(crate) struct Load {
    /// Latencies in ascending order.
    pub(crate) times: Vec<Duration>,
    /// Duration of the whole run.
    pub(crate) took: Duration,
    /// CPU steal time during the run, in percent.
    pub(crate) stolen: u64,
}

/// Runs `work` in a loop on `clients` concurrent connections for `span`.
pub(crate) async fn repeat<F>(
    api: SocketAddr,
    clients: usize,
    span: Duration,
    work: impl Fn(Client, usize, usize) -> F,
) -> Load
where
    F: Future<Output = Client>,
{
    let clients = (0..clients).map(|_| Client::connect(api));
    repeat_with(futures::future::join_all(clients).await, span, work).await
}

/// Like [`repeat`], with existing clients.
pub(crate) async fn repeat_with<F>(
    clients: Vec<Client>,
    span: Duration,
    work: impl Fn(Client, usize, usize) -> F,
) -> Load
where
    F: Future<Output = Client>,
{
    let (begun, ticks) = (Instant::now(), Ticks::now());
    let work = &work;
    let running = clients.into_iter().enumerate().map(|(number, mut client)| async move {
        let mut times = Vec::new();
        while begun.elapsed() < span {
            let asked = Instant::now();
            client = work(client, number, times.len()).await;
            times.push(asked.elapsed());
        }
        times
    });
    let mut times = futures::future::join_all(running).await.concat();
    times.sort_unstable();
    Load { times, took: begun.elapsed(), stolen: ticks.stolen_since() }
}
