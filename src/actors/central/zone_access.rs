//! Loads a zone for a caller, and checks that the zone accepts changes. Most handlers start here.
//!
//! Invariant: a zone of another project that is not shared with the caller looks like one that does not exist.

use ordain_domain::ids::ZoneId;
use ordain_domain::page::Scope;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::Tx;
use ordain_store::repo::ownership::shares;
use ordain_store::repo::zones;

use crate::actors::central::error::CentralError;
use crate::actors::central::policy::authorize::scope;
use crate::actors::central::policy::token_rules;
use crate::actors::central::{CentralService, refusals};
use crate::transport::{Cx, Fault};

/// Locks and returns the zone if it is visible to the caller, otherwise "not found".
pub(crate) async fn lock_visible(tx: &mut dyn Tx, cx: &Cx, id: ZoneId) -> Result<Zone, CentralError> {
    let zone = zones::lock(tx, id).await?.ok_or_else(refusals::zone_not_found)?;
    visible(tx, cx, zone).await
}

/// Returns the zone if it is visible to the caller, otherwise "not found".
pub(crate) async fn visible(tx: &mut dyn Tx, cx: &Cx, zone: Zone) -> Result<Zone, CentralError> {
    let id = zone.id;
    token_rules::check_read(cx, id)?;
    let Scope::Project(project) = scope(cx) else { return Ok(zone) };
    if zone.project_id.is_none() || zone.project_id == project {
        return Ok(zone);
    }
    match project {
        Some(project) if shares::is_shared_with(tx, id, &project).await? => Ok(Zone { shared: true, ..zone }),
        _ => Err(refusals::zone_not_found().into()),
    }
}

impl CentralService {
    /// Returns the zone if it is visible to the caller, otherwise "not found".
    pub(crate) async fn visible_zone(&self, cx: &Cx, id: ZoneId) -> Result<Zone, Fault> {
        token_rules::check_read(cx, id)?;
        let scope = scope(cx);
        let zone = match self.lookup_zone(id).await? {
            Some(zone) if zones::is_own(&zone, &scope) => return Ok(zone),
            // Query the shares only if another project's zone has any.
            Some(zone) if zone.shared => zone,
            _ => return Err(refusals::zone_not_found()),
        };
        let zone = self
            .store
            .read(|tx| {
                Box::pin(async {
                    tx.expect_one();
                    tx.expect_few();
                    Ok::<_, CentralError>(zones::seen_by(tx, Some(zone), &scope).await?)
                })
            })
            .await?;
        zone.ok_or_else(refusals::zone_not_found)
    }
}

/// Rejects catalog zones and zones being deleted.
pub(crate) fn writable(zone: &Zone) -> Result<(), Fault> {
    if zone.kind == ZoneKind::Catalog {
        return Err(refusals::catalog_is_read_only());
    }
    if zone.progress.is_deleting() {
        return Err(refusals::zone_is_deleting());
    }
    Ok(())
}
