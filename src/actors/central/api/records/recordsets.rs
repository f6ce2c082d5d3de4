//! Recordset messages.

use ordain_domain::dns::name::Name;
use ordain_domain::dns::record_type::RecordType;
use ordain_domain::dns::ttl::Ttl;
use ordain_domain::ids::{RecordsetId, ZoneId};
use ordain_domain::page::{Page, PageRequest, RecordsetFilter, RecordsetSortKey};
use ordain_domain::zone::recordset::{Recordset, RecordsetChanges};
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "create_recordset" CreateRecordset => Recordset,       once, key = zone_id, together;
    "get_recordset"    GetRecordset    => Recordset,       repeatable;
    "find_recordsets"  FindRecordsets  => Page<Recordset>, repeatable;
    "update_recordset" UpdateRecordset => Recordset,       once, key = zone_id, together;
    "delete_recordset" DeleteRecordset => Recordset,       once, key = zone_id, together;
}

/// Creates a recordset. Returns it as PENDING/CREATE, or ACTIVE/NONE if it has no records.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CreateRecordset {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Owner name; a syntactically valid host name.
    pub name: Name,
    /// Record type; must be one that clients may create.
    pub kind: RecordType,
    /// Defaults to the zone's TTL.
    pub ttl: Option<Ttl>,
    /// Free-form description.
    pub description: Option<String>,
    /// Record data as submitted: valid for the type and free of duplicates.
    pub records: Vec<String>,
}

/// Returns one recordset visible to the caller.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GetRecordset {
    /// If set, the recordset must be in this zone.
    pub zone_id: Option<ZoneId>,
    /// Recordset ID.
    pub id: RecordsetId,
}

/// Lists recordsets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindRecordsets {
    /// The zone to list. If absent, lists the recordsets of the caller's project in all zones.
    pub zone_id: Option<ZoneId>,
    /// Filter criteria.
    pub filter: RecordsetFilter,
    /// Pagination and sort order.
    pub page: PageRequest<RecordsetSortKey>,
    /// Whether to return the total number of matches.
    pub count: bool,
}

/// Updates a recordset. Returns it as PENDING/UPDATE, or ACTIVE/NONE if no records remain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UpdateRecordset {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Recordset ID.
    pub id: RecordsetId,
    /// Fields to update.
    pub changes: RecordsetChanges,
}

/// Deletes a recordset. The row is removed immediately, although the reply shows PENDING/DELETE.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DeleteRecordset {
    /// Zone ID.
    pub zone_id: ZoneId,
    /// Recordset ID.
    pub id: RecordsetId,
}
