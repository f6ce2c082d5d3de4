//! `ordain::testing` itself: worlds in real time, their configuration, and the helpers.

use std::net::{SocketAddr, TcpStream, UdpSocket};

use ordain::testing::{ApiError, Failure, RecordType, Spec, Status, World, run};
use ordain_domain::dns::host_port::HostPort;
use ordain_domain::zone::status::Outcome;
use serde_json::json;

use crate::support::client::{Client as _, Scope as _};
use crate::support::dns::answer;

fn api_address(world: &World) -> SocketAddr {
    world.api_url().strip_prefix("http://").unwrap().parse().unwrap()
}

async fn www(world: &World, tcp: bool) -> Vec<String> {
    let at = HostPort::new(world.dns_addr().ip().to_string(), world.dns_addr().port());
    answer(&at, "www.example.org.", RecordType::A, tcp).await.unwrap()
}

/// The HTTP client blocks the test's only thread.
#[tokio::test]
async fn real_time_world_serves_sockets_and_keeps_them_across_a_crash() -> Result<(), Failure> {
    let world = World::start(Spec::all_in_one().real_time()).await?;
    let (api, dns) = (api_address(&world), world.dns_addr());
    assert!(api.ip().is_loopback() && dns.ip().is_loopback());
    let apart = world.clock().now().seconds() - jiff::Timestamp::now().as_second();
    assert!(apart.abs() < 600, "the clock is off by {apart} s");

    let zone = json!({"name": "example.org.", "email": "admin@example.org"});
    let id = api.post("/v2/zones", zone).id();
    let set = world.api().create_recordset(&id, "www.example.org.", "A", &["192.0.2.1"]).await?;
    world.zone_reaches(&id, Status::Active).await?;
    assert_eq!(www(&world, false).await, ["192.0.2.1"]);

    let world = world.crash().await?;
    assert_eq!((api_address(&world), world.dns_addr()), (api, dns));
    let path = format!("/v2/zones/{id}/recordsets/{}", set.id);
    api.put(&path, json!({"records": ["192.0.2.2"]})).is(202);
    world.zone_reaches(&id, Status::Active).await?;
    assert_eq!(www(&world, true).await, ["192.0.2.2"]);

    drop(world);
    assert!(TcpStream::connect(api).is_err(), "the API outlives its world");
    UdpSocket::bind(dns)?;
    Ok(())
}

#[tokio::test(flavor = "multi_thread")]
async fn real_time_worlds_take_tokens_and_can_be_held() -> Result<(), Failure> {
    let spec = Spec::held().with_toml("auth.strategy = 'token'\napi.drain_delay = '0s'")?;
    let mut world = World::start(spec.real_time()).await?;
    assert_eq!(ApiError::of(&world.api().zones().await.unwrap_err()).unwrap().status, 401);
    world.sign_in("p1").await?;
    let world = world.crash().await?;
    let zone = world.api().create_zone("example.org.").await?;
    assert!(zone.is(Status::Pending));
    world.report(&zone.id, Outcome::Propagated, Vec::new()).await?;

    let (api, token) = (api_address(&world), world.create_token("p1", "reader").await?);
    let listed = api.with_token(&token).read("/v2/zones");
    assert_eq!(listed["zones"][0]["status"], "ACTIVE");
    let member = world.create_token("p1", "member").await?;
    assert_eq!(api.with_token(&member).read("/v2/zones"), listed);
    api.get("/v2/zones").is(401);
    world.drain().await;
    Ok(())
}

#[tokio::test]
async fn unreachable_broker_fails_the_start() -> Result<(), Failure> {
    let keys = "[transport]\nkind = 'amqp'\namqp.urls = ['amqp://127.0.0.1:1']\namqp.connect_timeout = '1s'";
    let error = World::start(Spec::all_in_one().with_toml(keys)?.real_time()).await.unwrap_err().to_string();
    assert!(error.starts_with("cannot connect to the broker: "), "{error}");
    Ok(())
}

#[tokio::test]
async fn paused_world_outside_run_names_the_alternative() {
    let error = World::start(Spec::all_in_one()).await.unwrap_err().to_string();
    assert!(error.contains("Spec::real_time"), "{error}");
}

#[test]
fn real_time_world_refuses_a_paused_clock() {
    run(async {
        let error = World::start(Spec::all_in_one().real_time()).await.unwrap_err().to_string();
        assert!(error.contains("the clock is paused"), "{error}");
        Ok(())
    });
}

#[test]
fn toml_sets_any_key_including_the_database_its_key_and_the_pool_file() {
    let folder = tempfile::tempdir().unwrap();
    let (database, pools) = (folder.path().join("world.db"), folder.path().join("pools.yaml"));
    std::fs::write(&pools, "- { name: default, ns_records: [{ hostname: ns.file.test., priority: 1 }] }")
        .unwrap();
    let files = format!("database.url = 'sqlite:{}'\npools.file = '{}'", database.display(), pools.display());
    let keys = "secrets.keys = ['one:c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2VjcmV0c2U=']\n\
                [central.quotas]\nzones = 1\n[api]\nconsole = true";
    run(async {
        let world =
            World::start(Spec::all_in_one().with_toml(&files)?.with_toml(keys)?).await?.crash().await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.zone_reaches(&zone.id, Status::Active).await?;
        assert_eq!(world.resolve("example.org.", RecordType::NS).await?, ["ns.file.test."]);
        let refused = world.api().create_zone("example.net.").await.unwrap_err();
        let refused = ApiError::of(&refused).unwrap();
        assert_eq!((refused.status, refused.kind.as_str()), (413, "over_quota"));
        assert!(
            world.api().raw(ordain::testing::Method::GET, "/console/", &[], "").await?.status.is_success()
        );
        Ok(())
    });
    let stored = rusqlite::Connection::open(&database).unwrap();
    for table in ["zones", "secret_keys"] {
        let count =
            stored.query_row(&format!("SELECT count(*) FROM {table}"), [], |row| row.get::<_, i64>(0));
        assert_eq!(count.unwrap(), 1, "{table}");
    }
}

#[test]
fn toml_with_errors_or_after_other_changes_is_refused() {
    let error = |spec: Spec, text| spec.with_toml(text).unwrap_err().to_string();
    assert!(
        error(Spec::all_in_one(), "central.quotas.zonez = 1").contains("central.quotas.zonez: unknown key")
    );
    assert!(error(Spec::all_in_one(), "[central").contains("line 1"));
    assert!(error(Spec::all_in_one().typed(), "").contains("call with_toml before"));
}

#[test]
fn unknown_name_servers_and_statuses_are_errors() {
    run(async {
        let world = World::start(Spec::all_in_one().nameservers(2)).await?;
        let known = [0, 1, 2, 3].map(|number| world.try_nameserver(number).is_ok());
        assert_eq!(known, [false, true, true, false]);
        assert!(world.zone_becomes("any", "ACTVE").await.unwrap_err().to_string().contains("is not ACTIVE"));
        Ok(())
    });
}

#[test]
#[should_panic(expected = "there is no fake name server 1")]
fn name_server_of_a_world_without_fakes_panics() {
    run(async {
        drop(World::start(Spec::all_in_one()).await?.nameserver(1));
        Ok(())
    });
}

#[test]
fn helpers_import_list_and_find() {
    run(async {
        let spec = Spec::all_in_one().with_toml("api.max_limit_v2 = 2\napi.default_limit_v2 = 2")?;
        let world = World::start(spec.nameservers(1)).await?;
        let api = world.member_of("p1");
        let file = "$ORIGIN example.org.\n$TTL 300\n@ SOA ns1 admin 7 3600 600 86400 300\n@ NS ns1\n\
                    www A 192.0.2.1\n* A 192.0.2.2\nmail A 192.0.2.3\n";
        let zone = api.import_zone(file).await?;
        assert!(api.import_zone("nonsense").await.is_err());
        for name in ["a.example.", "b.example."] {
            api.create_zone(name).await?;
        }
        assert_eq!((api.zones().await?.len(), api.recordsets(&zone.id).await?.len()), (3, 5));
        assert_eq!(api.find_zone("Example.org").await?.unwrap().id, zone.id);
        assert!(world.member_of("p2").find_zone("example.org").await?.is_none());
        assert_eq!(
            api.lookup_recordset(&zone.id, "*.example.org", "A").await?.unwrap().records,
            ["192.0.2.2"]
        );
        assert!(api.lookup_recordset(&zone.id, "www.example.org", "TXT").await?.is_none());

        world.until("the zone", async || Ok(api.zone(&zone.id).await?.is(Status::Active))).await?;
        let server = world.nameserver(1);
        assert_eq!(server.resolve("www.example.org", RecordType::A)?, ["192.0.2.1"]);
        assert_eq!(server.serial_of("example.org")?, Some(7));
        assert!(server.resolve("www.example.net", RecordType::A).is_err());
        assert_eq!(world.resolve("www.example.org", RecordType::A).await?, ["192.0.2.1"]);
        let is_served = async || Ok(!server.resolve("late.example", RecordType::SOA)?.is_empty());
        tokio::try_join!(world.until("a new zone", is_served), api.create_zone("late.example."))?;
        Ok(())
    });
}
