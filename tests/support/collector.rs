//! A trace collector on loopback that takes OTLP over HTTP, with its own decoder of the Protocol Buffers encoding.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::wait::LIMIT;

#[derive(Debug)]
pub(crate) struct Collector {
    address: SocketAddr,
    spans: Arc<Mutex<Vec<Span>>>,
}

/// Ids are in hexadecimal. A root's parent is empty.
#[derive(Debug, Clone)]
pub(crate) struct Span {
    pub(crate) trace: String,
    pub(crate) id: String,
    pub(crate) parent: String,
    pub(crate) name: String,
    pub(crate) start: u64,
    pub(crate) end: u64,
    pub(crate) failed: bool,
    /// The text attributes of the span and of its resource.
    pub(crate) attributes: BTreeMap<String, String>,
}

impl Collector {
    /// Starts a collector that lives as long as the test process.
    pub(crate) fn start() -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let collector = Self { address: listener.local_addr().unwrap(), spans: Arc::default() };
        let spans = Arc::clone(&collector.spans);
        std::thread::spawn(move || {
            listener.incoming().flatten().for_each(|client| drop(serve(client, &spans)));
        });
        collector
    }

    /// The setting that sends spans here.
    pub(crate) fn setting(&self) -> String {
        format!("traces.endpoint = \"http://{}\"\n", self.address)
    }

    pub(crate) fn spans(&self) -> Vec<Span> {
        self.spans.lock().clone()
    }

    /// Waits for a span whose ancestors, from the outermost one received, and itself have these names. Returns the last
    /// such span to end.
    pub(crate) fn until_path(&self, names: &[&str]) -> Span {
        let deadline = Instant::now() + LIMIT;
        loop {
            let spans = self.spans();
            let matching = spans.iter().filter(|span| path(&spans, span) == names);
            if let Some(span) = matching.max_by_key(|span| span.end) {
                return span.clone();
            }
            assert!(Instant::now() < deadline, "no {names:?} in {spans:#?}");
            std::thread::sleep(Duration::from_millis(20));
        }
    }
}

fn path<'s>(spans: &'s [Span], span: &'s Span) -> Vec<&'s str> {
    let parent = spans.iter().find(|parent| parent.trace == span.trace && parent.id == span.parent);
    let mut names = parent.map(|parent| path(spans, parent)).unwrap_or_default();
    names.push(&span.name);
    names
}

fn serve(client: TcpStream, spans: &Mutex<Vec<Span>>) -> std::io::Result<()> {
    client.set_read_timeout(Some(LIMIT))?;
    let mut client = BufReader::new(client);
    let lines = client.by_ref().lines().map_while(Result::ok);
    let head: Vec<String> =
        lines.take_while(|line| !line.is_empty()).map(|line| line.to_lowercase()).collect();
    let Some(length) = head.iter().find_map(|line| line.strip_prefix("content-length: ")) else {
        return Ok(());
    };
    assert_eq!(head[0], "post /v1/traces http/1.1");
    assert!(head.iter().any(|line| line == "content-type: application/x-protobuf"), "{head:?}");
    let mut body = vec![0; length.parse().unwrap()];
    client.read_exact(&mut body)?;
    spans.lock().extend(decode(&body));
    client.get_mut().write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
}

/// Decodes an `ExportTraceServiceRequest`.
fn decode(request: &[u8]) -> Vec<Span> {
    let hex = |bytes: &[u8]| bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>();
    let text = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).unwrap();
    let time = |bytes: &[u8]| u64::from_le_bytes(bytes.try_into().unwrap());
    let mut spans = Vec::new();
    for of_resource in all(request, 1) {
        for span in all(of_resource, 2).into_iter().flat_map(|of_scope| all(of_scope, 2)) {
            let pairs = all(one(of_resource, 1), 1).into_iter().chain(all(span, 9));
            spans.push(Span {
                trace: hex(one(span, 1)),
                id: hex(one(span, 2)),
                parent: hex(one(span, 4)),
                name: text(one(span, 5)),
                start: time(one(span, 7)),
                end: time(one(span, 8)),
                failed: one(one(span, 15), 3) == [2],
                attributes: pairs.map(|pair| (text(one(pair, 1)), text(one(one(pair, 2), 1)))).collect(),
            });
        }
    }
    spans
}

fn one(message: &[u8], field: usize) -> &[u8] {
    all(message, field).pop().unwrap_or_default()
}

/// The encoded values of a field.
fn all(mut message: &[u8], field: usize) -> Vec<&[u8]> {
    let varint_size = |bytes: &[u8]| bytes.iter().position(|byte| byte & 0x80 == 0).unwrap() + 1;
    let take_varint = |bytes: &mut &[u8]| {
        let digits = bytes.split_off(..varint_size(bytes)).unwrap();
        digits.iter().rev().fold(0, |number, digit| (number << 7) | usize::from(digit & 0x7f))
    };
    let mut values = Vec::new();
    while !message.is_empty() {
        let key = take_varint(&mut message);
        let size = match key & 7 {
            0 => varint_size(message),
            1 => 8,
            2 => take_varint(&mut message),
            5 => 4,
            other => panic!("wire type {other}"),
        };
        let value = message.split_off(..size).unwrap();
        values.extend((key >> 3 == field).then_some(value));
    }
    values
}
