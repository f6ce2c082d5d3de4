//! NSD drops its copy of a zone when the driver changes its pattern.

use super::*;

#[tokio::test(start_paused = true)]
async fn lost_query_does_not_expose_a_newer_copy_on_nsd() {
    let (mut fx, driver) = (Fixture::new(1, |_| {}).await, Arc::new(SlowBackend::default()));
    let shared = Arc::clone(&driver);
    fx.pool.targets[0].driver = "nsd4".to_owned();
    fx.pool_cache = PoolCache::new(Backends::default().with("nsd4", move |_| Ok(shared.clone())));
    fx.publish(20);
    fx.server(0).add_zone(&fx.zone.name);
    sleep(Duration::from_millis(10)).await;
    fx.server(0).behave(ServerBehaviour::Silent);
    let mut propagation = fx.begin(1, 10);
    assert!(timeout(Duration::from_millis(500), propagation.next_report()).await.is_err());
    fx.server(0).behave(ServerBehaviour::Normal);
    all(&mut propagation).await;
    assert_eq!(*driver.0.lock(), 0);
}
