//! Adding and deleting a zone whose name a server still transfers from an old primary.

use ordain_domain::pool::ownership::ADOPT_OPTION;

use super::*;
use crate::actors::central::api::Central;
use crate::actors::central::api::parent::MayTakeOver;
use crate::actors::worker::backends::Call;
use crate::actors::worker::backends::guard::Guard;
use crate::actors::worker::propagate::push::push;
use crate::transport::{Fake, InProcess, Open, run_paused};

const OLD_PRIMARY: &str = "192.0.2.9:53";

/// A server that has all its zones from the old primary.
#[derive(Debug)]
struct Secondary(FakeServer, Guard);

#[async_trait::async_trait]
impl Backend for Secondary {
    async fn ensure_zone(&self, zone: &ZoneSpec) -> Result<Effect, BackendError> {
        self.0.ensure_zone(zone).await
    }

    async fn ensure_absent(&self, zone: &ZoneSpec, hard_delete: bool) -> Result<Effect, BackendError> {
        self.0.ensure_absent(zone, hard_delete).await
    }

    async fn add_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        self.1.check_sources(zone, call, &[OLD_PRIMARY.to_owned()])?;
        self.ensure_zone(zone).await
    }

    async fn remove_with(&self, zone: &ZoneSpec, call: Call<'_>) -> Result<Effect, BackendError> {
        self.1.check_sources(zone, call, &[OLD_PRIMARY.to_owned()])?;
        self.ensure_absent(zone, call.hard_delete).await
    }
}

/// A pool whose target may take over the old primary's zones.
async fn adopting() -> Fixture {
    let mut fx = Fixture::new(1, |_| {}).await;
    let server = fx.server(0);
    fx.pool.targets[0].options.insert(ADOPT_OPTION.to_owned(), OLD_PRIMARY.to_owned());
    fx.pool_cache = PoolCache::new(
        Backends::default()
            .with("fake", move |target| Ok(Arc::new(Secondary(server.clone(), Guard::new(target))))),
    );
    fx
}

#[test]
fn old_primarys_zone_is_left_alone_if_central_objects() {
    for objection in [None, Some("no DS record names the new key")] {
        run_paused(async move {
            let (mut fx, transport) = (adopting().await, InProcess::through_codec());
            let central = Fake::<Central>::on(move |_: MayTakeOver| Ok(Open(objection.map(str::to_owned))));
            let _central = central.mount(&transport).await.unwrap();
            Arc::get_mut(&mut fx.ctx).unwrap().central = CentralClient::new(transport.service_ref());
            let (target, zone) = (Arc::clone(&fx.bound_pool().targets[0]), (fx.zone.clone(), None));
            let ctx = Arc::clone(&fx.ctx);
            let pushed = push(target, zone, fx.pool.id, PushAction::Create, ctx, true, Arc::default()).await;
            let reason = pushed.err().map(|error| error.to_string());
            assert_eq!(reason.as_deref().and_then(|text| text.rsplit(": ").next()), objection);
        });
    }
}

#[tokio::test(start_paused = true)]
async fn zone_that_was_never_served_does_not_remove_the_old_primarys_zone() {
    for was_served in [false, true] {
        let fx = adopting().await;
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
