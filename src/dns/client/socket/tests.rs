//! Exchanges over real sockets on loopback: noise, truncation, silence.

use hickory_proto::op::Query;
use hickory_proto::rr::{Name, RecordType};
use tokio::net::TcpListener;

use super::*;

/// What the peer sends over UDP before (or instead of) the right answer.
#[derive(Debug, Clone, Copy)]
enum Udp {
    Answer,
    /// A wrong id, a query, a wrong question and garbage, followed by the response.
    Noise,
    Truncated,
    /// Responds to queries but not to NOTIFY.
    Queries,
    Silent,
}

fn ask(millis: u64) -> DnsRequest {
    let mut message = Message::query();
    message.add_query(Query::query(Name::from_ascii("example.org.").unwrap(), RecordType::SOA));
    DnsRequest { message, tcp: false, signed_by: None, timeout: Duration::from_millis(millis) }
}

fn answer(question: &Message, change: impl FnOnce(&mut Message)) -> Vec<u8> {
    let mut answer = Message::response(question.metadata.id, question.metadata.op_code);
    answer.queries.clone_from(&question.queries);
    change(&mut answer);
    answer.to_vec().unwrap()
}

/// Starts a server on one UDP and TCP port. `tcp` builds the TCP response, including its length prefix.
async fn server(udp: Udp, tcp: fn(&Message) -> Vec<u8>) -> HostPort {
    let (listener, socket) = loop {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        if let Ok(socket) = UdpSocket::bind(listener.local_addr().unwrap()).await {
            break (listener, socket);
        }
    };
    let at = HostPort::new("127.0.0.1", listener.local_addr().unwrap().port());
    tokio::spawn(async move {
        let mut buffer = [0; 4096];
        loop {
            let (length, peer) = socket.recv_from(&mut buffer).await.unwrap();
            let question = Message::from_vec(&buffer[..length]).unwrap();
            for datagram in datagrams(udp, &question) {
                socket.send_to(&datagram, peer).await.unwrap();
            }
        }
    });
    tokio::spawn(async move {
        loop {
            let (mut stream, _) = listener.accept().await.unwrap();
            let mut buffer = vec![0; usize::from(stream.read_u16().await.unwrap())];
            stream.read_exact(&mut buffer).await.unwrap();
            stream.write_all(&tcp(&Message::from_vec(&buffer).unwrap())).await.unwrap();
        }
    });
    at
}

fn datagrams(udp: Udp, question: &Message) -> Vec<Vec<u8>> {
    let right = answer(question, |_| {});
    match udp {
        Udp::Answer => vec![right],
        Udp::Noise => vec![
            answer(question, |answer| answer.metadata.id ^= 1),
            question.to_vec().unwrap(),
            answer(question, |answer| answer.queries.clear()),
            vec![0; 5],
            Vec::new(),
            right,
        ],
        Udp::Truncated => vec![answer(question, |answer| answer.metadata.truncation = true)],
        Udp::Queries if question.metadata.op_code == OpCode::Query => vec![right],
        Udp::Queries | Udp::Silent => Vec::new(),
    }
}

fn framed(message: &[u8]) -> Vec<u8> {
    let mut framed = u16::try_from(message.len()).unwrap().to_be_bytes().to_vec();
    framed.extend_from_slice(message);
    framed
}

fn authoritative(question: &Message) -> Vec<u8> {
    framed(&answer(question, |answer| answer.metadata.authoritative = true))
}

#[tokio::test]
async fn the_answer_comes_over_udp() {
    let at = server(Udp::Answer, |_| Vec::new()).await;
    let ask = ask(10_000);
    let answer = SocketExchange::default().exchange(&at, &ask).await.unwrap();
    assert_eq!(answer.metadata.id, ask.message.metadata.id);
}

#[tokio::test]
async fn mismatched_datagrams_are_ignored() {
    let at = server(Udp::Noise, |_| Vec::new()).await;
    let answer = SocketExchange::default().exchange(&at, &ask(10_000)).await.unwrap();
    assert_eq!(answer.queries.len(), 1);
}

#[tokio::test]
async fn truncation_falls_back_to_tcp() {
    let at = server(Udp::Truncated, authoritative).await;
    let answer = SocketExchange::default().exchange(&at, &ask(10_000)).await.unwrap();
    assert!(answer.metadata.authoritative && !answer.metadata.truncation);
}

#[tokio::test]
async fn tcp_only_request() {
    let at = server(Udp::Silent, authoritative).await;
    let ask = DnsRequest { tcp: true, ..ask(10_000) };
    assert!(SocketExchange::default().exchange(&at, &ask).await.unwrap().metadata.authoritative);
}

#[tokio::test]
async fn bad_answers_over_tcp_are_typed() {
    let exchange = SocketExchange::default();
    let tcp = || DnsRequest { tcp: true, ..ask(10_000) };
    let garbage = server(Udp::Silent, |_| framed(&[1, 2, 3])).await;
    assert!(matches!(exchange.exchange(&garbage, &tcp()).await, Err(ExchangeError::BadAnswer { .. })));
    let other_id = server(Udp::Silent, |q| framed(&answer(q, |answer| answer.metadata.id ^= 1))).await;
    assert!(matches!(exchange.exchange(&other_id, &tcp()).await, Err(ExchangeError::BadAnswer { .. })));
    let cut = server(Udp::Silent, |_| vec![0, 99, 1, 2]).await;
    assert!(matches!(exchange.exchange(&cut, &tcp()).await, Err(ExchangeError::Io { .. })));
}

#[tokio::test]
async fn silent_server_times_out() {
    let at = server(Udp::Silent, |_| Vec::new()).await;
    let outcome = SocketExchange::default().exchange(&at, &ask(50)).await;
    assert!(matches!(outcome, Err(ExchangeError::TimedOut { .. })));
}

#[tokio::test]
async fn closed_port_fails_immediately() {
    let free = UdpSocket::bind("127.0.0.1:0").await.unwrap().local_addr().unwrap().port();
    let at = HostPort::new("127.0.0.1", free);
    let outcome = SocketExchange::default().exchange(&at, &ask(10_000)).await;
    assert!(matches!(outcome, Err(ExchangeError::Io { .. })), "{outcome:?}");
}

#[tokio::test]
async fn a_server_may_listen_on_one_of_its_addresses() {
    let at = server(Udp::Answer, |_| Vec::new()).await;
    let addresses = [[127, 0, 0, 2], [127, 0, 0, 1]].map(|host| SocketAddr::from((host, at.port)));
    let ask = ask(10_000);
    let question = ask.message.to_vec().unwrap();
    ask_any(&addresses, &[], &ask, &question, None).await.unwrap().unwrap();
    assert!(ask_any(&[], &[], &ask, &question, None).await.is_none());
}

#[tokio::test]
async fn silent_server_does_not_starve_others() {
    let exchange = Arc::new(SocketExchange::default());
    let silent = server(Udp::Silent, |_| Vec::new()).await;
    let first = exchange.exchange(&silent, &ask(10)).await;
    assert!(matches!(first, Err(ExchangeError::TimedOut { .. })), "{first:?}");
    let waiting: Vec<_> = (0..2 * MAX_SOCKETS)
        .map(|_| {
            let (exchange, silent) = (Arc::clone(&exchange), silent.clone());
            tokio::spawn(async move { exchange.exchange(&silent, &ask(60_000)).await })
        })
        .collect();
    while exchange.sockets.available_permits() > MAX_SOCKETS - MAX_SOCKETS_IF_SILENT {
        tokio::task::yield_now().await;
    }
    let good = server(Udp::Answer, |_| Vec::new()).await;
    assert!(exchange.exchange(&good, &ask(10_000)).await.is_ok());
    assert_eq!(exchange.sockets.available_permits(), MAX_SOCKETS - MAX_SOCKETS_IF_SILENT);
    waiting.iter().for_each(tokio::task::JoinHandle::abort);
}

#[tokio::test]
async fn ignored_notify_does_not_throttle_queries() {
    let exchange = Arc::new(SocketExchange::default());
    let at = server(Udp::Queries, |_| Vec::new()).await;
    let notify = |millis| {
        let mut ask = ask(millis);
        ask.message.metadata.op_code = OpCode::Notify;
        ask
    };
    assert!(exchange.exchange(&at, &notify(10)).await.is_err());
    let notifies: Vec<_> = (0..2 * MAX_SOCKETS_IF_SILENT)
        .map(|_| {
            let (exchange, at, request) = (Arc::clone(&exchange), at.clone(), notify(60_000));
            tokio::spawn(async move { exchange.exchange(&at, &request).await })
        })
        .collect();
    while exchange.sockets.available_permits() > MAX_SOCKETS - MAX_SOCKETS_IF_SILENT {
        tokio::task::yield_now().await;
    }
    assert!(exchange.exchange(&at, &ask(10_000)).await.is_ok());
    notifies.iter().for_each(tokio::task::JoinHandle::abort);
}

#[tokio::test]
async fn unsent_request_does_not_mark_server_silent() {
    let exchange = SocketExchange::default();
    let at = server(Udp::Answer, |_| Vec::new()).await;
    let all = exchange.sockets.acquire_many(u32::try_from(MAX_SOCKETS).unwrap()).await.unwrap();
    assert!(exchange.exchange(&at, &ask(10)).await.is_err());
    assert!(!exchange.server_state(&at, OpCode::Query).is_silent.load(Ordering::Relaxed));
    drop(all);
}

#[tokio::test]
async fn recursive_queries_neither_wait_nor_mark_the_resolver_silent() {
    let (exchange, at) = (SocketExchange::default(), server(Udp::Silent, |_| Vec::new()).await);
    let mut recursive = ask(10);
    recursive.message.metadata.recursion_desired = true;
    assert!(matches!(exchange.exchange(&at, &recursive).await, Err(ExchangeError::TimedOut { .. })));
    assert!(!exchange.server_state(&at, OpCode::Query).is_silent.load(Ordering::Relaxed));

    let _all = exchange.resolver_sockets.acquire_many(u32::try_from(MAX_SOCKETS).unwrap()).await.unwrap();
    let (client, target) = (super::super::AddressClient::default(), "example.org.".parse().unwrap());
    assert_eq!(client.look_up(&exchange, &[at], &target).await, None, "an unsent query is no failure");
}

#[tokio::test]
async fn notify_leaves_from_the_name_servers_address_first() {
    for (opcode, expected) in [
        (OpCode::Notify, &["127.0.0.7"][..]),
        (OpCode::Notify, &["127.0.0.7", "127.0.0.1"]),
        (OpCode::Query, &["127.0.0.1"]),
    ] {
        let (socket, exchange) = (UdpSocket::bind("127.0.0.1:0").await.unwrap(), SocketExchange::default());
        exchange.set_notify_sources(["::1", "0.0.0.0", "127.0.0.7"].map(|ip| ip.parse().unwrap()).to_vec());
        let (at, mut request) =
            (HostPort::new("127.0.0.1", socket.local_addr().unwrap().port()), ask(10_000));
        request.message.metadata.op_code = opcode;
        // Refuses all sources but the last.
        let secondary = async {
            for source in expected {
                let (_, peer) = socket.recv_from(&mut [0; 512]).await.unwrap();
                assert_eq!(peer.ip().to_string(), *source);
                let code = if Some(source) == expected.last() {
                    ResponseCode::NoError
                } else {
                    ResponseCode::Refused
                };
                let response = answer(&request.message, |response| response.metadata.response_code = code);
                socket.send_to(&response, peer).await.unwrap();
            }
        };
        let (response, served) =
            tokio::join!(exchange.exchange(&at, &request), timeout(request.timeout, secondary));
        served.unwrap();
        assert_eq!(response.unwrap().metadata.response_code, ResponseCode::NoError);
    }
}
