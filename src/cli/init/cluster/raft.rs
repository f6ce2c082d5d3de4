//! Makes a host that has been set up a voter of the Raft cluster.

use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use ordain::internal::deployment::operator::{Operation, Operator, Overview};
use ordain_config::Settings;
use ordain_domain::service::problems::setup::RAFT_FILES;
use tokio::time::{Instant, sleep};

const TIME_LIMIT: Duration = Duration::from_secs(45);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// What came of one attempt to make this host a voter.
enum Progress {
    /// With the text for the operator.
    Done(String),
    /// A change of the members has been made, and the next attempt must see its result.
    Changed,
}

/// The name of the node that answers at `address`, if one does.
pub(super) async fn name_at(settings: &Settings, address: &str) -> anyhow::Result<Option<String>> {
    let peer = Operator::new(settings, None).await?.peer_at(address).await;
    // A silent node is named by its address.
    Ok((peer.name != address).then_some(peer.name))
}

pub(super) async fn expect_own_address_silent(settings: &Settings) -> anyhow::Result<()> {
    let address = own_address(settings)?;
    ensure!(
        name_at(settings, &address).await?.is_none(),
        "a host of the cluster already answers at {address}, the Raft address of {}; stop that one first",
        settings.node.host
    );
    Ok(())
}

pub(super) async fn is_running(settings: &Settings) -> anyhow::Result<bool> {
    Ok(name_at(settings, &own_address(settings)?).await?.is_some())
}

/// Waits until this host votes, unless the cluster still waits for other hosts. Returns the text for the operator.
pub(super) async fn become_voter(settings: &Settings) -> anyhow::Result<String> {
    let operator = Operator::new(settings, None).await?;
    let address = own_address(settings)?;
    let deadline = Instant::now() + TIME_LIMIT;
    loop {
        match attempt(&operator, &address).await {
            Ok(Progress::Done(text)) => return Ok(text),
            _ if Instant::now() < deadline => sleep(POLL_INTERVAL).await,
            Ok(Progress::Changed) => bail!("the change of the voters has not finished in time"),
            Err(error) => return Err(error),
        }
    }
}

async fn attempt(operator: &Operator, address: &str) -> anyhow::Result<Progress> {
    let Overview { status, answering } = operator.overview().await?;
    let own = answering.iter().find(|one| one.address == address).and_then(|one| one.identity.as_ref());
    let own = own.with_context(|| format!("it does not answer at {address}"))?;
    let peer = &own.peer;
    if status.cluster.is_none() {
        let silent = answering.iter().filter(|one| one.identity.is_none());
        let silent = Vec::from_iter(silent.map(|one| one.address.as_str())).join(", ");
        ensure!(
            !silent.is_empty(),
            "the cluster has not formed; every host must reach the others' Raft port"
        );
        return Ok(Progress::Done(format!("The cluster forms once these hosts answer over TCP: {silent}\n")));
    }
    let member = status.members.iter().find(|member| member.node == own.node);
    if member.is_some_and(|member| member.voter) {
        let voters = status.members.iter().filter(|member| member.voter).count();
        return Ok(Progress::Done(format!("{} is one of the cluster's {voters} voters.\n", peer.name)));
    }
    let answers = |id| answering.iter().filter_map(|one| one.identity.as_ref()).any(|one| one.node == id);
    let voters = Vec::from_iter(status.members.iter().filter(|member| member.voter));
    ensure!(
        2 * voters.iter().filter(|voter| answers(voter.node)).count() > voters.len(),
        "no majority of the voters answers. If they are lost for good, first join all new hosts. Then stop Ordain on \
         each old host, delete {RAFT_FILES}, and start it again"
    );
    let former_self = status.members.iter().find(|old| old.peer.name == peer.name && !answers(old.node));
    let operation = match (former_self, member) {
        (Some(old), _) => Operation::Replace { dead: old.node, peer: peer.clone() },
        (None, None) => Operation::Add { peer: peer.clone() },
        (None, Some(_)) => Operation::Promote { node: own.node },
    };
    operator.operate(&operation).await?;
    Ok(Progress::Changed)
}

fn own_address(settings: &Settings) -> anyhow::Result<String> {
    settings.coordinator.raft.address().context("the configuration has no [coordinator.raft] listen")
}
