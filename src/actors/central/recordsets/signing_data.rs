//! Loads the DNSSEC records that a dynamic update refers to. They are those of the zone's published version.

use std::collections::BTreeSet;

use ordain_domain::dnssec::canonical::position;
use ordain_domain::zone::Zone;
use ordain_domain::zone::recordset::Recordset;
use ordain_domain::zone::update::Update;
use ordain_store::repo::dnssec::owners;
use ordain_store::{StoreError, Tx};

/// Returns the signer's RRsets as managed recordsets. Most updates mention none, and then nothing is read.
pub(super) async fn load(
    tx: &mut dyn Tx,
    zone: &Zone,
    update: &Update,
) -> Result<Vec<Recordset>, StoreError> {
    let places: BTreeSet<String> =
        update.names_with_signing_data().map(|name| position(name, &zone.name)).collect();
    let mut sets = Vec::new();
    for (_, owner) in owners::around(tx, zone.id, &Vec::from_iter(places), &[]).await? {
        sets.extend(owner.served().map(|(kind, ttl, records)| Recordset {
            ttl: Some(ttl),
            records,
            ..Recordset::managed(zone, owner.name.clone(), kind, zone.created_at)
        }));
    }
    Ok(sets)
}
