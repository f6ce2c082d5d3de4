//! Deleting a zone whose name a server still transfers from an old primary.

use super::*;
use crate::domain::pool::ownership::ADOPT_OPTION;

#[tokio::test(start_paused = true)]
async fn zone_that_was_never_served_does_not_remove_the_old_primarys_zone() {
    for was_served in [false, true] {
        let mut fx = Fixture::new(1, |_| {}).await;
        let (server, refusing) = (fx.server(0), FakeBackend::default());
        let reason = String::from("it is transferred from 192.0.2.9:53");
        refusing.follow(Script::Fail(BackendError::Conflict { name: fx.zone.name.clone(), reason }));
        fx.pool.targets[0].options.insert(ADOPT_OPTION.to_owned(), "192.0.2.9:53".to_owned());
        fx.pool_cache = PoolCache::new(Backends::default().with("fake", move |target| {
            if target.options.contains_key(ADOPT_OPTION) {
                return Ok(Arc::new(server.clone()));
            }
            Ok(Arc::new(refusing.clone()))
        }));
        fx.publish(7);
        fx.server(0).add_zone(&fx.zone.name);
        sleep(Duration::from_millis(10)).await;
        fx.set_action("DELETE").await;
        let (ctx, zone, generation) = (Arc::clone(&fx.ctx), fx.zone.clone(), Generation::new(2));
        let mut deletion =
            Propagation::for_deletion(ctx, fx.bound_pool(), zone, generation, false, was_served);
        assert_eq!(all(&mut deletion).await, [(2, Outcome::Propagated)]);
        assert_eq!(fx.server(0).zones().contains_key(&fx.zone.name), !was_served);
    }
}
