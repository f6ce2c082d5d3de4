//! Handlers for [`crate::actors::central::api::deployment`].

use std::time::Duration;

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::service::guards::database::{DatabaseState, ProcessDatabase, Timeline};
use ordain_domain::service::problems::causes;
use ordain_domain::service::problems::finding::Finding;
use ordain_runtime::health::Health;
use ordain_store::repo::admin::deployment;
use ordain_store::repo::identity;
use tokio::time::Instant;

use super::findings::FindingsReader;
use crate::actors::central::CentralService;
use crate::actors::central::api::deployment::{DescribeDatabase, GetFindings, GetTimeline};
use crate::actors::central::policy::authorize::expect_worker;
use crate::transport::{Cx, Fault, Handle, Open};

/// How long [`DescribeDatabase`] waits for the database before it answers with the id alone.
const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// A central's place in its deployment.
#[derive(Debug, Clone)]
pub(crate) struct Membership {
    /// The process and its database, as of the start.
    pub(crate) user: ProcessDatabase,
    pub(crate) first_timeline: Option<Timeline>,
    pub(crate) started: Instant,
    pub(crate) findings: FindingsReader,
    pub(crate) host: String,
    pub(crate) health: Health,
}

impl Handle<DescribeDatabase> for CentralService {
    async fn handle(&self, cx: &Cx, _: DescribeDatabase) -> Result<ProcessDatabase, Fault> {
        expect_worker(cx)?;
        let known = self.membership.as_deref();
        let user = known.map(|known| known.user.clone()).unwrap_or_default();
        let now = self.clock.now();
        let read = self.store.read(|tx| Box::pin(deployment::state(tx, now)));
        let state = match tokio::time::timeout(READ_TIMEOUT, read).await {
            Ok(Ok(state)) => state,
            // A process on the wrong database must not get in during an outage. One on a restored database has
            // the same id, and may.
            Ok(Err(_)) | Err(_) => DatabaseState { heartbeat: None, now: None, ..user.state.clone() },
        };
        let serving_for = known.map(|known| known.started.elapsed()).unwrap_or_default();
        Ok(ProcessDatabase { serving_for, state, ..user })
    }
}

impl Handle<GetTimeline> for CentralService {
    async fn handle(&self, cx: &Cx, _: GetTimeline) -> Result<Open<Option<Timeline>>, Fault> {
        expect_worker(cx)?;
        let found = self.store.read(|tx| Box::pin(identity::get(tx))).await?;
        Ok(Open(found.timeline(self.membership.as_ref().and_then(|known| known.first_timeline.as_ref()))))
    }
}

impl Handle<GetFindings> for CentralService {
    async fn handle(&self, cx: &Cx, _: GetFindings) -> Result<Vec<Finding>, Fault> {
        self.allow(cx, Rule::FindServiceStatuses, &Target::default())?;
        let Some(Membership { findings, health, host, .. }) = self.membership.as_deref() else {
            return Ok(Vec::new());
        };
        let stored = findings.read(&self.store, self.clock.now()).await?;
        Ok(causes::combine(Some(stored), host, &health.failing_for(findings.heartbeat_interval)))
    }
}
