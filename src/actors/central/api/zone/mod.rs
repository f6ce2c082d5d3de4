//! Messages for zones: their life cycle, their apex, their status and their warnings.

pub(crate) mod apex;
pub(crate) mod deleted_zones;
pub(crate) mod make_primary;
pub(crate) mod parent;
pub(crate) mod warnings;
pub(crate) mod zone_status;
pub mod zones;

use super::Central;
