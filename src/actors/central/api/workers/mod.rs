//! Messages for the workers' jobs: publishing, propagation, audits and the refresh of secondary zones.

pub mod audit;
pub mod ixfr;
pub mod lists;
pub mod propagation;
pub(crate) mod refresh;
pub mod status;
pub mod work;

use super::Central;
