//! The cost of the audit: recordset creations a second beside 100 000 zones, at several rates of the audit.

use std::time::Duration;

use ordain_domain::ids::ZoneId;

use crate::api::settled;
use crate::http::{Client, repeat};
use crate::sizing::{fill, logged};
use crate::support::server::Server;
use crate::table::Table;

const ZONES: usize = 100_000;
const CLIENTS: usize = 16;
const ROUNDS: usize = 5;
/// The default audit works once in this time.
const SPAN: Duration = Duration::from_secs(11);
const INTERVALS: [(&str, &str); 3] = [("0s", "off"), ("1h", "default"), ("1s", "at its maximum rate")];

pub(crate) async fn measure(table: &mut Table) {
    let folder = tempfile::tempdir().unwrap();
    drop(Server::serve_natively(folder.path(), ""));
    fill(folder.path(), 0..ZONES, 0, ZoneId::random).await;
    let mut rates = [const { Vec::new() }; INTERVALS.len()];
    // One server at a time, because an idle one would audit at the cost of the other.
    for turn in 0..ROUNDS * INTERVALS.len() {
        let side = (turn + turn / INTERVALS.len()) % INTERVALS.len();
        let quotas = "central.quotas = { zones = -1, zone_recordsets = -1, zone_records = -1 }";
        let settings = format!("{quotas}\nproducer.audit.interval = \"{}\"\n", INTERVALS[side].0);
        std::fs::remove_file(folder.path().join("ordain.log")).unwrap();
        let server = Server::serve_natively(folder.path(), &settings);
        logged(&server, 0, "published zones loaded").await;
        let mut client = Client::connect(server.api()).await;
        let name = &format!("turn{turn}.example.");
        let zone = &client.create_zone(name).await;
        let load = repeat(server.api(), CLIENTS, SPAN, |mut client, number, step| async move {
            client.create_address(zone, &format!("host-{number}-{step}.{name}")).await;
            client
        });
        rates[side].push(load.await.rate());
        settled(&mut client).await;
    }
    let medians = rates.each_mut().map(|rates| {
        rates.sort_by(f64::total_cmp);
        rates[ROUNDS / 2]
    });
    for (((_, label), rates), median) in INTERVALS.iter().zip(&rates).zip(medians) {
        let share = median / medians[0] * 100.0;
        table.row(
            format!("recordset POSTs, audit {label}: median (range) of {ROUNDS} rounds"),
            format!("{median:.0}/s ({:.0} to {:.0}), {share:.0} %", rates[0], rates[ROUNDS - 1]),
        );
    }
}
