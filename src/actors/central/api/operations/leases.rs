//! Queries on the fencing tokens recorded in the database.

use serde::{Deserialize, Serialize};

use super::Central;
use crate::rpcs;

rpcs! { Central;
    "find_greatest_token" FindGreatestToken => u64, repeatable;
}

/// Returns the highest fencing token used in any write, or 0. The coordinator must issue higher ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindGreatestToken {}
