//! The REST API and the health port on real listeners: slow clients, malformed and oversized requests, connection counts and graceful
//! shutdown.

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use ordain::actors::central::api::Central;
use ordain::actors::central::api::tasks::{ExportPart, ReadExport};
use ordain::actors::central::api::zones::FindZones;
use ordain::internal::actors::api::FrontEnd as _;
use ordain::internal::http::{
    Api, ApiDependencies, ApiServer, ApiSettings, Authentication, HealthCheck, HealthServer, ServerHandle,
};
use ordain::transport::{Fake, Faked, InProcess, run_threaded};
use ordain_config::Settings;
use ordain_domain::auth::policy::{Policy, PolicyInForce};
use ordain_domain::page::Page;
use ordain_remote::neutron::Neutron;
use ordain_runtime::telemetry::Telemetry;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpSocket, TcpStream};
use tokio::time::timeout;

/// Timeout for each step of a test.
const STEP_TIMEOUT: Duration = Duration::from_secs(20);

struct Listening {
    api: Arc<Api>,
    at: SocketAddr,
    handle: ServerHandle,
    served: tokio::task::JoinHandle<std::io::Result<()>>,
    _central: Faked,
}

async fn listen(settings: ApiSettings) -> Listening {
    let transport = InProcess::through_codec();
    let central = Fake::<Central>::on(|_: FindZones| Ok(Page { items: Vec::new(), total: Some(0) }))
        .and(|_: ReadExport| Ok(ExportPart { text: "; file".into(), next: None }))
        .mount(&transport)
        .await
        .unwrap();
    let dependencies = ApiDependencies {
        central: transport.service_ref(),
        producer: None,
        mdns: None,
        policy: PolicyInForce::new(Policy::defaults().unwrap()).into(),
        auth: Authentication::none(),
        oidc: None,
        neutron: Neutron::new(Settings::default().neutron, tokio::runtime::Handle::current()).unwrap(),
        health: HealthCheck::default(),
        telemetry: Telemetry::default(),
    };
    let open_to_all = Settings::from_tree(serde_json::json!({"auth": {"strategy": "none"}})).unwrap();
    let mut api = Api::from_settings(&open_to_all, dependencies);
    api.settings = settings;
    let api = Arc::new(api);
    let loopback = SocketAddr::from(([127, 0, 0, 1], 0));
    let server = ApiServer::bind(&api, &[loopback], 1, Duration::from_secs(5)).unwrap();
    let (at, handle) = (*server.addresses().first().unwrap(), server.handle());
    let served = tokio::task::spawn_local(server.run());
    Listening { api, at, handle, served, _central: central }
}

fn short_timeouts() -> ApiSettings {
    ApiSettings { client_timeout: Duration::from_millis(300), ..ApiSettings::default() }
}

/// Sends `request` and reads until the server closes the connection.
async fn exchange(at: SocketAddr, request: &[u8]) -> String {
    let mut stream = TcpStream::connect(at).await.unwrap();
    stream.write_all(request).await.unwrap();
    everything(&mut stream).await
}

async fn everything(stream: &mut TcpStream) -> String {
    let mut answer = Vec::new();
    // A connection reset also counts as closed.
    let _ = timeout(STEP_TIMEOUT, stream.read_to_end(&mut answer)).await.unwrap();
    String::from_utf8_lossy(&answer).into_owned()
}

fn status(answer: &str) -> &str {
    answer.split(' ').nth(1).unwrap_or_default()
}

const PLAIN: &[u8] = b"GET /v2/zones HTTP/1.1\r\nHost: dns.example\r\nConnection: close\r\n\r\n";

#[test]
fn request_is_served_over_tcp() {
    run_threaded(async {
        let server = listen(ApiSettings::default()).await;
        let answer = exchange(server.at, PLAIN).await;
        assert_eq!(status(&answer), "200");
        assert!(answer.contains(
            r#"{"zones":[],"links":{"self":"http://dns.example/v2/zones"},"metadata":{"total_count":0}}"#
        ));
        let old = exchange(server.at, b"GET / HTTP/1.0\r\n\r\n").await;
        assert!(
            old.contains("http://127.0.0.1:9001/v2"),
            "without a host the configured base is used: {old}"
        );
    });
}

#[test]
fn server_survives_malformed_requests() {
    run_threaded(async {
        let server = listen(short_timeouts()).await;
        for request in [
            &b"\x16\x03\x01\x02\x00\x01\x00\x01\xfc\x03\x03"[..],
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n",
            b"GET\r\n\r\n",
            b"GET /v2/zones HTTP/9.9\r\n\r\n",
            b"GET /v2/zones HTTP/1.1\r\nHost: a\r\nContent-Length: x\r\n\r\n",
            b"GET /v2/zones HTTP/1.1\r\nHost: a\r\nContent-Length: 1\r\nTransfer-Encoding: chunked\r\n\r\n",
            b"GET /\xff\xfe HTTP/1.1\r\nHost: a\r\n\r\n",
            b"GET /%zz%00 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n",
            b"POST /v2/zones HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
            b"\0\0\0\0\0\0\0\0\r\n\r\n",
        ] {
            let answer = exchange(server.at, request).await;
            assert!(!answer.starts_with("HTTP/1.1 2"), "{answer}");
        }
        let many = format!("GET /v2/zones HTTP/1.1\r\n{}\r\n", "X: y\r\n".repeat(50_000));
        assert!(!exchange(server.at, many.as_bytes()).await.starts_with("HTTP/1.1 2"));
        assert_eq!(status(&exchange(server.at, PLAIN).await), "200");
    });
}

#[test]
fn slow_clients_are_cut_off() {
    run_threaded(async {
        let server = listen(short_timeouts()).await;
        let silent = exchange(server.at, b"").await;
        assert!(silent.is_empty() || status(&silent) == "408", "{silent}");
        let half_a_head = exchange(server.at, b"GET /v2/zones HTTP/1.1\r\nHost:").await;
        assert_eq!(status(&half_a_head), "408");
        let head = "POST /v2/zones HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 50\r\n\r\n{";
        let half_a_body = exchange(server.at, head.as_bytes()).await;
        assert_eq!(status(&half_a_body), "408");
    });
}

#[test]
fn stalled_keep_alive_connection_is_closed() {
    run_threaded(async {
        let settings = ApiSettings { keep_alive: Duration::from_millis(300), ..short_timeouts() };
        let server = listen(settings).await;
        // On a busy machine the short request timeout can expire before the first request is read.
        let served = async {
            loop {
                let mut stream = TcpStream::connect(server.at).await.unwrap();
                stream.write_all(b"GET /v2/zones HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
                let mut first = [0; 12];
                stream.read_exact(&mut first).await.unwrap();
                if &first != b"HTTP/1.1 408" {
                    assert_eq!(&first, b"HTTP/1.1 200");
                    return stream;
                }
            }
        };
        let mut stream = timeout(STEP_TIMEOUT, served).await.unwrap();
        stream.write_all(b"GET /v2/zones HTTP/1.1\r\nHost:").await.unwrap();
        // The server sends the rest of the first response, then closes.
        everything(&mut stream).await;
    });
}

fn listen_for_health_checks() -> SocketAddr {
    let server = HealthServer::bind(&HealthCheck::default(), &[([127, 0, 0, 1], 0).into()]).unwrap();
    let at = server.addresses()[0];
    tokio::task::spawn_local(server.run());
    at
}

/// Repeats `request` on one connection and reads nothing, until the server closes it.
async fn assert_unread_responses_end_the_connection(at: SocketAddr, request: &str) {
    // Far more than the buffers of both sockets hold.
    const MAX_BYTES: usize = 64 << 20;
    let socket = TcpSocket::new_v4().unwrap();
    socket.set_recv_buffer_size(4096).unwrap();
    let (mut stream, batch) = (socket.connect(at).await.unwrap(), request.repeat(100));
    for _ in 0..MAX_BYTES / batch.len() {
        let written = timeout(3 * STEP_TIMEOUT, stream.write_all(batch.as_bytes())).await;
        assert!(written.is_ok(), "the server keeps a stalled connection");
        if written.unwrap().is_err() {
            return;
        }
    }
    panic!("the server keeps reading from a client that reads nothing");
}

#[test]
fn api_closes_a_connection_whose_empty_responses_are_not_read() {
    run_threaded(async {
        let (keep_alive, client_timeout) = (Duration::from_secs(2), Duration::from_secs(2));
        let server = listen(ApiSettings { keep_alive, client_timeout, ..ApiSettings::default() }).await;
        assert_unread_responses_end_the_connection(
            server.at,
            "OPTIONS /v2/zones HTTP/1.1\r\nHost: a\r\n\r\n",
        )
        .await;
        assert_eq!(status(&exchange(server.at, PLAIN).await), "200");
    });
}

#[test]
fn health_port_closes_a_connection_whose_responses_are_not_read() {
    run_threaded(async {
        let request = "GET /healthcheck HTTP/1.1\r\nHost: a\r\n\r\n";
        assert_unread_responses_end_the_connection(listen_for_health_checks(), request).await;
    });
}

#[test]
fn unfinished_requests_do_not_fill_the_health_port() {
    run_threaded(async {
        let (at, mut stalled) = (listen_for_health_checks(), Vec::new());
        // As many as the port serves concurrently.
        for _ in 0..256 {
            let mut stream = TcpStream::connect(at).await.unwrap();
            stream.write_all(b"GET /healthcheck HTTP/1.1\r\nHost: a\r\n\r\n").await.unwrap();
            timeout(STEP_TIMEOUT, stream.read_exact(&mut [0; 12])).await.unwrap().unwrap();
            stream.write_all(b"GET /hea").await.unwrap();
            stalled.push(stream);
        }
        let request = b"GET /healthcheck HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
        assert_eq!(status(&exchange(at, request).await), "200");
    });
}

/// A panic in the connection's task would close it without a response.
#[test]
fn huge_header_name_gets_an_error_response() {
    run_threaded(async {
        let server = listen(ApiSettings::default()).await;
        let request = format!("GET /v2/zones HTTP/1.1\r\nHost: a\r\n{}: b\r\n\r\n", "a".repeat(70_000));
        for at in [server.at, listen_for_health_checks()] {
            let answer = exchange(at, request.as_bytes()).await;
            assert!(status(&answer).starts_with('4'), "{answer}");
        }
    });
}

#[test]
fn body_limit_applies_to_declared_and_actual_size() {
    run_threaded(async {
        let server = listen(ApiSettings::default()).await;
        let head = "POST /v2/zones HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\n";
        let announced = exchange(server.at, format!("{head}Content-Length: 114689\r\n\r\n").as_bytes()).await;
        assert_eq!(status(&announced), "413");
        assert!(announced.contains(r#""type":"request_too_large""#), "{announced}");
        let chunk = format!("8000\r\n{}\r\n", "x".repeat(0x8000)).repeat(4);
        let streamed =
            format!("{head}Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n{chunk}0\r\n\r\n");
        assert_eq!(status(&exchange(server.at, streamed.as_bytes()).await), "413");
    });
}

#[test]
fn withdrawn_api_closes_connections_after_response() {
    run_threaded(async {
        let server = listen(ApiSettings::default()).await;
        let kept = b"GET /v2/zones HTTP/1.1\r\nHost: a\r\n\r\n";
        let mut stream = TcpStream::connect(server.at).await.unwrap();
        stream.write_all(kept).await.unwrap();
        let mut first = [0; 12];
        timeout(STEP_TIMEOUT, stream.read_exact(&mut first)).await.unwrap().unwrap();
        let traffic = server.api.traffic();
        assert_eq!((traffic.connections, traffic.under_way, traffic.answered), (1, 0, 1));

        server.api.admit(false);
        stream.write_all(kept).await.unwrap();
        let second = everything(&mut stream).await;
        assert!(second.contains("HTTP/1.1 200"), "{second}");
        assert!(second.to_lowercase().contains("connection: close"), "{second}");
        let closed = async {
            while server.api.traffic().connections > 0 {
                tokio::task::yield_now().await;
            }
        };
        timeout(STEP_TIMEOUT, closed).await.unwrap();
        let health = exchange(server.at, b"GET /healthcheck HTTP/1.1\r\nHost: a\r\n\r\n").await;
        assert_eq!(status(&health), "503");
    });
}

#[test]
fn shutdown_finishes_in_flight_requests() {
    run_threaded(async {
        let server = listen(ApiSettings::default()).await;
        let mut in_flight = TcpStream::connect(server.at).await.unwrap();
        let body = br#"{"name": "x"}"#;
        let head = "POST /v2/zones HTTP/1.1\r\nHost: a\r\nContent-Type: application/json\r\nContent-Length: 13\r\n\r\n";
        in_flight.write_all(head.as_bytes()).await.unwrap();
        // Once a second request is answered, the server has accepted the first.
        assert_eq!(status(&exchange(server.at, PLAIN).await), "200");
        let stopping = tokio::task::spawn_local({
            let handle = server.handle.clone();
            async move { handle.stop(true).await }
        });
        tokio::task::yield_now().await;
        in_flight.write_all(body).await.unwrap();
        assert_eq!(status(&everything(&mut in_flight).await), "400");
        timeout(STEP_TIMEOUT, stopping).await.unwrap().unwrap();
        timeout(STEP_TIMEOUT, server.served).await.unwrap().unwrap().unwrap();
        assert!(TcpStream::connect(server.at).await.is_err());
    });
}

#[test]
fn stalled_sign_in_times_out() {
    run_threaded(async {
        let server = listen(short_timeouts()).await;
        let request = b"POST /identity/v3/auth/tokens HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\n{";
        assert_eq!(status(&exchange(server.at, request).await), "408");
    });
}

#[test]
fn export_has_chunks_or_for_http_1_0_a_length() {
    run_threaded(async {
        let server = listen(ApiSettings::default()).await;
        let path = format!("/v2/zones/tasks/exports/{}/export", uuid::Uuid::nil());
        for (version, connection, body) in
            [("1.0", "close", "; file"), ("1.1", "close", "6\r\n; file\r\n0\r\n\r\n")]
        {
            let request = format!("GET {path} HTTP/{version}\r\nHost: a\r\nConnection: {connection}\r\n\r\n");
            let answer = exchange(server.at, request.as_bytes()).await;
            assert_eq!(answer.split_once("\r\n\r\n").unwrap().1, body, "{answer}");
            assert_eq!(answer.contains("chunked"), version == "1.1", "{answer}");
            assert_eq!(answer.contains("content-length: 6"), version == "1.0", "{answer}");
        }
    });
}
