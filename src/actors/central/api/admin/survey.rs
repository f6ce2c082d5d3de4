//! The pools, for `ordain doctor` on a host without database credentials. Only services may send this message.

use ordain_domain::pool::survey::PoolSurvey;
use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { @visibility pub(crate), Central;
    "survey_pools" SurveyPools => Vec<PoolSurvey>, repeatable;
}

/// Returns all pools, each with sample zones and TSIG keys.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct SurveyPools {}
