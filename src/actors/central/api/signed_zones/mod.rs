//! Messages for DNSSEC.

pub mod dnssec;
pub(crate) mod signing;

use super::Central;
