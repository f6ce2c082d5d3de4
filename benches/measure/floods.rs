//! Floods of DNS requests on loopback, and what another zone's changes and its secondary see meanwhile.
//!
//! Each flood has a fixed rate, stops by itself, and comes from addresses of 127.0.0.0/8 in different /24 networks.
//!
//! They run with the defaults, with `allow_transfer` open to all, and with the rate limit that `ordain init` sets.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use futures::{StreamExt as _, stream};
use hickory_proto::op::{Message, OpCode, Query};
use hickory_proto::rr::rdata::SOA;
use hickory_proto::rr::{Name, RData, Record, RecordType};
use ordain::internal::dns::tsig::{Key, SignedBy};
use ordain_domain::dns::tsig_key::TsigAlgorithm;
use ordain_runtime::clock::Clock;
use quinn::crypto::rustls::QuicClientConfig;
use rustls::{ClientConfig, RootCertStore};
use serde_json::{Value, json};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpSocket, TcpStream, UdpSocket};
use tokio::task::JoinSet;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep, sleep_until, timeout, timeout_at};
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tokio_util::task::AbortOnDropHandle;

use crate::changes::{UNLIMITED, until_active};
use crate::http::Client;
use crate::seed;
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::support::update::{create_key, create_zone};
use crate::table::{Table, millis};

/// Requests a second. An unoptimised server cannot even receive the full rate.
const RATE: usize = if cfg!(debug_assertions) { 1600 } else { 20_000 };
const SPAN: Duration = Duration::from_secs(2);
const TICK: Duration = Duration::from_millis(10);
const SOURCES: u8 = 8;
/// Unanswered requests of one source over HTTPS or QUIC.
const OPEN_STREAMS: usize = 1024;
/// Zones of 20 addresses, few of which fit into [`CACHE`].
const EVICTED_ZONES: usize = 1000;
const CACHE: &str = "256KiB";
const FLOODED: &str = "flooded.example.";
const OTHER: &str = "other.example.";
/// The update key of the flooded zone.
const KEY: &str = "acme";
const SECONDARY: Ipv4Addr = Ipv4Addr::new(127, 0, 0, 2);
/// How long a change or an answer may take.
const GOAL: Duration = Duration::from_secs(1);

/// The headings and keys of the configurations. In the first two, the flood may transfer zones.
const SETTINGS: [(&str, &str); 3] = [
    ("defaults", ""),
    ("`allow_transfer` for all", "mdns.allow_transfer = [\"0.0.0.0/0\"]\n"),
    (
        "rate limit, as from `init`",
        "mdns.allow_transfer = [\"127.0.0.0/30\"]\n\
         mdns.rate_limit = { responses_per_second = 100, exempt = [\"127.0.0.0/30\"] }\n",
    ),
];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Protocol {
    Udp,
    Tcp,
    Tls,
    Https,
    Quic,
}

/// The requests of one source for each [`TICK`].
type Bursts = Vec<Vec<Vec<u8>>>;

/// Makes the request with a number.
type Maker = fn(usize) -> Vec<u8>;

const FLOODS: [(&str, Protocol, Maker); 17] = [
    ("A, random names in a zone", Protocol::Udp, |n| query(&inside(n), RecordType::A)),
    ("SOA, random names in a zone", Protocol::Udp, |n| query(&inside(n), RecordType::SOA)),
    ("SOA of one zone", Protocol::Udp, |_| query(FLOODED, RecordType::SOA)),
    ("SOA, names outside the zones", Protocol::Udp, |n| query(&outside(n), RecordType::SOA)),
    ("A, evicted zones", Protocol::Udp, |n| query(&format!("host-1.{}", evicted(n)), RecordType::A)),
    ("SOA, evicted zones", Protocol::Udp, |n| query(&evicted(n), RecordType::SOA)),
    ("IXFR over UDP", Protocol::Udp, |_| query(FLOODED, RecordType::IXFR)),
    ("NOTIFY, random names", Protocol::Udp, |n| request(OpCode::Notify, &outside(n), RecordType::SOA)),
    ("unknown key names", Protocol::Udp, |n| forged(&format!("key{n}"), query(&inside(n), RecordType::A))),
    ("UPDATE with a forged key", Protocol::Udp, |_| {
        forged(KEY, request(OpCode::Update, FLOODED, RecordType::SOA))
    }),
    ("TCP: SOA, random names in a zone", Protocol::Tcp, |n| query(&inside(n), RecordType::SOA)),
    ("TCP: SOA, evicted zones", Protocol::Tcp, |n| query(&evicted(n), RecordType::SOA)),
    ("TCP: IXFR", Protocol::Tcp, |_| query(FLOODED, RecordType::IXFR)),
    ("TCP: AXFR, evicted zones", Protocol::Tcp, |n| query(&evicted(n), RecordType::AXFR)),
    ("TLS: unknown key names", Protocol::Tls, |n| {
        forged(&format!("key{n}"), query(&inside(n), RecordType::SOA))
    }),
    ("HTTPS: SOA, evicted zones", Protocol::Https, |n| query(&evicted(n), RecordType::SOA)),
    ("QUIC: SOA, evicted zones", Protocol::Quic, |n| query(&evicted(n), RecordType::SOA)),
];

fn inside(number: usize) -> String {
    format!("n{number}.{FLOODED}")
}

fn outside(number: usize) -> String {
    format!("n{number}.invalid.")
}

fn evicted(number: usize) -> String {
    format!("z{}.example.", number % EVICTED_ZONES)
}

pub(crate) fn query(name: &str, kind: RecordType) -> Vec<u8> {
    request(OpCode::Query, name, kind)
}

fn request(op_code: OpCode, name: &str, kind: RecordType) -> Vec<u8> {
    let (mut message, name) = (Message::query(), Name::from_ascii(name).unwrap());
    message.metadata.op_code = op_code;
    message.add_query(Query::query(name.clone(), kind));
    if kind == RecordType::IXFR {
        // A serial from the past that is in no cache.
        let serial = u32::try_from(Clock::system().now().seconds()).unwrap() - 86_400;
        let soa = SOA::new(name.clone(), name.clone(), serial, 1, 1, 1, 1);
        message.add_authority(Record::from_rdata(name, 0, RData::SOA(soa)));
    }
    message.to_vec().unwrap()
}

fn forged(key_name: &str, mut message: Vec<u8>) -> Vec<u8> {
    let key = Key::new(key_name, TsigAlgorithm::HmacSha256, "Zm9yZ2Vk").unwrap();
    drop(SignedBy::new(Arc::new(key), Clock::system()).sign(&mut message, 0));
    message
}

/// A server on SQLite, whose own mdns is the pool's name server.
struct Site {
    server: Server,
    dns: SocketAddr,
    tls: SocketAddr,
    https: SocketAddr,
    quic: SocketAddr,
    /// Trusts the server's certificate.
    client: ClientConfig,
    /// The path of the zone [`OTHER`].
    other: String,
}

impl Site {
    async fn start(folder: &Path, settings: &str) -> Self {
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let [tls, https, quic] = [(); 3].map(|()| free_port());
        std::fs::write(folder.join("cert.pem"), made.cert.pem()).unwrap();
        std::fs::write(folder.join("key.pem"), made.signing_key.serialize_pem()).unwrap();
        let settings = format!(
            "{settings}mdns.max_memory = \"{CACHE}\"\nmdns.tls = {{ listen_tls = [\"{tls}\"], \
             listen_https = [\"{https}\"], listen_quic = [\"{quic}\"], \
             cert_file = \"{0}/cert.pem\", key_file = \"{0}/key.pem\" }}\n{UNLIMITED}",
            folder.display()
        );
        let mut server = Server::serve_natively(folder, &settings);
        server.kill();
        let store = seed::database(folder).await;
        for number in 0..EVICTED_ZONES {
            seed::zone(&store, &evicted(number), 20, true).await;
        }
        drop(store);
        std::fs::write(folder.join("ordain.log"), "").unwrap();
        server.start_again();
        // The first flood must not measure the start.
        server.until("/healthcheck", |_, _| server.log().contains("published zones loaded"));
        let [flooded, other] = [FLOODED, OTHER].map(|name| create_zone(&server, name));
        create_key(&server, &flooded, &json!({ "name": KEY }));
        server.until_status(&other, "ACTIVE");

        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).unwrap();
        let config = ClientConfig::builder_with_provider(ordain_net::tls::provider());
        let config = config.with_safe_default_protocol_versions().unwrap().with_root_certificates(roots);
        let dns = (Ipv4Addr::LOCALHOST, server.dns().port).into();
        Self { server, dns, tls, https, quic, client: config.with_no_client_auth(), other }
    }

    fn client_for(&self, protocol: &str) -> Arc<ClientConfig> {
        let mut config = self.client.clone();
        config.alpn_protocols = vec![protocol.into()];
        Arc::new(config)
    }

    async fn connect_tls(&self, from: SocketAddr, to: SocketAddr, protocol: &str) -> TlsStream<TcpStream> {
        let connector = TlsConnector::from(self.client_for(protocol));
        connector.connect("localhost".try_into().unwrap(), connect(from, to).await).await.unwrap()
    }

    async fn connect_quic(&self, from: SocketAddr) -> quinn::Connection {
        let config =
            quinn::ClientConfig::new(Arc::new(QuicClientConfig::try_from(self.client_for("doq")).unwrap()));
        let endpoint = quinn::Endpoint::client(from).unwrap();
        endpoint.connect_with(config, self.quic, "localhost").unwrap().await.unwrap()
    }

    /// Starts a flood, and returns its tasks and its end.
    async fn flood(&self, protocol: Protocol, make: Maker) -> (JoinSet<()>, Instant) {
        let per_tick = RATE * TICK.as_millis() as usize / 1000 / usize::from(SOURCES);
        let ticks = (SPAN.as_millis() / TICK.as_millis()) as usize;
        let mut numbers = 0..;
        let mut burst = || numbers.by_ref().take(per_tick).map(make).collect();
        let all: Vec<Bursts> = (0..SOURCES).map(|_| (0..ticks).map(|_| burst()).collect()).collect();
        let (mut tasks, end) = (JoinSet::new(), Instant::now() + SPAN);
        for (number, bursts) in (1..=SOURCES).zip(all) {
            let from = SocketAddr::from(([127, 1, number, 1], 0));
            match protocol {
                Protocol::Udp => {
                    let socket = UdpSocket::bind(from).await.unwrap();
                    socket.connect(self.dns).await.unwrap();
                    tasks.spawn(send_datagrams(socket, bursts, end))
                }
                Protocol::Tcp => tasks.spawn(send_stream(connect(from, self.dns).await, bursts, end)),
                Protocol::Tls => {
                    tasks.spawn(send_stream(self.connect_tls(from, self.tls, "dot").await, bursts, end))
                }
                Protocol::Https => {
                    tasks.spawn(send_https(self.connect_tls(from, self.https, "h2").await, bursts, end))
                }
                Protocol::Quic => tasks.spawn(send_quic(self.connect_quic(from).await, bursts, end)),
            };
        }
        (tasks, end)
    }

    /// The serial of [`OTHER`] that its secondary gets within [`GOAL`], without a retry.
    async fn serial(&self) -> Option<u32> {
        let (socket, mut response) = (UdpSocket::bind((SECONDARY, 0)).await.unwrap(), [0; 512]);
        socket.send_to(&query(OTHER, RecordType::SOA), self.dns).await.unwrap();
        let length = timeout(GOAL, socket.recv(&mut response)).await.ok()?.unwrap();
        match &Message::from_vec(&response[..length]).unwrap().answers.first()?.data {
            RData::SOA(soa) => Some(soa.serial),
            _ => None,
        }
    }

    /// Changes [`OTHER`] until `end`, and returns the longest time to ACTIVE.
    async fn changes(&self, label: usize, end: Instant) -> Duration {
        let (mut client, mut slowest) = (Client::connect(self.server.api()).await, Duration::ZERO);
        for number in 0.. {
            sleep(SPAN / 4).await;
            let posted = Instant::now();
            if number > 0 && posted >= end {
                break;
            }
            client.create_address(&self.other, &format!("c{label}-{number}.{OTHER}")).await;
            until_active(&mut client, &self.other, posted).await;
            slowest = slowest.max(posted.elapsed());
            let zone: Value =
                serde_json::from_slice(&client.expect(200, "GET", &self.other, "").await).unwrap();
            assert!(self.serial().await.is_none_or(|serial| zone["serial"] == serial), "stale serial");
        }
        slowest
    }

    /// Asks for the serial of [`OTHER`] until `end`, and returns the numbers of answers and of queries.
    async fn refreshes(&self, end: Instant) -> (usize, usize) {
        let (mut answered, mut asked) = (0, 0);
        while Instant::now() < end {
            answered += usize::from(self.serial().await.is_some());
            asked += 1;
            sleep(2 * TICK).await;
        }
        (answered, asked)
    }
}

async fn connect(from: SocketAddr, to: SocketAddr) -> TcpStream {
    let socket = TcpSocket::new_v4().unwrap();
    socket.bind(from).unwrap();
    socket.connect(to).await.unwrap()
}

fn framed(message: &[u8]) -> Vec<u8> {
    [&u16::try_from(message.len()).unwrap().to_be_bytes(), message].concat()
}

async fn send_datagrams(socket: UdpSocket, bursts: Bursts, end: Instant) {
    let mut ticks = interval(TICK);
    for burst in bursts {
        if ticks.tick().await >= end {
            return;
        }
        for message in burst {
            socket.send(&message).await.unwrap();
        }
    }
}

/// The server's back pressure may keep a stream below the rate.
async fn send_stream(stream: impl AsyncRead + AsyncWrite, bursts: Bursts, end: Instant) {
    let ((mut input, mut output), mut ticks) = (tokio::io::split(stream), interval(TICK));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    let sending = async {
        for burst in bursts {
            ticks.tick().await;
            let octets: Vec<u8> = burst.iter().flat_map(|message| framed(message)).collect();
            output.write_all(&octets).await.unwrap();
            output.flush().await.unwrap();
        }
    };
    let mut discarded = tokio::io::sink();
    let both = futures::future::join(sending, tokio::io::copy(&mut input, &mut discarded));
    drop(timeout_at(end, both).await);
}

/// Sends each request in a stream of its own, and checks that the server responded to some.
async fn send_each<F: Future<Output = Option<()>>>(
    bursts: Bursts,
    end: Instant,
    send: impl Fn(Vec<u8>) -> F,
) {
    let paced = stream::iter(bursts)
        .zip(stream::unfold(interval(TICK), async |mut ticks| Some((ticks.tick().await, ticks))));
    let requests = paced.flat_map(|(burst, _)| stream::iter(burst));
    let results = requests.map(send).buffer_unordered(OPEN_STREAMS).take_until(sleep_until(end));
    assert!(
        results.filter_map(std::future::ready).count().await > 0,
        "no request of the flood got a response"
    );
}

async fn send_https(stream: TlsStream<TcpStream>, bursts: Bursts, end: Instant) {
    let (client, connection) = h2::client::handshake(stream).await.unwrap();
    let _connection = AbortOnDropHandle::new(tokio::spawn(connection));
    let send = |message: Vec<u8>| {
        let client = client.clone();
        async move {
            let head = hyper::Request::post("https://localhost/dns-query")
                .version(hyper::Version::HTTP_2)
                .header("content-type", "application/dns-message")
                .header("accept", "application/dns-message");
            let (response, mut body) =
                client.ready().await.ok()?.send_request(head.body(()).unwrap(), false).ok()?;
            body.send_data(message.into(), true).ok()?;
            response.await.ok()?.into_body().data().await?.ok().map(drop)
        }
    };
    send_each(bursts, end, send).await;
}

async fn send_quic(connection: quinn::Connection, bursts: Bursts, end: Instant) {
    let connection = &connection;
    let send = |mut message: Vec<u8>| async move {
        // RFC 9250 requires the id 0.
        message[..2].fill(0);
        let (mut output, mut input) = connection.open_bi().await.ok()?;
        output.write_all(&framed(&message)).await.ok()?;
        output.finish().ok()?;
        input.read_exact(&mut [0; 2]).await.ok()
    };
    send_each(bursts, end, send).await;
}

/// Reports, for each flood and configuration, the slowest change of another zone and its secondary's answers.
pub(crate) async fn measure(table: &mut Table) {
    let mut rows = FLOODS.map(|(what, ..)| vec![what.to_owned()]);
    for (_, settings) in SETTINGS {
        let folder = tempfile::tempdir().unwrap();
        let site = Site::start(folder.path(), settings).await;
        for (label, ((_, protocol, make), row)) in FLOODS.into_iter().zip(&mut rows).enumerate() {
            let (flood, end) = site.flood(protocol, make).await;
            let (slowest, (answered, asked), _) =
                tokio::join!(site.changes(label, end), site.refreshes(end), flood.join_all());
            let verdict = if slowest <= GOAL && answered == asked { "" } else { " **missed**" };
            row.push(format!("{}, {answered} of {asked}{verdict}", millis(slowest)));
        }
    }
    let what = format!(
        "Flood of {RATE} a second: another zone's slowest change to ACTIVE, its SOA queries answered"
    );
    table.compare(&[&what, SETTINGS[0].0, SETTINGS[1].0, SETTINGS[2].0]);
    for row in rows {
        table.beside(row);
    }
}
