//! The rules that protect the names of the pools' servers, on which all zones depend.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::pool::ns_addresses::{KINDS, listed};
use ordain_domain::zone::Zone;
use ordain_domain::zone::lookup::{self, Located};
use ordain_domain::zone::ownership::Editor;
use ordain_domain::zone::recordset::Recordset;
use ordain_store::repo::{occlusion, pools, recordsets};
use ordain_store::{StoreError, Tx};

use super::{Breach, Write};
use crate::actors::central::refusals;
use crate::actors::central::writer::ns_addresses;
use crate::transport::Cx;

/// The creations that [`Editor::may_create`] refuses.
pub(super) async fn redirected(
    tx: &mut dyn Tx,
    cx: &Cx,
    zone: &Zone,
    writes: &[Write<'_>],
) -> Result<Vec<Breach>, StoreError> {
    let Some(pool) = pools::get(tx, zone.pool_id).await? else { return Ok(Vec::new()) };
    let servers: Vec<Name> = pool.ns_records.into_iter().map(|record| record.hostname).collect();
    let editor = Editor::of(&cx.caller, zone);
    let mut breaches = Vec::new();
    for (at, write) in writes.iter().enumerate() {
        if let (None, Some(set)) = write.sides()
            && !editor.may_create(set, &servers)
        {
            let Recordset { name, kind, .. } = set;
            let message = format!(
                "{name} {kind} would redirect a name server of the pool; ask the zone's owner to add it"
            );
            breaches.push((Some(at), refusals::bad_request(&message)));
        }
    }
    Ok(breaches)
}

fn gives_addresses(set: &Recordset) -> bool {
    (KINDS.contains(&set.kind) || set.kind == RecordType::ALIAS) && !set.records.is_empty()
}

/// The recordset whose addresses a write removes altogether.
pub(super) fn vacated<'w>(write: &'w Write<'_>) -> Option<&'w Recordset> {
    let (before, after) = write.sides();
    before.filter(|set| gives_addresses(set) && !after.is_some_and(gives_addresses))
}

/// The writes that take the last address of a name server which other zones need.
pub(super) async fn without_address(
    tx: &mut dyn Tx,
    zone: &Zone,
    writes: &[Write<'_>],
) -> Result<Vec<Breach>, StoreError> {
    let removed =
        Vec::from_iter(writes.iter().enumerate().filter_map(|(at, write)| Some((at, vacated(write)?))));
    let servers = pools::ns_keys(tx).await?;
    if !removed.iter().any(|(_, set)| set.name.is_wildcard() || servers.contains(&set.name.key())) {
        return Ok(Vec::new());
    }
    let mut breaches = Vec::new();
    for (name, pool) in ns_addresses::needed_names(tx, zone).await? {
        // The addresses may be a wildcard's.
        let path = occlusion::load_path(tx, zone.id, &zone.name, &name).await?;
        let Located::Owner(owner) = lookup::locate(&zone.name, &name, &path) else { continue };
        let removed = Vec::from_iter(removed.iter().filter(|(_, set)| set.name == owner));
        let Some((at, _)) = removed.first() else { continue };
        let mut written = writes.iter().filter_map(|write| write.after.as_ref());
        // The addresses that the pool lists come back by themselves.
        let mut has_address = listed(&pool).contains_key(&name.key())
            || written.any(|set| [&name, &owner].contains(&&set.name) && gives_addresses(set));
        for kind in KINDS {
            // An ALIAS takes its addresses with it.
            let stays = removed.iter().all(|(_, set)| ![kind, RecordType::ALIAS].contains(&set.kind));
            let stored = recordsets::by_name_type(tx, zone.id, &owner, kind).await?;
            has_address |= stays && stored.as_ref().is_some_and(gives_addresses);
        }
        if !has_address {
            let message = format!(
                "The name server {name} would have no address, and resolvers need it for other zones. Change the \
                 address in place, or take that name out of the pool first"
            );
            breaches.push((Some(*at), refusals::bad_request(&message)));
        }
    }
    Ok(breaches)
}
