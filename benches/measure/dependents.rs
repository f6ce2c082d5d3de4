//! The cost of a write, with the check of what depends on it, in a project of 100 and in one of 100 000 zones.

use std::time::Duration;

use ordain_store::Store;
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::http::Client;
use crate::support::filled;
use crate::support::part::Part;
use crate::support::ports::free_port;
use crate::support::server::run;
use crate::table::Table;

const SIZES: [u32; 2] = [100, 100_000];
const SAMPLES: usize = 1000;
const CALLER: &str = "X-Auth-Project-ID: busy\r\n";
const WRITES: [&str; 6] = [
    "POST",
    "PUT",
    "DELETE",
    "change set that creates",
    "change set that updates",
    "change set that deletes",
];

pub(crate) async fn measure(table: &mut Table) {
    let mut medians = Vec::new();
    for zones in SIZES {
        medians.push(with_zones(zones).await);
    }
    table.compare(&["A recordset on SQLite, median", "100 zones", "100 000 zones"]);
    for (at, write) in WRITES.into_iter().enumerate() {
        let cells = medians.iter().map(|times| format!("{} µs", times[at].as_micros()));
        table.beside(std::iter::once(write.to_owned()).chain(cells).collect());
    }
}

/// The median time of each of the [`WRITES`].
async fn with_zones(zones: u32) -> [Duration; 6] {
    let folder = tempfile::tempdir().unwrap();
    let url = format!("sqlite:{}/ordain.db", folder.path().display());
    // The binary makes the schema, because an earlier release refuses a later one.
    let config = folder.path().join("migrate.toml");
    std::fs::write(&config, format!("database.url = \"{url}\"\n")).unwrap();
    run(&["db", "migrate", "--config", &config.to_string_lossy()]).unwrap();
    let store = Store::open(&url).await.unwrap();
    // The large project's zones have fewer hosts, so that it is filled within a minute.
    filled::zones(&store, "busy", 0..SIZES[0], filled::HOSTS).await;
    filled::zones(&store, "busy", SIZES[0]..zones, 1).await;
    drop(store);
    let api = free_port();
    let settings = format!(
        "api.listen = [\"{api}\"]\ndatabase.url = \"{url}\"\ncoordinator.state_path = \"{}/coordinator\"\n",
        folder.path().display()
    );
    let mut server = Part::start(folder.path(), "dependents", "api,central", &settings);
    server.until_ready();

    let mut client = Client::with_headers(api, CALLER).await;
    let mut times: [Vec<Duration>; 6] = Default::default();
    for number in (0..SIZES[0]).cycle().take(SAMPLES) {
        let zone = format!("/v2/zones/{}", filled::zone_id(number));
        let name = format!("new.z{number}.example.");
        let set = json!({"name": name, "type": "A", "records": ["192.0.2.1"]});
        let created =
            timed(&mut client, &mut times[0], "POST", &format!("{zone}/recordsets"), &set.to_string()).await;
        let created: Value = serde_json::from_slice(&created).unwrap();
        let path = format!("{zone}/recordsets/{}", created["id"].as_str().unwrap());
        timed(&mut client, &mut times[1], "PUT", &path, r#"{"records": ["192.0.2.2"]}"#).await;
        timed(&mut client, &mut times[2], "DELETE", &path, "").await;
        let items = [
            json!({"op": "create", "name": name, "type": "A", "records": ["192.0.2.1"]}),
            json!({"op": "replace", "name": name, "type": "A", "records": ["192.0.2.2"]}),
            json!({"op": "delete", "name": name, "type": "A"}),
        ];
        for (item, times) in items.into_iter().zip(&mut times[3..]) {
            let body = json!({"changes": [item]}).to_string();
            timed(&mut client, times, "POST", &format!("{zone}/changesets"), &body).await;
        }
    }
    times.map(|mut times| {
        times.sort();
        times[SAMPLES / 2]
    })
}

async fn timed(
    client: &mut Client,
    times: &mut Vec<Duration>,
    method: &str,
    path: &str,
    body: &str,
) -> Vec<u8> {
    let begun = Instant::now();
    let answer = client.expect(202, method, path, body).await;
    times.push(begun.elapsed());
    answer
}
