//! Recognises a target that leads back to its alias, which would keep the alias's old addresses alive.
//!
//! Invariant: only aliases of the same project are followed, so no result depends on another project's data.

use std::collections::HashSet;

use ordain_domain::dns::name::Name;
use ordain_domain::zone::alias::refresh::Lookup;
use ordain_domain::zone::lookup::{self, Located};
use ordain_store::repo::aliases::{self, Stored};
use ordain_store::repo::occlusion;
use ordain_store::{StoreError, Tx};

/// Maximum aliases that are followed.
const MAX_HOPS: usize = 8;

/// `in_use` must have the lookup's last name if there is an alias at it.
pub(super) async fn is_loop(
    tx: &mut dyn Tx,
    stored: &Stored,
    lookup: &Lookup,
    in_use: &HashSet<Name>,
) -> Result<bool, StoreError> {
    let own = &stored.alias.name;
    if lookup.answers().any(|answer| answer.chain.contains(own)) {
        return Ok(true);
    }
    let mut end = lookup.chain_end().filter(|end| own.is_wildcard() || in_use.contains(*end)).cloned();
    for _ in 0..MAX_HOPS {
        let Some(name) = end else { break };
        if name == *own || matches_wildcard(tx, stored, &name).await? {
            return Ok(true);
        }
        end = aliases::chain_end(tx, stored.zone_id, &name).await?;
    }
    Ok(false)
}

/// Whether the alias is a wildcard that answers for `name`.
async fn matches_wildcard(tx: &mut dyn Tx, stored: &Stored, name: &Name) -> Result<bool, StoreError> {
    let own = &stored.alias.name;
    if !own.is_wildcard() || !own.parent().is_some_and(|parent| name.is_below(&parent)) {
        return Ok(false);
    }
    let path = occlusion::load_path(tx, stored.zone_id, &stored.apex, name).await?;
    Ok(lookup::locate(&stored.apex, name, &path) == Located::Owner(own.clone()))
}
