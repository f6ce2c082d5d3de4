//! One project's API throughput, compared with that of the binary `ORDAIN_MEASURE_BASELINE` in alternating turns.

use std::path::Path;
use std::time::Duration;

use crate::api::{Api, CLIENTS, ROWS};
use crate::changes::UNLIMITED;
use crate::metrics::quartiles;
use crate::seasoned::seasoned;
use crate::support::part::program;
use crate::support::ports::free_port;
use crate::support::server::{Server, configure, configure_on};
use crate::table::Table;

/// More than a project's share of central, so that requests wait. A refusal fails the run, and release 0.4.0
/// refuses a write when 64 messages wait for its zone.
const MANY_CLIENTS: usize = 48;
/// Many short turns, so that both servers meet the same disturbances.
const ROUNDS: usize = 9;
const SPAN: Duration = Duration::from_millis(300);

pub(crate) async fn measure(table: &mut Table) {
    let baseline = crate::ratios::baseline().expect("ORDAIN_MEASURE_BASELINE must be set");
    table.compare(&["A second, median", "Baseline", "This binary", "Ratio (quartiles)"]);
    let postgres = seasoned().await;
    for (engine, postgres) in [("SQLite", None), ("PostgreSQL", Some(&postgres))] {
        for clients in [CLIENTS, MANY_CLIENTS] {
            let mut servers = Vec::new();
            for program in [baseline.clone(), program()] {
                let folder = tempfile::tempdir().unwrap();
                let url = match postgres {
                    Some(postgres) => Some(postgres.database().await),
                    None => None,
                };
                servers.push((start(program, folder.path(), url.as_deref()), folder));
            }
            let apis: Vec<_> = servers.iter().map(|(server, _)| server.api()).collect();
            for (what, rounds) in ROWS.iter().zip(Api::Ours.by_turns(&apis, clients, ROUNDS, SPAN).await) {
                let rate =
                    |side: usize| quartiles(rounds.iter().map(|loads| loads[side].rate()).collect())[1];
                let [low, median, high] =
                    quartiles(rounds.iter().map(|loads| loads[1].rate() / loads[0].rate()).collect());
                table.beside(vec![
                    format!("{engine}, {clients} clients: {what}"),
                    format!("{:.0}", rate(0)),
                    format!("{:.0}", rate(1)),
                    format!("{median:.2} ({low:.2} to {high:.2})"),
                ]);
            }
        }
    }
}

fn start(program: String, folder: &Path, url: Option<&str>) -> Server {
    let (api, dns) = (free_port(), free_port());
    let config = match url {
        Some(url) => configure_on(folder, api, dns, url, UNLIMITED),
        None => configure(folder, api, dns, UNLIMITED),
    };
    Server::start_program(program, &["serve", "--config", &config.to_string_lossy()], api, dns, folder)
}
