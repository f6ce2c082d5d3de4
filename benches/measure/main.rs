//! Benchmarks a whole deployment and prints the results as a Markdown table.
//!
//! `cargo bench --profile ci --bench measure` runs all [`PARTS`]. To select some, name them after `--`. With
//! `ORDAIN_MEASURE_BASELINE`, each part also runs on that binary, and prints [`ratios`].
//! `bind`, `dns`, `large` and `updates` need BIND 9, and `migrate` needs MariaDB (`scripts/lib/install.sh`).
//! The part `sizing` needs Knot and 10 GB of disk, and `dns` also needs NSD and dnsperf.
//! `cluster` needs PostgreSQL and RabbitMQ. [`backups`], `baseline` and [`recovery`] need PostgreSQL, and run only
//! if they are named.
//! [`hosts`] and `hosts-brief` also run only if they are named, and need a network namespace.
//!
//! To compare two versions of the code, build both with the same profile; `ci` builds incrementally. With
//! `ORDAIN_MEASURE_BASELINE=BINARY`, every part runs on both binaries in alternating turns, and prints each figure's two
//! medians and their ratio. `ORDAIN_MEASURE_ROUNDS` sets the number of turns for each binary, by default 3. The part
//! `baseline` is the most precise one for the API's throughput: it takes turns of 0.3 s, with 16 and with 48 clients of
//! one project. In `cluster`, two equal binaries can differ by 7 %.
//!
//! Invariants:
//! - The server is a separate process on free loopback ports, with durable commits to a temporary directory.
//! - Every part has a time limit, and child processes are stopped by pid.
//! - A wrong response aborts the run, so results count only completed work.
//!
//! Each of these mechanisms gained at least 10 % on the path named. Files are below `src/`.
//!
//! | Mechanism | Where | Speeds up |
//! |---|---|---|
//! | Link-time optimization in the profile `dist`; mimalloc without huge pages (they double idle memory) | `Cargo.toml`, `main.rs` | reads |
//! | Profile-guided optimisation of releases | `scripts/train` | reads |
//! | Buffered log lines, formatted directly; one route pattern per path | `crates/runtime/src/telemetry/`, `http/routes.rs` | reads |
//! | Messages without an ordering key skip the mailbox, and a local caller runs the handler | `transport/host.rs`, `transport/pending_reply.rs` | reads, calls |
//! | Inline statements with cached plans; group commit | `crates/store/src/driver/sqlite/` | reads, writes |
//! | Concurrent changes share a transaction of a few statements | `actors/central/recordsets/batch.rs`, `actors/central/writer/` | recordset writes |
//! | New zones are created and published in batches, with time-ordered ids | `actors/central/zones/create_batch.rs`, `actors/worker/publish/` | zone creation |
//! | The publish throttle; lists of zones; one statement for many keys | `actors/worker/publish/throttle.rs`, `crates/runtime/src/sync/gather.rs`, `crates/store/src/merged.rs` | writes in a cluster |
//! | Reads by id share a statement and a connection | `actors/central/batched_reads.rs` | reads on PostgreSQL |
//! | Lists are forced onto an index, and statistics follow table growth | `crates/store/src/repo/list/`, `crates/store/src/driver/postgres/` | pages |
//! | AXFR messages are cached, and only changed parts repacked | `dns/xfr/axfr_cache.rs` | transfers |
//! | SOA queries share one database read | `dns/server/pending.rs` | SOA queries |
//! | UDP datagrams are received and sent in batches, by threads that block in their sockets | `dns/server/datagrams.rs`, `dns/server/threads.rs` | queries |
//! | Indexes are built after the last row | `crates/store/src/bulk.rs` | migration |
//! | Raft proposals are batched and pipelined | `raft/src/cluster/batch/` | locks |
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::panic,
    clippy::indexing_slicing,
    reason = "a benchmark fails by panicking"
)]

mod api;
mod audit;
mod backups;
mod baseline;
mod changes;
mod cluster;
mod dependents;
mod dns;
mod dnssec;
mod everyday;
mod files;
mod floods;
mod hosts;
mod http;
mod import;
mod large;
mod lists;
mod metrics;
mod migrate;
mod neighbours;
mod peers;
mod powerdns;
mod ratios;
mod recovery;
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

/// What runs if no part is named.
const PARTS: [&str; 24] = [
    "changes",
    "bind",
    "nameservers",
    "writes",
    "dns",
    "dnssec",
    "floods",
    "large",
    "files",
    "start",
    "sizing",
    "import",
    "metrics",
    "lists",
    "migrate",
    "peers",
    "size",
    "updates",
    "audit",
    "everyday",
    "tokens",
    "dependents",
    "neighbours",
    "cluster",
];

#[tokio::main]
async fn main() {
    let named: Vec<String> = std::env::args().skip(1).filter(|part| !part.starts_with("--")).collect();
    let parts = if named.is_empty() { PARTS.to_vec() } else { named.iter().map(String::as_str).collect() };
    let (mut table, baseline) = (Table::default(), ratios::baseline());
    for part in parts {
        match &baseline {
            // These two keep both binaries running, and take shorter turns by themselves.
            Some(baseline) if !["cluster", "baseline"].contains(&part) => {
                ratios::measure(part, baseline, &mut table);
            }
            _ => measure(part, &mut table).await,
        }
    }
    table.print();
}

async fn measure(part: &str, table: &mut Table) {
    match part {
        "audit" => audit::measure(table).await,
        "backups" => backups::measure(table).await,
        "baseline" => baseline::measure(table).await,
        "bind" => changes::two_binds(table).await,
        "changes" => changes::built_in(table).await,
        "cluster" => cluster::measure(table).await,
        "dependents" => dependents::measure(table).await,
        "dns" => dns::measure(table).await,
        "dnssec" => dnssec::measure(table).await,
        "everyday" => everyday::measure(table).await,
        "files" => large::whole_file(table).await,
        "floods" => floods::measure(table).await,
        "hosts" => hosts::measure(table, hosts::Extent::Full).await,
        "hosts-brief" => hosts::measure(table, hosts::Extent::Brief).await,
        "import" => import::measure(table).await,
        "large" => large::one_change(table).await,
        "lists" => lists::measure(table).await,
        "metrics" => metrics::measure(table).await,
        "migrate" => migrate::measure(table).await,
        "nameservers" => changes::each_name_server(table).await,
        "neighbours" => neighbours::measure(table),
        "peers" => peers::measure(table).await,
        "recovery" => recovery::measure(table).await,
        "size" => size::measure(table).await,
        "sizing" => sizing::measure(table).await,
        "start" => start::measure(table),
        "tokens" => tokens::measure(table).await,
        "updates" => updates::measure(table).await,
        "writes" => writes::measure(table).await,
        _ => panic!(
            "there is no part `{part}`; the parts are {}, backups, baseline, hosts, hosts-brief and recovery",
            PARTS.join(", ")
        ),
    }
}
