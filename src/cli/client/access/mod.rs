//! Tokens and TSIG keys.

mod clouds;
mod creator;
mod given_access;
pub(in crate::cli) mod made_keys;
pub(in crate::cli) mod token;
pub(super) mod transfer_key;
pub(super) mod tsig_file;
pub(super) mod update_key;
