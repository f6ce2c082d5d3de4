//! Tests that a flood of requests costs only its own answers. A held database keeps the flood waiting.

use std::net::{IpAddr, Ipv4Addr};
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::{BoxFuture, MaybeDone, maybe_done};
use hickory_proto::op::{OpCode, ResponseCode};
use hickory_proto::rr::Record;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigScope};
use ordain_store::{Connections, Mode, Tx};
use serde_json::{Value, json};
use tokio::task::unconstrained;

use super::*;
use crate::dns::tsig::{Key, SignedBy};

const STRANGER: [u8; 4] = [198, 51, 100, 1];
const SECONDARY: [u8; 4] = [10, 0, 0, 1];

type Sent<'m> = MaybeDone<BoxFuture<'m, Vec<Vec<u8>>>>;

impl Fixture {
    /// A name server that has its directory, and no zone in memory.
    async fn listed_mdns(&self, keys: Value) -> MdnsService {
        let settings = Settings::from_tree(json!({ "mdns": keys })).unwrap();
        let mdns = self.mdns_with(&settings);
        mdns.begin().await.unwrap();
        mdns
    }

    /// Reads wait until the result is dropped.
    async fn hold_database(&self) -> Vec<Box<dyn Tx>> {
        let readers = (0..Connections::default().readers).map(|_| self.store.begin(Mode::Read));
        join_all(readers).await.into_iter().map(Result::unwrap).collect()
    }

    /// A query with the key name `pool` and a wrong secret.
    fn forged(&self, qname: &str) -> Vec<u8> {
        let key = Key::new("pool", TsigAlgorithm::HmacSha256, "Zm9yZ2Vk").unwrap();
        signed(&SignedBy::new(Arc::new(key), self.clock), qname)
    }
}

fn request(op_code: OpCode, qname: &str, qtype: HickoryType) -> Vec<u8> {
    let (mut message, name) = (Message::query(), HickoryName::from_ascii(qname).unwrap());
    message.metadata.op_code = op_code;
    message.add_query(Query::query(name.clone(), qtype));
    if qtype == HickoryType::IXFR {
        let soa = SOA::new(name.clone(), name.clone(), 0, 1, 1, 1, 1);
        message.add_authority(Record::from_rdata(name, 0, RData::SOA(soa)));
    }
    message.to_vec().unwrap()
}

fn query(qname: &str, qtype: HickoryType) -> Vec<u8> {
    request(OpCode::Query, qname, qtype)
}

fn signed(by: &SignedBy, qname: &str) -> Vec<u8> {
    let mut message = query(qname, HickoryType::SOA);
    drop(by.sign(&mut message, 0));
    message
}

/// Handles a request up to its first wait.
fn send(
    mdns: &MdnsService,
    message: Vec<u8>,
    from: impl Into<IpAddr>,
    protocol: TransportProtocol,
) -> Sent<'_> {
    let peer = Peer { address: (from.into(), 5300).into(), carrier: protocol };
    let mut sent = maybe_done(async move { mdns.responder().exchange(&message, &peer).await }.boxed());
    unconstrained(&mut sent).now_or_never();
    sent
}

/// `w` if it waits, `-` if it was dropped, `t` if its response is truncated, `f` for SERVFAIL, and otherwise `a`.
fn state(sent: &Sent<'_>) -> char {
    let MaybeDone::Done(responses) = sent else { return 'w' };
    match responses.first().map(|response| Message::from_vec(response).unwrap().metadata) {
        None => '-',
        Some(header) if header.truncation => 't',
        Some(header) if header.response_code == ResponseCode::ServFail => 'f',
        Some(_) => 'a',
    }
}

async fn answered_serial(sent: Sent<'_>) -> Option<u32> {
    let MaybeDone::Future(waiting) = sent else { panic!("the database was not asked: {}", state(&sent)) };
    serial_in(&waiting.await.concat())
}

fn serial_in(response: &[u8]) -> Option<u32> {
    match &Message::from_vec(response).unwrap().answers.first()?.data {
        RData::SOA(soa) => Some(soa.serial),
        _ => None,
    }
}

#[tokio::test(start_paused = true)]
async fn rate_limit_applies_before_the_database() {
    let fx = Fixture::new().await;
    fx.create("example.org.", 1).await;
    fx.create("evicted.example.", 1).await;
    let keys = json!({"allow_transfer": ["0.0.0.0/0"], "rate_limit": {"responses_per_second": 2}});
    let mdns = fx.listed_mdns(keys).await;
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.1");
    let _held = fx.hold_database().await;
    let states = |message: &dyn Fn(usize) -> Vec<u8>, protocol| -> String {
        (0..6).map(|n| state(&send(&mdns, message(n), STRANGER, protocol))).collect()
    };
    for (pattern, qtype) in [
        ("example.org.", HickoryType::SOA),
        ("n#.example.org.", HickoryType::SOA),
        ("n#.example.net.", HickoryType::SOA),
        ("example.org.", HickoryType::IXFR),
        ("n#.evicted.example.", HickoryType::A),
    ] {
        let message = |n: usize| query(&pattern.replace('#', &n.to_string()), qtype);
        assert_eq!(states(&message, TransportProtocol::Udp), "ww-t-t", "{pattern} {qtype}");
        assert_eq!(states(&message, TransportProtocol::Tcp), "wwwwww", "{pattern} {qtype}");
    }
    assert_eq!(states(&|n| fx.forged(&format!("n{n}.example.org.")), TransportProtocol::Udp), "ww----");
    let notify = |n| request(OpCode::Notify, &format!("n{n}.example.net."), HickoryType::SOA);
    assert_eq!(states(&notify, TransportProtocol::Udp), "aa----");
}

/// A query with an OPT record that asks for EXPIRE.
fn with_expire(mut query: Vec<u8>) -> Vec<u8> {
    query[11] = 1;
    query.extend([0, 0, 41, 4, 0, 0, 0, 0, 0, 0, 4, 0, 9, 0, 0]);
    query
}

#[tokio::test(start_paused = true)]
async fn only_secondaries_and_workers_have_serials_checked() {
    const WORKER: [u8; 4] = [10, 1, 0, 1];
    const SAME_HOST: [u8; 4] = [127, 0, 0, 1];
    let fx = Fixture::new().await;
    fx.create("example.org.", 1).await;
    let (_, key) = fx.key("pool", TsigScope::Pool, PoolId::DEFAULT.uuid()).await;
    let keys = json!({"allow_transfer": ["10.0.0.1"], "rate_limit": {"exempt": ["10.1.0.0/16"]}});
    let mdns = fx.listed_mdns(keys).await;
    mdns.load().await.unwrap();
    let _held = fx.hold_database().await;
    let soa = |qname| query(qname, HickoryType::SOA);
    for (what, message, expected) in [
        ("apex", soa("example.org."), "awww"),
        ("below an apex", soa("new.example.org."), "awww"),
        ("unknown zone", soa("example.net."), "awww"),
        ("signed", signed(&key, "example.org."), "wwww"),
        ("EXPIRE", with_expire(soa("example.org.")), "wwww"),
        ("EXPIRE below an apex", with_expire(soa("new.example.org.")), "awww"),
        ("AXFR", query("example.org.", HickoryType::AXFR), "awww"),
        ("IXFR", query("example.org.", HickoryType::IXFR), "awww"),
        ("address", query("w0.example.org.", HickoryType::A), "aaaa"),
    ] {
        for protocol in [TransportProtocol::Udp, TransportProtocol::Tcp] {
            let state = |from| state(&send(&mdns, message.clone(), from, protocol));
            let states = String::from_iter([STRANGER, SECONDARY, WORKER, SAME_HOST].map(state));
            assert_eq!(states, expected, "{what}, {protocol:?}");
        }
    }
}

/// No wake-up message reaches this server, as if it were another host's.
#[tokio::test(start_paused = true)]
async fn a_secondary_gets_a_new_serial_before_the_public() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 1).await;
    let mdns = fx.listed_mdns(json!({"allow_transfer": ["10.0.0.1"]})).await;
    mdns.load().await.unwrap();
    fx.change(id, "w0.example.org.", Some("192.0.2.9")).await;
    let published = fx.publish(id).await.number();
    for (from, expected) in [(STRANGER, 1), (SECONDARY, published), (STRANGER, published)] {
        let peer = Peer { address: (from, 5300).into(), carrier: TransportProtocol::Udp };
        let response = mdns.responder().exchange(&query("example.org.", HickoryType::SOA), &peer).await;
        assert_eq!(serial_in(&response.concat()), Some(expected), "{from:?}");
    }
}

/// The flood comes from many addresses, and is larger than every queue.
#[tokio::test(start_paused = true)]
async fn others_get_the_current_serial_during_a_flood() {
    let fx = Fixture::new().await;
    let (flooded, other) = (fx.create("example.org.", 1).await, fx.create("example.com.", 1).await);
    let (_, key) = fx.key("pool", TsigScope::Pool, PoolId::DEFAULT.uuid()).await;
    let mdns = fx.listed_mdns(json!({"allow_transfer": ["0.0.0.0/0", "10.0.0.1"]})).await;
    mdns.load().await.unwrap();
    let soa = |qname| query(qname, HickoryType::SOA);
    for (message, protocol, refusal) in [
        (soa("example.org."), TransportProtocol::Tcp, 'f'),
        (soa("n.example.net."), TransportProtocol::Udp, '-'),
        (fx.forged("example.org."), TransportProtocol::Udp, '-'),
    ] {
        let mut serials = Vec::new();
        for (zone, owner) in [(flooded, "w0.example.org."), (other, "w0.example.com.")] {
            fx.change(zone, owner, Some("192.0.2.9")).await;
            serials.push(Some(fx.publish(zone).await.number()));
        }
        let held = fx.hold_database().await;
        let source = |n: u32| Ipv4Addr::from_bits(0xc612_0000 + n);
        let flood: Vec<_> = (0..4200).map(|n| send(&mdns, message.clone(), source(n), protocol)).collect();
        assert_eq!(flood.iter().filter(|sent| state(sent) == 'w').count(), 1500);
        assert_eq!(flood.last().map(state), Some(refusal));
        let others = [
            send(&mdns, soa("example.org."), SECONDARY, protocol),
            send(&mdns, signed(&key, "example.org."), STRANGER, protocol),
            send(&mdns, soa("example.com."), STRANGER, protocol),
        ];
        drop(held);
        let (answered, _) = join(join_all(others.map(answered_serial)), join_all(flood)).await;
        assert_eq!(answered, [serials[0], serials[0], serials[1]]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_client_queues_behind_its_own_loads() {
    let fx = Fixture::new().await;
    for n in 0..100 {
        fx.create(&format!("z{n}.example."), 1).await;
    }
    fx.create("example.org.", 1).await;
    let mdns = fx.listed_mdns(json!({})).await;
    let ask = |qname: &str, from| send(&mdns, query(qname, HickoryType::SOA), from, TransportProtocol::Udp);
    let flood: Vec<_> = (0..100).map(|n| ask(&format!("z{n}.example."), STRANGER)).collect();
    assert_eq!(answered_serial(ask("example.org.", [198, 51, 100, 2])).await, Some(1));
    assert_eq!(mdns.loader.zone_table().len(), 64 + 1);
    assert_eq!(join_all(flood.into_iter().map(answered_serial)).await, [Some(1); 100]);
}

#[tokio::test(start_paused = true)]
async fn a_key_loads_no_zone_outside_its_scope() {
    let fx = Fixture::new().await;
    let own = fx.create("example.org.", 1).await;
    fx.create("example.com.", 1).await;
    let (_, key) = fx.key("own", TsigScope::Zone, own.uuid()).await;
    let mdns = fx.listed_mdns(json!({})).await;
    let ask = |qname| answered_serial(send(&mdns, signed(&key, qname), STRANGER, TransportProtocol::Udp));
    assert_eq!((ask("example.com.").await, ask("example.org.").await), (None, Some(1)));
    assert_eq!(mdns.loader.zone_table().ids(), [own]);
}
