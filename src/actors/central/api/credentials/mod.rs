//! Messages for API tokens and the keys for transfers and updates.

pub(crate) mod creators;
pub mod static_tokens;
pub(crate) mod tokens;
pub mod tsig_keys;
pub(crate) mod update_keys;

use super::Central;
