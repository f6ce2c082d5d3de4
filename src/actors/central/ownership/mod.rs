//! Zone sharing and ownership transfers between projects.

mod inherited;
pub(crate) mod shares;
pub(crate) mod transfer_accepts;
pub(crate) mod transfer_requests;
mod tsig_keys;
