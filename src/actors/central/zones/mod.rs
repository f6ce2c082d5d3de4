//! Zones: creation, changes, deletion, undeletion, moves between pools and propagation status.

pub(crate) mod admission;
pub(crate) mod apex_ns;
mod copied_ptrs;
pub(crate) mod create_batch;
pub(crate) mod creation;
pub(crate) mod handlers;
pub(crate) mod imported;
mod journal_trim;
pub(crate) mod lag;
pub(crate) mod propagation;
pub(crate) mod relocate;
pub(crate) mod secondary;
pub(crate) mod status;
mod timers;
mod undelete;
mod update_keys;
pub(crate) mod writes;
