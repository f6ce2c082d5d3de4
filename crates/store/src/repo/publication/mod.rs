//! Publishing the next version of a zone, and reading the published one.

pub mod key_holds;
pub mod next_versions;
pub mod occlusion;
pub mod published;
pub mod publishing;
pub mod serial_checks;
pub mod unrecovered;
pub mod zone_states;
