//! The parts of publishing that both the workers' requests (`work`) and the signer (`dnssec`) use.

pub(super) mod catalog;
pub(super) mod version;
