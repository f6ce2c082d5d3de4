//! Messages for DNSSEC.
//!
//! The released table [`dnssec`] cannot take further messages, so [`signing`] has those that were added since.

pub mod dnssec;
pub(crate) mod signing;

use super::Central;
