//! The PostgreSQL setup shared by all benchmarks.

use crate::support::postgres::Postgres;

/// Commits are flushed to disk before they are acknowledged.
const DURABLE: [&str; 5] =
    ["fsync=on", "synchronous_commit=on", "shared_buffers=1GB", "max_wal_size=8GB", "min_wal_size=1GB"];
/// Number of WAL segments to preallocate.
const SPARE_WAL_SEGMENTS: usize = 24;

/// Starts a server with preallocated WAL segments, like one that has run for a while. A new server creates segments on
/// demand, which blocks commits for about 40 ms each time.
pub(crate) async fn seasoned() -> Postgres {
    seasoned_with(&[]).await
}

/// Like [`seasoned`], with additional settings.
pub(crate) async fn seasoned_with(settings: &[&str]) -> Postgres {
    let postgres = Postgres::start(&[&DURABLE[..], settings].concat());
    let client = postgres.client("postgres").await;
    for _ in 0..SPARE_WAL_SEGMENTS {
        client.batch_execute("SELECT pg_logical_emit_message(true, '', '')").await.unwrap();
        client.batch_execute("SELECT pg_switch_wal()").await.unwrap();
    }
    client.batch_execute("CHECKPOINT").await.unwrap();
    postgres
}
