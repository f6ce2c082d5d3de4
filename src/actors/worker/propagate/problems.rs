//! Turns driver errors and poll results into the problems that the API shows.

use std::collections::BTreeSet;

use hickory_proto::op::ResponseCode;
use ordain_domain::ids::{NameserverId, TargetId};
use ordain_domain::pool::{Nameserver, Pool};
use ordain_domain::service::problems::servers::ProbeFailure;
use ordain_domain::zone::problem::{NAME_CONFLICT, Problem, Source};

use crate::actors::worker::backends::BackendError;
use crate::dns::client::PollAnswer;

pub(super) fn of_target(id: TargetId, error: &BackendError) -> Problem {
    let (summary, reason) = match error {
        BackendError::Unreachable { reason } => ("is unreachable for commands", reason),
        BackendError::Refused { reason } => ("refused the change", reason),
        BackendError::Conflict { reason, .. } => (NAME_CONFLICT, reason),
        BackendError::Misconfigured { reason } => ("is misconfigured", reason),
    };
    Problem { source: Source::Target(id), summary: summary.to_owned(), detail: Some(reason.clone()) }
}

pub(super) fn of_rate_limit(id: TargetId) -> Problem {
    Problem { source: Source::Target(id), summary: "limits the rate of requests".to_owned(), detail: None }
}

pub(super) fn of_silence(id: NameserverId) -> Problem {
    Problem { source: Source::Nameserver(id), summary: "does not answer".to_owned(), detail: None }
}

/// Describes the answer of a server that is not in the wanted state. `removes` is true while the zone is being deleted.
/// `advice` is the [`transfer_advice`] for a server that has been told to transfer the zone.
pub(super) fn of_nameserver(
    id: NameserverId,
    answer: &PollAnswer,
    removes: bool,
    advice: Option<String>,
) -> Problem {
    let (summary, detail) = match answer {
        PollAnswer::Serial(_) if removes => ("still serves the zone".to_owned(), None),
        PollAnswer::Serial(serial) => (format!("still has serial {serial}"), advice),
        PollAnswer::NoZone(code) => (format!("does not have the zone ({code})"), advice),
        // A secondary answers so for a zone that it is configured for but has no data of.
        PollAnswer::Broken(code @ ResponseCode::ServFail) if advice.is_some() => {
            (format!("has not transferred the zone ({code})"), advice)
        }
        PollAnswer::Broken(code) => (format!("gives no authoritative answer ({code})"), None),
        PollAnswer::NoAnswer(error) => {
            let failure = ProbeFailure::from(error);
            (failure.summary, failure.error)
        }
    };
    Problem { source: Source::Nameserver(id), summary, detail }
}

/// What to check if a server does not transfer a zone. `None` if the server is mdns, which transfers nothing.
///
/// It names both causes, because the server's answer is the same for both, and only mdns knows whom it has refused.
pub(super) fn transfer_advice(pool: &Pool, server: &Nameserver) -> Option<String> {
    let own = pool.targets.iter().find(|target| target.notify_at() == server.at);
    let targets = own.map_or(pool.targets.as_slice(), std::slice::from_ref);
    if targets.iter().any(|target| target.driver == "native") {
        return None;
    }
    let masters: BTreeSet<String> =
        targets.iter().flat_map(|target| &target.masters).map(ToString::to_string).collect();
    let masters =
        if masters.is_empty() { String::new() } else { format!(" ({})", Vec::from_iter(masters).join(", ")) };
    Some(format!(
        "if mdns logs \"transfer refused\", correct [mdns] allow_transfer or what else the line names; if it logs \
         \"TSIG verification failed\", correct the server's key; otherwise \
         check that the server reaches mdns at its masters{masters}"
    ))
}
