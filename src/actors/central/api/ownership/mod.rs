//! Messages for sharing zones and for transferring them between projects.

pub mod shares;
pub mod transfers;

use super::Central;
