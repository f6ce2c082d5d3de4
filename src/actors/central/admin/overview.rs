//! Handlers for the operators' overview in [`crate::actors::central::api::propagation`].
//!
//! Invariant: the replies span all projects and name internal addresses, so they need the rules for both.

use ordain_domain::auth::policy::Rule;
use ordain_domain::auth::policy::Target;
use ordain_domain::pool::{Nameserver, Pool};
use ordain_domain::service::problems::alarm::Alarm;
use ordain_domain::service::problems::servers::{Failing, ProbeFailure, sources};
use ordain_domain::service::statistics::activity::{self, ActivityStep};
use ordain_domain::time::Timestamp;
use ordain_store::repo::admin::overview::{self, Backlog};
use ordain_store::repo::admin::{alarms, statuses};
use ordain_store::repo::{pools, zones};
use ordain_store::{StoreError, Tx};

use crate::actors::central::CentralService;
use crate::actors::central::api::propagation::{
    ErrorZone, GetActivity, GetPropagationOverview, PoolLag, PropagationOverview, ServerLag,
};
use crate::actors::central::error::CentralError;
use crate::actors::central::zones::propagation::detailed_reason;
use crate::transport::{Cx, Fault, Handle};

const MAX_ERROR_ZONES: u64 = 50;

impl CentralService {
    fn allow_overview(&self, cx: &Cx) -> Result<(), Fault> {
        self.allow(cx, Rule::GetPool, &Target::default())?;
        self.allow(cx, Rule::AllTenants, &Target::owned_by(cx.caller.project.as_ref()))
    }
}

impl Handle<GetPropagationOverview> for CentralService {
    async fn handle(&self, cx: &Cx, _: GetPropagationOverview) -> Result<PropagationOverview, Fault> {
        self.allow_overview(cx)?;
        let now = self.clock.now();
        Ok(self.store.read(|tx| Box::pin(read_overview(tx, now))).await?)
    }
}

pub(crate) async fn read_overview(
    tx: &mut dyn Tx,
    now: Timestamp,
) -> Result<PropagationOverview, StoreError> {
    let pools = pools::list(tx).await?;
    let (backlogs, failing) = (overview::backlogs(tx).await?, overview::failing(tx).await?);
    let (error_count, ids) = overview::zones_in_error(tx, MAX_ERROR_ZONES).await?;
    let mut error_zones = Vec::new();
    for id in ids {
        let Some(zone) = zones::get_any(tx, id).await? else { continue };
        let pool = pools.iter().find(|pool| pool.id == zone.pool_id).cloned();
        let reason = detailed_reason(tx, &zone, pool).await?.unwrap_or_default();
        error_zones.push(ErrorZone { id, name: zone.name, project_id: zone.project_id, reason });
    }
    let database_now = statuses::now(tx, now).await?;
    let raised = alarms::raised(tx, database_now).await?;
    let lag = |pool: &Pool| PoolLag {
        id: pool.id,
        name: pool.name.clone(),
        nameservers: pool
            .nameservers
            .iter()
            .map(|one| server_lag(pool, one, &backlogs, &failing, raised.get(&alarms::subject(one.id)), now))
            .collect(),
    };
    Ok(PropagationOverview { pools: pools.iter().map(lag).collect(), error_count, error_zones })
}

fn server_lag(
    pool: &Pool,
    server: &Nameserver,
    backlogs: &[Backlog],
    failing: &[Failing],
    alarm: Option<&Alarm>,
    now: Timestamp,
) -> ServerLag {
    // A zone that has problems only with other servers does not count. Workers report this server's answers for it
    // only when those problems change, so the stored answer is old.
    let backlog = |source| backlogs.iter().find(|one| one.nameserver == server.id && one.source == source);
    let troubled =
        sources(pool, server).filter_map(|source| backlog(Some(source))).max_by_key(|one| one.zones);
    let behind = [backlog(None), troubled].into_iter().flatten();
    let failing =
        sources(pool, server).find_map(|source| failing.iter().find(|one| one.problem.source == source));
    // A silent server's serial is unknown, so its backlog dates only from each zone's newest change.
    let since =
        behind.clone().map(|backlog| failing.map_or(backlog.since, |one| one.since.min(backlog.since))).min();
    let probed = alarm.map(|alarm| ProbeFailure::from_stored(&alarm.reason).summary);
    ServerLag {
        at: server.at.clone(),
        zones_behind: behind.map(|backlog| backlog.zones).sum(),
        lag_seconds: since.map_or(0, |since| now.since(since).as_secs()),
        error: probed.or_else(|| failing.map(|one| one.problem.summary.clone())),
    }
}

impl Handle<GetActivity> for CentralService {
    async fn handle(&self, cx: &Cx, _: GetActivity) -> Result<Vec<ActivityStep>, Fault> {
        self.allow_overview(cx)?;
        let start = activity::start(self.clock.now());
        let found = self.store.read(|tx| {
            Box::pin(async move {
                let (changes, truncated) = overview::changes(tx, start).await?;
                let confirmed = overview::confirmations(tx, start).await?;
                Ok::<_, CentralError>(activity::series(start, &changes, truncated, &confirmed))
            })
        });
        Ok(found.await?)
    }
}
