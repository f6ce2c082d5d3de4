//! Reading and printing configuration values.

pub mod broker_url;
pub(crate) mod duration;
pub mod ini;
pub(crate) mod network;
pub(crate) mod print;
pub(crate) mod reader;
pub(crate) mod section;
pub(crate) mod setting;
