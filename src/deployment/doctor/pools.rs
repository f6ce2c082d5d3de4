//! Finds the pools, and gives each service the checks that its host can make.
//!
//! Only a worker has the key files and the network access for the servers, only mdns knows who may transfer, and
//! central reads the zones.

use ordain_domain::ids::PoolId;
use ordain_domain::pool::survey::PoolSurvey;
use ordain_domain::service::problems::check::Check;
use ordain_runtime::clock::Clock;
use ordain_store::repo::survey;

use super::{
    PROBE_TIMEOUT, Process, Report, database_names, limited, ns_names, public_addresses, servers, transfers,
};
use crate::actors::central::api::Central;
use crate::actors::central::api::survey::SurveyPools;
use crate::actors::central::pools::apply;
use crate::actors::worker::backends::Backends;
use crate::deployment::{ServiceName, pools, stored_pools};
use crate::transport::{Cx, ServiceRef};

const CHECK: Check = Check::Pools;
/// Follows the name of a pool that is not stored like this yet.
pub(super) const UNAPPLIED: &str = " (as in the pool file)";

pub(super) async fn check(process: &Process<'_>) -> Report {
    let (central, mdns, worker) = (
        process.runs(ServiceName::Central),
        process.runs(ServiceName::Mdns),
        process.runs(ServiceName::Worker),
    );
    if !(central || mdns || worker) {
        return Report::skipped(CHECK, "they are checked for central, mdns and worker");
    }
    let (mut report, mut all) = match stored(process).await {
        Ok(stored) if stored.is_empty() => (Report::skipped(CHECK, "the database has no pool yet"), stored),
        Ok(stored) => (Report::default(), stored),
        Err(reason) => {
            let was_asked = process.store.is_some() || process.transport.is_some();
            let report = if was_asked { Report::unanswered } else { Report::skipped };
            (report(CHECK, format!("the stored pools are unknown: {reason}")), Vec::new())
        }
    };
    if central {
        let ignores_files = match &process.store {
            Some(store) => limited(stored_pools::ignores_files(store)).await == Ok(true),
            None => false,
        };
        if !ignores_files {
            let unapplied = unapplied(process, &all);
            all.extend(unapplied);
        }
        let ids: Vec<PoolId> = all.iter().map(|survey| survey.pool.id).collect();
        if let Some(warning) = pools::missing_default(process.settings, &ids, "in the database") {
            report.add(warning.into());
        }
    }
    let for_service = |is_run: bool| if is_run { all.as_slice() } else { &[] };
    let (servers, public, transfers, names, database) = tokio::join!(
        servers::check(process, for_service(worker)),
        public_addresses::check(process, for_service(worker)),
        transfers::check(process, for_service(mdns)),
        ns_names::check(process, for_service(central)),
        database_names::check(process, &all),
    );
    for (is_run, elsewhere) in [
        (worker, "control channels, name servers and masters are checked for worker"),
        (mdns, "who may transfer is checked for mdns"),
        (central, "the addresses of NS names are checked for central"),
    ] {
        if !is_run {
            report.add(Report::skipped(CHECK, elsewhere));
        }
    }
    Report::from_iter([report, servers, public, transfers, names, database])
}

/// Reads the pools from the database, or else from a central.
pub(super) async fn stored(process: &Process<'_>) -> Result<Vec<PoolSurvey>, String> {
    match (&process.store, &process.transport) {
        (Some(store), _) => limited(store.read(|tx| Box::pin(survey::all(tx)))).await,
        (None, Some(transport)) => {
            let central = ServiceRef::<Central>::new(transport.clone());
            let surveys = central.call(&Cx::system(PROBE_TIMEOUT), SurveyPools {}).await;
            surveys.map_err(|fault| format!("central answered {fault}"))
        }
        (None, None) => Err(String::from("neither the database nor a central can be asked")),
    }
}

/// The pools as the pool file would change or create them. Their servers need not have any zone yet.
fn unapplied(process: &Process<'_>, stored: &[PoolSurvey]) -> Vec<PoolSurvey> {
    // An invalid file is reported with the other files.
    let specs = pools::specs(process.settings, &Backends::standard(Clock::system())).ok().flatten();
    let changed = specs.into_iter().flatten().filter_map(|spec| {
        let by_id = stored.iter().find(|old| Some(old.pool.id) == spec.id);
        let old = by_id.or_else(|| stored.iter().find(|old| old.pool.name == spec.name));
        let (default, now) = (process.settings.central.default_pool_id, Clock::system().now());
        let mut pool = apply::merge(&spec, old.map(|old| &old.pool), default, now);
        if old.is_some_and(|old| apply::same(&old.pool, &pool)) {
            return None;
        }
        pool.name.push_str(UNAPPLIED);
        Some(PoolSurvey {
            pool,
            has_catalog: spec.catalog_zone.is_some() || old.is_some_and(|old| old.has_catalog),
            samples: Vec::new(),
            transfer_key: old.and_then(|old| old.transfer_key),
            keys: stored.iter().flat_map(|survey| survey.keys.iter().cloned()).collect(),
        })
    });
    changed.collect()
}
