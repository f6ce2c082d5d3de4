//! The tasks, threads and sockets that receive UDP queries.

use std::collections::BTreeSet;

use nix::sys::socket::{setsockopt, sockopt};
use ordain_config::Settings;
use serde_json::json;
use socket2::{Domain, Socket, Type};

use super::*;

/// So many that the kernel leaves none of three sockets without a client.
const CLIENTS: usize = 100;

fn www() -> Vec<u8> {
    question("www.example.org.", "A").to_vec().unwrap()
}

fn signed_www() -> Vec<u8> {
    let (key, mut query) = (Key::new("k", TsigAlgorithm::HmacSha256, "c2VjcmV0").unwrap(), www());
    drop(SignedBy::new(Arc::new(key), Clock::system()).sign(&mut query, 0));
    query
}

/// Panics when a receiver looks up the key of a signed query.
struct BrokenKeys(Arc<Notify>);

#[async_trait]
impl Backing for BrokenKeys {
    async fn refresh(&self, _name: &QName) {}

    fn keys(&self) -> Arc<Keyring> {
        self.0.notify_one();
        panic!("the keys are broken on purpose");
    }

    async fn open(&self, _zone: ZoneId) -> Result<Option<Box<dyn ZoneReader>>, BackingError> {
        Ok(None)
    }
}

/// The answer on a connected socket, which the kernel always gives to the same receiver.
async fn exchange(socket: &UdpSocket, query: &[u8]) -> Message {
    Message::from_vec(&exchange_octets(socket, query).await).unwrap()
}

async fn exchange_octets(socket: &UdpSocket, query: &[u8]) -> Vec<u8> {
    socket.send(query).await.unwrap();
    let mut answer = [0; 512];
    let received = tokio::time::timeout(Duration::from_secs(60), socket.recv(&mut answer)).await;
    answer[..received.unwrap().unwrap()].to_vec()
}

async fn client_of(server: SocketAddr) -> UdpSocket {
    let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
    socket.connect(server).await.unwrap();
    socket
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn receiver_goes_on_after_a_panic() {
    let panics = Arc::new(Notify::new());
    let responder = responder([small()], BrokenKeys(Arc::clone(&panics)));
    let server = Server::bind(&[([127, 0, 0, 1], 0).into()], responder, LIMITS).await.unwrap();
    let client = client_of(server.addresses()[0]).await;
    for _ in 0..10 {
        client.send(&signed_www()).await.unwrap();
        tokio::time::timeout(Duration::from_secs(60), panics.notified()).await.unwrap();
        assert_eq!(exchange(&client, &www()).await.answers.len(), 1);
    }
}

/// Records the threads that look up keys, which receivers do, and those that refresh a zone.
#[derive(Default)]
struct ThreadNames {
    keys: Mutex<BTreeSet<String>>,
    refreshes: Mutex<BTreeSet<String>>,
}

fn thread_name() -> String {
    std::thread::current().name().unwrap_or_default().to_owned()
}

#[async_trait]
impl Backing for Arc<ThreadNames> {
    async fn refresh(&self, _name: &QName) {
        self.refreshes.lock().insert(thread_name());
    }

    fn keys(&self) -> Arc<Keyring> {
        self.keys.lock().insert(thread_name());
        Arc::default()
    }

    async fn open(&self, _zone: ZoneId) -> Result<Option<Box<dyn ZoneReader>>, BackingError> {
        Ok(None)
    }
}

/// The receivers' threads that many clients reach, and whether any of them has refreshed a zone.
async fn receiving_threads() -> (Vec<String>, bool) {
    let names = Arc::new(ThreadNames::default());
    let limits = Limits { udp_waiting: 2 * CLIENTS, ..LIMITS };
    let responder = responder([small()], Arc::clone(&names));
    let server = Server::bind(&[([127, 0, 0, 1], 0).into()], responder, limits).await.unwrap();
    let soa = question("example.org.", "SOA").to_vec().unwrap();
    for _ in 0..CLIENTS {
        let client = client_of(server.addresses()[0]).await;
        assert_eq!(
            exchange_octets(&client, &signed_www()).await[3] & 0x0f,
            9,
            "NOTAUTH, for the unknown key"
        );
        assert_eq!(exchange(&client, &soa).await.answers.len(), 1);
    }
    let is_receiver = |name: &String| name.starts_with("dns-udp-");
    let (keys, refreshes) = (names.keys.lock().clone(), names.refreshes.lock().clone());
    assert!(!refreshes.is_empty());
    (keys.into_iter().filter(is_receiver).collect(), refreshes.iter().any(is_receiver))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn each_worker_gets_a_receiving_thread_that_leaves_the_database_alone() {
    let (threads, has_refreshed) = receiving_threads().await;
    assert_eq!(threads, ["dns-udp-0", "dns-udp-1", "dns-udp-2"]);
    assert!(!has_refreshed);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_single_worker_gets_a_receiving_thread() {
    assert_eq!(receiving_threads().await, (vec![String::from("dns-udp-0")], false));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drain_answers_a_waiting_query_after_the_threads_have_stopped() {
    let gate = Arc::new(Gate::default());
    let responder = responder([small()], Arc::clone(&gate));
    let server = Server::bind(&[([127, 0, 0, 1], 0).into()], responder, LIMITS).await.unwrap();
    let client = client_of(server.addresses()[0]).await;
    let soa = question("example.org.", "SOA").to_vec().unwrap();
    let draining = async {
        gate.entered.notified().await;
        server.threads.stop();
        gate.open.notify_one();
        server.drain(Instant::now() + Duration::from_secs(60)).await
    };
    let (answer, is_drained) = tokio::join!(exchange(&client, &soa), draining);
    assert_eq!((answer.answers.len(), is_drained), (1, true));
}

#[tokio::test]
async fn single_threaded_runtime_gets_no_thread() {
    assert_eq!(receiving_threads().await, (Vec::new(), false));
}

/// RFC 2181, section 4.1: a connected client gets no response from another address.
#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn every_socket_answers_from_the_address_that_was_queried() {
    let limits = Limits { udp_waiting: CLIENTS, ..LIMITS };
    let server =
        Server::bind(&[([0, 0, 0, 0], 0).into()], responder([small()], InMemory), limits).await.unwrap();
    for _ in 0..CLIENTS {
        let client = client_of(([127, 0, 0, 2], server.addresses()[0].port()).into()).await;
        for query in [www(), question("example.org.", "SOA").to_vec().unwrap()] {
            assert_eq!(exchange(&client, &query).await.answers.len(), 1);
        }
    }
}

/// The test does not advance its clock, so all queries fall into one second.
#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn threads_share_one_rate_limit() {
    let limit = json!({"mdns": {"rate_limit": {"responses_per_second": 5, "slip": 1}}});
    let responder = Responder::new(authority([small()]), Arc::new(InMemory), 2, 2048)
        .with_clock(Clock::by_hand(Clock::system().now()).0)
        .configured(&Settings::from_tree(limit).unwrap().mdns);
    let server = Server::bind(&[([127, 0, 0, 1], 0).into()], Arc::new(responder), LIMITS).await.unwrap();
    let mut answers = 0;
    for _ in 0..CLIENTS {
        answers += exchange(&client_of(server.addresses()[0]).await, &www()).await.answers.len();
    }
    assert_eq!(answers, 5);
}

#[tokio::test]
async fn address_is_in_use_even_if_its_owner_would_share_it() {
    let ours = Datagrams::bind(([127, 0, 0, 1], 0).into(), false, 2).unwrap();
    assert_eq!(ours[0].local_address(), ours[1].local_address());
    let other = Socket::new(Domain::IPV4, Type::DGRAM, None).unwrap();
    setsockopt(&other, sockopt::ReusePort, &true).unwrap();
    other.bind(&SocketAddr::from(([127, 0, 0, 1], 0)).into()).unwrap();
    for address in [ours[0].local_address(), other.local_addr().unwrap().as_socket().unwrap()] {
        let error = Datagrams::bind(address, false, 2).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::AddrInUse);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn udp_port_is_free_after_a_drain_or_a_drop() {
    for drains in [true, false] {
        let listen = [([127, 0, 0, 1], 0).into()];
        let server = Server::bind(&listen, responder([small()], InMemory), LIMITS).await.unwrap();
        let address = server.addresses()[0];
        assert_eq!(exchange(&client_of(address).await, &www()).await.answers.len(), 1);
        if drains {
            assert!(server.drain(Instant::now() + Duration::from_secs(60)).await);
        } else {
            drop(server);
        }
        std::net::UdpSocket::bind(address).unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 3)]
async fn counters_of_all_threads_add_up() {
    let (responder, limits) = (responder([small()], InMemory), Limits { udp_waiting: CLIENTS, ..LIMITS });
    let server = Server::bind(&[([127, 0, 0, 1], 0).into()], Arc::clone(&responder), limits).await.unwrap();
    for _ in 0..CLIENTS {
        let client = client_of(server.addresses()[0]).await;
        for (qname, qtype) in [("www.example.org.", "A"), ("example.org.", "SOA"), ("no.example.org.", "A")] {
            exchange(&client, &question(qname, qtype).to_vec().unwrap()).await;
        }
    }
    let [no_error, nx_domain] = [0, 3].map(|rcode| responder.counters.udp_responses(rcode));
    assert_eq!((no_error, nx_domain), (2 * CLIENTS as u64, CLIENTS as u64));
}
