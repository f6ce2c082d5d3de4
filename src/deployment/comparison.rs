//! Compares a process's database with that of the running centrals. It only reads.

use std::sync::Arc;
use std::time::Duration;

use ordain_config::{DatabaseUrl, Settings};
use ordain_domain::service::guards::database::{Mismatch, ProcessDatabase, Timeline};
use ordain_domain::service::guards::standing::ComparisonResult;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::{deployment, statuses};
use ordain_store::repo::identity;
use ordain_store::{Store, StoreError};

use crate::actors::central::api::Central;
use crate::actors::central::api::deployment::{DescribeDatabase, GetTimeline};
use crate::transport::{Cx, Fault, FaultCode, ServiceRef, Transport};

const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// The broker hands each call to any central, so several calls reach several of them.
const CALLS: usize = 3;

/// Describes this process, without reading its database.
pub(super) fn own_user(config: &Settings) -> ProcessDatabase {
    let location = match &config.database.url {
        DatabaseUrl::SqliteFile(path) => format!("sqlite:{}", path.display()),
        DatabaseUrl::SqliteMemory => String::from("sqlite::memory:"),
        DatabaseUrl::Postgres(url) => url.to_string().split('?').next().unwrap_or_default().to_owned(),
    };
    ProcessDatabase { host: config.node.host.clone(), location, ..ProcessDatabase::default() }
}

#[derive(Debug)]
pub(super) struct Comparison {
    central: ServiceRef<Central>,
    store: Store,
    clock: Clock,
    /// The timeline on which this process started.
    pub(super) first_timeline: Option<Timeline>,
}

impl Comparison {
    /// `broker` must not prefer a central of this process.
    pub(super) fn new(broker: Arc<dyn Transport>, store: &Store, clock: Clock) -> Self {
        Self { central: ServiceRef::new(broker), store: store.clone(), clock, first_timeline: None }
    }

    /// Reads this process's timeline.
    pub(super) async fn timeline(&self) -> Result<Option<Timeline>, String> {
        let found =
            self.store.read(|tx| Box::pin(identity::get(tx))).await.map_err(|error| error.to_string())?;
        Ok(found.timeline(self.first_timeline.as_ref()))
    }

    /// Compares `own`, whose state it reads, with the centrals that answer.
    pub(super) async fn run(&self, own: &ProcessDatabase) -> ComparisonResult {
        let mut answers = ComparisonResult::default();
        for answer in futures::future::join_all([(); CALLS].map(|()| ask(&self.central))).await {
            let compared = match answer {
                Ok(central) if central.instance.is_some() && central.instance == own.instance => continue,
                Ok(central) => self.confirmed_mismatch(own, &central).await,
                Err(fault) if fault.code == FaultCode::Unreachable => continue,
                Err(fault) => Err(fault.to_string()),
            };
            match compared {
                Ok(Some(mismatch)) => answers.mismatches.push(mismatch),
                Ok(None) => answers.agreement = true,
                Err(reason) => answers.failure = Some(reason),
            }
        }
        answers
    }

    /// A restore or a fail-over between the two reads looks like a mismatch, so each is checked a second time.
    async fn confirmed_mismatch(
        &self,
        own: &ProcessDatabase,
        central: &ProcessDatabase,
    ) -> Result<Option<Mismatch>, String> {
        if self.mismatch(own, central).await?.is_none() {
            return Ok(None);
        }
        let same =
            central.instance.map_or_else(|| self.central.clone(), |instance| self.central.at(instance));
        let again = ask(&same).await.map_err(|fault| fault.to_string())?;
        if again.instance != central.instance {
            return Err(String::from("another central answered"));
        }
        let Some(mismatch) = self.mismatch(own, &again).await? else { return Ok(None) };
        let theirs = same.call(&Cx::system(CALL_TIMEOUT), GetTimeline).await;
        let theirs = theirs.map_err(|fault| fault.to_string())?.into_inner();
        Ok(Some(mismatch.with_timelines(self.timeline().await?, theirs)))
    }

    async fn mismatch(
        &self,
        own: &ProcessDatabase,
        central: &ProcessDatabase,
    ) -> Result<Option<Mismatch>, String> {
        let (now, row) = (self.clock.now(), central.state.heartbeat.map(|(row, _)| row));
        let read = self.store.read(|tx| {
            Box::pin(async move {
                let status = match row {
                    Some(row) => statuses::get(tx, row).await?,
                    None => None,
                };
                Ok::<_, StoreError>((deployment::state(tx, now).await?, status))
            })
        });
        let (state, status) = read.await.map_err(|error| error.to_string())?;
        let own = ProcessDatabase { state, ..own.clone() };
        Ok(Mismatch::between(&own, central, status.map(|status| status.heartbeated_at)))
    }
}

async fn ask(central: &ServiceRef<Central>) -> Result<ProcessDatabase, Fault> {
    central.call(&Cx::system(CALL_TIMEOUT), DescribeDatabase).await
}
