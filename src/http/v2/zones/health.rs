//! The member `health` of a listed zone.

use std::collections::HashMap;

use ordain_domain::ids::ZoneId;
use ordain_domain::zone::Zone;
use schemars::JsonSchema;
use serde::Serialize;

use crate::actors::central::api::parent::{GetZoneHealth, ZoneHealth};
use crate::http::context::Ctx;
use crate::http::error::ApiError;
use crate::http::timestamp::ApiTime;

/// What the last checks of a zone's delegation and aliases have found.
#[derive(Serialize, JsonSchema)]
#[schemars(rename = "ZoneHealth")]
pub(super) struct HealthView {
    /// `here`, `partly_here`, `elsewhere` or `not_delegated`. Null until the parent has answered a check.
    delegation: Option<String>,
    delegation_checked_at: Option<ApiTime>,
    /// Any of `delegation_lost`, `wrong_ds`, `wrong_glue` and `failing_alias`.
    problems: Vec<String>,
}

impl HealthView {
    pub(super) fn of(health: &ZoneHealth) -> Self {
        let last = health.delegation.as_ref();
        let mut problems = Vec::from_iter(last.and_then(|last| last.problem.clone()));
        if health.has_failing_alias {
            problems.push(String::from("failing_alias"));
        }
        Self {
            delegation: last.map(|last| last.state.clone()),
            delegation_checked_at: last.map(|last| ApiTime(last.checked_at)),
            problems,
        }
    }
}

/// The health of zones that central has shown to the caller.
pub(super) async fn read(ctx: &Ctx, zones: &[Zone]) -> Result<HashMap<ZoneId, ZoneHealth>, ApiError> {
    let message = GetZoneHealth(zones.iter().map(|zone| zone.id).collect());
    let found = ctx.api.central.call(&ctx.cx.as_system(), message).await?.into_inner();
    Ok(found.into_iter().map(|health| (health.zone_id, health)).collect())
}
