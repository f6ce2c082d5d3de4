//! The worker's access to stored state, all of which goes through central.
//!
//! Invariant: concurrent lookups share one message, which is sent after they were made, so no answer is stale.

use std::collections::HashMap;
use std::time::Duration;

use ordain_runtime::sync::batcher::{Batcher, Runner};
use ordain_runtime::sync::spawn::spawn_boxed;
use tokio::sync::oneshot;

use crate::actors::central::api::Central;
use crate::actors::central::api::work::{Found, LookUp, Lookup};
use crate::transport::{Cx, Fault, Message, Service as _, ServiceRef};

const CALL_TIMEOUT: Duration = Duration::from_secs(10);
const MAX_BATCH: usize = 256;
const MAX_QUEUED: usize = 65_536;

type Queued = (Lookup, oneshot::Sender<Result<Found, Fault>>);

#[derive(Debug, Clone)]
pub(crate) struct CentralClient {
    pub(crate) service: ServiceRef<Central>,
    lookups: Batcher<(), Queued>,
}

impl CentralClient {
    pub(crate) fn new(service: ServiceRef<Central>) -> Self {
        Self { service, lookups: Batcher::default() }
    }

    pub(crate) async fn call<M: Message<To = Central>>(&self, message: M) -> Result<M::Reply, Fault> {
        self.service.call(&Cx::system(CALL_TIMEOUT), message).await
    }

    /// Makes one query. Cancel-safe.
    pub(crate) async fn look_up(&self, lookup: Lookup) -> Result<Found, Fault> {
        let (sender, answer) = oneshot::channel();
        let runner = self.lookups.push(&(), (lookup, sender), MAX_QUEUED);
        if let Some(runner) = runner.map_err(|_full| Fault::overloaded(Central::NAME))? {
            drop(spawn_boxed(self.clone().send_lookups(runner)));
        }
        answer.await.unwrap_or_else(|_| Err(Fault::unreachable(Central::NAME)))
    }

    async fn send_lookups(self, mut runner: Runner<(), Queued>) {
        while let Some(batch) = runner.next_batch(MAX_BATCH) {
            let (mut lookups, mut waiting) = (Vec::new(), HashMap::<Lookup, Vec<_>>::new());
            for (lookup, sender) in batch.into_iter().filter(|(_, sender)| !sender.is_closed()) {
                let senders = waiting.entry(lookup.clone()).or_default();
                lookups.extend(senders.is_empty().then_some(lookup));
                senders.push(sender);
            }
            if lookups.is_empty() {
                continue;
            }
            let answers = self.call(LookUp(lookups.clone())).await;
            let answers = answers.unwrap_or_else(|fault| vec![Err(fault); lookups.len()]);
            for (lookup, answer) in lookups.iter().zip(answers) {
                for sender in waiting.remove(lookup).unwrap_or_default() {
                    // The caller may have been cancelled.
                    drop(sender.send(answer.clone()));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use ordain_config::Settings;
    use ordain_domain::dns::serial::Serial;
    use ordain_domain::ids::ZoneId;
    use ordain_runtime::clock::Clock;
    use ordain_store::Store;
    use parking_lot::Mutex;

    use super::*;
    use crate::actors::central::ZoneWork;
    use crate::transport::{Fake, InProcess, run_paused};

    impl CentralClient {
        /// A client that runs central's handlers on `store`.
        pub(crate) fn over(store: &Store) -> Self {
            let work = ZoneWork::from_settings(&Settings::default(), store.clone(), Clock::system(), None);
            Self::new(work.into_service())
        }
    }

    #[test]
    fn concurrent_lookups_share_one_message_without_duplicates() {
        run_paused(async {
            let (transport, sizes) = (InProcess::through_codec(), Arc::new(Mutex::new(Vec::new())));
            let seen = Arc::clone(&sizes);
            let central = Fake::<Central>::on(move |LookUp(lookups)| {
                seen.lock().push(lookups.len());
                let is_serial = |lookup| matches!(lookup, &Lookup::Serial(..));
                Ok(lookups
                    .iter()
                    .map(|one| Ok(if is_serial(one) { Found::Serial } else { Found::Nothing }))
                    .collect())
            });
            let _central = central.mount(&transport).await.unwrap();
            let (client, zone) = (CentralClient::new(transport.service_ref()), ZoneId::random());
            let both = [Lookup::LiveZone(zone), Lookup::Serial(zone, Serial::new(1))];
            let asked = both.iter().cycle().take(100).map(|lookup| client.look_up(lookup.clone()));
            for pair in futures::future::join_all(asked).await.chunks(2) {
                assert_eq!(pair, [Ok(Found::Nothing), Ok(Found::Serial)]);
            }
            assert_eq!(*sizes.lock(), [2]);
        });
    }
}
