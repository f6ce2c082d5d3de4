//! Version 1 certificates, and servers that begin with the TLS handshake.

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;

use ordain_store::{Store, StoreError};
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use rustls::{ServerConfig, SupportedProtocolVersion};
use tokio::io::copy_bidirectional;
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsAcceptor;

use crate::support::postgres::Postgres;
use crate::support::version_1;

/// The TLS version of a new session, or `none`.
async fn session(url: &str) -> Result<String, StoreError> {
    let sql = "SELECT coalesce(version, 'none') AS version FROM pg_stat_ssl WHERE pid = pg_backend_pid()";
    let store = Store::open(url).await?;
    store.read(|tx| tx.query(sql.into(), Vec::new())).await?.remove(0).text("version")
}

#[tokio::test]
async fn version_1_certificates_encrypt_but_do_not_verify() {
    let postgres = Postgres::start(&["ssl_ca_file=../ca.pem"]);
    let authority = postgres.authority();
    let folder = authority.parent().unwrap();
    postgres.client("postgres").await.batch_execute("CREATE ROLE localhost LOGIN").await.unwrap();
    version_1::issue(folder, "server", "localhost", "ca");
    let url = |user: &str, query: &str| {
        format!("postgresql://{user}@localhost:{}/postgres?hostaddr=127.0.0.1&{query}", postgres.port())
    };
    let identity = |key: &str| format!("sslcert={0}/server.pem&sslkey={0}/{key}", folder.display());
    for version in ["TLSv1.2", "TLSv1.3"] {
        let limit = format!("ALTER SYSTEM SET ssl_max_protocol_version = '{version}'");
        postgres.client("postgres").await.batch_execute(&limit).await.unwrap();
        postgres.stop();
        postgres.start_again();
        assert_eq!(session(&url("ordain", "")).await.unwrap(), version);
        assert_eq!(session(&url("ordain", "sslmode=require")).await.unwrap(), version);
        assert_eq!(session(&url("localhost", &identity("server.key"))).await.unwrap(), version);
        for mode in ["require", "verify-ca", "verify-full"] {
            let verifying = url("ordain", &format!("sslmode={mode}&sslrootcert={}", authority.display()));
            let error = session(&verifying).await.unwrap_err().to_string();
            assert!(error.contains("invalid peer certificate"), "{error}");
        }
    }
    let error = session(&url("localhost", &identity("ca.key"))).await.unwrap_err().to_string();
    assert!(error.contains("sslcert and sslkey"), "{error}");
}

/// Ends TLS in front of `postgres`. As PostgreSQL 17 does after a direct handshake, it requires the ALPN protocol.
async fn direct_tls(
    postgres: &Postgres,
    [certificate, key]: [&Path; 2],
    version: &'static SupportedProtocolVersion,
) -> SocketAddr {
    let provider = ordain_net::tls::provider();
    let key = provider.key_provider.load_private_key(PrivateKeyDer::from_pem_file(key).unwrap()).unwrap();
    let identity = CertifiedKey::new(vec![CertificateDer::from_pem_file(certificate).unwrap()], key);
    let builder = ServerConfig::builder_with_provider(provider).with_protocol_versions(&[version]).unwrap();
    let mut config =
        builder.with_no_client_auth().with_cert_resolver(Arc::new(SingleCertAndKey::from(identity)));
    config.alpn_protocols = vec![b"postgresql".to_vec()];
    let (acceptor, port) = (TlsAcceptor::from(Arc::new(config)), postgres.port());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            let Ok(mut client) = acceptor.accept(client).await else { continue };
            if client.get_ref().1.alpn_protocol().is_some() {
                let mut server = TcpStream::connect(("127.0.0.1", port)).await.unwrap();
                tokio::spawn(async move { copy_bidirectional(&mut client, &mut server).await });
            }
        }
    });
    address
}

#[tokio::test]
async fn direct_handshake_names_the_protocol_and_checks_the_signature() {
    let (postgres, folder) = (Postgres::shared(), tempfile::tempdir().unwrap());
    version_1::issue(folder.path(), "own", "localhost", "own");
    version_1::issue(folder.path(), "other", "localhost", "other");
    let file = |name: &str| folder.path().join(name);
    for version in rustls::ALL_VERSIONS {
        let connect = async |key: &str| {
            let address = direct_tls(postgres, [&file("own.pem"), &file(key)], version).await;
            session(&format!("postgresql://ordain@{address}/postgres?sslmode=require&sslnegotiation=direct"))
                .await
        };
        connect("own.key").await.unwrap();
        let error = connect("other.key").await.unwrap_err().to_string();
        assert!(error.contains("BadSignature"), "{error}");
    }
}
