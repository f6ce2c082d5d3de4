//! DNS over TLS, HTTPS and QUIC, queried with kdig.

use std::io::{Read as _, Write as _};
use std::net::SocketAddr;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::Duration;

use serde_json::json;
use tokio::time::Instant;

use crate::support::client::Client as _;
use crate::support::ports::free_port;
use crate::support::rabbitmq::certificates;
use crate::support::server::{Server, run};
use crate::support::wait::LIMIT;

/// Returns the response code, flags and records of an answer, or kdig's error.
fn kdig(at: SocketAddr, options: &[&str]) -> Result<Vec<String>, String> {
    let (server, port) = (format!("@{}", at.ip()), at.port().to_string());
    let mut command = Command::new("kdig");
    let output =
        command.args([&server, "-p", &port, "+timeout=30", "+nopadding"]).args(options).output().unwrap();
    let text = String::from_utf8(output.stdout).unwrap();
    if !output.status.success() || !text.contains("->>HEADER<<-") {
        return Err(String::from_utf8(output.stderr).unwrap());
    }
    let kept = |line: &&str| {
        !line.starts_with(';') || ["HEADER", "Flags", "Version"].iter().any(|word| line.contains(word))
    };
    let lines = text.lines().filter(kept).filter(|line| !line.is_empty());
    Ok(lines.map(|line| line.split("; id:").next().unwrap().to_owned()).collect())
}

/// Asks for a type of `example.org.` with one TLS version, and returns the code of the first response.
fn rcode_through_openssl(at: SocketAddr, version: &str, kind: u8) -> u8 {
    let mut client = Command::new("openssl")
        .args(["s_client", "-quiet", version, "-connect", &at.to_string()])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    let header = [29_u16, 7, 0, 1, 0, 0, 0].map(u16::to_be_bytes);
    let query = [header.as_flattened(), b"\x07example\x03org\0", &[0, kind, 0, 1]].concat();
    client.stdin.as_mut().unwrap().write_all(&query).unwrap();
    let mut start = [0; 6];
    let read = client.stdout.as_mut().unwrap().read_exact(&mut start);
    client.kill().unwrap();
    client.wait().unwrap();
    read.unwrap();
    start[5] & 0xf
}

fn settings(folder: &Path, [tls, https, quic]: [SocketAddr; 3]) -> String {
    format!(
        "mdns.answer_queries = true\n[mdns.tls]\ncert_file = \"{0}/cert.pem\"\nkey_file = \"{0}/key.pem\"\n\
         listen_tls = [\"{tls}\"]\nlisten_https = [\"{https}\"]\nlisten_quic = [\"{quic}\"]\n",
        folder.display()
    )
}

#[test]
fn encrypted_answers_equal_those_over_udp() {
    let folder = tempfile::tempdir().unwrap();
    let (tls_folder, ports) = (folder.path().join("tls"), [(); 3].map(|()| free_port()));
    certificates(&tls_folder, ports[0]);
    let server = Server::serve_natively(folder.path(), &settings(&tls_folder, ports));
    let zone = json!({"name": "example.org.", "email": "admin@example.org"});
    let zone = format!("/v2/zones/{}", server.post("/v2/zones", &zone).is(202)["id"].as_str().unwrap());
    let sets = [
        ("www", "A", "192.0.2.1"),
        ("alias", "CNAME", "www.example.org."),
        ("mail", "MX", "10 www.example.org."),
        ("_sip._tcp", "SRV", "0 5 5060 www.example.org."),
        ("caa", "CAA", "0 issue ca.example.net"),
        ("*.wild", "TXT", "\"two\" \"strings\""),
        ("child", "NS", "ns.example.net."),
    ];
    for (label, kind, data) in sets {
        let set = json!({"name": format!("{label}.example.org."), "type": kind, "records": [data]});
        server.post(&format!("{zone}/recordsets"), &set).is(202);
    }
    server.until_status(&zone, "ACTIVE");

    let plain = SocketAddr::from(([127, 0, 0, 1], server.dns().port));
    let trusted = format!("+tls-ca={}/ca.pem", tls_folder.display());
    // The protocol comes last, because the other options switch to TCP.
    let secure = |at: usize, query: &[&str]| {
        kdig(
            ports[at],
            &[&[&trusted, "+tls-hostname=localhost", ["+tls", "+https", "+quic"][at]], query].concat(),
        )
    };
    let queries = [
        ("example.org SOA +edns", "admin.example.org."),
        ("WwW.example.org A +edns", "192.0.2.1"),
        ("alias.example.org A +edns", "192.0.2.1"),
        ("mail.example.org MX +edns", "10 www.example.org."),
        ("_sip._tcp.example.org SRV +edns", "5060 www.example.org."),
        ("caa.example.org CAA +dnssec", "ca.example.net"),
        ("any.wild.example.org TXT +edns", "\"two\" \"strings\""),
        ("below.child.example.org A +edns", "ns.example.net."),
        ("www.example.org AAAA +edns", "ANSWER: 0; AUTHORITY: 1"),
        ("missing.example.org A +edns", "NXDOMAIN"),
        ("example.com A +edns", "REFUSED"),
        ("example.org SOA +edns=1", "BADVERS"),
    ];
    for (query, expected) in queries {
        let query: Vec<&str> = query.split(' ').collect();
        let over_udp = kdig(plain, &query).unwrap();
        assert!(over_udp.concat().contains(expected), "{query:?}: {over_udp:#?}");
        for at in 0..3 {
            assert_eq!(secure(at, &query).as_ref(), Ok(&over_udp), "{query:?} on listener {at}");
        }
    }
    assert!(secure(1, &["example.org", "AXFR"]).unwrap_err().contains("REFUSED"));
    // TLS 1.2 carries queries, but no transfers.
    for (version, kind, rcode) in [("-tls1_3", 252, 0), ("-tls1_2", 252, 5), ("-tls1_2", 6, 0)] {
        assert_eq!(rcode_through_openssl(ports[0], version, kind), rcode, "{version} {kind}");
    }

    // A certificate from a new authority is trusted only once the server has loaded it.
    certificates(&tls_folder, ports[0]);
    let deadline = Instant::now() + LIMIT;
    while let Err(error) = secure(0, &["example.org", "SOA"]) {
        assert!(Instant::now() < deadline, "{error}\n{}", server.log());
        std::thread::sleep(Duration::from_millis(200));
    }
    assert!(!server.log().contains("hickory"), "queries must not be logged\n{}", server.log());
}

#[test]
fn config_check_names_a_bad_certificate_or_key() {
    let folder = tempfile::tempdir().unwrap();
    let (file, ports) = (folder.path().join("ordain.toml"), [(); 3].map(|()| free_port()));
    let check = |settings: &str| {
        std::fs::write(&file, settings).unwrap();
        run(&["config", "check", "--config", &file.to_string_lossy()]).unwrap_err()
    };
    assert!(check("mdns.tls.listen_quic = [\"127.0.0.1:853\"]").contains("mdns.tls.cert_file: is required"));
    assert!(check(&settings(folder.path(), ports)).contains("mdns.tls.cert_file"));
    certificates(folder.path(), ports[0]);
    std::fs::rename(folder.path().join("ca-key.pem"), folder.path().join("key.pem")).unwrap();
    assert!(check(&settings(folder.path(), ports)).contains("cannot be used with cert_file"));
}
