//! The lookup state that is shown with an ALIAS recordset.

use std::collections::HashMap;

use ordain_domain::dns::record_type::RecordType;
use ordain_domain::ids::RecordsetId;
use ordain_domain::zone::alias::refresh::Status;
use ordain_domain::zone::recordset::Recordset;
use schemars::JsonSchema;
use serde::Serialize;

use crate::actors::central::api::aliases::GetAliasStatuses;
use crate::http::context::Ctx;
use crate::http::error::ApiError;
use crate::http::timestamp::ApiTime;

/// The addresses of an ALIAS, and how the lookups of its target went.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "AliasState")]
pub(super) struct AliasView {
    /// `pending`, `resolved`, `delayed` or `failing`.
    #[schemars(example = &"resolved")]
    state: &'static str,
    /// The records of the alias's A and AAAA recordsets.
    #[schemars(example = ["192.0.2.1"])]
    addresses: Vec<String>,
    /// When a lookup last confirmed the addresses.
    resolved_at: Option<ApiTime>,
    /// The last lookup of this target.
    checked_at: Option<ApiTime>,
    /// Why the state is `failing`.
    error: Option<String>,
}

impl From<Status> for AliasView {
    fn from(status: Status) -> Self {
        Self {
            state: status.phase.as_str(),
            addresses: status.addresses.iter().map(ToString::to_string).collect(),
            resolved_at: status.resolved_at.map(ApiTime),
            checked_at: status.checked_at.map(ApiTime),
            error: status.error,
        }
    }
}

/// The state of each ALIAS among recordsets that central has shown to the caller.
pub(super) async fn states(
    ctx: &Ctx,
    sets: &[Recordset],
) -> Result<HashMap<RecordsetId, AliasView>, ApiError> {
    let ids: Vec<_> = sets.iter().filter(|set| set.kind == RecordType::ALIAS).map(|set| set.id).collect();
    if ids.is_empty() {
        return Ok(HashMap::new());
    }
    let statuses = ctx.api.central.call(&ctx.cx.as_system(), GetAliasStatuses(ids)).await?;
    Ok(statuses.into_iter().map(|(id, status)| (id, status.into())).collect())
}
