//! Messages for the records that Ordain writes itself: for aliases, floating IPs and the sink.

pub(crate) mod aliases;
pub mod floating_ips;
pub(crate) mod neutron_ptrs;
pub mod sink;

use super::Central;
