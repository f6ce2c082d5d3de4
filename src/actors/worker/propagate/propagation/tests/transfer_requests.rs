//! Which servers are asked through their API to transfer a zone.

use super::*;

/// Counts the requests.
#[derive(Debug, Default)]
struct Requests(Mutex<usize>);

#[async_trait::async_trait]
impl Backend for Requests {
    async fn ensure_zone(&self, _zone: &ZoneSpec) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }

    async fn ensure_absent(&self, _zone: &ZoneSpec, _hard_delete: bool) -> Result<Effect, BackendError> {
        Ok(Effect::Unchanged)
    }

    async fn retransfer(&self, _zone: &ZoneSpec) -> Result<Effect, BackendError> {
        *self.0.lock() += 1;
        Ok(Effect::Changed)
    }

    fn needs_transfer_request(&self) -> bool {
        true
    }
}

#[tokio::test(start_paused = true)]
async fn only_a_server_that_lags_is_asked_and_another_ordain_only_if_it_misses_notify() {
    for (is_ordain, is_listed, served, behaviour, expected) in [
        (false, true, 10, ServerBehaviour::Normal, 0),
        (false, true, 9, ServerBehaviour::Normal, 1),
        (true, true, 9, ServerBehaviour::Normal, 0),
        (true, true, 9, ServerBehaviour::Refusing, 1),
        // The request would replace a version that the database may have lost.
        (false, true, 11, ServerBehaviour::Normal, 0),
        (true, true, 9, ServerBehaviour::Silent, 0),
        // A Designate whose mdns is behind a firewall.
        (false, false, 9, ServerBehaviour::Silent, 1),
    ] {
        let mut fx = Fixture::new(2, |_| {}).await;
        let requests = Arc::new(Requests::default());
        let shared = Arc::clone(&requests);
        fx.pool.targets.truncate(1);
        fx.pool.targets[0].driver = "designate".to_owned();
        fx.pool.targets[0].options.insert("dnssec".to_owned(), is_ordain.to_string());
        fx.pool_cache = PoolCache::new(Backends::default().with("designate", move |_| Ok(shared.clone())));
        fx.publish(served);
        fx.server(0).add_zone(&fx.zone.name);
        sleep(Duration::from_millis(10)).await;
        fx.server(0).behave(behaviour);
        fx.server(1).behave(ServerBehaviour::Silent);
        if !is_listed {
            fx.pool.nameservers.remove(0);
        }
        let mut propagation = fx.begin(1, 10);
        fx.publish(served);
        let wait = Duration::from_secs(if is_listed { 3 } else { 8 });
        assert!(timeout(wait, propagation.next_report()).await.is_err());
        assert_eq!(*requests.0.lock(), expected, "{is_ordain} {is_listed} {served} {behaviour:?}");
    }
}
