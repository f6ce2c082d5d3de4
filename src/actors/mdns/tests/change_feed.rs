//! What is found by following the feed alone: late changes, a database that was restored, rows that are gone.

use std::pin::pin;

use futures::poll;

use super::*;

#[tokio::test(start_paused = true)]
async fn a_change_that_was_committed_long_after_a_later_one_is_found_by_looking_back() {
    let bench = Bench::new().await;
    bench.create("example.org.", 1).await;
    let mdns = bench.mdns(true);
    mdns.load().await.unwrap();
    bench.create("example.net.", 1).await;
    let late = "UPDATE zones SET feed_at = feed_at - 60000000 WHERE name = 'example.net.'";
    let moved: Result<u64, StoreError> = bench.store.transact(|tx| Box::pin(tx.run(late, vec![]))).await;
    assert_eq!(moved.unwrap(), 1);
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.net.").await, "Refused");
    tokio::time::advance(Duration::from_secs(30)).await;
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.net.").await, "192.0.2.1");
}

#[tokio::test(start_paused = true)]
async fn a_database_that_was_restored_is_followed_back() {
    let bench = Bench::new().await;
    let id = bench.create("example.org.", 1).await;
    let mdns = bench.mdns(true);
    for _ in 0..3 {
        bench.change(id, "lost.example.org.", Some("192.0.2.9")).await;
        bench.publish(id).await;
    }
    mdns.load().await.unwrap();
    let restored: Result<(), StoreError> = bench
        .store
        .transact(|tx| {
            Box::pin(async move {
                for sql in [
                    "DELETE FROM zone_journal",
                    "DELETE FROM zone_versions WHERE generation > 1",
                    "DELETE FROM recordsets WHERE name LIKE 'lost.%'",
                    "UPDATE zones SET serial = 1, generation = 1, published_generation = 1",
                ] {
                    tx.run(sql, vec![]).await?;
                }
                Ok(())
            })
        })
        .await;
    restored.unwrap();
    bench.change(id, "new.example.org.", Some("192.0.2.5")).await;
    bench.publish(id).await;
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "new.example.org.").await, "192.0.2.5");
    assert_eq!(addresses(&mdns, "lost.example.org.").await, "NXDomain");
}

#[tokio::test(start_paused = true)]
async fn a_zone_whose_row_is_gone_goes_with_the_next_sweep() {
    let bench = Bench::new().await;
    let id = bench.create("example.org.", 1).await;
    let mdns = bench.mdns(true);
    mdns.load().await.unwrap();
    bench.mark_gone(id).await;
    let purged: Result<(), StoreError> =
        bench.store.transact(|tx| Box::pin(async move { zones::purge(tx, id).await })).await;
    purged.unwrap();
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.1", "the feed has nothing of it");
    tokio::time::advance(Duration::from_secs(601)).await;
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "Refused");
}

#[tokio::test(start_paused = true)]
async fn the_zone_above_denies_no_names_of_one_that_comes_from_its_masters_or_expires() {
    let bench = Bench::new().await;
    bench.create("example.org.", 1).await;
    let kid = bench.create("kid.example.org.", 1).await;
    let sql = "UPDATE zones SET kind = 'SECONDARY', transferred_at = $1 WHERE name = 'kid.example.org.'";
    let transferred_at = async |time: Option<Timestamp>| {
        let done: Result<u64, StoreError> =
            bench.store.transact(|tx| Box::pin(tx.run(sql, vec![time.into()]))).await;
        assert_eq!(done.unwrap(), 1);
    };
    transferred_at(None).await;
    let mdns = bench.mdns(true);
    mdns.load().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.kid.example.org.").await, "ServFail");

    transferred_at(Some(bench.clock.now())).await;
    let follower = mdns.follower();
    let mut arriving = pin!(follower.catch_up());
    while poll!(arriving.as_mut()).is_pending() {
        assert_ne!(addresses(&mdns, "w0.kid.example.org.").await, "NXDomain");
        tokio::task::yield_now().await;
    }
    assert_eq!(addresses(&mdns, "w0.kid.example.org.").await, "192.0.2.1");

    transferred_at(None).await;
    nudge(&mdns, kid).await;
    assert_eq!(addresses(&mdns, "w0.kid.example.org.").await, "ServFail");
}
