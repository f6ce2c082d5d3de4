//! Tests that the name server answers with the published data, using an in-memory database.

use std::collections::BTreeMap;
use std::time::Duration;

use futures::future::{join, join_all};
use hickory_proto::op::{Message, Query};
use hickory_proto::rr::rdata::SOA;
use hickory_proto::rr::{Name as HickoryName, RData, RecordType as HickoryType};
use ordain_config::Settings;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::serial::Serial;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{PoolId, RecordsetId, ZoneId};
use ordain_domain::pool::visibility::ALL_POOLS;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::delta::{JournalEntry, RrSet};
use ordain_domain::zone::generation::Generation;
use ordain_domain::zone::recordset::{Recordset, Source};
use ordain_domain::zone::status::{Action, Progress, Status};
use ordain_domain::zone::{SoaTimers, Zone, ZoneKind};
use ordain_runtime::clock::Clock;
use ordain_store::repo::{journal, recordsets, versions, zones};

use super::*;
use crate::dns::authority::TransportProtocol;

mod batches;
mod cache;
mod change_feed;
mod floods;
mod local_copy;
mod pools;
mod spoofing;
mod transfers;

/// A database with helpers that write to it as central and the worker do.
struct Fixture {
    store: Store,
    clock: Clock,
}

impl Fixture {
    async fn new() -> Self {
        let store = Store::open("sqlite::memory:").await.unwrap();
        store.migrate().await.unwrap();
        Self { store, clock: Clock::following_tokio(Timestamp::from_micros(1_800_000_000_000_000)) }
    }

    fn mdns(&self, answer_queries: bool) -> MdnsService {
        self.mdns_of_all_pools(MdnsConfig { answer_queries, ..Settings::default().mdns })
    }

    fn mdns_of_all_pools(&self, config: MdnsConfig) -> MdnsService {
        let mut settings = Settings::default();
        settings.mdns = config;
        settings.mdns.pools = Some(vec![ALL_POOLS.to_owned()]);
        self.mdns_with(&settings)
    }

    fn mdns_with(&self, settings: &Settings) -> MdnsService {
        MdnsService::from_settings(settings, self.store.clone(), self.clock, None, None)
    }

    async fn create(&self, origin: &str, names: usize) -> ZoneId {
        self.create_in(PoolId::DEFAULT, origin, names).await
    }

    async fn create_in(&self, pool_id: PoolId, origin: &str, names: usize) -> ZoneId {
        let name = Name::parse(origin).unwrap();
        let zone = Zone {
            id: ZoneId::random(),
            pool_id,
            project_id: None,
            name: name.clone(),
            kind: ZoneKind::Primary,
            email: "admin@example.org".into(),
            description: None,
            ttl: Ttl::new(3600).unwrap(),
            timers: SoaTimers { refresh: 1, retry: 2, expire: 3, minimum: 4 },
            serial: Serial::new(1),
            progress: Progress::created(),
            shared: false,
            attributes: BTreeMap::new(),
            masters: vec![],
            parent_id: None,
            recordset_count: names as u64 + 1,
            record_count: 0,
            hard_delete: false,
            version: 1,
            created_at: self.clock.now(),
            updated_at: None,
            transferred_at: None,
            published_at: None,
        };
        let mut sets =
            vec![set(&zone, &name, RecordType::Soa, &format!("ns.{origin} admin.{origin} 1 1 2 3 4"))];
        for n in 0..names {
            let owner = Name::parse(&format!("w{n}.{origin}")).unwrap();
            sets.push(set(&zone, &owner, RecordType::A, "192.0.2.1"));
        }
        let (zone, sets, now) = (&zone, &sets, self.clock.now());
        let created: Result<(), StoreError> = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    zones::insert(tx, zone, now).await?;
                    versions::record(tx, zone.id, zone.serial, Generation::FIRST, now).await?;
                    recordsets::insert_many(tx, sets).await
                })
            })
            .await;
        created.unwrap();
        zone.id
    }

    /// Sets or deletes a name's A record without publishing the change.
    async fn change(&self, id: ZoneId, owner: &str, address: Option<&str>) {
        let (owner, now) = (&Name::parse(owner).unwrap(), self.clock.now());
        let changed: Result<(), StoreError> = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    let mut zone = zones::lock(tx, id).await?.unwrap();
                    zone.progress = zone.progress.changed();
                    zones::update(tx, &mut zone, now).await?;
                    let old = recordsets::by_name_type(tx, id, owner, RecordType::A).await?;
                    let before = old.as_ref().map(|s| RrSet { ttl: s.ttl, records: s.records.clone() });
                    if let Some(old) = old {
                        recordsets::delete(tx, old.id).await?;
                    }
                    let after = address.map(|a| RrSet { ttl: None, records: vec![a.into()] });
                    if let Some(address) = address {
                        recordsets::insert(tx, &set(&zone, owner, RecordType::A, address)).await?;
                    }
                    let generation = zone.progress.generation;
                    let line =
                        JournalEntry { generation, name: owner.clone(), kind: RecordType::A, before, after };
                    journal::append(tx, id, &[line], now).await
                })
            })
            .await;
        changed.unwrap();
    }

    async fn publish(&self, id: ZoneId) -> Serial {
        let now = self.clock.now();
        let published: Result<Serial, StoreError> = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    let mut zone = zones::lock(tx, id).await?.unwrap();
                    zone.serial = zone.serial.next(0);
                    zone.progress.published = zone.progress.generation;
                    zones::update(tx, &mut zone, now).await?;
                    versions::record(tx, id, zone.serial, zone.progress.published, now).await?;
                    Ok(zone.serial)
                })
            })
            .await;
        published.unwrap()
    }

    async fn mark_gone(&self, id: ZoneId) {
        let now = self.clock.now();
        let gone: Result<(), StoreError> = self
            .store
            .transact(|tx| {
                Box::pin(async move {
                    let zone = zones::lock(tx, id).await?.unwrap();
                    zones::mark_gone(tx, &zone, now).await
                })
            })
            .await;
        gone.unwrap();
    }
}

fn set(zone: &Zone, name: &Name, kind: RecordType, record: &str) -> Recordset {
    Recordset {
        id: RecordsetId::random(),
        zone_id: zone.id,
        zone_name: zone.name.clone(),
        project_id: None,
        name: name.clone(),
        kind,
        ttl: None,
        description: None,
        records: vec![record.into()],
        managed: false,
        source: Source::default(),
        generation: zone.progress.generation,
        change: Action::Create,
        action: Action::Create,
        status: Status::Pending,
        version: 1,
        created_at: Timestamp::from_micros(1),
        updated_at: None,
    }
}

fn peer(protocol: TransportProtocol) -> Peer {
    Peer { address: ([127, 0, 0, 1], 5300).into(), carrier: protocol }
}

async fn send_query(
    mdns: &MdnsService,
    qname: &str,
    qtype: HickoryType,
    protocol: TransportProtocol,
) -> Vec<Message> {
    let mut message = Message::query();
    message.add_query(Query::query(HickoryName::from_ascii(qname).unwrap(), qtype));
    let answers = mdns.responder().exchange(&message.to_vec().unwrap(), &peer(protocol)).await;
    answers.iter().map(|answer| Message::from_vec(answer).unwrap()).collect()
}

/// Returns the addresses of a name, or the response code on an error.
async fn addresses(mdns: &MdnsService, qname: &str) -> String {
    let answer = send_query(mdns, qname, HickoryType::A, TransportProtocol::Udp).await.remove(0);
    match answer.metadata.response_code {
        hickory_proto::op::ResponseCode::NoError => {
            answer.answers.iter().map(|r| r.data.to_string()).collect::<Vec<_>>().join(" ")
        }
        code => format!("{code:?}"),
    }
}

async fn serial(mdns: &MdnsService, qname: &str) -> Option<u32> {
    let answer = send_query(mdns, qname, HickoryType::SOA, TransportProtocol::Udp).await.remove(0);
    let mut records = answer.answers.into_iter().chain(answer.authorities);
    records.find_map(|r| if let RData::SOA(SOA { serial, .. }) = r.data { Some(serial) } else { None })
}

async fn nudge(mdns: &MdnsService, zone: ZoneId) {
    let message = ZonePublished { zone, generation: None };
    mdns.handle(&Cx::system(Duration::from_secs(5)), message).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn only_published_changes_are_served() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 3).await;
    let mdns = fx.mdns(true);
    assert_eq!(mdns.load().await.unwrap(), 1);
    assert_eq!(addresses(&mdns, "w1.example.org.").await, "192.0.2.1");

    fx.change(id, "w1.example.org.", Some("192.0.2.9")).await;
    fx.change(id, "w2.example.org.", None).await;
    fx.change(id, "new.example.org.", Some("192.0.2.7")).await;
    nudge(&mdns, id).await;
    assert_eq!(addresses(&mdns, "w1.example.org.").await, "192.0.2.1", "the change is not published yet");
    let fresh = fx.mdns(true);
    fresh.load().await.unwrap();
    assert_eq!(
        addresses(&fresh, "w1.example.org.").await,
        "192.0.2.1",
        "a full load also omits unpublished changes"
    );
    assert_eq!(addresses(&fresh, "w2.example.org.").await, "192.0.2.1");
    assert_eq!(addresses(&fresh, "new.example.org.").await, "NXDomain");

    fx.publish(id).await;
    nudge(&mdns, id).await;
    assert_eq!(addresses(&mdns, "w1.example.org.").await, "192.0.2.9");
    assert_eq!(addresses(&mdns, "w2.example.org.").await, "NXDomain");
    assert_eq!(addresses(&mdns, "new.example.org.").await, "192.0.2.7");
    let counts = mdns.loader.counts();
    assert_eq!((counts.in_full, counts.by_journal), (1, 1), "the journal is enough");
}

#[tokio::test(start_paused = true)]
async fn wakeup_for_loaded_generation_skips_the_database() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 1).await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    let cx = Cx::system(Duration::from_secs(5));
    let announce = async |generation| mdns.handle(&cx, ZonePublished { zone: id, generation }).await.unwrap();

    fx.change(id, "w0.example.org.", Some("192.0.2.9")).await;
    fx.publish(id).await;
    announce(Some(Generation::FIRST)).await;
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.1", "that generation is already loaded");
    announce(Some(Generation::new(2))).await;
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.9");

    fx.mark_gone(id).await;
    announce(Some(Generation::new(2))).await;
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.9");
    announce(None).await;
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "Refused");
}

#[tokio::test(start_paused = true)]
async fn change_feed_covers_lost_wakeups() {
    let fx = Fixture::new().await;
    let kept = fx.create("example.org.", 1).await;
    let gone = fx.create("example.com.", 1).await;
    let mdns = fx.mdns(true);
    assert_eq!(mdns.load().await.unwrap(), 2);

    fx.change(kept, "w0.example.org.", Some("192.0.2.9")).await;
    fx.publish(kept).await;
    fx.mark_gone(gone).await;
    fx.create("example.net.", 1).await;
    assert_eq!(addresses(&mdns, "w0.example.net.").await, "Refused");

    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.9");
    assert_eq!(addresses(&mdns, "w0.example.com.").await, "Refused");
    assert_eq!(addresses(&mdns, "w0.example.net.").await, "192.0.2.1");
    let counts = mdns.loader.counts();
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(mdns.loader.counts(), counts, "a pass without changes loads nothing");
}

#[tokio::test]
async fn batched_and_single_loads_do_not_deadlock() {
    let fx = Fixture::new().await;
    let mut groups = [const { Vec::new() }; 4];
    for (number, group) in groups.iter_mut().enumerate() {
        for zone in 0..4 {
            group.push(fx.create(&format!("z{zone}.g{number}.example."), 1).await);
        }
    }
    let mdns = fx.mdns(true);
    // With this poll order, each batch is being read when its zones are requested individually.
    let batched = join_all(groups.iter().map(|group| mdns.loader.load_all(group.clone())));
    let singly = join_all(groups.iter().flatten().map(|id| mdns.loader.load(*id)));
    let all = tokio::time::timeout(Duration::from_secs(30), join(batched, singly)).await;
    let (batched, singly) = all.expect("the loads must not deadlock");
    batched.into_iter().chain(singly).collect::<Result<(), _>>().unwrap();
    assert_eq!(addresses(&mdns, "w0.z3.g3.example.").await, "192.0.2.1");
}

#[tokio::test(start_paused = true)]
async fn served_serial_is_never_stale() {
    let fx = Fixture::new().await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    let id = fx.create("example.org.", 1).await;
    assert_eq!(serial(&mdns, "example.org.").await, Some(1), "a new zone");
    for _ in 0..3 {
        fx.change(id, "w0.example.org.", Some("192.0.2.9")).await;
        let published = fx.publish(id).await.number();
        let (one, two, denial) = tokio::join!(
            serial(&mdns, "example.org."),
            serial(&mdns, "EXAMPLE.org."),
            serial(&mdns, "w0.example.org."),
        );
        assert_eq!((one, two, denial), (Some(published), Some(published), Some(published)));
    }
    fx.mark_gone(id).await;
    assert_eq!(serial(&mdns, "example.org.").await, None);
    assert_eq!(mdns.loader.zone_table().len(), 0);
}

#[tokio::test(start_paused = true)]
async fn axfr_from_memory_matches_axfr_from_database() {
    let fx = Fixture::new().await;
    let id = fx.create("Example.org.", 2500).await;
    fx.change(id, "w7.example.org.", Some("192.0.2.77")).await;
    let published = fx.publish(id).await.number();
    fx.change(id, "w8.example.org.", None).await;
    let mut transfers = Vec::new();
    for answer_queries in [true, false] {
        let mdns = fx.mdns(answer_queries);
        mdns.load().await.unwrap();
        assert_eq!(serial(&mdns, "example.org.").await, Some(published));
        let expected = if answer_queries { "192.0.2.77" } else { "Refused" };
        assert_eq!(addresses(&mdns, "w7.example.org.").await, expected);
        let messages = send_query(&mdns, "example.org.", HickoryType::AXFR, TransportProtocol::Tcp).await;
        let mut records: Vec<String> =
            messages.iter().flat_map(|m| &m.answers).map(ToString::to_string).collect();
        assert_eq!(records.first(), records.last());
        records.sort();
        transfers.push(records);
    }
    assert_eq!(transfers[0].len(), 2502);
    assert_eq!(transfers[0], transfers[1]);
}

#[tokio::test(start_paused = true)]
async fn invalid_record_is_skipped() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 1).await;
    fx.change(id, "bad.example.org.", Some("not an address")).await;
    fx.publish(id).await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    assert_eq!(addresses(&mdns, "bad.example.org.").await, "NXDomain");
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.1");
}

/// For any order of changes, publishes and wake-ups, applying the journal gives the same zone as a full read.
#[tokio::test(start_paused = true)]
async fn journal_and_full_reads_agree() {
    use rand::{RngExt as _, SeedableRng as _};
    for seed in 0..10_u64 {
        let mut random = rand::rngs::StdRng::seed_from_u64(seed);
        let fx = Fixture::new().await;
        let id = fx.create("example.org.", 4).await;
        let mdns = fx.mdns(true);
        mdns.load().await.unwrap();
        for _ in 0..30 {
            let owner = format!(
                "w{}.{}example.org.",
                random.random_range(0..5),
                ["", "sub."][random.random_range(0..2)]
            );
            match random.random_range(0..6) {
                0 => drop(fx.publish(id).await),
                1 => nudge(&mdns, id).await,
                2 | 3 => fx.change(id, &owner, None).await,
                _ => fx.change(id, &owner, Some(&format!("192.0.2.{}", random.random::<u8>()))).await,
            }
        }
        fx.publish(id).await;
        nudge(&mdns, id).await;
        let fresh = fx.mdns(true);
        fresh.load().await.unwrap();
        let zone = |mdns: &MdnsService| {
            let zone = mdns.loader.zone_table().zone(id).unwrap();
            let mut all: Vec<_> =
                zone.nodes().map(|n| (n.owner().to_vec(), format!("{:?}", n.sets()))).collect();
            all.sort();
            (zone.version().clone(), zone.records(), all)
        };
        assert_eq!(zone(&mdns), zone(&fresh), "seed {seed}");
        assert!(mdns.loader.counts().in_full == 1, "seed {seed}");
    }
}

#[tokio::test]
async fn listens_on_configured_addresses() {
    let fx = Fixture::new().await;
    let config = MdnsConfig { listen: vec![([127, 0, 0, 1], 0).into()], ..Settings::default().mdns };
    let mdns = fx.mdns_of_all_pools(config);
    let server = mdns.listen().await.unwrap();
    assert_ne!(server.addresses()[0].port(), 0);
    assert!(server.drain(Instant::now() + Duration::from_secs(5)).await);
}

#[tokio::test]
async fn batch_load_serves_published_versions() {
    let fx = Fixture::new().await;
    for n in 0..600 {
        fx.create(&format!("z{n}.example."), 3).await;
    }
    let changed = fx.create("changed.example.", 2).await;
    fx.change(changed, "w0.changed.example.", Some("192.0.2.9")).await;
    fx.change(changed, "w1.changed.example.", None).await;
    let published = fx.create("published.example.", 1).await;
    fx.change(published, "w0.published.example.", Some("192.0.2.7")).await;
    fx.publish(published).await;
    fx.create("large.example.", 6000).await;
    for whole in [true, false] {
        let mdns = fx.mdns(whole);
        assert_eq!(mdns.load().await.unwrap(), 603);
        let counts = mdns.loader.counts();
        assert_eq!((counts.batched + counts.in_full, counts.by_journal), (603, 0));
        // Only the large zone and the one with unpublished changes are loaded individually.
        assert!(counts.in_full == 2 && counts.batched == 601, "{counts:?}");
        if whole {
            for (name, address) in [
                ("w2.z599.example.", "192.0.2.1"),
                ("w0.changed.example.", "192.0.2.1"),
                ("w1.changed.example.", "192.0.2.1"),
                ("w0.published.example.", "192.0.2.7"),
                ("w5999.large.example.", "192.0.2.1"),
                ("w3.z0.example.", "NXDomain"),
            ] {
                assert_eq!(addresses(&mdns, name).await, address, "{name}");
            }
        }
    }
}
