//! `SharedWorld`, and what clients see on its sockets: injected faults and fake name servers.

use std::net::{SocketAddr, TcpStream};
use std::time::Duration;

use hickory_proto::op::{Message, Query};
use ordain::testing::{
    Failure, Method, RecordType, ResponseCode, ServerBehaviour, SharedWorld, Spec, Status, World, conforms,
    run,
};
use ordain_domain::dns::host_port::HostPort;
use rlimit::Resource;
use serde_json::json;
use tokio::net::UdpSocket;
use tokio::runtime::Runtime;
use tokio::time::Instant;

use crate::support::client::{Client as _, Scope as _};
use crate::support::dns::{answer, ask};

fn api_address(world: &SharedWorld) -> SocketAddr {
    world.api_url().strip_prefix("http://").unwrap().parse().unwrap()
}

#[test]
fn world_outlives_its_first_runtime_and_stops_with_its_last_handle() -> anyhow::Result<()> {
    let world = Runtime::new()?.block_on(SharedWorld::start(Spec::all_in_one()))?;
    let address = api_address(&world);
    let runtime = Runtime::new()?;
    runtime.block_on(runtime.spawn(async move {
        world.api().create_zone("example.org.").await?;
        let is_served = || async { Ok(world.resolve("example.org.", RecordType::SOA).await?.len() == 1) };
        world.until("the zone", is_served).await
    }))??;
    assert!(TcpStream::connect(address).is_err(), "the API outlives its world");
    Ok(())
}

#[tokio::test]
async fn client_finds_zones_and_recordsets_by_name() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::all_in_one()).await?;
    let api = world.member_of("shop");
    let zone = api.create_zone("example.org.").await?;
    let set = api.create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
    assert_eq!(api.find_zone("example.org").await?.unwrap().id, zone.id);
    assert!(world.member_of("other").find_zone("example.org").await?.is_none());
    assert_eq!(api.lookup_recordset(&zone.id, "www.example.org", "A").await?.unwrap().id, set.id);
    assert!(api.lookup_recordset(&zone.id, "www.example.org", "TXT").await?.is_none());
    Ok(())
}

#[tokio::test]
async fn links_lead_to_the_world() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::held()).await?;
    let zone = world.api().create_zone("example.org.").await?;
    assert_eq!(zone.rest["links"]["self"], format!("{}/v2/zones/{}", world.api_url(), zone.id));
    Ok(())
}

#[tokio::test]
async fn wait_outlasts_a_missing_zone_that_anyhow_reports() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::all_in_one()).await?;
    let missing = world.lookup("example.org.", RecordType::SOA).await.unwrap_err();
    let other = world.api().zone("no-id").await.unwrap_err();
    for (error, goes_on) in [(missing, true), (other, false)] {
        let mut first = Some(Failure::from(anyhow::Error::from(error)));
        let waited = world.until("the zone", || std::future::ready(first.take().map_or(Ok(true), Err))).await;
        assert_eq!(waited.is_ok(), goes_on, "{waited:?}");
    }
    Ok(())
}

#[tokio::test]
async fn errors_name_the_line_of_the_test_and_panics_spare_the_world() -> Result<(), Failure> {
    let spec = Spec::held().with_toml("auth.strategy = 'token'")?;
    let world = SharedWorld::start(spec.wait_limit(Duration::from_millis(100))).await?;
    assert_eq!(world.api().zones().await.unwrap_err().api_error().unwrap().status, 401);
    let panics = world.with(async |world| Ok(world.nameserver(1)));
    assert!(tokio::spawn(panics).await.unwrap_err().is_panic());

    world.sign_in("shop").await?;
    let zone = world.api().create_zone("example.org.").await?;
    let error = world.zone_reaches(&zone.id, Status::Active).await.unwrap_err().to_string();
    assert!(error.starts_with(&format!("{}:{}:", file!(), line!() - 1)), "{error}");
    Ok(())
}

#[tokio::test]
async fn faults_apply_in_order_outlast_a_crash_and_spare_the_own_client() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::held()).await?;
    let api = api_address(&world);
    let zone = json!({"name": "example.org.", "email": "admin@example.org"});
    world.intercept_route(Method::POST, "/v2/zones")?.times(1).respond_with(
        429,
        &[("Retry-After", "7")],
        "{}",
    );
    world.intercept_route(Method::POST, "/**")?.respond(500);
    assert_eq!(api.post("/v2/zones", &zone).is(429).header("retry-after"), Some("7"));
    api.post("/v2/zones", &zone).refused(500, "injected_fault");
    world.crash_for(Duration::ZERO).await?;
    api.post("/v2/zones", &zone).is(500);
    assert_eq!(api.read("/v2/zones?limit=5")["zones"], json!([]));
    world.api().create_zone("example.net.").await?;

    world.clear_faults();
    let delay = Duration::from_millis(500);
    world.intercept_route(Method::POST, "/v2/zones")?.delay(delay);
    let begun = Instant::now();
    api.post("/v2/zones", &zone).is(202);
    assert!(begun.elapsed() >= delay);

    let requests = world.requests();
    let statuses: Vec<_> = requests.iter().map(|request| request.status.unwrap()).collect();
    assert_eq!(statuses, [429, 500, 500, 200, 202]);
    assert_eq!([&requests[3].path, &requests[3].query], ["/v2/zones", "limit=5"]);
    for request in [&requests[0], &requests[4]] {
        assert_eq!(request.body, zone.to_string().as_bytes());
        assert_eq!(request.headers.get("content-type").unwrap(), "application/json");
    }
    Ok(())
}

#[test]
#[should_panic(expected = "need a world with Spec::real_time")]
fn world_without_sockets_has_no_list_of_requests() {
    run(async {
        drop(World::start(Spec::held()).await?.requests());
        Ok(())
    });
}

#[tokio::test]
async fn fake_name_server_answers_a_resolver() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::all_in_one().nameservers(1)).await?;
    let long = "x".repeat(250);
    let file = format!(
        "$ORIGIN example.org.\n$TTL 300\n@ SOA ns1 admin 7 3600 600 86400 60\n@ NS ns1\nwww A 192.0.2.1\n\
         web CNAME www\n*.apps A 192.0.2.2\nbig TXT a{long}\nbig TXT b{long}\n"
    );
    let zone = world.api().import_zone(&file).await?;
    world.zone_reaches(&zone.id, Status::Active).await?;
    let server = world.nameserver(1);
    let at = HostPort::new("127.0.0.1", server.addr().port());
    for tcp in [false, true] {
        for (name, expected) in [
            ("WwW.example.org.", Ok("192.0.2.1")),
            ("web.example.org.", Ok("192.0.2.1 www.example.org.")),
            ("a.b.apps.example.org.", Ok("192.0.2.2")),
            ("apps.example.org.", Ok("")),
            ("no.example.org.", Err(ResponseCode::NXDomain)),
            ("example.net.", Err(ResponseCode::Refused)),
        ] {
            let found = answer(&at, name, RecordType::A, tcp).await.map(|data| data.join(" "));
            assert_eq!(found, expected.map(str::to_owned), "{name}");
            let looked_up = server.lookup(name, RecordType::A).ok().map(|data| data.join(" "));
            let denied = (expected == Err(ResponseCode::NXDomain)).then(String::new);
            assert_eq!(looked_up, found.ok().or(denied), "{name}");
        }
    }
    let denial = ask(&at, "no.example.org.", RecordType::A, false).await;
    assert_eq!(denial.authorities[0].record_type(), RecordType::SOA);
    assert_eq!(denial.authorities[0].ttl, 60);
    assert_eq!(ask(&at, "big.example.org.", RecordType::TXT, true).await.answers.len(), 2);

    let mut query = Message::query();
    query.add_query(Query::query("big.example.org.".parse()?, RecordType::TXT));
    let socket = UdpSocket::bind("127.0.0.1:0").await?;
    let exchange = async |limit| {
        let mut buffer = [0; 512];
        socket.send_to(&query.to_vec()?, server.addr()).await?;
        let length = tokio::time::timeout(limit, socket.recv(&mut buffer)).await??;
        anyhow::Ok(Message::from_vec(&buffer[..length])?)
    };
    assert!(exchange(Duration::from_secs(60)).await?.metadata.truncation);
    for behaviour in [ServerBehaviour::Failing, ServerBehaviour::Silent] {
        server.behave(behaviour);
        assert!(server.lookup("www.example.org.", RecordType::A).is_err(), "{behaviour:?}");
    }
    assert!(exchange(Duration::from_millis(200)).await.is_err());
    Ok(())
}

pub(crate) async fn run_under_file_limit(count: usize, soft_limit: u64) -> anyhow::Result<()> {
    Resource::NOFILE.set(soft_limit, Resource::NOFILE.get_hard()?)?;
    let mut worlds = Vec::new();
    for _ in 0..count {
        worlds.push(SharedWorld::start(Spec::all_in_one()).await?);
    }
    for world in &worlds {
        api_address(world).get("/v2/zones").is(200);
    }
    Ok(())
}

#[tokio::test(start_paused = true)]
async fn calls_of_a_world_need_no_closure_and_waits_outlast_a_paused_clock() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::all_in_one().nameservers(1)).await?;
    let shop = world.member_of("shop");
    let zone = shop.create_zone("example.org.").await?;
    let set = shop.create_recordset(&zone.id, "www.example.org.", "A", &["192.0.2.1"]).await?;
    shop.update_recordset(&zone.id, &set.id, &serde_json::json!({"records": ["192.0.2.2"]})).await?;
    let server = world.nameserver(1);
    world
        .until("the update", || async {
            Ok(server.lookup("www.example.org.", RecordType::A)? == ["192.0.2.2"])
        })
        .await?;
    assert_eq!(
        shop.recordset(&zone.id, &set.id).await?.records,
        server.lookup("www.example.org.", RecordType::A)?
    );
    assert_eq!(world.dig("www.example.org.", RecordType::A).await?.answers.len(), 1);
    assert_eq!(world.all_projects().zones().await?.len(), 1);

    shop.delete_recordset(&zone.id, &set.id).await?;
    world.await_zone(&zone.id, Status::Active).await?;
    assert!(shop.lookup_recordset(&zone.id, "www.example.org.", "A").await?.is_none());
    Ok(())
}

#[tokio::test]
async fn reset_without_a_seed_spares_the_world() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::held()).await?;
    let error = world.reset().await.unwrap_err().to_string();
    assert!(error.contains("call save_seed first"), "{error}");
    world.api().create_zone("example.org.").await?;
    Ok(())
}

#[tokio::test]
async fn injected_errors_have_the_form_of_real_ones() -> anyhow::Result<()> {
    let world = SharedWorld::start(Spec::held()).await?;
    let api = api_address(&world);
    let document = api.read("/openapi.json");
    for (path, agent, status, expected) in [
        ("/v2/zones", "curl", 429, 429),
        ("/v2/zones", "curl", 500, 500),
        ("/v2/zones", "python-designateclient", 409, 409),
        ("/v2/zones", "python-designateclient", 429, 503),
        ("/api/v1/servers", "lego", 503, 503),
    ] {
        world.intercept_route(Method::GET, path)?.times(1).respond(status);
        let reply = api.with_headers(&[("User-Agent", agent)]).get(path).refused(expected, "injected_fault");
        assert_eq!(reply.header("x-openstack-request-id"), reply["request_id"].as_str());
        if path.starts_with("/api/") {
            assert!(reply.body["error"].is_string(), "{reply:?}");
        } else {
            conforms(&document, &document["components"]["schemas"]["Error"], &reply.body).unwrap();
        }
    }
    Ok(())
}
