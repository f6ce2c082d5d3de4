//! Pool files and policy files.

pub mod policy_file;
pub mod pool_file;
pub mod pool_text;
