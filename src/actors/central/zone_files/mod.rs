//! Zone file imports and exports, run as durable jobs.

mod claim;
pub(crate) mod export;
pub(crate) mod import;
pub(crate) mod jobs;
mod signing;
mod upload;
