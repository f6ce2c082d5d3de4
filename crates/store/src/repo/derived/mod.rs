//! The sources of recordsets that the service writes itself: ALIAS lookups, catalogs and delegations.

pub mod aliases;
pub mod catalogs;
pub mod delegations;
