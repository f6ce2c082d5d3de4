//! Compares an imported zone's keys with the DS records that its hosted parent has for it.
//!
//! The parent's name servers answer for the zone as soon as they have it, whatever the delegation says. So the zone
//! must validate from its first version on.
//!
//! Invariant: the caller learns only that DS records are served, because the parent may be another project's.

use crate::actors::central::error::CentralError;
use crate::actors::central::refusals;
use crate::actors::central::zones::creation::NewZone;
use crate::domain::dns::record_type::RecordType;
use crate::domain::dns::zonefile::read_stored;
use crate::domain::dnssec::start::Start;
use crate::domain::zone::Zone;
use crate::store::repo::{occlusion, recordsets, zones};
use crate::store::{StoreError, Tx};

const REFUSAL: &str = "The parent zone is hosted here and has DS records for this zone. Its name servers would answer \
                       for this zone at once, with a new key that no DS record names, so validation would fail. \
                       Import the zone with its private keys, or remove the DS records and wait for their TTL";
const WARNING: &str = "the parent zone is hosted here, and its DS records for this zone name no key that signs it, so \
                       the zone fails validation from now on; remove them, or delete the zone and import it with its \
                       private keys";

/// Returns a warning if `zone` will fail validation. Refuses an exchange of public keys, whose purpose is to avoid that.
pub(super) async fn check(
    tx: &mut dyn Tx,
    new: &NewZone,
    zone: &Zone,
) -> Result<Option<&'static str>, CentralError> {
    let records = served_ds(tx, zone).await?;
    let start = new.imported.as_ref().and_then(|imported| imported.signing.as_ref());
    let names_a_key = |text: &String| {
        let ds = read_stored(RecordType::DS, text).ok();
        start.zip(ds).is_some_and(|(start, ds)| start.has_key_for(&ds.to_wire(), &zone.name, new.now))
    };
    if records.is_empty() || records.iter().any(names_a_key) {
        Ok(None)
    } else if start.is_some_and(Start::is_key_exchange) {
        Err(refusals::bad_request(REFUSAL).into())
    } else {
        Ok(Some(WARNING))
    }
}

/// The DS records for `zone` in the closest zone above it in its pool, unless a zone cut or DNAME hides them.
async fn served_ds(tx: &mut dyn Tx, zone: &Zone) -> Result<Vec<String>, StoreError> {
    let Some((id, above)) = zone.parent_id.zip(zone.name.parent()) else { return Ok(Vec::new()) };
    let Some(set) = recordsets::by_name_type(tx, id, &zone.name, RecordType::DS).await? else {
        return Ok(Vec::new());
    };
    let Some(parent) = zones::get_any(tx, id).await? else { return Ok(Vec::new()) };
    let cuts = occlusion::cuts_above(tx, id, &parent.name, &[&zone.name]).await?;
    let is_hidden = cuts.delegation_over(&above).is_some() || cuts.dname_above(&zone.name).is_some();
    Ok(if is_hidden { Vec::new() } else { set.records })
}
