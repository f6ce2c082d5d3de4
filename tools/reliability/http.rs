//! A keep-alive API client that returns failures as values.
//!
//! Invariant: a request is sent once. Without a response it is [`CallOutcome::Lost`] and is not retried.

use std::net::SocketAddr;
use std::time::Duration;

use parking_lot::Mutex;
use serde_json::Value;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::TcpStream;
use tokio::time::{Instant, timeout};

/// Well above the deployment's own deadline of 10 s.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);
/// Connections idle for longer are discarded, since the server may close them at any time.
const IDLE: Duration = Duration::from_secs(4);

#[derive(Debug, Clone)]
pub(crate) enum CallOutcome {
    Response {
        status: u16,
        retry_after: bool,
        body: Value,
    },
    /// The connection failed.
    Lost,
    /// No response within [`TIMEOUT`].
    Hung,
}

/// Connections to one address.
#[derive(Debug)]
pub(crate) struct Client {
    api: SocketAddr,
    idle: Mutex<Vec<(TcpStream, Instant)>>,
}

impl Client {
    pub(crate) fn new(api: SocketAddr) -> Self {
        Self { api, idle: Mutex::default() }
    }

    pub(crate) async fn send(&self, method: &str, path: &str, body: Option<&Value>) -> CallOutcome {
        let body = body.map(Value::to_string).unwrap_or_default();
        let request = format!(
            "{method} {path} HTTP/1.1\r\nHost: {}\r\nX-Auth-Project-ID: load\r\nX-Roles: member,reader\r\nContent-Type: application/json\r\nContent-Length: {}\r\n\r\n{body}",
            self.api,
            body.len()
        );
        match timeout(TIMEOUT, self.exchange(request.as_bytes())).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) => CallOutcome::Lost,
            Err(_) => CallOutcome::Hung,
        }
    }

    /// A GET that must return 200.
    pub(crate) async fn get(&self, path: &str) -> anyhow::Result<Value> {
        match self.send("GET", path, None).await {
            CallOutcome::Response { status: 200, body, .. } => Ok(body),
            other => anyhow::bail!("GET {path}: {other:?}"),
        }
    }

    /// All pages of a list.
    pub(crate) async fn list(&self, path: &str, items: &str) -> anyhow::Result<Vec<Value>> {
        let (mut found, mut next) = (Vec::new(), Some(path.to_owned()));
        while let Some(path) = next.take() {
            let mut page = self.get(&path).await?;
            if let Some(items) = page[items].as_array_mut() {
                found.append(items);
            }
            next = page["links"]["next"]
                .as_str()
                .and_then(|link| link.find("/v2/").and_then(|at| link.get(at..)))
                .map(str::to_owned);
        }
        Ok(found)
    }

    fn connection(&self) -> Option<TcpStream> {
        let mut idle = self.idle.lock();
        std::iter::from_fn(|| idle.pop()).find(|(_, since)| since.elapsed() < IDLE).map(|(stream, _)| stream)
    }

    async fn exchange(&self, request: &[u8]) -> anyhow::Result<CallOutcome> {
        let mut stream = match self.connection() {
            Some(stream) => stream,
            None => TcpStream::connect(self.api).await?,
        };
        stream.set_nodelay(true)?;
        stream.write_all(request).await?;
        let mut received = Vec::new();
        let head = loop {
            if let Some(end) = received.windows(4).position(|window| window == b"\r\n\r\n") {
                let rest = received.split_off(end + 4);
                break String::from_utf8(std::mem::replace(&mut received, rest))?.to_ascii_lowercase();
            }
            anyhow::ensure!(stream.read_buf(&mut received).await? > 0, "closed");
        };
        let header = |name: &str| head.lines().find_map(|line| line.strip_prefix(name)).map(str::trim);
        let length: Option<usize> = header("content-length:").map(str::parse).transpose()?;
        while length.is_none_or(|length| received.len() < length) {
            if stream.read_buf(&mut received).await? == 0 {
                anyhow::ensure!(length.is_none(), "closed");
                break;
            }
        }
        let status = head.split(' ').nth(1).unwrap_or_default().parse()?;
        let retry_after = header("retry-after:").is_some();
        if length.is_some() && header("connection:") != Some("close") {
            self.idle.lock().push((stream, Instant::now()));
        }
        Ok(CallOutcome::Response {
            status,
            retry_after,
            body: serde_json::from_slice(&received).unwrap_or(Value::Null),
        })
    }
}
