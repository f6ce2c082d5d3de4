//! Publishing: turns a zone's accepted changes into a new serial.

pub(crate) mod evaluate;
pub(crate) mod queue;
pub(crate) mod throttle;
