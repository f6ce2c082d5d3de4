//! Duration and peak memory of zone imports.

use tokio::time::Instant;

use crate::api::settled;
use crate::files::{file, import};
use crate::http::Client;
use crate::seasoned::seasoned;
use crate::support::server::Server;
use crate::table::Table;

/// The quotas of `UNLIMITED`, plus an import size limit that fits the largest file.
pub(crate) const SETTINGS: &str = "api.max_import_size = 100000000\n[central.quotas]\nzones = -1\nzone_recordsets = -1\nzone_records = -1\n";

/// Imports files of two sizes into empty SQLite and PostgreSQL databases.
pub(crate) async fn measure(table: &mut Table) {
    let postgres = seasoned().await;
    for records in [30_000, 1_000_000] {
        let folder = tempfile::tempdir().unwrap();
        one(table, &Server::serve_natively(folder.path(), SETTINGS), "SQLite", records).await;
        let (folder, url) = (tempfile::tempdir().unwrap(), postgres.database().await);
        one(table, &Server::on_database_with(folder.path(), &url, SETTINGS), "PostgreSQL", records).await;
    }
}

pub(crate) async fn one(table: &mut Table, server: &Server, database: &str, records: usize) {
    let file = file("large.example.", records);
    let mut client = Client::connect(server.api()).await;
    let begun = Instant::now();
    import(&mut client, &file).await;
    let took = begun.elapsed();
    let most = crate::start::memory(server.pid().unwrap(), "VmHWM");
    settled(&mut client).await;
    table.row(
        format!("{database}: import of {records} records until it is COMPLETE / most memory"),
        format!("{:.2} s / {most}", took.as_secs_f64()),
    );
    table.row("… until the zone is ACTIVE / most memory", {
        let most = crate::start::memory(server.pid().unwrap(), "VmHWM");
        format!("{:.2} s / {most}", begun.elapsed().as_secs_f64())
    });
}
