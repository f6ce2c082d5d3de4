//! Handlers for [`crate::actors::central::api::powerdns`].

mod reads;
mod writes;

use crate::actors::central::error::CentralError;
use crate::actors::central::zone_access::visible;
use crate::domain::dns::name::Name;
use crate::domain::zone::{Zone, ZoneKind};
use crate::store::Tx;
use crate::store::repo::zones;
use crate::transport::{Cx, FaultCode};

/// The zones of this name that the caller can see, at most one per pool. Includes those being deleted.
async fn same_name_zones(tx: &mut dyn Tx, cx: &Cx, name: &Name) -> Result<Vec<Zone>, CentralError> {
    let mut found = Vec::new();
    for zone in zones::by_name(tx, name).await?.into_iter().filter(|zone| zone.kind != ZoneKind::Catalog) {
        match visible(tx, cx, zone).await {
            Ok(zone) => found.push(zone),
            Err(CentralError::Refused(fault)) if fault.code == FaultCode::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(found)
}
