//! The services themselves: their instances, guards, problems and periodic work.

pub mod deposit;
pub mod guards;
pub mod instances;
pub mod ledger;
pub mod periodic;
pub mod problems;
pub mod statistics;
