//! Handlers for [`crate::actors::central::api::powerdns`].

mod reads;
mod writes;

use ordain_domain::dns::name::Name;
use ordain_domain::zone::{Zone, ZoneKind};
use ordain_store::Tx;
use ordain_store::repo::zones;

use crate::actors::central::error::CentralError;
use crate::actors::central::zone_access::visible;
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
