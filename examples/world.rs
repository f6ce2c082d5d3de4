//! Runs a complete DNS service inside a test. Copy this file into your repository as a starting point.
//!
//! `cargo run --example world` runs it as a program, `cargo test --example world` as tests. In your `Cargo.toml`:
//! `[dev-dependencies] ordain = { version = "…", features = ["testing"] }`.
//!
//! To run the first test over RabbitMQ, pass its URL: `cargo run --example world --
//! amqp://guest:guest@127.0.0.1:5672/%2f`.

#![allow(clippy::indexing_slicing, reason = "indexing JSON returns null for missing keys")]

use std::time::Duration;

use ordain::testing::{Failure, ServerBehaviour, Spec, Wire, World, run};
use serde_json::json;

/// Your code under test. This example creates or updates an A record through the REST API.
async fn publish_address(world: &World, zone: &str, name: &str, address: &str) -> Result<(), Failure> {
    let (_, found) = world
        .api()
        .json(actix_web::http::Method::GET, &format!("/v2/zones/{zone}/recordsets?name={name}&type=A"), None)
        .await?;
    match found["recordsets"][0]["id"].as_str() {
        Some(id) => world.api().update_recordset(zone, id, &json!({ "records": [address] })).await.map(drop),
        None => world.api().create_recordset(zone, name, "A", &[address]).await.map(drop),
    }
}

/// An address update propagates to both name servers.
async fn address_update_propagates(wire: &Wire) -> Result<(), Failure> {
    let world = World::start(Spec::all_in_one().nameservers(2).over(wire)).await?;
    let zone = world.api().create_zone("example.org.").await?;
    publish_address(&world, &zone.id, "www.example.org.", "192.0.2.1").await?;
    publish_address(&world, &zone.id, "www.example.org.", "192.0.2.2").await?;
    world.zone_becomes(&zone.id, "ACTIVE").await?;
    assert_eq!(
        world.resolve("www.example.org.", hickory_proto::rr::RecordType::A).await?,
        ["192.0.2.2"],
        "the built-in name server, which the others transfer from, has the new address"
    );
    Ok(())
}

/// One name server is down for 30 minutes. The zone goes to ERROR, then recovers without intervention.
async fn zone_recovers_after_outage() -> Result<(), Failure> {
    let world = World::start(Spec::all_in_one().nameservers(2)).await?;
    let zone = world.api().create_zone("example.org.").await?;
    world.zone_becomes(&zone.id, "ACTIVE").await?;

    world.nameserver(2).behave(ServerBehaviour::Silent);
    publish_address(&world, &zone.id, "www.example.org.", "192.0.2.1").await?;
    world.advance(Duration::from_secs(1800)).await;
    assert_eq!(world.api().zone(&zone.id).await?.status, "ERROR");

    world.nameserver(2).behave(ServerBehaviour::Normal);
    world.zone_becomes(&zone.id, "ACTIVE").await
}

fn main() -> Result<(), Failure> {
    let wire = match std::env::args().nth(1) {
        Some(broker) => broker.parse()?,
        None => Wire::default(),
    };
    wire.run(address_update_propagates(&wire))?;
    // This scenario advances time by 30 minutes, so it needs the paused clock.
    run(zone_recovers_after_outage());
    println!("an outage of half an hour, in no time at all");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn propagates() {
        for wire in [Wire::Typed, Wire::Codec] {
            wire.run(address_update_propagates(&wire)).unwrap();
        }
    }

    #[test]
    fn recovers() {
        run(zone_recovers_after_outage());
    }
}
