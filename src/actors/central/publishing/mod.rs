//! Publishing: gives a zone's accepted changes a serial, and hands the zone to a worker.
//!
//! A worker's request runs the [`stages`], of which the first is the [`transaction`]. That transaction acts on what
//! [`crate::domain::zone::publication::decide`] says about each zone. A lone change does the same in its own transaction
//! ([`handover`]). A dynamic update publishes without a claim ([`immediate`]), and the signer publishes signed zones. All
//! write with [`crate::store::repo::next_versions`].

pub(super) mod catalog;
pub(super) mod handover;
pub(super) mod immediate;
mod pool_cache;
mod stages;
mod transaction;

use std::sync::Arc;

use self::handover::Recipient;
use self::pool_cache::PoolCache;
use super::dnssec::signer::Signer;
use crate::clock::Clock;
use crate::store::Store;

#[derive(Debug)]
pub(crate) struct Publishing {
    store: Store,
    clock: Clock,
    pools: PoolCache,
    recipient: Recipient,
    signer: Arc<Signer>,
}

impl Publishing {
    pub(super) fn new(store: Store, clock: Clock) -> Self {
        Self {
            signer: Signer::new(store.clone(), clock),
            store,
            clock,
            pools: PoolCache::default(),
            recipient: Recipient::default(),
        }
    }
}
