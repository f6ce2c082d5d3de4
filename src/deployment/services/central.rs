//! Start-up of the central service.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use ordain_config::Settings;
use ordain_domain::auth::policy::PolicyInForce;
use ordain_domain::service::guards::beacon::max_silence;
use ordain_domain::service::guards::database::{ProcessDatabase, Timeline};
use ordain_domain::service::guards::fitness::Activity;
use ordain_remote::policy::PolicyEnforcer;
use ordain_runtime::clock::Clock;
use ordain_runtime::health::Condition;
use ordain_store::repo::admin::{deployment, statuses};
use ordain_store::repo::recovery;
use ordain_store::{Store, StoreError};
use tokio::time::{Instant, timeout};

use super::Assembly;
use crate::actors::central::api::Central;
use crate::actors::central::repair::restore;
use crate::actors::central::{CentralDependencies, CentralService, FindingsReader, Membership};
use crate::actors::lifecycle::Tier;
use crate::deployment::comparison::own_user;
use crate::deployment::startup_retry::retry_with_backoff;
use crate::deployment::{StartError, open_store, policy};
use crate::transport::{
    Executor, Host, HostConfig, InProcess, Service, ServiceRef, Serving, Transport, TransportExt,
};

/// How long the start waits to record a restore or a fail-over. That write waits for the synchronous standby, which a
/// new primary may lack, and reads and DNS must not wait with it.
const NOTICE_LIMIT: Duration = Duration::from_secs(5);

impl Assembly {
    pub(super) async fn central(
        &self,
        store: &Store,
        first_timeline: Option<Timeline>,
        condition: &Condition,
    ) -> Result<Membership, StartError> {
        let at = Central::endpoint();
        let identify = || async {
            let now = self.dependencies.clock.now();
            // A write would wait for a missing standby, and so keep this central from serving reads.
            if store.read(|tx| Box::pin(deployment::beacon(tx))).await?.0.is_none() {
                store.transact(|tx| Box::pin(deployment::ensure_id(tx))).await?;
            }
            Ok(store.read(|tx| Box::pin(deployment::state(tx, now))).await?)
        };
        let state = retry_with_backoff(condition, identify).await?;
        let membership = Membership {
            user: ProcessDatabase { instance: Some(at.instance), state, ..own_user(&self.config) },
            first_timeline,
            started: Instant::now(),
            findings: FindingsReader::new(&self.config),
            host: self.config.node.host.clone(),
            health: self.health.clone(),
        };
        // Before the first request, so that zones are not shown as ACTIVE on the word of a backup.
        let noticed = timeout(NOTICE_LIMIT, self.notice_restore_or_pause(store)).await;
        let too_slow = |_| StoreError::Unavailable { reason: "a synchronous standby may be missing".into() };
        if let Err(error) = noticed.map_err(too_slow).and_then(|noticed| noticed) {
            tracing::warn!(%error, "failed to check whether the database was restored; the first publish will");
        }
        // One process on SQLite is the whole deployment, so any other host is an earlier name of this one.
        if self.peers.is_none() && !store.is_remote() {
            let host = &membership.host;
            if let Err(error) = store.transact(|tx| Box::pin(statuses::stop_other_hosts(tx, host))).await {
                tracing::warn!(%error, "failed to mark the services of earlier host names as stopped");
            }
        }
        let dependencies = CentralDependencies {
            store: store.clone(),
            clock: self.dependencies.clock,
            policy: self.enforcer.clone(),
            worker: self.transport.service_ref(),
            membership: Some(membership.clone()),
            name_servers: Some(self.name_servers(store)),
        };
        let service = CentralService::from_settings(&self.config, dependencies);
        self.watch_parents(&service);
        self.mount(Tier::Central, at, Arc::new(service), CentralService::routes).await?;
        Ok(membership)
    }

    /// A database that nothing has used for a while may be a snapshot, which only a host that is still off can tell.
    async fn notice_restore_or_pause(&self, store: &Store) -> Result<(), StoreError> {
        let now = self.dependencies.clock.now();
        let is_restored = restore::notice(store, now).await? >= Some(self.started_at);
        // One process writes a SQLite file, so each start ends a pause.
        let silence =
            if store.is_remote() { max_silence(self.config.heartbeat_interval) } else { Duration::ZERO };
        let was_idle = store.read(|tx| {
            Box::pin(async move {
                let has_zones = deployment::contents(tx).await?.has_zones == Some(true);
                Ok::<_, StoreError>(has_zones && statuses::time_unused(tx, now).await? >= silence)
            })
        });
        // The pause ends at this host's time, so a wrong clock would take the mark far ahead.
        if !is_restored && self.fitness.allows(Activity::Signing) && was_idle.await? {
            store.transact(|tx| Box::pin(recovery::record_pause(tx, silence, now))).await?;
        }
        Ok(())
    }
}

/// Runs a central on the configured database for one command. It sends no heartbeats and reaches no worker.
///
/// # Errors
/// If the database is unavailable or has another schema version, or a file of `[policy]` is invalid.
pub async fn start_local_central(settings: &Settings) -> Result<(ServiceRef<Central>, Serving), StartError> {
    let policy = PolicyInForce::new(policy::load(settings)?);
    let enforcer = PolicyEnforcer::new(policy, &settings.policy, Executor::current()?.runtime().clone())?;
    serve_central_locally(settings, enforcer).await
}

/// Mounts a central on a transport of its own. The future is boxed to keep central's code out of the calling crate,
/// which would otherwise compile all of it again.
#[inline(never)]
pub(crate) fn serve_central_locally(
    settings: &Settings,
    policy: PolicyEnforcer,
) -> BoxFuture<'_, Result<(ServiceRef<Central>, Serving), StartError>> {
    Box::pin(async move {
        let store = open_store(settings).await?;
        store.expect_schema().await?;
        let transport: Arc<dyn Transport> = Arc::new(InProcess::typed());
        let executor = Executor::current()?;
        let dependencies = CentralDependencies::new(store, Clock::system(), policy, transport.service_ref());
        let service = Arc::new(CentralService::from_settings(settings, dependencies));
        let inbox = Host::start(service, CentralService::routes(), HostConfig::default(), &executor);
        let serving = transport.serve(Central::endpoint(), inbox).await;
        let serving = serving.map_err(|fault| StartError::Service { service: Central::NAME, fault })?;
        Ok((transport.service_ref(), serving))
    })
}
