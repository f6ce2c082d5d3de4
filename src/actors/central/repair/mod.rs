//! Brings name servers back to the database when they have lost a zone or hold versions that the database has lost.

mod handlers;
pub(crate) mod newer_copies;
pub(crate) mod restore;
pub(crate) mod serials;
