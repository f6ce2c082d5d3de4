//! Propagation: updates pool targets, sends NOTIFY and polls name servers for the new serial.

pub(crate) mod context;
pub(crate) mod master_health;
mod newer_copies;
pub(crate) mod notify;
pub(crate) mod observer;
pub(crate) mod orphans;
pub(super) mod outside_notify;
pub(crate) mod pending;
mod problems;
pub(crate) mod propagation;
pub(crate) mod push;
pub(crate) mod removal;
pub(crate) mod tsig;
