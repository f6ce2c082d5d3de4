//! Tests of which pools unsigned and signed requests see.

use hickory_proto::op::ResponseCode;
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::dns::tsig_key::TsigScope;
use ordain_domain::ids::{NameserverId, TargetId};
use ordain_domain::pool::{Nameserver, Pool, Target};
use ordain_store::repo::pools;

use super::transfers::signed_query;
use super::*;

impl Fixture {
    /// Creates or updates a pool with one target. Its name server is an mdns with the default listener.
    pub(super) async fn pool(&self, id: PoolId, name: &str, driver: &str) -> PoolId {
        let target = Target {
            id: TargetId::random(),
            driver: driver.into(),
            description: None,
            masters: vec![],
            options: BTreeMap::new(),
            tsigkey_id: None,
        };
        let pool = &Pool {
            id,
            project_id: None,
            name: name.into(),
            description: None,
            attributes: BTreeMap::new(),
            ns_records: vec![],
            nameservers: vec![Nameserver {
                id: NameserverId::random(),
                at: HostPort::new("127.0.0.1", 5354),
                tsigkey_id: None,
            }],
            targets: vec![target],
            also_notifies: vec![],
            version: 1,
            created_at: self.clock.now(),
            updated_at: None,
        };
        let put: Result<Pool, StoreError> =
            self.store.transact(|tx| Box::pin(pools::put(tx, pool, self.clock.now()))).await;
        put.unwrap().id
    }

    /// Returns the default pool, whose id is not Designate's, and a hidden one, whose id is.
    async fn two_pools(&self) -> (PoolId, PoolId) {
        (
            self.pool(PoolId::random(), "public", "bind9").await,
            self.pool(PoolId::DEFAULT, "corp", "bind9").await,
        )
    }

    /// Starts a name server that knows the zones but has loaded none.
    async fn mdns_for(&self, default: PoolId, list: Option<&[&str]>) -> MdnsService {
        let pools = list.map(|list| list.iter().map(ToString::to_string).collect());
        let mut settings = Settings::default();
        settings.mdns.pools = pools;
        settings.central.default_pool_id = default;
        let mdns = self.mdns_with(&settings);
        mdns.begin().await.unwrap();
        mdns
    }
}

/// The number of addresses in a zone's transfer, which tells the copies of a zone apart.
fn size(answers: &[Message]) -> Result<usize, ResponseCode> {
    match answers[0].metadata.response_code {
        ResponseCode::NoError => Ok(answers[0].answers.len() - 2),
        code => Err(code),
    }
}

async fn transfer(mdns: &MdnsService, zone: &str) -> Result<usize, ResponseCode> {
    size(&send_query(mdns, zone, HickoryType::AXFR, TransportProtocol::Tcp).await)
}

#[tokio::test(start_paused = true)]
async fn edns_options_do_not_reveal_a_hidden_zone() {
    let fx = Fixture::new().await;
    let (public, corp) = fx.two_pools().await;
    fx.create_in(corp, "hidden.test.", 1).await;
    let mdns = fx.mdns_for(public, None).await;
    for qtype in [HickoryType::A, HickoryType::SOA, HickoryType::AXFR] {
        for zone in ["hidden.test.", "absent.test."] {
            let mut query = Message::query();
            query.add_query(Query::query(HickoryName::from_ascii(zone).unwrap(), qtype));
            let mut query = query.to_vec().unwrap();
            // An OPT record that asks for EXPIRE.
            query[11] = 1;
            query.extend([0, 0, 41, 4, 0, 0, 0, 0, 0, 0, 4, 0, 9, 0, 0]);
            let response = mdns.responder().exchange(&query, &peer(TransportProtocol::Tcp)).await.concat();
            assert!(response.ends_with(&[0, 6, 0, 15, 0, 2, 0, 20]), "{zone} {qtype}: {response:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn unsigned_requests_see_default_and_native_pools() {
    let fx = Fixture::new().await;
    let (public, corp) = fx.two_pools().await;
    let own = fx.pool(PoolId::random(), "own", "native").await;
    let hidden = fx.create_in(corp, "example.org.", 1).await;
    for (pool, origin, names) in [
        (own, "example.org.", 2),
        (public, "example.org.", 3),
        (corp, "corp.test.", 4),
        (own, "own.test.", 5),
    ] {
        fx.create_in(pool, origin, names).await;
    }
    let refused = Err(ResponseCode::Refused);
    let lists: [(Option<&[&str]>, _); 5] = [
        (None, [Ok(3), refused, Ok(5)]),
        (Some(&["*"]), [Ok(3), Ok(4), Ok(5)]),
        (Some(&["corp"]), [Ok(1), Ok(4), refused]),
        (Some(&["own", "corp"]), [Ok(2), Ok(4), Ok(5)]),
        (Some(&[]), [refused; 3]),
    ];
    let keys = [
        fx.key("pool", TsigScope::Pool, corp.uuid()).await.1,
        fx.key("zone", TsigScope::Zone, hidden.uuid()).await.1,
    ];
    for (list, expected) in lists {
        let mdns = fx.mdns_for(public, list).await;
        for (zone, expected) in ["example.org.", "corp.test.", "own.test."].into_iter().zip(expected) {
            assert_eq!(addresses(&mdns, &format!("w0.{zone}")).await == "Refused", expected.is_err());
            assert_eq!(transfer(&mdns, zone).await, expected, "{zone} with {list:?}");
        }
        for key in &keys {
            let answers =
                signed_query(&mdns, key, HickoryType::AXFR, peer(TransportProtocol::Tcp)).await.unwrap();
            assert_eq!(size(&answers), Ok(1), "{list:?}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn hidden_zones_do_not_affect_visible_relatives() {
    let fx = Fixture::new().await;
    let (public, corp) = fx.two_pools().await;
    let parent = fx.create_in(public, "example.org.", 0).await;
    fx.change(parent, "w0.kid.example.org.", Some("192.0.2.9")).await;
    fx.publish(parent).await;
    for origin in ["org.", "kid.example.org.", "expired.example.org."] {
        fx.create_in(corp, origin, 2).await;
    }
    fx.run("UPDATE zones SET kind = 'SECONDARY' WHERE name = 'expired.example.org.'").await;
    let mdns = fx.mdns_for(public, None).await;
    for loaded in [1, 3] {
        assert_eq!(addresses(&mdns, "w0.kid.example.org.").await, "192.0.2.9");
        assert_eq!(addresses(&mdns, "w1.kid.example.org.").await, "NXDomain");
        assert_eq!(addresses(&mdns, "w0.expired.example.org.").await, "NXDomain");
        assert_eq!(addresses(&mdns, "w0.org.").await, "Refused");
        for name in ["example.org.", "kid.example.org."] {
            let answer = send_query(&mdns, name, HickoryType::DS, TransportProtocol::Udp).await.remove(0);
            assert_eq!(answer.authorities[0].name.to_string(), "example.org.");
        }
        assert_eq!(mdns.loader.zone_table().len(), loaded, "queries load no hidden zone");
        mdns.load().await.unwrap();
    }
    assert_eq!(transfer(&mdns, "kid.example.org.").await, transfer(&mdns, "none.example.org.").await);
}

#[tokio::test(start_paused = true)]
async fn other_pools_copy_does_not_replace_an_expired_zone() {
    let fx = Fixture::new().await;
    let (public, corp) = fx.two_pools().await;
    fx.create_in(public, "example.org.", 1).await;
    fx.run("UPDATE zones SET kind = 'SECONDARY'").await;
    fx.create_in(corp, "example.org.", 2).await;
    let mdns = fx.mdns_for(public, Some(&["*"])).await;
    assert_eq!(transfer(&mdns, "example.org.").await, Err(ResponseCode::Refused));
}

#[tokio::test(start_paused = true)]
async fn visibility_follows_targets_and_moves() {
    let fx = Fixture::new().await;
    let (public, corp) = fx.two_pools().await;
    let id = fx.create_in(corp, "example.org.", 1).await;
    let mdns = fx.mdns_for(public, None).await;
    let move_to = async |pool_id| {
        let now = fx.clock.now();
        let moved = fx.store.transact(|tx| {
            Box::pin(async move {
                let zone = zones::lock(tx, id).await?.unwrap();
                zones::update(tx, &mut Zone { pool_id, ..zone }, now).await
            })
        });
        Result::<(), StoreError>::unwrap(moved.await);
    };
    for (driver, expected) in [("native", "192.0.2.1"), ("bind9", "Refused")] {
        fx.pool(corp, "corp", driver).await;
        mdns.load().await.unwrap();
        assert_eq!(addresses(&mdns, "w0.example.org.").await, expected);
    }
    // A transfer waits neither for the change feed nor for the next read of the pools.
    let new = fx.pool(PoolId::random(), "new", "native").await;
    for (pool, expected) in [(public, Ok(1)), (corp, Err(ResponseCode::Refused)), (new, Ok(1))] {
        move_to(pool).await;
        assert_eq!(transfer(&mdns, "example.org.").await, expected);
    }
}
