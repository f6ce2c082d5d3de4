//! Checks writes against the [limit on the bytes of a zone's records](record_bytes).

use ordain_domain::tenancy::quota::Quotas;
use ordain_domain::tenancy::record_bytes::{self, Bytes};
use ordain_domain::zone::recordset::Recordset;
use ordain_store::Tx;
use ordain_store::repo::recordsets;

use crate::actors::central::error::CentralError;
use crate::actors::central::refusals;
use crate::actors::central::writer::ZoneWriter;

/// `writes` has each recordset before and after.
pub(super) async fn check(
    tx: &mut dyn Tx,
    writer: &mut ZoneWriter,
    quotas: Option<Quotas>,
    writes: &[(Option<&Recordset>, Option<&Recordset>)],
) -> Result<(), CentralError> {
    let Some(limit) = quotas.as_ref().and_then(record_bytes::limit) else { return Ok(()) };
    let before = Bytes::of(writes.iter().filter_map(|(before, _)| *before));
    let after = Bytes::of(writes.iter().filter_map(|(_, after)| *after));
    if after.large <= before.large {
        return Ok(());
    }
    writer.flush(tx).await?;
    let stored = recordsets::unmanaged_bytes(tx, writer.zone().id).await?;
    match stored.saturating_sub(before.all) + after.all > limit {
        true => Err(refusals::too_many_record_bytes(limit).into()),
        false => Ok(()),
    }
}
