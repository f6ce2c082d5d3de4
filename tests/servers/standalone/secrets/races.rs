//! Of the processes that bring different keys to a database at the same time, one wins.

use futures::future::join_all;
use ordain_store::Store;

use super::{MAIN, NEW, SealedDatabase, WRONG, vault};
use crate::suites::store::shorthands::seal_all;

async fn race(site: SealedDatabase) {
    let mut stores = Vec::new();
    for key in [MAIN, WRONG, NEW] {
        stores.push(Store::open(&site.url).await.unwrap().with_vault(vault(&[key])));
    }
    stores[0].migrate().await.unwrap();
    for _ in 0..10 {
        site.make_earlier().await;
        let seal = || join_all(stores.iter().map(|store| store.transact(|tx| Box::pin(seal_all(tx)))));
        let outcomes = seal().await;
        assert_eq!(outcomes.iter().flatten().count(), 1, "{outcomes:?}");
        assert_eq!(seal().await.iter().position(Result::is_ok), outcomes.iter().position(Result::is_ok));
    }
}

#[tokio::test]
async fn one_key_is_recorded() {
    race(SealedDatabase::new(None)).await;
}

mod postgres {
    use super::{SealedDatabase, race};
    use crate::support::postgres::Postgres;

    #[tokio::test]
    async fn one_key_is_recorded() {
        race(SealedDatabase::new(Some(Postgres::shared().database().await))).await;
    }
}
