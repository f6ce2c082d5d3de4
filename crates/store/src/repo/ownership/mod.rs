//! Tables for zone shares and ownership transfers.

pub mod inherited;
pub mod shares;
pub mod transfer_accepts;
pub mod transfer_requests;
