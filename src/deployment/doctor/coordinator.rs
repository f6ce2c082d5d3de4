//! Checks the Raft cluster as a client: every node answers, every peer votes, and there is a leader.

use std::collections::HashSet;

use ::coordinator::cluster::net::Network;
use ::coordinator::cluster::{Call, Identity, Link as _, Peer, Request, Response};
use futures::future::join_all;
use ordain_config::{CoordinatorKind, Settings};
use ordain_domain::service::problems::check::Check;
use ordain_domain::service::problems::setup::RAFT_FILES;

use super::{PROBE_TIMEOUT, Report, with_causes};
use crate::deployment::operator::Operator;
use crate::deployment::{cluster, raft_findings};

const CHECK: Check = Check::Coordinator;

pub(super) async fn check(settings: &Settings) -> Report {
    if settings.coordinator.kind != CoordinatorKind::Raft {
        return Report::skipped(CHECK, "this configuration has no Raft cluster");
    }
    let network = match cluster::network(settings).await {
        Ok(network) => network,
        Err(error) => return Report::problem(CHECK, with_causes(error), fix_for("certificate")),
    };
    let peers = cluster::peers(&settings.coordinator.raft);
    let overview = async { Operator::new(settings, None).await?.overview().await };
    let identities = join_all(peers.iter().map(|peer| identify(&network, peer)));
    let (overview, identities) = tokio::join!(overview, identities);
    let (mut report, mut answering) = (Report::default(), Vec::new());
    for identity in identities {
        match identity {
            Ok(identity) => answering.push(identity),
            Err(error) => report.add(Report::problem(CHECK, &error, fix_for(&error))),
        }
    }
    if answering.iter().filter_map(|one| one.cluster).collect::<HashSet<_>>().len() > 1 {
        report.add(Report::problem(
            CHECK,
            "the peers belong to different clusters",
            format!("use one list of [coordinator.raft] peers everywhere; stop each stray node, and delete {RAFT_FILES}"),
        ));
    }
    match overview {
        Ok(overview) => {
            report.add(raft_findings::of(&overview, &peers).into_iter().map(Report::from).collect());
        }
        Err(error) if report.is_clean() => report.add(Report::problem(CHECK, error.to_string(), fix_for(""))),
        Err(_same_cause) => {}
    }
    report.or_passed(CHECK, format!("all {} peers answer and vote, and there is a leader", peers.len()))
}

async fn identify(network: &Network, peer: &Peer) -> Result<Identity, String> {
    let call = Call { cluster: None, from: None, to: None, request: Request::Identify };
    match network.call(peer, call, PROBE_TIMEOUT).await {
        Ok(Response::Identity(identity)) => Ok(identity),
        Ok(_) => Err(format!("unexpected response from {peer}")),
        Err(error) => Err(error.to_string()),
    }
}

fn fix_for(error: &str) -> &'static str {
    if error.contains("secret") {
        "give every process the same [coordinator.raft] secret"
    } else if error.contains("certificate") {
        "correct [coordinator.raft] ca_file, cert_file and key_file"
    } else if error.contains("cluster mismatch") {
        "give every process the same [coordinator.raft] cluster"
    } else {
        "start that producer, or correct [coordinator.raft] peers; `ordain cluster replace` replaces a lost one"
    }
}
