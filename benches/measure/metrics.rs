//! The cost of metrics: GETs a second with metrics, scraped every second, as a share of those without.

use std::time::Duration;

use crate::api::settled;
use crate::http::{Client, repeat};
use crate::support::ports::free_port;
use crate::support::server::Server;
use crate::table::Table;

const CLIENTS: usize = 16;
/// Many short turns, so that both servers meet the same disturbances.
const ROUNDS: usize = 30;
const SPAN: Duration = Duration::from_secs(1);

pub(crate) async fn measure(table: &mut Table) {
    let mut sides = Vec::new();
    for enabled in [false, true] {
        let (folder, health) = (tempfile::tempdir().unwrap(), free_port());
        let settings = format!("health.listen = [\"{health}\"]\nmetrics.enabled = {enabled}\n");
        let server = Server::serve_natively(folder.path(), &settings);
        let mut client = Client::connect(server.api()).await;
        let zone = client.create_zone("example.org.").await;
        settled(&mut client).await;
        sides.push((server, zone, enabled.then_some(health), folder));
    }
    let mut rates = [Vec::new(), Vec::new()];
    for round in 0..ROUNDS {
        for side in [round % 2, 1 - round % 2] {
            let (server, zone, scraped, _) = &sides[side];
            let load = repeat(server.api(), CLIENTS, SPAN, |mut client, _, _| async move {
                client.expect(200, "GET", zone, "").await;
                client
            });
            let scrape = async {
                if let Some(health) = scraped {
                    Client::connect(*health).await.expect(200, "GET", "/metrics", "").await;
                }
            };
            rates[side].push(tokio::join!(load, scrape).0.rate());
        }
    }
    let [without, with] = rates;
    let ratios = with.iter().zip(&without).map(|(with, without)| with / without).collect();
    let [low, median, high] = quartiles(ratios).map(|ratio| ratio * 100.0);
    table.row("GETs of a zone without metrics: median", format!("{:.0}/s", quartiles(without)[1]));
    table.row("GETs of a zone with metrics: median", format!("{:.0}/s", quartiles(with)[1]));
    table.row(
        format!("with metrics as a share of without: median (quartiles) of {ROUNDS} rounds"),
        format!("{median:.1} % ({low:.1} to {high:.1} %)"),
    );
}

pub(crate) fn quartiles(mut values: Vec<f64>) -> [f64; 3] {
    values.sort_by(f64::total_cmp);
    [1, 2, 3].map(|quarter| {
        let at = values.len() * quarter;
        values[(at - 1) / 4].midpoint(values[at / 4])
    })
}
