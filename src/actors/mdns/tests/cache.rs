//! Tests of the immediate start, of loading on demand and of the memory limit.

use hickory_proto::op::ResponseCode;

use super::*;

impl Fixture {
    fn mdns_within(&self, max_memory: usize) -> MdnsService {
        let mut settings = Settings::default();
        settings.mdns.max_memory = max_memory;
        self.mdns_with(&settings)
    }

    pub(super) async fn run(&self, sql: &'static str) {
        let done: Result<u64, StoreError> = self.store.transact(|tx| Box::pin(tx.run(sql, vec![]))).await;
        done.unwrap();
    }
}

/// The response code that memory alone gives a client outside `allow_transfer`, if any.
fn from_memory(mdns: &MdnsService, qname: &str, qtype: HickoryType) -> Option<ResponseCode> {
    let mut query = Message::query();
    query.add_query(Query::query(HickoryName::from_ascii(qname).unwrap(), qtype));
    let (peer, mut out) =
        (Peer { address: ([192, 0, 2, 1], 5300).into(), carrier: TransportProtocol::Tcp }, Vec::new());
    mdns.responder().respond_now(&query.to_vec().unwrap(), &peer, &mut out)?;
    Some(Message::from_vec(&out).unwrap().metadata.response_code)
}

#[tokio::test(start_paused = true)]
async fn answers_are_right_before_anything_is_loaded() {
    let fx = Fixture::new().await;
    let parent = fx.create("example.org.", 2).await;
    fx.create("kid.example.org.", 1).await;
    fx.create("expired.example.org.", 1).await;
    fx.run("UPDATE zones SET kind = 'SECONDARY' WHERE name = 'expired.example.org.'").await;
    for (alias, target) in [("here", "w0.example.org."), ("there", "w0.kid.example.org.")] {
        fx.change(parent, &format!("{alias}.example.org."), Some(target)).await;
    }
    fx.publish(parent).await;
    fx.run("UPDATE recordsets SET kind = 'CNAME' WHERE name LIKE '%here.%'").await;
    let cases = [
        ("here.example.org.", "w0.example.org. 192.0.2.1"),
        ("there.example.org.", "w0.kid.example.org."),
        ("w0.kid.example.org.", "192.0.2.1"),
        ("w1.kid.example.org.", "NXDomain"),
        ("w0.expired.example.org.", "ServFail"),
        ("w0.example.com.", "Refused"),
    ];
    for (name, expected) in cases {
        for has_directory in [false, true] {
            let mdns = fx.mdns(true);
            if has_directory {
                mdns.begin().await.unwrap();
            }
            assert_eq!(
                (mdns.loader.zone_table().len(), mdns.loader.zone_table().is_listed()),
                (0, has_directory)
            );
            assert_eq!(addresses(&mdns, "w1.example.org.").await, "192.0.2.1");
            assert_eq!(addresses(&mdns, name).await, expected, "{name} {has_directory}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn parent_refers_to_an_unavailable_child_only_on_other_servers() {
    let fx = Fixture::new().await;
    let parent = fx.create("example.org.", 1).await;
    fx.create("kid.example.org.", 1).await;
    fx.create("away.example.org.", 1).await;
    fx.run("UPDATE zones SET kind = 'SECONDARY' WHERE name <> 'example.org.'").await;
    for name in ["example.org.", "kid.example.org.", "other.example.org."] {
        fx.change(parent, name, Some("ns.example.org.")).await;
    }
    fx.change(parent, "away.example.org.", Some("ns.example.net.")).await;
    fx.publish(parent).await;
    fx.run("UPDATE recordsets SET kind = 'NS' WHERE kind = 'A' AND name NOT LIKE 'w0.%'").await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    for (name, qtype, code, authority) in [
        ("w0.kid.example.org.", HickoryType::A, ResponseCode::ServFail, None),
        ("kid.example.org.", HickoryType::NS, ResponseCode::ServFail, None),
        ("w0.kid.example.org.", HickoryType::DS, ResponseCode::ServFail, None),
        ("kid.example.org.", HickoryType::DS, ResponseCode::NoError, Some(HickoryType::SOA)),
        ("w0.away.example.org.", HickoryType::A, ResponseCode::NoError, Some(HickoryType::NS)),
        ("w0.other.example.org.", HickoryType::A, ResponseCode::NoError, Some(HickoryType::NS)),
    ] {
        let answer = send_query(&mdns, name, qtype, TransportProtocol::Udp).await.remove(0);
        let first = answer.authorities.first().map(hickory_proto::rr::Record::record_type);
        assert_eq!((answer.metadata.response_code, first), (code, authority), "{name} {qtype}");
    }
}

#[tokio::test(start_paused = true)]
async fn start_reads_one_page_and_passes_load_the_rest() {
    let fx = Fixture::new().await;
    for n in 0..1100 {
        fx.create(&format!("z{n}.example."), 1).await;
    }
    let mdns = fx.mdns(true);
    let zone_table = mdns.loader.zone_table();
    mdns.begin().await.unwrap();
    assert_eq!((zone_table.listed(), zone_table.len(), zone_table.is_listed()), (1000, 0, false));
    assert_eq!(addresses(&mdns, "w0.z1099.example.").await, "192.0.2.1");
    use crate::actors::reconcile::Reconcile as _;
    while mdns.follower().has_more() {
        mdns.follower().pass(&Cx::system(Duration::from_secs(5))).await.unwrap();
    }
    assert_eq!((zone_table.listed(), zone_table.len(), zone_table.is_listed()), (1100, 1100, true));

    tokio::time::advance(Duration::from_secs(601)).await;
    mdns.begin().await.unwrap();
    assert!(!mdns.follower().has_more(), "the second page of a later sweep waits for the next tick");
}

#[tokio::test(start_paused = true)]
async fn foreign_names_are_refused_from_memory() {
    let fx = Fixture::new().await;
    let gone = fx.create("example.com.", 1).await;
    fx.create("example.org.", 1).await;
    let mdns = fx.mdns(true);
    mdns.begin().await.unwrap();
    for qtype in [HickoryType::A, HickoryType::SOA, HickoryType::AXFR, HickoryType::DS] {
        assert_eq!(from_memory(&mdns, "example.net.", qtype), Some(ResponseCode::Refused));
        assert_eq!(from_memory(&mdns, "example.com.", qtype), None, "ours, but not loaded");
    }
    fx.mark_gone(gone).await;
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(from_memory(&mdns, "example.com.", HickoryType::A), Some(ResponseCode::Refused));
}

#[tokio::test(start_paused = true)]
async fn cache_stays_within_its_limit_and_keeps_queried_zones() {
    let fx = Fixture::new().await;
    let mut ids = vec![fx.create("example.", 1).await];
    for n in 1..200 {
        ids.push(fx.create(&format!("z{n}.example."), 8).await);
    }
    let mdns = fx.mdns_within(1 << 16);
    let zone_table = mdns.loader.zone_table();
    assert!((20..150).contains(&mdns.load().await.unwrap()), "{}", zone_table.len());
    assert_eq!(addresses(&mdns, "w0.example.").await, "192.0.2.1");
    for n in (1..200).chain(1..200) {
        assert_eq!(addresses(&mdns, &format!("w7.z{n}.example.")).await, "192.0.2.1");
        assert_eq!(from_memory(&mdns, "w0.example.", HickoryType::A), Some(ResponseCode::NoError));
        assert!(zone_table.memory() <= 1 << 16);
    }

    let (n, evicted) = ids.iter().enumerate().find(|(_, id)| !zone_table.is_loaded(**id)).unwrap();
    fx.change(*evicted, &format!("w0.z{n}.example."), Some("192.0.2.9")).await;
    fx.publish(*evicted).await;
    assert_eq!(addresses(&mdns, &format!("w0.z{n}.example.")).await, "192.0.2.9");
}

#[tokio::test(start_paused = true)]
async fn zones_larger_than_the_cache_are_served() {
    let fx = Fixture::new().await;
    for origin in ["example.org.", "kid.example.org."] {
        fx.create(origin, 1000).await;
    }
    let mdns = fx.mdns_within(1 << 16);
    mdns.load().await.unwrap();
    let names = ["w9.example.org.", "w9.kid.example.org."];
    for answer in join_all(names.repeat(20).into_iter().map(|name| addresses(&mdns, name))).await {
        assert_eq!(answer, "192.0.2.1");
    }
    let both = send_query(&mdns, "kid.example.org.", HickoryType::DS, TransportProtocol::Udp).await;
    assert_eq!(both[0].metadata.response_code, ResponseCode::NoError);
    let transfer = send_query(&mdns, "example.org.", HickoryType::AXFR, TransportProtocol::Tcp).await;
    assert_eq!(transfer.iter().map(|message| message.answers.len()).sum::<usize>(), 1002);
}

#[tokio::test(start_paused = true)]
async fn large_zone_stays_in_memory_while_it_is_queried() {
    let fx = Fixture::new().await;
    let large = fx.create("example.org.", 1000).await;
    for n in 0..100 {
        fx.create(&format!("z{n}.example."), 8).await;
    }
    fx.create("last.example.", 8).await;
    fx.create("later.example.", 8).await;
    let unlimited = fx.mdns(true);
    unlimited.begin().await.unwrap();
    addresses(&unlimited, "w9.example.org.").await;
    let size = unlimited.loader.zone_table().memory();
    // The zone is larger than the cache, or leaves almost nothing of it.
    for limit in [size / 2, size + 1000] {
        let mdns = fx.mdns_within(limit);
        let zone_table = mdns.loader.zone_table();
        mdns.begin().await.unwrap();
        let query_small_zones = async || {
            for n in 0..100 {
                assert_eq!(addresses(&mdns, &format!("w7.z{n}.example.")).await, "192.0.2.1");
                assert!(zone_table.memory() <= size + limit / 4);
            }
            tokio::time::advance(Duration::from_secs(40)).await;
        };
        assert_eq!(addresses(&mdns, "w9.example.org.").await, "192.0.2.1");
        for _ in 0..3 {
            query_small_zones().await;
            assert_eq!(from_memory(&mdns, "w9.example.org.", HickoryType::A), Some(ResponseCode::NoError));
            assert!(zone_table.len() > 10, "small zones keep a part of the cache");
        }
        // Only a load evicts. The first one sees the large zone's last query, and the second one its idleness.
        for name in ["w7.last.example.", "w7.later.example."] {
            addresses(&mdns, name).await;
            tokio::time::advance(Duration::from_secs(80)).await;
        }
        assert!(!zone_table.is_loaded(large), "within {limit}");
        assert!(zone_table.memory() <= limit, "{} of {limit}", zone_table.memory());
    }
}

#[tokio::test(start_paused = true)]
async fn large_zones_in_memory_are_bounded() {
    let fx = Fixture::new().await;
    for n in 0..7 {
        fx.create(&format!("z{n}.example."), 500).await;
    }
    let mdns = fx.mdns_within(1 << 16);
    mdns.begin().await.unwrap();
    for n in 0..7 {
        assert_eq!(addresses(&mdns, &format!("w9.z{n}.example.")).await, "192.0.2.1");
    }
    assert_eq!(mdns.loader.zone_table().len(), 5, "four stay, beside the one that was loaded last");
}

#[tokio::test(start_paused = true)]
async fn unreadable_zone_gives_servfail_and_not_its_parents_denial() {
    let fx = Fixture::new().await;
    fx.create("example.org.", 1).await;
    fx.create("kid.example.org.", 1).await;
    let mdns = fx.mdns(true);
    mdns.begin().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.1");
    fx.run("ALTER TABLE recordsets RENAME TO away").await;
    assert_eq!(addresses(&mdns, "w0.kid.example.org.").await, "ServFail");
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.1");
    fx.run("ALTER TABLE away RENAME TO recordsets").await;
    assert_eq!(addresses(&mdns, "w0.kid.example.org.").await, "192.0.2.1");
}
