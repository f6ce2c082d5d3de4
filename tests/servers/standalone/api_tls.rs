//! The API over TLS, and the renewal of its certificate.

use std::io::Read as _;
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use tokio::time::Instant;

use crate::support::http::try_request;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::rabbitmq::certificates;
use crate::support::server::run;
use crate::support::wait::LIMIT;

fn settings(folder: &Path, api: std::net::SocketAddr) -> String {
    let folder = folder.display();
    format!(
        "database.url = \"sqlite:{folder}/ordain.db\"\nmdns.listen = [\"{}\"]\napi.listen = [\"{api}\"]\n\
         api.client_request_timeout = \"2s\"\napi.tls_cert_file = \"{folder}/cert.pem\"\napi.tls_key_file = \"{folder}/key.pem\"\n",
        free_port()
    )
}

fn until(part: &Part, condition: impl Fn() -> bool) {
    let deadline = Instant::now() + LIMIT;
    while !condition() {
        assert!(Instant::now() < deadline, "{}", part.log());
        std::thread::sleep(Duration::from_millis(20));
    }
}

#[test]
fn api_speaks_only_tls_and_reloads_its_certificate() {
    let (folder, api) = (tempfile::tempdir().unwrap(), free_port());
    let (folder, url) = (folder.path(), format!("https://{api}"));
    let install =
        |from: &str, name: &str| std::fs::copy(folder.join(from).join(name), folder.join(name)).unwrap();
    for name in ["old", "new"] {
        certificates(&folder.join(name), api);
    }
    install("old", "cert.pem");
    install("old", "key.pem");
    let mut part = Part::start(folder, "all", "api,central,mdns,worker,producer", &settings(folder, api));
    part.until_ready();
    let client = |authority: &str, arguments: &[&str]| {
        let authority = folder.join(authority).join("ca.pem");
        run(&[arguments, &["--url", &url, "--ca-file", authority.to_str().unwrap()]].concat())
    };
    until(&part, || client("old", &["zone", "list"]).is_ok());
    let zone = client("old", &["zone", "create", "example.org", "--wait", "--json"]).unwrap();
    assert!(zone.contains(&format!("\"{url}/v2/zones/")), "{zone}");
    assert!(client("new", &["zone", "list"]).unwrap_err().contains("certificate"));
    assert!(try_request(api, "GET", "/v2/zones", "").is_none());

    // Another implementation, which would prefer HTTP/2, on one connection.
    let mut curl = Command::new("curl");
    curl.args([
        "--silent",
        "--fail",
        "--noproxy",
        "*",
        "--write-out",
        "<%{http_version} %{num_connects}>",
        "--cacert",
    ]);
    let output = curl.arg(folder.join("old/ca.pem")).args([&url, &url]).output().unwrap();
    let output = String::from_utf8(output.stdout).unwrap();
    assert!(output.contains("<1.1 1>") && output.ends_with("<1.1 0>"), "{output}");

    // A client that never starts the handshake is disconnected.
    let mut silent = TcpStream::connect(api).unwrap();
    silent.set_read_timeout(Some(LIMIT)).unwrap();
    assert_eq!(silent.read(&mut [0]).unwrap(), 0);

    install("new", "cert.pem");
    part.signal("-HUP");
    until(&part, || part.log().contains("cannot be used with cert_file"));
    client("old", &["zone", "list"]).unwrap();
    let check = run(&["config", "check", "--config", part.config().to_str().unwrap()]);
    assert!(check.unwrap_err().contains("api.tls_key_file"));
    install("new", "key.pem");
    part.signal("-HUP");
    until(&part, || client("new", &["zone", "list"]).is_ok());

    part.stop();
}

#[test]
fn certificate_and_key_need_each_other() {
    let folder = tempfile::tempdir().unwrap();
    let file = folder.path().join("ordain.toml");
    std::fs::write(&file, "api.tls_key_file = \"key.pem\"").unwrap();
    let error = run(&["config", "check", "--config", file.to_str().unwrap()]).unwrap_err();
    assert!(error.contains("api.tls_cert_file: is required with tls_key_file"), "{error}");
}

#[test]
fn client_trusts_a_self_signed_certificate_that_is_its_ca_file() {
    let (folder, api) = (tempfile::tempdir().unwrap(), free_port());
    let (folder, url) = (folder.path(), format!("https://{api}"));
    // The second key stays, for the server.
    for name in ["other.pem", "cert.pem"] {
        let request = "req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -keyout key.pem -subj /CN=dns \
                       -addext subjectAltName=IP:127.0.0.1 -out";
        let made = Command::new("openssl").args(request.split(' ')).arg(name).current_dir(folder).output();
        assert!(made.unwrap().status.success());
    }
    let mut part = Part::start(folder, "all", "api,central,mdns,worker,producer", &settings(folder, api));
    part.until_ready();
    let list =
        |name: &str| run(&["zone", "list", "--url", &url, "--ca-file", folder.join(name).to_str().unwrap()]);
    until(&part, || list("cert.pem").is_ok());
    assert!(list("other.pem").unwrap_err().contains("certificate"));
    part.stop();
}
