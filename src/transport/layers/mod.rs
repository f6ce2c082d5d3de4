//! Middleware that applies to every message.

pub(crate) mod admit;
pub(super) mod deadline;
pub(super) mod lanes;
pub(super) mod meter;
pub(crate) mod retry;
pub(super) mod trace;
