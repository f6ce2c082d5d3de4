//! A server's TSIG keys and their scopes.
//!
//! Invariant: key names ignore case and the final dot. Of keys with equal names, the first one counts.

use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::sync::Arc;

use ordain_domain::dns::tsig_key::{TsigKey, TsigScope};
use ordain_domain::ids::{PoolId, ZoneId};

use super::key::Key;

/// The zones that a key opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Scope {
    /// The zones of a pool.
    Pool(PoolId),
    /// One zone.
    Zone(ZoneId),
}

impl Scope {
    /// True if a zone is among them.
    #[must_use]
    pub fn covers(self, zone: ZoneId, pool: PoolId) -> bool {
        match self {
            Self::Pool(id) => id == pool,
            Self::Zone(id) => id == zone,
        }
    }
}

/// Keys by name.
#[derive(Debug, Default)]
pub struct Keyring {
    keys: HashMap<Box<[u8]>, (Arc<Key>, Scope)>,
}

impl Keyring {
    pub fn new(keys: impl IntoIterator<Item = (Key, Scope)>) -> Self {
        let mut ring = Self::default();
        for (key, scope) in keys {
            match ring.keys.entry(key.name().into()) {
                Entry::Occupied(_) => {
                    tracing::warn!(key = key.shown(), "TSIG key ignored: duplicate name");
                }
                Entry::Vacant(free) => {
                    free.insert((Arc::new(key), scope));
                }
            }
        }
        ring
    }

    /// Builds a keyring from stored keys. Invalid keys are logged and skipped.
    #[must_use]
    pub fn read(keys: &[TsigKey]) -> Self {
        Self::new(keys.iter().filter_map(|row| {
            let scope = match row.scope {
                TsigScope::Pool => Scope::Pool(row.resource_id.into()),
                TsigScope::Zone => Scope::Zone(row.resource_id.into()),
            };
            match Key::read(row) {
                Ok(key) => Some((key, scope)),
                Err(error) => {
                    tracing::warn!(key_id = %row.id, %error, "TSIG key ignored");
                    None
                }
            }
        }))
    }

    /// The key of a name in lower-case wire form.
    #[must_use]
    pub fn get(&self, name: &[u8]) -> Option<&(Arc<Key>, Scope)> {
        self.keys.get(name)
    }
}
