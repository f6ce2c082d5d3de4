//! `Spec::cluster`: instances that are stopped, killed and started one by one.

use std::net::TcpStream;

use ordain::testing::ServiceName::{Api, Central, Mdns, Producer, Worker};
use ordain::testing::{ApiError, Failure, RecordType, Spec, Status, Wire, World, run};
use ordain_domain::dns::host_port::HostPort;

use crate::support::client::Client as _;
use crate::support::dns::answer;

/// The block on clusters in `docs/testing-your-code.md`.
mod guide {
    use ordain::testing::{Failure, ServiceName, Spec, Status, World};

    #[tokio::test]
    async fn survives_two_failures() -> Result<(), Failure> {
        let world = World::start(Spec::cluster().real_time()).await?;
        world.kill_instance(ServiceName::Central, 1).await?;
        world.kill_instance(ServiceName::Producer, world.leading_producer().await?).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.await_zone(&zone.id, Status::Active).await
    }
}

async fn publish(world: &World, name: &str) -> Result<(), Failure> {
    let zone = world.api().create_zone(name).await?;
    world.zone_reaches(&zone.id, Status::Active).await?;
    assert_eq!(world.resolve(name, RecordType::SOA).await?.len(), 1);
    Ok(())
}

#[test]
fn changes_are_published_while_any_one_instance_is_down() {
    for wire in [Wire::Typed, Wire::Codec] {
        run(async {
            let world = World::start(Spec::cluster().nameservers(1).over(&wire)).await?;
            for service in [Api, Central, Mdns, Worker, Producer] {
                world.kill_instance(service, 1).await?;
                publish(&world, &format!("killed-{}.example.", service.as_str())).await?;
                world.start_instance(service, 1).await?;
                world.stop_instance(service, 2).await?;
                publish(&world, &format!("stopped-{}.example.", service.as_str())).await?;
            }
            Ok(())
        });
    }
}

#[test]
fn killed_instances_do_no_work_and_the_remaining_producers_recover_it() {
    run(async {
        let world = World::start(Spec::cluster().nameservers(1)).await?;
        world.kill_instance(Worker, 1).await?;
        world.kill_instance(Worker, 2).await?;
        let zone = world.api().create_zone("example.org.").await?;
        world.kill_instance(Producer, world.leading_producer().await?).await?;
        world.advance(std::time::Duration::from_secs(5)).await;
        assert!(world.api().zone(&zone.id).await?.is(Status::Pending));
        world.start_instance(Worker, 2).await?;
        world.zone_reaches(&zone.id, Status::Active).await?;

        world.kill_instance(Central, 1).await?;
        world.kill_instance(Central, 2).await?;
        let refused = world.api().zone(&zone.id).await.unwrap_err();
        assert_eq!(ApiError::of(&refused).unwrap().status, 503);
        world.start_instance(Central, 2).await?;
        publish(&world, "example.com.").await
    });
}

#[test]
fn raft_has_a_leader_only_with_two_producers() {
    run(async {
        let world = World::start(Spec::cluster()).await?;
        let first = world.leading_producer().await?;
        world.kill_instance(Producer, first).await?;
        let second = world.leading_producer().await?;
        assert_ne!(second, first);
        world.stop_instance(Producer, second).await?;
        assert!(world.leading_producer().await.unwrap_err().to_string().contains("only 1 of 3"));
        world.start_instance(Producer, first).await?;
        assert_ne!(world.leading_producer().await?, second);
        Ok(())
    });
}

#[test]
fn wrong_instances_are_refused() {
    run(async {
        let world = World::start(Spec::cluster()).await?;
        let single = World::start(Spec::held()).await?;
        world.stop_instance(Worker, 1).await?;
        for (result, message) in [
            (world.kill_instance(Producer, 0).await, "has no producer 0"),
            (world.start_instance(Central, 3).await, "has no central 3"),
            (world.start_instance(Central, 1).await, "central 1 runs already"),
            (world.kill_instance(Worker, 1).await, "worker 1 does not run"),
            (world.instance_addr(Api, 1).map(drop), "Spec::real_time"),
            (single.kill_instance(Central, 1).await, "Spec::cluster"),
        ] {
            let error = result.unwrap_err().to_string();
            assert!(error.contains(message), "{error}");
        }
        Ok(())
    });
}

#[tokio::test]
async fn instances_close_their_ports_and_get_them_back() -> Result<(), Failure> {
    let world = World::start(Spec::cluster().real_time()).await?;
    assert!(world.deployment().health().report().is_ready());
    let api = world.instance_addr(Api, 1)?;
    let dns = world.dns_addr();
    publish(&world, "example.org.").await?;

    world.kill_instance(Api, 1).await?;
    world.kill_instance(Mdns, 1).await?;
    let are_closed = async || Ok([api, dns].iter().all(|at| TcpStream::connect(at).is_err()));
    world.until("the ports to close", are_closed).await?;
    world.instance_addr(Api, 2)?.get("/v2/zones").is(200);
    world.start_instance(Api, 1).await?;
    api.get("/v2/zones").is(200);

    let world = world.crash().await?;
    api.get("/v2/zones").is(200);
    let mdns = HostPort::new(dns.ip().to_string(), dns.port());
    assert_eq!(answer(&mdns, "example.org.", RecordType::SOA, false).await.unwrap().len(), 1);
    publish(&world, "example.com.").await
}
