//! What running instances report about themselves in their heartbeats, and which services therefore run.

pub mod capabilities;
pub mod conditions;
pub mod places;
pub mod status;
pub mod update_limits;
pub mod verdict;
