//! Tests of master probing, with in-memory servers and a paused clock.

use std::collections::BTreeMap;

use async_trait::async_trait;
use futures::FutureExt as _;
use hickory_proto::rr::Record;
use ordain_config::Settings;
use ordain_domain::ids::TargetId;
use ordain_runtime::clock::Clock;
use ordain_store::Store;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::*;
use crate::actors::worker::central_client::CentralClient;
use crate::actors::worker::propagate::tsig::SignerCache;
use crate::dns::fake_server::{FakeNet, ServerBehaviour, TransferSource};

struct NoZones;

#[async_trait]
impl TransferSource for NoZones {
    async fn transfer(&self, _zone: &Name) -> Option<Vec<Record>> {
        None
    }
}

#[tokio::test(start_paused = true)]
async fn master_is_unresponsive_until_it_answers_again() {
    let net = FakeNet::new(Arc::new(NoZones));
    let store = Store::open("sqlite::memory:").await.unwrap();
    let ctx = PropagationContext {
        signers: SignerCache::new(CentralClient::over(&store), Clock::system()),
        masters: MasterHealth::default(),
        accepted_keys: Default::default(),
        central: CentralClient::over(&store),
        exchange: Arc::new(net.clone()),
        config: Settings::default().worker,
        threshold_wait: Duration::ZERO,
        tasks: TaskTracker::new(),
        stop: CancellationToken::new(),
    };
    let addr = |number: u8| HostPort::new(format!("192.0.2.{number}"), 5354);
    let target = Target {
        id: TargetId::random(),
        driver: "fake".to_owned(),
        description: None,
        masters: vec![addr(1), addr(2), addr(3)],
        options: BTreeMap::new(),
        tsigkey_id: None,
    };
    let zone = Name::parse("example.org.").unwrap();
    let probe = || ctx.masters.unresponsive(&ctx, &target, &zone);
    let [_healthy, refusing, hung] = [1, 2, 3].map(|number| net.server(&addr(number)));
    refusing.behave(ServerBehaviour::Refusing);
    hung.behave(ServerBehaviour::Silent);
    // Concurrent callers share one probe: one query per master, two for the unresponsive one.
    for silent in futures::future::join_all((0..50).map(|_| probe())).await {
        assert_eq!(silent, [addr(3)]);
    }
    assert_eq!((refusing.queries(), hung.queries()), (1, 2));
    hung.behave(ServerBehaviour::Normal);
    assert_eq!(probe().await, [addr(3)], "the failed probe is still cached");
    tokio::time::advance(UNRESPONSIVE_TTL).await;
    hung.behave(ServerBehaviour::Silent);
    let mut probing = Box::pin(probe());
    assert!(tokio::time::timeout(Duration::from_millis(10), &mut probing).await.is_err());
    assert_eq!(probe().now_or_never().unwrap_or_default(), [addr(3)], "another probe is in flight");
    hung.behave(ServerBehaviour::Normal);
    assert_eq!(probing.await, []);
    assert_eq!(probe().now_or_never(), Some(Vec::new()), "the recovery is cached");
}
