//! The limits of DNS over TLS, HTTPS and QUIC.

use bytes::Bytes;
use hickory_proto::op::{OpCode, ResponseCode};
use quinn::crypto::rustls::QuicClientConfig;
use rustls::{ClientConfig, RootCertStore};
use tokio::time::timeout;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

use super::super::certificate::Certificate;
use super::super::encrypted::EncryptedAddresses;
use super::*;

const STEP_TIMEOUT: Duration = Duration::from_secs(30);
const PATIENT: Limits = Limits { receive: Duration::from_secs(600), ..LIMITS };

struct Site {
    server: Server,
    client: ClientConfig,
}

impl Site {
    fn start(limits: Limits) -> Self {
        let folder = tempfile::tempdir().unwrap();
        let (cert, key) = (folder.path().join("cert.pem"), folder.path().join("key.pem"));
        let made = rcgen::generate_simple_self_signed([String::from("localhost")]).unwrap();
        std::fs::write(&cert, made.cert.pem()).unwrap();
        std::fs::write(&key, made.signing_key.serialize_pem()).unwrap();
        let certificate = Arc::new(Certificate::load(&cert, &key).unwrap()) as _;
        let any = &[SocketAddr::from(([127, 0, 0, 1], 0))];
        let listen = EncryptedAddresses { tls: any, https: any, quic: any };
        let server = Server::bind_encrypted(listen, &certificate, &responder([small()], InMemory), limits);
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).unwrap();
        let client = ClientConfig::builder_with_provider(ordain_net::tls::provider());
        let client = client.with_safe_default_protocol_versions().unwrap().with_root_certificates(roots);
        Self { server: server.unwrap(), client: client.with_no_client_auth() }
    }

    fn client_for(&self, protocol: &str) -> Arc<ClientConfig> {
        let mut config = self.client.clone();
        config.alpn_protocols = vec![protocol.into()];
        Arc::new(config)
    }

    async fn connect_tls(&self, protocol: &str) -> Option<TlsStream<TcpStream>> {
        let stream =
            TcpStream::connect(self.server.addresses()[usize::from(protocol == "h2")]).await.unwrap();
        let connector = TlsConnector::from(self.client_for(protocol));
        connector.connect("localhost".try_into().unwrap(), stream).await.ok()
    }

    async fn connect_quic(&self) -> Option<quinn::Connection> {
        let crypto = QuicClientConfig::try_from(self.client_for("doq")).unwrap();
        let endpoint = quinn::Endpoint::client(([127, 0, 0, 1], 0).into()).unwrap();
        let config = quinn::ClientConfig::new(Arc::new(crypto));
        endpoint.connect_with(config, self.server.addresses()[2], "localhost").unwrap().await.ok()
    }

    /// Returns the status and the body.
    async fn post(&self, path: &str, message: Vec<u8>) -> (u16, Bytes) {
        let (mut client, connection) =
            h2::client::handshake(self.connect_tls("h2").await.unwrap()).await.unwrap();
        let _connection = AbortOnDropHandle::new(tokio::spawn(connection));
        let head = hyper::Request::post(format!("https://localhost{path}"))
            .header("accept", "application/dns-message")
            .header("content-type", "application/dns-message");
        let (response, mut body) = client.send_request(head.body(()).unwrap(), false).unwrap();
        body.send_data(message.into(), true).unwrap();
        let mut response = response.await.unwrap();
        (
            response.status().as_u16(),
            response.body_mut().data().await.and_then(Result::ok).unwrap_or_default(),
        )
    }
}

#[tokio::test]
async fn protocols_share_one_limit_on_connections() {
    // One address gets half of them.
    let site = Site::start(Limits { connections: 6, ..PATIENT });
    let open = (site.connect_tls("dot").await.unwrap(), site.connect_tls("h2").await.unwrap());
    let over_quic = site.connect_quic().await.unwrap();
    assert!(site.connect_tls("dot").await.is_none());
    assert!(site.connect_tls("h2").await.is_none());
    assert!(site.connect_quic().await.is_none());

    over_quic.close(0_u32.into(), b"");
    let again = async {
        loop {
            if let Some(stream) = site.connect_tls("h2").await {
                return stream;
            }
        }
    };
    let _third = timeout(STEP_TIMEOUT, again).await.unwrap();
    drop(open);
    timeout(STEP_TIMEOUT, async { while site.connect_quic().await.is_none() {} }).await.unwrap();
}

#[tokio::test]
async fn stalled_connections_are_closed() {
    let site = Site::start(Limits { receive: Duration::from_secs(2), ..LIMITS });
    let mut without_preface = site.connect_tls("h2").await.unwrap();
    let (_client, idle_https) = h2::client::handshake(site.connect_tls("h2").await.unwrap()).await.unwrap();
    let (idle_quic, unfinished) = (site.connect_quic().await.unwrap(), site.connect_quic().await.unwrap());
    let (mut output, _input) = unfinished.open_bi().await.unwrap();
    output.write_all(&[0, 30, 0]).await.unwrap();
    let closed = async {
        drop(without_preface.read_to_end(&mut Vec::new()).await);
        drop(idle_https.await);
        for connection in [idle_quic, unfinished] {
            assert!(matches!(connection.closed().await, quinn::ConnectionError::ApplicationClosed(_)));
        }
    };
    timeout(STEP_TIMEOUT, closed).await.unwrap();
}

#[tokio::test]
async fn https_and_quic_carry_only_queries() {
    let site = Site::start(Limits { connections: 100, ..PATIENT });
    let over_quic = site.connect_quic().await.unwrap();
    for (kind, op_code, expected) in [
        ("SOA", OpCode::Query, ResponseCode::NoError),
        ("AXFR", OpCode::Query, ResponseCode::Refused),
        ("SOA", OpCode::Notify, ResponseCode::Refused),
        ("SOA", OpCode::Update, ResponseCode::Refused),
    ] {
        let mut message = question("example.org.", kind);
        (message.metadata.id, message.metadata.op_code) = (0, op_code);
        let (status, body) = site.post("/dns-query", message.to_vec().unwrap()).await;
        let response = Message::from_vec(&body).unwrap();
        assert_eq!(
            (status, response.metadata.op_code, response.metadata.response_code),
            (200, op_code, expected)
        );
        let (mut output, mut input) = over_quic.open_bi().await.unwrap();
        output.write_all(&framed(&message)).await.unwrap();
        output.finish().unwrap();
        assert_eq!(input.read_to_end(1000).await.unwrap()[2..], body);
    }
    for (path, length, expected) in [("/", 30, 400), ("/dns-query", 3, 400), ("/dns-query", 5000, 413)] {
        assert_eq!(site.post(path, vec![0; length]).await.0, expected, "{path} {length}");
    }
}
