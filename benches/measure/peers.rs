//! API throughput compared with PowerDNS, on the same kind of database in the same run.
//!
//! Ordain's changes propagate to mdns meanwhile. PowerDNS requests that fail on a locked SQLite are retried. A fresh
//! PostgreSQL stalls commits whenever it creates a WAL file, so those files are preallocated for both products.

use crate::api::{Api, ROWS};
use crate::changes::UNLIMITED;
use crate::powerdns::PowerDns;
use crate::seasoned::seasoned;
use crate::support::server::Server;
use crate::table::Table;

/// Measures Ordain and then PowerDNS, on SQLite and on PostgreSQL. PowerDNS on LMDB is compared with Ordain on SQLite.
pub(crate) async fn measure(table: &mut Table) {
    table.compare(&["16 at a time, a second, median / 99th percentile", "ours", "PowerDNS"]);
    let folder = tempfile::tempdir().unwrap();
    let ours = Server::serve_natively(folder.path(), UNLIMITED);
    let own = Api::Ours.measure(ours.api()).await;
    drop(ours);
    let embedded =
        [("SQLite", PowerDns::on_sqlite as fn() -> PowerDns), ("SQLite against LMDB", PowerDns::on_lmdb)];
    for (databases, start) in embedded {
        let theirs = start();
        let other = Api::PowerDns.measure(theirs.api()).await;
        for (what, (own, other)) in ROWS.iter().zip(own.iter().zip(&other)) {
            table.beside(vec![format!("{databases}: {what}"), own.to_string(), other.to_string()]);
        }
    }
    let postgres = seasoned().await;
    let folder = tempfile::tempdir().unwrap();
    let ours = Server::on_database_with(folder.path(), &postgres.database().await, UNLIMITED);
    let own = Api::Ours.measure(ours.api()).await;
    drop(ours);
    let theirs = PowerDns::on_postgres(&postgres).await;
    let other = Api::PowerDns.measure(theirs.api()).await;
    for (what, (own, other)) in ROWS.iter().zip(own.iter().zip(&other)) {
        table.beside(vec![format!("PostgreSQL: {what}"), own.to_string(), other.to_string()]);
    }
}
