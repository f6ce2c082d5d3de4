//! The crate `ordain-client`, against the servers that its feature `ephemeral` starts.

mod ephemeral;
mod extensions;
mod failures;
mod openapi;
pub(super) mod shared;

use ordain_client::ephemeral::{Options, Server};
use ordain_client::{Client, NewRecordset, NewZone, Zone};

use crate::support::part::program;

fn options() -> Options {
    Server::options().program(program())
}

async fn create_zone(client: &Client) -> Zone {
    client.create_zone(&NewZone::primary("example.org.", "admin@example.org")).await.unwrap()
}

fn host(label: &str, address: &str) -> NewRecordset {
    NewRecordset::new(format!("{label}.example.org."), "A", [address])
}

#[tokio::test]
async fn calls_that_designate_has_too() {
    let server = options().require_token().start().await.unwrap();
    // Spawning proves that the calls can move between threads.
    tokio::spawn(shared::run(server.client().clone())).await.unwrap();
}
