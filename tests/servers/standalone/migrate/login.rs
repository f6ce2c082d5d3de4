//! The source's URL: TLS, sockets, timeouts and authentication plugins.

use std::io::{Read as _, Write as _};
use std::net::TcpListener;
use std::path::Path;

use super::{Move, assert_lines};
use crate::support::ports::free_port;
use crate::support::rabbitmq::certificates;
use crate::support::version_1;

const READ: &str = " 6 zones\n";

impl Move {
    async fn with_tls(folder: &Path, certificate: &str, key: &str) -> Self {
        let option = |name: &str, file: &str| format!("--ssl-{name}={}", folder.join(file).display());
        Self::with(None, &[&option("cert", certificate), &option("key", key)]).await
    }

    /// A dry run with these parameters prints `text`, and succeeds only if that is [`READ`].
    #[track_caller]
    fn expect(&self, parameters: &str, text: &str) -> String {
        let url = format!("{}&{parameters}", self.source.reader_url());
        let output = self.migrate_from(&url, (text != READ).into(), &["--dry-run"]);
        assert_lines(&output, &[text]);
        output
    }
}

#[tokio::test]
async fn tls_is_used_if_offered_and_verified_if_asked_for() {
    let keys = tempfile::tempdir().unwrap();
    certificates(keys.path(), free_port());
    let moved = Move::with_tls(keys.path(), "cert.pem", "key.pem").await;
    moved.source.run("ALTER USER reader REQUIRE SSL").await;
    let ca = keys.path().join("ca.pem");
    moved.expect("", READ);
    moved.expect("ssl_verify_cert=false", READ);
    moved.expect("ssl_disabled=true", "the connection has no TLS");
    moved.expect(&format!("ssl_ca={}&connect_timeout=10&read_timeout=5", ca.display()), READ);
    for verifying in ["ssl=true", "ssl_verify_cert=true", "ssl_verify_identity=true"] {
        moved.expect(verifying, "name the file of its authority in ssl_ca");
    }
    let url = format!("{}&ssl_verify_cert=true", moved.source.reader_url());
    let output = moved.command(&url, &["--dry-run"]).env("SSL_CERT_FILE", &ca).output().unwrap();
    assert!(output.status.success(), "{output:?}");
}

#[tokio::test]
async fn name_check_can_be_turned_off_but_the_issuer_is_still_checked() {
    let (keys, others) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    certificates(keys.path(), free_port());
    certificates(others.path(), free_port());
    // Without a subjectAltName, as the certificate that MySQL makes for itself.
    std::fs::write(keys.path().join("names"), "basicConstraints=CA:FALSE\n").unwrap();
    let sign =
        "x509 -req -in request.pem -CA ca.pem -CAkey ca-key.pem -set_serial 2 -extfile names -out cert.pem";
    let signed =
        std::process::Command::new("openssl").current_dir(keys.path()).args(sign.split(' ')).output();
    assert!(signed.unwrap().status.success());
    let moved = Move::with_tls(keys.path(), "cert.pem", "key.pem").await;
    moved.source.run("ALTER USER reader REQUIRE SSL").await;
    let ca = |folder: &Path| format!("ssl_ca={}/ca.pem", folder.display());
    moved.expect(&ca(keys.path()), "add ssl_check_hostname=false");
    moved.expect(&format!("{}&ssl_check_hostname=false", ca(keys.path())), READ);
    moved.expect(&format!("{}&ssl_check_hostname=false", ca(others.path())), "invalid peer certificate");
}

#[tokio::test]
async fn only_a_url_without_tls_parameters_falls_back_to_plain_text() {
    let keys = tempfile::tempdir().unwrap();
    version_1::issue(keys.path(), "server", "localhost", "server");
    let moved = Move::with_tls(keys.path(), "server.pem", "server.key").await;
    assert_lines(&moved.expect("", READ), &["warning: source: is read in plain text, as TLS failed"]);
    moved.expect("ssl_verify_cert=false", "X.509 version 1 is not supported");
}

#[tokio::test]
async fn server_without_tls_is_read_by_socket_and_with_ed25519() {
    let moved = Move::with(None, &["--skip-ssl"]).await;
    moved.expect(&format!("unix_socket={}", moved.source.socket()), READ);
    moved.expect("ssl_check_hostname=false", "Client asked for SSL");
    moved.expect("read_default_file=my.cnf", "invalid --from: the parameter read_default_file");
    let plugin =
        "INSTALL SONAME 'auth_ed25519'; ALTER USER reader IDENTIFIED VIA ed25519 USING PASSWORD('se/cr#et')";
    moved.source.run(plugin).await;
    moved.expect("", READ);
}

/// Answers one login as MySQL does for a user with `sha256_password`, which MariaDB lacks.
fn ask_for_sha256_password(listener: &TcpListener) {
    answer_login(listener, b"\xfesha256_password\0abcdefghijklmnopqrst\0");
}

fn deny_login(listener: &TcpListener) {
    answer_login(listener, b"\xff\x15\x04#28000Access denied");
}

/// Greets one client, and answers its login with `packet`.
fn answer_login(listener: &TcpListener, packet: &[u8]) {
    let (mut client, _) = listener.accept().unwrap();
    let mut exchange = |sequence: u8, parts: &[&[u8]]| {
        let payload = parts.concat();
        client
            .write_all(&[&[payload.len().try_into().unwrap(), 0, 0, sequence], payload.as_slice()].concat())
            .unwrap();
        let _reply = client.read(&mut [0; 1024]);
    };
    // Protocol 4.1 with authentication plugins, and without TLS.
    let capabilities = b"\x09\xa2\x21\x02\x00\x08\x00\x15";
    let start = b"\x0a8.0.40\0\x01\0\0\0abcdefgh\0";
    exchange(0, &[start, capabilities, &[0; 10], b"ijklmnopqrst\0mysql_native_password\0"]);
    exchange(2, &[packet]);
}

#[tokio::test]
async fn refused_login_is_repeated_once() {
    let moved = Move::new().await;
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("mysql://reader:hunter2@{}/designate?ssl_disabled=1", listener.local_addr().unwrap());
    let server = std::thread::spawn(move || {
        for answer in [deny_login, ask_for_sha256_password, deny_login, deny_login] {
            answer(&listener);
        }
    });
    for last_answer in ["sha256_password is not supported", "Access denied"] {
        assert_lines(&moved.migrate_from(&url, 1, &["--dry-run"]), &[last_answer]);
    }
    server.join().unwrap();
}

#[tokio::test]
async fn unsupported_plugin_and_silent_server_are_explained() {
    let (moved, listener) = (Move::new().await, TcpListener::bind("127.0.0.1:0").unwrap());
    let url = format!("mysql://reader:hunter2@{}/designate?ssl_disabled=1", listener.local_addr().unwrap());
    let server = std::thread::spawn(move || {
        ask_for_sha256_password(&listener);
        listener
    });
    let advice = "the authentication plugin sha256_password is not supported; create a user with SELECT";
    assert_lines(&moved.migrate_from(&url, 1, &["--dry-run"]), &[advice]);
    let _silent = server.join().unwrap();
    let output = moved.migrate_from(&format!("{url}&connect_timeout=1"), 1, &["--dry-run"]);
    assert_lines(
        &output,
        &["cannot read the source database: designate at 127.0.0.1 port", "no response within 1 s"],
    );
}
