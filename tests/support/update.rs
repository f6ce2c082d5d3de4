//! A small RFC 2136 client for concurrent updates, and a race that runs on each database.

use std::net::SocketAddr;
use std::sync::Arc;

use futures::future::join_all;
use ordain::internal::dns::tsig::{Key, SignedBy};
use ordain_domain::dns::name::Name;
use ordain_domain::dns::tsig_key::TsigAlgorithm;
use ordain_runtime::clock::Clock;
use serde_json::{Value, json};
use tokio::net::UdpSocket;
use tokio::time::timeout;

use super::client::Client as _;
use super::server::Server;
use super::wait::LIMIT;

pub(crate) const IN: u16 = 1;
pub(crate) const NONE: u16 = 254;
pub(crate) const ANY: u16 = 255;
const NXRRSET: u8 = 8;

/// Encodes a TXT record of one string, or without data if `text` is empty.
pub(crate) fn txt(name: &str, class: u16, ttl: u16, text: &str) -> Vec<u8> {
    let length = u8::try_from(text.len()).unwrap();
    let data = if text.is_empty() { Vec::new() } else { [&[length], text.as_bytes()].concat() };
    let fields = [16, class, 0, ttl, u16::try_from(data.len()).unwrap()].map(u16::to_be_bytes);
    [&Name::parse(name).unwrap().to_wire(), fields.as_flattened(), &data].concat()
}

/// Sends signed updates for one zone over UDP, one at a time.
#[derive(Debug)]
pub(crate) struct Updater {
    socket: UdpSocket,
    zone: Vec<u8>,
    signer: SignedBy,
    id: u16,
}

impl Updater {
    pub(crate) async fn connect(port: u16, zone: &str, key_name: &str, secret: &str) -> Self {
        let socket = UdpSocket::bind("127.0.0.1:0").await.unwrap();
        socket.connect(SocketAddr::from(([127, 0, 0, 1], port))).await.unwrap();
        let key = Key::new(key_name, TsigAlgorithm::HmacSha256, secret).unwrap();
        let signer = SignedBy::new(Arc::new(key), Clock::system());
        Self { socket, zone: Name::parse(zone).unwrap().to_wire(), signer, id: 0 }
    }

    /// Returns the response code, after verifying the response's signature.
    pub(crate) async fn send(&mut self, prerequisites: &[Vec<u8>], operations: &[Vec<u8>]) -> u8 {
        self.id = self.id.wrapping_add(1);
        let count = |records: &[Vec<u8>]| u16::try_from(records.len()).unwrap();
        let header = [self.id, 5 << 11, 1, count(prerequisites), count(operations), 0].map(u16::to_be_bytes);
        let records = [prerequisites, operations].concat().concat();
        let mut message = [header.as_flattened(), &self.zone, &[0, 6, 0, 1], &records].concat();
        let mut answers = self.signer.sign(&mut message, 0);
        self.socket.send(&message).await.unwrap();
        let mut response = [0; 1024];
        let length = timeout(LIMIT, self.socket.recv(&mut response)).await.unwrap().unwrap();
        answers.check(&response[..length]).unwrap();
        response[3] & 0xf
    }
}

/// Creates a zone and returns its path.
pub(crate) fn create_zone(server: &Server, name: &str) -> String {
    let zone = server.post("/v2/zones", json!({"name": name, "email": "admin@example.org"})).is(202);
    format!("/v2/zones/{}", zone.id())
}

/// Like [`create_zone`], with a TTL from the start. Signing would wait for a TTL that was lowered.
pub(crate) fn create_zone_with_ttl(server: &Server, name: &str, ttl: u32) -> String {
    let zone = json!({"name": name, "email": "admin@example.org", "ttl": ttl});
    format!("/v2/zones/{}", server.post("/v2/zones", zone).is(202).id())
}

/// Creates an update key and returns its secret.
pub(crate) fn create_key(server: &Server, zone: &str, body: &Value) -> String {
    let key = server.post(&format!("{zone}/update_keys"), body).is(201).body;
    key["secret"].as_str().unwrap().to_owned()
}

/// Sixteen clients try to advance one counter, each step on condition of the previous value. Meanwhile they add to and
/// remove from sets that are new, so that a transaction changes rows that it has yet to insert.
pub(crate) async fn race(server: &Server) {
    const STEPS: usize = 10;
    let zone = create_zone(server, "example.org.");
    let secret = create_key(server, &zone, &json!({"name": "racer"}));
    let connect = || Updater::connect(server.dns().port, "example.org.", "racer", &secret);
    let mut clients = join_all((0..16).map(|_| connect())).await;
    let counter = |class, ttl, text: &str| txt("counter.example.org.", class, ttl, text);
    assert_eq!(clients[0].send(&[], &[counter(IN, 60, "0")]).await, 0);
    for step in 0..STEPS {
        let run = async |(number, client): (usize, &mut Updater)| {
            let shared =
                |class, ttl| txt(&format!("step{step}.example.org."), class, ttl, &format!("c{number}"));
            assert_eq!(client.send(&[], &[shared(IN, 60)]).await, 0, "{}", server.log());
            let winner = txt("winners.example.org.", IN, 60, &format!("s{step}c{number}"));
            let advance = [counter(ANY, 0, ""), counter(IN, 60, &(step + 1).to_string()), winner];
            let code = client.send(&[counter(IN, 0, &step.to_string())], &advance).await;
            if number % 2 == 0 {
                assert_eq!(client.send(&[], &[shared(NONE, 0)]).await, 0, "{}", server.log());
            }
            code
        };
        let mut codes = join_all(clients.iter_mut().enumerate().map(run)).await;
        codes.sort_unstable();
        assert_eq!(codes, [&[0], &[NXRRSET; 15][..]].concat(), "step {step}");
    }
    for (label, count) in [("counter", 1), ("winners", STEPS), ("step0", 8), ("step9", 8)] {
        let name = format!("{label}.example.org.");
        let stored = server.read(&format!("{zone}/recordsets?name={name}"));
        assert_eq!(stored["recordsets"][0]["records"].as_array().unwrap().len(), count, "{stored}");
        let served = super::dns::answer(&server.dns(), &name, hickory_proto::rr::RecordType::TXT, true).await;
        assert_eq!(served.unwrap().len(), count, "{name}");
    }
    server.until_status(&zone, "ACTIVE");
    let history = server.read(&format!("{zone}/changes?type=TXT"));
    assert_eq!(history["metadata"]["total_count"], 1 + STEPS * (16 + 1 + 8), "one change per update");

    let keys = server.read(&format!("{zone}/update_keys"));
    let id = keys["update_keys"][0]["id"].as_str().unwrap();
    server.delete(&format!("{zone}/update_keys/{id}")).is(204);
    let rest = server.read(&format!("{zone}/update_keys?sort_key=name&marker={id}"));
    assert_eq!(rest["update_keys"], json!([]));
}
