//! Messages for reading and writing recordsets: single calls, change sets, dynamic updates and the PowerDNS API.

pub(crate) mod activity;
pub mod changes;
pub(crate) mod file_changes;
pub mod lookups;
pub(crate) mod powerdns;
pub mod recordsets;
pub mod updates;

use super::Central;
