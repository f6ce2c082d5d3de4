//! Says in the health check which Raft peers reject this process, and which setting differs.
//!
//! Invariant: peers are probed and named only while the process lacks its coordinator, so a peer with a wrong secret
//! does not make the others unhealthy.

use std::time::Duration;

use coordinator::cluster::net::{Network, Refused};
use coordinator::cluster::{Call, Link as _, LinkError, Peer, Request};
use futures::future::join_all;
use ordain_config::CoordinatorKind;
use ordain_domain::service::instances::conditions;

use super::Assembly;
use crate::actors::reconcile::{Cadence, Next, Periodic};
use crate::deployment::{StartError, cluster};

const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const PROBE_TIMEOUT: Duration = Duration::from_secs(2);

/// The rejections that a setting causes, with its keys in `[coordinator.raft]`.
const SETTINGS: [(Refused, &str); 3] = [
    (Refused::Secret, "secret"),
    (Refused::Cluster, "cluster"),
    (Refused::Certificate, "ca_file, cert_file and key_file"),
];

impl Assembly {
    pub(super) async fn watch_raft_refusals(&self) -> Result<(), StartError> {
        if self.config.coordinator.kind != CoordinatorKind::Raft {
            return Ok(());
        }
        let (network, peers) =
            (cluster::network(&self.config).await?, cluster::peers(&self.config.coordinator.raft));
        let (health, condition) = (self.health.clone(), self.health.condition("raft peers"));
        condition.remove();
        let (cadence, state) = (Cadence::exact(PROBE_INTERVAL), (network, peers, health, condition));
        let task =
            Periodic::new("raft refusals", cadence, state, |(network, peers, health, condition), _| {
                Box::pin(async move {
                    let probed =
                        if health.is_missing(conditions::COORDINATOR) { peers.as_slice() } else { &[] };
                    let refusals = join_all(probed.iter().map(|peer| refusal(network, peer))).await;
                    let refusals: Vec<String> = refusals.into_iter().flatten().collect();
                    if refusals.is_empty() {
                        condition.remove();
                    } else {
                        condition.set_unhealthy(refusals.join("; "));
                    }
                    Ok(Next::AtTick)
                })
            });
        self.repeat_until_drain(task.delayed());
        Ok(())
    }
}

/// Describes the failure of the handshake with a peer, if a setting causes it.
pub(in crate::deployment) async fn refusal(network: &Network, peer: &Peer) -> Option<String> {
    let call = Call { cluster: None, from: None, to: None, request: Request::Identify };
    let Err(LinkError::Unreachable { reason, .. }) = network.call(peer, call, PROBE_TIMEOUT).await else {
        return None;
    };
    let (why, keys) = SETTINGS.iter().find(|(why, _)| reason.contains(&why.to_string()))?;
    Some(format!("{}: {why} (compare [coordinator.raft] {keys} on both sides)", peer.address))
}
