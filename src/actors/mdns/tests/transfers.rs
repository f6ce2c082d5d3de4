//! Tests of IXFR and of TSIG access control.

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::Record;
use ordain_domain::dns::tsig_key::{TsigAlgorithm, TsigKey, TsigScope, TsigSecret};
use ordain_domain::ids::TsigKeyId;
use ordain_store::repo::admin::tsig_keys;

use super::*;
use crate::dns::tsig::{AnswerError, Answers, Key, SignedBy, error};

pub(super) const SECRET: &str = "YSBzaGFyZWQgc2VjcmV0IG9mIDMyIG9jdGV0cy4uLi4=";

fn ixfr(origin: &str, serial: u32) -> Vec<u8> {
    let mut message = Message::query();
    let name = HickoryName::from_ascii(origin).unwrap();
    message.add_query(Query::query(name.clone(), HickoryType::IXFR));
    let soa = SOA::new(name.clone(), name.clone(), serial, 0, 0, 0, 0);
    message.add_authority(Record::from_rdata(name, 0, RData::SOA(soa)));
    message.to_vec().unwrap()
}

/// Sends an IXFR and returns one string per record: the serial for an SOA, otherwise owner, TTL and data.
async fn ixfr_records(
    mdns: &MdnsService,
    origin: &str,
    since: u32,
    protocol: TransportProtocol,
) -> Vec<String> {
    let answers = mdns.responder().exchange(&ixfr(origin, since), &peer(protocol)).await;
    let answers = answers.iter().map(|answer| Message::from_vec(answer).unwrap());
    let line = |record: Record| match &record.data {
        RData::SOA(soa) => soa.serial.to_string(),
        data => format!("{} {} {data}", record.name, record.ttl),
    };
    answers.flat_map(|answer| answer.answers).map(line).collect()
}

#[tokio::test(start_paused = true)]
async fn ixfr_condenses_the_journal() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 50).await;
    fx.change(id, "w1.example.org.", Some("192.0.2.8")).await;
    let first = fx.publish(id).await.number();
    fx.change(id, "w1.example.org.", Some("192.0.2.9")).await;
    fx.change(id, "w2.example.org.", None).await;
    fx.publish(id).await;
    fx.change(id, "new.example.org.", Some("192.0.2.7")).await;
    fx.change(id, "brief.example.org.", Some("192.0.2.6")).await;
    fx.change(id, "brief.example.org.", None).await;
    let last = fx.publish(id).await.number();
    fx.change(id, "w3.example.org.", Some("192.0.2.99")).await;

    let expected = |from: u32, before: &str| {
        let lines = format!(
            "{last}\n{from}\nw1.example.org. 3600 {before}\nw2.example.org. 3600 192.0.2.1\n{last}\n\
             w1.example.org. 3600 192.0.2.9\nnew.example.org. 3600 192.0.2.7\n{last}"
        );
        lines.lines().map(String::from).collect::<Vec<_>>()
    };
    // With full zones in memory, and with only SOA records.
    for whole in [true, false] {
        let mdns = fx.mdns(whole);
        mdns.load().await.unwrap();
        for protocol in [TransportProtocol::Tcp, TransportProtocol::Udp] {
            assert_eq!(
                ixfr_records(&mdns, "example.org.", first, protocol).await,
                expected(first, "192.0.2.8")
            );
            assert_eq!(ixfr_records(&mdns, "example.org.", last, protocol).await, [last.to_string()]);
        }
        // An unknown serial falls back to the whole zone, which is sent only over TCP.
        let all = ixfr_records(&mdns, "example.org.", first.wrapping_sub(5), TransportProtocol::Tcp).await;
        assert_eq!((all.len(), &all[0], all.last()), (52, &last.to_string(), Some(&last.to_string())));
        assert_eq!(
            ixfr_records(&mdns, "example.org.", first.wrapping_sub(5), TransportProtocol::Udp).await,
            [last.to_string()]
        );
    }
}

#[tokio::test(start_paused = true)]
async fn latest_change_is_served_from_the_cache() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 20).await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    let mut serials = vec![1];
    for address in ["192.0.2.8", "192.0.2.9"] {
        fx.change(id, "w1.example.org.", Some(address)).await;
        serials.push(fx.publish(id).await.number());
        mdns.loader.load(id).await.unwrap();
    }
    let expected = |from: u32, before: &str| {
        let lines = format!("3\n{from}\nw1.example.org. 3600 {before}\n3\nw1.example.org. 3600 192.0.2.9\n3");
        lines.lines().map(String::from).collect::<Vec<_>>()
    };
    assert_eq!(serials, [1, 2, 3]);
    assert_eq!(
        ixfr_records(&mdns, "example.org.", 2, TransportProtocol::Tcp).await,
        expected(2, "192.0.2.8")
    );
    assert_eq!(
        ixfr_records(&mdns, "example.org.", 1, TransportProtocol::Tcp).await,
        expected(1, "192.0.2.1")
    );
    // With the journal deleted, only the cache can supply the difference.
    let forgotten: Result<u64, StoreError> =
        fx.store.transact(|tx| Box::pin(tx.run("DELETE FROM zone_journal", vec![]))).await;
    forgotten.unwrap();
    assert_eq!(
        ixfr_records(&mdns, "example.org.", 2, TransportProtocol::Tcp).await,
        expected(2, "192.0.2.8")
    );
    assert_ne!(
        ixfr_records(&fx.mdns(true), "example.org.", 2, TransportProtocol::Tcp).await,
        expected(2, "192.0.2.8")
    );
}

#[tokio::test(start_paused = true)]
async fn ixfr_falls_back_to_the_whole_zone() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 20).await;
    let first = fx.publish(id).await.number();
    for n in 0..10 {
        fx.change(id, &format!("w{n}.example.org."), Some("192.0.2.9")).await;
    }
    fx.publish(id).await;
    let length = async |config: MdnsConfig| {
        let mdns = fx.mdns_of_all_pools(config);
        mdns.load().await.unwrap();
        ixfr_records(&mdns, "example.org.", first, TransportProtocol::Tcp).await.len()
    };
    let config = Settings::default().mdns;
    // The whole zone (22 records with the closing SOA) is smaller than the difference (24).
    assert_eq!(length(config.clone()).await, 22);
    let small = fx.create("example.com.", 1).await;
    let known = fx.publish(small).await.number();
    fx.change(small, "more.example.com.", Some("192.0.2.2")).await;
    fx.publish(small).await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    assert_eq!(ixfr_records(&mdns, "example.com.", known, TransportProtocol::Tcp).await.len(), 4);

    for n in 0..10 {
        fx.change(id, &format!("x{n}.example.org."), Some("192.0.2.9")).await;
    }
    fx.publish(id).await;
    // The difference now exceeds the zone; a single change to the newest version does not.
    assert_eq!(length(config.clone()).await, 32);
    let first = {
        let first = fx.publish(id).await.number();
        fx.change(id, "w1.example.org.", None).await;
        fx.publish(id).await;
        first
    };
    let length = async |config: MdnsConfig| {
        let mdns = fx.mdns_of_all_pools(config);
        mdns.load().await.unwrap();
        ixfr_records(&mdns, "example.org.", first, TransportProtocol::Tcp).await.len()
    };
    assert_eq!(length(config.clone()).await, 5);
    fx.change(id, "w2.example.org.", None).await;
    fx.publish(id).await;
    assert_eq!(length(MdnsConfig { ixfr_max_changes: 1, ..config.clone() }).await, 30);
    assert_eq!(length(MdnsConfig { ixfr_memory: 100, ..config }).await, 30);
}

#[tokio::test(start_paused = true)]
async fn ixfr_handles_serial_wraparound() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 20).await;
    let now = fx.clock.now();
    let set: Result<(), StoreError> = fx
        .store
        .transact(|tx| {
            Box::pin(async move {
                let mut zone = zones::lock(tx, id).await?.unwrap();
                zone.serial = Serial::new(u32::MAX);
                zones::update(tx, &mut zone, now).await?;
                versions::record(tx, id, zone.serial, zone.progress.published, now).await
            })
        })
        .await;
    set.unwrap();
    fx.change(id, "w1.example.org.", None).await;
    assert_eq!(fx.publish(id).await.number(), 0);
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    let ixfr_records = ixfr_records(&mdns, "example.org.", u32::MAX, TransportProtocol::Tcp).await;
    assert_eq!(ixfr_records, ["0", "4294967295", "w1.example.org. 3600 192.0.2.1", "0", "0"]);
}

impl Fixture {
    pub(super) async fn key(
        &self,
        name: &str,
        scope: TsigScope,
        resource: uuid::Uuid,
    ) -> (TsigKey, SignedBy) {
        let key = TsigKey {
            id: TsigKeyId::random(),
            name: name.to_owned(),
            algorithm: TsigAlgorithm::HmacSha256,
            secret: TsigSecret::new(SECRET),
            scope,
            resource_id: resource,
            version: 1,
            created_at: self.clock.now(),
            updated_at: None,
        };
        let row = &key;
        let done: Result<(), StoreError> =
            self.store.transact(|tx| Box::pin(async move { tsig_keys::insert(tx, row).await })).await;
        done.unwrap();
        let signed = SignedBy::new(Key::read(&key).unwrap().into(), self.clock);
        (key, signed)
    }
}

/// Sends a signed query and verifies every response message.
pub(super) async fn signed_query(
    mdns: &MdnsService,
    by: &SignedBy,
    qtype: HickoryType,
    from: Peer,
) -> Result<Vec<Message>, AnswerError> {
    let mut message = Message::query();
    message.add_query(Query::query(HickoryName::from_ascii("example.org.").unwrap(), qtype));
    let mut octets = message.to_vec().unwrap();
    let mut answers: Answers = by.sign(&mut octets, 0);
    let mut read = Vec::new();
    for answer in mdns.responder().exchange(&octets, &from).await {
        answers.check(&answer)?;
        assert!(answers.is_complete(), "every message is signed");
        read.push(Message::from_vec(&answer).unwrap());
    }
    Ok(read)
}

fn code(answers: &[Message]) -> ResponseCode {
    answers[0].metadata.response_code
}

#[tokio::test(start_paused = true)]
async fn tsig_key_grants_access_within_its_scope() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 3000).await;
    let other = fx.create("example.com.", 1).await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    let remote = Peer { address: ([192, 0, 2, 1], 5300).into(), carrier: TransportProtocol::Tcp };
    assert_eq!(
        code(&send_query(&mdns, "example.org.", HickoryType::SOA, TransportProtocol::Tcp).await),
        ResponseCode::NoError
    );

    // A new key is loaded on first use.
    let (row, pool) = fx.key("pool-key", TsigScope::Pool, PoolId::DEFAULT.uuid()).await;
    let answers = signed_query(&mdns, &pool, HickoryType::AXFR, remote).await.unwrap();
    assert!(answers.len() > 2, "{}", answers.len());
    assert_eq!(answers.iter().map(|answer| answer.answers.len()).sum::<usize>(), 3002);
    let (_, zone) = fx.key("Zone.Key.", TsigScope::Zone, id.uuid()).await;
    let answers =
        signed_query(&mdns, &zone, HickoryType::SOA, Peer { carrier: TransportProtocol::Udp, ..remote })
            .await;
    assert_eq!(answers.unwrap()[0].answers.len(), 1);

    let (_, wrong) = fx.key("wrong", TsigScope::Zone, other.uuid()).await;
    let (_, elsewhere) = fx.key("elsewhere", TsigScope::Pool, uuid::Uuid::nil()).await;
    for by in [wrong, elsewhere] {
        for qtype in [HickoryType::AXFR, HickoryType::SOA, HickoryType::A] {
            let refused = signed_query(&mdns, &by, qtype, peer(TransportProtocol::Tcp)).await.unwrap();
            assert_eq!(code(&refused), ResponseCode::Refused);
        }
    }
    let gone: Result<bool, StoreError> =
        fx.store.transact(|tx| Box::pin(async move { tsig_keys::delete(tx, row.id).await })).await;
    assert!(gone.unwrap());
    mdns.follower().catch_up().await.unwrap();
    let rejected = signed_query(&mdns, &pool, HickoryType::SOA, remote).await;
    assert_eq!(rejected.unwrap_err(), AnswerError::Rejected { number: error::BADKEY });
}

#[tokio::test(start_paused = true)]
async fn unsigned_queries_are_refused_when_tsig_is_enforced() {
    let fx = Fixture::new().await;
    fx.create("example.org.", 1).await;
    let config = MdnsConfig { query_enforce_tsig: true, ..Settings::default().mdns };
    let mdns = fx.mdns_of_all_pools(config);
    mdns.load().await.unwrap();
    for qtype in [HickoryType::AXFR, HickoryType::SOA, HickoryType::A] {
        let refused = send_query(&mdns, "example.org.", qtype, TransportProtocol::Tcp).await;
        assert_eq!(code(&refused), ResponseCode::Refused);
    }
    let (_, by) = fx.key("k", TsigScope::Pool, PoolId::DEFAULT.uuid()).await;
    let answers = signed_query(&mdns, &by, HickoryType::AXFR, peer(TransportProtocol::Tcp)).await.unwrap();
    assert_eq!(answers[0].answers.len(), 3);
}
