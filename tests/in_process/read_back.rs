//! A dynamic update is served as soon as it is answered, and reaches the pool's name servers in batches.

use std::sync::Arc;
use std::time::Duration;

use hickory_proto::op::{Message, Query, ResponseCode};
use hickory_proto::rr::RecordType;
use ordain::actors::central::api::Central;
use ordain::actors::central::api::updates::ApplyUpdate;
use ordain::deployment::ServiceName;
use ordain::internal::dns::authority::{Peer, TransportProtocol};
use ordain::internal::dns::tsig::{Key, SignedBy};
use ordain::testing::{Failure, Spec, World, run};
use ordain::transport::Cx;
use ordain_domain::dns::name::Name;
use ordain_domain::dns::rdata::RData;
use ordain_domain::dns::tsig_key::TsigAlgorithm;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::zone::update::{Operation, Update};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::support::client::{Client as _, Scope as _};
use crate::support::update::{IN, txt};

const ZONE: &str = "example.org.";
const BATCH_WINDOW: Duration = Duration::from_millis(100);

fn without_worker() -> Spec {
    Spec::held().only(&[ServiceName::Central, ServiceName::Api, ServiceName::Mdns])
}

/// A world with a zone and an update key.
struct UpdatableZone {
    world: World,
    zone: String,
    key: Value,
}

impl UpdatableZone {
    async fn start(spec: Spec, is_signed: bool) -> Result<Self, Failure> {
        let world = World::start(spec).await?;
        let zone = world.api().create_zone(ZONE).await?.id;
        let mut scene = Self { world, zone, key: Value::Null };
        let api = scene.world.api().in_zone(&scene.zone);
        scene.key = api.post("/update_keys", json!({"name": "k"})).await.succeeds().body;
        if is_signed {
            api.put("/dnssec", json!({"enabled": true})).await.succeeds();
        }
        scene.world.advance(Duration::from_secs(5)).await;
        Ok(scene)
    }

    async fn add_through_api(&self, name: &str) {
        let set = json!({"name": name, "type": "TXT", "ttl": 60, "records": ["\"text\""]});
        self.world.api().in_zone(&self.zone).post("/recordsets", set).await.succeeds();
    }

    /// Signs a request with the key and returns the first response.
    async fn exchange(&self, mut request: Vec<u8>) -> Result<Message, Failure> {
        let key = Key::new("k", TsigAlgorithm::HmacSha256, self.key["secret"].as_str().unwrap()).unwrap();
        drop(SignedBy::new(Arc::new(key), self.world.clock()).sign(&mut request, 0));
        let peer = Peer { address: "127.0.0.1:5300".parse()?, carrier: TransportProtocol::Tcp };
        let responses = self.world.deployment().responder().unwrap().exchange(&request, &peer).await;
        Ok(Message::from_vec(&responses[0])?)
    }

    async fn add(&self, name: &str) -> Result<(), Failure> {
        let header = [1_u16, 5 << 11, 1, 0, 1, 0].map(u16::to_be_bytes);
        let (zone, record) = (Name::parse(ZONE)?.to_wire(), txt(name, IN, 60, "text"));
        let response = self.exchange([header.as_flattened(), &zone, &[0, 6, 0, 1], &record].concat()).await?;
        assert_eq!(response.metadata.response_code, ResponseCode::NoError);
        Ok(())
    }

    /// The types that a signed query returns at `owner`.
    async fn types(&self, name: &str, kind: RecordType, owner: &str) -> Result<Vec<RecordType>, Failure> {
        let mut query = Message::query();
        query.add_query(Query::query(name.parse()?, kind));
        let response = self.exchange(query.to_vec()?).await?;
        let records = response.answers.iter().filter(|record| record.name.to_ascii() == owner);
        Ok(records.map(hickory_proto::rr::Record::record_type).collect())
    }

    async fn is_served(&self, name: &str) -> Result<bool, Failure> {
        Ok(!self.world.resolve(name, RecordType::TXT).await?.is_empty())
    }
}

#[test]
fn large_updates_are_all_applied_and_share_no_transaction() {
    run(async {
        let scene = UpdatableZone::start(without_worker(), false).await?;
        scene.add("first.example.org.").await?;
        let serial = async || scene.world.api().zone(&scene.zone).await.unwrap().serial;
        let before = serial().await;
        let update = async |n: u32| {
            let header = [1_u16, 5 << 11, 1, 0, 51, 0].map(u16::to_be_bytes);
            let (zone, record) = (Name::parse(ZONE)?.to_wire(), txt(&format!("h{n}.{ZONE}"), IN, 60, "text"));
            scene.exchange([header.as_flattened(), &zone, &[0, 6, 0, 1], &record.repeat(51)].concat()).await
        };
        for response in futures::future::join_all((0..20).map(update)).await {
            assert_eq!(response?.metadata.response_code, ResponseCode::NoError);
        }
        assert_eq!(serial().await, before + 20);
        Ok(())
    });
}

#[test]
fn update_is_served_when_it_is_answered_even_without_a_worker() {
    for is_signed in [false, true] {
        run(async {
            let scene = UpdatableZone::start(without_worker(), is_signed).await?;
            let add = async |number| {
                let name = format!("n{number}.{ZONE}");
                scene.add(&name).await?;
                assert!(scene.is_served(&name).await?, "{name}");
                let types = scene.types(ZONE, RecordType::AXFR, &name).await?;
                assert!(types.contains(&RecordType::TXT), "{name}");
                assert_eq!(types.contains(&RecordType::RRSIG), is_signed, "{name}");
                Ok::<_, Failure>(())
            };
            for number in 0..3 {
                add(number).await?;
            }
            futures::future::try_join_all((3..40).map(add)).await?;

            // This update changes nothing, because the record waits for a worker already.
            scene.add_through_api("www.example.org.").await;
            assert!(!scene.is_served("www.example.org.").await?);
            scene.add("www.example.org.").await?;
            assert!(scene.is_served("www.example.org.").await?);
            Ok(())
        });
    }
}

#[test]
fn signed_query_sees_an_update_that_another_server_took() {
    run(async {
        let spec = without_worker().configured(|config| config.mdns.follow_interval = Duration::from_secs(4));
        let scene = UpdatableZone::start(spec, false).await?;
        let name = "www.example.org.";
        let add = Operation::Add(Ttl::from_wire(60), RData::parse("TXT".parse()?, "text")?);
        let update = Update { prerequisites: Vec::new(), operations: vec![(Name::parse(name)?, add)] };
        let key = scene.key["id"].as_str().unwrap().parse()?;
        let message = ApplyUpdate { zone_id: scene.zone.parse()?, key, update };
        assert_eq!(scene.world.service::<Central>().call(&Cx::system(BATCH_WINDOW), message).await?, None);
        assert!(!scene.is_served(name).await?, "unsigned queries wait for the change feed");
        assert_eq!(scene.types(name, RecordType::TXT, name).await?, [RecordType::TXT]);
        Ok(())
    });
}

#[test]
fn update_that_cannot_be_published_is_answered_after_the_wait() {
    run(async {
        // After a restore, only a worker can find out which serials are safe.
        let scene = UpdatableZone::start(without_worker(), false).await?;
        let restore = "UPDATE database_identity SET identity = 'backup'";
        assert_eq!(scene.world.store().transact(|tx| tx.execute(restore.into(), Vec::new())).await?, 1);
        let started = Instant::now();
        scene.add("www.example.org.").await?;
        assert!((1500..1600).contains(&started.elapsed().as_millis()), "{:?}", started.elapsed());
        assert!(!scene.is_served("www.example.org.").await?);
        let path = format!("/v2/zones/{}/recordsets?type=TXT", scene.zone);
        assert_eq!(scene.world.api().get(&path).await["metadata"]["total_count"], 1);
        Ok(())
    });
}

#[test]
fn first_update_after_a_restore_is_served_above_the_lost_serials() {
    run(async {
        let scene = UpdatableZone::start(Spec::all_in_one().nameservers(1), false).await?;
        let before = scene.world.nameserver(1).serial(&Name::parse(ZONE)?).unwrap().number();
        let restore = "UPDATE database_identity SET identity = 'backup'";
        scene.world.store().transact(|tx| tx.execute(restore.into(), Vec::new())).await?;
        scene.add("www.example.org.").await?;
        assert!(scene.is_served("www.example.org.").await?);
        scene.world.zone_becomes(&scene.zone, "ACTIVE").await?;
        assert!(scene.world.nameserver(1).serial(&Name::parse(ZONE)?).unwrap().number() > before + 1000);
        Ok(())
    });
}

#[test]
fn name_servers_follow_a_stream_of_updates_once_per_batch_window() {
    for (is_signed, with_api) in [(false, false), (false, true), (true, true)] {
        run(async {
            let scene = UpdatableZone::start(Spec::all_in_one().nameservers(1), is_signed).await?;
            let (server, zone) = (scene.world.nameserver(1), Name::parse(ZONE)?);
            let (started, notified) = (Instant::now(), server.notified().len());
            let name = |number: u32| format!("n{number}.{ZONE}");
            let has = |number| {
                !server.records(&zone, &Name::parse(&name(number)).unwrap(), RecordType::TXT).is_empty()
            };
            for number in 0..80 {
                scene.add(&name(number)).await?;
                if with_api {
                    // The zone always has an unpublished change and a recent version.
                    scene.add_through_api(&format!("api{number}.{ZONE}")).await;
                }
                // No update falls on the very microsecond of a claim.
                scene.world.advance(Duration::from_millis(11)).await;
                assert!(number < 40 || has(number - 40), "the server lags at {number}");
            }
            scene.world.zone_becomes(&scene.zone, "ACTIVE").await?;
            assert!(has(79));
            let windows = usize::try_from(started.elapsed().as_millis() / BATCH_WINDOW.as_millis())?;
            let mut announced = server.notified().split_off(notified);
            announced.dedup();
            assert!(announced.len() <= windows + 2, "{announced:?} in {windows} windows");
            Ok(())
        });
    }
}
