//! `ordain db drill`: proves that a backup can be served, and says what it lacks.
//!
//! Invariant: the backup is not changed, and nothing is contacted but its database server.

mod lacks;

use std::net::SocketAddr;
use std::path::Path;

use futures::future::LocalBoxFuture;
use ordain_config::Settings;
use ordain_domain::ids::ZoneId;
use ordain_domain::pool::visibility::ALL_POOLS;
use ordain_domain::zone::count_text;
use ordain_runtime::clock::Clock;
use ordain_store::repo::admin::statuses;
use ordain_store::repo::published::{self, PublishedSet};
use ordain_store::repo::{pools, zones};
use ordain_store::{Store, StoreError, Tx, key_check};

use super::{BackupError, Print, PrivateCopy, open_url};
use crate::actors::mdns::MdnsService;
use crate::deployment::StartError;
use crate::dns::server::Server;
use crate::dns::zone::RrSet;

const BATCH_SIZE: u32 = 1000;

/// An open backup. It answers queries, if it was asked to, until it is dropped.
#[derive(Debug)]
pub struct Drill {
    problems: usize,
    _server: Option<Server>,
    _copy: Option<PrivateCopy>,
}

impl Drill {
    /// The number of problems that were printed.
    #[must_use]
    pub const fn problems(&self) -> usize {
        self.problems
    }
}

/// Reads every zone and secret of `source`, which is a backup file or the URL of a PostgreSQL database.
///
/// # Errors
/// If the backup cannot be opened, or `listen` is not a free loopback address.
#[inline(never)]
pub fn drill<'a>(
    config: &'a Settings,
    source: &'a str,
    listen: Option<SocketAddr>,
    print: Print<'a>,
) -> LocalBoxFuture<'a, Result<Drill, BackupError>> {
    Box::pin(async move {
        if let Some(at) = listen.filter(|at| !at.ip().is_loopback()) {
            return Err(BackupError::Refused(format!(
                "{at} is not a loopback address; a drill serves old data"
            )));
        }
        let (store, copy) = open(config, source).await?;
        let age = store.read(|tx| Box::pin(statuses::last_heartbeat(tx))).await?;
        age.inspect(|at| print(&format!("the database was last in use at {}", at.to_text())));
        lacks::report(config, &store, print).await?;
        let mut problems = read_zones(&store, print).await?;
        let secrets = key_check::unreadable_secrets(&store).await?;
        print(&format!("{} secrets found", secrets.count));
        problems.extend(secrets.problems.iter().map(ToString::to_string));
        problems.iter().for_each(|problem| print(&format!("problem: {problem}")));
        let mut server = None;
        if let Some(at) = listen {
            // A drill serves the zones of every pool, whatever the deployment's name servers are set to.
            let mut settings = Settings::default();
            settings.mdns.listen = vec![at];
            settings.mdns.pools = Some(vec![ALL_POOLS.to_owned()]);
            let service = MdnsService::from_settings(&settings, store, Clock::system(), None, None);
            service.load().await?;
            let listening = service.listen().await.map_err(StartError::from)?;
            listening
                .addresses()
                .iter()
                .for_each(|at| print(&format!("answering DNS queries at {at} until stopped")));
            server = Some(listening);
        }
        Ok(Drill { problems: problems.len(), _server: server, _copy: copy })
    })
}

async fn open(config: &Settings, source: &str) -> Result<(Store, Option<PrivateCopy>), BackupError> {
    // An error about a file names it, and a URL of any kind may contain a password.
    if !source.contains("://") {
        let copy = PrivateCopy::of(config, Path::new(source), &std::env::temp_dir()).await?;
        return Ok((copy.store.clone(), Some(copy)));
    }
    let store = open_url(config, source).await?;
    store.expect_schema().await.map_err(schema_error)?;
    Ok((store, None))
}

/// The store's own advice for an old schema would migrate the configured database, which is not the drill's.
fn schema_error(error: StoreError) -> BackupError {
    match error {
        StoreError::Behind { found: 0, .. } => BackupError::Refused(String::from(
            "the database is empty: load the dump with `pg_restore`, and do not run `ordain db migrate` before",
        )),
        StoreError::Behind { found, wanted } => BackupError::Refused(format!(
            "the backup has schema version {found}, but this release needs {wanted}: run \
             `ORDAIN__DATABASE__URL='URL' ordain db migrate` with the drill's URL, and repeat the drill; the older \
             release cannot use that database afterwards"
        )),
        other => other.into(),
    }
}

/// Prints how many zones and records there are, and returns the problems.
async fn read_zones(store: &Store, print: Print<'_>) -> Result<Vec<String>, StoreError> {
    let (mut count, mut records, mut problems) = (0_u64, 0, Vec::new());
    for pool in store.read(|tx| Box::pin(pools::ids(tx))).await? {
        let mut after = None;
        loop {
            let ids = store.read(|tx| Box::pin(zones::in_pool(tx, pool, after, BATCH_SIZE))).await?;
            let Some(last) = ids.last() else { break };
            after = Some(*last);
            for id in ids {
                match store.read(|tx| Box::pin(read_zone(tx, id))).await {
                    Ok(Some(Ok(read))) => (count, records) = (count + 1, records + read),
                    Ok(Some(Err(problem))) => problems.push(problem),
                    Ok(None) => {}
                    Err(error) if error.may_pass() => return Err(error),
                    Err(error) => problems.push(format!("zone {id}: {error}")),
                }
            }
        }
    }
    print(&format!("{} with {records} records loaded", count_text(count)));
    Ok(problems)
}

/// Returns the number of the zone's published records, or the first that is invalid. `None` if it is not served.
async fn read_zone(tx: &mut dyn Tx, id: ZoneId) -> Result<Option<Result<usize, String>>, StoreError> {
    let transfer = published::open(tx, id).await?;
    let Some(mut transfer) = transfer.filter(|transfer| !transfer.zone.withheld) else { return Ok(None) };
    let Some(soa) = transfer.soa.take() else {
        return Ok(Some(Err(format!("{} has no SOA record", transfer.zone.name))));
    };
    let (mut page, mut count, mut problem) = (vec![soa], 0, None);
    while !page.is_empty() && problem.is_none() {
        for PublishedSet { name, kind, ttl, records } in page {
            count += records.len();
            RrSet::parse(kind, ttl, &records, |_, error| problem = Some(format!("{name} {kind}: {error}")));
        }
        page = published::next_page(tx, &mut transfer, BATCH_SIZE).await?;
    }
    Ok(Some(problem.map_or(Ok(count), Err)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn advice_for_another_schema_concerns_the_database_of_the_drill() {
        for (error, advice) in [
            (StoreError::Behind { found: 31, wanted: 32 }, "`ORDAIN__DATABASE__URL='URL' ordain db migrate`"),
            (StoreError::Behind { found: 0, wanted: 32 }, "load the dump"),
            (StoreError::Migration { reason: "it is newer".into() }, "it is newer"),
        ] {
            let text = schema_error(error).to_string();
            assert!(text.contains(advice), "{text}");
        }
    }
}
