//! Benchmarks a whole deployment and prints the results as a Markdown table.
//!
//! `cargo bench --profile ci --bench measure` runs everything. To select parts, name them after `--`: `changes`,
//! `bind`, `nameservers`, `writes`, `dns`, `dnssec`, `large`, `files`, `start`, `import`, `metrics`, `migrate`, `peers`,
//! `size`, `updates`, `lists`, `audit`, `tokens`, `everyday`, `neighbours` (which includes `floods`), `cluster`, `baseline`.
//! `bind`, `dns`, `large` and `updates` need BIND 9, and `migrate` needs MariaDB (`scripts/lib/install.sh`).
//! The part `sizing` needs Knot and 10 GB of disk, and `dns` also needs NSD and dnsperf.
//! `cluster` needs PostgreSQL and RabbitMQ. `baseline` needs PostgreSQL, and runs only if it is named.
//!
//! Invariants:
//! - The server is a separate process on free ports of 127.0.0.1, with durable commits to a temporary directory.
//! - Every part has a time limit, and child processes are stopped by pid.
//! - A wrong response aborts the run, so results count only completed work.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a benchmark fails by panicking"
)]

mod api;
mod audit;
mod baseline;
mod changes;
mod cluster;
mod dns;
mod dnssec;
mod everyday;
mod files;
mod floods;
mod http;
mod import;
mod large;
mod lists;
mod metrics;
mod migrate;
mod neighbours;
mod peers;
mod powerdns;
mod requests;
mod seasoned;
mod seed;
mod size;
mod sizing;
mod start;
mod steal;
#[path = "../../tests/support/mod.rs"]
mod support;
mod table;
mod tokens;
mod updates;
mod writes;

use table::Table;

#[tokio::main]
async fn main() {
    let parts: Vec<String> = std::env::args().skip(1).filter(|part| !part.starts_with("--")).collect();
    let wanted = |part: &str| parts.is_empty() || parts.iter().any(|named| named == part);
    let mut table = Table::default();
    if wanted("changes") {
        changes::built_in(&mut table).await;
    }
    if wanted("bind") {
        changes::two_binds(&mut table).await;
    }
    if wanted("nameservers") {
        changes::each_name_server(&mut table).await;
    }
    if wanted("writes") {
        writes::measure(&mut table).await;
    }
    if wanted("dns") {
        dns::measure(&mut table).await;
    }
    if wanted("dnssec") {
        dnssec::measure(&mut table).await;
    }
    if wanted("floods") || wanted("neighbours") && std::env::var_os(neighbours::SELECTION).is_none() {
        floods::measure(&mut table).await;
    }
    if wanted("large") {
        large::one_change(&mut table).await;
    }
    if wanted("files") {
        large::whole_file(&mut table).await;
    }
    if wanted("start") {
        start::measure(&mut table);
    }
    if wanted("sizing") {
        sizing::measure(&mut table).await;
    }
    if wanted("import") {
        import::measure(&mut table).await;
    }
    if wanted("metrics") {
        metrics::measure(&mut table).await;
    }
    if wanted("lists") {
        lists::measure(&mut table).await;
    }
    if wanted("migrate") {
        migrate::measure(&mut table).await;
    }
    if wanted("peers") {
        peers::measure(&mut table).await;
    }
    if wanted("size") {
        size::measure(&mut table).await;
    }
    if wanted("updates") {
        updates::measure(&mut table).await;
    }
    if wanted("audit") {
        audit::measure(&mut table).await;
    }
    if wanted("everyday") {
        everyday::measure(&mut table).await;
    }
    if wanted("tokens") {
        tokens::measure(&mut table).await;
    }
    if wanted("neighbours") {
        neighbours::measure(&mut table);
    }
    if wanted("cluster") {
        cluster::measure(&mut table).await;
    }
    if parts.iter().any(|part| part == "baseline") {
        baseline::measure(&mut table).await;
    }
    table.print();
}
