//! Publishing: decides when to ask central to turn a zone's accepted changes into a new serial.

pub(crate) mod announce;
pub(crate) mod evaluate;
pub(crate) mod queue;
pub(crate) mod switch;
pub(crate) mod throttle;
