//! Messages for importing and exporting zone files.

pub mod imports;
pub mod tasks;

use super::Central;
