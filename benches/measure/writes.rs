//! API throughput.

use std::time::Duration;

use crate::api::settled;
use crate::changes::{UNLIMITED, pool};
use crate::http::{Client, repeat};
use crate::support::server::Server;
use crate::table::{Table, millis};

const SPAN: Duration = Duration::from_secs(5);
const SHORT: Duration = Duration::from_secs(3);
const CLIENTS: [usize; 3] = [1, 16, 64];

/// Sends concurrent requests and checks every response, while changes propagate to the built-in name server.
pub(crate) async fn measure(table: &mut Table) {
    let folder = tempfile::tempdir().unwrap();
    let server = Server::serve(folder.path(), UNLIMITED, |mdns| {
        pool(&format!("    - {{host: 127.0.0.1, port: {mdns}}}\n"), "    - {type: native}\n")
    });
    let api = server.api();
    let mut client = Client::connect(api).await;
    let mut zones = Vec::new();
    for number in 0..64 {
        let name = format!("zone{number}.example.");
        zones.push((client.create_zone(&name).await, name));
    }
    let zones = &*zones;
    for clients in CLIENTS {
        let load = repeat(api, clients, SPAN, |mut client, number, turn| {
            let (path, name) = zones[number].clone();
            async move {
                client.create_address(&path, &format!("host-{clients}-{turn}.{name}")).await;
                client
            }
        })
        .await;
        table.load(&format!("recordset POSTs, {clients} at a time, each in a zone of its own"), &load);
        let waited = settled(&mut client).await;
        table.row("… until every zone is ACTIVE again", millis(waited));
    }
    let load = repeat(api, 16, SPAN, |mut client, number, turn| {
        let (path, name) = zones[63].clone();
        async move {
            client.create_address(&path, &format!("same-{number}-{turn}.{name}")).await;
            client
        }
    })
    .await;
    table.load("recordset POSTs, 16 at a time, all in one zone", &load);
    settled(&mut client).await;
    let load = repeat(api, 16, SPAN, |mut client, number, turn| {
        let (path, name) = zones[16 + number].clone();
        async move {
            let item = |n| {
                format!(
                    r#"{{"op":"create","name":"set-{turn}-{n}.{name}","type":"A","records":["192.0.2.1"]}}"#
                )
            };
            let body = format!(r#"{{"changes":[{}]}}"#, (0..10).map(item).collect::<Vec<_>>().join(","));
            client.expect(202, "POST", &format!("{path}/changesets"), &body).await;
            client
        }
    })
    .await;
    table.load("change sets of ten recordsets, 16 at a time, each in a zone of its own", &load);
    settled(&mut client).await;
    let load = repeat(api, 16, SHORT, |mut client, number, turn| async move {
        client.create_zone(&format!("new-{number}-{turn}.example.")).await;
        client
    })
    .await;
    table.load("zone POSTs, 16 at a time", &load);
    let waited = settled(&mut client).await;
    table.row("… until every zone is ACTIVE", millis(waited));
    for (what, path) in [
        ("GETs of a zone", zones[0].0.clone()),
        ("GETs of a list of 20 zones", String::from("/v2/zones?limit=20")),
        ("GETs of a list of 20 recordsets of a zone", format!("{}/recordsets?limit=20", zones[0].0)),
    ] {
        let load = repeat(api, 16, SHORT, |mut client, _, _| {
            let path = path.clone();
            async move {
                client.expect(200, "GET", &path, "").await;
                client
            }
        })
        .await;
        table.load(&format!("{what}, 16 at a time"), &load);
    }
}
