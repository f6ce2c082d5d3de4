//! The sources of recordsets that the service writes itself: ALIAS lookups, catalogs and delegations.

pub(crate) mod aliases;
pub(crate) mod catalogs;
pub(crate) mod delegations;
