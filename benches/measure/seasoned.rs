//! The PostgreSQL that is measured with, the same for whoever uses it.

use crate::support::postgres::Postgres;

/// Commits are on the disk before they are answered.
const DURABLE: [&str; 5] =
    ["fsync=on", "synchronous_commit=on", "shared_buffers=1GB", "max_wal_size=8GB", "min_wal_size=1GB"];
/// Files of its log that it has to spare.
const SPARE: usize = 24;

/// A server as one that has run for a while: a new one makes the files of its log when it needs them, and nobody can commit
/// meanwhile, for some 40 ms each time.
pub(crate) async fn seasoned() -> Postgres {
    let postgres = Postgres::start(&DURABLE);
    let client = postgres.client("postgres").await;
    for _ in 0..SPARE {
        client.batch_execute("SELECT pg_logical_emit_message(true, '', '')").await.unwrap();
        client.batch_execute("SELECT pg_switch_wal()").await.unwrap();
    }
    client.batch_execute("CHECKPOINT").await.unwrap();
    postgres
}
