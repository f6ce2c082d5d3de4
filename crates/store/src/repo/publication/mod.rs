//! Publishing the next version of a zone, and reading the published one.

pub(crate) mod key_holds;
pub(crate) mod next_versions;
pub(crate) mod occlusion;
pub mod published;
pub mod publishing;
pub(crate) mod serial_checks;
pub(crate) mod zone_states;
