//! What exists only for processes and programs of earlier releases.

pub(crate) mod messages;
mod superseded;
