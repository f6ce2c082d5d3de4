//! Tests of the change feed without wake-ups: late commits, a restored database and purged rows.

use std::pin::pin;

use futures::poll;

use super::*;

#[tokio::test(start_paused = true)]
async fn late_commit_is_found_by_the_long_overlap() {
    let fx = Fixture::new().await;
    fx.create("example.org.", 1).await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    fx.create("example.net.", 1).await;
    let late = "UPDATE zones SET feed_at = feed_at - 60000000 WHERE name = 'example.net.'";
    let moved: Result<u64, StoreError> = fx.store.transact(|tx| Box::pin(tx.run(late, vec![]))).await;
    assert_eq!(moved.unwrap(), 1);
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.net.").await, "Refused");
    tokio::time::advance(Duration::from_secs(30)).await;
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.net.").await, "192.0.2.1");
}

#[tokio::test(start_paused = true)]
async fn idle_follower_stops_rereading_until_the_next_change() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 1).await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    let run_for = async |seconds| {
        for _ in 0..seconds {
            tokio::time::advance(Duration::from_secs(1)).await;
            mdns.follower().catch_up().await.unwrap();
        }
    };
    run_for(150).await;
    // No transaction publishes without a new position, so only rereading can show this version.
    fx.change(id, "w0.example.org.", Some("192.0.2.9")).await;
    fx.run("UPDATE zones SET published_generation = generation").await;
    run_for(60).await;
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.1");

    fx.create("example.net.", 1).await;
    run_for(1).await;
    fx.create("late.example.", 1).await;
    fx.run("UPDATE zones SET feed_at = feed_at - 3000000 WHERE name = 'late.example.'").await;
    run_for(1).await;
    assert_eq!(addresses(&mdns, "w0.late.example.").await, "192.0.2.1");
}

#[tokio::test(start_paused = true)]
async fn database_restore_rolls_memory_back() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 1).await;
    let mdns = fx.mdns(true);
    for _ in 0..3 {
        fx.change(id, "lost.example.org.", Some("192.0.2.9")).await;
        fx.publish(id).await;
    }
    mdns.load().await.unwrap();
    let restored: Result<(), StoreError> = fx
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
    fx.change(id, "new.example.org.", Some("192.0.2.5")).await;
    fx.publish(id).await;
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "new.example.org.").await, "192.0.2.5");
    assert_eq!(addresses(&mdns, "lost.example.org.").await, "NXDomain");
}

#[tokio::test(start_paused = true)]
async fn sweep_evicts_purged_zone() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 1).await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    fx.mark_gone(id).await;
    let purged: Result<(), StoreError> =
        fx.store.transact(|tx| Box::pin(async move { zones::purge(tx, id).await })).await;
    purged.unwrap();
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.1", "a purged zone has no feed entry");
    tokio::time::advance(Duration::from_secs(601)).await;
    mdns.follower().catch_up().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "Refused");
}

#[tokio::test(start_paused = true)]
async fn parent_never_returns_nxdomain_for_unloaded_secondary() {
    let fx = Fixture::new().await;
    fx.create("example.org.", 1).await;
    let kid = fx.create("kid.example.org.", 1).await;
    let sql = "UPDATE zones SET kind = 'SECONDARY', transferred_at = $1 WHERE name = 'kid.example.org.'";
    let transferred_at = async |time: Option<Timestamp>| {
        let done: Result<u64, StoreError> =
            fx.store.transact(|tx| Box::pin(tx.run(sql, vec![time.into()]))).await;
        assert_eq!(done.unwrap(), 1);
    };
    transferred_at(None).await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.kid.example.org.").await, "ServFail");

    transferred_at(Some(fx.clock.now())).await;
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

#[tokio::test(start_paused = true)]
async fn new_content_under_the_same_serial_is_loaded() {
    let fx = Fixture::new().await;
    let id = fx.create("example.org.", 1).await;
    let mdns = fx.mdns(true);
    mdns.load().await.unwrap();
    fx.change(id, "w0.example.org.", Some("192.0.2.9")).await;
    fx.run("UPDATE zones SET published_generation = generation, feed_at = feed_at + 1").await;
    mdns.load().await.unwrap();
    assert_eq!(addresses(&mdns, "w0.example.org.").await, "192.0.2.9");
}
