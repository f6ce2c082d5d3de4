//! Coalesces concurrent zone and recordset lookups by ID, on databases where a batch costs little more than one read.
//!
//! Invariants: a batch is read only after all its requests have arrived, so no request sees stale data.

use std::sync::Arc;

use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::zone::Zone;
use ordain_store::repo::recordsets::{self, Located};
use ordain_store::repo::zones;
use tokio::sync::oneshot;

use super::CentralService;
use super::batching::Queues;
use super::error::CentralError;
use crate::transport::Fault;

type LookupResult<T> = Result<Option<T>, Fault>;

/// A queued lookup and its reply channel.
#[derive(Debug)]
pub(super) enum Lookup {
    Zone(ZoneId, oneshot::Sender<LookupResult<Zone>>),
    Recordset(RecordsetId, oneshot::Sender<LookupResult<Located>>),
}

pub(super) fn queue() -> Arc<Queues<(), Lookup>> {
    Queues::new("lookup", |central, (), batch, guard| {
        Box::pin(async move {
            central.serve_lookups(batch).await;
            drop(guard);
        })
    })
}

impl CentralService {
    /// Reads a zone without checking ownership.
    pub(super) async fn lookup_zone(&self, id: ZoneId) -> LookupResult<Zone> {
        if !self.store.is_worth_sharing() {
            return Ok(self.read_by_ids(&[id], &[]).await?.0.pop());
        }
        self.lookups.call(self, (), |reply| Lookup::Zone(id, reply)).await
    }

    /// Reads a recordset without checking ownership.
    pub(super) async fn lookup_recordset(&self, id: RecordsetId) -> LookupResult<Located> {
        if !self.store.is_worth_sharing() {
            return Ok(self.read_by_ids(&[], &[id]).await?.1.pop());
        }
        self.lookups.call(self, (), |reply| Lookup::Recordset(id, reply)).await
    }

    async fn serve_lookups(&self, batch: Vec<Lookup>) {
        let (mut zones, mut sets) = (Vec::new(), Vec::new());
        for item in &batch {
            match item {
                Lookup::Zone(id, _) if !zones.contains(id) => zones.push(*id),
                Lookup::Recordset(id, _) if !sets.contains(id) => sets.push(*id),
                _ => {}
            }
        }
        let found = self.read_by_ids(&zones, &sets).await;
        for item in batch {
            let found = found.as_ref().map_err(Fault::clone);
            // The caller may have been cancelled.
            match item {
                Lookup::Zone(id, reply) => {
                    drop(
                        reply.send(found.map(|(zones, _)| zones.iter().find(|zone| zone.id == id).cloned())),
                    );
                }
                Lookup::Recordset(id, reply) => {
                    drop(
                        reply
                            .send(found.map(|(_, sets)| sets.iter().find(|item| item.set.id == id).cloned())),
                    );
                }
            }
        }
    }

    /// Returns the rows that exist, using at most one statement per table.
    async fn read_by_ids(
        &self,
        zones: &[ZoneId],
        sets: &[RecordsetId],
    ) -> Result<(Vec<Zone>, Vec<Located>), Fault> {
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
