//! The columns of a zone.

use ordain_domain::service::periodic::shard::Shard;
use ordain_domain::time::Timestamp;
use ordain_domain::zone::status::Progress;
use ordain_domain::zone::{SoaTimers, Zone};

use crate::error::StoreError;
use crate::row::Row;
use crate::table::{Table, columns};

// Statements set `feed_at`, `deleted` and `deleted_at` themselves.
columns! {
    Zone in "zones" as "z";
    fixed { name, kind, version, created_at, updated_at }
    mutable {
        pool_id, project_id, email, description, ttl, serial, attributes, masters, parent_id, recordset_count,
        record_count, hard_delete, transferred_at, published_at,
    }
    nested timers: SoaTimers { refresh, retry, expire, minimum }
    nested progress: Progress {
        action,
        status,
        generation,
        published as published_generation,
        propagated as propagated_generation,
        failed as failed_generation,
    }
    selected { shared = "EXISTS (SELECT 1 FROM shares s WHERE s.zone_id = z.id)" }
    inserted(zone, now: Timestamp) {
        shard = Shard::of(zone.id),
        name_key = zone.name.key(),
        name_rev = zone.name.reversed_key(),
        published_ttl = zone.ttl,
        attempts = 0_i64,
        next_attempt_at = now,
    }
}

/// The FROM clause for [`COLUMNS`].
pub(super) const FROM: &str = Zone::FROM;

/// The columns that [`zone`] decodes.
pub(in crate::repo) const COLUMNS: &str = Zone::COLUMNS;

pub(in crate::repo) fn zone(mut row: Row) -> Result<Zone, StoreError> {
    read(&mut row)
}

/// Like [`zone`], but leaves the row for reading further columns.
pub(in crate::repo) fn read(row: &mut Row) -> Result<Zone, StoreError> {
    Zone::decode(row, ())
}
