//! A zone's life, settings, delegation and DNSSEC.

mod apex;
pub(super) mod delegation;
mod deletion;
mod dnssec;
pub(super) mod keys;
mod make_primary;
mod masters;
mod own_ttls;
pub(in crate::cli) mod zone;
mod zone_list;
mod zone_set;
