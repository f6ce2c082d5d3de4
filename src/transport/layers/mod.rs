//! Middleware that applies to every message.

pub(super) mod admit;
pub(super) mod deadline;
pub(super) mod lanes;
pub(super) mod meter;
pub(super) mod retry;
pub(super) mod trace;
