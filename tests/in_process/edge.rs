//! An edge that its masters have left: the age of its data, its expired zones, and a newer server beside it.

use std::time::Duration;

use hickory_proto::op::ResponseCode;
use hickory_proto::rr::RecordType;
use ordain::testing::{Failure, ServerBehaviour, World, run};
use ordain_domain::auth::static_token::{StaticToken, TokenHash};
use ordain_domain::ids::{ProjectId, StaticTokenId};
use ordain_domain::service::guards::edge;
use ordain_store::repo::admin::static_tokens;
use serde_json::json;

use crate::alarms::problems;
use crate::support::client::Client as _;
use crate::support::idle::with_fewer_ticks;

const MASTER: &str = "192.0.2.10";
const OTHER_EDGE: &str = "192.0.2.20";
/// Contains the names of the pool's servers.
const OWN: &str = "example.org.";
const TENANTS: &str = "example.net.";
const MINUTE: Duration = Duration::from_secs(60);

/// A zone file with refresh 60 s and retry 30 s.
fn zone(serial: u32, expire: u32) -> String {
    format!(
        "$TTL 300\n@ SOA ns1.example.org. a.example.org. {serial} 60 30 {expire} 60\n\
         @ NS ns4.example.org.\n@ NS ns5.example.org.\nns4 A 192.0.2.4\nns5 A {OTHER_EDGE}\n"
    )
}

/// Starts `ns4` with both zones, of which the tenant's expires after five minutes.
async fn start(is_edge: bool) -> Result<World, Failure> {
    let mut world = World::start(with_fewer_ticks().ns_records(&["ns4.example.org."])).await?;
    if is_edge {
        let token = &StaticToken {
            id: StaticTokenId::random(),
            name: edge::TOKEN.to_owned(),
            user: None,
            project: Some(ProjectId::new(edge::TOKEN)),
            roles: vec![String::from("admin")],
            created_at: world.clock().now(),
            expires_at: None,
        };
        let hash = &TokenHash::of("secret");
        world.store().transact(|tx| Box::pin(static_tokens::insert(tx, token, hash))).await?;
        world = world.crash().await?;
    }
    for (name, expire) in [(OWN, 86_400), (TENANTS, 300)] {
        for server in [MASTER, OTHER_EDGE] {
            world.master(server)?.serve(name, &zone(1, expire))?;
        }
        let body = json!({"name": name, "type": "SECONDARY", "masters": [MASTER]});
        let id = world.api().post("/v2/zones", &body).await.is(202).id();
        world.zone_becomes(&id, "ACTIVE").await?;
    }
    Ok(world)
}

async fn code(world: &World, name: &str) -> Result<ResponseCode, Failure> {
    Ok(world.dig(name, RecordType::NS).await?.metadata.response_code)
}

fn age(world: &World) -> u64 {
    world.deployment().health().dns().unwrap().data_age_seconds.unwrap()
}

fn passes_health_check(world: &World) -> bool {
    world.deployment().health().serves_zones()
}

#[test]
fn zones_that_expire_without_a_master_are_critical_only_on_an_edge() {
    for is_edge in [true, false] {
        run(async move {
            let world = start(is_edge).await?;
            world.advance(MINUTE * 2).await;
            assert!(problems(&world, "DNS").await.is_empty() && passes_health_check(&world), "{is_edge}");

            world.master(MASTER)?.behave(ServerBehaviour::Silent);
            world.advance(MINUTE * 3).await;
            assert_eq!(age(&world) >= 180, is_edge, "{}", age(&world));
            assert!(problems(&world, "DNS").await.is_empty() && passes_health_check(&world), "{is_edge}");

            world.advance(MINUTE * 5).await;
            assert_eq!(code(&world, TENANTS).await?, ResponseCode::ServFail);
            assert_eq!(code(&world, OWN).await?, ResponseCode::NoError, "no server is newer");
            let found = problems(&world, "DNS").await.concat();
            assert_eq!(found.contains("get SERVFAIL: 1, such as example.net."), is_edge, "{found}");
            assert_eq!(passes_health_check(&world), !is_edge);

            world.master(MASTER)?.behave(ServerBehaviour::Normal);
            world.advance(MINUTE * 3).await;
            assert!(problems(&world, "DNS").await.is_empty() && passes_health_check(&world), "{is_edge}");
            assert!(age(&world) < 180);
            Ok(())
        });
    }
}

#[test]
fn zone_that_expires_while_a_master_answers_takes_no_edge_out_of_service() {
    run(async {
        let world = start(true).await?;
        // The edge rejects a version without NS records.
        world.master(MASTER)?.serve(TENANTS, "@ 300 SOA ns1.example.org. a.example.org. 2 60 30 300 60\n")?;
        world.master(OTHER_EDGE)?.serve(TENANTS, &zone(2, 300))?;
        world.advance(MINUTE * 10).await;
        assert_eq!(code(&world, TENANTS).await?, ResponseCode::ServFail);
        assert!(problems(&world, "DNS").await.is_empty() && passes_health_check(&world));

        // Nor does it count once the masters are down.
        for server in [MASTER, OTHER_EDGE] {
            world.master(server)?.behave(ServerBehaviour::Silent);
        }
        world.advance(MINUTE * 2).await;
        assert!(problems(&world, "DNS").await.is_empty() && passes_health_check(&world));
        Ok(())
    });
}

#[test]
fn edge_without_a_master_yields_only_while_a_newer_server_answers() {
    run(async {
        let world = start(true).await?;
        let (master, other) = (world.master(MASTER)?, world.master(OTHER_EDGE)?);
        other.serve(OWN, &zone(2, 86_400))?;
        master.behave(ServerBehaviour::Silent);
        world.advance(MINUTE / 3).await;
        assert_eq!(code(&world, OWN).await?, ResponseCode::NoError, "a master may be restarting");
        world.advance(MINUTE).await;
        assert_eq!(code(&world, OWN).await?, ResponseCode::ServFail);
        assert!(!passes_health_check(&world));

        for (server, behaviour, expected) in [
            (&other, ServerBehaviour::Silent, ResponseCode::NoError),
            (&other, ServerBehaviour::Normal, ResponseCode::ServFail),
            (&master, ServerBehaviour::Normal, ResponseCode::NoError),
        ] {
            server.behave(behaviour);
            world.advance(MINUTE / 2).await;
            assert_eq!(code(&world, OWN).await?, expected, "{behaviour:?}");
        }
        Ok(())
    });
}
