//! How aliases follow their targets over time. `tests/api/alias` tests what requests do with them.

mod lookups;
pub(crate) mod scale;
