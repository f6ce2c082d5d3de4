//! Zones and recordsets that are asked for by their ids at the same time are read together, where a look at several costs little
//! more than at one.
//!
//! Invariant: a look begins after all those it is for have asked.

use futures::future::BoxFuture;
use tokio::sync::oneshot;

use super::CentralService;
use super::batching::{self, BatchGuard, BatchKey, Queues};
use super::error::CentralError;
use crate::domain::ids::{RecordsetId, ZoneId};
use crate::domain::zone::Zone;
use crate::store::repo::recordsets::{self, Located};
use crate::store::repo::zones;
use crate::transport::Fault;

/// The line of those who want to see something.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(super) struct Looking;

/// What has an id, if anything has.
type Seen<T> = Result<Option<T>, Fault>;

/// Who wants to see something.
#[derive(Debug)]
pub(super) enum Waiting {
    Zone(ZoneId, oneshot::Sender<Seen<Zone>>),
    Recordset(RecordsetId, oneshot::Sender<Seen<Located>>),
}

impl BatchKey for Looking {
    type Item = Waiting;

    fn queues(central: &CentralService) -> &Queues<Self> {
        &central.looks
    }

    fn serve(
        self,
        central: &CentralService,
        waiting: Vec<Waiting>,
        guard: BatchGuard<Self>,
    ) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            central.look_for(waiting).await;
            drop(guard);
        })
    }
}

impl CentralService {
    /// The zone, whoever owns it.
    pub(super) async fn look_at_zone(&self, id: ZoneId) -> Seen<Zone> {
        if !self.store.is_worth_sharing() {
            return Ok(self.look(&[id], &[]).await?.0.pop());
        }
        let (to, outcome) = oneshot::channel();
        self.run_batched(Looking, Waiting::Zone(id, to)).await;
        batching::outcome(outcome).await
    }

    /// The recordset, whoever owns it.
    pub(super) async fn look_at_recordset(&self, id: RecordsetId) -> Seen<Located> {
        if !self.store.is_worth_sharing() {
            return Ok(self.look(&[], &[id]).await?.1.pop());
        }
        let (to, outcome) = oneshot::channel();
        self.run_batched(Looking, Waiting::Recordset(id, to)).await;
        batching::outcome(outcome).await
    }

    async fn look_for(&self, waiting: Vec<Waiting>) {
        let (mut zones, mut sets) = (Vec::new(), Vec::new());
        for one in &waiting {
            match one {
                Waiting::Zone(id, _) if !zones.contains(id) => zones.push(*id),
                Waiting::Recordset(id, _) if !sets.contains(id) => sets.push(*id),
                _ => {}
            }
        }
        let found = self.look(&zones, &sets).await;
        for one in waiting {
            let found = found.as_ref().map_err(Fault::clone);
            // Whoever went away does not want it.
            match one {
                Waiting::Zone(id, to) => {
                    drop(to.send(found.map(|(zones, _)| zones.iter().find(|zone| zone.id == id).cloned())));
                }
                Waiting::Recordset(id, to) => {
                    drop(to.send(found.map(|(_, sets)| sets.iter().find(|one| one.set.id == id).cloned())));
                }
            }
        }
    }

    /// Those that are there, by one statement for each kind that is asked for.
    async fn look(&self, zones: &[ZoneId], sets: &[RecordsetId]) -> Result<(Vec<Zone>, Vec<Located>), Fault> {
        let found = self.store.read(|tx| {
            Box::pin(async move {
                tx.expect_few();
                tx.expect_one();
                let zones = if zones.is_empty() { Vec::new() } else { zones::get_all(tx, zones).await? };
                tx.expect_one();
                let sets = if sets.is_empty() { Vec::new() } else { recordsets::locate(tx, sets).await? };
                Ok::<_, CentralError>((zones, sets))
            })
        });
        Ok(found.await?)
    }
}
