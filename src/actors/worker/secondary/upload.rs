//! Sends a transferred zone to central in parts.
//!
//! On PostgreSQL, one transaction stores each transfer, and locks only that zone. On SQLite, a large transfer is
//! stored in batches of about 1000 recordsets, and other writes run between them. DNS serves the previous version
//! until the last batch, also after a crash.
//!
//! On SQLite, central stores a project's transfers of more than 4000 records or 1 MiB one at a time, each followed by
//! a pause of the same length. A transfer that waits past its deadline is repeated.
//!
//! Invariant: a part holds about [`PART_BYTES`] at most, however large the zone or one of its recordsets.

use std::time::Duration;

use ordain_domain::dns::rdata::Soa;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::dns::zonefile::to_stored;
use ordain_domain::zone::SoaTimers;
use uuid::Uuid;

use crate::actors::central::api::Central;
use crate::actors::central::api::work::{
    AddZonePart, RefreshResult, Transferred, TransferredSet, TransferredSoa,
};
use crate::dns::client::{Arrived, ArrivedSet};
use crate::transport::{Cx, Fault, ServiceRef};

const PART_BYTES: usize = 1 << 20;
/// Allowance for the type, TTL and lengths of a recordset, and for the length of a record.
const OVERHEAD: usize = 16;
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(30);
/// Timeout for storing a zone of several parts.
const LARGE_ZONE_TIMEOUT: Duration = Duration::from_secs(600);

/// A result that central has yet to store.
#[derive(Debug)]
pub(super) struct Pending {
    pub(super) result: RefreshResult,
    /// Addresses the instance that has the earlier parts, if there are any.
    pub(super) central: ServiceRef<Central>,
    pub(super) timeout: Duration,
}

impl Pending {
    pub(super) fn without_parts(central: &ServiceRef<Central>, result: RefreshResult) -> Self {
        Self { result, central: central.clone(), timeout: CALL_TIMEOUT }
    }
}

pub(super) fn soa(soa: &Soa, ttl: Ttl) -> TransferredSoa {
    let timers =
        SoaTimers { refresh: soa.refresh, retry: soa.retry, expire: soa.expire, minimum: soa.minimum };
    TransferredSoa { text: soa.to_string(), ttl, serial: soa.serial, timers, email: soa.email() }
}

/// Sends all parts but the last.
pub(super) async fn send_parts(
    central: &ServiceRef<Central>,
    zone: Arrived,
    forced: bool,
) -> Result<Pending, Fault> {
    let (soa, sets) = (soa(&zone.soa, zone.soa_ttl), zone.sets);
    // Converting a large zone to text is CPU-bound.
    let parts = tokio::task::spawn_blocking(move || split(sets, PART_BYTES)).await;
    let mut parts = parts.map_err(|error| Fault::internal("unknown", error.to_string()))?;
    let last_part = parts.pop().unwrap_or_default();
    let (mut central, upload, mut index) = (central.clone(), Uuid::new_v4(), 0);
    for sets in parts {
        if let Some(instance) =
            central.call(&Cx::system(CALL_TIMEOUT), AddZonePart { upload, index, sets }).await?
        {
            central = central.at(instance);
        }
        index += 1;
    }
    let transferred = Transferred { soa, forced, earlier_parts: (upload, index), last_part };
    let timeout = if index == 0 { CALL_TIMEOUT } else { LARGE_ZONE_TIMEOUT };
    Ok(Pending { result: RefreshResult::Transferred(Box::new(transferred)), central, timeout })
}

/// Converts the records to text, and ends a part with the record that fills it.
fn split(sets: Vec<ArrivedSet>, part_bytes: usize) -> Vec<Vec<TransferredSet>> {
    let (mut parts, mut part, mut bytes) = (Vec::new(), Vec::new(), 0);
    for ArrivedSet { name, kind, ttl, records } in sets {
        let mut texts = records.iter().map(to_stored).peekable();
        while texts.peek().is_some() {
            let mut records = Vec::new();
            bytes += name.as_str().len() + OVERHEAD;
            while let Some(text) = texts.next_if(|_| records.is_empty() || bytes < part_bytes) {
                bytes += text.len() + OVERHEAD;
                records.push(text);
            }
            part.push(TransferredSet { name: name.clone(), kind, ttl, records });
            if bytes >= part_bytes {
                parts.push(std::mem::take(&mut part));
                bytes = 0;
            }
        }
    }
    parts.push(part);
    parts
}
