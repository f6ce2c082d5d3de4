//! Decides what an edge or a second server does while none of its masters answers.
//!
//! It applies the hosts' rule in [`super::freshness`] to serials, because it reads no heartbeats of the cluster.
//!
//! Invariants:
//! - Nothing happens while a master answers, so a tenant's failing zone takes no edge out of service.
//! - An edge yields only to a server that has no older version of any compared zone. So two edges never yield to each
//!   other, and the newest reachable server always answers.

use crate::dns::host_port::HostPort;
use crate::dns::name::Name;
use crate::dns::serial::Serial;
use crate::service::guards::fitness::{Reason, Unfit};
use crate::service::problems::check::Check;
use crate::service::problems::finding::Finding;

/// The name and the project of the token that `ordain init --secondary-of` makes for the masters.
pub const TOKEN: &str = "primary";

/// True if another server has newer data. `serials` has each compared zone's serial here, and there if it is served.
///
/// That server lacks the zones that were deleted meanwhile, so it needs only most of them. An outside secondary of a few
/// zones does not count.
pub fn is_behind(serials: &[(Serial, Option<Serial>)]) -> bool {
    let shared = Vec::from_iter(serials.iter().filter_map(|(own, other)| Some((*own, (*other)?))));
    shared.len() * 2 > serials.len()
        && shared.iter().all(|(own, other)| other.is_at_least(*own))
        && shared.iter().any(|(own, other)| other.is_newer_than(*own))
}

/// The report of an edge that yields to the server `at`.
pub fn yielding(at: &HostPort) -> Unfit {
    let message = format!(
        "this server answers no DNS queries but with SERVFAIL, because no master answers, and the name server at \
         {at} has newer data"
    );
    Unfit::new(Reason::Behind, message)
}

/// The problem of an edge whose zones have expired since it was cut off.
pub fn expiry_finding(count: u64, example: &Name) -> Finding {
    Finding::new(
        Check::Dns,
        format!("zones that have expired without a master, and get SERVFAIL: {count}, such as {example}"),
        "start a master, or open its DNS port to this server for UDP and TCP. Each zone returns at its next retry",
    )
    .about("expired zones")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn edge_yields_only_to_a_server_that_is_newer_and_nowhere_older() {
        for (case, serials, expected) in [
            ("no zones", vec![], false),
            ("the same data", vec![(5, Some(5)), (7, Some(7))], false),
            ("one newer zone", vec![(5, Some(5)), (7, Some(8))], true),
            ("a serial that has wrapped", vec![(u32::MAX, Some(1))], true),
            ("an older server", vec![(5, Some(4)), (7, Some(7))], false),
            ("each has a newer zone", vec![(5, Some(4)), (7, Some(8))], false),
            ("a zone was deleted", vec![(5, None), (6, Some(6)), (7, Some(8))], true),
            ("a secondary of one zone", vec![(5, None), (7, Some(8))], false),
            ("a server that yields itself", vec![(5, None), (7, None)], false),
        ] {
            let serials = Vec::from_iter(
                serials.into_iter().map(|(own, other)| (Serial::new(own), other.map(Serial::new))),
            );
            assert_eq!(is_behind(&serials), expected, "{case}");
        }
    }
}
