//! Listeners on loopback, and connections on a paused clock.

use async_trait::async_trait;
use hickory_proto::op::Message;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::tsig_key::TsigAlgorithm;
use ordain_domain::ids::{PoolId, ZoneId};
use ordain_domain::time::Timestamp;
use ordain_runtime::clock::Clock;
use parking_lot::Mutex;
use tokio::io::{AsyncReadExt, AsyncWriteExt, DuplexStream};
use tokio::net::{TcpStream, UdpSocket};
use tokio::sync::Notify;

use super::*;
use crate::dns::authority::Peer;
use crate::dns::authority::tests::support::{TCP, authority, lines, name, question, zone};
use crate::dns::client::{
    DnsRequest, Exchange as _, ExchangeError, PollAnswer, Signed, SocketExchange, TransferError,
    TransferLimits, Transfers as _, challenge, is_answering, poll_serial,
};
use crate::dns::fake_server::TransferSource as _;
use crate::dns::tsig::{AnswerError, Key, Keyring, Scope, SignedBy, error};
use crate::dns::wire::QName;
use crate::dns::zone::{RrSet, ZoneData, ZoneEdit};

mod addresses;
mod encrypted;
mod extended_errors;
mod floods;
mod large_datagrams;
mod receivers;
mod signed;

const LIMITS: Limits = Limits {
    connections: 8,
    receive: Duration::from_secs(10),
    send: Duration::from_secs(10),
    udp_waiting: 4,
};

fn large() -> ZoneData {
    let lines: Vec<String> = (0..4000).map(|n| format!("host-{n} 60 A 192.0.2.{}", n % 256)).collect();
    zone("large.", &lines.join("\n"))
}

fn small() -> ZoneData {
    zone("example.org.", "www 60 A 192.0.2.1")
}

fn responder(zones: impl IntoIterator<Item = ZoneData>, backing: impl Backing) -> Arc<Responder> {
    Arc::new(Responder::new(authority(zones), Arc::new(backing), 2, 2048))
}

async fn server(zones: impl IntoIterator<Item = ZoneData>) -> (Server, SocketAddr) {
    let listen = [SocketAddr::from(([127, 0, 0, 1], 0))];
    let server = Server::bind(&listen, responder(zones, InMemory), LIMITS).await.unwrap();
    let address = server.addresses()[0];
    (server, address)
}

fn framed(message: &Message) -> Vec<u8> {
    let message = message.to_vec().unwrap();
    [&u16::try_from(message.len()).unwrap().to_be_bytes(), &*message].concat()
}

async fn read_message<S: tokio::io::AsyncRead + Unpin>(stream: &mut S) -> Option<Message> {
    let length = stream.read_u16().await.ok()?;
    let mut message = vec![0; usize::from(length)];
    stream.read_exact(&mut message).await.ok()?;
    Some(Message::from_vec(&message).unwrap())
}

async fn over_udp(to: SocketAddr, message: &[u8]) -> Message {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    socket.send_to(message, to).await.unwrap();
    let mut answer = [0; 2000];
    let received = tokio::time::timeout(Duration::from_secs(10), socket.recv(&mut answer)).await;
    Message::from_vec(&answer[..received.unwrap().unwrap()]).unwrap()
}

#[tokio::test]
async fn both_protocols_answer_and_survive_noise() {
    let (server, address) = server([small()]).await;
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    for length in [0, 1, 11, 12, 100, 5000] {
        socket.send_to(&vec![0xff; length], address).await.unwrap();
    }
    let mut noise = TcpStream::connect(address).await.unwrap();
    noise.write_all(&[0, 0, 0, 3, 1, 2, 3, 0xff, 0xff]).await.unwrap();
    let query = question("www.example.org.", "A");
    let expected = "NoError aa\nan www.example.org. 60 A 192.0.2.1";
    assert_eq!(lines(&over_udp(address, &query.to_vec().unwrap()).await), expected);
    let soa = question("example.org.", "SOA");
    assert_eq!(over_udp(address, &soa.to_vec().unwrap()).await.answers.len(), 1);
    let mut tcp = TcpStream::connect(address).await.unwrap();
    tcp.write_all(&framed(&query)).await.unwrap();
    assert_eq!(lines(&read_message(&mut tcp).await.unwrap()), expected);
    drop((tcp, noise));
    assert!(server.drain(Instant::now() + Duration::from_secs(10)).await);
}

/// Records the names that were refreshed.
#[derive(Default)]
struct Refreshes(Mutex<Vec<String>>);

#[async_trait]
impl Backing for Arc<Refreshes> {
    async fn refresh(&self, name: &QName) {
        self.0.lock().push(name.to_string());
        tokio::task::yield_now().await;
    }

    async fn open(&self, _zone: ZoneId) -> Result<Option<Box<dyn ZoneReader>>, BackingError> {
        Ok(None)
    }
}

#[tokio::test]
async fn soa_queries_share_refreshes_and_get_own_responses() {
    const EACH: u16 = 30;
    let refreshes = Arc::new(Refreshes::default());
    let listen = [SocketAddr::from(([127, 0, 0, 1], 0))];
    let responder = responder([small(), zone("example.com.", "www 60 A 192.0.2.1")], Arc::clone(&refreshes));
    let limits = Limits { udp_waiting: 100, ..LIMITS };
    let server = Server::bind(&listen, responder, limits).await.unwrap();
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    socket.connect(server.addresses()[0]).await.unwrap();
    socket.writable().await.unwrap();
    let mut expected = Vec::new();
    for id in 0..EACH {
        for (index, name) in ["example.org.", "Example.com.", "www.example.org."].into_iter().enumerate() {
            let mut question = question(name, "SOA");
            question.metadata.id = id * 3 + u16::try_from(index).unwrap();
            expected.push((question.metadata.id, name.to_owned(), usize::from(index < 2)));
            // The server does not run until the next await, so it finds all queries queued.
            socket.try_send(&question.to_vec().unwrap()).unwrap();
        }
    }
    let mut answers = Vec::new();
    while answers.len() < expected.len() {
        let mut answer = [0; 2000];
        let received = tokio::time::timeout(Duration::from_secs(10), socket.recv(&mut answer)).await;
        let answer = Message::from_vec(&answer[..received.unwrap().unwrap()]).unwrap();
        answers.push((answer.metadata.id, answer.queries[0].name().to_string(), answer.answers.len()));
    }
    answers.sort();
    assert_eq!(answers, expected);
    let refreshes = refreshes.0.lock().len();
    assert!((3..expected.len()).contains(&refreshes), "queries must share refreshes: {refreshes}");
}

/// RFC 2181, section 4.1: clients ignore responses from other addresses.
#[tokio::test]
async fn answers_come_from_the_address_that_was_asked() {
    let any = [SocketAddr::from(([0, 0, 0, 0], 0))];
    let server = Server::bind(&any, responder([small()], InMemory), LIMITS).await.unwrap();
    let query = question("www.example.org.", "A").to_vec().unwrap();
    for last in [1, 2, 3] {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        socket.connect(SocketAddr::from(([127, 0, 0, last], server.addresses()[0].port()))).await.unwrap();
        socket.send(&query).await.unwrap();
        let mut answer = [0; 512];
        let received = tokio::time::timeout(Duration::from_secs(10), socket.recv(&mut answer)).await;
        assert_eq!(Message::from_vec(&answer[..received.unwrap().unwrap()]).unwrap().answers.len(), 1);
    }
}

#[tokio::test]
async fn binds_ipv4_and_ipv6_wildcards() {
    if UdpSocket::bind("[::1]:0").await.is_err() {
        // There is no IPv6 here.
        return;
    }
    let query = question("www.example.org.", "A").to_vec().unwrap();
    let (server, port) = loop {
        let port = UdpSocket::bind("[::]:0").await.unwrap().local_addr().unwrap().port();
        let both = [SocketAddr::from(([0, 0, 0, 0], port)), SocketAddr::from(([0; 8], port))];
        match Server::bind(&both, responder([small()], InMemory), LIMITS).await {
            Ok(server) => break (server, port),
            // Another process took the TCP port.
            Err(error) => assert_eq!((error.address, error.protocol), (both[0], "TCP"), "{error}"),
        }
    };
    let socket = UdpSocket::bind("[::1]:0").await.unwrap();
    socket.connect(("::1", port)).await.unwrap();
    socket.send(&query).await.unwrap();
    let mut answer = [0; 512];
    let received = tokio::time::timeout(Duration::from_secs(10), socket.recv(&mut answer)).await;
    assert_eq!(Message::from_vec(&answer[..received.unwrap().unwrap()]).unwrap().answers.len(), 1);
    assert_eq!(over_udp(SocketAddr::from(([127, 0, 0, 1], port)), &query).await.answers.len(), 1);
    drop(server);
}

#[tokio::test]
async fn suspended_server_still_proves_its_heartbeat() {
    let heartbeat = Timestamp::from_micros(5);
    let responder = responder([small()], InMemory);
    responder.beacon.update(Some(String::from("id")), Some(heartbeat));
    let listen = [SocketAddr::from(([127, 0, 0, 1], 0))];
    let server = Server::bind(&listen, Arc::clone(&responder), LIMITS).await.unwrap();
    let at = HostPort::new("127.0.0.1", server.addresses()[0].port());
    let exchange = SocketExchange::default();
    let effort = (3, Duration::from_secs(10));
    for is_suspended in [false, true] {
        responder.suspend(is_suspended);
        assert_eq!(is_answering(&exchange, &at).await, !is_suspended);
        assert_eq!(challenge(&exchange, &at, "id", effort).await, Some(heartbeat));
        assert_eq!(challenge(&exchange, &at, "another id", effort).await, None);
    }
}

#[tokio::test]
async fn an_address_in_use_is_named() {
    let (first, address) = server([]).await;
    let listen = [SocketAddr::from(([127, 0, 0, 1], 0)), address];
    let error = Server::bind(&listen, responder([], InMemory), LIMITS).await.unwrap_err();
    assert_eq!(error.to_string(), format!("cannot listen on {address} (TCP)"));
    assert_eq!(error.source.kind(), io::ErrorKind::AddrInUse);
    drop(first);
}

#[tokio::test]
async fn connections_beyond_the_limit_are_closed() {
    let (server, address) = server([small()]).await;
    let query = framed(&question("www.example.org.", "A"));
    let mut open = Vec::new();
    for _ in 0..LIMITS.connections / 2 {
        let mut stream = TcpStream::connect(address).await.unwrap();
        stream.write_all(&query).await.unwrap();
        assert!(read_message(&mut stream).await.is_some());
        open.push(stream);
    }
    let mut one_too_many = TcpStream::connect(address).await.unwrap();
    assert_eq!(one_too_many.read(&mut [0]).await.unwrap_or(0), 0);
    drop(server);
}

/// An in-memory connection: the client's end and the serving task.
fn connect(
    responder: &Arc<Responder>,
    stop: &CancellationToken,
    window: usize,
) -> (DuplexStream, tokio::task::JoinHandle<()>) {
    let (ours, theirs) = tokio::io::duplex(window);
    let serving = serve_connection(ours, TCP, Arc::clone(responder), LIMITS, stop.clone());
    (theirs, tokio::spawn(serving))
}

#[tokio::test(start_paused = true)]
async fn rfc7766_section_6_2_1_1_pipelined_queries_are_answered() {
    let immediate = responder([small()], InMemory);
    // Deferred responses share the send queue with immediate ones.
    let later = responder([small()], Arc::new(Refreshes::default()));
    for responder in [immediate, later] {
        tokio::time::timeout(Duration::from_secs(600), all_are_answered(&responder)).await.unwrap();
    }
}

async fn all_are_answered(responder: &Arc<Responder>) {
    let (mut peer, serving) = connect(responder, &CancellationToken::new(), 1 << 20);
    let mut sent = Vec::new();
    for id in 0..200 {
        let mut query = question("example.org.", if id % 2 == 0 { "SOA" } else { "TXT" });
        query.metadata.id = id;
        sent.extend(framed(&query));
    }
    peer.write_all(&sent).await.unwrap();
    peer.shutdown().await.unwrap();
    let mut ids = Vec::new();
    while let Some(answer) = read_message(&mut peer).await {
        ids.push(answer.metadata.id);
    }
    serving.await.unwrap();
    ids.sort_unstable();
    assert_eq!(ids, (0..200).collect::<Vec<_>>());
}

#[tokio::test(start_paused = true)]
async fn idle_connections_and_dripping_clients_are_cut_off() {
    let responder = responder([small()], InMemory);
    let stop = CancellationToken::new();
    let begun = Instant::now();
    let (idle, serving) = connect(&responder, &stop, 1000);
    serving.await.unwrap();
    assert_eq!(begun.elapsed(), LIMITS.receive);
    drop(idle);

    let begun = Instant::now();
    let (mut dripping, serving) = connect(&responder, &stop, 1000);
    let drip = async {
        for octet in framed(&question("www.example.org.", "A")) {
            tokio::time::sleep(Duration::from_secs(1)).await;
            if dripping.write_all(&[octet]).await.is_err() {
                return;
            }
        }
    };
    tokio::join!(drip, serving).1.unwrap();
    assert!(begun.elapsed() < LIMITS.receive + Duration::from_secs(2));
}

#[tokio::test(start_paused = true)]
async fn slow_transfer_reader_hits_send_timeout() {
    let responder = responder([large()], InMemory);
    let stop = CancellationToken::new();
    let (mut slow, serving) = connect(&responder, &stop, 1000);
    slow.write_all(&framed(&question("large.", "AXFR"))).await.unwrap();
    let mut records = 0;
    while records < 4002 {
        tokio::time::sleep(Duration::from_secs(1)).await;
        records += read_message(&mut slow).await.unwrap().answers.len();
    }
    drop(slow);
    serving.await.unwrap();

    let begun = Instant::now();
    let (mut stuck, serving) = connect(&responder, &stop, 1000);
    stuck.write_all(&framed(&question("large.", "AXFR"))).await.unwrap();
    serving.await.unwrap();
    assert_eq!(begun.elapsed(), LIMITS.send);
}

#[tokio::test(start_paused = true)]
async fn too_many_transfers_wait_and_then_fail() {
    let responder = responder([large()], InMemory);
    let stop = CancellationToken::new();
    let request = framed(&question("large.", "AXFR"));
    let mut stuck: Vec<_> = (0..2).map(|_| connect(&responder, &stop, 1000)).collect();
    for (peer, _) in &mut stuck {
        peer.write_all(&request).await.unwrap();
        peer.read_exact(&mut [0; 10]).await.unwrap();
    }
    let (mut third, _serving) = connect(&responder, &stop, 1 << 20);
    let begun = Instant::now();
    third.write_all(&request).await.unwrap();
    // The first two clients stop reading and time out, which frees a slot for the third.
    let answer = read_message(&mut third).await.unwrap();
    assert!(answer.answers.len() > 50, "{}", lines(&answer));
    assert!(begun.elapsed() >= Duration::from_secs(9));
}

#[tokio::test]
async fn drain_finishes_requests_in_flight() {
    let gate = Arc::new(Gate::default());
    let responder = responder([small()], Arc::clone(&gate));
    let stop = CancellationToken::new();
    let (mut peer, serving) = connect(&responder, &stop, 1000);
    peer.write_all(&framed(&question("example.org.", "SOA"))).await.unwrap();
    gate.entered.notified().await;
    stop.cancel();
    gate.open.notify_one();
    assert_eq!(read_message(&mut peer).await.unwrap().answers.len(), 1);
    assert!(read_message(&mut peer).await.is_none());
    serving.await.unwrap();
}

/// A backing that blocks refreshes until opened, and has one zone to read.
#[derive(Default)]
struct Gate {
    entered: Notify,
    open: Notify,
    zone: Mutex<Option<Vec<Sets>>>,
}

#[async_trait]
impl Backing for Arc<Gate> {
    async fn refresh(&self, _name: &QName) {
        self.entered.notify_one();
        self.open.notified().await;
    }

    async fn open(&self, _zone: ZoneId) -> Result<Option<Box<dyn ZoneReader>>, BackingError> {
        let Some(pages) = self.zone.lock().clone() else { return Ok(None) };
        let whole = small();
        Ok(Some(Box::new(Pages { origin: name("example.org."), soa: whole.soa().clone(), pages })))
    }
}

struct Pages {
    origin: ordain_domain::dns::name::Name,
    soa: RrSet,
    pages: Vec<Sets>,
}

#[async_trait]
impl ZoneReader for Pages {
    fn soa(&self) -> (&ordain_domain::dns::name::Name, &RrSet) {
        (&self.origin, &self.soa)
    }

    async fn next(&mut self) -> Result<Sets, BackingError> {
        self.pages.pop().ok_or_else(|| BackingError { reason: "the database is gone".into() })
    }
}

/// A responder that has only the SOA record in memory.
fn hidden(gate: &Arc<Gate>) -> Arc<Responder> {
    let whole = small();
    let mut edit = ZoneEdit::new(whole.version().clone(), 0);
    edit.put(&name("example.org."), whole.soa().clone()).unwrap();
    edit.only_soa();
    gate.open.notify_one();
    responder([edit.finish().unwrap()], Arc::clone(gate))
}

async fn transfer(responder: &Responder) -> Vec<Message> {
    let messages = responder.exchange(&question("example.org.", "AXFR").to_vec().unwrap(), &TCP).await;
    messages.iter().map(|m| Message::from_vec(m).unwrap()).collect()
}

#[tokio::test]
async fn a_hidden_primary_answers_soa_and_transfers_only() {
    let gate = Arc::new(Gate::default());
    let set = RrSet::new(1, 60, [[192, 0, 2, 1].as_slice(), &[192, 0, 2, 2]]).unwrap();
    let page = vec![(name("www.example.org."), set)];
    *gate.zone.lock() = Some(vec![vec![], page.clone(), page]);
    let responder = hidden(&gate);
    let messages = transfer(&responder).await;
    assert_eq!(messages.len(), 1);
    let kinds: Vec<String> = messages[0].answers.iter().map(|r| r.record_type().to_string()).collect();
    assert_eq!(kinds, ["SOA", "A", "A", "A", "A", "SOA"]);

    let ask = async |qname, qtype| {
        gate.open.notify_one();
        let peer = Peer { carrier: crate::dns::authority::TransportProtocol::Udp, ..TCP };
        let answer = responder.exchange(&question(qname, qtype).to_vec().unwrap(), &peer).await;
        lines(&Message::from_vec(&answer[0]).unwrap())
    };
    assert_eq!(ask("www.example.org.", "A").await, "Refused");
    assert_eq!(ask("www.example.org.", "SOA").await, "Refused");
    assert!(ask("example.org.", "SOA").await.starts_with("NoError aa\nan example.org. 3600 SOA"));
}

#[tokio::test]
async fn failed_transfer_has_no_closing_soa() {
    let gate = Arc::new(Gate::default());
    let set = RrSet::new(10, 60, [vec![b'x'; 20_000].as_slice(), &[b'y'; 20_000]]).unwrap();
    *gate.zone.lock() = Some(vec![vec![(name("www.example.org."), set)]]);
    let messages = transfer(&hidden(&gate)).await;
    let kinds: Vec<u16> = messages.iter().flat_map(|m| &m.answers).map(|r| r.record_type().into()).collect();
    assert_eq!(kinds, [6, 10]);
    assert_eq!(lines(messages.last().unwrap()), "ServFail aa", "the client must not wait for more");

    *gate.zone.lock() = None;
    assert_eq!(lines(&transfer(&hidden(&gate)).await[0]), "ServFail aa");
}

#[tokio::test]
async fn a_record_that_fits_no_message_ends_a_transfer_with_a_failure() {
    let whole = small();
    let mut edit = ZoneEdit::new(whole.version().clone(), 0);
    edit.put(&name("example.org."), whole.soa().clone()).unwrap();
    edit.put(&name("www.example.org."), RrSet::new(10, 60, [vec![b'x'; 65_530].as_slice()]).unwrap())
        .unwrap();
    let messages = transfer(&responder([edit.finish().unwrap()], InMemory)).await;
    assert_eq!(lines(messages.last().unwrap()), "ServFail aa");
}

#[tokio::test]
async fn cached_transfer_matches_uncached() {
    let zone = large();
    let warm = responder([zone.clone()], InMemory);
    let mut with_edns = question("large.", "AXFR");
    with_edns.set_edns(hickory_proto::op::Edns::new());
    let mut recursive = question("large.", "AXFR");
    recursive.metadata.recursion_desired = true;
    recursive.metadata.id = 4711;
    let questions = [question("large.", "AXFR"), with_edns, recursive, question("LARGE.", "AXFR")];
    for question in questions.iter().chain(&questions) {
        let question = question.to_vec().unwrap();
        let cold = responder([zone.clone()], InMemory);
        let sent = warm.exchange(&question, &TCP).await;
        assert!(sent.len() > 20, "{}", sent.len());
        assert!(sent == cold.exchange(&question, &TCP).await, "{question:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_server_without_sockets_answers_the_same() {
    let lines_: Vec<String> = (0..60).map(|n| format!("big 60 A 192.0.2.{n}")).collect();
    let responder = responder([zone("example.org.", &lines_.join("\n"))], InMemory);
    let client = Unplugged::new(responder, TCP.address);
    let ask = |qname, tcp| DnsRequest {
        message: question(qname, "A"),
        tcp,
        signed_by: None,
        timeout: Duration::from_secs(3),
    };
    let server = HostPort::new("198.51.100.1", 53);
    let answer = client.exchange(&server, &ask("big.example.org.", false)).await.unwrap();
    assert_eq!(answer.answers.len(), 60, "again over TCP, since truncated");
    let answer = client.exchange(&server, &ask("x.example.org.", true)).await.unwrap();
    assert!(lines(&answer).starts_with("NXDomain aa"));
    assert_eq!(client.transfer(&name("example.org.")).await.unwrap().len(), 61);
    assert!(client.transfer(&name("example.com.")).await.is_none());
}
