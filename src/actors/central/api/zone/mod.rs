//! Messages for zones: their life cycle, their apex and their warnings.

pub(crate) mod apex;
pub(crate) mod deleted_zones;
pub(crate) mod warnings;
pub mod zones;

use super::Central;
