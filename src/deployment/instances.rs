//! Asks central for the instances of a service, for a process that has no database.

use ordain_domain::page::{Direction, PageRequest, ServiceFilter, ServiceSortKey};
use ordain_domain::service::instances::status::ServiceStatus;

use crate::actors::central::api::Central;
use crate::actors::central::api::services::FindServiceStatuses;
use crate::transport::{Cx, Fault, ServiceRef};

const MAX_INSTANCES: u64 = 1000;

/// Returns the instances in any state. Beyond the limit, it leaves out those that have been gone the longest.
pub(super) async fn of_service(
    central: &ServiceRef<Central>,
    cx: &Cx,
    service: &str,
) -> Result<Vec<ServiceStatus>, Fault> {
    let filter = ServiceFilter { service_name: Some(service.to_owned()), ..ServiceFilter::default() };
    let page = PageRequest {
        limit: MAX_INSTANCES,
        marker: None,
        sort_key: ServiceSortKey::UpdatedAt,
        direction: Direction::Descending,
    };
    Ok(central.call(cx, FindServiceStatuses { filter, page }).await?.items)
}
