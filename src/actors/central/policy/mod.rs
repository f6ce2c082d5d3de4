//! Policy enforcement for central's messages, and the identity of their callers.

pub(crate) mod authorize;
pub(super) mod creators;
pub(crate) mod remote;
pub(crate) mod token_rules;
