//! Publishing: gives a zone's accepted changes a serial, and hands the zone to a worker.
//!
//! A worker claims a zone until it reports that nothing is left to do, or the claim expires.
//!
//! A worker's request runs the [`stages`], of which the first is the [`transaction`]. That transaction acts on what
//! [`ordain_domain::zone::publication::decide`] says about each zone. A dynamic update publishes in its own transaction
//! ([`immediate`]), and the signer publishes signed zones. All three write with [`ordain_store::repo::next_versions`].
//!
//! Even a lone change is published in a second transaction, so that a frozen worker does not delay it.

pub(super) mod catalog;
pub(super) mod immediate;
mod pool_cache;
mod stages;
mod transaction;

use std::sync::Arc;

use ordain_domain::ids::ZoneId;
use ordain_runtime::clock::Clock;
use ordain_store::{Store, StoreError};

use self::pool_cache::PoolCache;
use super::dnssec::signer::Signer;
use super::repair::first_publication::FirstPublications;
use super::repair::name_servers::NameServers;

#[derive(Debug)]
pub(crate) struct Publishing {
    store: Store,
    clock: Clock,
    pools: PoolCache,
    signer: Arc<Signer>,
    /// `None` outside a deployment, and in a recovery, which knows that the database has gone back.
    pub(super) first: Option<FirstPublications>,
}

impl Publishing {
    pub(super) fn new(store: Store, clock: Clock) -> Self {
        Self {
            signer: Signer::new(store.clone(), clock),
            store,
            clock,
            pools: PoolCache::default(),
            first: None,
        }
    }

    pub(super) fn asking(self, servers: Option<Arc<NameServers>>) -> Self {
        Self { first: servers.map(FirstPublications::new), ..self }
    }

    /// Call this before a transaction that may publish these zones.
    pub(super) async fn prepare(&self, ids: &[ZoneId]) -> Result<(), StoreError> {
        match &self.first {
            Some(first) => first.ask(ids).await,
            None => Ok(()),
        }
    }
}
