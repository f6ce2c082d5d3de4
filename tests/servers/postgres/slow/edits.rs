//! The checks of `postgres::edits`, with more seeds and more zones.

use super::super::edits::start;
use crate::support::{dependents, history_model};

#[tokio::test]
async fn rollbacks_and_undos_are_exact_with_further_seeds() {
    for seed in 3..7 {
        let folder = tempfile::tempdir().unwrap();
        let (server, _) = start(folder.path(), seed % 2 == 0).await;
        history_model::rollbacks_and_undos_are_exact(&server, seed);
    }
}

#[tokio::test]
async fn search_among_100_000_zones_says_where_it_is_incomplete() {
    for is_postgres in [false, true] {
        let folder = tempfile::tempdir().unwrap();
        let (server, url) = start(folder.path(), is_postgres).await;
        dependents::all_are_named_or_the_result_says_otherwise(&server, &url, 100_000).await;
    }
}
