//! The history and the search for dependent records, on both databases.

use crate::support::postgres::Postgres;
use crate::support::server::Server;
use crate::support::{dependents, history_model};

/// Starts a server on a new database, and returns it with that database's URL.
pub(super) async fn start(folder: &std::path::Path, is_postgres: bool) -> (Server, String) {
    let url = match is_postgres {
        true => Postgres::shared().database().await,
        false => format!("sqlite:{}", folder.join("ordain.db").display()),
    };
    (Server::on_database_with(folder, &url, dependents::SETTINGS), url)
}

#[tokio::test]
async fn rollback_to_any_change_and_undo_of_the_last_are_exact() {
    for (seed, is_postgres) in [(1, false), (2, true)] {
        let folder = tempfile::tempdir().unwrap();
        let (server, _) = start(folder.path(), is_postgres).await;
        history_model::rollbacks_and_undos_are_exact(&server, seed);
    }
}

#[tokio::test]
async fn dependents_are_found_among_1000_zones() {
    for is_postgres in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let (server, url) = start(folder.path(), is_postgres).await;
        dependents::all_are_named_or_the_result_says_otherwise(&server, &url, 1000).await;
    }
}
