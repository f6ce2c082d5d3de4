//! Answers a batch of a worker's small queries from one snapshot.

use ordain_domain::zone::Zone;
use ordain_store::repo::admin::tsig_keys;
use ordain_store::repo::{versions, zones};
use ordain_store::{StoreError, Tx};

use super::ZoneWork;
use crate::actors::central::api::work::{Found, LookUp, Lookup};
use crate::transport::{Cx, Fault, Handle};

impl Handle<LookUp> for ZoneWork {
    async fn handle(&self, _cx: &Cx, LookUp(lookups): LookUp) -> Result<Vec<Result<Found, Fault>>, Fault> {
        let lookups = &lookups;
        let answers = self.store.read(|tx| {
            Box::pin(async move {
                let mut answers = Vec::with_capacity(lookups.len());
                for lookup in lookups {
                    answers.push(match find(tx, lookup).await {
                        Err(error) if error.may_pass() => return Err(error),
                        // For example a key whose secret cannot be decrypted, which must not fail the others.
                        found => found.map_err(Fault::from),
                    });
                }
                Ok(answers)
            })
        });
        Ok(answers.await?)
    }
}

async fn find(tx: &mut dyn Tx, lookup: &Lookup) -> Result<Found, StoreError> {
    let live = |zone: Zone| {
        (!zone.progress.is_deleting()).then_some(Found::Zone(zone.id, zone.name, zone.project_id))
    };
    let found = match lookup {
        Lookup::LiveZone(id) => zones::get_any(tx, *id).await?.and_then(live),
        Lookup::Successor(name, pool, _) => {
            let same_name = zones::by_name(tx, name).await?.into_iter();
            same_name.filter(|zone| zone.pool_id == *pool).find_map(live)
        }
        Lookup::Serial(zone, serial) => {
            versions::published_at(tx, *zone, *serial).await?.map(|_| Found::Serial)
        }
        Lookup::Key(id) => tsig_keys::get(tx, *id).await?.map(|key| Found::Key(Box::new(key))),
        Lookup::ZoneKey(zone) => {
            tsig_keys::for_masters(tx, *zone).await?.map(|key| Found::Key(Box::new(key)))
        }
    };
    Ok(found.unwrap_or(Found::Nothing))
}
