//! Held worlds: a fake worker leaves changes pending until the test reports their outcome.
//!
//! Reports reach the real central through the same message that a worker would send.

use std::time::Duration;

use ordain_domain::ids::{NameserverId, ZoneId};
use ordain_domain::pool::threshold::Answer;
use ordain_domain::zone::status::Outcome;
use ordain_store::StoreError;
use ordain_store::repo::zones;

use super::{Failure, World};
use crate::actors::central::api::status::ReportZone;
use crate::actors::worker::api::{PublishZone, RecoverShards, Recovered, RefreshZone, Worker};
use crate::transport::{Cx, Fake, Faked, Fault, Transport};

const CALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Mounts a fake worker that acknowledges messages and does nothing.
pub(super) async fn worker(transport: &dyn Transport) -> Result<Faked, Fault> {
    let recovers = |_: RecoverShards| Ok(Recovered { zones: 0 });
    let refreshes = |_: RefreshZone| Ok(());
    Fake::<Worker>::on(|_: PublishZone| Ok(())).and(recovers).and(refreshes).mount(transport).await
}

impl World {
    /// Returns the fake worker of a [`Spec::held`](super::Spec::held) world, which counts the messages it receives.
    ///
    /// # Errors
    /// If the world is not held.
    pub fn held_worker(&self) -> Result<&Faked, Failure> {
        self.worker.as_ref().ok_or_else(|| "held_worker requires a world started with Spec::held".into())
    }

    /// Reports the outcome of a zone's latest change and each name server's last response, as a worker would.
    ///
    /// # Errors
    /// If the zone does not exist or central rejects the report.
    pub async fn report(
        &self,
        zone: &str,
        outcome: Outcome,
        answers: Vec<(NameserverId, Answer)>,
    ) -> Result<(), Failure> {
        let zone_id: ZoneId = zone.parse()?;
        let read = self.store().read(|tx| Box::pin(async move { zones::get_any(tx, zone_id).await }));
        let found = read.await.map_err(|error: StoreError| error)?;
        let generation = found.ok_or("zone not found")?.progress.generation;
        let report = ReportZone { zone_id, generation, outcome, answers };
        Ok(self.service().call(&Cx::system(CALL_TIMEOUT), report).await?)
    }
}
