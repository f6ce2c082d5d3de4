//! Masters in memory, on a paused clock.

use std::collections::BTreeMap;

use async_trait::async_trait;
use futures::FutureExt as _;
use hickory_proto::rr::Record;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use super::*;
use crate::actors::worker::propagate::tsig::Signers;
use crate::clock::Clock;
use crate::config::Config;
use crate::dns::fake_server::{FakeNet, Manner, TransferSource};
use crate::domain::ids::TargetId;
use crate::store::Store;

struct Nothing;

#[async_trait]
impl TransferSource for Nothing {
    async fn transfer(&self, _zone: &Name) -> Option<Vec<Record>> {
        None
    }
}

#[tokio::test(start_paused = true)]
async fn who_does_not_answer_is_silent_until_it_has_answered_again() {
    let net = FakeNet::new(Arc::new(Nothing));
    let store = Store::open("sqlite::memory:").await.unwrap();
    let tools = Tools {
        signers: Signers::new(store.clone(), Clock::system()),
        masters: Masters::default(),
        store,
        exchange: Arc::new(net.clone()),
        config: Config::default().worker,
        tasks: TaskTracker::new(),
        stop: CancellationToken::new(),
    };
    let place = |number: u8| HostPort::new(format!("192.0.2.{number}"), 5354);
    let target = Target {
        id: TargetId::random(),
        driver: "fake".to_owned(),
        description: None,
        masters: vec![place(1), place(2), place(3)],
        options: BTreeMap::new(),
        tsigkey_id: None,
    };
    let zone = Name::parse("example.org.").unwrap();
    let ask = || tools.masters.silent(&tools, &target, &zone);
    let [_well, refusing, still] = [1, 2, 3].map(|number| net.server(&place(number)));
    refusing.behave(Manner::Refusing);
    still.behave(Manner::Silent);
    // Many ask at once, and each master is asked once for all of them, the silent one twice.
    for silent in futures::future::join_all((0..50).map(|_| ask())).await {
        assert_eq!(silent, [place(3)]);
    }
    assert_eq!((refusing.queries(), still.queries()), (1, 2));
    still.behave(Manner::Normal);
    assert_eq!(ask().await, [place(3)], "it was silent a moment ago");
    assert!(tools.masters.were_silent(&target));
    tokio::time::advance(SILENT_FOR).await;
    still.behave(Manner::Silent);
    let mut asking = Box::pin(ask());
    assert!(tokio::time::timeout(Duration::from_millis(10), &mut asking).await.is_err());
    assert_eq!(ask().now_or_never().unwrap_or_default(), [place(3)], "somebody else is asking it");
    still.behave(Manner::Normal);
    assert_eq!(asking.await, []);
    assert!(!tools.masters.were_silent(&target));
}
