//! What running instances report about themselves in their heartbeats, and which services therefore run.

pub(crate) mod capabilities;
pub(crate) mod conditions;
pub(crate) mod places;
pub mod status;
pub(crate) mod update_limits;
pub(crate) mod verdict;
