//! Messages for the resources and reports of operators.

pub mod blacklists;
pub mod pools;
pub mod quotas;
pub mod reports;
pub(crate) mod survey;
pub mod tlds;

use super::Central;
