//! Operations that only one process may run at a time: the database rejects a stale fencing token.

use ordain::internal::actors::central::pools::apply::{Options, PoolUpdateError, apply};
use ordain_config::files::pool_file;
use ordain_domain::ids::PoolId;
use ordain_runtime::clock::Clock;
use ordain_store::repo::pools;
use ordain_store::{Store, StoreError};

use crate::support::postgres::Postgres;

/// An empty database of each engine.
async fn stores() -> Vec<Store> {
    let postgres = Postgres::shared().database().await;
    vec![Store::open("sqlite::memory:").await.unwrap(), Store::open(&postgres).await.unwrap()]
}

fn fenced(resource: &str) -> StoreError {
    StoreError::Fenced { resource: resource.to_owned() }
}

#[tokio::test]
async fn migration_with_stale_token_is_rejected() {
    for store in stores().await {
        assert_eq!(store.migrate_under(5).await, Ok(()));
        assert_eq!(store.schema_version().await, Ok(Some(Store::latest_version())));
        assert_eq!(store.migrate_under(7).await, Ok(()));
        assert_eq!(store.migrate_under(6).await, Err(fenced("schema")));
        assert_eq!(store.migrate_under(7).await, Ok(()));
        // A migration without a token relies on the database alone and is not fenced.
        assert_eq!(store.migrate().await, Ok(()));
        assert_eq!(store.migrate_under(6).await, Err(fenced("schema")));
    }
}

#[tokio::test]
async fn pool_update_with_stale_token_changes_nothing() {
    for store in stores().await {
        store.migrate().await.unwrap();
        let update = async |text: &str, token: Option<u64>| {
            let specs = pool_file::parse(text).unwrap();
            apply(&store, Clock::system(), &specs, Options { token, ..Options::default() }).await
        };
        let pool =
            async || store.read(|tx| Box::pin(pools::get(tx, PoolId::DEFAULT))).await.unwrap().unwrap();
        update("[{ name: default, description: first }]", Some(5)).await.unwrap();
        update("[{ name: default, description: second }]", Some(9)).await.unwrap();
        let before = pool().await;
        let late = update("[{ name: default, description: late }]", Some(8)).await;
        assert!(matches!(late, Err(PoolUpdateError::Store(error)) if error == fenced("pools")));
        assert_eq!(pool().await, before);
        let delete = Options { token: Some(8), delete_absent: true, ..Options::default() };
        let late = apply(&store, Clock::system(), &[], delete).await;
        assert!(matches!(late, Err(PoolUpdateError::Store(error)) if error == fenced("pools")));
        update("[{ name: default, description: third }]", Some(9)).await.unwrap();
        assert_eq!(pool().await.description.as_deref(), Some("third"));
    }
}
